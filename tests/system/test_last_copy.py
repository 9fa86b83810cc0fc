"""No automatic step and no advised command destroys the last copy of a record."""

import json
import os
import pathlib
import re
import shutil
import subprocess
from typing import Any

import test_damaged_files
from nodes import Cluster, eventually
from test_damaged_files import flip
from test_moves import SMALL_DISK
from test_salvage import NO_OLD_LOG

OPTIONS = [*NO_OLD_LOG, "--scrub-interval", "0"]
RECORDS = {f"key-{number:04}": f"value-{number:04}" for number in range(2000)}


def damage(cluster: Cluster, node: str, *numbers: int) -> None:
    path = cluster.data(node) / "shard-s1/store/data.mdb"
    for number in numbers:
        value = b"value-%04d" % number
        assert value in path.read_bytes()
        path.write_bytes(path.read_bytes().replace(value, b"V" + value[1:]))


class LastCopyTest(test_damaged_files.DamageTest):
    def filled(self, nodes: str) -> tuple[Cluster, dict[str, str]]:
        """Its records are in every store, and in no log."""
        cluster = self.started({"s1": list(nodes)}, "a", OPTIONS)
        self.store(cluster, RECORDS)
        self.succeeds(cluster.cli("set", "key-0500", "value-0500", "--content-type", "text/csv", "--ttl", "1h"))
        return cluster, RECORDS | self.push_into_store(cluster, nodes[-1])

    def advice(self, cluster: Cluster, pattern: str) -> list[str]:
        found = eventually(lambda: re.search(f"distrikv ({pattern})", cluster.cli("status").stdout), "status advises it")
        return found[1].split()

    def salvage(self, cluster: Cluster, *others: pathlib.Path) -> dict[str, Any]:
        done = cluster.cli("salvage", str(cluster.data("a")), "--shard", "s1", "--force", "--json",
                           *(f"--from={other}" for other in others))
        return json.loads(self.succeeds(done))["shards"][0]

    def restart(self, cluster: Cluster) -> None:
        self.start(cluster, *cluster.first_nodes)
        cluster.wait_healthy()


class Damage(LastCopyTest):
    def test_three_damaged_copies_yield_all_records_as_status_advises(self) -> None:
        cluster, records = self.filled("abc")
        self.succeeds(cluster.cli("del", "key-0501"))
        del records["key-0501"]
        cluster.kill(*"abc")
        for node, numbers in ("a", (500, 501, 900)), ("b", (900, 1200)), ("c", (500, 1500)):
            damage(cluster, node, *numbers)
        cluster.options = [*NO_OLD_LOG, "--scrub-interval", "1s"]
        cluster.start(*"abc")
        target = eventually(lambda: re.search(r"no copy is sound.* on (\w) run", cluster.cli("status").stdout), "all are found")[1]
        command = self.advice(cluster, r"salvage DATA_DIR [^.(]*")
        places = {"DATA_DIR": cluster.data(target)}
        for node in sorted("abc", key=target.__eq__):
            cluster.stop(node)
            places[f"COPY_OF_{node}"] = shutil.copytree(cluster.data(node) / "shard-s1", cluster.folder / f"copy-{node}")
        self.assertIn("Nothing was lost", self.succeeds(cluster.cli(*(str(places.get(word, word)) for word in command))))
        self.restart(cluster)
        self.assertEqual(self.exported(cluster), records)
        self.succeeds(cluster.cli("verify"))

    def test_logs_fill_each_others_gaps(self) -> None:
        cluster, records = self.filled("ab")
        self.succeeds(cluster.cli("compact"))
        for change in {"key-0001": "first"}, {"key-0002": "second"}, {"key-0003": "third"}, {"key-0004": "final"}:
            self.store(cluster, change)
            records |= change
        cluster.kill(*"ab")
        for node, value in ("a", b"first"), ("b", b"third"), ("a", b"final"):
            segment = next(path for path in self.segments(cluster, node) if value in path.read_bytes())
            flip(segment, segment.read_bytes().index(value))
        damage(cluster, "a", 500)
        damage(cluster, "b", 900)
        report = self.salvage(cluster, cluster.data("b"))
        self.assertEqual(report["lost_ranges"], [])
        self.restart(cluster)
        self.assertEqual(self.exported(cluster), records)

    def test_a_salvage_without_the_other_copy_can_be_completed_later(self) -> None:
        cluster, records = self.filled("ab")
        cluster.kill(*"ab")
        damage(cluster, "a", 500)
        damage(cluster, "b", 900)
        self.assertEqual(len(self.salvage(cluster)["lost_ranges"]), 1)
        self.restart(cluster)
        for node in "ba":
            cluster.stop(node)
        (found,) = self.salvage(cluster, cluster.data("b"))["unconfirmed"]
        self.restart(cluster)
        self.succeeds(cluster.cli("import", found["file"]))
        self.assertEqual(self.exported(cluster), records)

    def test_an_outdated_copy_outlasts_unnoticed_damage_and_revives_no_key(self) -> None:
        cluster, records = self.filled("ab")
        cluster.stop("b")
        self.succeeds(cluster.cli("del", "key-0501"))
        self.push_into_store(cluster, "a")
        cluster.stop("a")
        damage(cluster, "a", 500)
        cluster.start(*"ab")
        self.advice(cluster, "promote s1 --to b --force")
        for node in "ba":
            cluster.stop(node)
        (found,) = self.salvage(cluster, cluster.data("b"))["unconfirmed"]
        self.restart(cluster)
        self.assertEqual(records.keys() - self.exported(cluster).keys(), {"key-0500", "key-0501"})
        lost, deleted = map(json.loads, pathlib.Path(found["file"]).read_text(encoding="utf-8").splitlines())
        self.assertEqual((lost["value"], lost["content_type"], lost["ttl_ms"] > 0), ("value-0500", "text/csv", True))
        self.assertEqual(deleted["key"], "key-0501")
        self.assertTrue((cluster.data("b") / "replaced-s1-1/damaged.kept").exists())
        for node, folder in ("a", "salvaged-s1-1"), ("b", "replaced-s1-1"):
            warning = f"Warning: node {node}: old files are kept in {cluster.data(node) / folder}."
            eventually(lambda: warning in cluster.cli("status").stdout, warning)

    def test_only_stopped_copies_of_the_same_cluster_fill_gaps(self) -> None:
        cluster, _ = self.filled("ab")
        twin, _ = self.filled("ab")
        twin.kill(*"ab")
        cluster.kill("a")
        damage(cluster, "a", 500)
        for other, words in ((twin.data("b"), "not known to belong"), (twin.data("b") / "shard-s1", "not known to belong"),
                             (cluster.data("b") / "shard-s1", "in use"), (cluster.data("a"), "no other copy"),
                             (cluster.folder / "missing", "no other copy")):
            refused = cluster.cli("salvage", str(cluster.data("a")), "--shard", "s1", "--force", "--from", str(other))
            self.assertIn(words, refused.stderr)
        self.assertEqual(list(cluster.data("a").glob("salvag*")), [])

    def test_the_last_sound_copy_is_not_removed(self) -> None:
        cluster, records = self.filled("ab")
        cluster.kill(*"ab")
        damage(cluster, "a", 500)
        self.restart(cluster)
        self.assertGreaterEqual(cluster.http("a", "DELETE", "/v1/copies/s1/b").status, 400)
        eventually(lambda: "the rebuilt copy is in sync" in cluster.log("a"), "a is repaired")
        cluster.wait_healthy()
        self.assertNotIn("old files are kept", cluster.cli("status").stdout)
        self.succeeds(cluster.cli("shard", "remove-copy", "s1", "a"))
        self.wait_for_line(cluster, "b", "so that another copy can be removed")
        self.assertEqual(self.exported(cluster), records)


class Room(LastCopyTest):
    def behind(self, nodes: str, free_mib: int, growth_mb: int = 0) -> tuple[Cluster, pathlib.Path]:
        """Node b has 10 MB and needs a snapshot. Returns its data folder, which has that much free space."""
        cluster = self.cluster({"s1": list(nodes)}, ["a"], start=False)
        if subprocess.run([*SMALL_DISK, cluster.folder, "true"], check=False).returncode != 0:
            self.skipTest("this user may not mount a file system")
        cluster.options = OPTIONS
        disk = [word.replace("48m", "128m") for word in SMALL_DISK]
        cluster.launcher = lambda node: [*disk, str(cluster.data(node).parent)] if node == "b" else []
        self.restart(cluster)
        self.store(cluster, {f"old-{number}": "v" * 100_000 for number in range(100)})
        self.push_into_store(cluster, "b")
        self.succeeds(cluster.cli("compact"))
        data = pathlib.Path(f"/proc/{cluster.processes['b'].pid}/root{cluster.data('b')}")
        # Its mounts outlive the node.
        holder = self.enterContext(open(f"/proc/{cluster.processes['b'].pid}/ns/mnt", "rb"))
        cluster.launcher = lambda node: ["nsenter", f"--mount=/proc/{os.getpid()}/fd/{holder.fileno()}"]
        (data.parent / "ballast").write_bytes(bytes(shutil.disk_usage(data).free - (free_mib << 20)))
        cluster.stop("b")
        self.store(cluster, {"later": "v"} | {f"new-{number}": "v" * 100_000 for number in range(10 * growth_mb)})
        self.push_into_store(cluster, "a")
        cluster.start("b")
        return cluster, pathlib.Path(f"/proc/{cluster.processes['b'].pid}/root{cluster.data('b')}")

    def expect_replaced(self, cluster: Cluster, data: pathlib.Path, logged: str) -> None:
        eventually(lambda: logged in cluster.log("b"), f"b logs: {logged}")
        if "c" in cluster.hosts:  # beside two copies with free space, a nearly full one may not be admitted
            self.wait_for_line(cluster, "b", "the snapshot is complete")
            (data.parent / "ballast").unlink()
        cluster.wait_ready("b")
        self.succeeds(cluster.cli("verify"))
        self.assertEqual(list(data.glob("replaced-*")), [])

    def test_with_room_the_old_files_stay_until_the_new_copy_is_in_sync(self) -> None:
        self.expect_replaced(*self.behind("ab", 80), "the rebuilt copy is in sync; deleted")

    def test_without_room_one_of_three_copies_is_overwritten(self) -> None:
        self.expect_replaced(*self.behind("abc", 24), "two other copies have passed a scrub")

    def test_without_room_one_of_two_copies_waits_for_the_advised_command(self) -> None:
        cluster, data = self.behind("ab", 24)
        self.succeeds(cluster.cli(*self.advice(cluster, "verify s1 --repair b --overwrite")))
        self.expect_replaced(cluster, data, "an operator allows it")

    def test_old_files_make_way_for_a_shard_that_has_grown(self) -> None:
        """The new copy does not fit beside them, even into the reserve."""
        self.expect_replaced(*self.behind("abc", 40, growth_mb=32), "the new copy needs the space; deleted")
