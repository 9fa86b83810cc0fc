"""Takes backups under faults, restores some points into a cluster of another shape, and checks them."""

import collections
import functools
import json
import math
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import isolation
from compression_load import ORDERS, intact_serial
from history import LINEAR, Call
from killed_rollback import KilledRollback
from load import Load
from machines import Machines
from nodes import PROGRAMS, Cluster, eventually
from past import ListedHistory, may_have_left, possible_writes
from quota_load import CACHE, LIMITED
from undone_rollback import UndoneRollback
from workload import CONTENT_TYPE, EXPIRING, FIXED, LONG_TTL_S, TTL_TOLERANCE_S

CLOCK_TOLERANCE_S = 0.1  # between the wall clock of a point and the monotonic clock of the history
Records = dict[bytes, dict[str, Any]]


def clock_offset() -> float:
    """Changes when the wall clock is stepped, as after a pause of the virtual machine."""
    return time.time() - time.monotonic()


def linear_values(export: str) -> dict[bytes, bytes]:
    return {one["key"].encode(): one["value"].encode() for one in map(json.loads, export.splitlines())}


def cut_problems(history: list[Call], values: dict[bytes, bytes], earliest: float, latest: float) -> list[str]:
    """If a write is in the cut, so is every write that was acknowledged before that one began.

    The cut was taken between the two times. A write without an answer may take effect at any later time."""
    writes = possible_writes(history)
    sources = {key: [write for write in writes[key] if may_have_left(write, values.get(key)) and write.invoked <= latest]
               for key in {*writes, *values}}
    problems = [f"{key!r} has {value[:40]!r}, which no write had stored by then" for key, value in values.items() if not sources[key]]
    # Some write that began this late is certainly in the cut.
    reached = max([earliest, *(min(write.invoked for write in sources[key]) for key in values if sources[key])])
    for key, candidates in sources.items():
        newest = max((write.returned if write.answer.code == "ok" else math.inf for write in candidates), default=-math.inf)
        problems += [f"it reaches {reached:.3f}, but lacks {write}" for write in writes[key]
                     if write.answer.code == "ok" and write.returned < reached and newest < write.invoked]
    return problems


class Backups:
    """A continuous backup and a repeated one, from construction until stop(). Both are killed now and then."""

    def __init__(self, cluster: Machines, load: Load, choice: Callable[[str], random.Random]) -> None:
        self.cluster, self.journal, self.load = cluster, cluster.journal, load
        self._stop = threading.Event()
        self.followed, self.repeated = cluster.folder / "backup-followed", cluster.folder / "backup-repeated"
        self._began: dict[tuple[pathlib.Path, int], float] = {}  # when the command that took a point was started
        self._clock_offsets = [clock_offset()]
        self._run(self.followed, 10, stop=self._stop)  # the faults may leave no time for a first point
        self._threads = [self.journal.repeat(functools.partial(self._follow, choice("follow")), 0.3, self._stop),
                         self.journal.repeat(functools.partial(self._take_one, choice("backup")), 1.5, self._stop)]

    def stop(self) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def _run(self, folder: pathlib.Path, seconds: float, *options: str, stop: threading.Event) -> bool:
        """Kills the command after `seconds`, or on `stop`. Returns whether it succeeded."""
        self.journal.note(f"distrikv backup {folder.name} {' '.join(options)}")
        began, output = time.monotonic(), folder.with_suffix(".out")
        command = self.cluster.command("backup", str(folder), "--json", *options, through=self.cluster.nodes())
        with open(output, "wb") as out, open(folder.with_suffix(".err"), "ab") as err:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        while process.poll() is None and time.monotonic() < began + seconds and not stop.wait(0.05):
            pass
        process.kill()
        self._clock_offsets.append(clock_offset())
        self.journal.note(f"distrikv backup {folder.name}: exit {process.wait()}")
        if process.returncode not in (0, 2, 3, -9):
            self.journal.violation("crash", f"distrikv backup exited with {process.returncode}: see {err.name}")
        if process.returncode == 0:
            self._began[folder, json.loads(output.read_bytes())["point"]["number"]] = began
        return process.returncode == 0

    def _follow(self, choice: random.Random) -> None:
        self._run(self.followed, choice.uniform(0.5, 12), "--follow", stop=self._stop)

    def _take_one(self, choice: random.Random) -> None:
        self._run(self.repeated, choice.choice([choice.uniform(0, 0.3), 6, 6]), stop=self._stop)

    def check(self, choice: random.Random, points_per_folder: int) -> None:
        """After the load has finished. Both folders are intact and can be continued."""
        (self.cluster.folder / "restored").mkdir()
        target = Cluster(self.cluster.folder / "restored", {f"t{number}": ["t"] for number in range(5)}, ["t"],
                         secure=bool(self.cluster.credentials))
        target.start("t")
        for folder in (self.followed, self.repeated):
            eventually(lambda: self._run(folder, 30, stop=threading.Event()), f"{folder.name} is continued")
            self._succeed(target, "backup", "verify", str(folder))
            points = json.loads(self._succeed(target, "backup", "list", str(folder), "--json"))["points"]
            under_faults = points[1:-1] or points[:1]
            target.wait_ready("t")
            for point in choice.sample(under_faults, min(points_per_folder, len(under_faults))):
                self._check_point(target, folder, point)
            self._check_past(target, folder, points, choice)
            if folder == self.repeated:
                UndoneRollback(target, folder, functools.partial(self._succeed, target)).check(choice, self.journal)
            if folder == self.followed:
                KilledRollback(target, folder, functools.partial(self._succeed, target)).check(choice, self.journal)
            if self.load.transactions:
                self._check_point(target, folder, choice.choice(under_faults), "--prefix", isolation.KEYS, "--yes")
        target.close()

    def _time_bounds(self, point: dict[str, Any]) -> tuple[float, float]:
        """The earliest and the latest monotonic time that the point's time can mean."""
        unix_time = point["time_ms"] / 1000
        return unix_time - max(self._clock_offsets), unix_time - min(self._clock_offsets)

    def _cut_times(self, folder: pathlib.Path, points: list[dict[str, Any]]) -> dict[int, tuple[float, float]]:
        """Each cut began after the previous point's time."""
        earliest, latest = zip(*map(self._time_bounds, points))
        return {point["number"]: (self._began.get((folder, point["number"]), previous - CLOCK_TOLERANCE_S), own + CLOCK_TOLERANCE_S)
                for point, previous, own in zip(points, [self.load.fixed_at[1], *earliest], latest)}

    def _check_past(self, target: Cluster, folder: pathlib.Path, points: list[dict[str, Any]], choice: random.Random) -> None:
        """`history`, --at and --exact. The target holds another point."""
        def read(*arguments: str) -> str:
            return self._succeed(target, *arguments, "--from", str(folder), "--json")

        prefix, told, cuts = LINEAR.decode(), self.load.history.linear(), self._cut_times(folder, points)
        listed = ListedHistory(list(map(json.loads, read("history", "--prefix", prefix).splitlines())), cuts)
        problems = list(listed.problems(told))
        self.journal.count("listed changes", listed.confirmed)
        for point in points[-1], choice.choice(points[:-1] or points):
            values = linear_values(read("export", prefix, "--at", point["time"]))
            problems += [*cut_problems(told, values, *cuts[point["number"]]), *listed.state_problems(point["number"], values)]
            for key in choice.sample(sorted(values), min(3, len(values))):
                if json.loads(read("get", key.decode(), "--at", point["time"]))["value"].encode() != values[key]:
                    problems.append(f"get and export disagree on {key!r} at {point['time']}")
                if [one for one in map(json.loads, read("history", key.decode()).splitlines()) if "version" in one] != listed.by_key[key]:
                    problems.append(f"the history of {key!r} differs from that of its prefix")
            self._succeed(target, "restore", str(folder), "--at", point["time"], "--prefix", prefix, "--exact", "--yes")
            if linear_values(self._succeed(target, "export", prefix)) != values:
                problems.append(f"a rollback to {point['time']} left other keys than that point has")
            self.journal.count("rollbacks")
        for problem in problems:
            self.journal.violation("backup history", f"{folder.name}: {problem}")

    @staticmethod
    def _succeed(target: Cluster, *arguments: str) -> str:
        is_offline = arguments[0] == "backup" or "--from" in arguments
        command = [str(PROGRAMS / "distrikv"), *arguments] if is_offline else target.command("--timeout=60", *arguments)
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"distrikv {arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def _check_point(self, target: Cluster, folder: pathlib.Path, point: dict[str, Any], *only_transactions: str) -> None:
        self._succeed(target, "del-all", "--everything")
        began = time.monotonic()
        self._succeed(target, "restore", str(folder), "--at", point["time"], *only_transactions, "--resume-ttls")
        records = {one["key"].encode(): one for one in map(json.loads, self._succeed(target, "export").splitlines())}
        aged_s, taken_at = time.monotonic() - began, self._time_bounds(point)[1]
        values = {key: record["value"].encode() for key, record in records.items() if key.startswith(LINEAR)}
        earliest = self._began.get((folder, point["number"]), self.load.fixed_at[1])
        problems = self._transaction_problems(records, earliest, taken_at + CLOCK_TOLERANCE_S)
        if not only_transactions:
            problems += cut_problems(self.load.history.linear(), values, earliest, taken_at + CLOCK_TOLERANCE_S)
            problems += self._record_problems(records, earliest, taken_at + aged_s)
            problems += self.load.coordination.restore_problems(records, earliest, aged_s) if self.load.coordination else []
            problems += self.load.jobs.restore_problems(records, earliest, taken_at + CLOCK_TOLERANCE_S) if self.load.jobs else []
            problems += self._remove_quotas(target, records)
        for problem in problems:
            self.journal.violation("backup", f"{folder.name} at {point['time']}: {problem}")
        self.journal.count("restores")

    def _remove_quotas(self, target: Cluster, records: Records) -> list[str]:
        """They could refuse the next restore. Their keys were written only after they were set."""
        prefixes = [quota["prefix"] for quota in json.loads(self._succeed(target, "quota", "list", "--json"))["quotas"]]
        for prefix in prefixes:
            self._succeed(target, "quota", "remove", prefix)
        return [f"it lacks the quota on {prefix}" for prefix in (LIMITED, CACHE)
                if prefix not in prefixes and any(key.startswith(prefix.encode()) for key in records)]

    def _transaction_problems(self, records: Records, earliest: float, latest: float) -> list[str]:
        state = {key.decode(): record["value"] for key, record in records.items() if key.startswith(isolation.KEYS.encode())}
        history = self.load.transactions.history if self.load.transactions else []
        entries = [record for key, record in records.items() if key.startswith(isolation.ENTRIES.encode())]
        return [*isolation.state_problems(history, state, earliest, latest),
                *(f"{entry} has lost its content type or TTL" for entry in entries
                  if entry.get("content_type") != CONTENT_TYPE or not LONG_TTL_S / 2 < entry.get("ttl_ms", 0) / 1000 <= LONG_TTL_S)]

    def _record_problems(self, records: Records, aged_from: float, aged_until: float) -> list[str]:
        """Atomic batches, content types and TTLs. A TTL stands still between the cut and the restore."""
        balances: collections.Counter[bytes] = collections.Counter()
        for key, record in records.items():
            if key.startswith(b"live/account/"):
                balances[key[:-1]] += int(record["value"])
        problems = [f"{account!r} has half of an atomic batch" for account, total in balances.items() if total]
        problems += [f"{key!r} has lost its TTL" for key, record in records.items() if key.startswith(EXPIRING) and "ttl_ms" not in record]
        problems += [f"{key!r} has a value that was never written" for key, record in records.items()
                     if key.startswith(ORDERS.encode()) and intact_serial(key.decode(), record["value"].encode()) is None]
        least = LONG_TTL_S - (aged_until - self.load.fixed_at[0]) - TTL_TOLERANCE_S
        most = LONG_TTL_S - (aged_from - self.load.fixed_at[1]) + TTL_TOLERANCE_S
        for key, value in FIXED.items():
            record = records.get(key, {})
            if (record.get("value"), record.get("content_type")) != (value.decode(), CONTENT_TYPE) \
                    or not least <= record.get("ttl_ms", 0) / 1000 <= most:
                problems.append(f"{key!r} is {record}, and should have {least:.1f} s to {most:.1f} s left")
        return problems
