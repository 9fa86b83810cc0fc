"""A node finds its cluster at the start, whatever its data folder and its options say."""

import shutil
import socket

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest


class NodeStart(SystemTest):
    def grown(self, *nodes: str) -> Cluster:
        """A cluster that began with node a alone and holds one key."""
        cluster: Cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/key", b"kept").status, 201)
        for node in nodes:
            cluster.join(node, "a")
        cluster.wait_ready(*nodes)
        return cluster

    def exit_code(self, cluster: Cluster, node: str) -> int:
        return cluster.processes[node].wait(PATIENCE_S)

    def wait_for_key(self, cluster: Cluster, node: str) -> None:
        eventually(lambda: cluster.http(node, "GET", "/v1/kv/key").body == b"kept", f"{node} serves the key")

    def test_a_wiped_first_node_rejoins_from_its_original_file(self) -> None:
        cluster = self.grown("b", "c")
        self.succeeds(cluster.cli("node", "keepers", "a", "b", "c"))
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "b"))
        cluster.wait_healthy()
        cluster.stop("a")
        cluster.wipe("a")
        cluster.start("a")
        self.wait_for_key(cluster, "a")
        cluster.wait_healthy()

        # While its cluster is down, an operator forms another. It has no keys, so it gives way when the cluster returns.
        cluster.stop("a")
        cluster.kill("b", "c")
        cluster.wipe("a")
        cluster.init("a")
        cluster.start("a")
        cluster.wait_ready("a")
        cluster.start("b", "c")
        self.wait_for_key(cluster, "a")
        cluster.wait_healthy()
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/key?read=replica").body, b"kept")
        self.assertTrue((cluster.data("a") / "split-1/shard-s1").is_dir())

    def test_a_second_cluster_with_keys_does_not_give_way_to_the_first(self) -> None:
        cluster = self.grown("b")
        self.succeeds(cluster.cli("node", "keepers", "b"))
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "b"))
        cluster.wait_healthy()
        cluster.stop("a")
        cluster.kill("b")
        cluster.wipe("a")
        cluster.init("a")
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/key", b"newer").status, 201)
        cluster.start("b")
        eventually(lambda: f"start it with --join {cluster.rpc('b')}" in cluster.log("a"), "a says how to join")
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/key").body, b"newer")
        self.wait_for_key(cluster, "b")
        self.assertIn("has split: a answers for another cluster", cluster.cli("status", through=["b"]).stdout)
        cluster.stop("a")
        cluster.wipe("a")
        cluster.start("a", source=["--join", cluster.rpc("b")])
        self.wait_for_key(cluster, "a")

    def test_a_second_cluster_keeps_a_replica_whose_keys_are_only_in_its_log(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["b", "a"]}, ["a"])
        cluster.join("c", "a")
        cluster.wait_ready("c")
        self.succeeds(cluster.cli("node", "keepers", "c"))
        cluster.kill("a", "b", "c")
        for node in "ab":
            cluster.wipe(node)
        cluster.init("a", "b")
        cluster.start("a", "b")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "key", "kept"))
        cluster.kill("a", "b")
        cluster.start("c")
        cluster.wait_ready("c")
        cluster.start("a")
        self.wait_for_line(cluster, "a", "This node has data of its own")
        self.wait_for_key(cluster, "a")

    def test_nodes_restart_from_the_last_change_that_they_voted_for(self) -> None:
        cluster = self.grown("b")
        self.succeeds(cluster.cli("node", "keepers", "b"))
        cluster.kill("a", "b")
        (cluster.data("a") / "topology").unlink(missing_ok=True)  # as if killed before it was saved
        cluster.start("b")
        eventually(lambda: cluster.http("b", "GET", "/healthz").status == 200, "b runs without a peer")
        cluster.start("a")
        self.wait_for_key(cluster, "a")

    def test_a_removed_node_exits_with_0_even_if_its_name_is_reused(self) -> None:
        cluster = self.grown("b")
        cluster.freeze("b")
        old_folder = shutil.copytree(cluster.data("b"), cluster.folder / "old")
        cluster.thaw("b")
        self.succeeds(cluster.cli("node", "remove", "b", through=["a"]))
        eventually(lambda: cluster.processes["b"].poll() is not None or not cluster.http("b", "GET", "/readyz"),
                   "b ends while /readyz is polled")
        self.assertEqual(self.exit_code(cluster, "b"), 0)
        cluster.start("b")
        self.assertEqual(self.exit_code(cluster, "b"), 0)

        self.succeeds(cluster.cli("node", "add", "b", "--host", cluster.hosts["b"]))
        cluster.wipe("b")
        old_folder.rename(cluster.data("b"))
        cluster.start("b")
        self.assertEqual(self.exit_code(cluster, "b"), 0)

    def test_a_copy_that_was_removed_while_its_node_was_down_is_deleted(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a", "b"]}, ["a"])
        cluster.stop("b")
        self.succeeds(cluster.cli("shard", "remove-copy", "s1", "b", "--copies", "1"))
        cluster.start("b", source=["--join", cluster.rpc("a")])
        eventually(lambda: not list(cluster.data("b").glob("*-s1")), "the files are deleted")

    def test_only_folders_of_removed_shards_are_deleted_at_a_start(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a", "b"], "s2": ["a", "b"]}, ["a"])
        cluster.stop("b")
        data = cluster.data("b")
        shutil.copytree(data / "shard-s1", data / "shard-s1-old")
        (data / "shard-notes").mkdir()
        self.succeeds(cluster.cli("shard", "remove", "s2"))
        cluster.start("b")
        eventually(lambda: not list(data.glob("*-s2")), "the files are deleted")
        cluster.stop("b")
        self.assertEqual(sorted(path.name for path in data.glob("shard-*")), ["shard-notes", "shard-s1", "shard-s1-old"])

    def test_a_copy_is_deleted_even_if_the_topology_cannot_be_saved(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a", "b"]}, ["a"])
        (cluster.data("b") / "topology.new").mkdir()  # makes the write fail, as a full disk does
        self.succeeds(cluster.cli("shard", "remove-copy", "s1", "b", "--copies", "1"))
        eventually(lambda: not list(cluster.data("b").glob("*-s1")), "the files are deleted")

    def test_join_uses_another_node_if_the_first_is_down(self) -> None:
        cluster = self.grown()
        cluster.new_host("down")
        cluster.join("b", "down", "a")
        self.wait_for_key(cluster, "b")

    def test_a_refused_join_changes_nothing(self) -> None:
        cluster = self.grown()
        cluster.data("files").mkdir(parents=True)
        (cluster.data("files") / "notes.txt").touch()
        other = self.cluster({"s1": ["foreign"]}, ["foreign"])
        other.kill("foreign")
        shutil.copytree(other.data("foreign"), cluster.data("foreign"))
        self.enterContext(socket.create_server((cluster.new_host("port"), 8080)))
        for node in ("files", "foreign", "port"):
            cluster.join(node, "a")
            self.assertEqual(self.exit_code(cluster, node), 3, node)
        self.assertEqual(len(cluster.http("a", "GET", "/v1/topology").json()["nodes"]), 1)

    def test_sigterm_ends_a_join_that_gets_no_answer(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
        silent = self.enterContext(socket.create_server((cluster.hosts["a"], 7001)))
        silent.settimeout(PATIENCE_S)
        cluster.join("b", "a")
        self.enterContext(silent.accept()[0])
        self.assertEqual(cluster.stop("b"), 0)
        self.assertFalse(cluster.data("b").exists())
