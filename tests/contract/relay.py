"""A TCP proxy in front of a node. It counts what clients send, even if the node is frozen.

It recognizes a stream only without TLS. An encrypted one counts as any other connection.
"""

import asyncio
import contextlib
import dataclasses
import enum
import functools
import re
import threading
from collections.abc import Callable

from stream_tap import StreamTap

PORTS = 7001, 8080
ACCEPT_BACKLOG = 4096
UPGRADE, ACCEPTANCE = b"GET /v1/stream ", b"HTTP/1.1 101 "
UPGRADE_HEADER = re.compile(rb"\r\nupgrade:[^\r]*", re.IGNORECASE)


class Loss(enum.Enum):
    """What the relay drops. It then closes the connection."""

    REQUEST = enum.auto()
    REPLY = enum.auto()


@dataclasses.dataclass(eq=False)
class Connection:
    client: asyncio.StreamWriter
    stream: StreamTap | None = None
    has_node_spoken_last: bool = False
    loses_next_reply: bool = False
    next_reply_delay_s: float = 0

    def is_idle(self) -> bool:
        return not self.stream.open_calls if self.stream else self.has_node_spoken_last


class Relay:
    def __init__(self, host: str, target: str) -> None:
        self.host = host
        self.target = target  # of new connections
        self.connections = 0  # accepted so far
        self.messages = 0  # calls on streams, and other reads from clients: one for each small request, if they come one by one
        self.upgrades = 0  # requests for a stream
        self.stream_calls = 0
        self.strips_upgrades = False  # the node then refuses new streams
        self.interim_response = b""  # precedes each HTTP response
        self.inspect: Callable[[bytes], Loss | None] = lambda _: None  # sees each message, without a stream's framing
        self.reply_delay_s: Callable[[bytes], float] = lambda _: 0  # likewise
        self._open: set[Connection] = set()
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
        for connection in filter(Connection.is_idle, self._open.copy()):
            self._runner.get_loop().call_soon_threadsafe(connection.client.close)

    async def _serve(self, port: int, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        self.connections += 1
        self._open.add(connection := Connection(client))
        with contextlib.closing(client), contextlib.suppress(OSError, asyncio.CancelledError):
            replies, node = await asyncio.open_connection(self.target, port)
            await asyncio.gather(self._copy_requests(requests, node, connection), self._copy_replies(replies, connection))
        self._open.discard(connection)

    async def _copy_requests(self, requests: asyncio.StreamReader, node: asyncio.StreamWriter, connection: Connection) -> None:
        with contextlib.closing(node), contextlib.suppress(OSError):
            while data := await requests.read(1 << 16):
                connection.has_node_spoken_last = False
                for message in connection.stream.calls_in(data) if connection.stream else [data]:
                    self.messages += 1
                    self.stream_calls += connection.stream is not None
                    if (loss := self.inspect(message)) is Loss.REQUEST:
                        return
                    connection.loses_next_reply |= loss is Loss.REPLY
                    connection.next_reply_delay_s = self.reply_delay_s(message) or connection.next_reply_delay_s
                if data.startswith(UPGRADE):
                    self.upgrades += 1
                    data = UPGRADE_HEADER.sub(b"", data) if self.strips_upgrades else data
                node.write(data)
                await node.drain()

    async def _copy_replies(self, replies: asyncio.StreamReader, connection: Connection) -> None:
        with contextlib.closing(connection.client), contextlib.suppress(OSError):
            while (data := await replies.read(1 << 16)) and not connection.loses_next_reply:
                if delay_s := connection.next_reply_delay_s:
                    connection.next_reply_delay_s = 0
                    await asyncio.sleep(delay_s)
                connection.has_node_spoken_last = True
                if connection.stream:
                    connection.stream.note_replies(data)
                elif data.startswith(ACCEPTANCE):
                    connection.stream = StreamTap()
                    connection.stream.note_replies(data.partition(b"\r\n\r\n")[2])
                connection.client.write(self.interim_response + data if data.startswith(b"HTTP/1.1 ") else data)
                await connection.client.drain()
