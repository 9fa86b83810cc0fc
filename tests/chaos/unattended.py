"""scripts/chaos --unattended: nodes die for good, and nobody gives a command. The cluster must rebuild their copies
while the data grows. In the end, an operator replaces the dead nodes."""

import contextlib
import pathlib
import random
import threading
import time
from collections.abc import Mapping, Sequence

import clients
import doors
from commands import Commands
from faults import Faults
from growth import Growth
from history import History
from journal import Journal
from load import read_all_keys
from machines import SMALL_LIMITS, Machines, members
from nodes import eventually, poll
from readiness import Readiness
from redundancy import in_sync, is_whole, newest_topology, placement
from workload import Worker

NODES = [f"n{number}" for number in range(1, 8)]
ZONES = "xyz"
SMALL_NODE = "small"
SMALL_DISK_BYTES = 16 << 20
LARGE_DISK_BYTES = 160 << 20
GROWTH_BYTES = 36 << 20  # a third of it is too much for the small disk
HEAL_AFTER_S = 2
HEAL_S = 120
MOST_DEATHS = 3
LOOK_S = 0.5


class ZonedMachines(Machines):
    def __init__(self, folder: pathlib.Path, shards: Mapping[str, Sequence[str]], keepers: Sequence[str], journal: Journal,
                 seed: int, zones: Mapping[str, str]) -> None:
        super().__init__(folder, shards, keepers, journal, seed)
        self.options = [*SMALL_LIMITS, "--log-retain", "1MiB"]
        self.zones = dict(zones)

    def new_host(self, node: str) -> str:
        self.disk_bytes = SMALL_DISK_BYTES if node == SMALL_NODE else LARGE_DISK_BYTES
        return super().new_host(node)

    def command_line(self, node: str, arguments: Sequence[str]) -> list[str]:
        return super().command_line(node, arguments if node in self.first_nodes else [*arguments, "--zone", self.zones[node]])

    def add(self, node: str, zone: str) -> None:
        self.journal.note(f"join {node} in zone {zone}")
        self.zones[node] = zone
        self.join(node, *self.running())
        self.wait_ready(node)

    def order(self, line: str) -> None:
        self.journal.note(f"distrikv {line}")
        done = self.cli(*line.split(), "--timeout", "100")
        assert done.returncode == 0, f"distrikv {line}: {done.stdout}{done.stderr}"


class Writers:
    """Two clients whose operations go into the history. They are slow, so that many seeds can run."""

    def __init__(self, cluster: Machines, seed: int) -> None:
        self.journal, self.history, self._stop = cluster.journal, History(), threading.Event()
        kinds = [doors.Python(cluster.rpc(NODES[0]), clients.TIMEOUT_S),
                 clients.Forward(lambda: [cluster.hosts[node] for node in cluster.running() or cluster.hosts], random.Random(f"{seed} forward"))]
        self.workers = [Worker(number, client, random.Random(f"{seed} client {number}"), self.history, self.journal, (0, 0))
                        for number, client in enumerate(kinds, 1)]
        for worker in self.workers:
            worker.steps = {worker.contend: 6, worker.insert_and_delete: 3, worker.transfer: 1, worker.increment_once: 1}
        self._check_writes()
        self._threads = [self.journal.repeat(worker.step, 0.05, self._stop) for worker in self.workers]

    def _check_writes(self) -> None:
        for worker in self.workers:
            eventually(lambda: worker.attempt(worker.insert_and_delete), f"the {worker.client.name} client writes")

    def finish(self, judge: pathlib.Path) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()
        self._check_writes()
        read_all_keys(self.workers[0])
        self.history.check(judge, self.journal.folder, self.journal)


class Attrition:
    """Kills nodes for good, but leaves each shard a copy in sync, and the keepers a majority."""

    def __init__(self, cluster: ZonedMachines, choice: random.Random) -> None:
        self.cluster, self.choice, self.journal = cluster, choice, cluster.journal
        self.dead: set[str] = set()
        self._faults = Faults(cluster, Commands(cluster), choice, None)

    def kill(self, candidates: set[str]) -> None:
        """One of them, if the cluster can spare any."""
        topology = newest_topology(self.cluster)

        def is_spare(node: str) -> bool:
            lost, keepers = {node, *self.dead}, set(topology["keepers"])
            return 2 * len(keepers - lost) > len(keepers) and all(in_sync(shard) - lost for shard in topology["shards"])

        if spare := sorted(filter(is_spare, candidates - self.dead)):
            node = self.choice.choice(spare)
            self.journal.note(f"kill {node} for good")
            self.journal.count("deaths")
            self.dead.add(node)
            self.cluster.kill(node)

    def strike(self) -> None:
        """The first death may be followed by a second before it is healed: at once, or of a node that has just got a stand-in."""
        before = placement(newest_topology(self.cluster))
        holders = set().union(*before.values())
        second = "" if self.dead else self.choice.choice(["", "any", "stand-in"])
        self.kill(holders)
        if second == "any":
            self.kill(holders)
        elif second == "stand-in":
            self.kill(eventually(lambda: {node for shard, nodes in placement(newest_topology(self.cluster)).items()
                                          for node in nodes - before[shard]}, "a shard gets a stand-in", HEAL_S, 0.1))

    def disturb(self) -> None:
        """A passing fault. It may last long enough for a stand-in, which must go again."""
        faults = self._faults
        fault = self.choice.choice([faults.kill, faults.terminate, faults.freeze, faults.cut_link, faults.partition])
        node = self.choice.choice(self.cluster.running())
        self.journal.note(f"fault: {fault.__name__} {node}")
        self.journal.count("faults")
        with contextlib.contextmanager(fault)(node):
            time.sleep(self.choice.choice([0.5, HEAL_AFTER_S, 3 * HEAL_AFTER_S]))

    def _could_move_a_seat(self) -> bool:
        keepers, zones = set(newest_topology(self.cluster)["keepers"]), self.cluster.zones

        def crowding(node: str, replaced: str) -> int:
            return sum(zones[other] == zones[node] for other in keepers - {replaced})

        return any(crowding(spare, dead) <= crowding(dead, dead)
                   for dead in keepers & self.dead for spare in set(self.cluster.running()) - keepers)

    def replace_the_dead(self) -> None:
        for node in sorted(self.dead):
            self.cluster.add(f"{node}-new", self.cluster.zones[node])
        for node in sorted(self.dead):
            self.cluster.order(f"node remove {node}")
            self.journal.count("replacements")
        self.dead.clear()
        self.await_healing()
        for shard in newest_topology(self.cluster)["shards"]:
            zones = {node: self.cluster.zones[node] for node in members(shard)}
            assert len(set(zones.values())) == len(zones) == 3, f"shard {shard['name']} is not in three zones: {zones}"

    def await_healing(self) -> None:
        def is_healed() -> bool:
            if not is_whole(self.cluster) or self._could_move_a_seat():
                return False
            status = self.cluster.status()
            return bool(status.get("writable")) and sorted(problem.split()[0] for problem in status["problems"]) == sorted(self.dead)

        assert poll(is_healed, HEAL_S, LOOK_S), f"the cluster does not heal:\n{self.cluster.cli('status', '--timeout', '2').stdout}"
        self.journal.note("healed")


def unattended(folder: pathlib.Path, tools: pathlib.Path, seed: int, journal: Journal, _secure: bool, seconds: float) -> None:
    choice = random.Random(f"{seed} unattended")
    order = choice.sample(NODES, len(NODES))
    zones = {node: ZONES[place % 3] for place, node in enumerate(order)}
    shards = {"s1": order[:3], "s2": order[3:6], "s3": [order[6], choice.choice(order[1:6:3]), choice.choice(order[2:6:3])]}
    cluster = ZonedMachines(folder, shards, choice.sample(NODES, choice.choice([3, 5, 5])), journal, seed, zones)
    cluster.start(*NODES)
    cluster.wait_ready(*NODES)
    eventually(lambda: cluster.cli("heal", "after", f"{HEAL_AFTER_S}s").returncode == 0, "the delay is set")
    for node, zone in zones.items():
        cluster.order(f"node zone {node} {zone}")
    cluster.add(SMALL_NODE, "w")
    cluster.look(timeout_s=10)
    writers, attrition, readiness = Writers(cluster, seed), Attrition(cluster, choice), Readiness(cluster)
    growth = Growth(cluster, GROWTH_BYTES, random.Random(f"{seed} growth"))
    strikes, end = choice.randint(2, MOST_DEATHS), time.monotonic() + seconds
    try:
        attrition.await_healing()
        while strikes or time.monotonic() < end:
            if strikes and len(attrition.dead) < MOST_DEATHS:
                attrition.strike()
            strikes = max(strikes - 1, 0)
            time.sleep(choice.uniform(0, 2 * HEAL_AFTER_S))
            attrition.disturb()
            attrition.await_healing()
            growth.start()
        eventually(growth.is_complete, "the data has grown", HEAL_S)
        eventually(lambda: SMALL_NODE not in set().union(*placement(newest_topology(cluster)).values()),
                   "the small node has no copy", HEAL_S, LOOK_S)
        attrition.await_healing()
        healed = placement(newest_topology(cluster))
        assert all(healed[shard] >= set(nodes) for shard, nodes in shards.items()), f"healing has removed an original copy: {healed}"
        attrition.replace_the_dead()
        readiness.stop()
        writers.finish(tools / "chaos_judge")
        growth.check()
        compared = cluster.cli("verify", "--timeout", "30")
        assert compared.returncode == 0, f"the copies differ: {compared.stdout}{compared.stderr}"
    finally:
        cluster.check_exits()
