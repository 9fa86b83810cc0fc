"""Nodes wait if their volumes are missing or are copies, and keep the writes that a shard abandons."""

import json
import pathlib
import re
import shutil
import subprocess

from nodes import PATIENCE_S, eventually
from system_test import SystemTest

KEYS = {f"key-{number}": f"value-{number}" for number in range(100)}
REBUILD = "distrikv rebuild-keepers"


class StaleNodes(SystemTest):
    def listed(self, start=True, **options):
        """Three nodes with the options of the Helm chart."""
        cluster = self.cluster({"s": list("abc")}, "a", start=False, **options)
        cluster.command_line = lambda node, _: [
            cluster.programs / "distrikvd", "--data", cluster.data(node), "--host", cluster.hosts[node],
            "--listen", cluster.hosts[node], "--initial-hosts", ",".join(cluster.hosts.values()), *cluster.options,
            *(["--credentials", cluster.node_credentials(node)] if cluster.credentials else [])]
        if start:
            cluster.start(*"abc")
            cluster.wait_healthy()
        return cluster

    def write_keys(self, cluster):
        batch = json.dumps({"operations": [{"op": "put", "key": key, "value": value} for key, value in KEYS.items()]})
        eventually(lambda: cluster.cli("batch", text=batch).returncode == 0, "the keys are written")

    def expect_keys(self, cluster):
        cluster.wait_healthy()
        self.assertEqual(self.records(cluster.cli("export", "key-")), KEYS)

    def records(self, result):
        return {record["key"]: record.get("value") for record in map(json.loads, self.succeeds(result).splitlines())}

    def status_with(self, cluster, text):
        def look():
            status = cluster.cli("status", "--timeout", "2")
            return status if text in status.stdout + status.stderr else None

        return eventually(look, f"status says {text!r}")

    def unmount(self, cluster, nodes):
        cluster.kill(*cluster.running())
        for node in nodes:
            cluster.data(node).rename(cluster.data(node).with_name("volume"))
        cluster.start(*"abc")

    def mount(self, cluster, nodes):
        cluster.kill(*nodes)
        for node in nodes:
            cluster.wipe(node)
            cluster.data(node).with_name("volume").rename(cluster.data(node))
        cluster.start(*nodes)

    def with_only_a_stale_volume(self, raises_epochs=False, **options):
        cluster = self.listed(**options)
        cluster.stop("c")
        if raises_epochs:
            self.succeeds(cluster.cli("import", "--new-versions", "--timeout", "30", text="key,value\nk,v\n"))
        self.write_keys(cluster)
        self.unmount(cluster, "ab")
        self.assertEqual(self.status_with(cluster, REBUILD).returncode, 3)
        return cluster

    def export_set_aside(self, cluster, *arguments):
        return subprocess.run([cluster.programs / "distrikv", "export-set-aside", *arguments], capture_output=True, text=True, check=False)

    def files_set_aside(self, cluster, count, winner):
        """Follows the advice of status, which depends on the order in which the nodes meet."""
        def look():
            report = cluster.cli("status").stdout
            if REBUILD in report:
                cluster.cli("rebuild-keepers", "--yes", credentials=cluster.credentials and cluster.node_credentials(winner))
            for shard in re.findall(r"shard (\S+) is unavailable until you promote", report):
                cluster.cli("promote", shard, "--to", "node-" + cluster.hosts[winner].replace(".", "-"), "--force", "--yes")
            files = re.findall(r"distrikv export-set-aside (\S+)", report)
            return len(files) == count and list(map(pathlib.Path, files))

        return eventually(look, "status names the files")

    def copy_of(self, original):
        clone = self.listed(start=False)
        original.kill(*"abc")
        for node in "abc":
            shutil.copytree(original.data(node), clone.data(node))
        original.start(*"abc")
        original.wait_healthy()
        return clone

    def test_shards_wait_for_missing_volumes_even_after_a_restart(self):
        cluster = self.with_only_a_stale_volume()
        cluster.kill(*"abc")
        cluster.start(*"abc")
        self.status_with(cluster, REBUILD)
        self.assertEqual(cluster.cli("get", "key-1", "--timeout", "2").returncode, 3)
        self.assertIn("not confirmed", cluster.cli("rebuild-keepers", text="no\n").stderr)
        self.mount(cluster, "ab")
        self.expect_keys(cluster)
        self.assertEqual(cluster.cli("rebuild-keepers", "--yes").returncode, 2)

    def test_volumes_that_return_after_a_rebuild_have_their_writes_set_aside(self):
        cluster = self.with_only_a_stale_volume(secure=True)
        self.succeeds(cluster.cli("rebuild-keepers", text="cluster\n", credentials=cluster.node_credentials("c")))
        cluster.wait_healthy()
        self.assertEqual(cluster.cli("get", "key-1").returncode, 1)
        cluster.kill("c")
        self.mount(cluster, "ab")
        cluster.start("c")
        files = self.files_set_aside(cluster, 6, winner="c")
        cluster.wait_ready(*"abc")
        for file in files:
            self.succeeds(cluster.cli("import", text=self.succeeds(self.export_set_aside(cluster, file))))
            file.unlink()
        self.expect_keys(cluster)

    def test_volumes_that_return_with_raised_epochs_have_their_writes_set_aside(self):
        cluster = self.with_only_a_stale_volume(raises_epochs=True)
        self.succeeds(cluster.cli("rebuild-keepers", "--yes"))
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "since", "1"))
        self.mount(cluster, "ab")
        exported = {}
        for file in self.files_set_aside(cluster, 6, winner="c"):
            exported |= self.records(self.export_set_aside(cluster, file))
        self.assertEqual(exported, KEYS | {"k": "v"})
        self.assertEqual(self.succeeds(cluster.cli("get", "since")).strip(), "1")

    def test_fencing_tokens_rise_after_a_rebuild_from_a_stale_volume(self) -> None:
        cluster = self.listed()
        cluster.stop("c")
        self.succeeds(cluster.cli("import", "--new-versions", "--timeout", "30", text="key,value\nk,v\n"))
        token = self.fencing_token(cluster)
        self.unmount(cluster, "ab")
        self.status_with(cluster, REBUILD)
        self.succeeds(cluster.cli("rebuild-keepers", "--yes"))
        self.assertGreater(self.fencing_token(cluster), token)

    def test_the_writes_that_a_forced_promotion_abandons_are_exported(self):
        cluster = self.cluster({"s": ["a", "b"]}, ["c"])
        cluster.stop("b")
        self.write_keys(cluster)
        self.succeeds(cluster.cli("del", "key-0"))
        self.assertLess(cluster.http("a", "PUT", "/v1/kv/key-1?ttl=1h", b"last", {"Content-Type": "text/csv"}).status, 300)
        self.succeeds(cluster.cli("set", "leader", "me", "--lease", self.succeeds(cluster.cli("lease", "create", "1h")).strip()))
        token = self.fencing_token(cluster)
        cluster.kill("a")
        cluster.start("b")
        eventually(lambda: cluster.cli("promote", "s", "--to", "b", "--force", "--yes").returncode == 0, "b is promoted")
        cluster.start("a")
        [file] = self.files_set_aside(cluster, 1, winner="b")
        self.assertGreater(self.fencing_token(cluster), token)
        exported = self.export_set_aside(cluster, file)
        self.assertIn("skipped 1 keys that belong to a lease: leader", exported.stderr)
        self.assertEqual(self.records(exported), {key: value for key, value in KEYS.items() if key != "key-0"} | {"key-1": "last"})
        self.assertRegex(exported.stdout, r'"last".*"ttl_ms":\d+,"content_type":"text/csv","ttl_from_ms":\d+')
        self.assertEqual(self.records(self.export_set_aside(cluster, file, "--deleted")), {"key-0": None, "fence": None})
        file.write_bytes(file.read_bytes()[:-1])
        damaged = self.export_set_aside(cluster, file)
        self.assertEqual((damaged.returncode, cluster.cli("import", text=damaged.stdout).returncode), (1, 2))

    def test_a_clone_waits_for_new_hosts_and_keeps_them_without_the_option(self):
        original = self.listed()
        self.write_keys(original)
        clone = self.copy_of(original)
        clone.start(*"abc")
        self.status_with(clone, "use --new-hosts")
        self.assertEqual(clone.cli("del-all", "key-", "--timeout", "2").returncode, 3)
        new_hosts = ",".join(f"node-{original.hosts[node].replace('.', '-')}={clone.hosts[node]}" for node in "abc")
        for clone.options in ["--new-hosts", new_hosts], []:
            clone.kill(*"abc")
            clone.start(*"abc")
            self.expect_keys(clone)
        self.succeeds(clone.cli("del-all", "key-"))
        self.assertEqual(self.records(clone.cli("export")), {})
        self.expect_keys(original)

    def test_a_copy_with_the_options_of_its_running_original_exits(self):
        cluster = self.cluster({"s": ["a"]}, ["a"])
        cluster.freeze("a")
        copy = shutil.copytree(cluster.data("a"), cluster.folder / "copy")
        cluster.thaw("a")
        twin = subprocess.run([cluster.programs / "distrikvd", "--data", copy, "--topology", cluster.topology_file,
                               "--listen", cluster.new_host("twin")], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(twin.returncode, 3)
        self.assertIn("is already running at", twin.stderr)

    def test_a_copy_whose_new_hosts_leave_out_a_node_exits(self):
        original = self.listed()
        clone = self.copy_of(original)
        clone.options = ["--new-hosts", f"node-{original.hosts['a'].replace('.', '-')}={clone.hosts['a']}"]
        twin = subprocess.run(clone.command_line("a", None), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(twin.returncode, 3, twin.stderr)
        self.assertIn("is already running at", twin.stderr)

    def test_a_node_at_a_new_host_continues_once_its_move_is_registered(self):
        cluster = self.listed(secure=True)
        cluster.stop("c")
        cluster.new_host("c")
        cluster.start("c")
        advice = eventually(lambda: re.search(r"distrikv (node move \S+ --host [\d.]*\d)",
                                              cluster.cli("status", "--timeout", "2", through="c").stderr), "status names the move")
        self.succeeds(cluster.cli(*advice[1].split(), through="ab"))
        cluster.wait_healthy()

    def test_nodes_that_expect_a_cluster_form_none(self):
        for make in self.listed, self.cluster:
            cluster = make()
            self.write_keys(cluster)
            cluster.options = ["--existing-cluster"]
            self.unmount(cluster, "abc")
            cluster.init(*"abc")
            self.assertEqual(self.status_with(cluster, "--existing-cluster forbids").returncode, 3)
            self.assertEqual(cluster.cli("set", "key-1", "other", "--timeout", "2").returncode, 3)
            self.mount(cluster, "abc")
            self.expect_keys(cluster)
            cluster.kill(*"abc")
