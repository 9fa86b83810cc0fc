"""Nodes on small file systems. DKV_DISK_MIB sets their size; 1100 gives values of up to 16 MiB."""

import concurrent.futures
import contextlib
import ctypes
import itertools
import json
import os
import random
import shutil
import subprocess
import threading
import time
import unittest

from named_machines import CLONE_NEWNS
from nodes import NO_ANSWER, PATIENCE_S, PROGRAMS, eventually, request
from system_test import SystemTest

MIB = 1 << 20
DISK_BYTES = int(os.environ.get("DKV_DISK_MIB", "128")) * MIB
LARGEST = min(16 * MIB, DISK_BYTES // 64)
VALUE = random.Random(1).randbytes(16 * MIB)
ONE_NODE = {"s1": ["a"], "s2": ["a"], "s3": ["a"]}
THREE_NODES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "a"], "s3": ["c", "a", "b"]}


class FullDisk(SystemTest):
    @classmethod
    def setUpClass(cls):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise unittest.SkipTest("mounting a small disk needs root")
        subprocess.run(["mount", "-n", "--make-rprivate", "/"], check=True)

    def setUp(self):
        self.sizes = {}
        self.numbers = itertools.count()

    def mount(self, folder, kind, size):
        folder.mkdir()
        source = ["-t", "tmpfs", "-o", f"size={size}", "none"]
        if kind == "ext4":
            if not shutil.which("mkfs.ext4"):
                self.skipTest("mkfs.ext4 is missing")
            image = folder.with_suffix(".img")
            subprocess.run(["mkfs.ext4", "-q", "-m0", "-b4096", image, f"{size >> 10}k"], check=True, capture_output=True)
            source = ["-o", "loop", image]
        if subprocess.run(["mount", "-n", *source, folder], check=False).returncode != 0:
            self.skipTest(f"cannot mount {kind}")
        self.addCleanup(subprocess.run, ["umount", "-n", "--lazy", folder], check=True)

    def small_cluster(self, shards, kind="tmpfs", programs=None, larger=()):
        nodes = sorted({node for members in shards.values() for node in members})
        cluster = self.cluster(shards, nodes if len(nodes) == 3 else ["a"], start=False)
        cluster.programs = programs or cluster.programs
        for node in nodes:
            self.mount(cluster.data(node).parent, kind, DISK_BYTES * (2 if node in larger else 1))
        cluster.start(*nodes)
        cluster.wait_ready(*nodes)
        return cluster

    def put(self, cluster, size, timeout_s=PATIENCE_S):
        key = f"k{next(self.numbers)}"
        try:
            status = request(f"{cluster.hosts['a']}:8080", "PUT", f"/v1/kv/{key}", VALUE[:size], timeout_s=timeout_s).status
        except NO_ANSWER:
            return None
        if status == 201:
            self.sizes[key] = size
        return status

    def fill(self, cluster, largest=LARGEST, timeout_s=PATIENCE_S):
        """Eight writers of mixed sizes go on until each gets 507."""
        def write(seed):
            choice = random.Random(seed)
            eventually(lambda: self.put(cluster, largest >> choice.randrange(6), timeout_s) == 507, "the disk is full", 3 * PATIENCE_S)

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(write, range(8)))

    def delete_a_quarter(self, cluster):
        for key in sorted(self.sizes, key=self.sizes.get, reverse=True)[::4]:
            eventually(lambda key=key: cluster.http("a", "DELETE", f"/v1/kv/{key}").status in (204, 404), f"{key} is deleted")
            del self.sizes[key]

    def expect_writes(self, cluster):
        eventually(lambda: self.put(cluster, LARGEST) == 201, "a large value fits again")
        cluster.wait_healthy()

    def expect_values(self, cluster):
        for key, size in self.sizes.items():
            eventually(lambda key=key, size=size: cluster.http("a", "GET", f"/v1/kv/{key}").body == VALUE[:size], f"{key} is read")

    @contextlib.contextmanager
    def held_locks(self, cluster):
        leases = [cluster.http("a", "POST", f"/v1/leases?ttl=10s&key=lock{i}").body.decode().strip() for i in range(6)]
        for i, lease in enumerate(leases):
            self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/lock{i}?lease={lease}", b"held").status, 201)
        done = threading.Event()

        def renew():
            while not done.wait(0.3):
                for lease in leases:
                    with contextlib.suppress(*NO_ANSWER):
                        cluster.http("a", "POST", f"/v1/leases/{lease}")

        renewer = threading.Thread(target=renew)
        renewer.start()
        try:
            yield
            for i in range(len(leases)):
                eventually(lambda i=i: cluster.http("a", "GET", f"/v1/kv/lock{i}").body == b"held", "the lock is still held")
        finally:
            done.set()
            renewer.join()

    def take_last_byte(self, cluster):
        with contextlib.suppress(OSError), open(cluster.data("a").parent / "other", "ab", buffering=0) as file:
            for _ in range(DISK_BYTES // MIB + 1):
                file.write(VALUE[:MIB])

    def fill_and_free(self, kind):
        cluster = self.small_cluster(ONE_NODE, kind)
        with self.held_locks(cluster):
            for _ in range(3):
                self.fill(cluster)
                self.assertGreater(sum(self.sizes.values()), 0.8 * shutil.disk_usage(cluster.data("a")).total)
                self.delete_a_quarter(cluster)
                self.expect_writes(cluster)
        self.expect_values(cluster)
        self.assertNotIn("No space left", cluster.log("a"))
        cluster.kill("a")
        self.succeeds(cluster.cli("check", str(cluster.data("a"))))

    def test_deletes_end_a_full_tmpfs(self):
        self.fill_and_free("tmpfs")

    def test_deletes_end_a_full_ext4(self):
        self.fill_and_free("ext4")

    def test_deletes_of_small_values_end_a_full_disk(self):
        cluster = self.small_cluster(ONE_NODE)
        (cluster.data("a").parent / "other").write_bytes(bytes(DISK_BYTES - DISK_BYTES // 16 - 16 * MIB))
        choice = random.Random(1)

        def is_refused():
            records = ({"key": f"{choice.getrandbits(64):016x}", "value": "v" * choice.choice([10, 200, 2100])} for _ in range(3000))
            return "disk is full" in cluster.cli("import", "-", text="\n".join(map(json.dumps, records))).stderr

        eventually(is_refused, "the disk is full", 3 * PATIENCE_S)
        for prefix in "0123":
            self.succeeds(cluster.cli("del-all", prefix))
        eventually(lambda: self.put(cluster, MIB) == 201, "a large value fits")
        self.assertNotIn("No space left", cluster.log("a"))

    def test_full_nodes_stay_ready_and_rejoin_without_a_snapshot(self):
        cluster = self.small_cluster(THREE_NODES)
        with self.held_locks(cluster):
            self.fill(cluster)
            self.fill(cluster, LARGEST // 8)
            cluster.stop("c")
            time.sleep(3)  # the others log renewals
            cluster.start("c")
            cluster.wait_ready("a", "b", "c")
            self.delete_a_quarter(cluster)
            self.expect_writes(cluster)
        self.expect_values(cluster)
        for node in "abc":
            self.assertNotRegex(cluster.log(node), "fetching a snapshot|No space left")

    def test_a_full_replica_stops_growth_and_stays_in_sync(self):
        cluster = self.small_cluster({"s1": ["a", "b"], "s2": ["a", "b"]}, larger=["a"])
        self.fill(cluster)
        eventually(lambda: self.put(cluster, LARGEST // 8) == 507 and "the disk is full on replica b" in cluster.cli("status").stdout,
                   "status names the replica")
        self.assertNotIn("distrikv failover", cluster.cli("status").stdout)
        cluster.wait_ready("a", "b")
        self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        self.assertNotIn("No space left", cluster.log("b"))

    def test_deletes_work_after_another_program_has_taken_the_last_byte(self):
        cluster = self.small_cluster(ONE_NODE)
        self.fill(cluster)
        self.take_last_byte(cluster)
        self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def recover_from_release(self, kind):
        cluster = self.small_cluster(ONE_NODE, kind, self.release("2bd0112"))

        def overfill():
            self.fill(cluster, 16 * MIB, timeout_s=3)
            if "No space left" in cluster.log("a"):
                return True
            for key in list(self.sizes)[::4]:
                del self.sizes[key]
                request(f"{cluster.hosts['a']}:8080", "DELETE", f"/v1/kv/{key}", timeout_s=3)
            return False

        eventually(overfill, "the release runs out of space", 3 * PATIENCE_S)
        cluster.kill("a")
        self.take_last_byte(cluster)
        cluster.programs = PROGRAMS
        cluster.start("a")
        cluster.wait_ready("a")
        self.expect_values(cluster)
        self.delete_a_quarter(cluster)
        self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def test_a_tmpfs_that_an_older_release_has_filled_recovers(self):
        self.recover_from_release("tmpfs")

    def test_an_ext4_that_an_older_release_has_filled_recovers(self):
        self.recover_from_release("ext4")

    def test_low_disks_do_not_disturb_a_rolling_upgrade(self):
        cluster = self.small_cluster(THREE_NODES, programs=self.release("2bd0112"))
        cluster.programs = PROGRAMS
        for node in "abc":
            cluster.stop(node)
            cluster.start(node)
            cluster.wait_ready("a", "b", "c")
            eventually(lambda: self.put(cluster, LARGEST) == 201, "a write succeeds")
        self.expect_values(cluster)
        for node in "abc":
            self.assertNotRegex(cluster.log(node), "malformed|damaged message")
