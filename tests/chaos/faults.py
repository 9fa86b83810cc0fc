"""Faults. Each is a context manager that undoes it, so that two can overlap."""

import contextlib
import random
import time
from collections.abc import Iterator

from commands import Commands, probe
from machines import RESERVE_BYTES, Machines, by_name

RELOAD_S = 3  # nodes read their credentials every second


class Faults:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random) -> None:
        self.cluster, self.commands, self.choice, self.journal = cluster, commands, choice, cluster.journal
        self._overlapping = [self.kill, self.kill, self.terminate, self.freeze, self.freeze, self.cut_link, self.partition]
        # A full disk shortens the log. The gaps that follow hide missing watch events, so most seeds do without.
        if choice.random() < 0.4 and not cluster.short_of_memory:
            self._overlapping += [self.fill_disk] * 3
        self._rotations = choice.sample([self.rotate_ca, self.rotate_node_key], 2) if cluster.credentials else []
        self._injected = 0

    def inject(self) -> None:
        self._injected += 1
        if self._rotations and self._injected % 3 == 1:
            self._rotations.reverse()
            faults = self._rotations[:1]
        elif self.choice.random() < 0.3:
            faults = [self.choice.choice([self.lose_folder, self.lose_folder, self.restart_all, self.move])]
        else:
            faults = self.choice.choices(self._overlapping, k=self.choice.choice([1, 1, 2]))
        nodes = self.cluster.nodes()
        for node in nodes:
            self.cluster.evict(node)
        with contextlib.ExitStack() as active:
            for fault, node in zip(faults, self.choice.sample(nodes, len(faults))):
                self.journal.note(f"fault: {fault.__name__} {node}")
                self.journal.count("faults")
                active.enter_context(contextlib.contextmanager(fault)(node))
                time.sleep(self.choice.choice([0.1, 0.7, 1.5, 3.5]))
        self.journal.note("faults end")
        for node in self.cluster.nodes():
            self.cluster.revive(node)
        time.sleep(self.choice.uniform(0, 2))

    def kill(self, node: str) -> Iterator[None]:
        self.cluster.kill(node)
        yield
        self.cluster.revive(node)

    def terminate(self, node: str) -> Iterator[None]:
        self._stop(node)
        yield
        self.cluster.revive(node)

    def _stop(self, *nodes: str) -> None:
        processes = [self.cluster.processes[node] for node in nodes]
        for node in nodes:
            if probe(self.cluster.hosts[node], "/healthz"):
                self.cluster.processes[node].terminate()
            else:  # it may not have reached main() yet
                self.cluster.kill(node)
        for process in processes:
            process.wait(60)

    def restart_all(self, _: str) -> Iterator[None]:
        nodes = self.cluster.running()
        self.choice.choice([self.cluster.kill, self._stop])(*nodes)
        yield
        for node in self.choice.sample(nodes, len(nodes)):
            self.cluster.revive(node)

    def freeze(self, node: str) -> Iterator[None]:
        self.cluster.freeze(node)
        yield
        self.cluster.thaw(node)

    def _others(self, *nodes: str) -> list[str]:
        return [other for other in list(self.cluster.hosts) if other not in nodes]

    def cut_link(self, node: str) -> Iterator[None]:
        """In one direction."""
        self.cluster.cut(node, self.cluster.hosts[self.choice.choice(self._others(node))])
        yield
        self.cluster.reconnect(node)

    def partition(self, node: str) -> Iterator[None]:
        """Clients still reach both sides."""
        side = {node, self.choice.choice([node, self.choice.choice(self.cluster.nodes())])}
        others = self._others(*side)
        for inside in side:
            for outside in others:
                self.cluster.cut(inside, self.cluster.hosts[outside])
                self.cluster.cut(outside, self.cluster.hosts[inside])
        yield
        for sender in (*side, *others):
            self.cluster.reconnect(sender)

    def fill_disk(self, node: str) -> Iterator[None]:
        self.cluster.fill_disk(node, self.choice.choice([0, RESERVE_BYTES * 3 // 4]))
        yield
        self.cluster.free_disk(node)

    def lose_folder(self, node: str) -> Iterator[None]:
        """Only if other nodes have all its data. Then an operator may try to remove those copies."""
        was_healthy = any(not self.cluster.status()["problems"] or time.sleep(0.5) for _ in range(5))
        self.cluster.kill(node)
        time.sleep(0.5)  # changes that the node has agreed to take effect
        shards = self.cluster.look(timeout_s=5)["shards"]
        if was_healthy and all({shard["primary"], *shard["in_sync"]} != {node} for shard in shards):
            self.journal.note(f"wipe {node}")
            self.cluster.wipe(node)
            for shard in shards:
                if shard["primary"] == node and self.choice.random() < 0.5:
                    self.commands.run(f"shard remove-copy {shard['name']} {shard['in_sync'][0]} --copies 1", 0.5)
        yield
        self.cluster.revive(node, by_join=self.choice.random() < 0.5)

    def rotate_ca(self, _: str) -> Iterator[None]:
        """This also replaces every node's certificate."""
        self.cluster.manage_credentials("rotate", "ca", "add")
        self.cluster.manage_credentials("rotate", "ca", "switch")
        time.sleep(RELOAD_S)
        yield
        self.cluster.manage_credentials("rotate", "ca", "drop")

    def rotate_node_key(self, _: str) -> Iterator[None]:
        self.cluster.manage_credentials("rotate", "node-key", "add")
        time.sleep(RELOAD_S)
        self.cluster.manage_credentials("rotate", "node-key", "switch")
        for node in self.cluster.running():
            self._stop(node)
            self.cluster.revive(node)
        yield
        self.cluster.manage_credentials("rotate", "node-key", "drop")

    def move(self, node: str) -> Iterator[None]:
        """The machine keeps its old address too, since the command may fail."""
        self._stop(node)
        self.commands.run(f"node move {node} --host {self.cluster.new_host(node)}", 8)
        yield
        if entry := by_name(self.cluster.look()["nodes"]).get(node):
            self.cluster.hosts[node] = entry["rpc"].partition(":")[0]
        self.cluster.revive(node, by_join=True)
