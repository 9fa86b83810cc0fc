"""A proxy that does to responses what nginx and HAProxy may do: chunks, lower-case header names and weak ETags."""

import contextlib
import re
import socket
import threading
from collections.abc import Callable, Iterator

HTTP_PORT, RPC_PORT = 8080, 7001
CHUNK_BYTES = 37  # so that chunks end within lines


def pieces(connection: socket.socket) -> Iterator[bytes]:
    while piece := connection.recv(1 << 16):
        yield piece


class ChunkingProxy:
    """Serves a node's HTTP and rpc ports at `host`. `damage` may change each line of a response's body."""

    def __init__(self, host: str, node: str) -> None:
        self.damage: Callable[[bytes], bytes] = lambda line: line
        self._node = node
        self._listeners = [socket.create_server((host, port)) for port in (HTTP_PORT, RPC_PORT)]
        for listener in self._listeners:
            threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def close(self) -> None:
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            port = listener.getsockname()[1]
            while True:
                threading.Thread(target=self._serve, args=(listener.accept()[0], port), daemon=True).start()

    def _serve(self, client: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection((self._node, port)) as node:
            threading.Thread(target=self._send, args=(pieces(client), node), daemon=True).start()
            self._send(self._response(node) if port == HTTP_PORT else pieces(node), client)

    @staticmethod
    def _send(data: Iterator[bytes], connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            for piece in data:
                connection.sendall(piece)
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)

    def _response(self, node: socket.socket) -> Iterator[bytes]:
        """Only the first of the connection."""
        with node.makefile("rb") as lines:
            head = b""
            while (line := lines.readline()).strip():
                head += re.sub(rb"^[\w-]+:", lambda name: name[0].lower(), line).replace(b"etag: ", b"etag: W/")
            length = re.search(rb"content-length: (\d+)", head)
            head = re.sub(rb"(content-length|connection):.*\n", b"", head) + b"connection: close\r\n"
            if re.match(rb"\S+ (204|304)", head):
                yield head + b"\r\n"
                return
            yield head + b"transfer-encoding: chunked\r\n\r\n"
            for line in map(self.damage, [lines.read(int(length[1]))] if length else lines):
                chunks = (line[at:at + CHUNK_BYTES] for at in range(0, len(line), CHUNK_BYTES))
                yield b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks)
            yield b"0\r\n\r\n"
