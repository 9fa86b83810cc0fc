"""Faults of machines that keep running, and volumes that vanish and return. They have the form of those in faults.py."""

import contextlib
import random
import shutil
import time
from collections.abc import Callable, Iterator

import sickness
from commands import Commands
from machines import Machines, members
from nodes import eventually
from progress import Progress

RESERVE_SHARE = 1 / 16  # a node refuses writes when less of its disk is free
Fault = Callable[[str], Iterator[None]]


class SickFaults:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random) -> None:
        self.cluster, self.commands, self.choice, self.journal = cluster, commands, choice, cluster.journal
        self.progress = Progress(cluster)
        self._links: list[Fault] = [] if sickness.absence() else [self.thin_link, self.lose_large_packets, self.lose_packets]
        self.overlapping: list[Fault] = [*self._links, *([self.slow_disk, self.uneven_disk, self.hang_disk] if cluster.disks else [])]
        self._alone = [*self.overlapping, *([self.fail_reads, self.fill_disk] if cluster.disks else [])]

    def one_sick_node(self, node: str) -> Iterator[None]:
        """The fault lasts until the other nodes serve. Then a node with a bad link dies, or another one beside a slow disk."""
        with self.commands.paused():
            if not (self._alone and (shards := self.progress.shards_that_tolerate(node))):
                yield
                return
            fault = self.choice.choice(self._alone)
            other = self.choice.choice([name for name in self.cluster.nodes() if name != node] or [node])
            is_slow = fault in (self.slow_disk, self.uneven_disk)
            tolerant = {shard["name"] for shard in self.progress.shards_that_tolerate(other)} if is_slow else set()
            self.journal.note(f"fault: {fault.__name__} {node}")
            with contextlib.contextmanager(fault)(node):
                yield
                self.progress.check(shards, node, fault.__name__)
                if fault in self._links:
                    self.journal.note(f"kill {node}")
                    self.cluster.kill(node)
                    self.progress.check(shards, node, f"{fault.__name__} and kill")
                elif survivors := [shard for shard in shards if shard["name"] in tolerant]:
                    self.journal.note(f"kill {other}")
                    self.cluster.kill(other)
                    self.progress.check_commits(survivors)

    def slow_disk(self, node: str) -> Iterator[None]:
        with self.cluster.disks[node].slow(self.choice.choice([0.2, 0.7, 0.7])):
            yield

    def uneven_disk(self, node: str) -> Iterator[None]:
        with self.cluster.disks[node].uneven():
            yield

    def hang_disk(self, node: str) -> Iterator[None]:
        with self.cluster.disks[node].hung():
            yield

    def fail_reads(self, node: str) -> Iterator[None]:
        self.cluster.damaged_shards[node].update(shard["name"] for shard in self.cluster.topology["shards"] if node in members(shard))
        with self.cluster.disks[node].unreadable(self.cluster.processes[node].pid):
            yield

    def fill_disk(self, node: str) -> Iterator[None]:
        volume = self.cluster.data(node).parent
        leave_bytes = int(self.choice.choice([0, 0.75]) * RESERVE_SHARE * shutil.disk_usage(volume).total)
        self.cluster.disk_was_exhausted |= leave_bytes == 0
        with sickness.full_disk(volume, leave_bytes):
            yield

    def thin_link(self, node: str) -> Iterator[None]:
        with sickness.thin_link(node, inbound=self.choice.random() < 0.3):
            yield

    def lose_large_packets(self, node: str) -> Iterator[None]:
        with sickness.lost_large_packets(node):
            yield

    def lose_packets(self, node: str) -> Iterator[None]:
        with sickness.lost_packets(node):
            yield

    def fail_all_reads(self, _: str) -> Iterator[None]:
        """As shared storage does."""
        with self.commands.paused(), contextlib.ExitStack() as active:
            for node in set(self.cluster.running()) & set(self.cluster.disks):
                active.enter_context(contextlib.contextmanager(self.fail_reads)(node))
            yield

    def unmount_volume(self, node: str) -> Iterator[None]:
        """The node runs on an empty folder, and then returns to its old one. Only if other nodes have all its data."""
        with self.commands.paused():
            if not (self.cluster.becomes_healthy() and self._kill_if_spare(node)):
                yield
                return
            with self._unmounted([node]):
                if self.choice.random() < 0.7:
                    self.cluster.becomes_healthy()  # so that the empty folder acknowledges writes
                yield
                eventually(lambda: self._kill_if_spare(node), f"other nodes have all data of {node}")

    def _kill_if_spare(self, node: str) -> bool:
        def is_spare() -> bool:
            return all({shard["primary"], *shard["in_sync"]} != {node} for shard in self.cluster.look(timeout_s=5)["shards"])

        self.cluster.revive(node)
        if not is_spare():
            return False
        self.cluster.kill(node)
        time.sleep(0.5)  # changes that the node has agreed to take effect
        return is_spare()

    def unmount_most_keepers(self, node: str) -> Iterator[None]:
        """The node misses some writes. Then all restart, and the other keepers lack their volumes. The cluster must wait for them."""
        with self.commands.paused():
            if not self.cluster.becomes_healthy():
                yield
                return
            keepers = [keeper for keeper in self.cluster.look(timeout_s=5)["keepers"] if keeper != node]
            self.cluster.kill(node)
            time.sleep(3)
            self.cluster.kill(*self.cluster.running())
            with self._unmounted(keepers):
                if keepers:
                    eventually(self.cluster.awaits_keepers, "status says that the keepers' folders are missing")
                yield

    @contextlib.contextmanager
    def _unmounted(self, nodes: list[str]) -> Iterator[None]:
        """Starts all nodes, these without their volumes. Kills these before their volumes return."""
        self.journal.note(f"unmount {' '.join(nodes)}")
        self.journal.count("missing volumes", len(nodes))
        with contextlib.ExitStack() as volumes:
            for node in nodes:
                volumes.enter_context(sickness.missing_volume(self.cluster.data(node).parent))
            volumes.callback(self.cluster.kill, *nodes)
            for node in self.cluster.nodes():
                self.cluster.revive(node, by_join=node in nodes)
            yield
        self.journal.note(f"mount {' '.join(nodes)}")
