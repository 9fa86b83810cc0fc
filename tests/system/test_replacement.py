"""A cluster that replaces another repeats none of its versions, whatever the clocks."""

import subprocess

from nodes import PROGRAMS, Cluster
from system_test import RELEASES, SystemTest

ONE_NODE = {"s1": ["a"]}
FIRST_RAISED = 1_577_836_800_000_000
FAKED = ["env", "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]


class Replacement(SystemTest):
    def start(self, cluster: Cluster) -> None:
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)

    def replace(self, cluster: Cluster) -> None:
        cluster.kill(*cluster.first_nodes)
        for node in cluster.first_nodes:
            cluster.wipe(node)
        cluster.init(*cluster.first_nodes)
        self.start(cluster)

    def set_clocks(self, cluster: Cluster, **offsets: str) -> None:
        if subprocess.run([*FAKED, "true"], capture_output=True, check=False).stderr:
            self.skipTest("libfaketime is missing")
        cluster.launcher = lambda node: [*FAKED, f"FAKETIME={offsets[node]}"] if node in offsets else []

    def test_an_empty_store_refuses_the_versions_of_its_predecessor(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        old = cluster.http("a", "PUT", "/v1/kv/k", b"old").headers["ETag"]
        token = self.fencing_token(cluster)
        self.replace(cluster)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"new").status, 201)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"stale", {"If-Match": old}).status, 412)
        self.assertGreater(self.fencing_token(cluster), token)

        self.succeeds(cluster.cli("import", "--new-versions"))
        token = self.fencing_token(cluster)
        self.replace(cluster)
        self.assertGreater(self.fencing_token(cluster), token)

    def test_an_added_node_does_not_take_the_version_beyond_a_successor_s(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        before = cluster.http("a", "GET", "/v1/topology").json()["version"]
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.assertLess(cluster.http("a", "GET", "/v1/topology").json()["version"], before + 100)

    def test_founders_need_not_agree_on_the_time(self) -> None:
        cluster = self.cluster(start=False)
        self.set_clocks(cluster, a="-30y", b="+1y", c="+200y")
        self.start(cluster)
        cluster.wait_healthy()
        epochs = [shard["epoch"] for shard in cluster.http("a", "GET", "/v1/topology").json()["shards"]]
        self.assertTrue(all(FIRST_RAISED < epoch < 2**53 for epoch in epochs), epochs)

    def test_the_backup_of_a_cluster_that_began_with_a_fast_clock_is_restored(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        self.set_clocks(cluster, a="+400d")
        self.start(cluster)
        cluster.stop("a")
        self.set_clocks(cluster)
        self.start(cluster)
        self.succeeds(cluster.cli("set", "k", "v"))
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        first = self.fencing_token(cluster)
        self.replace(cluster)
        self.succeeds(cluster.cli("restore", str(cluster.folder / "backup"), "--yes"))
        restored = self.fencing_token(cluster)
        self.assertGreater(restored, first)
        self.succeeds(cluster.cli("import", "--new-versions"))
        self.assertGreater(self.fencing_token(cluster)[0], restored[0])

    def test_a_release_takes_part_in_the_founding_and_then_runs_the_cluster(self) -> None:
        released = self.release(RELEASES[-1])
        cluster = self.cluster(start=False)
        for node, cluster.programs in zip(cluster.first_nodes, [PROGRAMS, released, PROGRAMS], strict=True):
            cluster.start(node)
        cluster.wait_ready(*cluster.first_nodes)
        token = self.fencing_token(cluster)
        cluster.kill(*cluster.first_nodes)
        cluster.programs = released
        self.start(cluster)
        self.assertGreater(self.fencing_token(cluster), token)
