"""An outage from which only a core returns. The other nodes stay down, frozen, full or cut off until the core has been checked."""

import contextlib
import random
import shutil
import time
from collections.abc import Iterator

import sickness
from core import choose_core
from liveness import Liveness, begun_epochs
from machines import Machines
from sick_faults import RESERVE_SHARE, Fault

POWER_CUT_SHARE = 0.7
MOST_SKEW_S = 0.05  # between the crashes of two nodes, so that their logs end at different writes


class Outage:
    def __init__(self, cluster: Machines, choice: random.Random, preludes: list[Fault]) -> None:
        """One of `preludes`, or a full disk, is active when the outage begins. So a copy may be out of sync, or a failover under way."""
        self._cluster, self._choice, self._journal = cluster, choice, cluster.journal
        full: list[Fault] = [] if cluster.short_of_memory else [self.full]  # those nodes share the real disk
        self._preludes = preludes + full * len(preludes)
        self._absences = [self.down, self.down, self.frozen, self.cut_off, *full]

    def run(self) -> None:
        """The cluster must be healthy, so that every copy and keeper is sound. No operator may be at work."""
        cluster, choice = self._cluster, self._choice
        allows_one_copy = bool(cluster.findings("one_copy_writes"))
        prelude, node = choice.choice(self._preludes), choice.choice(cluster.nodes())
        self._journal.note(f"outage: {prelude.__name__} {node}")
        with contextlib.contextmanager(prelude)(node):
            time.sleep(choice.choice([0.7, 1.5, 3.5, 3.5]))
            begun, topology = begun_epochs(cluster), cluster.look()
            if choice.random() < POWER_CUT_SHARE:
                self._cut_power()
        core = choose_core(topology, choice)
        away = {node: choice.choice(self._absences) for node in cluster.nodes() if node not in core}
        self._journal.note(f"outage: the core is {sorted(core)}; away: { {node: fault.__name__ for node, fault in away.items()} }")
        with contextlib.ExitStack() as active:
            for node, fault in away.items():
                active.enter_context(contextlib.contextmanager(fault)(node))
            for node in core:
                cluster.revive(node)
            Liveness(cluster, core, {node for node in away if away[node] == self.full}, begun, allows_one_copy).check()
        self._journal.note("outage ends")
        self._journal.count("outages")
        self._journal.count("nodes away", len(away))
        for node in cluster.nodes():
            cluster.revive(node)

    def _cut_power(self) -> None:
        self._journal.note("outage: all nodes crash")
        nodes = self._cluster.running()
        for node in self._choice.sample(nodes, len(nodes)):
            self._cluster.kill(node)
            time.sleep(self._choice.uniform(0, MOST_SKEW_S))

    def down(self, node: str) -> Iterator[None]:
        self._cluster.kill(node)
        yield

    def frozen(self, node: str) -> Iterator[None]:
        """A node that has crashed stays down."""
        self._cluster.freeze(node)
        yield
        self._cluster.thaw(node)

    def cut_off(self, node: str) -> Iterator[None]:
        """Its packets reach only the clients."""
        for other in self._cluster.hosts.keys() - {node}:
            self._cluster.cut(node, self._cluster.hosts[other])
        self._cluster.revive(node)
        yield
        self._cluster.reconnect(node)

    def full(self, node: str) -> Iterator[None]:
        """Most of its reserve is left, so it can still follow its primaries."""
        volume = self._cluster.data(node).parent
        with sickness.full_disk(volume, int(0.75 * RESERVE_SHARE * shutil.disk_usage(volume).total)):
            self._cluster.revive(node)
            yield
