"""Nodes on small file systems. DKV_DISK_MIB sets their size; 1100 gives values of up to 16 MiB."""

import concurrent.futures
import contextlib
import ctypes
import errno
import itertools
import json
import os
import platform
import random
import shutil
import struct
import subprocess
import threading
import time
import unittest
import unittest.mock

import sickness
from distrikv.rpc.releases import NO_SPACE_FOR_OUTCOMES
from named_machines import CLONE_NEWNS
from named_machines import isolate
from nodes import NO_ANSWER, PATIENCE_S, PROGRAMS, eventually, poll, request
from orders import SAVED_METRIC, order
from system_test import RELEASES, SystemTest

MIB = 1 << 20
PAGE, LAST_PAGE_OFFSET = os.sysconf("SC_PAGESIZE"), 136
DISK_BYTES = int(os.environ.get("DKV_DISK_MIB", "128")) * MIB
LARGEST = min(16 * MIB, DISK_BYTES // 64)
VALUE = random.Random(1).randbytes(16 * MIB)
ORDERS = [order(str(number), 4000) for number in range(256)]
ONE_NODE = {"s1": ["a"], "s2": ["a"], "s3": ["a"]}
FALLOCATE = {"x86_64": 285, "aarch64": 47}.get(platform.machine())
THREE_NODES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "a"], "s3": ["c", "a", "b"]}


def uncommitted_bytes(store):
    """What a failed commit has left past the last page of a data.mdb."""
    with open(store, "rb") as file:
        metas = file.read(2 * PAGE)
    last_page = max(struct.unpack_from("Q", metas, start + LAST_PAGE_OFFSET)[0] for start in (0, PAGE))
    return store.stat().st_size - (last_page + 1) * PAGE


class SmallDiskTest(SystemTest):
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

    def small_cluster(self, shards, kind="tmpfs", programs=None, larger=(), launcher=(), keepers=None):
        nodes = sorted({node for members in shards.values() for node in members})
        cluster = self.cluster(shards, keepers or (nodes if len(nodes) == 3 else ["a"]), start=False)
        cluster.programs = programs or cluster.programs
        cluster.launcher = lambda _: list(launcher)
        for node in nodes:
            self.mount(cluster.data(node).parent, kind, DISK_BYTES * (2 if node in larger else 1))
        cluster.start(*nodes)
        cluster.wait_ready(*nodes)
        return cluster

    def put(self, cluster, size, timeout_s=PATIENCE_S, ack="committed"):
        key = f"k{next(self.numbers)}"
        try:
            status = request(f"{cluster.hosts['a']}:8080", "PUT", f"/v1/kv/{key}?ack={ack}", VALUE[:size], timeout_s=timeout_s).status
        except NO_ANSWER:
            return None
        if status == 201:
            self.sizes[key] = size
        return status


class FullDisk(SmallDiskTest):
    def fill(self, cluster, largest=LARGEST, timeout_s=PATIENCE_S, ack="committed"):
        """Eight writers of mixed sizes go on until each gets 507."""
        def write(seed):
            choice = random.Random(seed)
            eventually(lambda: self.put(cluster, largest >> choice.randrange(6), timeout_s, ack) == 507, "the disk is full",
                       3 * PATIENCE_S)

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

    @contextlib.contextmanager
    def greedy_program(self, cluster):
        """Takes all the space that the node gives up."""
        done = threading.Event()

        def take():
            while not done.wait(0.005):
                self.take_last_byte(cluster)

        taker = threading.Thread(target=take)
        taker.start()
        try:
            yield
        finally:
            done.set()
            taker.join()
            (cluster.data("a").parent / "other").unlink()

    def without_holes(self, shards):
        if FALLOCATE is None:
            self.skipTest("the number of fallocate is unknown")
        return self.small_cluster(shards, launcher=sickness.without_system_call(FALLOCATE, errno.EOPNOTSUPP))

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

    def test_the_results_of_idempotent_writes_do_not_fill_the_disk(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], start=False)
        self.mount(cluster.data("a").parent, "tmpfs", 32 * MIB)
        cluster.start("a")
        cluster.wait_ready("a")

        def count(team, number, counters=4000):
            batch = {"operations": [{"op": "increment", "key": f"teams/{team}/{counter}"} for counter in range(counters)]}
            return cluster.http("a", "POST", "/v1/batch", json.dumps(batch).encode(), {"Idempotency-Key": f"{team}{number}"})

        def statuses(reply):
            return {result["status"] for result in reply.json().get("results", [{"status": reply.status}])}

        def is_refused(counters=4000):
            reply = count("busy", next(self.numbers), counters)
            self.assertNotIn(507, statuses(reply))
            return 429 in statuses(reply) and NO_SPACE_FOR_OUTCOMES.encode() in reply.body

        first = count("busy", "first", 10)
        eventually(is_refused, "the largest holder is refused")
        eventually(lambda: is_refused() and "idempotent writes are being refused" in cluster.cli("status").stdout, "status reports it")
        self.assertEqual(count("busy", "first", 10).json(), first.json())
        self.assertLessEqual(statuses(count("quiet", 0, 10)), {200, 201})
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/busy/plain", VALUE[:MIB]).status, 201)

        batches = []
        for restart in 1, 2:  # the first may free some log
            cluster.kill("a")
            cluster.start("a")
            cluster.wait_ready("a")
            before = next(self.numbers)
            eventually(lambda: is_refused(400), "the largest holder is refused again", interval_s=0.1)
            batches.append(next(self.numbers) - before)
            self.assertLessEqual(statuses(count("quiet", restart, 10)), {200, 201})
        self.assertLess(min(batches), 20, "a new primary gave the sender half of the remaining space")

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

    def test_scattered_deletes_of_small_values_end_a_full_disk(self):
        cluster = self.small_cluster(ONE_NODE)
        (cluster.data("a").parent / "other").write_bytes(bytes(DISK_BYTES - DISK_BYTES // 16 - 24 * MIB))

        def is_refused():
            records = ({"key": f"k{next(self.numbers):07}", "value": "v" * 400} for _ in range(3000))
            return "disk is full" in cluster.cli("import", "-", text="\n".join(map(json.dumps, records))).stderr

        def stored():
            return [json.loads(line)["key"] for line in self.succeeds(cluster.cli("export")).splitlines()]

        eventually(is_refused, "the disk is full", 3 * PATIENCE_S)
        keys = stored()
        for first in range(0, len(keys), 3000):
            batch = json.dumps({"operations": [{"op": "delete", "key": key} for key in keys[first:first + 3000:3]]}).encode()
            eventually(lambda batch=batch: cluster.http("a", "POST", "/v1/batch", batch, {"Content-Type": "application/json"}).status == 200,
                       "every third key is deleted")
        del keys[::3]
        self.assertEqual(stored(), keys)
        for _ in range(4):
            eventually(lambda: self.put(cluster, MIB) == 201, "a large value fits")
        self.assertEqual([key for key in stored() if key not in self.sizes], keys)
        cluster.kill("a")
        self.succeeds(cluster.cli("check", str(cluster.data("a"))))

    def compressing_cluster(self, free_mib):
        cluster = self.small_cluster({"s1": ["a"]})
        (cluster.data("a").parent / "other").write_bytes(bytes(DISK_BYTES - DISK_BYTES // 16 - free_mib * MIB))
        self.succeeds(cluster.cli("--timeout=60", "compression", "on"))
        return cluster

    def put_orders(self, cluster, batch):
        """About 1 MiB. Returns the statuses."""
        body = json.dumps({"operations": [{"op": "put", "key": f"o/{batch}/{number}", "value": value} for number, value in enumerate(ORDERS)]})
        reply = cluster.http("a", "POST", "/v1/batch", body.encode())
        return {result["status"] for result in reply.json().get("results", [{"status": reply.status}])}

    def store_orders(self, cluster, batches):
        for batch in batches:
            eventually(lambda batch=batch: self.put_orders(cluster, batch) <= {200, 201, 204}, f"batch {batch} fits")

    def expect_orders(self, cluster, batches):
        """Stops the node."""
        records = {one["key"]: one["value"] for one in map(json.loads, self.succeeds(cluster.cli("--timeout=60", "export", "o/")).splitlines())}
        for batch in batches:
            self.assertTrue([records.get(f"o/{batch}/{number}") for number in range(len(ORDERS))] == ORDERS, f"batch {batch}")
        self.assertNotIn("No space left", cluster.log("a"))
        cluster.kill("a")
        self.succeeds(cluster.cli("check", str(cluster.data("a"))))

    def test_deletes_of_compressed_values_end_a_full_disk(self):
        cluster = self.compressing_cluster(free_mib=12)
        self.store_orders(cluster, range(20))
        eventually(lambda: 507 in self.put_orders(cluster, f"more/{next(self.numbers)}"), "the disk is full", 3 * PATIENCE_S)
        for prefix in "o/more/", "o/1":
            self.succeeds(cluster.cli("--timeout=60", "del-all", prefix))
        self.store_orders(cluster, range(10, 15))
        self.expect_orders(cluster, range(2, 15))

    def test_a_compaction_keeps_values_compressed_until_plain_ones_fit(self):
        cluster = self.compressing_cluster(free_mib=DISK_BYTES // MIB // 4)
        batches = range(DISK_BYTES // MIB // 6)
        self.store_orders(cluster, batches)
        for setting in "on", "off":
            self.succeeds(cluster.cli("--timeout=60", "compression", setting))
            eventually(lambda: cluster.cli("--timeout=60", "compact").returncode == 0, f"a compaction succeeds with compression {setting}")
            self.assertGreater(cluster.metric("a", SAVED_METRIC), len(batches) * MIB / 2)
        self.assertIn("still compressed", self.succeeds(cluster.cli("--timeout=60", "compression")))
        eventually(lambda: "stays compressed" in cluster.cli("--timeout=60", "compact").stderr, "compact warns of it")
        (cluster.data("a").parent / "other").unlink()
        eventually(lambda: cluster.cli("--timeout=60", "compact").returncode == 0 and cluster.metric("a", SAVED_METRIC) == 0, "the values are plain")
        self.expect_orders(cluster, batches)

    def test_an_emptied_shard_is_compacted_in_the_reserve_without_holes(self):
        cluster = self.without_holes({"s1": ["a"]})
        self.fill(cluster)
        eventually(lambda: self.put(cluster, LARGEST // 8) == 507 and "cannot punch holes" in cluster.cli("status").stdout,
                   "status names the file system")
        for key in sorted(self.sizes, key=self.sizes.get)[2:]:
            eventually(lambda key=key: cluster.http("a", "DELETE", f"/v1/kv/{key}").status in (204, 404), f"{key} is deleted")
            del self.sizes[key]
        eventually(lambda: shutil.disk_usage(cluster.data("a")).free > DISK_BYTES // 3, "the store is compacted")
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def test_a_wiped_node_rejoins_a_full_cluster(self):
        cluster = self.small_cluster(THREE_NODES)
        with self.held_locks(cluster):
            self.fill(cluster)
            cluster.stop("c")
            cluster.wipe("c")
            cluster.start("c")
            cluster.wait_ready("c")
        self.assertNotIn("No space left", cluster.log("c"))

    def test_deletes_and_locks_go_on_while_another_program_takes_all_space(self):
        cluster = self.small_cluster(ONE_NODE)
        with self.held_locks(cluster):
            for _ in range(300):
                self.assertEqual(self.put(cluster, 100), 201)
            self.assertEqual(cluster.http("a", "PUT", "/v1/kv/brief?ttl=2s", b"1").status, 201)
            with self.greedy_program(cluster):
                eventually(lambda: (cluster.data("a") / "lock").stat().st_blocks * 512 < 65536, "the node has given up its ballast")
                for key in list(self.sizes)[:250]:
                    self.assertEqual(request(f"{cluster.hosts['a']}:8080", "DELETE", f"/v1/kv/{key}", timeout_s=10).status, 204)
                    del self.sizes[key]
                    time.sleep(0.01)  # so that the logs are trimmed meanwhile
                eventually(lambda: cluster.http("a", "GET", "/v1/kv/brief").status == 404, "the key has expired")
        self.expect_writes(cluster)
        self.expect_values(cluster)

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

    def await_drop(self, cluster, node):
        def is_out():
            return all(node not in (shard["primary"], *shard["in_sync"]) for shard in cluster.http("a", "GET", "/v1/topology").json()["shards"])

        eventually(is_out, f"{node} is out of every shard")

    def nearly_full(self, cluster):
        """Leaves room for a few large values, and none for a second store. Returns the path of a lease."""
        lease = eventually(lambda: cluster.http("a", "POST", "/v1/leases?ttl=1h").headers.get("Location"), "a lease is granted")
        self.fill(cluster)
        self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        return lease

    def expect_deletes_and_renewals(self, cluster, lease):
        eventually(lambda: cluster.http("a", "POST", lease).status == 204, "the lease is renewed")
        self.delete_a_quarter(cluster)

    def test_a_full_cluster_recovers_from_a_stall_and_a_crash(self):
        cluster = self.small_cluster(THREE_NODES)
        lease = self.nearly_full(cluster)
        cluster.freeze("c")
        self.await_drop(cluster, "c")
        self.fill(cluster)
        cluster.kill("b")
        cluster.thaw("c")
        self.await_drop(cluster, "b")
        cluster.start("b")
        self.expect_deletes_and_renewals(cluster, lease)
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def fill_without_replicas(self):
        cluster = self.small_cluster({"s1": ["a", "b", "c"]}, keepers=["a"])
        lease = self.nearly_full(cluster)
        cluster.kill("b", "c")
        for node in "bc":
            self.await_drop(cluster, node)
        self.fill(cluster, ack="local")

        def is_checkpointed():
            (member,) = cluster.http("a", "GET", "/v1/status").json()["members"]
            return member["head"] - member["applied"] < 3

        eventually(is_checkpointed, "the store has the new values")
        return cluster, lease

    def test_a_full_primary_keeps_its_log_for_dropped_replicas(self):
        cluster, lease = self.fill_without_replicas()
        cluster.start("b")
        self.expect_deletes_and_renewals(cluster, lease)
        self.assertNotIn("fetching a snapshot", cluster.log("b"))

    def test_full_replicas_that_the_log_does_not_reach_are_rebuilt_in_turn(self):
        cluster, lease = self.fill_without_replicas()
        cluster.kill("a")
        cluster.start("a")
        cluster.wait_ready("a")
        cluster.start("b")
        eventually(lambda: "verify s1 --repair b --overwrite" in cluster.cli("status").stdout, "status says what to do while c is down")
        cluster.start("c")
        cluster.wait_ready("b", "c")
        self.expect_deletes_and_renewals(cluster, lease)
        self.expect_writes(cluster)
        self.expect_values(cluster)
        for node in "bc":
            self.wait_for_line(cluster, node, "two other copies have passed a scrub")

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

    def test_a_left_out_replica_stays_within_its_disk_and_rejoins_after_deletes(self):
        cluster = self.cluster({"s1": "abc", "s2": "ab"}, "abc", start=False)
        self.mount(cluster.data("b").parent, "tmpfs", 24 * MIB)
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("heal", "off"))
        eventually(lambda: self.put(cluster, MIB // 8) and sum(self.sizes.values()) > 48 * MIB, "s1 outgrows the disk of b",
                   3 * PATIENCE_S, interval_s=0.01)
        self.assertNotIn("writes are paused until space is freed", cluster.log("b"))
        cluster.kill("c")
        eventually(lambda: self.put(cluster, MIB // 8) and "Deletes in shard s1 are refused" in cluster.cli("status", "--timeout=2").stdout,
                   "status promises no deletes without a second copy")
        cluster.start("c")
        while self.sizes:
            self.delete_a_quarter(cluster)
        cluster.wait_healthy()
        eventually(lambda: [self.put(cluster, MIB // 64) for _ in range(16)] == [201] * 16, "both shards take writes")
        self.expect_values(cluster)

    def test_deletes_work_after_another_program_has_taken_the_last_byte(self):
        cluster = self.small_cluster(ONE_NODE)
        self.fill(cluster)
        self.take_last_byte(cluster)
        self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def test_a_node_starts_without_room_for_its_pid(self):
        cluster = self.small_cluster(ONE_NODE)
        self.assertEqual(self.put(cluster, 100), 201)
        cluster.kill("a")
        os.truncate(cluster.data("a") / "lock", 0)
        self.take_last_byte(cluster)
        cluster.start("a")
        self.expect_values(cluster)

    def recover_from_release(self, kind):
        """0.2.0 wrote and deleted values until its disk of 128 MiB had no space left, and was then killed."""
        if DISK_BYTES != 128 * MIB:
            self.skipTest("the stored folder fills a disk of 128 MiB")
        self.enterContext(unittest.mock.patch(f"{__name__}.VALUE", bytes(range(256)) * (len(VALUE) // 256)))  # keeps the archive small
        isolate()
        cluster = self.cluster(ONE_NODE, ["a"], start=False, network="127.0.0.")
        self.mount(cluster.data("a").parent, kind, DISK_BYTES)
        spare = cluster.data("a").parent / "spare"
        spare.write_bytes(VALUE[:MIB])
        cluster.unpack(f"2bd0112/full-{kind}")
        self.sizes = json.loads((cluster.folder / "sizes.json").read_text())
        self.numbers = itertools.count(1_000_000)
        self.take_last_byte(cluster)
        reclaimable = sum(map(uncommitted_bytes, cluster.data("a").glob("*/store/data.mdb")))
        cluster.start("a")
        cluster.wait_ready("a")
        self.expect_values(cluster)
        if reclaimable < MIB:  # a commit that succeeded has taken the last blocks
            spare.unlink()
        for key in set(self.succeeds(cluster.cli("scan", "k", "--keys-only")).split()) - set(self.sizes):  # these puts timed out
            eventually(lambda key=key: cluster.http("a", "DELETE", f"/v1/kv/{key}").status in (204, 404), f"{key} is deleted")
        self.delete_a_quarter(cluster)
        self.delete_a_quarter(cluster)

        def has_room():
            """Values that are only in the logs must fit into the stores before the logs can go."""
            logs = sum(segment.stat().st_blocks * 512 for segment in cluster.data("a").glob("**/log-*"))
            return sum(self.sizes.values()) + logs <= 0.75 * DISK_BYTES

        while self.sizes and not poll(has_room, 10):
            self.delete_a_quarter(cluster)
        self.expect_writes(cluster)
        self.expect_values(cluster)

    def test_a_tmpfs_that_an_older_release_has_filled_recovers(self):
        self.recover_from_release("tmpfs")

    def test_an_ext4_that_an_older_release_has_filled_recovers(self):
        self.recover_from_release("ext4")

    def move_store(self, cluster, kind, size):
        """Puts only the store on a small disk, so neither the ballast nor a log can make room for it."""
        store = cluster.data("a") / "shard-s1/store"
        saved = store.rename(cluster.folder / "store")
        self.mount(store, kind, size)
        shutil.copytree(saved, store, dirs_exist_ok=True)
        return store

    def test_a_short_write_that_leaves_free_space_counts_as_a_full_disk(self):
        """Since Linux 6.16, ext4 takes a large write in parts of 2 MiB, and refuses a part that does not fit as a whole."""
        cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
        cluster.options = ["--idle-after", "0"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(self.put(cluster, 100), 201)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/large", VALUE[:5 * MIB]).status, 201)
        cluster.kill("a")
        store = self.move_store(cluster, "ext4", 128 * MIB)
        with open(store / "other", "wb") as other:
            os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(store).free - 7 * MIB // 2)
        cluster.start("a")
        self.wait_for_line(cluster, "a", "cannot commit: No space left on device", 3)
        eventually(lambda: cluster.http("a", "DELETE", "/v1/kv/large").status in (204, 404), "the large value is deleted")
        eventually(lambda: cluster.metric("a", "distrikv_checkpoints_total") > 0, "the delete lets the checkpoint succeed")
        self.assertNotIn("Input/output error", cluster.log("a"))
        self.expect_values(cluster)

    def test_status_says_when_deletes_need_other_space(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
        cluster.options = ["--idle-after", "0"]
        cluster.start("a")
        cluster.wait_ready("a")
        for _ in range(8):
            self.assertEqual(self.put(cluster, 100), 201)
        self.delete_a_quarter(cluster)
        cluster.kill("a")
        store = self.move_store(cluster, "tmpfs", 8 * MIB)
        with contextlib.suppress(OSError):
            (store / "other").write_bytes(VALUE)
        cluster.start("a")
        self.expect_values(cluster)
        remedy = "deletes make room only once 1 MiB is free"
        eventually(lambda: remedy in cluster.cli("status").stdout, "status names the remedy")
        os.truncate(store / "other", (store / "other").stat().st_size - MIB)
        eventually(lambda: cluster.metric("a", "distrikv_checkpoints_total") > 0, "the deletes are in the store")
        eventually(lambda: "All is well" in (report := cluster.cli("status").stdout) and remedy not in report, "the warning clears")
        self.expect_values(cluster)

    def test_low_disks_do_not_disturb_a_rolling_upgrade(self):
        cluster = self.small_cluster(THREE_NODES, programs=self.release(RELEASES[-1]))
        cluster.programs = PROGRAMS
        for node in "abc":
            cluster.stop(node)
            cluster.start(node)
            cluster.wait_ready("a", "b", "c")
            eventually(lambda: self.put(cluster, LARGEST) == 201, "a write succeeds")
        self.expect_values(cluster)
        for node in "abc":
            self.assertNotRegex(cluster.log(node), "malformed|damaged message")

    def test_an_evicting_quota_takes_five_times_the_disk(self):
        cluster = self.small_cluster(ONE_NODE)
        self.succeeds(cluster.cli("--timeout=60", "quota", "set", "cache/", f"{DISK_BYTES // 4}B", "--evict"))
        size = DISK_BYTES // 512

        def upload(number):
            return cluster.http("a", "PUT", f"/v1/files/ttl=7d/cache/{number}", VALUE[:size])
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual({(reply.status, reply.body) for reply in pool.map(upload, range(5 * 512)) if reply.status >= 300}, set())
