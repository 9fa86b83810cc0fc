"""The base class of tests that roll a cluster from the last release to this one, and back."""

import pathlib
from collections.abc import Iterator
from typing import Any

from nodes import PATIENCE_S, PROGRAMS, Cluster
from released_data import ReleasedDataTest
from system_test import RELEASES


class RollingTest(ReleasedDataTest):
    """cluster.cli() runs the released program, except where a test changes cluster.programs."""

    def setUp(self) -> None:
        self.released: pathlib.Path = self.release(RELEASES[-1])

    def start_released(self, cluster: Cluster) -> Cluster:
        cluster.programs = self.released
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        return cluster

    def roll_forth_and_back(self, cluster: Cluster) -> Iterator[str]:
        """Yields a name for each step, once the cluster is healthy again."""
        for way, programs in ("forth", PROGRAMS), ("back", self.released):
            for node in cluster.first_nodes:
                self.assertEqual(cluster.stop(node), 0)
                cluster.programs = programs
                cluster.start(node)
                for cluster.programs in PROGRAMS, self.released:
                    cluster.wait_healthy()
                yield f"{way}-{node}"

    def run_cli(self, cluster: Cluster, *arguments: str) -> str:
        return str(self.succeeds(cluster.cli("--timeout=60", *arguments)))

    def released_client(self, cluster: Cluster) -> Any:
        package = self.released_package(RELEASES[-1])
        return self.enterContext(package.Client(list(map(cluster.rpc, cluster.first_nodes)), timeout=PATIENCE_S))
