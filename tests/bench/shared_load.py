"""The loads of large HTTP requests for scripts/bench shared. Prints its result as JSON, as distrikv-bench does.

shared_load.py scans|files|batches ENDPOINT,... SECONDS CALLERS [RATE]

Each caller has one request in flight. With RATE, that many requests also arrive per second, each on a new connection, whether or not earlier
ones are answered. They are counted in the second half, when the queues are full."""

import asyncio
import collections
import itertools
import json
import os
import pathlib
import random
import resource
import sys
import threading
import time
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "system"))

from nodes import NO_ANSWER, connect

PATIENCE_S = 5  # as that of the client libraries; then a caller closes its connection
FILE_BYTES, FILES = 8_000_000, 8
BATCH = 4096
Request = tuple[str, str, bytes | None]


def requests_of(kind: str) -> list[Request]:
    if kind == "scans":
        return [("GET", f"/v1/kv?prefix=key:&{query}", None) for query in ("limit=1000", "limit=1000&reverse=true", "count=true")]
    if kind == "files":
        body = random.randbytes(FILE_BYTES)
        return [request for number in range(FILES)
                for request in (("PUT", f"/v1/files/key:file/{number}", body), ("GET", f"/v1/files/key:file/{number}", None))]
    return [("POST", "/v1/batch", json.dumps({"operations": [
        {"op": "put", "key": f"{first + number}", "value": "v"} for number in range(BATCH)]}, separators=(",", ":")).encode())
        for first in range(0, 16 * BATCH, BATCH)]


def outcome_of(status: int, body: bytes) -> str:
    return "partly done" if body.startswith(b'{"done":false') else "done" if status < 300 else f"HTTP {status}"


def call(endpoint: str, requests: Iterator[Request], events: list[str]) -> None:
    """One caller. Appends "sent" and the outcome for each request."""
    connection = connect(endpoint, PATIENCE_S)
    for request in requests:
        deadline = time.monotonic() + PATIENCE_S
        events.append("sent")
        try:
            connection.request(*request)
            reply = connection.getresponse()
            outcome = outcome_of(reply.status, reply.read())
        except NO_ANSWER:
            connection.close()
            outcome = "no answer"
        events.append("late" if outcome == "done" and time.monotonic() > deadline else outcome)


class Arrival(asyncio.Protocol):
    """One request of plain HTTP. Thousands wait at once, which is too many for threads."""

    def __init__(self, request: bytes, events: list[str]) -> None:
        self.request, self.events, self.reply = request, events, bytearray()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.events.append("sent")
        transport.write(self.request)
        self.timer = asyncio.get_running_loop().call_later(PATIENCE_S, transport.abort)

    def data_received(self, data: bytes) -> None:
        self.reply += data

    def connection_lost(self, exc: Exception | None) -> None:
        self.timer.cancel()
        head, is_whole, body = self.reply.partition(b"\r\n\r\n")
        self.events.append(outcome_of(int(head.split()[1]), bytes(body[:20])) if is_whole else "no answer")


async def arrive(endpoints: list[str], requests: list[Request], rate: float, events: list[str]) -> None:
    async def send(endpoint: str, request: bytes) -> None:
        host, port = endpoint.split(":")
        try:
            await asyncio.get_running_loop().create_connection(lambda: Arrival(request, events), host, int(port))
        except OSError:
            events.append("no connection")

    encoded = [f"{method} {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {len(body or b'')}\r\n\r\n".encode()
               + (body or b"") for method, target, body in requests]
    began, connecting = time.monotonic(), set()
    for number in itertools.count():
        if (early_s := began + number / rate - time.monotonic()) > 0 or number % 100 == 0:
            await asyncio.sleep(max(early_s, 0))
        connecting.add(task := asyncio.create_task(send(endpoints[number % len(endpoints)], encoded[number % len(encoded)])))
        task.add_done_callback(connecting.discard)


def main(kind: str, endpoints: list[str], seconds: float, callers: int, rate: float = 0) -> None:
    requests = requests_of(kind)
    events: list[str] = []
    for number in range(callers):
        own = itertools.islice(itertools.cycle(requests), 2 * number % len(requests), None)
        threading.Thread(target=call, args=(endpoints[number % len(endpoints)], own, events), daemon=True).start()
    if rate:
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        threading.Thread(target=asyncio.run, args=(arrive(endpoints, requests, rate, events),), daemon=True).start()
        time.sleep(seconds := seconds / 2)
    began, skipped = time.monotonic(), len(events)
    time.sleep(seconds)
    counts = collections.Counter(events[skipped:])
    print(json.dumps({"ops": counts.pop("done", 0), "sent": counts.pop("sent", 0), "seconds": time.monotonic() - began,
                      "failures": counts}), flush=True)
    os._exit(0)  # abandons the requests in flight


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2].split(","), float(sys.argv[3]), int(sys.argv[4]), *map(float, sys.argv[5:]))
