"""TCP proxies that behave like one long or thin link, and count its bytes. They need no privileges.

    cluster = self.cluster(start=False)
    link = self.enterContext(SlowLink(mbit_per_s=20))
    link.start_nodes(cluster)
    ...
    self.assertLess(link.from_nodes.bytes, 1.1 * len(value))
"""

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Collection

from nodes import Cluster

RPC_PORT, HTTP_PORT = 7001, 8080
CLIENT_PORTS, NODE_PORTS = (RPC_PORT, 7004, HTTP_PORT), (7002, 7003)
PIECE_BYTES = 16 << 10
RECEIVE_BUFFER_BYTES = 32 << 10  # small, so that a sender's bytes are acknowledged at the link's rate
SEGMENT_BYTES = 8 << 10  # loopback's own segments are larger than that buffer
BURST_S = 0.05  # a thread that woke up late may catch up this much


class Direction:
    """One direction of a link, which all connections share."""

    def __init__(self) -> None:
        self.bytes = 0
        self._lock = threading.Lock()
        self._free_at = 0.0

    def carry(self, size: int, mbit_per_s: float | None) -> None:
        with self._lock:
            self.bytes += size
            if mbit_per_s is None:
                return
            done_at = self._free_at = max(self._free_at, time.monotonic() - BURST_S) + size * 8 / (mbit_per_s * 1e6)
        time.sleep(max(0, done_at - time.monotonic()))


class SlowLink(contextlib.ExitStack):
    """The rate applies to each direction, and None is unlimited. A test may change it and the round trip at any time."""

    def __init__(self, mbit_per_s: float | None = None, round_trip_s: float = 0) -> None:
        super().__init__()
        self.mbit_per_s, self.round_trip_s = mbit_per_s, round_trip_s
        self.to_nodes, self.from_nodes = Direction(), Direction()
        self.direct_hosts: dict[str, str] = {}  # by node: the address that bypasses the link

    def start_nodes(self, cluster: Cluster, *nodes: str, ports: Collection[int] = CLIENT_PORTS) -> None:
        """Starts or restarts nodes with these of their ports behind the link. Without names, starts all and waits until they are ready."""
        options = cluster.options
        for node in nodes or cluster.first_nodes:
            if node not in self.direct_hosts:
                host, fast = cluster.hosts[node], self.enter_context(SlowLink())
                self.direct_hosts[node] = f"{cluster.network}{int(host.rpartition('.')[2]) + 100}"
                for port in *CLIENT_PORTS, *NODE_PORTS:
                    (self if port in ports else fast).forward((host, port), (self.direct_hosts[node], port))
            cluster.options = [*options, "--listen", self.direct_hosts[node]]
            cluster.start(node)
        cluster.options = options
        if not nodes:
            cluster.wait_ready(*cluster.first_nodes)

    def forward(self, address: tuple[str, int], target: tuple[str, int]) -> None:
        """Connections to `address` reach `target` over the link."""
        listener = self.enter_context(self._socket())
        listener.bind(address)
        listener.listen()
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, args=(listener, target), daemon=True).start()

    def reset_counts(self) -> None:
        self.to_nodes.bytes = self.from_nodes.bytes = 0

    @staticmethod
    def _socket() -> socket.socket:
        result = socket.socket()
        result.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        result.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        result.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES)
        result.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return result

    def _accept(self, listener: socket.socket, target: tuple[str, int]) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(listener.accept()[0], target), daemon=True).start()

    def _serve(self, client: socket.socket, target: tuple[str, int]) -> None:
        time.sleep(self.round_trip_s)  # the TCP handshake
        with contextlib.suppress(OSError), client, self._socket() as node:
            node.connect(target)
            threading.Thread(target=self._relay, args=(client, node, self.to_nodes), daemon=True).start()
            self._relay(node, client, self.from_nodes)

    def _relay(self, source: socket.socket, destination: socket.socket, direction: Direction) -> None:
        in_flight: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                while piece := source.recv(PIECE_BYTES):
                    direction.carry(len(piece), self.mbit_per_s)
                    in_flight.put((time.monotonic() + self.round_trip_s / 2, piece))
            in_flight.put(None)

        threading.Thread(target=receive, daemon=True).start()
        with contextlib.suppress(OSError):
            while item := in_flight.get():
                time.sleep(max(0, item[0] - time.monotonic()))
                destination.sendall(item[1])
        with contextlib.suppress(OSError):
            destination.shutdown(socket.SHUT_RDWR)
