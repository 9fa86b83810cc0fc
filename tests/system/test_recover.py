"""`distrikv recover` on real nodes. tests/gateway/recovery/recover/recovery_plan_test.cpp has the choices of its plan."""

import json
import shlex
import subprocess

import msgpack
from nodes import PATIENCE_S, eventually
from system_test import SystemTest

THREE_COPIES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "d"], "s3": ["c", "d", "a"], "s4": ["d", "a", "b"]}
FIVE_NODES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "d"], "s3": ["c", "d", "e"], "s4": ["e", "a", "d"]}
RECORDS = {f"key{number}": f"value{number}" for number in range(40)}


def wait_for_saved_topology(cluster, node):
    """A node saves the topology about once a second. After a crash, it shows that one until it reaches the keepers."""
    version = cluster.http(node, "GET", "/v1/topology").json()["version"]
    eventually(lambda: msgpack.unpackb((cluster.data(node) / "topology").read_bytes(), raw=True)[1] >= version,
               f"{node} has saved the topology")


class RecoverTest(SystemTest):
    def filled(self, cluster):
        cluster.wait_healthy()
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in RECORDS.items())
        self.succeeds(cluster.cli("import", text=lines))
        cluster.wait_healthy()
        return cluster

    def records(self, cluster):
        lines = self.succeeds(cluster.cli("export", "--timeout", "30")).splitlines()
        return {record["key"]: record["value"] for record in map(json.loads, lines)}

    def topology(self, cluster, node="a"):
        return cluster.http(node, "GET", "/v1/topology").json()

    def fails(self, result, code, *phrases):
        self.assertEqual(result.returncode, code, result.stdout + result.stderr)
        for phrase in phrases:
            self.assertIn(phrase, result.stderr)
        return result

    def run_advice(self, cluster, line, text="test\n"):
        words = shlex.split(line)
        return subprocess.run([cluster.programs / words[0], *words[1:]], input=text, capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)

    def assert_recovered(self, cluster, nodes, copies=3):
        cluster.wait_healthy()
        topology = self.topology(cluster, nodes[0])
        self.assertEqual(sorted(node["name"] for node in topology["nodes"]), list(nodes))
        self.assertEqual(len(topology["keepers"]), 3)
        self.assertEqual({len(shard["in_sync"]) + 1 for shard in topology["shards"]}, {copies})
        self.assertEqual(self.records(cluster), RECORDS)

    def lose_all_but_a_stale_node(self, cluster, *commands):
        """Only b and c have run the commands."""
        cluster.kill("a")
        for words in commands:
            self.succeeds(cluster.cli(*words.split(), "--timeout", "30"))
        cluster.kill("b", "c")
        cluster.start("a")

    def restore_lost(self, cluster, *source):
        return json.loads(self.succeeds(cluster.cli("restore-lost", *map(str, source), "--yes", "--json")))

    def lose_two_keepers_of_four_nodes(self, cluster):
        token = self.fencing_token(cluster)
        cluster.kill("b", "c")
        first = self.fails(cluster.cli("recover", "--lost", "b,c", text="test\n"), 3, "Are b and c stopped for good?", "Add 1 node")
        self.assertRegex(first.stdout, r"s2 +d \(forced\) +none known +")
        self.assertEqual(first.stderr.count("to confirm"), 1)
        self.assertEqual(self.records(cluster), RECORDS)
        self.assertTrue(all(shard["in_sync"] for shard in self.topology(cluster)["shards"]))
        self.assertGreater(self.fencing_token(cluster), token)
        cluster.join("e", "a")
        cluster.wait_ready("e")
        self.succeeds(self.run_advice(cluster, first.stderr.splitlines()[-1]))
        self.assert_recovered(cluster, "ade")


class Recover(RecoverTest):
    def test_two_keepers_of_four_nodes_are_replaced_and_cannot_return(self):
        cluster = self.filled(self.cluster(THREE_COPIES))
        self.lose_two_keepers_of_four_nodes(cluster)
        self.assertIn("Nothing is left", self.succeeds(cluster.cli("recover", "--lost", "b,c")))
        self.succeeds(cluster.cli("set", "key0", "newer"))
        cluster.start("b", "c")  # together they are a majority of the old keepers
        eventually(lambda: cluster.running() == ["a", "d", "e"], "the lost nodes exit")
        self.assertEqual(self.records(cluster), RECORDS | {"key0": "newer"})
        saved = (self.succeeds(cluster.cli("export", "--data", str(cluster.data(node)))) for node in "bc")
        self.assertIn('"value0"', "".join(saved))
        cluster.wait_healthy()

    def test_a_later_run_admits_the_loss_and_the_backup_has_the_writes(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"], "s2": ["c", "b", "a"]}))
        backup = cluster.folder / "backup"
        self.lose_all_but_a_stale_node(cluster, "set late write", f"backup {backup}", "set key0 lost", "set key1 lost", f"backup {backup}")
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 3, "Add 2 nodes", "Writes: unknown", "restore-lost --from BACKUP")
        for node in "de":
            cluster.join(node, "a")
        cluster.wait_ready("d", "e")
        self.assertNotIn("none", self.succeeds(cluster.cli("recover", "--lost", "b,c", "--dry-run")))
        last = json.loads(self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes", "--json")))
        self.assertEqual([last[f"{what}_at_risk"] for what in ("writes", "users", "settings")], ["unknown", "no", "unknown"])
        self.assertEqual([shard["may_lose_writes"] for shard in last["shards"]], [True, True])
        for words in "set key1 newer", "del key2", f"backup {backup}":
            self.succeeds(cluster.cli(*words.split()))
        self.fails(cluster.cli("restore-lost", "--from", str(backup)), 2, "not confirmed", "and kept: key1", "an earlier restore-lost")
        for point, codes in (1, ["wrong_point"]), (2, []), (3, ["wrong_point"]):
            preview = self.restore_lost(cluster, "--from", backup, "--point", point, "--dry-run")
            self.assertEqual([warning["code"] for warning in preview["warnings"]], codes)
        result = self.restore_lost(cluster, "--from", backup)
        self.assertEqual([result[name] for name in ("missing", "differing", "restored", "kept")], [1, 1, 2, 1])
        expected = RECORDS | {"late": "write", "key0": "lost", "key1": "newer"}
        del expected["key2"]
        self.assertEqual(self.records(cluster), expected)
        self.assertEqual(self.restore_lost(cluster, "--from", backup)["restored"], 0)

    def test_changes_nothing_unless_exactly_the_named_nodes_are_gone_and_it_is_confirmed(self):
        cluster = self.filled(self.cluster(FIVE_NODES))
        self.fails(cluster.cli("recover", "--lost", "x", "--yes"), 2, 'there is no node "x"')
        self.fails(cluster.cli("recover", "--lost", "b,", "--yes"), 2, "not a node's name")
        cluster.kill("b")
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 2, "c is not lost: it answers", "Nothing was changed")
        cluster.freeze("c")
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 2, "c is not lost", "frozen")
        cluster.kill("c")
        self.fails(cluster.cli("recover", "--lost", "b", "--yes"), 3, "c does not answer")
        self.fails(cluster.cli("recover", "--lost", "b,c"), 2, "not confirmed", "--yes")
        plan = json.loads(self.succeeds(cluster.cli("recover", "--lost", "b", "--lost", "c", "--dry-run", "--json")))
        self.assertEqual((plan["rebuilds_keepers"], plan["keepers"], plan["removes"], plan["done"]),
                         (True, ["a", "d", "e"], ["b", "c"], False))
        self.assertEqual([shard["action"] for shard in plan["shards"]], ["force", "force", "force", "elect"])
        self.assertFalse(any("rebuilding" in cluster.log(node) or "forced" in cluster.log(node) for node in "ade"))
