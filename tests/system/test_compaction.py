"""Disk space comes back by itself and with `distrikv compact`, also across kills and on a small disk."""

import json
import pathlib
import subprocess
from typing import Any

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest
from test_moves import SMALL_DISK

MIB = 1 << 20
VALUE = "v" * 100_000


class Compaction(SystemTest):
    def put(self, cluster: Cluster, prefix: str, count: int, value: str = VALUE) -> None:
        records = "".join(json.dumps({"key": f"{prefix}{i}", "value": value}) + "\n" for i in range(count))
        self.succeeds(cluster.cli("import", "-", text=records))

    def store(self, cluster: Cluster, node: str) -> pathlib.Path:
        return cluster.data(node) / "shard-s/store"

    def disk(self, cluster: Cluster, node: str) -> Any:
        return cluster.http(node, "GET", "/v1/status").json()["members"][0]["disk"]

    def compact(self, cluster: Cluster, code: int, *arguments: str) -> Any:
        done = cluster.cli("compact", "--json", "--timeout", str(PATIENCE_S), *arguments)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def test_space_comes_back_on_every_copy(self) -> None:
        cluster = self.cluster({"s": ["a", "b"]}, start=False)
        cluster.options = ["--idle-after", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        self.put(cluster, "kept/", 20)
        self.put(cluster, "first/", 40)
        self.put(cluster, "second/", 250)
        self.succeeds(cluster.cli("verify"))  # the replica has everything
        self.compact(cluster, 0)

        self.succeeds(cluster.cli("del-all", "first/"))
        self.succeeds(cluster.cli("verify"))
        report = self.compact(cluster, 0)
        self.assertEqual([(copy["node"], copy["shard"]) for copy in report["copies"]], [("a", "s"), ("b", "s")])
        for copy in report["copies"]:
            self.assertLess(copy["bytes_after"], copy["bytes_before"] - 3 * MIB)
            self.assertEqual(copy["bytes_after"], (self.store(cluster, copy["node"]) / "data.mdb").stat().st_size)

        self.succeeds(cluster.cli("del-all", "second/"))
        for node in "ab":
            eventually(lambda: int(self.disk(cluster, node)["allocated_bytes"]) < 3 * MIB, f"{node} compacts by itself")
            self.assertGreater(self.disk(cluster, node)["live_bytes"], 20 * len(VALUE))
        self.assertRegex(cluster.cli("status").stdout, r"2\.\d MiB / 2\.\d MiB")
        self.assertRegex(cluster.http("a", "GET", "/metrics").body.decode(), r'distrikv_compactions_total\{shard="s"\} [3-9]')
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "20")

        for arguments, message in ((("--shard", "x"), 'no shard "x"'), (("--on", "x"), 'no node "x"'), (("--on", "c"), "has no copy")):
            self.assertIn(message, self.compact(cluster, 2, *arguments)["error"]["message"])
        cluster.kill("b")
        done = cluster.cli("compact", "--on", "b", "--timeout", "1")
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)

    def test_status_points_out_unused_space(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        cluster.options = ["--idle-after", "0", "--memtable", "1MiB"]
        cluster.start("a")
        cluster.wait_healthy()
        for number in range(20):
            self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/gone/{number}", b"v" * 8 * MIB).status, 201)
        eventually(lambda: int(self.disk(cluster, "a")["live_bytes"]) > 160 * MIB, "the values are in the store")
        self.succeeds(cluster.cli("del-all", "gone/"))
        self.put(cluster, "kept/", 20)  # starts a checkpoint
        advice = "distrikv compact --shard s --on a"
        eventually(lambda: advice in " ".join(cluster.cli("status").stdout.split()), "status gives the command")
        self.compact(cluster, 0, *advice.split()[2:])
        self.assertNotIn("unused", cluster.cli("status").stdout)

    def test_a_kill_during_a_compaction_loses_nothing(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        self.put(cluster, "k/", 150)
        new_file = self.store(cluster, "a") / "compacting/data.mdb"

        def kill_is_in_time() -> bool:
            with subprocess.Popen(cluster.command("compact"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
                while command.poll() is None and not new_file.exists():
                    pass
                cluster.kill("a")
                command.kill()
            was_compacting = new_file.exists()
            self.succeeds(subprocess.run([cluster.programs / "distrikv", "check", cluster.data("a")],
                                         capture_output=True, text=True, check=False))
            cluster.start("a")
            cluster.wait_ready("a")
            return was_compacting

        eventually(kill_is_in_time, "a kill interrupts a compaction")
        self.assertFalse(new_file.parent.exists())
        self.compact(cluster, 0)
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "150")

    def test_without_room_it_refuses_until_keys_are_deleted(self) -> None:
        if subprocess.run([*SMALL_DISK, "/tmp", "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting a small disk needs root")
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        setattr(cluster, "launcher", lambda node: [*SMALL_DISK, str(cluster.data(node).parent)])
        cluster.options = ["--memtable", "1MiB", "--log-segment", "1MiB", "--log-retain", "0"]
        cluster.start("a")
        cluster.init_in_mounts("a")
        cluster.wait_ready("a")
        self.put(cluster, "k/", 200)
        error = self.compact(cluster, 3)["copies"][0]["error"]
        self.assertEqual(error["code"], "disk_full")
        self.assertRegex(error["message"], r"free at least \d+ MiB more")
        self.put(cluster, "still/", 1)
        self.succeeds(cluster.cli("del-all", "k/"))
        self.assertLess(self.compact(cluster, 0)["copies"][0]["bytes_after"], MIB)
