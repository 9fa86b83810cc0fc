"""Real nodes on ext4 volumes whose devices fail reads and writes, for a moment or for good."""

import contextlib
import json
import time

import sickness
from named_machines import isolate
from nodes import PATIENCE_S, eventually, request
from system_test import SystemTest

OUTAGE_S = 4
STORED = {f"key-{n:03}": f"value-{n:03}" + "." * 200 for n in range(300)}


def store_of(cluster, node):
    return cluster.data(node) / "shard-s/store/data.mdb"


def last_segment(cluster, node):
    return max(cluster.data(node).glob("shard-s/log-*"))


class DiskErrors(SystemTest):
    def setUp(self):
        if reason := sickness.absence():
            self.skipTest(reason)
        isolate()

    def filled(self, nodes):
        """Returns a cluster whose stores hold STORED, and its disks."""
        cluster = self.cluster({"s": list(nodes)}, list(nodes), start=False)
        disks = {}
        for node in nodes:
            (cluster.folder / node).mkdir()
            disks[node] = self.enterContext(contextlib.closing(sickness.Disk(cluster.folder / node, 512 << 20)))
        self.addCleanup(cluster.close)  # before the disks
        cluster.start(*nodes)
        cluster.wait_healthy()
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in STORED.items())
        self.succeeds(cluster.cli("import", "-", "--timeout", str(PATIENCE_S), text=lines))
        self.succeeds(cluster.cli("compact", "--timeout", str(PATIENCE_S)))
        return cluster, disks

    def put(self, cluster, key, value):
        eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", value).status < 300, f"{key} is written")

    def assert_whole(self, cluster, rebuilt=()):
        eventually(lambda: [node for node in cluster.hosts if (cluster.data(node) / "repairs").exists()] == list(rebuilt),
                   f"exactly {rebuilt} are rebuilt")
        cluster.wait_healthy()
        self.assertEqual(cluster.running(), list(cluster.hosts))
        lines = self.succeeds(cluster.cli("export", "key-", "--timeout", str(PATIENCE_S))).splitlines()
        self.assertEqual({record["key"]: record["value"] for record in map(json.loads, lines)}, STORED)
        self.succeeds(cluster.cli("verify", "--timeout", str(PATIENCE_S)))

    def test_the_cluster_recovers_after_all_disks_have_failed(self):
        cluster, disks = self.filled("abc")

        def meets_error(node):
            with contextlib.suppress(TimeoutError):
                scan = request(f"{cluster.hosts[node]}:8080", "GET", "/v1/kv?prefix=key-&read=replica", timeout_s=0.5)
                self.assertNotEqual(scan.status, 500)
            return "the disk cannot read" in cluster.log(node)

        with contextlib.ExitStack() as faults:
            for node, disk in disks.items():
                faults.enter_context(disk.unreadable(cluster.processes[node].pid))
            for node in disks:
                eventually(lambda: meets_error(node), f"{node} meets a read error")
            time.sleep(OUTAGE_S)

            def reports_error() -> bool:
                status = cluster.cli("status").stdout
                self.assertNotIn("--force", status)
                return "the disk cannot read" in status
            eventually(reports_error, "status names the disk")
        self.assert_whole(cluster)

        with contextlib.ExitStack() as faults:
            for node, disk in disks.items():
                faults.enter_context(disk.unwritable(last_segment(cluster, node), *cluster.data(node).glob("keeper/*")))
            self.assertGreaterEqual(cluster.http("a", "PUT", "/v1/kv/during", b"1").status, 500)
            time.sleep(OUTAGE_S)
        self.put(cluster, "after", b"1")
        self.assert_whole(cluster)

    def test_bad_sectors_are_repaired_in_every_file(self):
        cluster, disks = self.filled("abc")
        self.put(cluster, "last", b"only in the log")
        cluster.kill(*"abc")
        disks["a"].break_sector(last_segment(cluster, "a"), b"only in the log")
        disks["b"].break_sector(store_of(cluster, "b"), b"value-150")
        small = [cluster.data("c") / name for name in (
            "node.json", "founders.copy", "starts", "lock", "keeper/keeper-a", "shard-s/incarnation", "shard-s/clock", "shard-s/store/lock.mdb")]
        for path in small:
            disks["c"].break_sector(path)
        cluster.options = ["--scrub-interval", "1s"]
        cluster.start(*"abc")
        self.assert_whole(cluster, rebuilt="ab")
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/last").body, b"only in the log")
        for path in small:
            self.assertTrue(path.read_bytes(), path)

    def test_unreadable_folders_are_rebuilt(self):
        cluster, disks = self.filled("abc")
        cluster.kill(*"abc")
        for node, name in ("a", "shard-s"), ("b", "shard-s/store"), ("c", "keeper"):
            disks[node].break_folder(cluster.data(node) / name)
        cluster.start(*"abc")
        self.assert_whole(cluster, rebuilt="ab")

    def test_files_that_are_unreadable_with_their_copies_are_replaced(self):
        cluster, disks = self.filled("abc")
        cluster.kill(*"abc")
        broken = [("a", "shard-s/incarnation*"), ("b", "node.json*"), ("b", "founders*"), ("c", "keeper/*"), ("c", "shard-s/clock*")]
        for node, pattern in broken:
            for path in cluster.data(node).glob(pattern):
                disks[node].break_sector(path)
        cluster.start(*"abc")
        self.assert_whole(cluster, rebuilt="a")
        for node, pattern in broken:
            eventually(lambda: len([path.read_bytes() for path in cluster.data(node).glob(pattern)]) == 2, f"{node} has {pattern} again")

    def test_the_only_copy_and_keeper_stay_in_place_while_they_are_unreadable(self):
        cluster, disks = self.filled("a")
        cluster.kill("a")
        names = sorted(cluster.data("a").iterdir())
        for path in *cluster.data("a").glob("shard-s/incarnation*"), *cluster.data("a").glob("keeper/*"):
            disks["a"].break_sector(path)
        cluster.start("a")
        self.wait_for_line(cluster, "a", "keeper: stopped voting")
        self.wait_for_line(cluster, "a", "the disk cannot read")
        self.assertEqual(sorted(cluster.data("a").iterdir()), names)

    def test_salvage_reads_past_a_bad_sector_of_the_log(self):
        cluster, disks = self.filled("a")
        for n in range(9):
            self.put(cluster, f"logged-{n}", b"x" * 5000)
        cluster.kill("a")
        disks["a"].break_sector(last_segment(cluster, "a"), b"logged-4")
        self.succeeds(cluster.cli("salvage", str(cluster.data("a"))))
        cluster.start("a")
        cluster.wait_ready("a")
        for n in 0, 2, 5, 8:
            self.assertEqual(cluster.http("a", "GET", f"/v1/kv/logged-{n}").status, 200)


class UnknownBytes(SystemTest):
    def crashed(self):
        cluster = self.cluster({"s": ["a"]}, ["a"])
        for n in range(20):
            cluster.http("a", "PUT", f"/v1/kv/key-{n}", b"value")
        cluster.kill("a")
        return cluster

    def test_a_garbled_last_sector_is_reported(self):
        cluster = self.crashed()
        with open(last_segment(cluster, "a"), "r+b") as log:
            log.seek(log.read().index(b"key-19") // 512 * 512)
            log.write(b"?" * 512)
        cluster.start("a")
        eventually(lambda: "ends with invalid data" in cluster.log("a"), "the node warns")

    def test_another_format_of_lmdb_is_not_salvaged(self):
        cluster = self.crashed()
        store = store_of(cluster, "a")
        newer = store.read_bytes().replace(b"\xde\xc0\xef\xbe\x01", b"\xde\xc0\xef\xbe\x03")
        store.write_bytes(newer)
        for command in "check", "salvage":
            result = cluster.cli(command, str(cluster.data("a")))
            self.assertNotEqual(result.returncode, 0)
            self.assertIn("This is not damage", result.stdout + result.stderr)
            self.assertNotIn("distrikv salvage", result.stdout)
        cluster.start("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 1)
        self.assertEqual(store.read_bytes(), newer)
