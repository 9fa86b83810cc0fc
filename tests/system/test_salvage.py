"""`distrikv salvage`, and the restore that fills what it reports as lost."""

import json
import os
import pathlib
import shutil
import subprocess
import time
from typing import Any

import test_damaged_files
from nodes import Cluster, eventually
from test_damaged_files import ONE_NODE, SMALL_LIMITS, flip

NO_OLD_LOG = [*SMALL_LIMITS, "--log-retain", "0"]
RECORDS = {f"it's/{number:04}": f"value-{number:04}" for number in range(2000)}
PAGE = 4096


def contents(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Salvage(test_damaged_files.DamageTest):
    def filled(self, shards: dict[str, list[str]], options: list[str]) -> tuple[Cluster, dict[str, str]]:
        """Its records are in the store and in a backup."""
        cluster = self.started(shards, "a", options)
        self.store(cluster, RECORDS)
        self.succeeds(cluster.cli("set", "typed", "{}", "--content-type", "application/json", "--ttl", "1h"))
        records = RECORDS | {"typed": "{}"}
        for node in shards["s1"]:
            records |= self.push_into_store(cluster, node)
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        return cluster, records

    def damage_value(self, cluster: Cluster, node: str, value: bytes) -> None:
        """Also in free pages, which look the same."""
        path = cluster.data(node) / "shard-s1/store/data.mdb"
        self.assertIn(value, path.read_bytes())
        path.write_bytes(path.read_bytes().replace(value, value.upper()))

    def salvage(self, cluster: Cluster, *options: str, node: str = "a") -> dict[str, Any]:
        before = contents(cluster.data(node) / "shard-s1")
        report = json.loads(self.succeeds(cluster.cli("salvage", str(cluster.data(node)), "--json", *options)))["shards"][0]
        self.assertEqual(contents(pathlib.Path(report["originals"])), before)
        self.assertIn("All is well", self.succeeds(cluster.cli("check", str(cluster.data(node)))))
        return dict(report)

    def paste(self, cluster: Cluster, line: str) -> None:
        line = line.replace("BACKUP_DIR", str(cluster.folder / "backup")) + f" --yes --node {cluster.rpc('a')}"
        path = f"{cluster.programs}:{os.environ['PATH']}"
        self.succeeds(subprocess.run(["bash", "-c", line], env=os.environ | {"PATH": path}, capture_output=True, text=True,
                                     timeout=120, check=False))

    def expect_whole(self, cluster: Cluster, records: dict[str, str]) -> None:
        self.assertEqual(self.exported(cluster), records)
        self.succeeds(cluster.cli("compact"))
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        other = self.started(ONE_NODE, "a", [])
        self.succeeds(other.cli("restore", str(cluster.folder / "backup")))
        self.assertEqual(self.exported(other), records)

    def test_a_lone_replica_is_salvaged_and_filled_without_undoing_newer_writes(self) -> None:
        cluster, records = self.filled(ONE_NODE, NO_OLD_LOG)
        self.succeeds(cluster.cli("del", "it's/0507"))
        del records["it's/0507"]
        records["it's/0501"] = "newer"
        self.store(cluster, {"it's/0501": "newer"})
        token = next(self.watch(cluster))["id"]
        cluster.stop("a")
        self.damage_value(cluster, "a", b"value-0503")
        self.start(cluster, "a")
        refused = cluster.cli("restore", str(cluster.folder / "backup"), "--prefix", "it", "--overwrite", "--yes")
        self.assertIn("distrikv salvage", refused.stderr)
        cluster.stop("a")

        report = self.salvage(cluster)
        self.assertEqual([(one["after"], one["before"]) for one in report["lost_ranges"]], [("it's/0502", "it's/0504")])
        self.assertEqual(report["lost_writes"], [])
        again = self.succeeds(cluster.cli("salvage", str(cluster.data("a"))))
        self.assertIn("sound, nothing to salvage", again)
        self.assertIn(report["lost_ranges"][0]["restore"], (cluster.data("a") / "shard-s1/salvage.txt").read_text())

        self.start(cluster, "a")
        cluster.wait_healthy()
        self.assertEqual(records.keys() - self.exported(cluster).keys(), {"it's/0503"})
        self.assertEqual(next(one["event"] for one in self.watch(cluster, token) if one["event"] != "open"), "gap")
        typed = json.loads(self.succeeds(cluster.cli("get", "typed", "--json")))
        self.assertEqual((typed["content_type"], typed["ttl_ms"] > 0), ("application/json", True))
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))  # lacks the key
        self.paste(cluster, report["lost_ranges"][0]["restore"])
        self.expect_whole(cluster, records)
        self.assertTrue(pathlib.Path(report["originals"]).is_dir())

    def test_a_salvaged_lease_keeps_its_keys_until_it_ends(self) -> None:
        cluster = self.started(ONE_NODE, "a", NO_OLD_LOG)
        lease = cluster.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/stored?lease={lease}", b"v").status, 201)
        self.store(cluster, {"damaged": "needle"})
        self.push_into_store(cluster, "a")
        self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/logged?lease={lease}", b"v").status, 201)
        cluster.stop("a")
        self.damage_value(cluster, "a", b"needle")
        self.salvage(cluster)
        self.start(cluster, "a")
        cluster.wait_healthy()
        paths = "/v1/kv/stored", "/v1/kv/logged"
        self.assertEqual([cluster.http("a", "GET", path).headers["X-Lease"] for path in paths], [lease] * 2)
        self.assertEqual([cluster.http("a", method, f"/v1/leases/{lease}").status for method in ("POST", "DELETE")], [204] * 2)
        eventually(lambda: all(cluster.http("a", "GET", path).status == 404 for path in paths), "its keys are deleted")

    def test_lost_writes_are_named_and_restored_with_overwrite(self) -> None:
        cluster, records = self.filled(ONE_NODE, NO_OLD_LOG)
        for change in ({"it's/0001": "needle"}, {"later": "kept"}):
            self.store(cluster, change)
            records |= change
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        cluster.stop("a")
        last = next(path for path in self.segments(cluster, "a") if b"needle" in path.read_bytes())
        flip(last, last.read_bytes().index(b"needle"))
        report = self.salvage(cluster)
        (lost,) = report["lost_writes"]
        self.assertLess(lost["after"]["seq"], lost["upto"]["seq"])
        self.assertEqual(report["lost_ranges"], [])
        self.start(cluster, "a")
        self.assertEqual(self.exported(cluster), records | {"it's/0001": "value-0001"})
        self.paste(cluster, lost["restore"])
        self.expect_whole(cluster, records)

    def test_a_whole_log_replaces_the_store_and_the_register_the_incarnation(self) -> None:
        cluster, records = self.filled(ONE_NODE, SMALL_LIMITS)
        cluster.stop("a")
        os.truncate(cluster.data("a") / "shard-s1/store/data.mdb", PAGE)
        for name in ("incarnation", "incarnation.copy"):
            (cluster.data("a") / "shard-s1" / name).write_bytes(b"")
        (cluster.data("a") / "salvaging-s1/store").mkdir(parents=True)  # of an interrupted run
        (cluster.data("a") / "salvaging-s1/store/data.mdb").write_bytes(b"half")
        self.assertIn("Nothing was lost", self.succeeds(cluster.cli("salvage", str(cluster.data("a")))))
        self.start(cluster, "a")
        self.assertEqual(self.exported(cluster), records)

    def test_a_lost_store_is_restored_whole(self) -> None:
        cluster, records = self.filled(ONE_NODE, NO_OLD_LOG)
        cluster.stop("a")
        os.truncate(cluster.data("a") / "shard-s1/store/data.mdb", 0)
        (lost,) = self.salvage(cluster)["lost_ranges"]
        self.assertEqual(list(lost), ["restore"])
        self.start(cluster, "a")
        self.paste(cluster, lost["restore"])
        self.assertEqual(self.exported(cluster), records)

    def test_two_damaged_replicas_need_force(self) -> None:
        for lets_nodes_find_it in (False, True):
            with self.subTest(lets_nodes_find_it=lets_nodes_find_it):
                self.salvage_one_of_two(lets_nodes_find_it)

    def stop_primary_last(self, cluster: Cluster) -> tuple[str, str]:
        """Returns the replica and the primary. A primary that finds its damage first hands over."""
        shard = json.loads(cluster.cli("status", "--json").stdout)["shards"][0]
        order = ("b", "a") if shard["primary"] == "a" else ("a", "b")
        for node in order:
            cluster.stop(node)
        return order

    def salvage_one_of_two(self, lets_nodes_find_it: bool) -> None:
        cluster, records = self.filled({"s1": ["a", "b"]}, NO_OLD_LOG)
        cluster.wait_healthy()
        replica, primary = self.stop_primary_last(cluster)
        damaged = {"a": "0503", "b": "1500"}
        for node, number in damaged.items():
            self.damage_value(cluster, node, f"value-{number}".encode())
        if lets_nodes_find_it:
            self.start(cluster, *{primary, "a"})  # a is the keeper
            if replica == "b":
                cluster.start("b")
            eventually(lambda: cluster.cli("verify") and all((cluster.data(node) / "shard-s1/damaged").exists() for node in "ab"),
                       "both replicas are marked")
            replica, primary = self.stop_primary_last(cluster)
        before = contents(cluster.data(primary) / "shard-s1")
        refused = cluster.cli("salvage", str(cluster.data(primary)))
        self.assertEqual(refused.returncode, 2)
        self.assertIn("--force", refused.stderr)
        self.assertEqual(contents(cluster.data(primary) / "shard-s1"), before)
        report = self.salvage(cluster, "--force", "--shard", "s1", node=primary)
        self.start(cluster, "a", "b")
        cluster.wait_healthy()
        self.paste(cluster, report["lost_ranges"][0]["restore"])
        self.succeeds(cluster.cli("verify"))
        key = f"it's/{damaged[replica]}"
        eventually(lambda: cluster.http(replica, "GET", f"/v1/kv/{key}?read=replica").body.decode() == records[key], "the replica is refilled")
        eventually(lambda: not (cluster.data(primary) / "shard-s1/salvaged").exists(), "the primary counts as an ordinary copy")
        self.expect_whole(cluster, records)

    def test_a_node_that_is_throttled_by_signals_removes_its_marker(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        cluster.stop("a")
        marker = cluster.data("a") / "shard-s1/salvaged"
        marker.touch()
        cluster.start("a")

        def is_removed() -> bool:
            cluster.freeze("a")
            time.sleep(0.02)
            cluster.thaw("a")
            return not marker.exists()
        eventually(is_removed, "the marker is removed", interval_s=0.05)

    def test_a_replica_that_was_salvaged_out_of_sync_replaces_nothing(self) -> None:
        for stops_primary in (False, True):
            with self.subTest(stops_primary=stops_primary):
                cluster, records = self.filled({"s1": ["a", "b"]}, NO_OLD_LOG)
                cluster.stop("b")
                self.store(cluster, {"later": "kept"})
                self.damage_value(cluster, "b", b"value-1500")
                self.succeeds(cluster.cli("salvage", str(cluster.data("b")), "--force"))
                if stops_primary:
                    cluster.stop("a")
                cluster.start("b", *("a",)[:stops_primary])
                eventually(lambda: "rebuilding this copy" in cluster.log("b"), "b is rebuilt from a")
                cluster.wait_healthy()
                self.succeeds(cluster.cli("verify"))
                self.assertEqual(self.exported(cluster), records | {"later": "kept"})

    def test_filling_a_range_brings_no_deleted_key_of_another_shard_back(self) -> None:
        cluster = self.started({"s1": ["a"], "s2": ["a"]}, "a", NO_OLD_LOG)
        self.store(cluster, RECORDS)
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        self.succeeds(cluster.cli("del-all", "it"))
        restore = ("restore", str(cluster.folder / "backup"), "--everything", "--yes", "--shard")
        self.assertEqual(cluster.cli(*restore, "s3").returncode, 2)
        self.succeeds(cluster.cli(*restore, "s1"))
        counts = [shard["keys"] for shard in json.loads(self.succeeds(cluster.cli("verify", "--json")))["shards"]]
        self.assertEqual((counts[0] > 0, counts[1]), (True, 0))
        self.succeeds(cluster.cli(*restore, "s2"))
        self.assertEqual(self.exported(cluster), RECORDS)

    def test_a_sound_replica_only_loses_its_marker(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        data = cluster.data("a")
        self.assertEqual(cluster.cli("salvage", str(data)).returncode, 3)
        cluster.stop("a")
        before = contents(data / "shard-s1")
        (data / "shard-s1/damaged").write_text("a page is damaged\n")
        self.assertEqual(cluster.cli("salvage", str(data), "--shard", "other").returncode, 2)
        self.assertIn("no longer marked", self.succeeds(cluster.cli("salvage", str(data))))
        self.assertEqual(contents(data / "shard-s1"), before)

    def test_too_little_room_changes_nothing(self) -> None:
        cluster = self.started(ONE_NODE, "a", [])
        cluster.stop("a")
        store = cluster.data("a") / "shard-s1/store/data.mdb"
        store.write_bytes(b"")
        os.truncate(store, 2 * shutil.disk_usage(store).free)  # sparse
        refused = cluster.cli("salvage", str(cluster.data("a")))
        self.assertEqual(refused.returncode, 3)
        self.assertIn("MiB free", refused.stderr)
        self.assertEqual(list(cluster.data("a").glob("salvag*")), [])
