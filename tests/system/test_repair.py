"""A damaged copy is replaced from a sound one without an operator, and nothing is deleted if there is none."""

import json
import os
import pathlib
import subprocess
import threading
from typing import Any

import distrikv

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest
from test_verify import VALUE, key, rewrite

KEYS = 3000
BROKEN = key(1500)
EVERYTHING = {key(i): VALUE.decode() for i in range(KEYS)}


def store_file(cluster: Cluster, node: str) -> pathlib.Path:
    return cluster.data(node) / "shard-s/store/data.mdb"


def damage_record(cluster: Cluster, node: str, name: str = BROKEN, **change: Any) -> None:
    """The node must be stopped."""
    store = bytearray(store_file(cluster, node).read_bytes())
    rewrite(store, name, **(change or {"damages": True}))
    store_file(cluster, node).write_bytes(store)


def copy_status(cluster: Cluster, node: str) -> Any:
    members = cluster.http(node, "GET", "/v1/status").json()["members"]
    return next(member for member in members if member["shard"] == "s")


def old_folders(cluster: Cluster, node: str) -> list[pathlib.Path]:
    return list(cluster.data(node).glob("damaged-*"))


class Repair(SystemTest):
    def filled(self, *copies: str) -> Cluster:
        """The keys are in every copy's store, and the first copy leads. Node c is a keeper."""
        cluster: Cluster = self.cluster({"s": list(copies)}, start=False)
        cluster.options = ["--scrub-interval", "0"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("import", "-", text="".join(
            json.dumps({"key": name, "value": value}) + "\n" for name, value in EVERYTHING.items())))
        self.checkpoint(cluster)
        return cluster

    def checkpoint(self, cluster: Cluster) -> None:
        self.succeeds(cluster.cli("compact", "--timeout", str(PATIENCE_S)))

    def restart_damaged(self, cluster: Cluster, *nodes: str, primary: str = "a", **change: Any) -> None:
        """No node has noticed the damage yet."""
        for node in nodes:
            cluster.stop(node)
            damage_record(cluster, node, **change)
            cluster.start(node)
            cluster.wait_healthy()
        eventually(lambda: cluster.cli("failover", "s", "--to", primary).returncode == 0, f"{primary} leads")
        cluster.wait_healthy()

    def client(self, cluster: Cluster) -> distrikv.Client:
        return self.enterContext(distrikv.Client([cluster.rpc(node) for node in cluster.hosts], timeout=PATIENCE_S))

    def contents(self, cluster: Cluster) -> dict[str, str]:
        lines = self.succeeds(cluster.cli("export", "key-", "--timeout", str(PATIENCE_S))).splitlines()
        return {record["key"]: record["value"] for record in map(json.loads, lines)}

    def await_repair(self, cluster: Cluster, node: str, times: int = 1) -> None:
        history = cluster.data(node) / "repairs"
        eventually(lambda: len(history.read_text().splitlines()) == times and not old_folders(cluster, node)
                   and not (cluster.data(node) / "shard-s/damaged").exists() and copy_status(cluster, node)["ready"],
                   f"{node} is rebuilt, and its old files are deleted")
        self.assertIn("All is well", self.succeeds(cluster.cli("verify", "--timeout", str(PATIENCE_S))))
        self.assertEqual(self.contents(cluster), EVERYTHING)

    def read_at(self, cluster: Cluster, node: str) -> bytes:
        """A replica that meets damage has the primary answer."""
        return cluster.http(node, "GET", f"/v1/kv/{BROKEN}?read=replica").body

    def test_clients_of_a_damaged_primary_see_no_error(self) -> None:
        cluster = self.filled("a", "b")
        self.restart_damaged(cluster, "a")
        process = cluster.processes["a"]
        stop = threading.Event()
        counts: list[int] = []
        counter = self.client(cluster)

        def count() -> None:
            while not stop.wait(0.005):
                counts.append(counter.increment("counter"))

        writer = threading.Thread(target=count)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        client = self.client(cluster)
        self.assertEqual(client.get_many([key(0), BROKEN]), [VALUE, VALUE])
        self.await_repair(cluster, "a")
        self.assertTrue(writer.is_alive(), "a write failed")
        stop.set()
        writer.join()
        self.assertEqual(counts, list(range(1, len(counts) + 1)))
        self.assertIsNone(process.poll())
        self.assert_logged_times(cluster, "a", "found that it is damaged", 1)

    def test_each_kind_of_request_goes_on_at_the_next_primary(self) -> None:
        cluster = self.filled("a", "b")
        batch = json.dumps({"atomic": True, "operations": [{"op": "get", "key": BROKEN}]})
        client = self.client(cluster)
        requests = {
            "export": lambda: self.assertEqual(self.contents(cluster), EVERYTHING),
            "atomic batch": lambda: self.assertIn("value", self.succeeds(cluster.cli(
                "batch", "--timeout", str(PATIENCE_S), text=batch))),
            "Python scan": lambda: self.assertEqual(len(list(client.scan(prefix="key-"))), KEYS),
            "forwarded HTTP": lambda: self.assertEqual(cluster.http("c", "GET", f"/v1/kv/{BROKEN}?forward=true").body, VALUE),
        }
        for name, request in requests.items():
            with self.subTest(name):
                self.restart_damaged(cluster, "a")
                request()
                self.await_repair(cluster, "a")
                (cluster.data("a") / "repairs").unlink()
                self.checkpoint(cluster)

    def test_a_damaged_replica_is_rebuilt_until_its_disk_counts_as_failing(self) -> None:
        cluster = self.filled("a", "b")
        for times in 1, 2, 3:
            self.restart_damaged(cluster, "b")
            self.assertEqual(self.read_at(cluster, "b"), VALUE)
            self.await_repair(cluster, "b", times)
            self.checkpoint(cluster)
        self.wait_for_line(cluster, "b", "its disk is probably failing")
        cluster.stop("b")
        damage_record(cluster, "b")
        cluster.start("b")
        eventually(lambda: self.read_at(cluster, "b") == VALUE and "Replace the disk" in copy_status(cluster, "b")["problem"],
                   "b says why it waits")
        self.assertEqual(cluster.http("b", "GET", "/readyz").status, 503)
        self.assertEqual(old_folders(cluster, "b"), [])
        eventually(lambda: cluster.log("a").count("so that b can be rebuilt") == 4, "a has received the report")
        self.assertIn("waiting for repair", cluster.cli("failover", "s", "--to", "b").stderr)
        blocked = cluster.cli("verify", "s", "--repair", "b", "--timeout", str(PATIENCE_S))
        self.assertEqual((blocked.returncode, "Rebuilding" in blocked.stderr), (1, False), blocked.stderr)
        self.assertRegex(blocked.stderr, "It is not rebuilt: .* Replace the disk")
        (cluster.data("b") / "repairs").unlink()
        self.await_repair(cluster, "b")

    def test_a_copy_that_cannot_be_opened_is_rebuilt_after_a_restart_of_all_nodes(self) -> None:
        def zero_start(path: pathlib.Path) -> None:
            with open(path, "r+b") as file:
                file.write(bytes(16384))

        damages = {
            "store": lambda folder: zero_start(folder / "store/data.mdb"),
            "log": lambda folder: [zero_start(path) for path in folder.glob("log-*")],
            "incarnation": lambda folder: [path.write_text("?\n") for path in folder.glob("incarnation*")],
        }
        for name, damage in damages.items():
            with self.subTest(name):
                cluster = self.filled("a", "b")
                cluster.kill("a", "b", "c")
                damage(cluster.data("a") / "shard-s")
                cluster.start("a", "b", "c")
                self.await_repair(cluster, "a")
                self.assertEqual(cluster.running(), ["a", "b", "c"])
                cluster.kill("a", "b", "c")

    def test_a_lone_copy_with_an_empty_store_file_serves_everything_or_nothing(self) -> None:
        cluster = self.filled("a")
        cluster.stop("a")
        os.truncate(store_file(cluster, "a"), 0)
        cluster.start("a")
        eventually(lambda: copy_status(cluster, "a")["state"] in ("serving", "damaged"), "a has opened its copy")
        answer = cluster.http("a", "GET", f"/v1/kv/{BROKEN}")
        self.assertTrue(answer.body == VALUE or answer.json()["error"]["code"] == "corrupt", answer.body)
        self.assertEqual(old_folders(cluster, "a"), [])

    def test_nothing_is_moved_when_all_copies_are_damaged(self) -> None:
        cluster = self.filled("a", "b")
        self.restart_damaged(cluster, "a", name=key(100))
        self.restart_damaged(cluster, "b")
        self.assertEqual(self.read_at(cluster, "b"), VALUE)
        for restarts in False, True:
            if restarts:
                cluster.kill("a", "b")
                cluster.start("a", "b")
            for node in "a", "b":
                eventually(lambda: "distrikv salvage" in copy_status(cluster, node)["problem"]
                           and (cluster.data(node) / "shard-s/damaged").exists(), f"{node} advises a salvage")
            self.assertEqual(self.client(cluster).get(key(7)), VALUE)
            self.assertEqual(old_folders(cluster, "a") + old_folders(cluster, "b"), [])
        self.assertNotIn("All is well", cluster.cli("status").stdout)
        with self.assertRaises(distrikv.Corrupt):
            self.client(cluster).get_many([key(100), BROKEN])
        self.assertEqual(cluster.running(), ["a", "b", "c"])

    def test_a_rebuild_survives_kill_9_at_each_step(self) -> None:
        cluster = self.filled("a", "b")
        data = cluster.data("b")
        steps = [(data / "shard-s/damaged").exists, lambda: old_folders(cluster, "b"), store_file(cluster, "b").exists]
        self.restart_damaged(cluster, "b")
        self.assertEqual(self.read_at(cluster, "b"), VALUE)
        for has_reached in steps:
            eventually(lambda: has_reached() or "the rebuilt copy is in sync" in cluster.log("b"), "the rebuild reaches its next step",
                       interval_s=0.002)
            cluster.kill("b")
            cluster.start("b")
        eventually(lambda: copy_status(cluster, "b")["ready"] and not old_folders(cluster, "b"), "b is rebuilt")
        self.assertIn("All is well", self.succeeds(cluster.cli("verify", "--timeout", str(PATIENCE_S))))

    def test_a_migration_from_a_damaged_primary_moves_every_key(self) -> None:
        cluster = self.filled("a", "b")
        cluster.stop("a")
        for number in range(1501, 1520):  # some of them move
            damage_record(cluster, "a", key(number))
        cluster.start("a")
        self.restart_damaged(cluster, "a")
        self.succeeds(cluster.cli("shard", "add", "t", "c", "--fewer-copies", "--timeout", str(PATIENCE_S)))
        self.await_repair(cluster, "a")

    def test_a_backup_from_a_damaged_primary_has_every_key(self) -> None:
        cluster = self.filled("a", "b")
        self.restart_damaged(cluster, "a")
        folder = str(cluster.folder / "backup")
        self.succeeds(cluster.cli("backup", folder))
        self.await_repair(cluster, "a")
        target = self.cluster({"s": ["a"]}, keepers=["a"])
        self.succeeds(target.cli("restore", folder))
        self.assertEqual(self.contents(target), EVERYTHING)

    def test_verify_never_repairs_from_a_damaged_primary(self) -> None:
        cluster = self.filled("a", "b")
        self.restart_damaged(cluster, "a")
        sound = (cluster.data("b") / "shard-s/incarnation").read_bytes()
        done: subprocess.CompletedProcess[str] = cluster.cli("verify", "s", "--repair", "b", "--timeout", str(PATIENCE_S))
        self.assertNotIn("Asked for a repair", done.stderr)
        self.await_repair(cluster, "a")
        self.assertEqual((cluster.data("b") / "shard-s/incarnation").read_bytes(), sound)
