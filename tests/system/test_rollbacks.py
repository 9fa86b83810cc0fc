"""Machines are rolled back to older folders. No acknowledged write is deleted, and `status` says what to do."""

import json
import pathlib
import re
import shutil

from chart_machines import is_in_shard
from nodes import Cluster, eventually
from system_test import SystemTest

SMALL_LOGS = ["--memtable", "1MiB", "--log-segment", "1MiB", "--log-retain", "0"]


class RollbackTest(SystemTest):
    def three_nodes(self, options=()):
        cluster = self.cluster({"s": list("abc")}, "abc", start=False)
        cluster.options = list(options)
        cluster.start(*"abc")
        cluster.wait_healthy()
        return cluster

    def write(self, cluster, prefix, count, value="v"):
        keys = {f"{prefix}{number}" for number in range(count)}
        for key in sorted(keys):
            eventually(lambda key=key: cluster.cli("set", key, value).returncode == 0, f"{key} is written")
        return keys

    def write_to_all_copies(self, cluster, prefix, count, value="v"):
        keys = self.write(cluster, prefix, count, value)
        cluster.wait_healthy()  # a slow replica may have left the in-sync set
        self.write(cluster, "unneeded/", 1)  # its frame tells the replicas that the others are committed
        return keys

    def snapshot(self, cluster):
        nodes = cluster.running()
        cluster.kill(*nodes)
        for node in nodes:
            shutil.copytree(cluster.data(node), cluster.data(node).with_name("snapshot"))
        cluster.start(*nodes)
        cluster.wait_healthy()

    def roll_back(self, cluster, nodes):
        """The other nodes stay down."""
        cluster.kill(*cluster.running())
        self.restore_snapshot(cluster, nodes)

    def restore_snapshot(self, cluster, nodes):
        for node in nodes:
            cluster.wipe(node)
            shutil.copytree(cluster.data(node).with_name("snapshot"), cluster.data(node))
        cluster.start(*nodes)

    def keys_in(self, result):
        return {json.loads(line)["key"] for line in self.succeeds(result).splitlines()}

    def keys_kept(self, cluster, node, shard):
        """Those of a removed copy. Its folder is a problem until it is deleted."""
        kept = cluster.data(node) / f"kept-{shard}-1"
        eventually(lambda: f"distrikv export --data {kept}" in cluster.cli("status").stdout, f"status names {kept}")
        findings = json.loads(cluster.cli("status", "--json").stdout)["findings"]
        self.assertEqual([one["code"] for one in findings if str(kept) in json.dumps(one)], ["writes_set_aside"])
        keys = self.keys_in(cluster.cli("export", "--data", str(kept)))
        shutil.rmtree(kept)
        eventually(lambda: str(kept) not in cluster.cli("status").stdout, "the problem ends")
        return keys

    def keys_reported(self, cluster):
        """Those in the files and folders that node a's `status` reports as problems."""
        commands = re.findall(r"^!.*distrikv (export.*)$", cluster.cli("status", through=["a"]).stdout, re.MULTILINE)
        return {key for command in commands for key in self.keys_in(cluster.cli(*command.split()))}

    def expect_reported(self, cluster, keys):
        eventually(lambda: keys <= self.keys_reported(cluster), "status reports all keys as a problem")

    def keys_of_shard(self, cluster, name, keys):
        shard = next(shard for shard in cluster.http("a", "GET", "/v1/topology").json()["shards"] if shard["name"] == name)
        owned = {key for key in keys if is_in_shard(key, shard)}
        self.assertTrue(owned)
        return owned

    def overtake(self, cluster, node):
        """Its history gets the higher topology version, and so wins."""
        self.succeeds(cluster.cli("import", "--new-versions", "--timeout", "30", through=[node]))

    def version_at(self, cluster, node):
        return json.loads(cluster.http(node, "GET", "/v1/topology").body)["version"]

    def restart_until_above(self, cluster, nodes, version):
        """Each start skips some versions. Unlike a command, it leaves the layout as it is."""
        def is_above_after_restart():
            cluster.kill(*nodes)
            cluster.start(*nodes)
            cluster.wait_ready(*nodes)
            return self.version_at(cluster, "a") > version

        cluster.wait_ready(*nodes)
        eventually(lambda: self.version_at(cluster, "a") > version or is_above_after_restart(), "their topology is the newer one")

    def follow_advice(self, cluster):
        """Returns the files of writes that were set aside."""
        def look():
            report = cluster.cli("status").stdout
            self.assertNotIn("All is well", report)
            if advice := re.search(r"distrikv (promote s --to \S+ --force)", report):
                cluster.cli(*advice[1].split(), "--yes")
            return re.findall(r"distrikv export-set-aside (\S+)", report)

        eventually(lambda: any("comparing all replicas" in cluster.log(node) for node in "abc"), "a replica finds the conflict")
        eventually(look, "status names the writes that were set aside")
        cluster.wait_ready(*"abc")
        return [pathlib.Path(file) for file in set(look())]

    def expect_kept(self, cluster, keys):
        files = self.follow_advice(cluster)
        found = self.keys_in(cluster.cli("export"))
        for file in files:
            found |= self.keys_in(cluster.cli("export-set-aside", str(file)))
        self.assertEqual(keys - found, set())
        self.succeeds(cluster.cli("verify"))


class Rollbacks(RollbackTest):
    def test_both_sides_keep_their_writes(self):
        cluster = self.three_nodes()
        self.snapshot(cluster)
        keys = self.write_to_all_copies(cluster, "first/", 5)
        self.roll_back(cluster, "ab")
        keys |= self.write(cluster, "second/", 10)
        cluster.start("c")
        self.expect_kept(cluster, keys)

    def test_a_trimmed_log_does_not_make_the_other_side_look_behind(self):
        cluster = self.three_nodes(SMALL_LOGS)
        self.snapshot(cluster)
        self.overtake(cluster, "c")
        cluster.wait_healthy()
        eventually(lambda: cluster.cli("failover", "s", "--to", "c").returncode == 0, "c leads")
        keys = self.write_to_all_copies(cluster, "first/", 50, "v" * 100_000)
        self.roll_back(cluster, "ab")
        keys |= self.write(cluster, "second/", 5)
        cluster.start("c")
        self.expect_kept(cluster, keys)

    def test_versions_do_not_repeat_after_all_nodes_were_rolled_back(self):
        cluster = self.cluster({"s": ["a"]}, "a")
        self.snapshot(cluster)
        versions = set()
        for _ in range(5):
            self.roll_back(cluster, "a")
            cluster.wait_ready("a")
            versions.add(cluster.http("a", "PUT", "/v1/kv/k", b"v").headers["ETag"])
        self.assertGreater(len(versions), 2, "one in a thousand is the same by chance")

    def forget_a_copy(self, cluster):
        """Returns the keys that only node d has. It stays down."""
        cluster.join("d", "a")
        cluster.wait_ready("d")
        self.snapshot(cluster)
        self.succeeds(cluster.cli("shard", "add-copy", "s", "d"))
        cluster.wait_healthy()
        keys = self.write_to_all_copies(cluster, "first/", 5)
        self.roll_back(cluster, "abc")
        cluster.wait_ready(*"abc")
        self.overtake(cluster, "a")
        return keys

    def test_a_copy_that_the_rolled_back_topology_does_not_know_is_kept(self):
        cluster = self.three_nodes()
        keys = self.forget_a_copy(cluster)
        cluster.start("d")
        self.assertEqual(keys - self.keys_kept(cluster, "d", "s"), set())

    def test_a_kept_copy_becomes_a_problem_once_its_marker_can_be_written(self):
        cluster = self.three_nodes()
        keys = self.forget_a_copy(cluster)
        (cluster.data("d") / "shard-s/diverged.new").mkdir()  # in the way of the temporary file
        cluster.start("d")
        self.wait_for_line(cluster, "d", "It is kept in")
        self.assertFalse((cluster.data("d") / "kept-s-1/diverged").exists())
        (cluster.data("d") / "kept-s-1/diverged.new").rmdir()
        self.expect_reported(cluster, keys)

    def test_a_copy_is_kept_if_the_other_history_has_removed_its_shard(self):
        cluster = self.cluster({"s": ["a"], "t": ["b"]}, "a")
        self.succeeds(cluster.cli("heal", "after", "1h"))  # the first change needs every node
        self.snapshot(cluster)
        self.overtake(cluster, "b")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("shard", "remove", "s", "--timeout", "1m"))
        self.wait_for_line(cluster, "a", "deleted the removed copy")
        cluster.stop("b")
        self.roll_back(cluster, "a")
        cluster.wait_ready("a")
        tag = next(tag for tag in range(100) if cluster.cli("set", f"{{{tag}}}", "v", "--timeout", "1").returncode == 0)
        keys = self.write(cluster, f"{{{tag}}}/", 5)
        cluster.start("b")
        kept = self.keys_kept(cluster, "a", "s")
        self.assertEqual(keys - kept, set())

    def test_a_migration_that_the_rolled_back_topology_lacks_empties_no_replica(self):
        cluster = self.cluster({"s": ["a", "b"]}, "c")
        self.succeeds(cluster.cli("heal", "off"))
        keys = self.write_to_all_copies(cluster, "first/", 30)
        self.snapshot(cluster)
        self.succeeds(cluster.cli("shard", "add", "t", "c", "--fewer-copies", "--timeout", "1m"))
        self.write_to_all_copies(cluster, "unneeded/", 10)
        version = self.version_at(cluster, "a")
        self.roll_back(cluster, "c")

        def raise_version():  # so that c's topology wins. The command itself fails, because s is down
            cluster.cli("import", "--new-versions", "--timeout", "2", text="")
            return self.version_at(cluster, "c") > version

        cluster.wait_ready("c")
        eventually(raise_version, "the version is raised")
        cluster.start("a")
        self.restore_snapshot(cluster, "b")
        self.expect_reported(cluster, keys)

    def test_a_rolled_back_replica_saves_the_keys_that_have_migrated(self):
        cluster = self.cluster({"s": ["a", "b"]}, "c")
        keys = self.write_to_all_copies(cluster, "first/", 30)
        self.snapshot(cluster)
        self.succeeds(cluster.cli("min-in-sync", "2"))  # b is in sync during the migration
        self.succeeds(cluster.cli("shard", "add", "t", "b", "c", "--timeout", "1m"))
        cluster.kill("b")
        self.restore_snapshot(cluster, "b")
        self.expect_reported(cluster, keys)

    def test_a_removed_shard_is_kept_if_its_destination_was_rolled_back(self):
        cluster = self.cluster({"s": ["a"], "t": ["a"]}, "b")
        keys = self.write_to_all_copies(cluster, "first/", 30)
        self.snapshot(cluster)
        self.succeeds(cluster.cli("shard", "remove", "t", "--timeout", "1m"))
        self.roll_back(cluster, "a")
        cluster.start("b")
        kept = self.keys_kept(cluster, "a", "t")
        cluster.wait_ready("a")
        self.assertEqual(keys - self.keys_in(cluster.cli("export")) - kept, set())

    def test_a_new_shard_is_kept_if_the_topology_returns_to_the_file(self):
        cluster = self.cluster({"s": ["a"], "t": ["b"]}, "a")
        self.snapshot(cluster)
        self.succeeds(cluster.cli("shard", "add", "u", "b", "--timeout", "1m"))
        keys = self.keys_of_shard(cluster, "u", self.write_to_all_copies(cluster, "first/", 30))
        version = self.version_at(cluster, "a")
        cluster.stop("b")
        self.roll_back(cluster, "a")
        self.restart_until_above(cluster, "a", version)
        cluster.start("b")
        self.assertEqual(keys - self.keys_kept(cluster, "b", "u"), set())

    def check_reused_shard_id(self, leave, come_back):
        cluster = self.cluster({"s": ["a"]}, "a")
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.snapshot(cluster)
        self.succeeds(cluster.cli("shard", "add", "first", "b", "--timeout", "1m"))
        keys = self.keys_of_shard(cluster, "first", self.write_to_all_copies(cluster, "first/", 30))
        leave(cluster, "b")
        cluster.kill("a")
        self.restore_snapshot(cluster, "a")
        cluster.wait_ready("a")
        self.overtake(cluster, "a")
        self.succeeds(cluster.cli("shard", "add", "second", "a", "--timeout", "1m", through=["a"]))
        come_back(cluster, "b")
        eventually(lambda: not (cluster.data("b") / "shard-first").exists(), "b ends its copy")
        self.expect_reported(cluster, keys)

    def test_a_starting_node_keeps_a_shard_whose_id_the_other_history_has_reused(self):
        self.check_reused_shard_id(Cluster.kill, Cluster.start)

    def test_a_running_node_keeps_a_shard_whose_id_the_other_history_has_reused(self):
        self.check_reused_shard_id(Cluster.freeze, Cluster.thaw)
