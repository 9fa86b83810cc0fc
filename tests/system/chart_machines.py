"""Three nodes with three copies and the options of the Helm chart, each on a machine that sickness.py can make sick."""

import itertools
import pathlib
from collections.abc import Iterable, Sequence
from typing import Any

import distrikv
from named_machines import NamedMachines
from nodes import eventually
from sickness import Disk

NODES = ("n1", "n2", "n3")
DISK_BYTES = 1100 << 20
CHART_OPTIONS = ["--memory", "1GiB", "--forward"]


def chart_source(host: str, initial_hosts: Iterable[str]) -> list[str]:
    """The options that replace `--topology`. A host's name must begin with its node's."""
    return ["--host", host, "--initial-hosts", ",".join(initial_hosts)]


def is_in_shard(key: str, shard: Any) -> bool:
    return any(first <= distrikv.slot_of(key.encode()) <= last for first, last in shard["slots"])


def key_of_each(shards: Sequence[Any], stem: str) -> list[str]:
    """A key for each of a topology's shards that has slots."""
    return [next(key for key in (f"{stem}{number}" for number in itertools.count()) if is_in_shard(key, shard))
            for shard in shards if shard["slots"]]


class ChartMachines(NamedMachines):
    """Call isolate() first. The nodes use the real disk, until add_disks()."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, {}, NODES)
        self.options = list(CHART_OPTIONS)
        self.disks: dict[str, Disk] = {}

    def launcher(self, node: str) -> list[str]:
        """The node ends with the thread that has started it."""
        return ["setpriv", "--pdeathsig", "KILL", *super().launcher(node)]

    def add_disks(self, sync_s: float = 0) -> None:
        for node in NODES:
            self.data(node).parent.mkdir()
            self.disks[node] = Disk(self.data(node).parent, DISK_BYTES, sync_s)

    def close(self) -> None:
        super().close()
        for disk in self.disks.values():
            disk.close()

    def form(self) -> None:
        for node in NODES:
            self.start(node, source=chart_source(self.hosts[node], self.hosts.values()))
        self.wait_healthy()

    def shards(self, node: str) -> list[Any]:
        """As this node knows them."""
        return list(self.http(node, "GET", "/v1/topology").json()["shards"])

    def lead_all(self, node: str) -> None:
        def leads_all() -> bool:
            others = [shard["name"] for shard in self.shards(node) if shard["primary"] != node]
            for shard in others:
                self.cli("failover", shard, "--to", node)
            return not others and "All is well" in self.cli("status").stdout

        eventually(leads_all, f"{node} leads all shards")
