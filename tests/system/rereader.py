"""Clients that keep a copy as the manual says: read all keys at each gap, and apply every later event. They compare no versions."""

import contextlib
import json
from collections.abc import Callable

import msgpack
import zmq
from nodes import NO_ANSWER, connect

Records = dict[bytes, bytes]
SILENCE_S = 3
PUT, DELETE = 1, 2  # on the watch port


class HttpRereader:
    """It is connected only during follow(), and resumes from the last id."""

    def __init__(self, prefix: str, read: Callable[[], Records]) -> None:
        self._prefix, self._read = prefix, read
        self.copy: Records = {}
        self.token = ""
        self.kinds: list[str] = []  # of all events so far

    def follow(self, host: str, *until: str) -> bool:
        """Until an event of such a kind, or with "quiet" until a heartbeat follows a heartbeat. False if the node fails first."""
        headers = {"Last-Event-ID": self.token} if self.token else {}
        fields: dict[str, str] = {}
        was_heartbeat = False
        with contextlib.suppress(*NO_ANSWER), contextlib.closing(connect(f"{host}:8080", SILENCE_S)) as connection:
            connection.request("GET", f"/v1/watch?prefix={self._prefix}", headers=headers)
            for line in connection.getresponse():
                if line != b"\n":
                    name, _, value = line.decode().rstrip("\n").partition(": ")
                    fields[name] = value
                    continue
                self._take(fields)
                is_heartbeat = ":" in fields and "unreachable" not in fields
                if fields.get("event") in until or ("quiet" in until and was_heartbeat and is_heartbeat):
                    return True
                fields, was_heartbeat = {}, is_heartbeat
        return False

    def _take(self, fields: dict[str, str]) -> None:
        kind, data = fields.get("event"), json.loads(fields.get("data", "{}"))
        if kind == "gap" or (kind == "open" and not self.token):
            self.copy = self._read()
        elif kind == "put":
            self.copy[data["key"].encode()] = data["value"].encode()
        elif kind == "delete":
            self.copy.pop(data["key"].encode(), None)
        if kind:
            self.kinds.append(kind)
        self.token = fields.get("id", self.token)


class PortRereader:
    """A subscriber of a node's `watch` port, whose gaps are jumps of its count."""

    def __init__(self, host: str, prefix: str, read: Callable[[], Records]) -> None:
        self._read = read
        self.copy: Records = {}
        self.gaps = 0
        self._count: int | None = None
        self._socket = zmq.Context.instance().socket(zmq.SUB)
        self._socket.linger = 0
        self._socket.connect(f"tcp://{host}:7004")
        self._socket.subscribe(f"k{prefix}")

    def close(self) -> None:
        self._socket.close()

    def follow(self, silence_s: float) -> bool:
        """Until the port is silent for so long. Returns whether it has ever sent anything."""
        while self._socket.poll(int(silence_s * 1000)):
            topic, body = self._socket.recv_multipart()
            _, kind, *rest = msgpack.unpackb(body)
            count = rest[-1][0][1]
            if self._count is None or count != self._count + (kind in (PUT, DELETE)):
                self.gaps += self._count is not None
                self.copy = self._read()
            elif kind == PUT:
                self.copy[topic[1:]] = rest[-2]
            elif kind == DELETE:
                self.copy.pop(topic[1:], None)
            self._count = count
        return self._count is not None
