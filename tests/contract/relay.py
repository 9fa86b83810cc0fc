"""A TCP proxy in front of a node. It counts what clients send, even if that is encrypted or the node is frozen."""

import asyncio
import contextlib
import functools
import threading

PORTS = 7001, 8080
ACCEPT_BACKLOG = 4096


class Relay:
    def __init__(self, host: str, target: str) -> None:
        self.host = host
        self.target = target  # of new connections
        self.connections = 0  # accepted so far
        self.messages = 0  # reads from clients: one for each small request, if they come one by one
        self._idle: set[asyncio.StreamWriter] = set()  # connections on which the node has spoken last
        self._stop = asyncio.Event()
        self._runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._servers = [self._runner.run(asyncio.start_server(functools.partial(self._serve, port), host, port, backlog=ACCEPT_BACKLOG))
                         for port in PORTS]
        self._thread = threading.Thread(target=self._runner.run, args=(self._stop.wait(),), daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._runner.get_loop().call_soon_threadsafe(self._stop.set)
        self._thread.join()
        for server in self._servers:
            server.close()
        self._runner.close()

    def close_idle_connections(self) -> None:
        for client in self._idle.copy():
            self._runner.get_loop().call_soon_threadsafe(client.close)

    async def _serve(self, port: int, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        self.connections += 1
        with contextlib.closing(client), contextlib.suppress(OSError, asyncio.CancelledError):
            replies, node = await asyncio.open_connection(self.target, port)
            await asyncio.gather(self._copy(requests, node, client), self._copy(replies, client, client))
        self._idle.discard(client)

    async def _copy(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter, client: asyncio.StreamWriter) -> None:
        with contextlib.closing(sink), contextlib.suppress(OSError):
            while data := await source.read(1 << 16):
                if sink is client:
                    self._idle.add(client)
                else:
                    self._idle.discard(client)
                    self.messages += 1
                sink.write(data)
                await sink.drain()
