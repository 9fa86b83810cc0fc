"""Slow links to the HTTP ports of nodes: delays.py HOST,PORT,ROUND_TRIP_MS... It prints a line once they listen.

This is a program with one thread. On a busy machine, the threads of many SlowLinks would wait for each other longer than their round trip.
"""

import asyncio
import contextlib
import functools
import os
import sys

HTTP_PORT = 8080


async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter, delay_s: float) -> None:
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError):
        while data := await source.read(1 << 16):
            loop.call_later(delay_s, sink.write, data)
    await asyncio.sleep(delay_s)
    sink.close()


async def serve(host: str, round_trip_s: float, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
    await asyncio.sleep(round_trip_s)  # the TCP handshake
    with contextlib.closing(client), contextlib.suppress(OSError):
        replies, node = await asyncio.open_connection(host, HTTP_PORT)
        await asyncio.gather(copy(requests, node, round_trip_s / 2), copy(replies, client, round_trip_s / 2))


async def main() -> None:
    servers = [await asyncio.start_server(functools.partial(serve, host, float(ms) / 1000), host, int(port))
               for host, port, ms in (link.split(",") for link in sys.argv[1:])]
    print("ready", flush=True)
    await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    with contextlib.suppress(PermissionError):
        os.nice(-10)  # it stands for a network, which does not wait for a processor
    asyncio.run(main())
