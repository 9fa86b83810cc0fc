"""Makes one ZeroMQ connection. It tries each server key in turn, and then an open connection if that is allowed.

Each try has its own socket, because libzmq does not retry a handshake. A node with another key, a node with another
mechanism and a proxy without a backend all just close the connection. So after the last try the dialer reads the
node's ZMTP greeting, which names its mechanism.
"""

import enum
import itertools
import struct
import time
from typing import Any, Optional

import zmq

from . import protocol
from .credentials import CredentialsSource

# Arithmetic on pyzmq's enums takes microseconds.
POLLIN, POLLOUT, DONTWAIT = int(zmq.POLLIN), int(zmq.POLLOUT), int(zmq.DONTWAIT)

# Some failures cause no event, such as a host name that cannot be resolved.
_TRY_TIMEOUT = 3.0
# A node that cannot check a login yet (ZAP status 300) just falls silent, so the first handshake is short.
_FIRST_HANDSHAKE_MS = 1000
# A handshake that ends later has timed out.
_SLOWEST_REJECTION = 0.9
_CURVE_OVERHEAD_BYTES = 33
_ZAP_DENIED = 400
# RFC 23: the signature and the major version, after which a peer sends the rest of its greeting.
_GREETING_START = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03"
_MECHANISM = slice(12, 32)
_LOST = zmq.EVENT_CLOSED | zmq.EVENT_DISCONNECTED
_REJECTED = (zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
             | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL)

_monitor_numbers = itertools.count()
_Backend: Any = zmq.backend.Socket  # its methods return no futures, even for a socket of zmq.asyncio


class State(enum.Enum):
    DIALING = enum.auto()
    CONNECTED = enum.auto()
    FAILED = enum.auto()


def has_event(socket: Any, event: int) -> bool:
    # Not getsockopt(): reading the events resets the socket's descriptor, and zmq.asyncio notices that only in get().
    return not socket.closed and bool(socket.get(zmq.EVENTS) & event)


def _make_dealer(context: "zmq.Context[Any]") -> Any:
    socket = context.socket(zmq.DEALER)
    socket.setsockopt(zmq.IMMEDIATE, 1)
    socket.setsockopt(zmq.SNDHWM, 0)  # so that nothing but the lack of a connection keeps it from sending
    socket.setsockopt(zmq.MAXMSGSIZE, protocol.MAX_MESSAGE_BYTES)
    socket.setsockopt(zmq.HANDSHAKE_IVL, 3000)
    # A node that has vanished is noticed by what TCP leaves unacknowledged. Not by ZeroMQ's heartbeats: their
    # answers wait behind a large reply, and would end a slow connection in the midst of it.
    socket.setsockopt(zmq.TCP_MAXRT, 3000)
    socket.setsockopt(zmq.TCP_KEEPALIVE, 1)
    socket.setsockopt(zmq.TCP_KEEPALIVE_IDLE, 1)
    socket.setsockopt(zmq.TCP_KEEPALIVE_INTVL, 1)
    socket.setsockopt(zmq.TCP_KEEPALIVE_CNT, 3)
    return socket


class Dialer:
    """Never blocks. Raises ZMQError for a malformed endpoint."""

    def __init__(self, context: "zmq.Context[Any]", endpoint: str, credentials: CredentialsSource) -> None:
        self._context = context
        self._endpoint = endpoint
        self._source = credentials
        self.socket: Any = None  # of the present try
        self._monitor: Any = None
        self.refusal: Optional[str] = None  # why it has failed, if the credentials do not fit the node
        self._is_patient = False  # a handshake has timed out
        self._start()

    def advance(self) -> State:
        """Requires that all earlier calls returned DIALING. After CONNECTED, `socket` is the caller's."""
        state = self._step() if self._greeting is None else self._read_greeting(self._greeting)
        if state is State.DIALING and time.monotonic() >= self._started + _TRY_TIMEOUT:
            state = State.FAILED
        if state is State.CONNECTED:
            self._stop_monitor()
        elif state is State.FAILED:
            self.close()
        return state

    def poll_items(self) -> list[tuple[Any, int]]:
        """What becomes ready when advance() has work."""
        return [(self.socket, POLLOUT if self._greeting is None else POLLIN), (self._monitor, POLLIN)]

    def close(self) -> None:
        self._stop_monitor()
        if self.socket is not None:
            self.socket.close(linger=0)

    def _start(self) -> None:
        self._credentials = self._source.current
        self._keys: list[Optional[bytes]] = [*(self._credentials.server_keys if self._credentials else ())]
        if self._source.allows_open:
            self._keys.append(None)
        self._greeting: Optional[bytearray] = None  # set while the socket reads it
        self._try_next()

    def _try_next(self) -> None:
        self.close()
        if not self._keys:
            self._greeting = bytearray()
            self._connect(self._context.socket(zmq.STREAM))
            return
        socket, key = _make_dealer(self._context), self._keys.pop(0)
        if key is not None and self._credentials is not None:
            socket.setsockopt(zmq.CURVE_SERVERKEY, key)
            socket.setsockopt(zmq.CURVE_PUBLICKEY, self._credentials.public_key)
            socket.setsockopt(zmq.CURVE_SECRETKEY, self._credentials.secret_key)
            socket.setsockopt(zmq.MAXMSGSIZE, protocol.MAX_MESSAGE_BYTES + _CURVE_OVERHEAD_BYTES)
            if not self._is_patient:
                socket.setsockopt(zmq.HANDSHAKE_IVL, _FIRST_HANDSHAKE_MS)
        self._connect(socket)

    def _connect(self, socket: Any) -> None:
        self.socket, self._started = socket, time.monotonic()
        try:
            socket.setsockopt(zmq.LINGER, 0)
            socket.setsockopt(zmq.IPV6, self._endpoint.startswith("["))
            socket.setsockopt(zmq.RECONNECT_IVL, -1)
            self._monitor = socket.get_monitor_socket(
                _LOST | _REJECTED, f"inproc://connect-monitor-{next(_monitor_numbers)}")
            socket.connect(f"tcp://{self._endpoint}")
        except zmq.ZMQError:
            self.close()
            raise

    def _stop_monitor(self) -> None:
        if self._monitor is not None:
            self.socket.disable_monitor()  # first: libzmq would block on a monitor without a reader
            self._monitor.close(linger=0)
            self._monitor = None

    def _step(self) -> State:
        if has_event(self.socket, POLLOUT):
            return State.CONNECTED
        if not has_event(self._monitor, POLLIN):
            return State.DIALING
        event, value = struct.unpack("=HI", _Backend.recv(self._monitor, DONTWAIT))
        if event & _LOST:
            return State.FAILED
        self._source.reload()
        try:
            if self._source.current != self._credentials:
                self._start()
            elif event == zmq.EVENT_HANDSHAKE_FAILED_AUTH:
                self.refusal = self._source.why_login_fails(self._endpoint) if value == _ZAP_DENIED else None
                return State.FAILED
            elif time.monotonic() < self._started + (2 if self._is_patient else 1) * _SLOWEST_REJECTION:
                self._try_next()
            elif self._credentials is not None and not self._is_patient:
                self._is_patient = True
                self._start()
            else:
                return State.FAILED
        except zmq.ZMQError:  # too many open files
            return State.FAILED
        return State.DIALING

    def _read_greeting(self, greeting: bytearray) -> State:
        has_ended = has_event(self._monitor, POLLIN)
        while len(greeting) < _MECHANISM.stop:
            if not has_event(self.socket, POLLIN):
                return State.FAILED if has_ended else State.DIALING
            peer = _Backend.recv(self.socket, DONTWAIT)
            greeting += _Backend.recv(self.socket, DONTWAIT)
            if not greeting:  # an empty message announces the connection, or its end
                try:
                    _Backend.send(self.socket, peer, zmq.SNDMORE | DONTWAIT)
                    _Backend.send(self.socket, _GREETING_START, DONTWAIT)
                except zmq.ZMQError:
                    return State.FAILED
        mechanism = greeting[_MECHANISM].rstrip(b"\0")
        if mechanism == b"CURVE":
            self.refusal = self._source.why_secure_port_fails(self._endpoint)
        elif mechanism == b"NULL" and not self._source.allows_open:
            self.refusal = self._source.why_open_port_fails(self._endpoint)
        return State.FAILED
