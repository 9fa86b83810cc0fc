"""Clients for counted_node.py. Each has a connection, and one request in flight."""

import json
import socket
import time
from contextlib import ExitStack
from pathlib import Path

import msgpack
import zmq
from servers import Failed, Node

from nodes import tls_context  # isort: skip; servers has put it on the path

CLIENTS = 32
VALUE = b"v" * 100
TIMEOUT_SECONDS = 60
BATCH = 64
FLUSH_SECONDS = 0.01  # for libzmq's I/O thread, which does not say when it has sent


class HttpClients(ExitStack):
    """Each reads or writes its own key, over HTTPS if there is a credentials file."""

    def __init__(self, node: Node, credentials: str = "") -> None:
        super().__init__()
        self.sockets = [self.enter_context(socket.create_connection((node.host, node.ports["http"]), TIMEOUT_SECONDS))
                        for _ in range(CLIENTS)]
        self.headers = "Host: 127.0.0.1:8080\r\n"
        if credentials:
            login = json.loads(Path(credentials).read_text())
            self.headers += f"Authorization: Bearer {login['token']}\r\n"
            self.sockets = [self.enter_context(tls_context(login["ca"]).wrap_socket(one, server_hostname=node.host))
                            for one in self.sockets]

    def send(self, method: str) -> None:
        rest = b"Content-Length: %d\r\n\r\n%s" % (len(VALUE), VALUE) if method == "PUT" else b"\r\n"
        for number, client in enumerate(self.sockets):
            client.sendall(f"{method} /v1/kv/key-{100_000 + number} HTTP/1.1\r\n{self.headers}".encode() + rest)

    def receive(self, method: str) -> None:
        end = b"\r\n\r\n" + (VALUE if method == "GET" else b"")
        for client in self.sockets:
            answer = client.recv(4096)  # it was sent in one piece
            if not answer.startswith(b"HTTP/1.1 20") or not answer.endswith(end):
                raise Failed(f"a {method} failed: {answer!r}")


class HttpBatchClients(HttpClients):
    """Each reads or writes its own BATCH keys, in one JSON batch."""

    def send(self, method: str) -> None:
        fields = {"op": "put", "value": VALUE.decode()} if method == "PUT" else {"op": "get"}
        for number, client in enumerate(self.sockets):
            body = json.dumps({"operations": [{"key": f"key-{100_000 + number * BATCH + place}"} | fields for place in range(BATCH)]},
                              separators=(",", ":"))
            client.sendall(f"POST /v1/batch HTTP/1.1\r\n{self.headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def receive(self, method: str) -> None:
        for client in self.sockets:
            answer = b""
            while not answer.endswith(b"\n") and (more := client.recv(65536)):
                answer += more
            if answer.count(b'"status":20') != BATCH:
                raise Failed(f"a batch of {method} failed: {answer[:200]!r}")


class BatchClients(ExitStack):
    """Each reads or writes its own BATCH keys, in one ZeroMQ request."""

    def __init__(self, node: Node) -> None:
        super().__init__()
        self.sockets = [self.enter_context(zmq.Context.instance().socket(zmq.DEALER)) for _ in range(CLIENTS)]
        self.request_id = 0
        for client in self.sockets:
            client.linger = 0
            client.connect(f"tcp://{node.endpoint}")

    def send(self, method: str) -> None:
        self.request_id += 1
        for number, client in enumerate(self.sockets):
            keys = (b"key-%d" % (100_000 + number * BATCH + place) for place in range(BATCH))
            operations = [[2, key, VALUE] if method == "PUT" else [1, key] for key in keys]
            client.send(msgpack.packb([1, 1, self.request_id, 0, 0, [0, 0, operations]]))
        time.sleep(FLUSH_SECONDS)

    def receive(self, method: str) -> None:
        for client in self.sockets:
            reply = msgpack.unpackb(client.recv()) if client.poll(1000 * TIMEOUT_SECONDS) else None
            if not reply or reply[1] != 1 or [result[0] for result in reply[3]] != [0] * BATCH:
                raise Failed(f"a batch of {method} failed: {str(reply):.200}")


Clients = HttpClients | BatchClients
