"""The first attempt of a plain synchronous GET.

Building an Operation, a Call and a Result takes Python longer than a round trip on a local network. This path builds
none of them. It accepts only "found" and "not found"; in any other case a Call takes over the request in flight.
"""

import time
from signal import ITIMER_REAL, getitimer
from typing import Any, Optional

import msgpack
import zmq

from .blocking import RECEIVE_TIMEOUT_MS, run_blocking
from .call import Call
from .checks import value_of
from .cluster import Cluster
from .connection import DONTWAIT, Connection
from .errors import NOT_FOUND, OK
from .operations import GET, get
from .protocol import COMMITTED, LINEARIZABLE, MAX_KEY_BYTES, RESERVED_PREFIX, TYPE_OPERATIONS, VERSION
from .slots import slot_of

_send: Any = zmq.backend.Socket.send  # zmq.Socket.send() wraps it in Python, for options that are not used here


class FastGet:
    """Requires a cluster on a BlockingNetwork."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._pack = msgpack.Packer(use_bin_type=True).pack

    def get(self, key: bytes) -> Optional[bytes]:
        topology, network = self._cluster.known, self._cluster.network
        if topology is None or network.askers or not 0 < len(key) <= MAX_KEY_BYTES or key[0] == RESERVED_PREFIX[0]:
            return self._start_call(key)
        primary = topology.shards[topology.owners[slot_of(key)]].primary
        connection = network.connections.get(topology.nodes[primary].rpc)
        if connection is None or not connection.is_confirmed:
            return self._start_call(key)
        request_id, socket = next(network.request_ids), connection.socket
        request = (VERSION, TYPE_OPERATIONS, request_id, 0, 0, (LINEARIZABLE, COMMITTED, ((GET, key),)))
        try:
            _send(socket, self._pack(request), DONTWAIT)
        except zmq.Again:
            return self._start_call(key)
        data = b""
        try:
            # pyzmq restarts the timeout of recv() after each signal, so an interval timer could make it endless.
            data = socket.recv(DONTWAIT if getitimer(ITIMER_REAL)[1] else 0)
            version, type_, reply_id, (result,) = msgpack.unpackb(data, raw=True)
            if reply_id == request_id and type_ == TYPE_OPERATIONS and version == VERSION and type(result) is list:
                if result[0] == OK and isinstance(value := result[4], bytes):
                    return value
                if result[0] == NOT_FOUND:
                    return None
        except (zmq.Again, ValueError, TypeError, IndexError, msgpack.UnpackException):
            pass
        return self._continue_call(key, request_id, connection, data)

    def _start_call(self, key: bytes) -> Optional[bytes]:
        return value_of(run_blocking(self._call(key, 0.0).run())[0])

    def _continue_call(self, key: bytes, request_id: int, connection: Connection, received: bytes) -> Optional[bytes]:
        call = self._call(key, RECEIVE_TIMEOUT_MS / 1000)
        call.adopt(request_id, connection)
        self._cluster.network.deliver(connection, received)
        return value_of(run_blocking(call.run())[0])

    def _call(self, key: bytes, spent: float) -> Call:
        return Call(self._cluster, [get(key)], False, time.monotonic() + self._cluster.timeout - spent)
