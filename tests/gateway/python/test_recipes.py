"""The recipes of gateway/docs/coordination.md against a running cluster, as test_live.py: they keep what the page promises."""

import contextlib
import os
import pathlib
import re
import sqlite3
import tempfile
import threading
import types
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, List

import distrikv

NODES = os.environ.get("DISTRIKV_NODES", "")
PAGE = (pathlib.Path(__file__).parents[3] / "gateway" / "docs" / "coordination.md").read_text(encoding="utf-8")


class Stop(Exception):
    """Ends a recipe's endless loop."""


def recipe(title: str) -> Any:
    """What the code under this heading defines."""
    section = PAGE.split(f"## {title}\n")[1].split("\n##")[0]
    module = types.ModuleType(title)
    exec("\n".join(re.findall(r"```python\n(.*?)```", section, re.DOTALL)), module.__dict__)
    return module


@unittest.skipUnless(NODES, "no cluster: set DISTRIKV_NODES to its rpc endpoints, separated by commas")
class Recipes(unittest.TestCase):
    def setUp(self) -> None:
        self.client = self.new_client()
        self.name = f"recipe-{uuid.uuid4()}"
        self.addCleanup(self.delete_all)

    def delete_all(self) -> None:
        for start in ("", "rate/"):
            keys = self.client.scan(start + self.name, keys_only=True)
            self.client.execute([distrikv.delete(item.key) for item in keys])

    def new_client(self) -> distrikv.Client:
        client = distrikv.Client(NODES, timeout=20.0)
        self.addCleanup(client.close)
        return client

    def together(self, count: int, work: Callable[[distrikv.Client], Any]) -> List[Any]:
        """What work(client) returned in so many threads, each with a client of its own."""
        with ThreadPoolExecutor(count) as threads:
            return list(threads.map(work, [self.new_client() for _ in range(count)]))

    # ---- a lock ----

    def report(self, kind: type = sqlite3.Connection) -> sqlite3.Connection:
        """A connection to the table that the lock protects."""
        database = sqlite3.connect(self.file, timeout=20.0, factory=kind)
        self.addCleanup(database.close)
        return database

    def new_report(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = os.path.join(folder.name, "report")
        with self.report() as database:
            database.execute(re.findall(r"`(CREATE TABLE .*?)`", PAGE)[0])
            database.execute("INSERT INTO report VALUES ('', 0, 0)")

    def test_the_lock_has_one_holder_at_a_time(self) -> None:
        lock = recipe("Fencing")
        self.new_report()

        def write(client: distrikv.Client) -> List[bool]:
            with contextlib.closing(sqlite3.connect(self.file, timeout=20.0)) as database:
                return [lock.add_line(client, self.name, database, "x") for _ in range(3)]
        self.assertEqual(self.together(4, write), [[True] * 3] * 4)
        self.assertEqual(self.report().execute("SELECT body FROM report").fetchone(), ("x" * 12,))

    def test_who_has_lost_the_lock_writes_nothing(self) -> None:
        lock = recipe("Fencing")
        self.new_report()
        other, others, name = self.new_client(), self.report(), self.name

        class Slow(sqlite3.Connection):
            """Of one who has read, and writes only after another has had the lock."""

            def execute(self, sql: str, *values: Any) -> sqlite3.Cursor:
                if "SET body" in sql:
                    other.delete(name)
                    lock.add_line(other, name, others, "other")
                return super().execute(sql, *values)
        self.assertFalse(lock.add_line(self.client, name, self.report(Slow), "slow"))
        self.assertEqual(others.execute("SELECT body FROM report").fetchone(), ("other",))

    # ---- an election ----

    def test_a_leader_that_resigns_is_replaced_and_a_deposed_one_runs_again(self) -> None:
        election = recipe("Elections")
        resigns = {name: threading.Event() for name in (b"ada", b"bob")}

        def run(client: distrikv.Client, name: bytes) -> None:
            def step(_: distrikv.Lock) -> None:
                if resigns[name].wait(0.01):
                    raise Stop
            with contextlib.suppress(Stop):
                election.campaign(client, self.name, name.decode(), step)
        leaders = election.leaders(self.client, self.name)
        with ThreadPoolExecutor(2) as threads, contextlib.ExitStack() as at_the_end:
            for name, resign in resigns.items():
                at_the_end.callback(resign.set)
                threads.submit(run, self.new_client(), name)
            first = next(leaders)
            resigns[first].set()
            second = next(filter(None, leaders))
            self.assertEqual({first, second}, set(resigns))
            self.client.delete(self.name)
            self.assertEqual(next(filter(None, leaders)), second)
        self.assertIsNone(next(leaders))

    # ---- service discovery ----

    def test_servers_are_listed_while_they_are_registered(self) -> None:
        discovery = recipe("Service discovery")
        lists = discovery.addresses(self.new_client(), self.name)

        def expect(*addresses: bytes) -> None:
            self.assertEqual(next(lists), list(addresses))
        with discovery.register(self.client, self.name, "a"):
            expect(b"a")
            with discovery.register(self.client, self.name, "b"):
                expect(b"a", b"b")
            expect(b"a")
        expect()

    # ---- a rate limiter ----

    def test_the_limit_holds_in_each_window(self) -> None:
        limiter = recipe("A rate limiter")
        key = f"rate/{self.name}"
        place = self.client.scan(key).place

        def ask(client: distrikv.Client) -> int:
            """Until it has been allowed three times after a refusal. Returns how often it was allowed."""
            count, again, was_allowed = 0, 0, True
            while again < 3:
                is_allowed = limiter.allowed(client, self.name, 2, 0.2)
                count += is_allowed
                again += is_allowed and not was_allowed
                was_allowed = is_allowed
            return count
        allowed = sum(self.together(3, ask))
        self.client.put(key, "end")
        windows: List[int] = []  # how many were allowed in each
        for event in self.client.watch(key, after=place):
            if event.value == b"end":
                break
            if event.value == b"1":
                windows.append(1)
            elif event.kind == "put":
                windows[-1] += 1
        self.assertEqual(allowed, sum(windows))
        self.assertEqual(max(windows), 2)
        self.assertGreater(len(windows), 3)

    # ---- a local copy ----

    def test_the_copy_begins_complete_and_follows_the_store(self) -> None:
        keys = [f"{self.name}/{i}".encode() for i in range(100)]
        self.client.execute([distrikv.put(key, "0") for key in keys])
        copies = recipe("A local copy").follow(self.new_client(), self.name)
        self.assertEqual(next(copies), dict.fromkeys(keys, b"0"))
        self.client.execute([*map(distrikv.delete, keys[:50]), *(distrikv.put(key, "1") for key in keys[50:])])
        self.assertEqual(next(copy for copy in copies if b"0" not in copy.values()), dict.fromkeys(keys[50:], b"1"))

    def test_the_copy_never_shows_half_a_transaction(self) -> None:
        keys = [f"{self.name}/{{db}}/{name}".encode() for name in ("host", "password")]
        copies = recipe("A local copy").follow(self.new_client(), self.name)
        seen, values = [next(copies)], [b"%d" % number for number in range(20)]
        for value in values:
            self.client.execute_atomically([distrikv.put(key, value) for key in keys])
            seen.append(next(copy for copy in copies if copy != seen[-1]))
        self.assertEqual(seen, [{}, *(dict.fromkeys(keys, value) for value in values)])


if __name__ == "__main__":
    unittest.main()
