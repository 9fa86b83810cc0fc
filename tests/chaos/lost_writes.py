"""A forced promotion whose old copies return later. No acknowledged write may vanish from every disk."""

import concurrent.futures
import json
import random
import time

import recovery
from commands import Commands
from machines import Machines
from nodes import eventually

SHARD = "doomed"
PRIMARY, REPLICA, STALE = NODES = "old1", "old2", "stale"  # new nodes, so that no keeper dies
RECORDS = {f"doomed/{number}": f"value-{number}" for number in range(300)}
COMMAND_S = 90


class LostWrites:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random) -> None:
        self._cluster, self._commands, self._choice = cluster, commands, choice

    def check(self) -> None:
        """Needs a healthy cluster whose clients have stopped, and leaves it healthy."""
        cluster, others = self._cluster, self._cluster.nodes()
        ending = self._choice.choice(["stay", "copies", "copies", "shard", "nodes"])
        self._lose_current_copies(others)
        self._run(f"recover --lost {PRIMARY},{REPLICA} --fewer-copies --yes" if ending == "nodes" else f"promote {SHARD} --to {STALE} --force --yes")
        lost = RECORDS.keys() - self._read("export", "doomed/").keys()
        assert lost, "the forced promotion has lost nothing"
        cluster.journal.note(f"{len(lost)} writes are lost; what goes before the old nodes return: {ending}")
        for node in self._choice.sample(others, 2):
            self._run(f"shard add-copy {SHARD} {node}")
        if ending == "nodes":
            with concurrent.futures.ThreadPoolExecutor() as pool:
                list(pool.map(self._run, [f"node remove {node} --fewer-copies --if-exists" for node in (PRIMARY, REPLICA)]))
        elif ending != "stay":
            for node in PRIMARY, REPLICA:
                self._run(f"shard remove-copy {SHARD} {node} --copies 2")
        if ending == "shard":
            self._run(f"shard remove {SHARD} --if-exists")
        for node in PRIMARY, REPLICA:
            cluster.revive(node, by_join=True)
            if self._choice.random() < 0.5:
                time.sleep(self._choice.uniform(0, 2))
                cluster.kill(node)
                cluster.revive(node, by_join=True)
        for node in PRIMARY, REPLICA:
            saved = eventually(lambda: self._saved_on(node, is_removed=ending == "nodes"), f"{node} has kept its writes")
            missing = [key for key in lost if saved.get(key) != RECORDS[key]]
            assert not missing, f"{node} has destroyed {len(missing)} acknowledged writes that the cluster lacks: {missing[:3]}"
        cluster.journal.count("forced promotions")
        recovery.heal(cluster, self._commands)

    def _lose_current_copies(self, others: list[str]) -> None:
        cluster = self._cluster
        for node in NODES:
            cluster.join(node, *others)
            cluster.wait_ready(node)
        cluster.look(timeout_s=5)
        self._run(f"shard add {SHARD} {' '.join(NODES)}")
        cluster.wait_healthy()
        cluster.kill(STALE)
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in RECORDS.items())
        eventually(lambda: cluster.cli("import", text=lines).returncode == 0, "the records are stored")
        cluster.kill(PRIMARY, REPLICA)
        cluster.revive(STALE)

    def _run(self, line: str) -> None:
        eventually(lambda: self._commands.run(line, COMMAND_S), f"distrikv {line} succeeds", COMMAND_S, interval_s=0.5)

    def _read(self, *arguments: str) -> dict[str, str]:
        done = self._cluster.cli(*arguments)
        assert done.returncode == 0, f"distrikv {arguments} failed: {done.stderr}"
        return {record.get("key"): record.get("value") for record in map(json.loads, done.stdout.splitlines())}

    def _saved_on(self, node: str, is_removed: bool) -> dict[str, str]:
        """Reads what `status` names there. Empty until it does."""
        data = self._cluster.data(node)
        if is_removed:
            return {} if node in self._cluster.running() else self._read("export", "--data", str(data), "doomed/")
        report = " ".join(self._cluster.cli("status").stdout.split())
        for path in *data.glob("set-aside/*"), *data.glob(f"*-{SHARD}-*"):
            command = ["export-set-aside"] if path.is_file() else ["export", "--data"]
            if " ".join([*command, str(path)]) in report:
                return self._read(*command, str(path))
        return {}
