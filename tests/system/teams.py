"""Clients with an address of their own, which makes them a separate sender in an open cluster."""

import contextlib
import http.client
import itertools
import socket
import struct
import urllib.parse
from collections.abc import Iterator, Mapping

import zmq
from distrikv import protocol
from nodes import PATIENCE_S, Cluster, Response

IF_MISSING = {"If-None-Match": "*"}
OPEN_FILES = 256
MAX_WATCHES, MAX_WATCHES_AND_WAITS = 64, 116  # with so many open files
STALLED_BUFFER_BYTES = 4096


def start_small(cluster: Cluster, open_files: int = OPEN_FILES) -> None:
    """Starts the nodes with limits that a test reaches cheaply."""
    cluster.options = ["--memory", "64MiB", "--threads", "1", "--max-value", "1MiB"]
    cluster.launcher = lambda node: ["prlimit", f"--nofile={open_files}"]  # type: ignore[method-assign]
    cluster.start(*cluster.first_nodes)
    cluster.wait_ready(*cluster.first_nodes)


def tag_in(cluster: Cluster, shard: str) -> str:
    """A hash tag whose keys are in that shard."""
    tags = (f"{{{number}}}" for number in itertools.count())
    return next(tag for tag in tags if cluster.http("a", "PUT", "/v1/kv/" + urllib.parse.quote(tag), b"").headers["X-Shard"] == shard)


def response_of(connection: http.client.HTTPConnection) -> Response:
    with contextlib.closing(connection):
        reply = connection.getresponse()
        return Response(reply.status, reply.headers, reply.read())


class Team(contextlib.ExitStack):
    """Talks to node `a`, and keeps its connections until close()."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        super().__init__()
        self._host, self._address = cluster.hosts["a"], f"{cluster.network}{200 + number}"

    def send(self, method: str, target: str, body: bytes | None = None, headers: Mapping[str, str] | None = None,
             stalls: bool = False) -> http.client.HTTPConnection:
        """Does not wait for the answer. With `stalls`, the kernel takes little of it, and close() resets the connection."""
        connection = self.enter_context(contextlib.closing(http.client.HTTPConnection(self._host, 8080)))
        connection.sock = socket.socket()
        connection.sock.settimeout(PATIENCE_S)
        if stalls:
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, STALLED_BUFFER_BYTES)
            connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)  # the node's send buffer follows from it
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.sock.bind((self._address, 0))
        connection.sock.connect((self._host, 8080))
        connection.request(method, urllib.parse.quote(target, "/?&="), body, dict(headers or {}))
        return connection

    def ask(self, method: str, target: str, body: bytes | None = None, headers: Mapping[str, str] | None = None) -> Response:
        return response_of(self.send(method, target, body, headers))

    def watch(self, query: str, stalls: bool = False) -> Iterator[str]:
        """The names of the events. They end with the stream, or after two minutes of heartbeats."""
        reply = self.enter_context(self.send("GET", f"/v1/watch?{query}", stalls=stalls).getresponse())
        assert reply.status == 200, reply.read()
        heartbeats = itertools.count()
        lines = itertools.takewhile(lambda line: line != b":\n" or next(heartbeats) < 2 * PATIENCE_S, reply)
        return (line.split()[1].decode() for line in lines if line.startswith(b"event: "))

    def _connect(self, kind: int, port: int, stalls: bool) -> zmq.Socket:
        connection = self.enter_context(zmq.Context.instance().socket(kind))
        connection.linger, connection.sndhwm, connection.rcvtimeo = 0, 0, int(PATIENCE_S * 1000)
        if stalls:
            connection.rcvhwm, connection.rcvbuf = 1, STALLED_BUFFER_BYTES
        connection.connect(f"tcp://{self._address}:0;{self._host}:{port}")
        return connection

    def subscribe(self, *topics: str, stalls: bool = False) -> zmq.Socket:
        subscriber = self._connect(zmq.SUB, 7004, stalls)
        for topic in topics:
            subscriber.subscribe(topic)
        return subscriber

    def send_rpc(self, operation: protocol.Operation, count: int = 1, wait_ms: int = 0, stalls: bool = False) -> zmq.Socket:
        """Sends so many requests on a new connection. A get with `wait_ms` waits while its key is missing."""
        caller = self._connect(zmq.DEALER, 7001, stalls)
        wait = protocol.WaitFields(wait_ms, 0, 2000, False, 0, 0) if wait_ms else None
        for number in range(1, count + 1):
            caller.send(protocol.encode_request(protocol.TYPE_OPERATIONS, number, [operation], wait=wait))
        return caller

    def ask_rpc(self, operation: protocol.Operation, wait_ms: int = 0) -> protocol.Result:
        with self.send_rpc(operation, wait_ms=wait_ms) as caller:
            body = protocol.decode_reply(caller.recv(), [operation.code]).body
        assert isinstance(body, list), body
        return body[0]
