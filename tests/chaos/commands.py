"""Operators who give random commands: useful and ill-advised, interrupted and repeated, several at once."""

import contextlib
import itertools
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from machines import Machines, by_name, members
from nodes import NO_ANSWER, request

MAX_NODES, MIN_NODES, MAX_SHARDS = 9, 3, 6
Effect = Callable[[dict[str, Any]], bool]  # whether a topology shows what a command asked for


def copies(topology: dict[str, Any], shard: str) -> list[str]:
    return [node for entry in topology["shards"] if entry["name"] == shard for node in members(entry)]


def has_weight(shard: str, weight: int) -> Effect:
    return lambda topology: by_name(topology["shards"]).get(shard, {}).get("weight") == weight and not topology["moves"]


class Commands:
    def __init__(self, cluster: Machines) -> None:
        self.cluster, self.journal = cluster, cluster.journal
        self._names = itertools.count(100)
        self._turns = threading.Condition()
        self._is_paused, self._busy_operators = False, 0

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Waits for the random commands that are running, and lets no others start."""
        with self._turns:
            self._is_paused = True
            self._turns.wait_for(lambda: self._busy_operators == 0)
        try:
            yield
        finally:
            self._is_paused = False

    def run(self, line: str, patience_s: float, effect: Effect | None = None) -> bool:
        """Interrupts the command after `patience_s`. Returns whether it succeeded."""
        if line.startswith("shard add "):
            line += " --fewer-copies"
        self.journal.note(f"distrikv {line}")
        self.journal.count("commands")
        process = subprocess.Popen(self.cluster.command(*line.split(), through=self.cluster.nodes()), text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        interruption = threading.Timer(patience_s, process.kill)
        interruption.start()
        output, code = process.communicate()[0], process.returncode
        interruption.cancel()
        self.journal.note(f"distrikv {line}: exit {code}: {''.join(output.splitlines()[-1:])}")
        if code == 1 and line.startswith("verify"):
            self.journal.violation("verify", f"distrikv {line} found a difference: {output}")
        elif code not in (0, 2, 3, -9):
            self.journal.violation("crash", f"distrikv {line} exited with {code}: {output}")
        topology = self.cluster.look()
        version = output.rpartition("done, in topology version ")[2].strip()
        # In a later version another command may have undone the effect. `rebalance` names such a version after its handovers.
        if code == 0 and effect and "handed over " not in output and version == str(topology["version"]) and not effect(topology):
            self.journal.violation("command", f"distrikv {line} reported success without effect: {topology}")
        return code == 0

    def give_one(self, choice: random.Random) -> None:
        self.unless_paused(lambda: self._give_one(choice))

    def unless_paused(self, work: Callable[[], object]) -> None:
        with self._turns:
            if self._is_paused:
                return
            self._busy_operators += 1
        try:
            work()
        finally:
            with self._turns:
                self._busy_operators -= 1
                self._turns.notify_all()

    def _give_one(self, choice: random.Random) -> None:
        topology = self.cluster.look()
        nodes = list(by_name(topology["nodes"]))
        draw = choice.random()
        if draw < 0.12 and len(nodes) < MAX_NODES:
            node = f"n{next(self._names)}"
            self.journal.note(f"join {node}")
            self.cluster.join(node, *choice.sample(nodes, min(3, len(nodes))))
        elif draw < 0.24 and len(nodes) - len(topology["leaving"]) > MIN_NODES:
            self._remove_node(choice.choice(nodes), choice)
        else:
            line, effect = self._choose(topology, choice)
            for _ in range(choice.choice([1, 1, 1, 2])):
                self.run(line, choice.choice([0.05, 0.5, 4, 4, 4]), effect)

    def _choose(self, topology: dict[str, Any], choice: random.Random) -> tuple[str, Effect | None]:
        nodes, shards = list(by_name(topology["nodes"])), list(by_name(topology["shards"]))
        node, shard, weight = choice.choice(nodes), choice.choice(shards), choice.randint(1, 3)
        holder, new = choice.choice(copies(topology, shard)), f"s{choice.randint(1, MAX_SHARDS)}"
        homes = copies(topology, new) or choice.sample(nodes, min(len(nodes), choice.choice([2, 3])))
        keepers = choice.sample(nodes, min(len(nodes), choice.choice([3, 5, *[len(topology["keepers"])] * 6])))
        table: list[tuple[int, str, Effect | None]] = [
            (6, f"shard add {new} {' '.join(homes)} --weight {weight}", has_weight(new, weight)),
            (2, f"shard remove {shard}", lambda after: not copies(after, shard)),
            (4, f"shard weigh {shard} {weight}", has_weight(shard, weight)),
            (3, f"shard add-copy {shard} {node}", lambda after: node in copies(after, shard)),
            (2, f"shard remove-copy {shard} {holder} {choice.choice(['', '--copies 1', '--copies 2'])}",
             lambda after: holder not in copies(after, shard)),
            (2, f"node keepers {' '.join(keepers)}", lambda after: set(after["keepers"]) == set(keepers)),
            (1, f"node add {node} --host {self.cluster.hosts[node]}", lambda after: node not in after["leaving"]),
            (2, f"node zone {node} z{weight}", lambda after: by_name(after["nodes"])[node].get("zone") == f"z{weight}"),
            (2, "min-in-sync 2", lambda after: after.get("min_in_sync") == 2),
            (1, "min-in-sync 1", lambda after: "min_in_sync" not in after),
            (2, "min-in-sync default", None),
            (1, f"shard add {new} --weight {weight}", has_weight(new, weight)),
            (2, f"failover {shard} --to {holder}", None),
            (0 if self.cluster.is_unaided else 1, f"promote {shard} --to {holder}", None),
            (3, f"verify {choice.choice([shard, ''])} --timeout 1", None),
            (5, f"compact {choice.choice([f'--shard {shard}', f'--on {holder}', ''])} --timeout 1", None),
            (4, f"heal {choice.choice(['after 1s', 'after 1s', 'after 3s', 'pause 2s', 'off'])}", None),
            (1, f"node drain {node}", lambda after: node in after.get("drained", [])),
            *((3, f"node undrain {drained}", None) for drained in topology.get("drained", [])),
            (1, "rebalance --copies", None),
            (2, "top --timeout 1", None),
            (2, "rebalance", lambda after: not after["moves"]),
            (8 if topology["moves"] else 1, "rebalance --stop", lambda after: not after["moves"]),
            (1, "rebalance --pause", lambda after: after["move_rate"] == 0),
            (1, "rebalance --limit 1", lambda after: after["move_rate"] == 1024),
            (1 if topology["move_rate"] else 20, "rebalance --resume", lambda after: after["move_rate"] > 0),
            (1, f"shard remove {shard} --dry-run", None)]
        return choice.choices(table, [row[0] for row in table])[0][1:]

    def _remove_node(self, node: str, choice: random.Random) -> None:
        """A load balancer polls the node until it is gone."""
        gone = threading.Event()
        self.journal.repeat(lambda: probe(self.cluster.hosts[node], "/readyz"), 0.01, gone)
        self.run(f"node remove {node}", choice.choice([0.3, 8, 8]), lambda after: node not in by_name(after["nodes"]))
        time.sleep(1)
        gone.set()


def probe(host: str, target: str) -> int | None:
    """Returns the status of the answer, if one comes."""
    try:
        return request(f"{host}:8080", "GET", target, timeout_s=0.5).status
    except NO_ANSWER:
        return None
