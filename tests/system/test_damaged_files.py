"""Damage in the log and in the small files of a stopped node."""

import json
import os
import pathlib

from nodes import Cluster, eventually
from system_test import RELEASES, SystemTest

ONE_NODE = {"s1": ["a"]}
SMALL_LIMITS = ["--memtable", "1MiB", "--memtable-log", "2MiB", "--log-segment", "1MiB"]


def flip(path: pathlib.Path, offset: int) -> None:
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)


class DamageTest(SystemTest):
    def start(self, cluster: Cluster, *nodes: str) -> None:
        cluster.start(*nodes)
        cluster.wait_ready(*nodes)

    def started(self, shards: dict[str, list[str]], keeper: str, options: list[str]) -> Cluster:
        cluster = self.cluster(shards, [keeper], start=False)
        cluster.options = options
        self.start(cluster, *cluster.first_nodes)
        cluster.wait_healthy()
        return cluster

    def store(self, cluster: Cluster, records: dict[str, str]) -> None:
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items())
        self.succeeds(cluster.cli("import", text=lines))

    def exported(self, cluster: Cluster) -> dict[str, str]:
        return {one["key"]: one["value"] for one in map(json.loads, self.succeeds(cluster.cli("export")).splitlines())}

    def push_into_store(self, cluster: Cluster, node: str) -> dict[str, str]:
        """Writes until everything that was written before is checkpointed."""
        filler = {"filler": "f" * 600_000}
        wanted = cluster.metric(node, "distrikv_checkpoints_total") + 3

        def is_checkpointed() -> bool:
            self.store(cluster, filler)
            return cluster.metric(node, "distrikv_checkpoints_total") >= wanted
        eventually(is_checkpointed, "checkpoints")
        return filler

    def segments(self, cluster: Cluster, node: str) -> list[pathlib.Path]:
        return sorted(cluster.data(node).glob("shard-s1/log-*"))


class Log(DamageTest):
    def test_a_lagging_replica_gets_a_snapshot_when_old_log_is_damaged(self) -> None:
        cluster = self.started({"s1": ["a", "b"]}, "a", SMALL_LIMITS)
        cluster.stop("b")
        records = {"missed": "needle" * 10}
        self.store(cluster, records)
        records |= self.push_into_store(cluster, "a")
        cluster.stop("a")
        first = self.segments(cluster, "a")[0]
        flip(first, first.read_bytes().index(b"needle"))
        self.assertIn("- harmless: log-", self.succeeds(cluster.cli("check", str(cluster.data("a")))))
        self.start(cluster, "a", "b")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("verify"))
        self.assertEqual(self.exported(cluster), records)
        self.assert_logged_times(cluster, "a", "No data is lost", 1)

    def test_a_damaged_last_write_is_not_taken_for_a_torn_one(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        self.store(cluster, {"key": "needle"})
        cluster.stop("a")
        last = self.segments(cluster, "a")[-1]
        flip(last, last.read_bytes().index(b"needle"))
        damaged = last.read_bytes()
        self.assertEqual(cluster.cli("check", str(cluster.data("a"))).returncode, 1)
        cluster.start("a")
        eventually(lambda: "is unreadable" in cluster.log("a"), "the node reports the damage")
        self.assertNotEqual(cluster.cli("get", "key", "--timeout", "1").returncode, 1)
        cluster.stop("a")
        self.assertEqual(last.read_bytes(), damaged)

    def test_a_replica_repairs_a_truncated_log(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, ["c"])
        cluster.wait_healthy()
        self.store(cluster, {"key": "needle"})
        for node in "ab":
            cluster.processes[node].terminate()
        for node in "ab":
            cluster.processes[node].wait()
        last = self.segments(cluster, "a")[-1]
        os.truncate(last, last.read_bytes().index(b"needle"))
        self.start(cluster, "a", "b")
        cluster.wait_healthy()
        self.wait_for_line(cluster, "a", "the file is truncated")
        self.assertEqual(self.exported(cluster), {"key": "needle"})
        self.succeeds(cluster.cli("verify"))

    def test_a_release_runs_on_the_folder_in_between(self) -> None:
        release = self.release(RELEASES[-1])
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        cluster.options = SMALL_LIMITS
        self.upgrade_from(RELEASES[-1], cluster)
        self.succeeds(cluster.cli("node", "zone", "a", "one"))
        ours, records = cluster.programs, {}
        for number, programs in enumerate([release, ours, release, ours]):
            cluster.stop("a")
            cluster.programs = programs
            self.start(cluster, "a")
            records[f"key-{number}"] = "v" * 400_000
            self.store(cluster, records)
        self.assertEqual(self.exported(cluster), records)
        self.assertNotIn("damaged", cluster.log("a"))


class SmallFiles(DamageTest):
    def test_are_repaired_at_the_next_start(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        self.succeeds(cluster.cli("node", "zone", "a", "one"))
        self.succeeds(cluster.cli("set", "key", "value", "--ttl", "1h"))
        names = ["node.json", "topology", "shard-s1/incarnation", "shard-s1/clock"]
        for damage in (lambda path: flip(path, -13), lambda path: path.write_bytes(b"")):
            cluster.stop("a")
            for name in [*names, "keeper/keeper-a", "shard-s1/seal"]:
                damage(cluster.data("a") / name)
            self.assertIn("No data is lost", self.succeeds(cluster.cli("check", str(cluster.data("a")))))
            (cluster.data("a") / "starts").write_text("8\n")
            self.start(cluster, "a")
            self.assertEqual(self.exported(cluster), {"key": "value"})
        cluster.stop("a")
        self.assertIn("All is well", self.succeeds(cluster.cli("check", str(cluster.data("a")))))
        for name in names:
            self.assert_logged_times(cluster, "a", f"{name} was damaged", 2)

    def test_a_copy_that_cannot_be_opened_still_saves_its_clock(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        self.store(cluster, {"key": "value"})
        cluster.stop("a")
        store, clock = cluster.data("a") / "shard-s1/store/data.mdb", cluster.data("a") / "shard-s1/clock"
        store.write_bytes(b"x" * store.stat().st_size)
        saved = clock.read_bytes()
        cluster.start("a")
        eventually(lambda: "damaged" in cluster.cli("status").stdout, "status reports the damage")
        cluster.stop("a")
        self.assertNotEqual(clock.read_bytes(), saved)
