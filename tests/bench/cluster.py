"""Three nodes on this machine, on loopback addresses that no other cluster uses: the usual ports, since one that the
kernel gives away could be some client's by the time its node comes back."""

import http.client
import json
import time
from pathlib import Path

from servers import Failed, Group, Node, own_network, poll

IN_SYNC_SECONDS = 120
NAMES = ("node-1", "node-2", "node-3")
# Of scripts/bench failover: each node is the primary of one shard and the replica of its neighbour's.
RING = {"shard-1": ("node-1", "node-2"), "shard-2": ("node-2", "node-3"), "shard-3": ("node-3", "node-1")}
# Of scripts/bench replication: the third node is a keeper and nothing else.
PAIR = {"shard-1": ("node-1", "node-2")}
# Log lines of actors/member, for a failover and for the removal of a replica.
TAKING_OVER, DROPPING = ": taking over", "dropping it from the in-sync set"


def three_copies(shards: int) -> dict[str, tuple[str, ...]]:
    """Every node has a copy of every shard, and the primaries are spread evenly."""
    return {f"shard-{i + 1}": NAMES[i % len(NAMES):] + NAMES[:i % len(NAMES)] for i in range(shards)}


THREE_COPIES = three_copies(len(NAMES))  # of the comparisons with three etcd members


class Member(Node):
    def __init__(self, cluster: "Cluster", name: str, host: str):
        super().__init__(cluster.folder / name, cluster.programs, name, host)
        self.cluster = cluster

    def topology(self) -> str:
        return self.cluster.file()

    def command(self) -> list[str]:
        return [*super().command(), *self.cluster.options]


class Cluster(Group):
    """A context: every node started, every replica in sync. `network`: the first three numbers of the nodes' addresses;
    `options`: of distrikvd."""

    member_type = Member

    def __init__(self, folder: Path, programs: Path, shards: dict[str, tuple[str, ...]], failover: str = "standard",
                 network: str | None = None, options: tuple[str, ...] = ()):
        self.folder, self.programs, self.shards, self.failover = folder, programs, shards, failover
        self.options = options
        self.nodes = {name: self.member_type(self, name, f"{network or own_network()}.{i + 1}") for i, name in enumerate(NAMES)}
        super().__init__(folder, list(self.nodes.values()))

    def file(self) -> str:
        keepers = ", ".join(f'"{name}"' for name in self.nodes)
        shards = "".join(f'[[shard]]\nname = "{shard}"\nprimary = "{primary}"\nreplicas = {json.dumps(replicas)}\n'
                         for shard, (primary, *replicas) in self.shards.items())
        return (f'[cluster]\nname = "bench"\nkeepers = [{keepers}]\nfailover = "{self.failover}"\n'
                + "".join(node.table() for node in self.nodes.values()) + shards)

    def start(self) -> None:
        super().start()
        self.wait_until_in_sync()

    def endpoints(self) -> str:
        return ",".join(node.endpoint for node in self.nodes.values())

    def shard(self, name: str) -> dict:
        """As the register has it, by whichever node answers first."""
        return next(shard for shard in self.topology()["shards"] if shard["name"] == name)

    def topology(self) -> dict:
        """The newest that a node knows."""
        known = []
        for node in self.nodes.values():
            try:
                known.append(json.loads(node.ask("/v1/topology")))
            except (OSError, http.client.HTTPException):
                pass  # it is down, or busy
        if not known:
            raise Failed("no node returned its topology")
        return max(known, key=lambda topology: topology["version"])

    def wait_until_in_sync(self) -> float:
        """Until every replica is. Returns how long that took."""
        begin = time.monotonic()
        if not poll(lambda: all(len(shard["in_sync"]) == len(shard["replicas"]) for shard in self.topology()["shards"]),
                    IN_SYNC_SECONDS, interval_s=0.02):
            raise Failed(f"a replica is not in sync after {IN_SYNC_SECONDS} s: {self.last_words()}")
        return time.monotonic() - begin

    def log_lines(self, phrase: str) -> list[str]:
        return [line for node in self.nodes.values()
                for line in (node.folder / "log").read_text(errors="replace").splitlines() if phrase in line]

    def last_words(self) -> str:
        return " || ".join(f"{name}: {node.last_words()}" for name, node in self.nodes.items())
