"""The boundary between the client's logic and its I/O.

Routing, retries, scans and watches are coroutines that wait only through a Network. AsyncNetwork suspends them.
BlockingNetwork blocks instead, so the same code runs without an event loop.
"""

import abc
import itertools
import ssl
import time
from collections.abc import Mapping
from typing import Any, Optional, Protocol

import zmq

from . import protocol
from .connection import Connection
from .credentials import CredentialsSource
from .errors import ClientClosed, Unauthenticated

# The loss of a connection causes no event, so waiting callers check this often.
CONNECTION_CHECK = 0.1
HTTP_READ_BYTES = 64 << 10
# Messages read from a connection at once. A node that never stops sending must not hold up deadlines.
_BURST = 2048
# How long a connection whose login was revoked stays open for the replies to earlier requests.
_RETIRED_TIME = 10.0


class Asker(Protocol):
    """The receiver of the reply to a request."""

    def take_answer(self, request_id: int, endpoint: str, envelope: list[Any]) -> None:
        """`envelope` comes from protocol.unpack_reply(). Raises Malformed."""


class HttpResponse(Protocol):
    status: int

    async def read(self, timeout: float) -> bytes:
        """The next part of the body, or b"" at its end. Raises OSError or HTTPException."""

    def close(self) -> None:
        """Closes the connection."""


class Network(abc.ABC):
    """Owns a client's connections and delivers replies. `until` is a time.monotonic() value.

    After close(), connecting and waiting raise ClientClosed.
    """

    def __init__(self, credentials: CredentialsSource) -> None:
        self.credentials = credentials
        self.request_ids = itertools.count(1)
        self._is_closed = False
        self.reset()

    def reset(self) -> None:
        """Forgets all connections without closing them. After a fork they belong to the parent."""
        self._context: Optional[zmq.Context[Any]] = None
        self.connections: dict[str, Connection] = {}
        self._retired: dict[Connection, float] = {}  # with the time to close it; at most one per endpoint
        self._refusals: dict[str, Optional[str]] = {}  # of the previous connection, by endpoint
        self.askers: dict[int, Asker] = {}  # by request id

    def close(self) -> None:
        self._is_closed = True
        for connection in self._all_connections():
            self._drop(connection)
        if self._context is not None:
            self._context.term()

    def check_usable(self) -> None:
        if self._is_closed:
            raise ClientClosed("the client is closed")

    def connect(self, endpoint: str) -> Connection:
        """Returns the endpoint's connection. Replaces one that has failed, or whose host name now leads elsewhere.
        Raises Unavailable for a malformed endpoint."""
        self.check_usable()
        for retired in [one for one, close_at in self._retired.items() if time.monotonic() >= close_at]:
            self._drop(retired)
        connection = self.connections.get(endpoint)
        if connection is not None:
            if not connection.has_failed() and (connection.dialer or not connection.destination.has_moved()):
                return connection
            self._read(connection)
            if connection.is_connected():
                self._retire(connection)
            else:
                self._drop(connection)
        connection = self.connections[endpoint] = self._open(endpoint)
        return connection

    def refusal(self, endpoint: str) -> Optional[str]:
        """Why the node refused the last login, if it did."""
        connection = self.connections.get(endpoint)
        return self._refusals.get(endpoint) if connection is None or connection.dialer else connection.refusal

    def is_current(self, connection: Connection) -> bool:
        """Whether further replies can arrive on it."""
        return self._owns(connection) and connection.is_connected()

    def drain(self) -> None:
        """Delivers the replies that have arrived, without waiting."""
        for connection in self._all_connections():
            self._read(connection)

    def deliver(self, connection: Connection, data: bytes) -> None:
        """Passes a reply to its asker. Drops late and malformed ones."""
        try:
            envelope = protocol.unpack_reply(data)
            if envelope[1] == protocol.TYPE_ERROR:
                self._check_login(connection, protocol.reply_of(envelope, []).body)
            if not connection.is_confirmed and envelope[1] != protocol.TYPE_OPERATIONS:
                body = protocol.reply_of(envelope, []).body
                if isinstance(body, protocol.TopologyReply):
                    connection.identity = body.encoded
                connection.identify_at = 0.0
                self.wake(connection)
            request_id = envelope[2]
            asker = self.askers.get(request_id)
            if asker is not None:
                asker.take_answer(request_id, connection.endpoint, envelope)
                self.wake(asker)
        except protocol.Malformed:
            pass

    async def wait_connected(self, connection: Connection, until: float) -> bool:
        """Waits for the outcome of connecting, and returns whether there is a connection."""
        while not connection.has_failed() and not connection.is_connected() and time.monotonic() < until:
            await self._wait_connecting(connection, min(until, time.monotonic() + CONNECTION_CHECK))
        return connection.is_connected()

    async def sleep(self, until: float) -> None:
        while time.monotonic() < until:
            await self.wait(None, until)

    @abc.abstractmethod
    async def wait(self, subject: object, until: float) -> None:
        """Waits for wake(subject), while replies are delivered. May return early."""

    @abc.abstractmethod
    def wake(self, subject: object) -> None:
        """Ends all waits for the subject."""

    @abc.abstractmethod
    async def http_get(self, endpoint: str, target: str, headers: Mapping[str, str], timeout: float,
                       tls: Optional[ssl.SSLContext]) -> HttpResponse:
        """Sends a GET on a new connection and reads the response's head. Raises OSError or HTTPException."""

    @abc.abstractmethod
    def _open(self, endpoint: str) -> Connection:
        """Starts to connect."""

    @abc.abstractmethod
    async def _wait_connecting(self, connection: Connection, until: float) -> None:
        """Waits until connecting succeeds or fails. May return early."""

    def _all_connections(self) -> list[Connection]:
        return [*self.connections.values(), *self._retired]

    def _owns(self, connection: Connection) -> bool:
        return self.connections.get(connection.endpoint) is connection or connection in self._retired

    def _check_login(self, connection: Connection, error: protocol.Refusal) -> None:
        if error.code == Unauthenticated.code and connection.refusal is None:
            self.credentials.reload()
            connection.refusal = self.credentials.why_login_fails(connection.endpoint)
            connection.is_confirmed = False

    def _retire(self, connection: Connection) -> None:
        """Closing it now would leave the outcome of its unanswered writes unknown."""
        for older in [one for one in self._retired if one.endpoint == connection.endpoint]:
            self._drop(older)
        self._refusals[connection.endpoint] = self.connections.pop(connection.endpoint).refusal
        self._retired[connection] = time.monotonic() + _RETIRED_TIME

    def _drop(self, connection: Connection) -> None:
        if self._retired.pop(connection, None) is None:
            self._refusals[connection.endpoint] = self.connections.pop(connection.endpoint).refusal
        connection.close()

    def _read(self, connection: Connection) -> None:
        for _ in range(_BURST):
            if not connection.has_message():
                return
            self.deliver(connection, connection.receive())
