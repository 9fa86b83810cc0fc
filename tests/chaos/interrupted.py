"""A Python program whose calls are ended by a signal's exception, as by Celery's soft time limit: interrupted.py SEED NODE...

Only the main thread takes signals, so this is a process of its own. It works until its input ends, which needs a healed cluster.
It then prints how many calls were interrupted, or fails."""

import concurrent.futures
import contextlib
import gc
import random
import select
import signal
import sys
import threading
from collections.abc import Callable

import distrikv
from clients import TIMEOUT_S, attempt, until_done
from nodes import PATIENCE_S, eventually
from workload import FIXED, draw_patience

COUNTER, LOCK = "many/interrupted/counter", "many/interrupted/lock"
LOCK_TTL_S, PAUSE_S = 2, 0.1


class TimeLimit(Exception):
    pass


class Program:
    def __init__(self, client: distrikv.Client, choice: random.Random) -> None:
        self._client, self._choice = client, choice
        self._is_limited = False
        self._increments = self.interruptions = 0
        signal.signal(signal.SIGALRM, self._on_alarm)

    def _on_alarm(self, *_: object) -> None:
        if self._is_limited:
            self._is_limited = False
            self.interruptions += 1
            raise TimeLimit()

    def step(self) -> None:
        work: Callable[[], None] = self._choice.choice([self.read, self.increment, self.lock])
        with contextlib.suppress(TimeLimit):
            self._is_limited = True
            signal.setitimer(signal.ITIMER_REAL, draw_patience(self._choice))
            attempt(work)
            self._is_limited = False
        signal.setitimer(signal.ITIMER_REAL, 0)

    def read(self) -> None:
        """It must not get the reply to an abandoned call."""
        key = self._choice.choice(list(FIXED))
        value = self._client.get(key)
        assert value == FIXED[key], f"{key!r} has {value!r}"

    def increment(self) -> None:
        """The n-th increment is repeated until it has an answer."""
        number = self._increments + 1
        value = self._client.increment(COUNTER, once=f"interrupted-{number}")
        assert value == number, f"increment {number} returned {value}"
        self._increments = number

    def lock(self) -> None:
        key = f"{LOCK}/{self._choice.randrange(20)}"
        with contextlib.suppress(distrikv.LockTimeout, distrikv.LeaseEnded, distrikv.LockLost), self._client.locking(key, ttl=LOCK_TTL_S, timeout=1):
            self.read()

    def holds_no_lock(self) -> bool:
        gc.collect()
        return attempt(lambda: self._client.count(LOCK)) == [0]


def main(seed: str, *nodes: str) -> None:
    program, stop = Program(distrikv.Client(nodes, TIMEOUT_S), random.Random(f"{seed} signals")), threading.Event()

    def stand_by() -> None:
        """A mutex that stays locked would stop this thread."""
        while not stop.wait(PAUSE_S):
            attempt(program.read)
        until_done(program.read, "a second thread reads")

    until_done(program.read, "the client is connected")
    print("connected", flush=True)
    bystander = concurrent.futures.ThreadPoolExecutor().submit(stand_by)
    try:
        while not select.select([sys.stdin], [], [], PAUSE_S)[0]:
            program.step()
    finally:
        stop.set()
    bystander.result(PATIENCE_S)
    until_done(program.increment, "an increment succeeds")
    eventually(program.holds_no_lock, "the locks of interrupted blocks are gone", interval_s=0.5)
    print(program.interruptions)


if __name__ == "__main__":
    main(*sys.argv[1:])
