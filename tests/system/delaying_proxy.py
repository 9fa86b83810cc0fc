"""A TCP proxy that adds the delay of a long link."""

import contextlib
import queue
import socket
import threading
import time

from chunking_proxy import pieces


class DelayingProxy:
    """Serves one port of `node` at `host`. Bytes take half of `round_trip_s` in each direction."""

    def __init__(self, host: str, node: str, port: int, round_trip_s: float = 0) -> None:
        self.round_trip_s = round_trip_s
        self._target = (node, port)
        self._listener = socket.create_server((host, port))
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        time.sleep(self.round_trip_s)  # the TCP handshake
        with contextlib.suppress(OSError), client, socket.create_connection(self._target) as node:
            threading.Thread(target=self._relay, args=(client, node), daemon=True).start()
            self._relay(node, client)

    def _relay(self, source: socket.socket, destination: socket.socket) -> None:
        in_flight: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                for piece in pieces(source):
                    in_flight.put((time.monotonic() + self.round_trip_s / 2, piece))
            in_flight.put(None)

        threading.Thread(target=receive, daemon=True).start()
        with contextlib.suppress(OSError):
            destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while item := in_flight.get():
                time.sleep(max(0, item[0] - time.monotonic()))
                destination.sendall(item[1])
            destination.shutdown(socket.SHUT_RDWR)
