"""The Python clients among scripted nodes that demand CURVE keys."""

import asyncio
import concurrent.futures
import http.server
import json
import os
import pathlib
import socketserver
import tempfile
import threading
import unittest
import unittest.mock

import msgpack
import zmq

import distrikv
from distrikv import protocol
from distrikv.credentials import CredentialsSource
from distrikv.watch import watch
from test_client import FakeNode, one_shard

TOKEN = "dkv_" + "7" * 64
PUBLIC_KEY, SECRET_KEY = zmq.curve_keypair()
PATIENCE = 60.0


class SecureNode(FakeNode):
    """Answers handshakes with the ZAP statuses in `statuses`, and then with `status`."""

    def __init__(self):
        self.statuses, self.status = [], b"200"
        super().__init__(before_bind=self._secure)

    def _secure(self, socket):
        socket.curve_server, socket.curve_secretkey = True, SECRET_KEY
        zap = socket.context.socket(zmq.REP)
        zap.bind("inproc://zeromq.zap.01")
        threading.Thread(target=self._answer, args=(zap,)).start()

    def _answer(self, zap):
        try:
            while request := zap.recv_multipart():
                zap.send_multipart([*request[:2], self.statuses.pop() if self.statuses else self.status, b"", b"", b""])
        except zmq.ContextTerminated:
            zap.close(linger=0)


def refusal(request_id, code):
    return msgpack.packb([1, protocol.TYPE_ERROR, request_id, [code, "by script"]])


class LoginTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def file(self, name="user.json", **fields):
        path = self.folder / name
        path.write_text(json.dumps({"token": TOKEN, "server_keys": [PUBLIC_KEY.decode()], **fields}), encoding="utf-8")
        return path

    def node(self, kind=SecureNode):
        node = kind()
        self.addCleanup(node.close)
        node.topology = one_shard(node)
        return node

    def serve(self, server):
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return "%s:%d" % server.server_address

    def test_a_bad_file_is_named_and_never_quoted(self):
        (self.folder / "text").write_text(TOKEN, encoding="utf-8")
        for path in (self.folder / "missing", self.folder / "text", self.file("a", token=TOKEN + "\n"),
                     self.file("b", server_keys=[]), self.file("c", server_keys=["~" * 40]),
                     self.file("d", allow_open="yes"), self.file("e", **{TOKEN: 1})):
            with self.subTest(path.name), self.assertRaises(distrikv.Unauthenticated) as raised:
                distrikv.Client("127.0.0.1:1", credentials=path)
            self.assertIn(str(path), str(raised.exception))
            self.assertNotIn(TOKEN, str(raised.exception))

    def test_the_environment_names_the_default_file(self):
        secure, plain = self.node(), self.node(FakeNode)
        with unittest.mock.patch.dict(os.environ, DISTRIKV_CREDENTIALS=str(self.file())):
            with distrikv.Client(secure.endpoint, PATIENCE) as client:
                client.put("k", "v")
            with distrikv.Client(plain.endpoint, PATIENCE, credentials="") as client:
                client.put("k", "v")

    def test_each_cause_of_a_refusal_is_named(self):
        denying, secure, plain = self.node(), self.node(), self.node(FakeNode)
        denying.status = b"400"
        other_key = self.file("other.json", server_keys=[zmq.curve_keypair()[0].decode()], allow_open=True)
        cases = [(denying, self.file(), "refused the token"), (secure, other_key, "server key"),
                 (secure, "", "requires credentials"), (plain, self.file(), "is not secured")]

        def blocking(node, path, cause, method, *arguments):
            with distrikv.Client(node.endpoint, PATIENCE, credentials=path) as client:
                self.assertRaisesRegex(distrikv.Unauthenticated, cause, getattr(client, method), *arguments)

        async def with_asyncio(node, path, cause):
            async with distrikv.AsyncClient(node.endpoint, PATIENCE, credentials=path) as client:
                with self.assertRaisesRegex(distrikv.Unauthenticated, cause):
                    await client.put("k", "v")

        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            calls = [pool.submit(blocking, *case, *call) for case in cases
                     for call in (("put", "k", "v"), ("count",), ("status", case[0].endpoint))]
            for call in calls + [pool.submit(asyncio.run, with_asyncio(*case)) for case in cases]:
                call.result()

    def test_a_proxy_without_a_backend_is_only_unavailable(self):
        proxy = self.serve(socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler))
        for path in ("", self.file()):
            with distrikv.Client(proxy, 0.3, credentials=path) as client:
                self.assertRaises(distrikv.Unavailable, client.put, "k", "v")

    def test_a_node_that_does_not_know_the_user_yet_is_asked_again(self):
        for status in (b"400", b"300"):
            node = self.node()
            node.statuses = [status]
            with self.subTest(status), distrikv.Client(node.endpoint, PATIENCE, credentials=self.file()) as client:
                client.put("k", "v")

    def test_another_seed_serves_when_one_refuses(self):
        denying, node = self.node(), self.node()
        denying.status = b"400"
        with distrikv.Client([denying.endpoint, node.endpoint], PATIENCE, credentials=self.file()) as client:
            client.put("k", "v")

    def test_a_revoked_connection_stays_open_for_earlier_writes(self):
        node, late = self.node(), []

        def script(operations, request_id):
            if node.requests == 1:
                late.extend([node.senders[-1], *node.serve(operations, request_id)])
                return []
            if node.requests == 2:
                return [refusal(request_id, distrikv.Unauthenticated.code)]
            node._socket.send_multipart(late)
            return node.serve(operations, request_id)

        node.script = script
        with distrikv.Client(node.endpoint, PATIENCE, credentials=self.file()) as client:
            first = client.submit([distrikv.put("first", "v")])
            client.put("second", "v")
            self.assertTrue(first.result()[0].ok)
        self.assertNotEqual(node.senders[-1], late[0])

    def test_a_watch_sends_no_token_in_clear_and_fails_if_it_is_always_ended(self):
        heads = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                heads.append(str(self.headers))
                self.send_response(404 if self.path == "/v1/topology" else 200)
                self.end_headers()
                self.wfile.write(b'event: error\ndata: {"error": {"code": "forbidden", "message": "no grant"}}\n\n')

            def handle(self):
                if self.rfile.peek(1).startswith(b"GET"):
                    super().handle()
                else:
                    self.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")

            def log_message(self, *_):
                pass

        endpoint = self.serve(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        events = watch([endpoint], b"", "", False, credentials=CredentialsSource(self.file(allow_open=True)))
        self.assertRaisesRegex(distrikv.Forbidden, "no grant", next, events)
        self.assertNotIn(TOKEN, "".join(heads))
