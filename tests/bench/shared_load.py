"""The loads of large HTTP requests for scripts/bench shared. Prints its result as JSON, as distrikv-bench does.

shared_load.py scans|files|batches ENDPOINT,... SECONDS CALLERS [RATE]

Each caller has one request in flight. With RATE, that many requests arrive per second whether or not earlier ones are answered.
They are counted in the second half, when the queues are full."""

import collections
import itertools
import json
import math
import os
import pathlib
import queue
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator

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


def call(endpoint: str, requests: Iterator[Request], next_due: Callable[[], float], events: list[str]) -> None:
    """One caller. Appends "sent" and the outcome for each request."""
    connection = connect(endpoint, PATIENCE_S)
    for request in requests:
        deadline = next_due() + PATIENCE_S
        events.append("sent")
        try:
            connection.request(*request)
            reply = connection.getresponse()
            is_partial = reply.read().startswith(b'{"done":false')
            outcome = "partly done" if is_partial else "done" if reply.status < 300 else f"HTTP {reply.status}"
        except NO_ANSWER:
            connection.close()
            outcome = "no answer"
        events.append("late" if outcome == "done" and time.monotonic() > deadline else outcome)


def arrive(arrivals: queue.SimpleQueue[float], rate: float, seconds: float) -> None:
    began = time.monotonic()
    for number in range(1, round(rate * seconds) + 1):
        if (early_s := began + number / rate - time.monotonic()) > 0:
            time.sleep(early_s)
        arrivals.put(began + number / rate)


def main(kind: str, endpoints: list[str], seconds: float, callers: int, rate: float = 0) -> None:
    requests, arrivals, events = requests_of(kind), queue.SimpleQueue(), []
    for number in range(min(callers, math.ceil(rate * PATIENCE_S)) or callers):
        own = itertools.islice(itertools.cycle(requests), 2 * number % len(requests), None)
        threading.Thread(target=call, args=(endpoints[number % len(endpoints)], own, arrivals.get if rate else time.monotonic, events),
                         daemon=True).start()
    arrive(arrivals, rate, seconds / 2)
    began, skipped = time.monotonic(), len(events)
    if rate:
        arrive(arrivals, rate, seconds / 2)
    else:
        time.sleep(seconds)
    counts = collections.Counter(events[skipped:])
    print(json.dumps({"ops": counts.pop("done", 0), "sent": counts.pop("sent", 0), "seconds": time.monotonic() - began,
                      "failures": counts}), flush=True)
    os._exit(0)  # abandons the requests in flight


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2].split(","), float(sys.argv[3]), int(sys.argv[4]), *map(float, sys.argv[5:]))
