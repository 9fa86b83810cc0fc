"""Slower cases of `distrikv recover`."""

import json
import subprocess

from nodes import eventually
from system_test import RELEASES
from test_recover import FIVE_NODES, RECORDS, THREE_COPIES, RecoverTest


class RecoverVariants(RecoverTest):
    def test_a_killed_run_continues(self):
        cluster = self.filled(self.cluster(FIVE_NODES))
        cluster.kill("b", "c")
        for progress in "rebuilding the keepers", "promoted", "removing c":
            with subprocess.Popen(cluster.command("recover", "--lost", "b,c", "--yes"), stdout=subprocess.DEVNULL,
                                  stderr=subprocess.PIPE, text=True) as run:
                self.assertTrue(any(progress in line for line in run.stderr), progress)
                if progress.startswith("rebuilding"):
                    eventually(lambda: any("rebuilding without" in cluster.log(node) for node in "ade"), "the rebuild begins")
                run.kill()
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_forces_nothing_after_an_ordinary_failover(self):
        cluster = self.filled(self.cluster(THREE_COPIES))
        cluster.kill("c")
        result = json.loads(self.succeeds(cluster.cli("recover", "--lost", "c", "--yes", "--json")))
        self.assertEqual(({shard["action"] for shard in result["shards"]}, result["done"]), ({"keep"}, True))
        self.assertFalse(any("forced" in cluster.log(node) for node in "abd"))
        self.assert_recovered(cluster, "abd")

    def test_survivors_that_have_restarted(self):
        cluster = self.filled(self.cluster(FIVE_NODES))
        cluster.kill(*"abcde")
        cluster.start(*"ade")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_continues_with_the_copy_that_was_in_sync(self):
        """Healing has moved the copy and the seat of a. Then only a and b return from a crash."""
        cluster = self.cluster({"s1": ["a", "b"]})
        cluster.join("d", "a")
        cluster.wait_ready("d")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("heal", "after", "1s"))
        cluster.kill("a")
        eventually(lambda: "a" not in (topology := self.topology(cluster, "b"))["keepers"] and topology["shards"][0]["in_sync"],
                   "healing has replaced a")
        self.succeeds(cluster.cli("set", "late", "write"))
        cluster.kill("b", "c", "d")
        cluster.start("a", "b")
        result = cluster.cli("recover", "--lost", "c,d", "--fewer-copies", "--yes")
        self.assertRegex(self.succeeds(result), r"s1 +b \(forced\) +none known")
        self.assertEqual(self.records(cluster), {"late": "write"})

    def test_a_shard_without_a_copy_is_left_to_the_operator(self):
        cluster = self.filled(self.cluster({"s1": ["d", "e"], "s2": ["d", "a"]}))
        cluster.kill("d", "e")
        result = json.loads(self.fails(cluster.cli("recover", "--lost", "d,e", "--yes", "--json"), 3, "s1 has no copy left").stdout)
        self.assertEqual([shard.get("obstacle") for shard in result["shards"]], ["no_copy", None])
        self.assertTrue(self.topology(cluster)["shards"][1]["in_sync"])
        for line in (line for step in result["next_steps"] for line in step["commands"]):
            self.succeeds(self.run_advice(cluster, line, "s1\n" if "promote" in line else "test\n"))
        cluster.wait_healthy()
        kept = self.records(cluster)
        self.assertTrue(0 < len(kept) < len(RECORDS) and kept.items() <= RECORDS.items(), kept)

    def test_a_stale_copy_is_shown_as_a_loss_and_a_returning_node_sets_its_writes_aside(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        cluster.kill("a")
        self.succeeds(cluster.cli("set", "late", "write", "--timeout", "30"))
        cluster.kill("b", "c")
        cluster.start("a")
        first = self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 3, "Add 2 nodes")
        self.assertRegex(first.stdout, r"s1 +a \(forced\) +unknown")
        self.succeeds(cluster.cli("set", "key0", "newer"))
        cluster.start("b", "c")
        [file] = eventually(lambda: list(cluster.data("b").glob("set-aside/*.writes")), "b sets its writes aside")
        saved = subprocess.check_output([cluster.programs / "distrikv", "export-set-aside", file], text=True)
        self.assertIn('"late"', saved)
        eventually(lambda: len(self.topology(cluster)["shards"][0]["in_sync"]) == 2, "b and c are replicas of a")
        self.assertEqual(self.records(cluster), RECORDS | {"key0": "newer"})

    def test_a_secure_cluster(self):
        cluster = self.filled(self.cluster(FIVE_NODES, secure=True))
        cluster.kill("b", "c")
        other = self.cluster({"s1": ["c"]}, ["c"], start=False, secure=True)
        other.manage_credentials("issue", "--node", "c", "--host", cluster.hosts["c"])
        cluster.launch("c", cluster.command_line("c", ["--topology", str(cluster.topology_file), "--node", "c", "--data",
                                                       str(cluster.data("c")), "--credentials", str(other.node_credentials("c"))]))
        self.wait_for_line(cluster, "c", "ready:", 2)
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes", through="ade"), 2, "c is not lost", "credentials")
        cluster.kill("c")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_a_secure_cluster_whose_survivors_have_restarted(self):
        cluster = self.filled(self.cluster(FIVE_NODES, secure=True))
        cluster.kill(*"abcde")
        cluster.start(*"ade")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes", credentials=cluster.node_credentials("a")))
        self.assert_recovered(cluster, "ade")

    def test_nodes_of_the_last_release(self):
        self.recover_nodes_of(RELEASES[-1])

    def test_nodes_of_the_last_release_without_recover(self):
        self.recover_nodes_of("5a38a0e")

    def recover_nodes_of(self, commit):
        cluster = self.cluster(THREE_COPIES, start=False)
        launcher, old = cluster.command_line, self.release(commit)
        cluster.command_line = lambda node, arguments: [str(old / "distrikvd"), *launcher(node, arguments)[1:]]
        cluster.start(*cluster.first_nodes)
        self.lose_two_keepers_of_four_nodes(self.filled(cluster))
