"""scripts/chaos --copied-folders: drills beside the cluster, and rollbacks of its nodes' folders."""

import contextlib
import itertools
import json
import pathlib
import random
import re
import shutil
import subprocess
import time

from commands import Commands
from drill import Drill, copy_folder
from journal import Journal
from machines import SMALL_LIMITS, Machines
from nodes import NO_ANSWER, eventually, request
from unattended import Writers

NODES = ["n1", "n2", "n3"]
RESOLVE_S = 150
ADVICE_S = 8  # advice that goes sooner was about a node that was starting
ADVICE = re.compile(r"distrikv (rebuild-keepers|promote s\d --to n\d)((?: --[a-z-]+)*)")
LATE_NODES = ["n4", "n5", "n6"]
SEATS = ["n1 n2 n4", "n3 n4 n5", "n4 n5 n6"]
MIGRATIONS = ["shard add s3 n4", "shard weigh s1 3", "shard add s3 n1 n2 n3", "shard remove s2 --if-exists"]
KEYS_PER_BATCH = 20
REMOVAL_S = 6  # by then a node has judged a copy that the topology has removed
WRITE_S = 10  # the time for a batch of writes that may fail


class Rollbacks:
    """Each of the first nodes has a copy of the first shards, and is a keeper."""

    def __init__(self, cluster: Machines, choice: random.Random) -> None:
        self._cluster, self._choice, self._journal = cluster, choice, cluster.journal
        self._commands = Commands(cluster)
        self._numbers = itertools.count()
        self._set_aside: dict[str, str] = {}

    def roll_back_one(self) -> None:
        """The caller's clients go on, and check that nothing is lost."""
        node = self._choice.choice(NODES)
        self._save([node])
        time.sleep(self._choice.uniform(0.5, 3))
        self._change_topology()
        self._restore([node], self._choice.choice([[node], [node], NODES]))
        time.sleep(self._choice.choice([0, 3]))
        self._revive(NODES)
        self.resolve()

    def roll_back_most(self) -> None:
        """One node keeps its folder. It returns at once, or after the others have served, or it runs behind a partition."""
        cluster = self._cluster
        survivor, *others = self._choice.sample(NODES, len(NODES))
        common = self._write(NODES, must_succeed=True)
        self._save(self._choice.choice([others, NODES]))
        self._change_topology()
        migration = self._choice.choice([None, None, *MIGRATIONS])
        seats = self._choice.choice([None, None, *SEATS])
        late = [node for node in LATE_NODES if node in f"{migration} {seats}"]
        for node in late:
            cluster.join(node, *NODES)
            cluster.wait_ready(node)
        if migration:
            self._journal.count("rolled-back migrations")
            self.resolve()
            eventually(lambda: self._commands.run(migration, RESOLVE_S), "the slots migrate")
        if seats:
            self._journal.count("rolled-back seats")
            eventually(lambda: self._commands.run(f"node keepers {seats}", RESOLVE_S), "the seats move")
        either = self._write(NODES, must_succeed=True)
        self._write(NODES, must_succeed=True)  # so that the survivor knows that the earlier writes are committed
        self.resolve()
        absence = self._choice.choice(["none", "down", "down", "cut off"])
        self._journal.note(f"{survivor} survives; its absence: {absence}")
        stopped = self._choice.choice([late, []])
        if absence == "cut off":
            for other in others:
                cluster.cut(survivor, cluster.hosts[other])
                cluster.cut(other, cluster.hosts[survivor])
        self._restore(others, (others if absence == "cut off" else NODES) + stopped)
        self._revive(NODES if absence == "none" else others)
        either |= self._write(others, must_succeed=absence != "none" and stopped == late)
        if migration and absence != "none" and self._choice.random() < 0.5:
            self._commands.run(f"shard add s4 {' '.join(others)}", WRITE_S)  # it may get the id of s3
        for node in NODES:
            cluster.reconnect(node)
        self._revive(NODES + late)
        self.resolve()
        eventually(lambda: all(node in json.dumps(cluster.status()["nodes"]) for node in late), "the late nodes are members again")
        self.resolve()
        self._check({} if migration else common, common | either)

    def resolve(self) -> None:
        """Does what `status` advises, until it reports no problem."""
        advised_at: dict[str, float] = {}
        deadline = time.monotonic() + RESOLVE_S
        while problems := self._cluster.status()["problems"]:
            report = " ".join(" ".join(problems).split())
            assert time.monotonic() < deadline, f"no command that status names ends its problems: {report}"
            self._take_set_aside(report)
            advised_at = {line: advised_at.get(line, time.monotonic()) for line in map("".join, ADVICE.findall(report))}
            if due := [line for line, since in advised_at.items() if time.monotonic() - since > ADVICE_S]:
                self._journal.note(f"status: {report}")
                self._journal.count("conflicts")
                self._commands.run(due[0].replace(" --yes", "") + " --yes", 30)
                del advised_at[due[0]]
            time.sleep(0.5)

    def _save(self, nodes: list[str]) -> None:
        self._cluster.kill(*nodes)
        for node in nodes:
            copy_folder(self._cluster.data(node), self._cluster.folder / "saved" / node)
        self._revive(nodes)
        self.resolve()

    def _restore(self, nodes: list[str], killed: list[str]) -> None:
        self._journal.note(f"kill {' '.join(killed)}, and roll back {' '.join(nodes)}")
        self._journal.count("rolled-back folders", len(nodes))
        self._cluster.kill(*killed)
        for node in nodes:
            copy_folder(self._cluster.folder / "saved" / node, self._cluster.data(node))

    def _revive(self, nodes: list[str]) -> None:
        for node in self._choice.sample(nodes, len(nodes)):
            self._cluster.revive(node)

    def _change_topology(self) -> None:
        for line in self._choice.sample(["failover s1", "failover s2", f"heal after {self._choice.randint(10, 99)}m"], self._choice.randint(0, 3)):
            self._commands.run(line, 10)

    def _write(self, nodes: list[str], must_succeed: bool) -> dict[str, str]:
        """Writes new keys through these nodes, and returns those that were acknowledged."""
        written: dict[str, str] = {}
        deadline = time.monotonic() + (RESOLVE_S if must_succeed else WRITE_S)
        while len(written) < KEYS_PER_BATCH and time.monotonic() < deadline:
            key, host = f"rollback/{next(self._numbers)}", self._cluster.hosts[self._choice.choice(nodes)]
            with contextlib.suppress(*NO_ANSWER):
                if request(f"{host}:8080", "PUT", f"/v1/kv/{key}?forward=true", key.encode(), timeout_s=2).status < 300:
                    written[key] = key
                    continue
            time.sleep(0.2)
        assert len(written) == KEYS_PER_BATCH or not must_succeed, f"{nodes} accept no writes"
        return written

    def _take_set_aside(self, report: str) -> None:
        for file in self._cluster.folder.glob("n?/data/set-aside/*"):
            if str(file) in report:
                self._read_set_aside(["export-set-aside"], file)
                file.unlink()
        for folder in self._cluster.folder.glob("n?/data/kept-*"):
            if str(folder) in report:
                self._read_set_aside(["export", "--data"], folder)
                shutil.rmtree(folder)

    def _read_set_aside(self, command: list[str], path: pathlib.Path) -> None:
        records = self._records(subprocess.check_output([self._cluster.programs / "distrikv", *command, path], text=True))
        self._journal.note(f"delete {path}, which has {len(records)} records")
        self._journal.count("files set aside")
        self._set_aside |= records

    @staticmethod
    def _records(export: str) -> dict[str, str]:
        return {record.get("key"): record.get("value") for record in map(json.loads, export.splitlines())}

    def _readable(self) -> dict[str, str]:
        export = eventually(lambda: (done := self._cluster.cli("export", "rollback/")).returncode == 0 and [done.stdout], "the export succeeds")
        return self._records("".join(export or []))

    def _check(self, common: dict[str, str], written: dict[str, str]) -> None:
        """Both histories have `common` in the same shard. `verify` shows whether "All is well" is true."""
        eventually(lambda: self._commands.run("verify", 30) or self._journal.violations, "the copies are compared")
        time.sleep(REMOVAL_S)
        self.resolve()
        readable = self._readable()
        assert not (missing := sorted(common.items() - readable.items())), f"writes of both histories are missing: {missing[:3]}"
        newer = dict.fromkeys(readable.keys() & self._set_aside.keys(), "newer")
        self._import(newer)
        self._import({key: value for key, value in self._set_aside.items() if key in written}, "--if-missing")
        lost = sorted((written | newer).items() - self._readable().items())
        assert not lost, f"{len(lost)} acknowledged writes are missing after the import of those set aside: {lost[:3]}"

    def _import(self, records: dict[str, str], *options: str) -> None:
        text = json.dumps([{"key": key, "value": value} for key, value in records.items()])
        eventually(lambda: self._cluster.cli("import", *options, text=text).returncode == 0, "the import succeeds")


def copied_folders(folder: pathlib.Path, tools: pathlib.Path, seed: int, journal: Journal, _secure: bool, seconds: float) -> None:
    choice = random.Random(f"{seed} copied folders")
    cluster = Machines(folder, {shard: choice.sample(NODES, len(NODES)) for shard in ("s1", "s2")}, NODES, journal, seed)
    cluster.options = list(SMALL_LIMITS)
    cluster.start(*NODES)
    cluster.wait_healthy()
    cluster.look(timeout_s=10)
    writers, drill, rollbacks = Writers(cluster, seed), Drill(cluster, choice), Rollbacks(cluster, choice)
    end = time.monotonic() + seconds
    try:
        for number in itertools.count(1):
            for step in choice.sample([drill.run, rollbacks.roll_back_one], 2):
                rollbacks.resolve()
                journal.note(f"round {number}: {step.__qualname__}")
                step()
            if time.monotonic() >= end:
                break
        rollbacks.resolve()
        writers.finish(tools / "chaos_judge")
        rollbacks.roll_back_most()
    finally:
        cluster.check_exits()
