"""The Python application of ../clients.py: calls.py python|asyncio FORM WORK HOST:PORT KEYS"""

import asyncio
import itertools
import json
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import distrikv
import redis
import redis.asyncio

RUNTIME, FORM, WORK, ADDRESS, KEY_COUNT = sys.argv[1:]
VALUE = b"v" * 100
KEYS = [f"key:{number:012}" for number in range(int(KEY_COUNT))]
SIZE = {"32": 32, "batch": 100}.get(WORK)
ARGUMENTS = [KEYS[first:first + SIZE] for first in range(0, len(KEYS) - SIZE + 1, SIZE)] if SIZE else KEYS
EXPECTED = [VALUE] * SIZE if SIZE else VALUE


def connect(our_class: Any, peer_class: Any) -> Callable[[Any], Any]:
    """Returns the call to measure."""
    if FORM == "distrikv":
        client = our_class(ADDRESS)
        put, get_many = client.put, client.get_many
    else:
        host, port = ADDRESS.split(":")
        client = peer_class(host=host, port=int(port), single_connection_client="one connection" in FORM)
        put, get_many = client.set, client.mget
    return {"get": client.get, "put": lambda key: put(key, VALUE) and VALUE, "batch": get_many,
            "32": lambda keys: asyncio.gather(*map(client.get, keys))}[WORK]


def timed_arguments() -> Iterator[Any]:
    """Yields the argument of each call, and prints the figures after each round."""
    for line in sys.stdin:
        cpu, times = time.process_time(), [time.perf_counter()]
        end = times[0] + float(line)
        for argument in itertools.cycle(ARGUMENTS):
            yield argument
            times.append(time.perf_counter())
            if times[-1] >= end:
                break
        cpu = time.process_time() - cpu
        spent = sorted(1e6 * (after - before) for before, after in itertools.pairwise(times))
        print(json.dumps({"calls": len(spent), "cpu_seconds": cpu, "p50_us": spent[len(spent) // 2],
                          "p99_us": spent[len(spent) * 99 // 100]}), flush=True)


def run_blocking() -> None:
    call = connect(distrikv.Client, redis.Redis)
    for argument in timed_arguments():
        if call(argument) != EXPECTED:
            sys.exit("wrong result")


async def run_async() -> None:
    call = connect(distrikv.AsyncClient, redis.asyncio.Redis)
    for argument in timed_arguments():
        if await call(argument) != EXPECTED:
            sys.exit("wrong result")


if RUNTIME == "asyncio":
    asyncio.run(run_async())
else:
    run_blocking()
