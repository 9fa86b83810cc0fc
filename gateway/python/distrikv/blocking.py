"""The I/O of the synchronous client. It blocks on the caller's thread, so its coroutines never suspend."""

import http.client
import ssl
import time
from collections.abc import Coroutine, Mapping
from typing import Any, Optional, TypeVar

import zmq

from .connection import Connection
from .dialer import POLLIN
from .network import HTTP_READ_BYTES, HttpResponse, Network

T = TypeVar("T")
# How long FastGet blocks in recv(). After that, the cost of a Call no longer matters.
RECEIVE_TIMEOUT_MS = 5


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through a BlockingNetwork. Needs no event loop, and disturbs none."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("a blocking call was suspended")


def _milliseconds(until: float) -> int:
    return max(0, int((until - time.monotonic()) * 1000) + 1)


class _Response:
    def __init__(self, connection: http.client.HTTPConnection) -> None:
        self._connection = connection
        self._socket = connection.sock  # getresponse() may detach it from the connection
        self._response = connection.getresponse()
        self.status = self._response.status

    async def read(self, timeout: float) -> bytes:
        if self._response.isclosed():
            return b""
        self._socket.settimeout(timeout)
        return self._response.read1(HTTP_READ_BYTES)

    def close(self) -> None:
        self._response.close()
        self._connection.close()


class _BlockingConnection(Connection):
    def _adopt(self, socket: Any) -> None:
        socket.setsockopt(zmq.RCVTIMEO, RECEIVE_TIMEOUT_MS)
        super()._adopt(socket)


class BlockingNetwork(Network):
    async def wait(self, subject: object, until: float) -> None:
        self.check_usable()
        connections = {one.socket: one for one in self._all_connections() if one.socket is not None}
        if not connections:
            time.sleep(_milliseconds(until) / 1000)
            return
        for socket, _ in zmq.zmq_poll([(socket, POLLIN) for socket in connections], _milliseconds(until)):
            connection = connections[socket]
            self.deliver(connection, connection.receive())
            if self.askers:
                self._read(connection)

    def wake(self, subject: object) -> None:
        """There is one caller, and wait() returns after every message."""

    async def http_get(self, endpoint: str, target: str, headers: Mapping[str, str], timeout: float,
                       tls: Optional[ssl.SSLContext]) -> HttpResponse:
        connection = (http.client.HTTPConnection(endpoint, timeout=timeout) if tls is None
                      else http.client.HTTPSConnection(endpoint, timeout=timeout, context=tls))
        try:
            connection.request("GET", target, headers=headers)
            return _Response(connection)
        except BaseException:
            connection.close()
            raise

    def _open(self, endpoint: str) -> Connection:
        self._context = self._context or zmq.Context()
        return _BlockingConnection(self._context, endpoint, self.credentials)

    async def _wait_connecting(self, connection: Connection, until: float) -> None:
        if connection.dialer is not None:
            zmq.zmq_poll(connection.dialer.poll_items(), _milliseconds(until))
