"""Commands that change the cluster, beside faults and beside each other."""

import socket
import subprocess

from nodes import PATIENCE_S, eventually
from system_test import RELEASES, SystemTest

PAIR = {"s1": ["a", "b"]}


class CommandsTest(SystemTest):
    def in_background(self, cluster, *arguments):
        process = self.enterContext(subprocess.Popen(cluster.command(*arguments), stdout=subprocess.PIPE,
                                                     stderr=subprocess.STDOUT, text=True))
        self.addCleanup(process.kill)
        return process

    def store(self, cluster):
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "key", "value"))

    def expect_stored(self, cluster, node):
        eventually(lambda: cluster.http(node, "GET", "/v1/kv/key").body == b"value", "the record is served")

    def wait_for_moves(self, cluster):
        eventually(lambda: cluster.http("a", "GET", "/v1/topology").json()["moves"], "slots are to move")

    def test_the_last_copy_is_not_removed(self):
        cluster = self.cluster(PAIR)
        self.store(cluster)
        self.succeeds(cluster.cli("rebalance", "--limit", "100"))
        cluster.kill("a")
        cluster.wipe("a")
        self.assertIn(cluster.http("c", "DELETE", "/v1/copies/s1/b?copies=1").status, (400, 503))
        self.expect_stored(cluster, "b")

    def test_a_dead_keeper_is_replaced_as_the_first_change_and_before_a_live_one(self):
        cluster = self.cluster(PAIR)
        self.store(cluster)
        eventually(lambda: cluster.http("a", "POST", "/v1/rebalance?dry-run=true").status == 200, "a has heard all")
        cluster.kill("c")
        cluster.join("d", "a")
        cluster.wait_ready("d")
        for method, target in ("DELETE", "/v1/nodes/a"), ("PUT", "/v1/keepers?nodes=d,b,c"):
            self.assertEqual(cluster.http("b", method, target).status, 400)
        self.succeeds(cluster.cli("node", "remove", "c"))
        cluster.kill("a")
        self.expect_stored(cluster, "b")

    def test_a_stopped_node_is_moved_as_the_first_change(self):
        cluster = self.cluster(PAIR)
        cluster.stop("b")
        self.succeeds(cluster.cli("node", "move", "b", "--host", cluster.new_host("b")))
        cluster.start("b", source=["--join", cluster.rpc("a")])
        cluster.wait_healthy()

    def test_the_only_keeper_recovers_from_a_move_to_an_unusable_address(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.store(cluster)
        wrong = cluster.new_host("other")
        self.enterContext(socket.create_server((wrong, 7003)))
        self.assertIn("only keeper", cluster.cli("node", "move", "a", "--host", wrong).stderr)
        cluster.stop("a")
        cluster.start("a", source=["--host", cluster.hosts["a"]])
        cluster.wait_ready("a")
        self.succeeds(cluster.cli("node", "move", "a", "--host", cluster.hosts["a"]))
        self.assertEqual(self.succeeds(cluster.cli("get", "key")), "value")

    def test_an_overtaken_command_fails(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        self.succeeds(cluster.cli("rebalance", "--pause"))
        removal = self.in_background(cluster, "shard", "remove", "s2")
        self.wait_for_moves(cluster)
        addition = self.in_background(cluster, "shard", "add", "s2", "a")
        self.assertIn("another command", removal.communicate(timeout=PATIENCE_S)[0])
        self.assertEqual(removal.returncode, 2)
        self.succeeds(cluster.cli("rebalance", "--resume"))
        self.assertEqual(addition.wait(PATIENCE_S), 0)
        self.assertEqual(len(cluster.http("a", "GET", "/v1/topology").json()["shards"]), 2)

    def test_a_command_continues_on_another_node(self):
        cluster = self.cluster({"s1": ["b"]}, ["a", "b", "c"])
        cluster.wait_healthy()
        self.succeeds(cluster.cli("rebalance", "--pause"))
        addition = self.in_background(cluster, "shard", "add", "s2", "b")
        self.wait_for_moves(cluster)
        cluster.freeze("a")  # the first of equal nodes is the one that was asked
        self.succeeds(cluster.cli("rebalance", "--resume", through=["b"]))
        self.assertEqual(addition.wait(PATIENCE_S), 0)

    def test_a_primary_of_the_previous_release_confirms_its_copy(self):
        cluster = self.cluster(PAIR, start=False)
        cluster.start("b", "c")
        current, cluster.programs = cluster.programs, self.release(RELEASES[-1])
        cluster.start("a")
        cluster.programs = current
        self.store(cluster)
        eventually(lambda: cluster.http("c", "DELETE", "/v1/copies/s1/b").status == 200, "the copy is removed")
        self.expect_stored(cluster, "a")
