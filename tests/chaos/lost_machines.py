"""scripts/chaos --lost-machines: machines die for good under writes, usually with most keepers. The operator only runs
`distrikv recover`, and adds the nodes that it asks for."""

import json
import pathlib
import random
import time

from commands import Commands
from journal import Journal
from machines import Machines
from nodes import eventually
from redundancy import in_sync, newest_topology
from unattended import NODES, Writers

ROUND_S = 20  # a run has one round for each so many seconds


class Survivors(Machines):
    """Nodes that were given up do not count as running."""

    given_up: frozenset[str] = frozenset()

    def running(self) -> list[str]:
        return [node for node in super().running() if node not in self.given_up]


class Disaster:
    def __init__(self, cluster: Survivors, choice: random.Random) -> None:
        self._cluster, self._choice, self._journal = cluster, choice, cluster.journal
        self._commands = Commands(cluster)
        self._lost: list[str] = []

    def strike(self) -> None:
        """Each shard keeps a copy that is in sync. The first node is the Python client's seed, and survives."""
        cluster, choice = self._cluster, self._choice
        cluster.wait_healthy()
        topology = newest_topology(cluster)
        candidates = sorted(set(cluster.running()) - {NODES[0]})
        keepers = [node for node in candidates if node in topology["keepers"]]
        self._lost = sorted(choice.sample(keepers if choice.random() < 0.7 else candidates, 2))
        assert all(in_sync(shard) - set(self._lost) for shard in topology["shards"])
        crashed = [node for node in cluster.running() if node not in self._lost and choice.random() < 0.3]
        self._journal.note(f"kill {self._lost} for good, and {crashed} briefly")
        self._journal.count("deaths", len(self._lost))
        cluster.kill(*self._lost, *crashed)
        for node in crashed:
            cluster.revive(node)

    def recover(self) -> None:
        cluster, line = self._cluster, f"recover --lost {','.join(self._lost)} --yes"
        for _ in range(self._choice.randint(0, 2)):
            self._commands.run(line, self._choice.uniform(2, 12))
        missing = self._run(line)
        for _ in range(missing):
            node = f"n{len(cluster.hosts) + 1}"
            self._journal.note(f"join {node}")
            cluster.join(node, *cluster.running())
            cluster.wait_ready(node)
        assert not missing or not self._run(line), "recover still asks for nodes"
        cluster.wait_healthy()
        topology = cluster.look(timeout_s=10)
        assert len(topology["keepers"]) == 3 and not set(self._lost) & set(cluster.nodes()), topology

    def _run(self, line: str) -> int:
        """Returns how many nodes it asks for. Nothing else may be left to the operator."""
        self._journal.note(f"distrikv {line}")
        self._journal.count("commands")
        done = self._cluster.cli(*line.split(), "--json")
        result = json.loads(done.stdout)
        is_blocked = any(shard["action"] == "blocked" for shard in result.get("shards", []))
        assert "error" not in result and not is_blocked, f"distrikv {line}: {done.stdout}{done.stderr}"
        assert done.returncode == (3 if result["missing_nodes"] else 0), done.stderr
        return int(result["missing_nodes"])

    def bring_back(self) -> None:
        """A supervisor starts the lost nodes with their old folders. They must exit. Until then they may serve old data, so
        the clients are not told of them."""
        self._cluster.given_up |= set(self._lost)
        for node in self._lost:
            self._cluster.revive(node)
        eventually(lambda: all(self._cluster.processes[node].poll() is not None for node in self._lost), f"{self._lost} exit")


def lost_machines(folder: pathlib.Path, tools: pathlib.Path, seed: int, journal: Journal, _secure: bool, seconds: float) -> None:
    choice = random.Random(f"{seed} lost machines")
    nodes = NODES[:choice.randint(4, 6)]
    shards = {f"s{number}": choice.sample(nodes, 3) for number in range(1, choice.randint(2, 5) + 1)}
    keepers = choice.sample(nodes, 3)
    for number, node in enumerate(nodes):
        if not any(node in holders for holders in (keepers, *shards.values())):  # the topology file would omit it
            shards[f"of-{node}"] = [node, nodes[number - 1], nodes[number - 2]]
    cluster = Survivors(folder, shards, keepers, journal, seed)
    cluster.start(*nodes)
    cluster.wait_healthy()
    cluster.look(timeout_s=10)
    writers, disaster = Writers(cluster, seed), Disaster(cluster, choice)
    try:
        for _ in range(max(1, int(seconds) // ROUND_S)):
            time.sleep(choice.uniform(1, 3))
            disaster.strike()
            disaster.recover()
            disaster.bring_back()
        writers.finish(tools / "chaos_judge")
        compared = cluster.cli("verify", "--timeout", "30")
        assert compared.returncode == 0, f"the copies differ: {compared.stdout}{compared.stderr}"
    finally:
        cluster.check_exits()
