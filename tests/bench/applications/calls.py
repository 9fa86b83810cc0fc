"""The Python application of ../clients.py: calls.py python|asyncio FORM HOST:PORT,... See ../client_programs.py.

The callers share our client. With redis-py, each has a client with one connection, which is faster than a pool."""

import asyncio
import functools
import itertools
import json
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import distrikv
import redis
import redis.asyncio

RUNTIME, FORM, ADDRESSES = sys.argv[1:]
IS_OURS, IS_ASYNC = FORM == "distrikv", RUNTIME == "asyncio"
WAITS, REPLICAS = FORM.endswith("WAIT"), 2
MOST_CALLERS = 200
LOCK_SECONDS = 15


@functools.cache
def connect(number: int) -> Any:
    if IS_OURS:
        return (distrikv.AsyncClient if IS_ASYNC else distrikv.Client)(ADDRESSES)
    return (redis.asyncio.Redis if IS_ASYNC else redis.Redis).from_url(f"redis://{ADDRESSES}").client()


def and_wait(client: Any, *command: Any) -> Any:
    """Sends the peer's command, if any, together with a WAIT. That uses the connection of the client's transactions."""
    pipeline = client.pipeline(transaction=False)
    return (pipeline.execute_command(*command) if command else pipeline).wait(REPLICAS, 0).execute()


def add_one(transaction: Any, key: str, value: bytes) -> None:
    if not IS_OURS:
        transaction.multi()
    (transaction.put if IS_OURS else transaction.set)(key, str(int(value) + 1))


def transact(client: Any, key: str) -> Any:
    def blocking(transaction: Any) -> None:
        add_one(transaction, key, transaction.get(key))

    async def awaiting(transaction: Any) -> None:
        add_one(transaction, key, await transaction.get(key))

    async def await_replicas(done: Any) -> None:
        await done
        await and_wait(client)

    body = awaiting if IS_ASYNC else blocking
    done = client.transact(body) if IS_OURS else client.transaction(body, key)
    return done if not WAITS else await_replicas(done) if IS_ASYNC else and_wait(client)


def lock_of(client: Any, key: str) -> Any:
    return client.lock(key, ttl=LOCK_SECONDS) if IS_OURS else client.lock(key, timeout=LOCK_SECONDS)


def lock(client: Any, key: str) -> None:
    with lock_of(client, key):
        if WAITS:
            client.wait(REPLICAS, 0)
    if WAITS:
        client.wait(REPLICAS, 0)


async def lock_async(client: Any, key: str) -> None:
    async with lock_of(client, key):
        if WAITS:
            await client.wait(REPLICAS, 0)
    if WAITS:
        await client.wait(REPLICAS, 0)


def scan(client: Any, prefix: str) -> list[bytes]:
    return [record.value for record in client.scan(prefix)]


async def scan_async(client: Any, prefix: str) -> list[bytes]:
    return [record.value async for record in client.scan(prefix)]


class Round:
    def __init__(self, line: str):
        self.work, callers, self.prefix, count, value_bytes, seconds = line.split()
        self.keys = [f"{self.prefix}{1000 + number}" for number in range(int(count))]
        self.values = [key.encode().ljust(int(value_bytes), b"v") for key in self.keys]
        self.mixed = itertools.count(1)
        self.calls = [self.call_of(connect(0 if IS_OURS else caller)) for caller in range(int(callers))]
        self.cpu, self.start = time.process_time(), time.perf_counter()
        self.end = self.start + float(seconds)

    def call_of(self, client: Any) -> Callable[[int], Any]:
        keys, values = self.keys, self.values
        put, increment, get_many = (client.put, client.increment, client.get_many) if IS_OURS else (client.set, client.incr, client.mget)
        if WAITS:
            put, increment = functools.partial(and_wait, client, "SET"), functools.partial(and_wait, client, "INCR")
        calls: dict[str, Callable[[int], Any]] = {
            "get": lambda at: client.get(keys[at]),
            "put": lambda at: put(keys[at], values[at]),
            "mix": lambda at: client.get(keys[at]) if next(self.mixed) % 10 else put(keys[at], values[at]),
            "increment": lambda at: increment(keys[at]),
            "batch": lambda _: get_many(keys),
            "transaction": lambda at: transact(client, keys[at]),
            "lock": lambda at: (lock_async if IS_ASYNC else lock)(client, keys[at]),
            "scan": lambda _: (scan_async if IS_ASYNC else scan)(client, self.prefix)}
        return calls[self.work]

    def key_numbers(self, caller: int) -> Iterator[int]:
        at = caller
        while at == caller or time.perf_counter() < self.end:
            yield at % len(self.keys)
            at += len(self.calls)

    def check(self, at: int, found: Any) -> int:
        """Returns 1, which the caller adds up."""
        is_get = self.work == "get" or (self.work == "mix" and (found is None or isinstance(found, bytes)))
        if (is_get and found != self.values[at]) or (self.work in ("batch", "scan") and found != self.values):
            raise ValueError("wrong result")
        return 1

    def repeat(self, caller: int) -> int:
        return sum(self.check(at, self.calls[caller](at)) for at in self.key_numbers(caller))

    async def repeat_async(self, caller: int) -> int:
        return sum([self.check(at, await self.calls[caller](at)) for at in self.key_numbers(caller)])

    def report(self, calls: int) -> None:
        print(json.dumps({"calls": calls, "seconds": time.perf_counter() - self.start, "cpu_seconds": time.process_time() - self.cpu}),
              flush=True)


def run_threads() -> None:
    with ThreadPoolExecutor(MOST_CALLERS) as threads:
        for one in map(Round, sys.stdin):
            others = threads.map(one.repeat, range(1, len(one.calls)))
            one.report(one.repeat(0) + sum(others))


async def run_tasks() -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        one = Round(line)
        one.report(sum(await asyncio.gather(*map(one.repeat_async, range(len(one.calls))))))


if IS_ASYNC:
    asyncio.run(run_tasks())
else:
    run_threads()
