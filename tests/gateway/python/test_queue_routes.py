"""A job queue whose HTTP routes are missing, as behind a proxy that blocks them."""

import http.server
import threading
import unittest

import msgpack

import distrikv
from test_client import FakeNodeTest


class NoRoutes(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        body = b'{"error": {"code": "unknown_path", "message": "unknown path"}}'
        self.send_response(404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class MissingRoutes(FakeNodeTest):
    def test_they_are_an_error_and_never_pass_for_a_missing_job(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), NoRoutes))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        node = self.node()
        topology = msgpack.unpackb(node.topology)
        topology[5][0][2] = f"127.0.0.1:{server.server_port}"  # the node's HTTP address
        node.topology = msgpack.packb(topology)
        queue, job_id = self.client(node).queue("mail"), "0" * 24
        for step in queue.take, queue.counts, lambda: queue.revive(job_id), lambda: queue.delete_dead(job_id), lambda: queue.work(print):
            self.assertRaisesRegex(distrikv.WrongVersion, "does not serve job queues", step)


if __name__ == "__main__":
    unittest.main()
