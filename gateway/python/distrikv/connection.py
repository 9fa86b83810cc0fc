"""One TCP connection to a node. It never reconnects, because another cluster may take over the address."""

from typing import Any, Optional

import zmq

from .credentials import CredentialsSource
from .dialer import DONTWAIT, POLLIN, POLLOUT, Dialer, State, has_event
from .errors import Unavailable
from .resolver import Destination


class Connection:
    """Begins to connect. Raises Unavailable for a malformed endpoint."""

    def __init__(self, context: "zmq.Context[Any]", endpoint: str, credentials: CredentialsSource) -> None:
        self.endpoint = endpoint
        self.destination = Destination(endpoint)
        self.identity: Optional[bytes] = None  # a topology that the node has sent and that awaits checking
        self.is_confirmed = False  # the node belongs to the client's cluster
        self.rejection: Optional[str] = None  # why its last answer did not confirm that
        self.refusal: Optional[str] = None  # why the node does not accept the login, or no longer does
        self.identify_at = 0.0  # when it may be asked again
        self.socket: Any = None  # once it has connected
        try:
            self.dialer: Optional[Dialer] = Dialer(context, self.destination, credentials)  # until it connects or fails
        except zmq.ZMQError as error:
            raise Unavailable(f"cannot connect to {endpoint!r}: {error} (an endpoint is HOST:PORT)") from error

    def close(self) -> None:
        if self.dialer is not None:
            self.dialer.close()
            self.dialer = None
        elif self.socket is not None:
            self.socket.close(linger=0)

    def is_connected(self) -> bool:
        """Also takes the next step of connecting."""
        if self.dialer is not None and (state := self.dialer.advance()) is not State.DIALING:
            if state is State.CONNECTED:
                self._adopt(self.dialer.socket)
            self.refusal, self.dialer = self.dialer.refusal, None
        return self.socket is not None and has_event(self.socket, POLLOUT)

    def has_failed(self) -> bool:
        """Whether it was refused or lost."""
        return (not self.is_connected() and self.dialer is None) or self.refusal is not None

    def has_message(self) -> bool:
        return self.socket is not None and has_event(self.socket, POLLIN)

    def receive(self) -> bytes:
        """Requires has_message()."""
        data: bytes = self.socket.recv(DONTWAIT)
        return data

    def try_send(self, data: bytes) -> bool:
        """False if there is no connection."""
        if (self.socket is None and not self.is_connected()) or self.socket.closed or self.refusal is not None:
            return False
        try:
            self._send(data)
        except zmq.Again:
            return False
        return True

    def _adopt(self, socket: Any) -> None:
        self.socket = socket

    def _send(self, data: bytes) -> None:
        self.socket.send(data, DONTWAIT)
