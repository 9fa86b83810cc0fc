"""Runs the renewals of a synchronous client as coroutines on one thread.

It cannot use an asyncio loop: under gevent a thread is a greenlet, so the application would find that loop running.
"""

import collections
import heapq
import itertools
import logging
import math
import time
import types
from asyncio import CancelledError
from collections.abc import Callable, Coroutine, Generator
from typing import Any

from .credentials import CredentialsSource
from .polling import PollingNetwork, poll
from .process import process_id

Task = Coroutine[Any, Any, None]
_SPARE_TIMERS = 64  # with one more per task: so many timers of ended waits may stay in the heap


@types.coroutine
def _suspend(subject: object, until: float) -> Generator[Any, None, None]:
    yield subject, until


class TaskNetwork(PollingNetwork):
    """Any thread may call start(), cancel() and stop(). They do nothing in a forked child."""

    def __init__(self, credentials: CredentialsSource) -> None:
        super().__init__(credentials)
        self._inbox: collections.deque[tuple[Callable[[Task], None], Task]] = collections.deque()
        self._tasks: dict[Task, tuple[object, int]] = {}  # with the subject and the number of its wait
        self._timers: list[tuple[float, int, Task]] = []  # a heap
        self._numbers = itertools.count()
        self._woken: list[Task] = []
        self._is_stopped = False

    def start(self, task: Task) -> None:
        self._inbox.append((self._step, task))
        self._ring()

    def cancel(self, task: Task) -> None:
        self._inbox.append((self._cancel, task))
        self._ring()

    def stop(self) -> None:
        self._is_stopped = True
        self._ring()

    def run(self) -> None:
        """Until stop(), after which it cancels the tasks."""
        self._ensure_bell()
        while not self._is_stopped:
            self._run_ready()
            until = 0.0 if self._woken else self._timers[0][0] if self._timers else math.inf
            events = poll(*self._poll_arguments(until))
            if self._process != process_id():  # a greenlet survives a fork
                return
            self._after_poll(events)
        self._run_ready()
        for task in list(self._tasks):
            self._cancel(task)
        self.close()

    async def wait(self, subject: object, until: float) -> None:
        await _suspend(subject, until)

    def wake(self, subject: object) -> None:
        self._woken += self._waiters.get(subject, ())

    def _ring(self) -> None:
        if self._process == process_id():
            super()._ring()

    def _run_ready(self) -> None:
        for _ in range(len(self._inbox)):
            action, task = self._inbox.popleft()
            action(task)
        now = time.monotonic()
        while self._timers and self._timers[0][0] <= now:
            if self._is_pending(timer := heapq.heappop(self._timers)):
                self._woken.append(timer[2])
        woken, self._woken = self._woken, []
        for task in dict.fromkeys(woken):
            if self._end_wait(task):
                self._step(task)
        if len(self._timers) > 2 * len(self._tasks) + _SPARE_TIMERS:
            self._timers = sorted(filter(self._is_pending, self._timers))

    def _is_pending(self, timer: tuple[float, int, Task]) -> bool:
        _, number, task = timer
        return task in self._tasks and self._tasks[task][1] == number

    def _end_wait(self, task: Task) -> bool:
        """False if the task has ended."""
        if task not in self._tasks:
            return False
        subject, _ = self._tasks.pop(task)
        del self._waiters[subject][task]
        if not self._waiters[subject]:
            del self._waiters[subject]
        return True

    def _cancel(self, task: Task) -> None:
        if self._end_wait(task):
            self._step(task, is_cancelled=True)

    def _step(self, task: Task, is_cancelled: bool = False) -> None:
        try:
            subject, until = task.throw(CancelledError) if is_cancelled else task.send(None)
        except (StopIteration, CancelledError):
            return
        except Exception:  # the other leases must not expire because of it
            logging.getLogger("distrikv").exception("the background work for a lease has failed")
            return
        number = next(self._numbers)
        self._tasks[task] = subject, number
        self._waiters.setdefault(subject, {})[task] = None
        heapq.heappush(self._timers, (until, number, task))
