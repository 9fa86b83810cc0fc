"""Queue.work() with threads or with asyncio. ../README.md has the steps and the events.

    worker.py threads|asyncio SETTINGS
"""

import asyncio
import contextvars
import inspect
import json
import os
import pathlib
import signal
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any

import distrikv

HAS_THREADS, SETTINGS = sys.argv[1] == "threads", json.loads(sys.argv[2])
POLL_S = 0.02
tenant = contextvars.ContextVar("tenant", default="")


def report(event: str, **fields: Any) -> None:
    os.write(1, f"{json.dumps({'event': event, **fields})}\n".encode())


def words_of(job: Any) -> list[str]:
    return list(job.value.partition(b"\n")[0].decode().split())


def generator(_: Any) -> Iterator[None]:
    yield


async def async_generator() -> AsyncIterator[None]:
    yield


class Run:
    """One call of the handler. With threads, its coroutines never suspend."""

    def __init__(self, job: Any) -> None:
        self.job, self.has_caught_cancellation = job, False
        self.name, *self.steps = words_of(job)

    def is_cancelled(self) -> bool:
        return bool(self.job.cancelled.is_set()) if HAS_THREADS else self.has_caught_cancellation

    def report(self, event: str, **fields: Any) -> None:
        report(event, job=self.name, try_number=self.job.try_number, cancelled=self.is_cancelled(), **fields)

    async def sleep(self, seconds: float) -> None:
        if HAS_THREADS:
            return time.sleep(seconds)
        try:
            await asyncio.sleep(seconds)
        except asyncio.CancelledError:
            self.has_caught_cancellation = True

    async def wait_for(self, what: str) -> None:
        while not (self.job.stopping.is_set() if what == "stop" else self.is_cancelled() if what == "cancel" else os.path.exists(what)):
            await self.sleep(POLL_S)

    def begin(self, verb: str, text: str) -> Any:
        job = self.job
        if verb == "abort" and not HAS_THREADS:
            raise asyncio.CancelledError
        if verb in ("fail", "abort", "permanent"):
            raise (distrikv.PermanentError if verb == "permanent" else ValueError)(text)
        return {"open": lambda: pathlib.Path(text).touch(), "await": lambda: self.wait_for(text), "tenant": lambda: tenant.set(text),
                "sleep": lambda: self.sleep(int(text) / 1000), "block": lambda: time.sleep(int(text) / 1000),
                "crash": lambda: os.kill(os.getpid(), signal.SIGKILL), "extend": lambda: job.extend(int(text) / 1000),
                "finish": lambda: job.finish([distrikv.increment(text)]), "give-back": lambda: job.give_back(int(text) / 1000),
                "snooze": lambda: job.snooze(int(text) / 1000), "set-aside": lambda: job.set_aside(text)}[verb]()

    async def run(self) -> Any:
        self.report("start", size=len(self.job.value), content_type=self.job.content_type or "", tenant=tenant.get())
        for step in self.steps:
            verb, _, text = step.partition("=")
            if verb == "return":
                return {"generator": lambda: generator(None), "async-generator": async_generator, "iterator": lambda: map(print, "ab"),
                        "coroutine": lambda: asyncio.sleep(0), "error": lambda: ValueError("returned"),
                        "permanent": lambda: distrikv.PermanentError("returned"), "message": lambda: {"message": "sent"}}[text]()
            if verb != "pass":
                if inspect.isawaitable(result := self.begin(verb, text)):
                    await result
                self.report(step)
            elif os.path.exists(text):
                break
        self.report("return")
        return None


def handle_in_thread(job: distrikv.Job) -> Any:
    try:
        Run(job).run().send(None)
    except StopIteration as end:
        return end.value


async def handle_in_task(job: distrikv.AsyncJob) -> Any:
    return await Run(job).run()


def work(client: Any, handler: Any, stop: Any) -> Any:
    names = {"hold": "hold_ms", "first_pause": "pause_ms", "longest_pause": "pause_ms", "time_limit": "time_limit_ms", "grace_period": "grace_ms"}
    options = {option: SETTINGS[name] / 1000 for option, name in names.items() if name in SETTINGS}
    options |= {option: SETTINGS[name] for option, name in {"concurrency": "slots", "tries": "tries"}.items() if name in SETTINGS}
    tenant.set("work")
    return client.queue(SETTINGS["queue"]).work(
        generator if SETTINGS.get("is_generator") else handler, stop=stop, **options,
        on_error=lambda job, error: report("error", job=words_of(job)[0] if job else "", text=repr(error)[:300]))


def connect(kind: type) -> Any:
    return kind(SETTINGS["rpc"], SETTINGS.get("timeout_ms", 0) / 1000 or None, credentials=SETTINGS["credentials"])


def work_with_threads() -> None:
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    with connect(distrikv.Client) as client:
        work(client, handle_in_thread, stop)


def block_in_each_turn() -> None:
    time.sleep(SETTINGS["busy_ms"] / 1000)
    asyncio.get_running_loop().call_soon(block_in_each_turn)


async def work_with_tasks() -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with connect(distrikv.AsyncClient) as client:
        if "busy_ms" in SETTINGS:
            await client.queue(SETTINGS["queue"]).counts()  # connecting takes many turns
            block_in_each_turn()
        await work(client, handle_in_task, stop)


try:
    if HAS_THREADS:
        work_with_threads()
    else:
        asyncio.run(work_with_tasks())
except Exception as failure:
    sys.exit(f"{type(failure).__name__}: {failure}")
