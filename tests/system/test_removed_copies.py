"""A node deletes a removed copy only if other copies have its writes, and `export --data` reads what it keeps."""

import json
import pathlib
import re
import shutil

from nodes import PATIENCE_S, ROOT, Cluster, eventually
from system_test import SystemTest

LOST = {f"lost-{number:03}": f"value-{number}" for number in range(100)}


def records_in(lines: str) -> dict[str, str]:
    return {record["key"]: record["value"] for record in map(json.loads, lines.splitlines())}


class CopiesTest(SystemTest):
    def command(self, cluster: Cluster, line: str) -> None:
        eventually(lambda: cluster.cli(*line.split()).returncode == 0, f"distrikv {line} succeeds")

    def store(self, cluster: Cluster, records: dict[str, str]) -> None:
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items())
        self.succeeds(cluster.cli("import", "--timeout", "1m", text=lines))

    def export(self, cluster: Cluster, folder: pathlib.Path, *options: str) -> dict[str, str]:
        return records_in(self.succeeds(cluster.cli("export", "--data", str(folder), *options)))

    def copies_on(self, cluster: Cluster, node: str) -> list[str]:
        return sorted(path.name for path in cluster.data(node).glob("*-s1*"))


class ForcedPromotion(CopiesTest):
    def five_nodes(self) -> Cluster:
        return self.cluster({"s1": ["a", "b", "c"]}, ["c", "d", "e"])

    def lose_writes(self, cluster: Cluster) -> None:
        """Only a and b have LOST. They are dead, and c leads."""
        cluster.wait_healthy()
        self.store(cluster, {"early": "kept"})
        self.command(cluster, "node zone a first")
        cluster.wait_healthy()
        cluster.stop("c")
        self.store(cluster, LOST)
        cluster.kill("a", "b")
        cluster.start("c")
        self.command(cluster, "promote s1 --to c --force --yes")

    def test_status_does_not_advise_an_empty_folder_for_a_node_with_lost_writes(self) -> None:
        cluster = self.five_nodes()
        self.lose_writes(cluster)  # its imports raise the topology version, as a rebuild of the keepers does
        report = eventually(lambda: "a is unreachable" in (text := cluster.cli("status").stdout) and text, "status names a")
        self.assertNotIn("empty", report)

    def replace_dead_copies(self, cluster: Cluster) -> None:
        for line in "add-copy s1 d", "add-copy s1 e", "remove-copy s1 a", "remove-copy s1 b":
            self.command(cluster, f"shard {line}")

    def check_kept(self, cluster: Cluster) -> None:
        cluster.start("a", "b")
        for node in "ab":
            kept = cluster.data(node) / "kept-s1-1"
            eventually(lambda: f"distrikv export --data {kept}" in cluster.cli("status").stdout, f"status names {kept}")
            self.assertEqual(self.export(cluster, kept), {"early": "kept", **LOST})
        self.assertEqual(records_in(self.succeeds(cluster.cli("export"))), {"early": "kept"})

    def test_copies_that_were_replaced_meanwhile_are_kept(self) -> None:
        cluster = self.five_nodes()
        self.lose_writes(cluster)
        self.assertNotIn("empty", cluster.cli("status").stdout, "an import is no rebuild of the register")
        self.replace_dead_copies(cluster)
        self.check_kept(cluster)

        # Copies that have followed the new history go as usual.
        cluster.wait_healthy()
        self.command(cluster, "shard remove-copy s1 e --copies 2")
        eventually(lambda: not self.copies_on(cluster, "e"), "e deletes its copy")

    def test_they_are_kept_after_a_forced_promotion_before_format_8_too(self) -> None:
        """The folders are those of 0.3.0 after lose_writes()."""
        cluster = self.stored_cluster("04e6016/forced-promotion", {"s1": ["a", "b", "c"]}, ["c", "d", "e"])
        cluster.start(*"cde")
        self.replace_dead_copies(cluster)
        self.check_kept(cluster)

    def test_they_are_kept_when_their_shard_is_gone_and_its_name_is_reused(self) -> None:
        cluster = self.five_nodes()
        self.lose_writes(cluster)
        self.replace_dead_copies(cluster)
        for line in "add s2 d e --fewer-copies", "remove s1", "add s1 d e", "add-copy s1 a":
            self.command(cluster, f"shard {line}")
        self.check_kept(cluster)

    def test_a_removed_node_keeps_its_copy(self) -> None:
        cluster = self.five_nodes()
        self.lose_writes(cluster)
        self.replace_dead_copies(cluster)
        removed = cluster.cli("node", "remove", "a")
        self.succeeds(removed)
        self.assertIn("distrikv export --data", removed.stderr)
        cluster.start("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 0)
        self.wait_for_line(cluster, "a", "distrikv export --data")
        exported = cluster.cli("export", "--data", str(cluster.data("a")))
        self.assertEqual(records_in(self.succeeds(exported)), {"early": "kept", **LOST})


class Confirmation(CopiesTest):
    def test_a_removed_copy_stays_while_the_others_are_down(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, ["c"])
        cluster.wait_healthy()
        self.store(cluster, LOST)
        self.command(cluster, "node zone a first")
        cluster.stop("b")
        self.command(cluster, "shard remove-copy s1 b --copies 1")
        cluster.kill("a")
        cluster.start("b")
        self.wait_for_line(cluster, "b", "until the other copies serve")
        self.assertEqual(self.export(cluster, cluster.data("b") / "former-s1-1"), LOST)
        cluster.start("a")
        eventually(lambda: not self.copies_on(cluster, "b"), "b deletes its copy")

    def test_the_copy_of_a_removed_shard_goes_although_it_missed_a_failover(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"], "s2": ["c"]}, ["c"])
        cluster.wait_healthy()
        self.store(cluster, LOST)
        self.command(cluster, "node zone a first")
        cluster.wait_healthy()
        dead = cluster.primary("s1")
        cluster.stop(dead)
        self.command(cluster, "shard remove s1")
        cluster.start(dead)
        for node in "ab":
            eventually(lambda: not self.copies_on(cluster, node), f"{node} deletes its copy")
        self.assertEqual(records_in(self.succeeds(cluster.cli("export"))), LOST)


class Export(CopiesTest):
    def test_it_equals_the_export_of_the_cluster(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        self.store(cluster, LOST)
        self.succeeds(cluster.cli("compact"))
        self.succeeds(cluster.cli("set", "lost-001", "a,b", "--content-type", "text/csv"))
        self.succeeds(cluster.cli("set", "lost-002", "soon", "--ttl", "1h"))
        self.succeeds(cluster.cli("set", "lost-003", "gone", "--ttl", "1ms"))
        self.succeeds(cluster.cli("del", "lost-004"))
        self.succeeds(cluster.cli("set", "lost-005", "mine", "--lease", self.succeeds(cluster.cli("lease", "create", "1h")).strip()))
        self.command(cluster, "shard weigh s1 3")

        def parsed(lines: str) -> list[dict[str, object]]:
            records = [record | {name: name in record for name in ("ttl_ms", "ttl_from_ms")} for record in map(json.loads, lines.splitlines())]
            return sorted(records, key=lambda record: str(record["key"]))

        expected = parsed(self.succeeds(cluster.cli("export")))
        self.assertEqual(len(expected), len(LOST) - 3)
        for folder in cluster.data("a"), cluster.data("a") / "shard-s1":
            self.assertIn("is in use by pid", cluster.cli("export", "--data", str(folder)).stderr)
        cluster.kill("a")
        exported = cluster.cli("export", "--data", f"{cluster.data('a')}/")
        self.assertEqual(parsed(self.succeeds(exported)), expected)
        self.assertIn("skipped 1 keys that belong to a lease: lost-005", exported.stderr)
        self.assertEqual(self.export(cluster, cluster.data("a"), "lost-01", "--end", "lost-012").keys(), {"lost-010", "lost-011"})

    def test_damage_and_wrong_folders_are_errors(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.store(cluster, LOST)
        self.succeeds(cluster.cli("compact"))
        cluster.damage_value("a", b"value-77")
        for segment in cluster.data("a").glob("shard-s1/log-*"):
            segment.unlink()
        exported = cluster.cli("export", "--data", str(cluster.data("a")))
        self.assertEqual(exported.returncode, 1)
        self.assertIn("records are missing", exported.stderr)
        *intact, last = exported.stdout.splitlines()
        self.assertEqual(records_in("\n".join(intact)), {key: value for key, value in LOST.items() if key != "lost-077"})
        self.assertEqual(json.loads(last)["error"]["code"], "corrupt")
        for folder in cluster.folder, cluster.folder / "missing", cluster.topology_file:
            refused = cluster.cli("export", "--data", str(folder))
            self.assertEqual((refused.returncode, json.loads(refused.stdout).keys()), (2, {"error"}), refused.stderr)


class DeletedFiles(CopiesTest):
    def test_a_node_stops_when_its_folder_is_deleted(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.store(cluster, {"early": "kept"})
        cluster.freeze("a")
        for entry in cluster.data("a").iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        cluster.thaw("a")
        self.assertNotEqual(cluster.cli("set", "late", "lost", "--timeout", "1").returncode, 0)
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 1)
        self.wait_for_line(cluster, "a", "was deleted, moved or replaced while the node was running")

    def test_a_node_stops_when_its_folder_is_replaced_by_a_copy(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        cluster.freeze("a")
        cluster.data("a").rename(cluster.folder / "moved")
        shutil.copytree(cluster.folder / "moved", cluster.data("a"))
        cluster.thaw("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 1)

    def test_a_log_that_is_deleted_before_the_first_checkpoint_leaves_no_empty_shard(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.succeeds(cluster.cli("set", "early", "lost"))
        cluster.kill("a")
        for segment in cluster.data("a").glob("shard-s1/log-*"):
            segment.unlink()
        cluster.start("a")
        eventually(lambda: "distrikv promote s1" in cluster.cli("status").stdout, "the shard waits for an operator")
        self.assertEqual(cluster.cli("get", "early", "--timeout", "1").returncode, 3)

    def test_a_deleted_store_or_log_is_rebuilt_from_the_replica(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, ["c"])
        cluster.wait_healthy()
        self.store(cluster, {"early": "kept"})
        for segment in cluster.data("a").glob("shard-s1/log-*"):
            segment.unlink()
        self.command(cluster, "set late kept")
        self.wait_for_line(cluster, "a", "the file was deleted")
        cluster.wait_healthy()
        (cluster.data("b") / "shard-s1/store/data.mdb").unlink()
        self.assertEqual(cluster.processes["b"].wait(PATIENCE_S), 1)
        cluster.start("b")
        cluster.wait_healthy()
        cluster.kill("a", "b")
        for node in "ab":
            self.assertEqual(self.export(cluster, cluster.data(node)), {"early": "kept", "late": "kept"})


class Sources(SystemTest):
    """actors/last-copy.md lists every place that deletes a folder."""

    def files_with(self, pattern: str) -> set[str]:
        sources = (path for top in ("actors", "gateway", "messages", "topology") for path in (ROOT / top).rglob("*.[ch]pp"))
        return {str(path.relative_to(ROOT).with_suffix("")) for path in sources if re.search(pattern, path.read_text(encoding="utf-8"))}

    def listed(self, heading: str) -> set[str]:
        section = (ROOT / "actors/last-copy.md").read_text(encoding="utf-8").partition(f"\n### {heading}\n")[2].partition("\n#")[0]
        return set(re.findall(r"^\| `([\w/]+)\.cpp`", section, re.MULTILINE))

    def test_one_function_deletes_copies(self) -> None:
        deleter = {"gateway/common/folder/delete_copy"}
        self.assertEqual(self.files_with(r"\bdelete_copy\("), deleter | self.listed("Copies"))
        self.assertEqual(self.files_with(r"(fs|filesystem)::remove_all\b|\b(rmdir|nftw|fts_open)\(|AT_REMOVEDIR|using namespace std::filesystem"),
                         deleter | self.listed("Other folders"))
