"""All nodes of a topology file, on this machine."""

import json
import time
import tomllib
from contextlib import ExitStack
from pathlib import Path

from servers import Failed, Node, own_network, run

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


class Swarm:
    """A context: all nodes are started at once, and are ready inside it. `file` is the text of their topology file."""

    def __init__(self, folder: Path, programs: Path, file: str):
        self.nodes = [ListedNode(folder / node["name"], programs, node["name"], node["host"], file)
                      for node in tomllib.loads(file)["node"]]
        self.folder = folder
        self.ready_seconds = 0.0

    def __enter__(self) -> "Swarm":
        with ExitStack() as on_failure:
            on_failure.push(self)
            for node in self.nodes:
                node.folder.mkdir(parents=True)
            begin = time.monotonic()
            for node in self.nodes:
                node.launch()
            for node in self.nodes:
                node.wait_until_ready(READY_SECONDS)
            self.ready_seconds = time.monotonic() - begin
            on_failure.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        """Kills the nodes, since their data is deleted and a graceful stop would wait for handovers."""
        for node in self.nodes:
            if node.process is not None:
                node.kill()
        for node in self.nodes:
            node.__exit__()

    def shards(self) -> list[dict]:
        return json.loads(self.nodes[0].ask("/v1/topology"))["shards"]

    def wait_until_in_sync(self) -> None:
        end = time.monotonic() + IN_SYNC_SECONDS
        while not all(shard["in_sync"] for shard in self.shards()):
            if time.monotonic() > end:
                raise Failed(f"a replica is not in sync after {IN_SYNC_SECONDS} s")
            time.sleep(0.05)

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes)
