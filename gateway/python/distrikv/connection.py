"""One TCP connection to a node. It never reconnects, because another cluster may take over the address."""

import itertools
import time
from typing import Any, Optional

import zmq

from . import protocol
from .errors import Unavailable

# Some failures cause no event, such as a host name that cannot be resolved.
_ATTEMPT_TIMEOUT = 3.0
# Arithmetic on pyzmq's enums takes microseconds.
POLLIN, POLLOUT, DONTWAIT = int(zmq.POLLIN), int(zmq.POLLOUT), int(zmq.DONTWAIT)
_monitor_numbers = itertools.count()


def _has_event(socket: Any, event: int) -> bool:
    # Not getsockopt(): reading the events resets the socket's descriptor, and zmq.asyncio notices that only in get().
    return not socket.closed and bool(socket.get(zmq.EVENTS) & event)


class Connection:
    """Begins to connect. Raises Unavailable for a malformed endpoint."""

    def __init__(self, context: "zmq.Context[Any]", endpoint: str) -> None:
        self.endpoint = endpoint
        self.identity: Optional[bytes] = None  # a topology that the node has sent and that awaits checking
        self.is_confirmed = False  # the node belongs to the client's cluster
        self.rejection: Optional[str] = None  # why its last answer did not confirm that
        self.identify_at = 0.0  # when it may be asked again
        self.socket = socket = context.socket(zmq.DEALER)
        socket.setsockopt(zmq.LINGER, 0)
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
        socket.setsockopt(zmq.IPV6, endpoint.startswith("["))
        socket.setsockopt(zmq.RECONNECT_IVL, -1)
        self._give_up_at = time.monotonic() + _ATTEMPT_TIMEOUT
        self.monitor: Any = socket.get_monitor_socket(  # until it is connected
            zmq.EVENT_CLOSED | zmq.EVENT_DISCONNECTED, f"inproc://connect-monitor-{next(_monitor_numbers)}")
        try:
            socket.connect(f"tcp://{endpoint}")
        except zmq.ZMQError as error:
            self.close()
            raise Unavailable(f"cannot connect to {endpoint!r}: {error} (an endpoint is HOST:PORT)") from error

    def close(self) -> None:
        self._stop_monitor()
        self.socket.close(linger=0)

    def is_connected(self) -> bool:
        if not _has_event(self.socket, POLLOUT):
            return False
        self._stop_monitor()
        return True

    def has_failed(self) -> bool:
        """Whether it was refused or lost."""
        if self.is_connected():
            return False
        return self.monitor is None or _has_event(self.monitor, POLLIN) or time.monotonic() >= self._give_up_at

    def has_message(self) -> bool:
        return _has_event(self.socket, POLLIN)

    def receive(self) -> bytes:
        """Requires has_message()."""
        data: bytes = self.socket.recv(DONTWAIT)
        return data

    def try_send(self, data: bytes) -> bool:
        """False if there is no connection."""
        if self.socket.closed:
            return False
        try:
            self._send(data)
        except zmq.Again:
            return False
        return True

    def _send(self, data: bytes) -> None:
        self.socket.send(data, DONTWAIT)

    def _stop_monitor(self) -> None:
        if self.monitor is not None:
            self.socket.disable_monitor()  # first: libzmq would block on a monitor without a reader
            self.monitor.close(linger=0)
            self.monitor = None
