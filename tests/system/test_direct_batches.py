"""Atomic and idempotent batches at the node of their primary, while that primary changes."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import threading
from collections.abc import Iterator

from nodes import eventually
from test_transactions import TransactionTest, add


@dataclasses.dataclass
class Caller:
    """Each of its batches adds 1 to two counters."""
    name: str
    atomic: bool
    key_prefix: str | None  # of its idempotency keys
    statuses: list[int] = dataclasses.field(default_factory=list)  # of each attempt

    def counters(self) -> list[str]:
        return [f"%7B{self.name}%7D{number}" for number in range(2)]


class DirectBatches(TransactionTest):
    def setUp(self) -> None:
        self.start({"s1": ["a", "b", "c"]}, ("a", "b", "c"))
        kinds = [(True, None), (True, ""), (False, "fixed-order:"), (False, "")]
        self.callers = [Caller(f"c{number}", *kind) for number, kind in enumerate(kinds * 2)]

    def attempt(self, caller: Caller, number: int) -> int:
        once = None if caller.key_prefix is None else f"{caller.key_prefix}{caller.name}-{number}"
        reply = self.send(*(add(f"{{{caller.name}}}{counter}", 1) for counter in range(2)), atomic=caller.atomic, once=once)
        status = max(result["status"] for result in reply.json()["results"]) if reply.status == 200 else reply.status
        caller.statuses.append(200 if status == 201 else status)
        self.assertIn(caller.statuses[-1], (200, 429, 503, 504), reply.body)
        return caller.statuses[-1]

    def await_progress(self) -> None:
        for caller, done in [(one, one.statuses.count(200)) for one in self.callers]:
            eventually(lambda: caller.statuses.count(200) > done + 3, f"{caller.name} makes progress")

    @contextlib.contextmanager
    def calling(self) -> Iterator[None]:
        """All callers ask node a. Only idempotent batches are repeated."""
        stop = threading.Event()

        def call(caller: Caller) -> None:
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                eventually(lambda: self.attempt(caller, number) == 200 or caller.key_prefix is None, "a batch has its outcome")

        with concurrent.futures.ThreadPoolExecutor(len(self.callers)) as pool:
            running = [pool.submit(call, caller) for caller in self.callers]
            try:
                self.await_progress()
                yield
                self.await_progress()
            finally:
                stop.set()
                for one in running:
                    one.result()

    def expect_each_batch_applied_once(self) -> None:
        for caller in self.callers:
            first, second = map(int, self.values(*caller.counters()))
            in_doubt = caller.statuses.count(504) if caller.key_prefix is None else 0
            self.assertEqual(first, second, caller.name)
            self.assertIn(first - caller.statuses.count(200), range(in_doubt + 1), caller.name)

    def test_batches_follow_their_slots_to_another_node(self) -> None:
        with self.calling():
            self.succeeds(self.nodes.cli("--timeout=60", "shard", "add", "s2", "b", "c", "--fewer-copies"))
            self.succeeds(self.nodes.cli("--timeout=60", "shard", "remove", "s1"))
            eventually(lambda: len(self.nodes.http("a", "GET", "/v1/topology").json()["shards"]) == 1, "s1 is gone")
        self.expect_each_batch_applied_once()

    def test_batches_that_a_deposed_primary_holds_are_applied_once(self) -> None:
        with self.calling():
            self.nodes.freeze("a")
            try:
                eventually(lambda: self.nodes.http("b", "GET", "/v1/topology").json()["shards"][0]["primary"] != "a", "a is replaced")
            finally:
                self.nodes.thaw("a")
        self.expect_each_batch_applied_once()
