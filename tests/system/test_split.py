"""Nodes with empty folders form their cluster a second time. `status` reports that on both sides, until its advice is followed."""

import json
import shutil
import subprocess
from typing import Any

from nodes import Cluster, eventually
from system_test import SystemTest


def splits(cluster: Cluster, node: str) -> list[dict[str, Any]]:
    report = json.loads(cluster.cli("status", "--json", through=[node]).stdout)
    return [finding for finding in report["findings"] if finding["code"] == "cluster_split"]


class Split(SystemTest):
    def split(self) -> Cluster:
        """Node d has the key "old". Nodes a, b and c have the key "new", and their earlier folders are beside the new ones."""
        cluster: Cluster = self.cluster({"s": ["a", "b", "c"]})
        cluster.join("d", "a")
        cluster.wait_ready("d")
        self.succeeds(cluster.cli("set", "old", "1"))
        self.succeeds(cluster.cli("shard", "add-copy", "s", "d", "--wait", "--timeout=60"))
        cluster.wait_healthy()
        cluster.kill(*"abcd")
        for node in "abc":
            cluster.data(node).rename(cluster.data(node).with_name("earlier"))
            subprocess.run([cluster.programs / "distrikvd", "--data", cluster.data(node), "--init"], capture_output=True, check=False)
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "new", "2"))
        cluster.start("d")
        for node in "ad":
            eventually(lambda: cluster.http(node, "GET", "/healthz") and splits(cluster, node), f"status at {node} reports the split")
        return cluster

    def test_it_ends_when_the_nodes_have_their_earlier_folders(self) -> None:
        cluster = self.split()
        status = cluster.cli("status", through=["a"])
        self.assertNotIn("All is well", status.stdout)
        self.assertIn("the cluster has split", status.stdout)
        self.assertEqual([cluster.cli("status", *options, through=["a"]).returncode for options in ([], ["--json"], ["--wait"])], [1, 1, 0])
        eventually(lambda: b'code="cluster_split"} 1' in cluster.http("a", "GET", "/metrics").body, "a exports the condition")
        exported = self.succeeds(cluster.cli("export", through=["a"]))
        cluster.kill(*"abc")
        for node in "abc":
            cluster.wipe(node)
            shutil.move(cluster.data(node).with_name("earlier"), cluster.data(node))
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("import", text=exported))
        self.assertEqual(self.succeeds(cluster.cli("scan")), "new\t2\nold\t1\n")

    def test_it_ends_when_the_nodes_join_with_empty_folders(self) -> None:
        cluster = self.split()
        self.assertIn(f"--join {cluster.rpc('d')}", json.dumps(splits(cluster, "a")))
        self.assertIn(f"--join {cluster.rpc('d')}", json.dumps(splits(cluster, "d")))
        cluster.kill(*"abc")
        for node in "abc":
            cluster.wipe(node)
        cluster.start(*"abc", source=["--join", cluster.rpc("d")])
        eventually(lambda: "distrikv rebuild-keepers" in cluster.cli("status").stdout, "status advises the next step")
        self.succeeds(cluster.cli("rebuild-keepers", "--yes", "--timeout=60"))
        eventually(lambda: cluster.cli("scan").stdout == "old\t1\n", "the first cluster serves")
        self.assertEqual(splits(cluster, "a"), [])

    def test_it_ends_when_the_first_cluster_stops_and_begins_again_with_it(self) -> None:
        cluster = self.split()
        cluster.kill("d")
        cluster.wait_healthy()
        self.assertEqual(self.succeeds(cluster.cli("scan")), "new\t2\n")
        cluster.start("d")
        eventually(lambda: splits(cluster, "a"), "status reports the split again")
