"""A rollback undoes the join, move or removal of a node. The nodes end up in one cluster, and no write is deleted."""

import pathlib
import re
import tempfile

from named_machines import NamedMachines, isolate
from nodes import Cluster, eventually
from test_rollbacks import RollbackTest


class ForgottenNodes(RollbackTest):
    def check_forgotten_node(self, leave, come_back, wins):
        """`wins`: the rolled-back node has the higher topology version."""
        cluster = self.cluster({"s": ["a"]}, "a")
        self.succeeds(cluster.cli("heal", "off"))
        self.snapshot(cluster)
        if not wins:
            self.overtake(cluster, "a")
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.succeeds(cluster.cli("shard", "add", "t", "b", "--timeout", "1m"))
        keys = self.keys_of_shard(cluster, "t", self.write_to_all_copies(cluster, "first/", 30))
        leave(cluster, "b")
        cluster.kill("a")
        self.restore_snapshot(cluster, "a")
        cluster.wait_ready("a")
        if wins:
            self.overtake(cluster, "a")
        come_back(cluster, "b")
        if wins:
            self.assertEqual(keys - self.keys_kept(cluster, "b", "t"), set())
        else:  # b's topology wins if it reaches a before a has skipped past its version
            eventually(lambda: keys <= self.keys_reported(cluster) or all(cluster.cli("get", key, through=["a"]).returncode == 0 for key in keys),
                       "the keys are reported or readable")
        cluster.kill("b")
        cluster.start("b")
        cluster.wait_ready("b")
        self.assertEqual([node["name"] for node in cluster.http("a", "GET", "/v1/topology").json()["nodes"]], ["a", "b"])
        if wins:  # keys_kept() has deleted the folder, so no problem is left
            eventually(lambda: "2 of 2 nodes" in cluster.cli("status", through=["a"]).stdout, "the cluster is healthy")

    def test_a_forgotten_node_joins_again_when_it_starts(self):
        self.check_forgotten_node(Cluster.kill, Cluster.start, wins=True)

    def test_a_forgotten_node_joins_again_while_it_runs(self):
        self.check_forgotten_node(Cluster.freeze, Cluster.thaw, wins=True)

    def test_a_forgotten_node_with_a_higher_version_starts(self):
        self.check_forgotten_node(Cluster.kill, Cluster.start, wins=False)

    def test_a_forgotten_node_with_a_higher_version_keeps_running(self):
        self.check_forgotten_node(lambda *_: None, lambda *_: None, wins=False)

    def test_a_first_node_that_is_rolled_back_is_no_second_cluster(self):
        cluster = self.cluster({"s": ["a"]}, "a")
        self.write(cluster, "common/", 1)
        self.snapshot(cluster)
        keys = self.keys_of_shard(cluster, "t", self.add_keepers(cluster, "d"))
        self.roll_back_beside(cluster, "d")
        self.expect_reported(cluster, keys)
        self.assertNotIn("empty its data folder", cluster.log("a"))

    def add_keepers(self, cluster, keepers):
        """Those that are new get a shard t."""
        new = [node for node in keepers if node not in "abc"]
        for node in new:
            cluster.join(node, "a")
            cluster.wait_ready(node)
        self.succeeds(cluster.cli("shard", "add", "t", *new, "--fewer-copies", "--timeout", "1m"))
        self.succeeds(cluster.cli("node", "keepers", *keepers, "--timeout", "1m"))
        return self.write_to_all_copies(cluster, "first/", 30)

    def roll_back_beside(self, cluster, running):
        """The other nodes return to the layout of the file, and their topology wins."""
        version = self.version_at(cluster, "a")
        rolled_back = sorted(set(cluster.running()) - set(running))
        for node in running:
            cluster.freeze(node)
        cluster.kill(*rolled_back)
        self.restore_snapshot(cluster, rolled_back)
        self.restart_until_above(cluster, rolled_back, version + 100)  # the running nodes will drop their replicas
        for node in running:
            cluster.thaw(node)

    def check_forgotten_keepers(self, keepers, running):
        cluster = self.three_nodes()
        self.snapshot(cluster)
        keys = self.keys_of_shard(cluster, "t", self.add_keepers(cluster, keepers))
        self.roll_back_beside(cluster, running)
        for node in set(keepers) - set("abc"):
            self.wait_for_line(cluster, node, "It is kept in")
        self.expect_reported(cluster, keys)

    def test_forgotten_nodes_with_a_majority_of_the_seats_join_again(self):
        self.check_forgotten_keepers("ade", running="de")

    def test_forgotten_nodes_with_all_seats_join_again(self):
        self.check_forgotten_keepers("def", running="def")

    def test_a_keeper_of_both_histories_follows_the_newer_one(self):
        self.check_forgotten_keepers("cde", running="cde")

    def test_a_node_whose_move_was_rolled_back_names_the_command(self):
        isolate()
        cluster = NamedMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), {"s": list("abc")}, "abc", named=False)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.snapshot(cluster)
        cluster.stop("c")
        cluster.plug({"c": 13})
        self.succeeds(cluster.cli("node", "move", "c", "--host", cluster.hosts["c"]))
        cluster.start("c", source=["--join", cluster.rpc("a")])
        cluster.wait_healthy()
        keys = self.write_to_all_copies(cluster, "first/", 5)
        self.roll_back_beside(cluster, "c")
        keys |= self.write(cluster, "second/", 5)
        eventually(lambda: "c" not in cluster.running(), "c exits")
        self.succeeds(cluster.cli(*re.search(r"rolled back.*distrikv (node move .*)", cluster.log("c"))[1].split()))
        cluster.start("c")
        self.expect_kept(cluster, keys)

    def test_removed_nodes_with_a_majority_of_their_old_seats_exit(self):
        cluster = self.three_nodes()
        keys = self.add_keepers(cluster, "ade")
        self.snapshot(cluster)
        for node in "de":
            self.succeeds(cluster.cli("node", "remove", node, "--timeout", "1m"))
        eventually(lambda: sorted(cluster.running()) == list("abc"), "the removed nodes exit")
        for node in "abc":
            cluster.stop(node)
        self.restore_snapshot(cluster, "de")
        cluster.wait_ready(*"de")
        cluster.start(*"abc")
        eventually(lambda: sorted(cluster.running()) == list("abc"), "they exit again")
        cluster.wait_healthy()
        self.assertEqual(keys - self.keys_in(cluster.cli("export")), set())
