"""A job queue whose HTTP routes are missing or answer nonsense, as behind a faulty proxy."""

import asyncio
import contextlib
import http.server
import json
import threading
import time
import unittest
from unittest import mock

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


class BrokenTakes(NoRoutes):
    def do_POST(self):
        self.close_connection = True
        with contextlib.suppress(OSError):
            self.wfile.write(self.server.response)


class LateJob(NoRoutes):
    """The job of the first take is on its way when the worker hangs up."""

    def do_POST(self):
        receipts = self.rfile.read(int(self.headers["Content-Length"])).decode().split()
        jobs = [] if receipts else [{"id": "0" * 24, "receipt": "the-receipt", "try": 1, "value": "late"}]
        self.server.finished += receipts
        if jobs:
            self.server.stop.set()
            self.rfile.read()
            time.sleep(0.01)
            self.close_connection = True
        body = json.dumps({"jobs": jobs, "finished": [204] * len(receipts)}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


class FaultyProxy(FakeNodeTest):
    def node_behind(self, handler):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.shutdown)
        node = self.node()
        topology = msgpack.unpackb(node.topology)
        topology[5][0][2] = f"127.0.0.1:{server.server_port}"  # the node's HTTP address
        node.topology = msgpack.packb(topology)
        return node, server

    def test_missing_routes_are_an_error_and_never_pass_for_a_missing_job(self):
        node, _ = self.node_behind(NoRoutes)
        queue, job_id = self.client(node).queue("mail"), "0" * 24
        for step in queue.take, queue.counts, lambda: queue.revive(job_id), lambda: queue.delete_dead(job_id), lambda: queue.work(print):
            self.assertRaisesRegex(distrikv.WrongVersion, "does not serve job queues", step)

    def test_a_job_that_arrives_as_the_worker_stops_is_run(self):
        node, server = self.node_behind(LateJob)
        self.enterContext(mock.patch("distrikv.jobs.queue_requests._WITHDRAWAL_GRACE", 1.5))  # for a slow machine

        async def with_asyncio():
            async with distrikv.AsyncClient(node.endpoint, 20) as client:
                await client.queue("mail").work(jobs.append, stop=server.stop)

        for work in lambda: self.client(node).queue("mail").work(jobs.append, stop=server.stop), lambda: asyncio.run(with_asyncio()):
            server.stop, server.finished, jobs = threading.Event(), [], []
            work()
            self.assertEqual(([job.value for job in jobs], server.finished), ([b"late"], ["the-receipt"]))

    def test_interim_responses_are_skipped(self):
        node, server = self.node_behind(BrokenTakes)
        interim = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
        server.response = interim + b"HTTP/1.1 200 OK\r\nX-Job-Id: 1\r\nX-Receipt: r\r\nX-Try: 1\r\nContent-Length: 3\r\n\r\njob"

        async def with_asyncio():
            async with distrikv.AsyncClient(node.endpoint, 20) as client:
                return await client.queue("mail").take()
        self.assertEqual([self.client(node).queue("mail").take().value, asyncio.run(with_asyncio()).value], [b"job"] * 2)

    def test_a_broken_response_is_a_failure_of_the_node(self):
        node, server = self.node_behind(BrokenTakes)
        ok = b"HTTP/1.1 200 OK\r\n"
        chunked = ok + b"Transfer-Encoding: chunked\r\n\r\n"
        invalid = [b"SSH-2.0\r\n\r\n", ok + b"X: " + b"x" * 200_000, ok + b"Content-Length: -1\r\n\r\n", chunked + b"no size\r\n",
                   b"HTTP/1.1 103 Early Hints\r\n\r\n" * 1000]
        cut_off = [b"", ok, ok + b"Content-Length: 9\r\n\r\npart", chunked + b"4\r\npart\r\n"]

        def with_threads():
            self.client(node, timeout=0.2).queue("mail").take(0)

        async def with_asyncio():
            async with distrikv.AsyncClient(node.endpoint, timeout=0.2) as client:
                await client.queue("mail").take(0)

        def problem_of(take):
            with self.assertRaises(distrikv.Unavailable) as raised:
                take()
            return str(raised.exception)

        for server.response in invalid + cut_off:
            for take in with_threads, lambda: asyncio.run(with_asyncio()):
                problem = next(text for text in map(problem_of, [take] * 20) if "timed out" not in text and "topology" not in text)
                self.assertIn("no valid HTTP response" if server.response in invalid else "the connection was closed", problem)


if __name__ == "__main__":
    unittest.main()
