"""Records move between shards: what watches see, and what happens when a disk is too small."""

import json
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

# Runs the rest of the command line with a private disk of 48 MiB at the folder that follows.
SMALL_DISK = ["unshare", "--mount", "sh", "-c", 'mount -n -t tmpfs -o size=48m none "$0" && exec "$@"']


class Moves(SystemTest):
    def put(self, cluster: Cluster, keys: list[str], value: str = "v") -> None:
        records = "".join(json.dumps({"key": key, "value": value}) + "\n" for key in keys)
        self.succeeds(cluster.cli("import", "-", text=records))

    def expect_puts(self, events: Iterator[dict[str, str]], keys: list[str]) -> None:
        self.assertCountEqual([json.loads(next(events)["data"]).get("key") for _ in keys], keys)

    def test_only_a_watch_that_missed_a_removed_shard_gets_a_gap(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.put(cluster, ["first"])  # raises the epochs, which would end older resume tokens
        current = self.watch(cluster)
        token = next(current)["id"]
        keys = [f"k{i}" for i in range(40)]
        for command in (["add", "s2", "a"], ["remove", "s2"]):
            self.succeeds(cluster.cli("shard", *command))
            self.put(cluster, keys)
            self.expect_puts(current, keys)
        gap = next(json.loads(event["data"]) for event in self.watch(cluster, token) if event["event"] == "gap")
        self.assertEqual(gap["reason"], "too_old")
        self.assertIn("a shard was removed", gap["message"])

    def test_a_shard_without_slots_blocks_no_watch(self) -> None:
        cluster = self.cluster({"s1": ["a"]})
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "b"))
        self.put(cluster, ["first"])
        cluster.kill("c")
        adding = self.enterContext(subprocess.Popen(cluster.command("shard", "add", "s2", "c", "--fewer-copies")))
        self.addCleanup(adding.kill)
        eventually(lambda: b'"s2"' in cluster.http("a", "GET", "/v1/topology").body, "s2 is added")
        events = self.watch(cluster)
        token = next(events)["id"]
        cluster.start("c")
        self.assertEqual(adding.wait(2 * PATIENCE_S), 0)
        keys = [f"k{i}" for i in range(40)]
        self.put(cluster, keys)
        self.expect_puts(events, keys)
        resumed = self.watch(cluster, token)
        self.assertEqual(next(resumed)["event"], "open")
        self.expect_puts(resumed, keys)

    def test_a_move_pauses_before_the_disk_of_the_primary_is_full(self) -> None:
        self.move_to_small_disk("c", "b")

    def test_a_move_pauses_before_the_disk_of_a_replica_is_full(self) -> None:
        self.move_to_small_disk("b", "c")

    def test_a_new_replica_pauses_before_its_disk_is_full_and_resumes_after_deletes(self) -> None:
        cluster, disk = self.cluster_with_small_disk()
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "c"))
        eventually(lambda: "shard remove-copy s1 c" in cluster.cli("status").stdout, "the replica pauses")
        self.assertGreater(shutil.disk_usage(disk).free, 3 << 20, "the reserve is a 16th of the disk")
        self.put(cluster, ["other"])
        self.succeeds(cluster.cli("del-all", "k"))
        cluster.wait_for_successors("c")
        self.assertEqual(cluster.http("c", "GET", "/v1/kv/other?read=replica").body, b"v")

    def cluster_with_small_disk(self) -> tuple[Cluster, pathlib.Path]:
        """Shard s1 holds 30 MB. Node c has 12 MiB free on the returned disk."""
        cluster = self.cluster({"s1": ["a"]}, start=False)
        if subprocess.run([*SMALL_DISK, cluster.folder, "true"], check=False).returncode != 0:
            self.skipTest("this user may not mount a file system")
        cluster.start("a", "b")
        cluster.launcher = lambda node: [*SMALL_DISK, str(cluster.data(node).parent)]
        cluster.start("c")
        cluster.wait_ready("a", "b", "c")
        disk = pathlib.Path(f"/proc/{cluster.processes['c'].pid}/root{cluster.data('c').parent}")
        (disk / "ballast").write_bytes(bytes(36 << 20))
        for i in range(300):
            self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/k{i}", bytes(100_000)).status, 201)
        return cluster, disk

    def move_to_small_disk(self, *members: str) -> None:
        cluster, disk = self.cluster_with_small_disk()
        adding = self.enterContext(subprocess.Popen(cluster.command("shard", "add", "s2", *members)))
        self.addCleanup(adding.kill)
        eventually(lambda: "the disk of node c is nearly full" in cluster.cli("status").stdout, "the move pauses")
        self.assertGreater(shutil.disk_usage(disk).free, 3 << 20, "the reserve is a 16th of the disk")
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "300")
        (disk / "ballast").unlink()
        self.assertEqual(adding.wait(2 * PATIENCE_S), 0)
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "300")
