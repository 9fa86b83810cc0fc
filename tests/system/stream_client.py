"""A small blocking client of GET /v1/stream, as messages/README.md defines it. It neither routes nor retries, and it
can send what a library would not."""

import base64
import dataclasses
import hashlib
import itertools
import json
import os
import pathlib
import socket
import struct
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgpack

from nodes import PATIENCE_S, Cluster, tls_context

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
GET, PUT, DELETE, INCREMENT, TOUCH, CHECK = range(1, 7)
OK, NOT_FOUND, BAD_REQUEST, TOO_LARGE, OVERLOADED, UNAVAILABLE, UNKNOWN_OUTCOME = 0, 1, 3, 4, 6, 7, 8
DISK_FULL, CONDITION_FAILED, ABORTED, REUSED, UNAUTHENTICATED, FORBIDDEN, LEASE_ENDED, REPEAT = 9, 14, 16, 17, 18, 19, 20, 21
TYPE_KEY = b"\xff\xffdkv\xfftype"
MAX_CANCELS = 8192  # in a message
MAX_MESSAGE_BYTES = 64 << 10
Operation = Sequence[Any]


class Refused(Exception):
    """The upgrade got another answer than a 101."""

    def __init__(self, status: int) -> None:
        super().__init__(status)
        self.status = status


class Closed(Exception):
    """The stream has ended. `code` is None without a close frame."""

    def __init__(self, code: int | None) -> None:
        super().__init__(code)
        self.code = code


@dataclasses.dataclass
class Reply:
    results: list[list[Any]]  # empty if the whole call has failed
    error: list[Any] | None = None
    session: list[Any] | None = None

    @property
    def code(self) -> int:
        """Of the call, or of its first operation."""
        return int((self.error or self.results[0])[0])

    @property
    def value(self) -> bytes:
        assert self.code == OK, self
        return bytes(self.results[0][4])


def frame(payload: bytes, opcode: int = BINARY, final: bool = True) -> bytes:
    size = len(payload)
    length = bytes([0x80 | size]) if size < 126 else struct.pack(">BH", 0xfe, size) if size < 1 << 16 else struct.pack(">BQ", 0xff, size)
    mask = os.urandom(4)
    masked = int.from_bytes(payload) ^ int.from_bytes((mask * (size // 4 + 1))[:size])
    return bytes([0x80 * final | opcode]) + length + mask + masked.to_bytes(size)


def messages(values: Iterable[bytes]) -> bytes:
    """The fewest frames that carry these calls and cancels."""
    payloads = [bytearray()]
    for value in values:
        if len(payloads[-1]) + len(value) > MAX_MESSAGE_BYTES:
            payloads.append(bytearray())
        payloads[-1] += value
    return b"".join(frame(bytes(payload)) for payload in payloads)


def pack_call(request_id: int, operations: Sequence[Operation], *, deadline_ms: int = 0, key: str = "",
              atomic: bool = False, read: int = 0, session: list[Any] | None = None) -> bytes:
    body = [read, 0, operations, *([True] if atomic else [])]
    return bytes(msgpack.packb([deadline_ms, key, [1, 1, request_id, 0, 0, body, *([session] if session else [])]]))


def pack_cancel(request_id: int) -> bytes:
    return bytes(msgpack.packb([request_id]))


class Stream:
    def __init__(self, host: str, port: int = 8080, credentials: pathlib.Path | None = None,
                 headers: Mapping[str, str] | None = None, connection: socket.socket | None = None,
                 path: str = "/v1/stream") -> None:
        """Uses TLS if there are credentials. Raises Refused."""
        self.socket = connection or socket.create_connection((host, port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        key = base64.b64encode(os.urandom(16)).decode()
        fields = {"Host": f"{host}:{port}", "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": key,
                  "Sec-WebSocket-Version": "13"}
        if credentials:
            login = json.loads(credentials.read_text(encoding="utf-8"))
            self.socket = tls_context(login["ca"]).wrap_socket(self.socket, server_hostname=host)
            fields["Authorization"] = f"Bearer {login['token']}"
        lines = "".join(f"{name}: {value}\r\n" for name, value in {**fields, **(headers or {})}.items())
        self.socket.sendall(f"GET {path} HTTP/1.1\r\n{lines}\r\n".encode())
        self._input = self.socket.makefile("rb")
        head = b"".join(itertools.takewhile(bytes.strip, self._input))
        if (status := int(head.split()[1])) != 101:
            self.close()
            raise Refused(status)
        assert base64.b64encode(hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest()) in head
        self.topology_version = 0
        self.pongs: list[bytes] = []
        self.replies: dict[int, Reply] = {}  # those that reply() has not returned
        self._time_ms, self._received_at = 0, time.monotonic()
        self._ids = itertools.count(1)

    @classmethod
    def to(cls, cluster: Cluster, node: str, credentials: pathlib.Path | None = None,
           headers: Mapping[str, str] | None = None) -> "Stream":
        return cls(cluster.hosts[node], 8080, credentials or cluster.credentials, headers)

    def __enter__(self) -> "Stream":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._input.close()
        self.socket.close()

    def now_ms(self) -> int:
        """The estimate of the node's clock."""
        return self._time_ms + int((time.monotonic() - self._received_at) * 1000)

    def start(self, *operations: Operation, **options: Any) -> int:
        """Sends a call, and returns its id. `options` are those of pack_call()."""
        return self.start_all([operations], **options)[0]

    def start_all(self, calls: Iterable[Sequence[Operation]], **options: Any) -> list[int]:
        numbered = {next(self._ids): operations for operations in calls}
        self.socket.sendall(messages(pack_call(number, operations, **options) for number, operations in numbered.items()))
        return list(numbered)

    def cancel(self, *request_ids: int) -> None:
        for at in range(0, len(request_ids), MAX_CANCELS):
            self.socket.sendall(messages(map(pack_cancel, request_ids[at:at + MAX_CANCELS])))

    def reply(self, request_id: int) -> Reply:
        while request_id not in self.replies:
            self.receive()
        return self.replies.pop(request_id)

    def call(self, *operations: Operation, **options: Any) -> Reply:
        return self.reply(self.start(*operations, **options))

    def close_code(self) -> int | None:
        """Reads until the stream ends."""
        try:
            while True:
                self.receive()
        except Closed as closed:
            return closed.code

    def receive(self) -> None:
        """Reads one frame. Raises Closed."""
        first, size = self._read(2)
        assert first & 0xf0 == 0x80 and size < 0x80, "the node neither fragments nor masks"
        payload = self._read(size if size < 126 else int.from_bytes(self._read(2 if size == 126 else 8)))
        if first & 0x0f == CLOSE:
            assert payload[2:] == b"answered", payload
            raise Closed(int.from_bytes(payload[:2]))
        if first & 0x0f == PING:
            self.socket.sendall(frame(payload, PONG))
            return
        if first & 0x0f == PONG:
            self.pongs.append(payload)
            return
        values = msgpack.Unpacker()
        values.feed(payload)
        (self._time_ms, self.topology_version), self._received_at = next(values), time.monotonic()
        for _, kind, request_id, body, *session in values:
            self.replies[request_id] = Reply(body, None, *session) if kind == 1 else Reply([], body)

    def _read(self, size: int) -> bytes:
        try:
            data = self._input.read(size)
        except ConnectionError:
            data = b""
        if len(data) < size:
            raise Closed(None)
        return data
