"""What the worker scenarios share: a node of their own, a queue, and workers of one language."""

import concurrent.futures
import os
import sys
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any

from contract_test import ContractTest
from nodes import eventually
from queue_fault_test import QUEUE, QueueFaultTest
from worker_process import Event, WorkerProcess, program_of

SCENARIOS_AT_ONCE = int(os.environ.get("DISTRIKV_SCENARIOS", 8))  # they mostly wait
LONG_MS = 600_000  # no scenario lasts as long
INTERVAL_S = 0.1


class WorkerTest(ContractTest, QueueFaultTest):
    """run.py makes a subclass for each language."""

    language: str
    secure = False

    @classmethod
    def build(cls) -> None:
        """Compiles the programs before any node runs."""
        program_of(cls.language, cls.checkout)

    def setUp(self) -> None:
        self.workers: list[WorkerProcess] = []

    def start_node(self, relayed: bool = False) -> None:
        self.start_nodes({"s1": "a"}, relayed, keepers="a")

    def only(self, *languages: str) -> None:
        if self.language not in languages:
            self.skipTest("does not apply")

    def slots(self, wanted: int) -> int:
        """`queue work` runs one job at a time."""
        return 1 if self.language == "cli" else wanted

    def worker(self, **settings: Any) -> WorkerProcess:
        hosts = [relay.host for relay in self.relays.values()] or list(self.nodes.hosts.values())
        self.workers.append(WorkerProcess(self.language, self.nodes.folder, hosts, checkout=self.checkout, queue=QUEUE, **settings))
        self.addCleanup(self.workers[-1].close)
        return self.workers[-1]

    def print_logs(self, cluster: Any) -> None:
        if self._problems() > self._problems_before:
            for worker in self.workers[-2:]:
                print(f"---- {self.id()}: exit code {worker.process.returncode}", *worker.events()[-8:], worker.log()[-1500:], sep="\n", file=sys.stderr)
        super().print_logs(cluster)

    def add_all(self, *jobs: str) -> None:
        self.assertTrue(self.transact(*({"op": "add_job", "queue": QUEUE, "value": job} for job in jobs)).json()["done"])

    def open(self, *gates: str) -> None:
        for gate in gates:
            (self.nodes.folder / gate).touch()

    def jobs(self, state: str) -> list[dict[str, Any]]:
        target = f"/v1/dead/{QUEUE}?" if state == "dead" else f"/v1/jobs/{QUEUE}?state={state}&"
        return list(self.expect(200, self.ask("GET", f"{target}limit=1000")).json()["items"])

    def tries(self, state: str) -> dict[str, int]:
        """By the jobs' names."""
        return {job["value"].split()[0]: job["tries"] for job in self.jobs(state)}

    def use_tries(self, job: str, count: int) -> None:
        """Of the only job that is due."""
        for number in range(1, count + 1):
            self.expect(204, self.use(self.take(job, number), "delay=0s"))

    def claims(self) -> float:
        return sum(self.nodes.metric(node, "distrikv_queue_claims_total") for node in self.nodes.running())

    def until(self, condition: Callable[[], Any], what: str) -> Any:
        """Fails at once if the newest worker has exited."""
        def look() -> Any:
            code = self.workers[-1].process.poll()
            self.assertTrue((result := condition()) or code is None, f"the worker has exited with {code} before {what}")
            return result
        return eventually(look, what, interval_s=INTERVAL_S)

    def seen(self, event: str, count: int = 1, job: str = "") -> list[Event]:
        """Waits until the newest worker has reported so many."""
        return list(self.until(lambda: len(events := self.workers[-1].events(event, job)) >= count and events, f"{count} times {event} {job}"))

    def settles(self, **counts: int) -> None:
        """Waits until the queue has these counts, and no other job."""
        try:
            self.until(lambda: self.counts() == counts, f"the queue has {counts or 'no job'}")
        except AssertionError as error:
            self.fail(f"{error}; it has {self.counts()}")

    def started(self) -> list[tuple[str, int]]:
        """The name and try of each run so far, in all workers."""
        return [(event.job, event.try_number) for worker in self.workers for event in worker.events("start")]

    def let_pass(self, seconds: float) -> None:
        """Gives a wrong worker the time to show it."""
        time.sleep(seconds)


class SideBySide(unittest.TestSuite):
    """Runs several worker scenarios at once."""

    def run(self, result: Any, debug: bool = False) -> Any:
        lock = threading.Lock()

        def run_one(test: unittest.TestCase) -> None:
            own, began = unittest.TestResult(), time.monotonic()
            test.run(own)
            with lock:
                result.testsRun += 1
                for kind in "failures", "errors", "skipped":
                    getattr(result, kind).extend(getattr(own, kind))
                verdict = "skipped" if own.skipped else "ok" if own.wasSuccessful() else "FAIL"
                result.stream.writeln(f"{test.id()} ... {verdict} ({time.monotonic() - began:.1f} s)")

        for case in {type(test) for test in self if not getattr(test, "__unittest_skip__", False)}:
            case.build()
        with concurrent.futures.ThreadPoolExecutor(SCENARIOS_AT_ONCE) as pool:
            list(pool.map(run_one, self))
        return result
