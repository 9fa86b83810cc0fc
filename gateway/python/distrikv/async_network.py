"""The I/O of the asyncio client, on zmq.asyncio.

One task per connection reads the replies. Callers wait on futures of their own, so cancelling one loses no message.
"""

import asyncio
import time
import weakref
from collections.abc import Mapping
from typing import Any, Optional, cast

import zmq.asyncio

from .async_http import AsyncResponse
from .connection import DONTWAIT, Connection
from .network import HttpResponse, Network

# Between checks of an attempt to connect.
_FIRST_PAUSE, _LONGEST_PAUSE = 0.001, 0.02


class _Socket(zmq.asyncio.Socket):
    def _handle_events(self, *arguments: Any) -> None:
        """pyzmq 24 runs callbacks that were scheduled before close(), on the freed socket."""
        if not self.closed:
            cast(Any, super())._handle_events(*arguments)


class _Context(zmq.asyncio.Context):
    _socket_class = _Socket


class _AsyncConnection(Connection):
    """With DONTWAIT, zmq.asyncio returns futures that are already done."""

    def receive(self) -> bytes:
        data: bytes = self.socket.recv(DONTWAIT).result()
        return data

    def _send(self, data: bytes) -> None:
        self.socket.send(data, DONTWAIT).result()


def _resolve(future: "asyncio.Future[None]") -> None:
    if not future.done():
        future.set_result(None)


class AsyncNetwork(Network):
    """Belongs to the event loop that first uses it."""

    def __init__(self) -> None:
        super().__init__()
        self._loop: Optional[asyncio.AbstractEventLoop] = None
        self._readers: dict[Connection, asyncio.Task[None]] = {}
        self._waiters: dict[object, dict[asyncio.Future[None], None]] = {}  # by subject, in order of arrival
        self._responses: weakref.WeakSet[AsyncResponse] = weakref.WeakSet()

    def check_usable(self) -> None:
        super().check_usable()
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop:
            raise RuntimeError("this AsyncClient belongs to another event loop; create one client per loop")

    async def aclose(self) -> None:
        """Also ends all waits and HTTP responses, and leaves no task behind."""
        self.drain()
        self.close()
        for response in self._responses:
            response.close()
        for subject in self._waiters:
            self.wake(subject)
        if self._readers:
            await asyncio.wait(self._readers.values())

    async def wait(self, subject: object, until: float) -> None:
        self.check_usable()
        assert self._loop is not None
        future = self._loop.create_future()
        timer = self._loop.call_later(until - time.monotonic(), _resolve, future)
        waiters = self._waiters.setdefault(subject, {})
        waiters[future] = None
        try:
            await future
        finally:
            timer.cancel()
            del waiters[future]
            if not waiters:
                del self._waiters[subject]
        super().check_usable()

    def wake(self, subject: object) -> None:
        for future in self._waiters.get(subject, ()):
            _resolve(future)

    async def http_get(self, endpoint: str, target: str, headers: Mapping[str, str], timeout: float) -> HttpResponse:
        self.check_usable()
        response = AsyncResponse(endpoint, target, headers)
        self._responses.add(response)
        await response.wait_for_head(timeout)
        return response

    def _open(self, endpoint: str) -> Connection:
        self._context = self._context or _Context()
        connection = _AsyncConnection(self._context, endpoint)
        reader = self._readers[connection] = asyncio.create_task(self._read_replies(connection))
        reader.add_done_callback(lambda _: self._on_reader_done(connection))
        return connection

    async def _wait_connecting(self, connection: Connection, until: float) -> None:
        await self.wait(connection, until)

    def _drop(self, connection: Connection) -> None:
        self._readers[connection].cancel()
        super()._drop(connection)
        self.wake(connection)

    def _on_reader_done(self, connection: Connection) -> None:
        """Also runs when the loop shuts down with the client still open."""
        if self.connections.get(connection.endpoint) is connection:
            self._drop(connection)
        del self._readers[connection]

    async def _read_replies(self, connection: Connection) -> None:
        pause = _FIRST_PAUSE
        while not connection.is_connected():
            if connection.has_failed():
                return
            await asyncio.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)
        self.wake(connection)
        while True:
            self.deliver(connection, await connection.socket.recv())
            self._read(connection)
            await asyncio.sleep(0)  # recv() does not yield while messages keep arriving
