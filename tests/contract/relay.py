"""A TCP proxy in front of a node. It counts what clients send, even if that is encrypted or the node is frozen."""

import asyncio
import contextlib
import enum
import functools
import threading
from collections.abc import Callable

PORTS = 7001, 8080
ACCEPT_BACKLOG = 4096


class Loss(enum.Enum):
    """What the relay drops. It then closes the connection."""

    REQUEST = enum.auto()
    REPLY = enum.auto()


class Relay:
    def __init__(self, host: str, target: str) -> None:
        self.host = host
        self.target = target  # of new connections
        self.connections = 0  # accepted so far
        self.messages = 0  # reads from clients: one for each small request, if they come one by one
        self.inspect: Callable[[bytes], Loss | None] = lambda _: None  # sees each read from a client
        self.reply_delay_s: Callable[[bytes], float] = lambda _: 0  # likewise
        self._delays: dict[asyncio.StreamWriter, float] = {}  # of the connections' next replies
        self._doomed: set[asyncio.StreamWriter] = set()  # connections whose next reply is lost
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
                    if client in self._doomed:
                        return
                    if client in self._delays:
                        await asyncio.sleep(self._delays.pop(client))
                    self._idle.add(client)
                else:
                    self._idle.discard(client)
                    self.messages += 1
                    if (loss := self.inspect(data)) is Loss.REQUEST:
                        return
                    if loss is Loss.REPLY:
                        self._doomed.add(client)
                    if delay := self.reply_delay_s(data):
                        self._delays[client] = delay
                sink.write(data)
                await sink.drain()
