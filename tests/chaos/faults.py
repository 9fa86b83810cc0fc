"""Faults. Each is a context manager that undoes it, so that two can overlap."""

import collections
import contextlib
import random
import time
from collections.abc import Iterator

import recovery
import unaided
from commands import Commands, probe
from core import has_most_keepers
from file_damage import choose_damage, parts_of
from machines import Machines, Pods, by_name, members
from nodes import eventually
from outage import Outage
from sick_faults import Fault, SickFaults
from strangers import Strangers

RELOAD_S = 3  # nodes read their credentials every second
MOST_DAMAGE = 2  # per node; a third repair would mark its disk as failing
REPAIR_S = 120
WIPE_ATTEMPTS = 2  # the node may be the only keeper, or have the only copy
SCRUB_PASS_MS = 1500  # a pass that ends this long after the damage has begun after it


class Faults:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random, strangers: Strangers | None) -> None:
        self._strangers = strangers
        self.cluster, self.commands, self.choice, self.journal = cluster, commands, choice, cluster.journal
        self.sick = SickFaults(cluster, commands, choice)
        self._overlapping = [self.kill, self.kill, self.terminate, self.freeze, self.freeze, self.cut_link, self.partition]
        # A full disk shortens the log. The gaps that follow hide missing watch events, so most seeds do without.
        if choice.random() < 0.4 and not cluster.short_of_memory:
            self._overlapping += [self.sick.fill_disk] * 3
        self._rotations = choice.sample([self.rotate_ca, self.rotate_node_key], 2) if cluster.credentials else []
        self.outage = Outage(cluster, choice, [self.kill, self.terminate, self.freeze, self.cut_link, self.partition])
        # A folder that returns after its node has run without it is a rollback.
        self._rare = [self.leave_nodes_away] * 2 if cluster.is_unaided else [self.sick.unmount_volume, self.sick.unmount_most_keepers]
        self.rest_s = 0.0  # the least time between two faults
        self._injected = 0
        self._damaged: collections.Counter[str] = collections.Counter()

    def inject(self) -> None:
        self._injected += 1
        if self.cluster.old_nodes:
            faults = [self.upgrade, *self.choice.choices(self._overlapping, k=self.choice.choice([0, 1]))]
        elif self._rotations and self._injected % 3 == 1:
            self._rotations.reverse()
            faults = self._rotations[:1]
        elif self._strangers and self._injected % 6 == 2:
            faults = [self.take_over]
        elif self.choice.random() < 0.35:
            faults = [self.choice.choice([self.sick.one_sick_node, self.sick.one_sick_node, self.sick.fail_all_reads, *self._rare])]
        elif self.choice.random() < 0.25:
            faults = [self.choice.choice([self.damage_stopped, self.damage_running])]
        elif self.choice.random() < 0.3:
            moves = [] if isinstance(self.cluster, Pods) else [self.move]
            faults = [self.choice.choice([self.lose_folder, self.lose_folder, self.restart_all, *moves])]
        else:
            faults = self.choice.choices([*self._overlapping, *self.sick.overlapping], k=self.choice.choice([1, 1, 2]))
        self._apply(faults)

    def inject_first(self) -> None:
        """Before the operators begin, because these faults need a healthy cluster."""
        if not self.cluster.old_nodes:
            self._apply(self.choice.choices([self.sick.one_sick_node, *self._rare], [6, 1, 1]))

    def inject_last(self, wipes: bool) -> None:
        """In an unaided run that has recovered. The random faults seldom meet the healthy cluster that these need."""
        for _ in range(WIPE_ATTEMPTS):
            if wipes and not self.cluster.was_wiped:
                self._apply([self.lose_folder])
                unaided.await_health(self.cluster)
        self.outage.run()
        unaided.await_health(self.cluster)

    def _apply(self, faults: list[Fault]) -> None:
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
        time.sleep(self.rest_s + self.choice.uniform(0, 2))
        if not self.cluster.is_unaided:
            recovery.attend_to_lost_folders(self.cluster, self.commands)

    def leave_nodes_away(self, _: str) -> Iterator[None]:
        with self.commands.paused():
            if self.cluster.becomes_healthy() and not self.cluster.look(timeout_s=5)["leaving"]:
                self.outage.run()
        yield

    def kill(self, node: str) -> Iterator[None]:
        self.cluster.kill(node)
        yield
        self.cluster.revive(node)

    def terminate(self, node: str) -> Iterator[None]:
        self._stop(node)
        yield
        self.cluster.revive(node)

    def upgrade(self, _: str) -> Iterator[None]:
        """Up to two nodes, one after the other. A removed node may still be running."""
        for node in self.choice.sample(sorted(self.cluster.old_nodes), min(2, len(self.cluster.old_nodes))):
            self.journal.note(f"upgrade {node}")
            self._stop(node)
            del self.cluster.old_nodes[node]
            self.journal.count("upgraded nodes")
            self.cluster.revive(node)
        yield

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

    def lose_folder(self, node: str) -> Iterator[None]:
        """Only if other nodes have all its data. Then an operator may try to remove those copies."""
        was_healthy = self.cluster.becomes_healthy()
        self.cluster.kill(node)
        time.sleep(0.5)  # changes that the node has agreed to take effect
        topology = self.cluster.look(timeout_s=5)
        shards = topology["shards"]
        may_lose_seat = not self.cluster.is_unaided or has_most_keepers(set(self._others(node)), topology)
        if was_healthy and may_lose_seat and all({shard["primary"], *shard["in_sync"]} != {node} for shard in shards):
            self.journal.note(f"wipe {node}")
            self.journal.count("wiped disks")
            self.cluster.wipe(node)
            self.cluster.was_wiped = True
            for shard in shards:
                if shard["primary"] == node and self.choice.random() < 0.5:
                    self.commands.run(f"shard remove-copy {shard['name']} {shard['in_sync'][0]} --copies 1", 0.5)
        yield
        self.cluster.revive(node, by_join=self.choice.random() < 0.5)

    def take_over(self, node: str) -> Iterator[None]:
        """A second cluster uses the node's address. It goes on calling there when the node has returned."""
        strangers = self._strangers
        assert strangers
        self.cluster.taken_over = node  # a new client cannot know which cluster is meant
        with self.commands.paused():
            self.cluster.kill(node)
            intruder = strangers.take_over(node)
            self.journal.count("takeovers")
            strangers.check()
            yield
            strangers.check()
            strangers.kill(intruder)
            self.cluster.revive(node)
            self.cluster.taken_over = None
        time.sleep(self.choice.choice([0.5, 2]))
        strangers.kill(*strangers.first_nodes)

    def damage_stopped(self, node: str) -> Iterator[None]:
        """A page of a store, or a part of a log."""
        with self._copy_to_damage(node) as shard:
            if shard:
                self.choice.choice([self.cluster.kill, self._stop])(node)
                time.sleep(0.5)  # changes that the node has agreed to take effect
                if shard in self._shards_with_sibling(node):
                    self._damage(node, self.choice.choice([f"shard-{shard}/store/data.mdb"] * 3 + [f"shard-{shard}/log-*"]))
            yield
            self.cluster.revive(node)

    def damage_running(self, node: str) -> Iterator[None]:
        """One bit of a store. The node is frozen meanwhile, so that its file holds still."""
        with self._copy_to_damage(node) as shard:
            if shard:
                self.cluster.freeze(node)
                time.sleep(0.05)  # until all its threads have stopped
                self._damage(node, f"shard-{shard}/store/data.mdb", kinds=["flip"])
                self.cluster.thaw(node)
            yield

    def _shards_with_sibling(self, node: str) -> list[str]:
        """Those with a copy on the node, and one in sync on another."""
        return [shard["name"] for shard in self.cluster.look(timeout_s=5)["shards"]
                if node in members(shard) and {shard["primary"], *shard["in_sync"]} != {node}]

    @contextlib.contextmanager
    def _copy_to_damage(self, node: str) -> Iterator[str | None]:
        """Yields a shard, or None. Operators and other faults wait for the repair, since they could remove the sound copy."""
        with self.commands.paused():
            is_healthy = self.cluster.becomes_healthy()
            shards = self._shards_with_sibling(node) if is_healthy and self._damaged[node] < MOST_DAMAGE else []
            shard = self.choice.choice(shards) if shards else None
            yield shard
            if shard:
                self.cluster.damaged_shards[node].add(shard)
                since_ms = time.time() * 1000 + SCRUB_PASS_MS
                eventually(lambda: self._is_sound(node, shard, since_ms), f"{shard} on {node} is repaired or scrubbed", REPAIR_S)

    def _damage(self, node: str, pattern: str, **options: list[str]) -> None:
        if not (parts := parts_of(self.cluster.data(node), pattern)):
            return  # the copy has just been removed
        damage = choose_damage(parts, self.choice, **options)
        self.journal.note(f"damage {node}: {damage}")
        self.journal.count("damaged files")
        self._damaged[node] += 1
        damage.apply(self.cluster.data(node))

    def _is_sound(self, node: str, shard: str, since_ms: float) -> bool:
        """Whether the copy has passed a scrub since then, or is gone."""
        entry = by_name(self.cluster.status().get("nodes", [])).get(node, {})
        if "status" not in entry:
            return node not in by_name(self.cluster.look()["nodes"])
        return all(copy["ready"] and "damage" not in copy and copy.get("scrubbed_ms", 0) > since_ms
                   for copy in entry["status"]["members"] if copy["shard"] == shard)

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
