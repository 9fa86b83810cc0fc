"""`distrikv backup` and its folder. test_restore.py checks what a backup contains."""

import fcntl
import json
import pathlib
import random
import re
import resource
import shutil
import signal
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

import distrikv
from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually, freeze
from system_test import SystemTest


def offline(*arguments: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PROGRAMS / "distrikv", "backup", *arguments], capture_output=True, text=True, timeout=PATIENCE_S,
                          check=False)


def points(folder: pathlib.Path) -> list[int]:
    """The numbers of the listed points."""
    return [point["number"] for point in json.loads(offline("list", folder, "--json").stdout).get("points", [])]


def contents(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def block_sizes(file: pathlib.Path) -> list[int]:
    """Before compression."""
    data, offset, sizes = file.read_bytes(), 0, []
    while offset < len(data) - 16:
        stored, plain = struct.unpack_from("<II", data, offset + 8)
        sizes.append(plain)
        offset += 32 + stored
    return sizes


class Backup(SystemTest):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "new/backup"

    def single_node(self, secure: bool = False) -> Cluster:
        cluster: Cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], secure=secure)
        return cluster

    def fill(self, cluster: Cluster) -> None:
        """Stores 2,000 values that compress to about 500 kB."""
        source = random.Random(1)
        rows = "".join(f"key{i},{source.randbytes(250).hex()}\n" for i in range(2000))
        self.succeeds(cluster.cli("import", text="key,value\n" + rows))

    def back_up(self, cluster: Cluster, *options: str) -> Any:
        return json.loads(self.succeeds(cluster.cli("backup", str(self.folder), "--json", *options)))

    def start_backup(self, cluster: Cluster, *options: str) -> subprocess.Popen[str]:
        with open(cluster.folder / "backup.log", "w", encoding="utf-8") as log:
            process = subprocess.Popen(cluster.command("backup", str(self.folder), *options), stdout=log, stderr=log, text=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def assert_fails(self, result: subprocess.CompletedProcess[str], code: int, text: str) -> None:
        self.assertIn(text, result.stdout + result.stderr)
        self.assertEqual(result.returncode, code, result.stderr)

    def write(self, cluster: Cluster, value: str) -> None:
        """The same positions each time, and the same last write."""
        with distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S) as client:
            for i in range(20):
                client.put(f"key{i}", value if i < 10 else "same")

    def restart(self, cluster: Cluster, meanwhile: Callable[[], object] = lambda: None) -> None:
        cluster.stop("a")
        meanwhile()
        cluster.start("a")
        cluster.wait_ready("a")

    def put_back(self, cluster: Cluster, part: str = "") -> None:
        def replace() -> None:
            shutil.rmtree(cluster.data("a") / part)
            shutil.copytree(cluster.folder / "cold" / part, cluster.data("a") / part)
        self.restart(cluster, replace)

    def assert_holds_the_cluster(self, cluster: Cluster) -> None:
        found = json.loads(self.succeeds(cluster.cli("restore", str(self.folder), "--everything", "--dry-run", "--json")))
        self.assertEqual([found["missing"], found["differing"], found["equal"]], [0, 0, 20])

    def test_data_that_was_put_back_is_never_mixed_with_the_abandoned_history(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.write(cluster, "cold")
        self.restart(cluster, lambda: shutil.copytree(cluster.data("a"), cluster.folder / "cold"))
        self.write(cluster, "abandoned")
        self.back_up(cluster)
        self.put_back(cluster)
        self.write(cluster, "current")
        self.assertFalse(self.back_up(cluster)["incremental"])
        self.assert_holds_the_cluster(cluster)

        self.restart(cluster)
        self.restart(cluster)
        self.assertEqual(self.back_up(cluster)["records"], 0, "restarts alone keep the chain")
        self.put_back(cluster, "shard-s1")
        self.back_up(cluster)
        self.assert_holds_the_cluster(cluster)

        count = len(points(self.folder))
        follower = self.start_backup(cluster, "--follow")
        eventually(lambda: len(points(self.folder)) > count, "it follows")
        for value in ("an older topology", "the same topology version and positions"):
            freeze(follower)
            count = len(points(self.folder))
            self.put_back(cluster)
            self.write(cluster, value)
            follower.send_signal(signal.SIGCONT)
            eventually(lambda: len(points(self.folder)) > count, "there is a new point")
        follower.terminate()
        self.assertEqual(follower.wait(PATIENCE_S), 0)
        self.assert_holds_the_cluster(cluster)

    def test_crashes_keep_the_chain_and_hide_no_rollback(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])

        def crash(meanwhile: Callable[[], object] = lambda: None) -> None:
            cluster.kill("a")
            meanwhile()
            cluster.start("a")
            self.write(cluster, f"of process {cluster.processes['a'].pid}")

        crash(lambda: shutil.copytree(cluster.data("a"), cluster.folder / "cold"))
        self.back_up(cluster)
        crash()
        crash()
        self.assertTrue(self.back_up(cluster)["incremental"])
        self.put_back(cluster)
        crash()
        self.assertFalse(self.back_up(cluster)["incremental"])
        self.assert_holds_the_cluster(cluster)

    def test_a_wrong_clock_is_noticed_and_costs_no_point(self) -> None:
        faked = ["env", "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
        if subprocess.run([*faked, "true"], capture_output=True, check=False).stderr:
            self.skipTest("libfaketime is missing")
        cluster = self.single_node()
        self.back_up(cluster)
        for offset, warning in (("+400d", "ahead of the cluster's"), ("+0", ""), ("-400d", "behind the cluster's")):
            self.succeeds(cluster.cli("set", "offset", "--", offset))
            done = subprocess.run([*faked, f"FAKETIME={offset}", *cluster.command("backup", str(self.folder), "--keep", "1d")],
                                  capture_output=True, text=True, check=False)
            self.succeeds(done)
            self.assertIn(warning, done.stderr)
        listed = offline("list", self.folder, "--json")
        self.assertIn("wrong clock", listed.stderr)
        self.assertEqual([round((point["time_ms"] / 1000 - time.time()) / 86400) for point in json.loads(listed.stdout)["points"]],
                         [0, 400, 0, 0])
        for choice, value in ((["--point=2"], "+400d"), (["--point=3"], "+0"), ([], "-400d")):
            self.succeeds(cluster.cli("restore", str(self.folder), "--everything", "--overwrite", "--yes", *choice))
            self.assertEqual(self.succeeds(cluster.cli("get", "offset")), value)
        self.assert_fails(cluster.cli("restore", str(self.folder), "--point=5"), 1, "the numbers 1 to 4")
        self.assertEqual(cluster.cli("restore", str(self.folder), "--point=1", "--at=now").returncode, 2)

    def test_follow_succeeds_only_if_its_last_point_is_intact(self) -> None:
        cluster = self.single_node()
        process = self.start_backup(cluster, "--follow")
        eventually(lambda: cluster.cli("incr", "n") and len(points(self.folder)) >= 4, "there are four points")
        sorted(self.folder.glob("points/*/*"))[2].unlink()
        process.terminate()
        code = process.wait(PATIENCE_S)
        intact = json.loads(offline("verify", self.folder, "--json").stdout)["newest_restorable"]["number"]
        self.assertEqual(code, 0 if intact == points(self.folder)[-1] else 3, "a busy machine may have no time for a new base")

    def test_runs_add_private_files_and_change_none(self) -> None:
        cluster = self.single_node(secure=True)
        self.fill(cluster)
        full = self.back_up(cluster)
        self.assertFalse(full["incremental"])
        self.assertGreaterEqual(full["records"], 2000)
        self.assertLess(full["stored_bytes"], 0.7 * full["received_bytes"])
        before = contents(self.folder)
        self.succeeds(cluster.cli("set", "city", "Delhi"))
        second = self.back_up(cluster)
        self.assertTrue(second["incremental"])
        self.assertLess(second["received_bytes"], full["received_bytes"] / 10)
        self.assertLess(before.items(), contents(self.folder).items())
        self.assertEqual({path.stat().st_mode & 0o077 for path in [self.folder, *self.folder.rglob("*")]}, {0})
        self.assertIn(second["point"]["time"], self.succeeds(offline("list", self.folder)))
        self.assertIn("2 of 2", self.succeeds(offline("verify", self.folder)))

        reader = cluster.folder / "reader.json"
        self.succeeds(cluster.cli("user", "add", "reader", "--read-all", "--out", str(reader)))
        self.assert_fails(cluster.cli("backup", str(self.folder), credentials=reader), 2, "forbidden")

        base = next((self.folder / "bases").iterdir())
        base.write_bytes(base.read_bytes()[:-1])
        self.assert_fails(offline("verify", self.folder), 1, f"{base} is truncated")
        self.assertIn("files are missing or damaged", offline("list", self.folder).stderr)
        repeated = cluster.cli("backup", str(self.folder))
        self.assertIn("(full)", self.succeeds(repeated))
        self.assertIn(str(base), repeated.stderr)
        self.assert_fails(offline("verify", self.folder), 1, "1 of 3")

    def test_failed_runs_name_the_cause_and_leave_the_folder_intact(self) -> None:
        cluster = self.single_node()
        self.fill(cluster)
        self.assert_fails(cluster.cli("backup"), 2, "DIR is required")
        self.assert_fails(cluster.cli("backup", str(cluster.folder)), 2, "neither empty nor a backup")
        self.assert_fails(cluster.cli("backup", str(cluster.topology_file)), 2, "is not a folder")
        self.assert_fails(cluster.cli("backup", str(self.folder), "--keep", "7"), 2, "such as 12h or 7d")
        self.assert_fails(offline("list", self.folder), 1, "does not exist")

        for stop, code in ((signal.SIGINT, 3), (signal.SIGKILL, -signal.SIGKILL)):
            slow = self.start_backup(cluster, "--max-rate", "2KiB")
            eventually(lambda: list(self.folder.glob("unfinished/[0-9]*")), "the backup has begun")
            self.assert_fails(cluster.cli("backup", str(self.folder)), 3, "another backup is writing")
            slow.send_signal(stop)
            self.assertEqual(slow.wait(PATIENCE_S), code)
        self.assert_fails(offline("verify", self.folder), 1, "No restore points")

        def limit_file_size() -> None:
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (10_000, 10_000))
        self.assert_fails(subprocess.run(cluster.command("backup", str(self.folder)), preexec_fn=limit_file_size, text=True,
                                         capture_output=True, check=False), 3, f"cannot write to {self.folder}")
        self.assertEqual(list(self.folder.glob("unfinished/*")), [])

        self.back_up(cluster)
        before = contents(self.folder)
        cluster.kill("a")
        self.assert_fails(cluster.cli("backup", str(self.folder), "--timeout", "0.1"), 3, "unavailable")
        cluster.wipe("a")
        cluster.init("a")
        cluster.start("a")
        cluster.wait_ready("a")
        self.assert_fails(cluster.cli("backup", str(self.folder)), 2, "another cluster")
        self.assertEqual(contents(self.folder), before)

    def test_follow_outlasts_an_outage_and_bounds_the_folder(self) -> None:
        cluster = self.cluster()
        self.fill(cluster)
        process = self.start_backup(cluster, "--follow", "--keep", "1s")
        eventually(lambda: points(self.folder), "there is a point")
        first_files = [*self.folder.glob("bases/*"), *self.folder.glob("points/*/*")]

        def write_until(condition: Callable[[], bool], what: str) -> None:
            rows = "key,value\n" + "".join(f"key{i},new\n" for i in range(30))
            eventually(lambda: cluster.cli("import", text=rows) and condition(), what)

        first = cluster.kill_primary("s1")
        reached = points(self.folder)[-1]
        write_until(lambda: points(self.folder)[-1] > reached + 1, "points follow the failover")
        write_until(lambda: not any(path.exists() for path in first_files), "the first files have expired")
        self.succeeds(offline("verify", self.folder))

        cluster.kill(second := cluster.primary("s1"))
        eventually(lambda: "retrying" in (cluster.folder / "backup.log").read_text(encoding="utf-8"), "it reports the outage")
        cluster.start(first, second)
        eventually(lambda: "current again" in (cluster.folder / "backup.log").read_text(encoding="utf-8"), "it has recovered")
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 0)
        self.succeeds(offline("verify", self.folder))

    def test_follow_reads_a_busy_log_in_small_pieces_and_is_audited_once(self) -> None:
        cluster = self.single_node(secure=True)
        follower = self.start_backup(cluster, "--follow")

        def has_spread_point() -> bool:
            cluster.http("a", "PUT", "/v1/kv/large", bytes(600_000))  # fills a block, so each round makes its own
            return any(sum(600_000 < size < 1_000_000 for size in block_sizes(file)) >= 3
                       for file in self.folder.glob("points/*/*.point"))

        eventually(has_spread_point, "the log of one point was read in several rounds")
        follower.terminate()
        self.assertEqual(follower.wait(PATIENCE_S), 0)
        self.succeeds(offline("verify", self.folder))
        self.assertEqual(len(re.findall(r"audit: user admin at \S+ sent: backup", cluster.log("a"))), 1)

    def test_follow_outlasts_the_deletion_of_its_subfolders_and_its_lock_file(self) -> None:
        cluster = self.single_node()
        process = self.start_backup(cluster, "--follow")
        eventually(lambda: points(self.folder), "there is a point")
        freeze(process)
        (self.folder / "writer.lock").unlink()
        self.assert_fails(cluster.cli("backup", str(self.folder)), 3, "another backup is writing")
        for name in "points", "unfinished":
            shutil.rmtree(self.folder / name)
        self.write(cluster, "later")
        process.send_signal(signal.SIGCONT)
        eventually(lambda: process.poll() is not None or points(self.folder), "there is a new point")
        with open(self.folder / "writer.lock", "rb") as lock:  # as older releases do
            self.assertRaises(BlockingIOError, fcntl.flock, lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        eventually(lambda: '"equal": 20' in cluster.cli("restore", str(self.folder), "--everything", "--dry-run", "--json").stdout,
                   "the newest point has every key")
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 0)

    def test_follow_fails_when_it_is_stopped_after_the_cluster_was_rebuilt(self) -> None:
        cluster = self.single_node()
        process = self.start_backup(cluster, "--follow")
        eventually(lambda: "Following" in (cluster.folder / "backup.log").read_text(encoding="utf-8"), "there is a point")
        cluster.stop("a")
        cluster.wipe("a")
        cluster.init("a")
        cluster.start("a")
        cluster.wait_ready("a")
        process.terminate()
        process.send_signal(signal.SIGINT)  # a second signal ends the wait for a last point
        self.assertEqual(process.wait(PATIENCE_S), 3)
        self.assertIn("A rebuilt cluster needs a new folder", (cluster.folder / "backup.log").read_text(encoding="utf-8"))

    def test_follow_replaces_a_deleted_base(self) -> None:
        cluster = self.single_node()
        process = self.start_backup(cluster, "--follow")
        eventually(lambda: points(self.folder), "there is a point")
        next(self.folder.glob("bases/*")).unlink()
        eventually(lambda: json.loads(offline("verify", self.folder, "--json").stdout)["restorable"], "a new point is intact")
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 0)
        self.assertIn("making a full backup", (cluster.folder / "backup.log").read_text(encoding="utf-8"))
