"""A node with data acts on nothing from another cluster, even if that cluster's topology file equals its own."""

import time

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

SHARDS = {"s1": ["a", "b"], "s2": ["b", "a"]}
KEYS = [f"k{number}" for number in range(8)]


class Strangers(SystemTest):
    def filled(self, value, keepers=("a",)):
        cluster = self.cluster(SHARDS, keepers)
        cluster.wait_healthy()
        for key in KEYS:
            self.succeeds(cluster.cli("set", key, value))
        return cluster

    def move_to(self, cluster: Cluster, node: str, host: str) -> None:
        """Restarts the cluster with an edited topology file."""
        cluster.kill(*cluster.running())
        file = cluster.topology_file
        file.write_text(file.read_text().replace(f'"{cluster.hosts[node]}"', f'"{host}"'))
        cluster.hosts[node] = host
        cluster.start(node)

    def assert_serves(self, cluster: Cluster, value: str) -> None:
        cluster.wait_healthy()
        self.assertEqual(self.succeeds(cluster.cli("scan")), "".join(f"{key}\t{value}\n" for key in KEYS))

    def take_over_b(self, first: Cluster, second: Cluster) -> None:
        """Node b of the second cluster hears the first cluster before its own."""
        first.kill("b")
        self.move_to(second, "b", first.hosts["b"])
        self.wait_for_line(second, "b", "belongs to another cluster")
        second.start("a")

    def test_a_node_with_data_does_not_join_a_changed_cluster_that_uses_its_address(self):
        first, second = self.filled("first"), self.filled("second")
        self.succeeds(first.cli("node", "zone", "a", "west"))
        first.join("c", "a")  # no keeper of the first cluster is as old as the second
        first.wait_ready("c")
        self.succeeds(first.cli("node", "keepers", "c"))
        self.succeeds(first.cli("shard", "remove-copy", "s1", "b", "--copies", "1"))
        self.take_over_b(first, second)
        self.assert_serves(second, "second")
        self.wait_for_match(second, "b", r"ignoring node \d+ at [\d.]+:7003: it belongs to another cluster")

        second.kill("a", "b")
        second.start("b", source=["--join", first.rpc("a")])
        self.assertEqual(second.processes["b"].wait(PATIENCE_S), 3)
        self.wait_for_line(second, "b", "belongs to another cluster, not to that of the --join nodes")
        self.assertEqual(sorted(path.name for path in second.data("b").glob("s*-*")), ["shard-s1", "shard-s2"])

    def test_a_node_without_keys_stays_in_a_cluster_that_was_moved_with_new_hosts(self) -> None:
        first, second = (self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"]) for _ in range(2))
        self.succeeds(first.cli("node", "zone", "a", "west"))
        first.kill("a", "b")
        second.kill("a", "b")
        second.hosts["b"] = first.hosts["b"]
        second.options = ["--new-hosts", f"b={first.hosts['b']}"]
        second.start("a", "b")
        second.wait_healthy()
        first.start("a")
        self.wait_for_line(second, "b", "belongs to another cluster")
        time.sleep(3)  # the node reviews its topology every second
        self.assertEqual(list(second.data("b").glob("split-*")), [])
        second.wait_healthy()

    def test_a_command_refuses_the_nodes_of_two_clusters(self):
        first, second = self.filled("first"), self.filled("second")
        folder = first.folder / "backup"
        for command in (["backup", str(folder)], ["del-all", "--everything"], ["status"]):
            done = first.cli(f"--node={second.rpc('b')}", *command, through=["a"])
            self.assertEqual(done.returncode, 3, done.stdout)
            self.assertIn("belong to different clusters", done.stderr)
        self.assertFalse(folder.exists())
        self.assert_serves(first, "first")
        self.assert_serves(second, "second")

    def test_a_secure_stranger_makes_a_shard_unavailable_and_the_credentials_stay_valid(self):
        first, second = self.cluster({"s1": ["b"]}, ["a"], secure=True), self.cluster({"s1": ["b"]}, ["b"], secure=True)
        first.kill("b")
        second.kill("b")
        second.hosts["b"] = first.hosts["b"]
        second.manage_credentials("issue", "--node", "b", "--host", first.hosts["b"])
        second.options = ["--new-hosts", f"b={first.hosts['b']}"]
        second.start("b")
        second.wait_ready("b")
        done = first.cli("get", "k", "--timeout=2")
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn("unavailable", done.stderr)
        with distrikv.Client([first.rpc("a")], 2, credentials=first.credentials) as client:
            self.assertRaises(distrikv.Unavailable, client.get, "k")

    def test_a_lease_is_unknown_to_a_cluster_with_the_same_history(self):
        clusters = [self.cluster({"s1": ["a"]}, ["a"]) for _ in range(2)]
        leases = [cluster.http("a", "POST", "/v1/leases?ttl=1h&key=lock").body.decode() for cluster in clusters]
        self.assertEqual([clusters[0].http("a", "POST", f"/v1/leases/{lease}").status for lease in leases], [204, 410])

    def test_replicas_ignore_the_epochs_and_frames_of_another_cluster(self):
        first, second = self.filled("first"), self.filled("second")
        self.succeeds(first.cli("import", "--new-versions", text="key,value\nraises,the epochs\n"))
        self.take_over_b(first, second)
        self.assert_serves(second, "second")

        # The first cluster's replica now follows the second cluster's publisher, and later its own again.
        second.kill("a", "b")
        first.start("b")
        first.wait_healthy()
        self.succeeds(first.cli("del", "raises"))
        self.assert_serves(first, "first")

    def test_no_request_reaches_another_cluster_that_has_replaced_its_keepers(self):
        first = self.cluster({"s1": ["b"]}, ["a"])
        self.assertEqual(first.http("a", "PUT", "/v1/kv/k?forward=true", b"first").status, 201)
        second = self.cluster({"s1": ["b"]}, ["a"])
        for keeper in ("b", "a", "b"):  # by keepers and versions alone, it could now be the first cluster
            self.succeeds(second.cli("node", "keepers", keeper))
        first.kill("b")
        second.kill("a", "b")
        second.hosts["b"] = first.hosts["b"]
        second.options = ["--new-hosts", f"b={first.hosts['b']}"]
        second.start("b")
        second.wait_ready("b")
        eventually(lambda: first.http("a", "GET", "/get?key=k").status == 503, "node a stops redirecting")
        self.assertGreaterEqual(first.http("a", "PUT", "/v1/kv/k?forward=true", b"v").status, 500)
        self.assertEqual(second.http("b", "GET", "/v1/kv/k").status, 404)
        self.assertIn(b"a node of another cluster answers", first.http("a", "GET", "/v1/cluster").body)

    def test_released_clusters_get_identities_when_they_are_upgraded(self):
        second = self.stored_cluster("1bbb26c/no-identity", SHARDS, ["a"])
        first = self.filled("first")
        self.succeeds(first.cli("node", "zone", "a", "west"))
        self.take_over_b(first, second)
        self.assert_serves(second, "second")
        founders = [second.data(node) / "founders" for node in ("a", "b")]
        eventually(lambda: all(file.exists() for file in founders), "both nodes have saved the identity")
        self.assertEqual(founders[0].read_text(), founders[1].read_text())

    def test_a_new_cluster_is_bootstrapped_at_an_address_that_another_still_calls(self):
        first = self.filled("first")
        first.kill("b")
        second = self.cluster(SHARDS, ["a"], start=False)
        second.start("a", "b")  # only so that there is something to restart
        self.move_to(second, "b", first.hosts["b"])
        second.kill("b")
        for node in ("a", "b"):
            second.wipe(node)
        second.init("a", "b")
        second.start("b")
        eventually(lambda: second.http("b", "GET", "/healthz").status == 200, "b runs")
        second.start("a")
        second.wait_healthy()
        self.assertEqual(self.succeeds(second.cli("scan")), "")
        self.assertNotEqual((first.data("a") / "founders").read_text(),
                            eventually((second.data("b") / "founders").read_text, "b has saved its identity"))

    def test_a_node_that_missed_the_replacement_of_all_keepers_still_belongs(self):
        cluster = self.filled("kept")
        cluster.join("c", "a")
        cluster.wait_ready("c")
        cluster.stop("b")
        self.succeeds(cluster.cli("node", "keepers", "c"))
        self.succeeds(cluster.cli("node", "move", "b", "--host", cluster.new_host("b")))
        cluster.start("b", source=["--join", cluster.rpc("c")])
        self.assert_serves(cluster, "kept")
