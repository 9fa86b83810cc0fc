"""`distrikv verify`: no alarm while the copies agree, and a working repair when they do not."""

import json
import mmap
import os
import pathlib
import subprocess
import threading
from collections.abc import Callable
from typing import Any

import xxhash

from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from system_test import SystemTest

KEYS = 5000  # more than one range
VALUE = b"value"
CHECKSUM_AT = 26  # see actors/store/lmdb/format/store_format.hpp


def key(number: int) -> str:
    return f"key-{number:04}a"


def rewrite(store: bytearray | mmap.mmap, old_key: str, new_key: str = "", value: bytes = VALUE, damages: bool = False) -> None:
    """Changes a record of data.mdb in place, with a valid checksum unless `damages`. Stale pages change too."""
    name = (new_key or old_key).encode()
    at = store.find(old_key.encode() + b"\x01", 0)
    assert at >= 0, f"{old_key} is not in the store"
    while at >= 0:
        header = bytes(store[at + len(name):][:CHECKSUM_AT])
        checksum = xxhash.xxh3_64_intdigest(value, xxhash.xxh3_64_intdigest(header, xxhash.xxh3_64_intdigest(name)))
        record = name + header + (checksum ^ damages).to_bytes(8, "little") + value
        store[at:at + len(record)] = record
        at = store.find(old_key.encode() + b"\x01", at + 1)


class Verify(SystemTest):
    def filled(self, shards: dict[str, list[str]], secure: bool = False, idle_after: str = "10") -> Cluster:
        """The keys are in every copy's store."""
        cluster: Cluster = self.cluster(shards, start=False, secure=secure)
        cluster.options = ["--memtable", "1MiB", "--memtable-log", "1MiB", "--scrub-interval", "0", "--idle-after", idle_after]
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("import", "-", text="".join(
            json.dumps({"key": key(i), "value": VALUE.decode()}) + "\n" for i in range(KEYS))))
        return cluster

    def edit_store(self, cluster: Cluster, node: str, edit: Callable[[bytearray], None]) -> None:
        def copy_status() -> Any:
            return cluster.http(node, "GET", "/v1/status").json()["members"][0]

        def has_checkpoint() -> bool:
            cluster.http(node, "PUT", "/v1/kv/padding", bytes(1 << 20))
            return bool(copy_status()["applied"] > KEYS + 100)

        self.succeeds(cluster.cli("batch", text=json.dumps({"operations": [{"op": "put", "key": "padding", "value": ""}] * 200})))
        eventually(has_checkpoint, "the keys are in the store")
        cluster.stop(node)
        path = cluster.data(node) / "shard-s/store/data.mdb"
        store = bytearray(path.read_bytes())
        edit(store)
        path.write_bytes(store)
        cluster.start(node)
        cluster.wait_healthy()

    def lead(self, cluster: Cluster, node: str) -> None:
        eventually(lambda: cluster.cli("failover", "s", "--to", node).returncode == 0, f"{node} leads")
        cluster.wait_healthy()

    def verify(self, cluster: Cluster, code: int, *arguments: str) -> Any:
        done = cluster.cli("verify", "--json", "--timeout", str(PATIENCE_S), *arguments)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def verify_against(self, cluster: Cluster, primary: str) -> Any:
        """The report of a shard that must have findings. Repeated if a failover interferes."""
        def attempt() -> Any:
            self.lead(cluster, primary)
            [shard] = self.verify(cluster, 1)["shards"]
            return shard if shard["copies"][0]["node"] == primary else None

        return eventually(attempt, f"{primary} stays the primary")

    def findings(self, shard: Any) -> dict[str, dict[str, str]]:
        return {copy["node"]: {found["key"]: found["kind"] for found in copy["findings"]} for copy in shard["copies"]}

    def run_as_printed(self, line: str) -> str:
        return str(self.succeeds(subprocess.run(
            ["sh", "-c", line], env={**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}"},
            capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)))

    def keep_writing(self, cluster: Cluster) -> None:
        """Overwrites, deletes and expires hot keys until the test ends."""
        stop = threading.Event()
        records = "".join(json.dumps({"key": f"hot-{i % 50}", "value": str(i), "ttl_ms": 1 + i % 200}) + "\n" for i in range(500))

        def write() -> None:
            while not stop.wait(0.02):
                cluster.cli("import", "-", text=records)
                cluster.cli("set", "hot-typed", "{}", "--content-type", "application/json")
                cluster.cli("del", "hot-7")

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)

    def test_a_secure_shard_of_two_copies_is_repaired_as_printed(self) -> None:
        def edit(store: bytearray) -> None:
            rewrite(store, key(7), value=b"VALUE")
            rewrite(store, key(4500), "key-4500b")

        cluster = self.filled({"s": ["a", "b"]}, secure=True)
        self.assertEqual(self.verify(cluster, 0)["shards"][0]["keys"], KEYS)
        self.edit_store(cluster, "b", edit)
        self.keep_writing(cluster)
        shard = self.verify_against(cluster, "a")
        self.assertEqual(self.findings(shard), {
            "a": {}, "b": {key(7): "changed", key(4500): "missing", "key-4500b": "extra"}})
        text = cluster.cli("verify", "s").stdout
        self.assertRegex(text, r"replica b: 3 keys differ\n +changed +key-0007a\n")
        self.assertIn(shard["repair"][0], text)
        self.assertNotIn("sent: verify", cluster.log("a") + cluster.log("b"))
        self.assertIn("All is well: 1 replica compared", self.run_as_printed(shard["repair"][0]))
        self.wait_for_match(cluster, "b", r'audit: user admin at \S+ sent: verify --repair "s"')
        self.wait_for_line(cluster, "a", "scrubbing the store, so that b can be rebuilt")
        self.assertFalse((cluster.data("b") / "repairs").exists(), "it counts towards a failing disk")
        self.assertTrue((cluster.data("b") / "replaced-s-1/damaged.kept").exists(), "the differing records are kept")
        self.lead(cluster, "b")
        self.assertEqual(self.succeeds(cluster.cli("get", key(7))).strip(), VALUE.decode())

        monitor = pathlib.Path(cluster.folder, "monitor.json")
        self.succeeds(cluster.cli("user", "add", "eve", "--role", "monitor", "--out", str(monitor)))
        denied = cluster.cli("verify", credentials=monitor)
        self.assertEqual((denied.returncode, "forbidden" in denied.stderr), (2, True), denied.stderr)

    def test_an_outvoted_primary_is_replaced(self) -> None:
        cluster = self.filled({"s": ["a", "b", "c"]})
        self.edit_store(cluster, "b", lambda store: rewrite(store, key(1), value=b"VALUE"))
        shard = self.verify_against(cluster, "b")
        self.assertRegex(shard["repair"][0], "failover s --to [ac] .* --repair b ")
        self.run_as_printed(shard["repair"][0])
        self.assertEqual(self.succeeds(cluster.cli("get", key(1))).strip(), VALUE.decode())

    def test_damaged_copies_are_reported_and_never_copied(self) -> None:
        cluster = self.filled({"s": ["a", "b"]}, idle_after="0.2")  # an idle copy reads from its file
        self.succeeds(cluster.cli("compact", "--timeout", str(PATIENCE_S)))

        def damage(node: str, number: int) -> None:
            path = cluster.data(node) / "shard-s/store/data.mdb"
            with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as store:  # while the node runs
                rewrite(store, key(number), damages=True)

        # The primary cannot be read as far as the range in which the replica is damaged.
        primary, replica = (copy["node"] for copy in self.verify(cluster, 0)["shards"][0]["copies"])
        damage(primary, 100)
        damage(replica, 4500)
        # The replica notices first, so it does not take over.
        eventually(lambda: cluster.http(replica, "GET", f"/v1/kv/{key(4500)}?read=replica")
                   and b"is damaged too" in cluster.http(replica, "GET", "/v1/status").body, "both copies know of their damage")
        [shard] = self.verify(cluster, 1)["shards"]
        for copy in shard["copies"]:
            self.assertEqual((copy["result"], "wrong checksum" in copy["damage"]), ("damaged", True))
        self.assertEqual(self.findings(shard), {primary: {key(100): "damaged"}, replica: {key(4500): "damaged"}})
        self.assertEqual(shard["repair"], [])
        self.assertIn("distrikv salvage", cluster.cli("verify").stdout)
        self.assertIn("is damaged", self.verify(cluster, 2, "s", "--repair", replica)["error"]["message"])

    def test_no_alarm_under_writes_failovers_moves_and_lag(self) -> None:
        cluster = self.filled({"s": ["a", "b", "c"]})
        self.keep_writing(cluster)
        slow = cluster.command("verify", "--max-rate", "20KiB", "--timeout", str(PATIENCE_S))
        running = self.enterContext(subprocess.Popen(slow, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(running.kill)
        self.lead(cluster, "b")
        cluster.kill("c")
        self.succeeds(cluster.cli("set", "missed", "by c", "--timeout", str(PATIENCE_S)))
        cluster.start("c")
        moving = self.enterContext(subprocess.Popen(cluster.command("shard", "add", "t", "c", "a", "--fewer-copies", f"--timeout={PATIENCE_S}")))
        self.addCleanup(moving.kill)
        while moving.poll() is None:
            self.verify(cluster, 0)
        output = running.communicate()[0]
        self.assertEqual(running.returncode, 0, output)
        self.assertEqual([shard["name"] for shard in self.verify(cluster, 0, "t")["shards"]], ["t"])

    def test_a_copy_that_cannot_be_compared_is_never_equal(self) -> None:
        cluster = self.cluster({"s": ["a", "b"], "lone": ["b"]})
        cluster.wait_healthy()
        self.assertIn("there is no shard", self.verify(cluster, 2, "typo")["error"]["message"])
        self.assertIn("needs a shard", self.verify(cluster, 2, "--repair", "b")["error"]["message"])
        cluster.stop("b")

        def report_without_b() -> str:
            done = cluster.cli("verify", "--timeout", "1")
            self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
            self.assertNotIn("equal", done.stdout)
            return done.stdout

        eventually(lambda: "replica b: not compared: the node is unreachable" in report_without_b(), "b is named")
