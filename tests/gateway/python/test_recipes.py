"""gateway/docs/recipes.md against a running cluster, as test_live.py: the page's own code and curl lines keep what it promises."""

import contextlib
import os
import pathlib
import re
import shlex
import sqlite3
import subprocess
import tempfile
import threading
import types
import unittest
import unittest.mock
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Dict, List

import distrikv
from distrikv import protocol

NODES = os.environ.get("DISTRIKV_NODES", "")
PAGE = (pathlib.Path(__file__).parents[3] / "gateway" / "docs" / "recipes.md").read_text(encoding="utf-8")


def recipe(title: str) -> Any:
    """What the code under this heading defines."""
    section = PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]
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
        for start in ("", "{", "rate/", "job/{", "taken/job/{", "done/{"):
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
        lock = recipe("A lock")
        self.new_report()
        tokens = []

        class Noted(lock.Lock):
            def acquire(self) -> distrikv.Version:
                tokens.append(super().acquire())
                return tokens[-1]

        def write(client: distrikv.Client) -> List[bool]:
            with contextlib.closing(sqlite3.connect(self.file, timeout=20.0)) as database:
                return [lock.add_line(Noted(client, self.name), database, "x") for _ in range(3)]
        self.assertEqual(self.together(4, write), [[True] * 3] * 4)
        self.assertEqual(self.report().execute("SELECT body FROM report").fetchone(), ("x" * 12,))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_who_has_lost_the_lock_writes_nothing(self) -> None:
        lock = recipe("A lock")
        self.new_report()
        other = lock.Lock(self.new_client(), self.name)
        others = self.report()

        class Slow(sqlite3.Connection):
            """Of one who has read, and writes only after another has had the lock."""

            def execute(self, sql: str, *values: Any) -> sqlite3.Cursor:
                if "SET body" in sql:
                    lock.add_line(other, others, "other")
                return super().execute(sql, *values)
        slow = lock.Lock(self.client, self.name, seconds=0.1)
        self.assertFalse(lock.add_line(slow, self.report(Slow), "slow"))
        self.assertEqual(others.execute("SELECT body FROM report").fetchone(), ("other",))

        key = f"{{{self.name}}}body"
        slow.seconds = 30
        slow.acquire()
        slow.seconds = 0.1
        slow.renew(distrikv.put(key, "slow"))
        other.acquire()
        other.renew(distrikv.put(key, "other"))
        with self.assertRaises(distrikv.ConditionFailed):
            slow.renew(distrikv.put(key, "slow again"))
        with self.assertRaises(distrikv.ConditionFailed):
            slow.release()
        self.assertEqual(self.client.get(key), b"other")
        other.release()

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

    # ---- a job queue ----

    def test_every_job_is_done_and_counted_once(self) -> None:
        queue = recipe("A job queue")
        names = [f"{i:03}" for i in range(40)]
        for name in names:
            queue.add(self.client, self.name, name, name)
        died, slow = threading.Event(), threading.Event()

        class Died(Exception):
            pass

        def do(job: bytes) -> List[distrikv.Operation]:
            if job == b"000" and not died.is_set():
                died.set()
                raise Died
            if job == b"001" and not slow.is_set():
                slow.set()
                while any(self.client.scan(f"job/{{{self.name}}}/001")):  # until another has done it
                    queue.work(self.client, self.name, do, 0.1)
            return [distrikv.increment(f"done/{{{self.name}}}/{job.decode()}")]
        with self.assertRaises(Died):
            queue.work(self.client, self.name, do, 0.1)

        def work(client: distrikv.Client) -> int:
            done = 0
            while any(client.scan(f"job/{{{self.name}}}/", limit=1)):
                done += queue.work(client, self.name, do, 0.1)
            return done
        self.together(4, work)
        queue.add(self.client, self.name, "000", "000")
        self.assertEqual(queue.work(self.client, self.name, do), 0)
        done = [(item.key.decode().rpartition("/")[2], item.value) for item in self.client.scan(f"done/{{{self.name}}}/")]
        self.assertEqual(done, [(name, b"1") for name in names])

    def test_a_job_that_is_taken_is_left_alone(self) -> None:
        queue = recipe("A job queue")
        other = self.new_client()
        queue.add(self.client, self.name, "one", "")
        others = []

        def do(job: bytes) -> List[distrikv.Operation]:
            others.append(queue.work(other, self.name, lambda job: []))
            return []
        self.assertEqual(queue.work(self.client, self.name, do), 1)
        self.assertEqual(others, [0])

    # ---- a local copy ----

    def expect_equal(self, copy: Any) -> None:
        self.assertEqual({key: (one.value, one.version) for key, one in copy.records.items()},
                         {one.key: (one.value, one.version) for one in self.client.scan(self.name)})

    def test_the_copy_follows_through_restarts_and_gaps(self) -> None:
        copy = recipe("A local copy").Copy(self.name)
        topology = self.client.topology()
        last: Dict[int, bytes] = {}  # a key of each shard
        for i in range(1000):
            key = f"{self.name}!{i}".encode()
            last.setdefault(topology.owners[distrikv.slot_of(key)], key)
        self.assertEqual(set(last), set(topology.shards))

        def write(client: distrikv.Client) -> None:
            for step in range(40):
                keys = [f"{self.name}/{i}" for i in range(step % 7, 200, 7)]
                client.execute([distrikv.put(key, str(step)) if (step + i) % 3 else distrikv.delete(key)
                                for i, key in enumerate(keys)])

        def follow(round_: bytes) -> List[Any]:
            """While three write, and until it has what is written last in every shard. Returns the changes that it told."""
            def write_all() -> None:
                self.together(3, write)
                self.client.execute([distrikv.put(key, round_) for key in last.values()])
            told = []
            with ThreadPoolExecutor(1) as thread:
                written = thread.submit(write_all)
                for event in copy.follow(reader):
                    told += [(event.key, event.version)] if event.key else []
                    ends = [copy.records.get(key) for key in last.values()]
                    if all(record and record.value == round_ for record in ends):
                        break
                written.result()
            return told
        reader = self.new_client()
        with unittest.mock.patch.object(reader, "scan", wraps=reader.scan) as scan:
            told = follow(b"1")
            self.expect_equal(copy)
            write(self.client)  # while nobody follows
            told += follow(b"2")
            self.expect_equal(copy)
            self.assertEqual(scan.call_count, 1)
            self.assertEqual(len(told), len(set(told)))
            copy.place = ",".join(f"{shard}:0-999999" for shard in topology.shards)  # of no history: a gap
            copy.records.clear()
            follow(b"3")
            self.expect_equal(copy)
            self.assertEqual(scan.call_count, 2)

    @unittest.mock.patch.object(protocol, "MAX_SCAN_ITEMS", 10)
    def test_the_copy_has_what_happens_during_its_scan(self) -> None:
        copy = recipe("A local copy").Copy(self.name)
        keys = [f"{self.name}/{i:03}".encode() for i in range(100)]
        gone, kept = keys[:10], keys[10:]
        self.client.execute([distrikv.put(key, "0") for key in keys])

        class Records(List[distrikv.Item]):
            place = ""

        def scan(prefix: str) -> Records:
            """Others write when it has begun."""
            found = self.client.scan(prefix)
            records = Records([next(found)])
            self.client.execute([distrikv.delete(key) for key in gone])
            for value in "12":
                self.client.execute([distrikv.put(key, value) for key in kept])
            records += found
            records.place = found.place
            return records
        reader = self.new_client()
        with unittest.mock.patch.object(reader, "scan", scan):
            shown: Dict[bytes, Any] = {}
            for event in copy.follow(reader):
                if not shown:
                    shown = dict(copy.records)
                    self.client.execute([distrikv.put(key, "3") for key in kept])
                if event.key in kept:
                    self.assertGreaterEqual(copy.records[event.key].version, shown[event.key].version)
                if all(copy.records[key].value == b"3" for key in kept):
                    break
        self.assertEqual({shown[key].value for key in kept}, {b"0", b"2"})
        self.expect_equal(copy)

    # ---- over HTTP ----

    def test_the_curl_lines_are_answered_as_the_page_says(self) -> None:
        node = next(iter(self.client.topology().nodes.values())).http
        real = {"HOST": f"http://{node}", "report": self.name, "ada": self.name}  # and each ETag, by that of the page
        lines = re.findall(r"^(curl .*?) +# (\d+)(?: ETag: (\S+))?", PAGE, re.MULTILINE)
        self.assertEqual(len(lines), 6)
        for line, status, etag in lines:
            for said in real:
                line = line.replace(said, real[said])
            answer = subprocess.run([*shlex.split(line), "-s", "-w", "\n%{http_code}"],
                                    capture_output=True, text=True, timeout=20, check=True).stdout
            self.assertEqual(answer.rpartition("\n")[2], status, f"{line}\n{answer}")
            if etag:
                real[etag] = re.findall(r"^ETag: (\S+)", answer, re.MULTILINE)[-1]


if __name__ == "__main__":
    unittest.main()
