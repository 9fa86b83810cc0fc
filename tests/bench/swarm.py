"""All nodes of a topology file, on this machine."""

import json
import tomllib
from pathlib import Path

from servers import Failed, Group, Node, own_network, poll, run

READY_SECONDS = 600
IN_SYNC_SECONDS = 120


def new_topology(programs: Path, shards: int, replicas: int) -> str:
    """A topology file in which every primary and every replica has its own node."""
    return run([str(programs / "distrikv"), "topology", "new", "--shards", str(shards), "--replicas", str(replicas),
                "--base", f"{own_network()}.1"])


class ListedNode(Node):
    def __init__(self, folder: Path, programs: Path, name: str, host: str, file: str):
        super().__init__(folder, programs, name, host)
        self.file = file

    def topology(self) -> str:
        return self.file


class Swarm(Group):
    """`file` is the text of the nodes' topology file."""

    def __init__(self, folder: Path, programs: Path, file: str):
        self.nodes = [ListedNode(folder / node["name"], programs, node["name"], node["host"], file)
                      for node in tomllib.loads(file)["node"]]
        super().__init__(folder, self.nodes, READY_SECONDS)

    def shards(self) -> list[dict]:
        return json.loads(self.nodes[0].ask("/v1/topology"))["shards"]

    def wait_until_in_sync(self) -> None:
        if not poll(lambda: all(shard["in_sync"] for shard in self.shards()), IN_SYNC_SECONDS):
            raise Failed(f"a replica is not in sync after {IN_SYNC_SECONDS} s")
