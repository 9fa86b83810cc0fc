"""One version of a client in a comparison: it runs the workload, and counts what happens."""

import contextlib
import os
import pathlib
import re
from collections.abc import Callable, Iterable, Sequence

from application import Application, Call
from score import Score
from workload import Request

LOCK_DEADLINE_MS = 30_000
READS = "get", "get_many"  # all contenders read the same keys
# Each release sends these when it connects, or suspects a node.
PROBES = {"GET /healthz", "GET /v1/topology"}
STREAM_ROUTE = "GET /v1/stream"  # a proxy may refuse it


def routes_of(requests: Iterable[str]) -> set[str]:
    """Reduces lines such as `GET /v1/kv/a?forward=true` to their method and route."""
    return {re.match(r"\S+ (/v1/\w+|[^?]*)", line)[0] for line in requests} - PROBES - {STREAM_ROUTE}


class Contender:
    def __init__(self, name: str, application: Application) -> None:
        self.name = name
        self.application = application
        self.score = Score()
        self.replaced: list[str] = []  # the keys whose abandoned put has an acknowledged successor
        self._running: list[tuple[Call, Callable[[Call], None]]] = []
        self._unsent: list[Call] = []
        self._sockets: set[str] = set()
        self._holders: dict[str, list[int]] = {}  # by lock: its waiters' numbers, in the order in which they got it

    def key(self, key: str) -> str:
        return f"{self.name}/{key}"

    def add(self, requests: Iterable[Request]) -> None:
        for request in requests:
            key = request.key if request.verb in READS else self.key(request.key)
            call = Call(request.verb, key, request.deadline_ms, data="first", lease=request.lease, client=request.client)
            self._add(request.kind, call, self._replace if request.has_successor else self._check_value)

    def add_waiters(self, keys: Iterable[str], number: int) -> None:
        def after_lock(call: Call) -> None:
            if call.error is None:
                self._holders.setdefault(call.key, []).append(number)
                self._add("release", Call("release", call.key))

        for key in keys:
            self._add("lock", Call("lock", self.key(key), LOCK_DEADLINE_MS), after_lock)

    def advance(self) -> list[Call]:
        """Counts the calls that have ended, and starts those that were added. Returns those that are running."""
        running, self._running = self._running, []
        for call, then in running:
            if call.ended.is_set():
                then(call)
            else:
                self._running.append((call, then))
        if self._unsent:
            self.application.start_all(self._unsent)
            self._unsent = []
        self._note_sockets()
        return [call for call, _ in self._running]

    def finish(self, values: Sequence[str], locks: int, has_exited: bool) -> None:
        """`values` are those of the replaced keys."""
        self.score.add("locks in order", sum(holders == [0, 1] for holders in self._holders.values()), locks)
        assert set(values) <= {"first", "second"}, f"{self.name} has lost an acknowledged put: {values}"
        self.score.add("late overwrites", values.count("first"), len(values))
        self.score.add("exits", has_exited, 1)

    def count_connections(self) -> None:
        self.score.add("connections", len(self._sockets), 1)

    def _add(self, kind: str, call: Call, then: Callable[[Call], None] = lambda _: None) -> None:
        def count(call: Call) -> None:
            self.score.add(kind, call.error is None, 0)
            then(call)

        self.score.add(kind, 0, 1)
        self._unsent.append(call)
        self._running.append((call, count))

    def _check_value(self, call: Call) -> None:
        assert call.verb not in READS or call.error or call.value == "1" * len(call.key.split()), f"{self.name} has read a wrong value: {call}"

    def _replace(self, first: Call) -> None:
        def after_second(second: Call) -> None:
            if first.error and not second.error:
                self.replaced.append(first.key)

        self._add("put after an impatient one", Call("put", first.key, data="second"), after_second)

    def _note_sockets(self) -> None:
        """Sees each connection that lasts for a step, without a relay that would hide resets and refusals."""
        for descriptor in pathlib.Path(f"/proc/{self.application.process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if (target := os.readlink(descriptor)).startswith("socket:"):
                    self._sockets.add(target)
