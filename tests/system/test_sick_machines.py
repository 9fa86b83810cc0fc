"""One sick machine of three loses no acknowledged write, the other two serve without an operator, and `status` names it.

`scripts/bench sick` measures how long that takes.
"""

import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import re
import tempfile
import threading

import distrikv
import sickness
from chart_machines import NODES, ChartMachines, key_of_each
from named_machines import isolate
from nodes import NO_ANSWER, PATIENCE_S, eventually, request
from system_test import SystemTest

SICK, *HEALTHY = NODES
ATTEMPT_S = 5
NAMES_THE_DISK = f"{SICK}.*disk|disk.*{SICK}"


class ThreeMachines(SystemTest):
    def setUp(self):
        self.acknowledged, self.serial = {}, itertools.count()

    def start(self, primary=None, options=()):
        if reason := sickness.absence():
            self.skipTest(reason)
        isolate()
        self.nodes = ChartMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(self.print_logs, self.nodes)
        self.addCleanup(self.nodes.close)
        self.nodes.options += options
        self.nodes.add_disks()
        self.nodes.form()
        if primary:
            self.nodes.lead_all(primary)
        self.disk = self.nodes.disks[SICK]

    def shards(self):
        return self.nodes.http(HEALTHY[0], "GET", "/v1/topology").json()["shards"]

    def new_keys(self):
        return key_of_each(self.shards(), f"key/{next(self.serial)}/")

    def put(self, key, size=2000):
        """Returns whether it was acknowledged."""
        value = key.encode().ljust(size, b".")
        with contextlib.suppress(*NO_ANSWER):
            if request(f"{self.nodes.hosts[HEALTHY[0]]}:8080", "PUT", f"/v1/kv/{key}", value, timeout_s=ATTEMPT_S).status < 300:
                self.acknowledged[key] = value
        return key in self.acknowledged

    @contextlib.contextmanager
    def writing(self, size=2000, pause_s=0.02):
        """Each shard has a writer of new keys."""
        def write(shard):
            while not stop.wait(pause_s):
                self.put(key_of_each(shards, f"key/{next(self.serial)}/")[shard], size)

        shards = self.shards()
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, shard) for shard in range(len(shards))]
            try:
                yield
            finally:
                stop.set()
        for writer in writers:
            writer.result()

    def expect_writes(self):
        for key in self.new_keys():
            eventually(lambda: self.put(key), f"{key} is written")

    def expect_nothing_lost(self):
        with distrikv.Client(list(map(self.nodes.rpc, HEALTHY)), timeout=PATIENCE_S) as client:
            stored = {item.key.decode(): item.value for item in client.scan()}
        self.assertEqual([key for key, value in self.acknowledged.items() if stored.get(key) != value], [])

    def expect_shards(self, holds, what):
        eventually(lambda: all(map(holds, self.shards())), what)

    def expect_problem(self, pattern):
        def is_reported():
            problems[:] = json.loads(self.nodes.cli("status", "--json", "--timeout=2", through=HEALTHY).stdout).get("problems", [])
            return any(re.search(pattern, problem) for problem in problems)

        problems = []
        with contextlib.suppress(AssertionError):
            return eventually(is_reported, "status reports it")
        self.fail(f"no problem matches {pattern!r}: {problems}")


class BadLink(ThreeMachines):
    def expect_takeover(self, fault, **load):
        with fault, self.writing(**load):
            self.expect_shards(lambda shard: shard["primary"] != SICK, "healthy nodes lead all shards")
            self.expect_writes()
            self.nodes.kill(SICK)
        self.expect_writes()
        self.expect_nothing_lost()
        self.expect_problem(SICK)

    def test_a_primary_whose_large_packets_are_lost_gives_way(self):
        self.start(primary=SICK)
        self.expect_takeover(sickness.lost_large_packets(SICK))

    def test_status_names_a_replica_whose_large_packets_are_lost(self):
        self.start(primary=HEALTHY[1])
        with sickness.lost_large_packets(SICK):
            self.expect_problem(f"{SICK} sent a small reply.*MTU")
        self.nodes.wait_healthy()

    def test_a_primary_with_a_thin_link_gives_way(self):
        self.start(primary=SICK)
        self.expect_takeover(sickness.thin_link(SICK), size=1 << 20, pause_s=0.5)

    def test_a_primary_with_a_thin_link_gives_way_while_a_replica_restarts(self):
        self.start(primary=SICK)
        with self.writing(size=100_000, pause_s=0.1):
            self.assertEqual(self.nodes.stop(HEALTHY[1]), 0)
            with sickness.thin_link(SICK, mbit_per_s=2):
                self.nodes.start(HEALTHY[1])
                eventually(lambda: any(shard["primary"] != SICK for shard in self.shards()), "a shard leaves the thin link")
                # The link can carry the writes of the last shard to both replicas. That shard need not move.
                self.expect_shards(lambda shard: set(HEALTHY) <= {shard["primary"], *shard["in_sync"]}, "both healthy nodes are in sync")
                self.expect_writes()
        self.expect_nothing_lost()

    def test_an_idle_primary_that_loses_packets_gives_way(self):
        self.start(primary=SICK)
        with sickness.lost_packets(SICK):
            self.expect_shards(lambda shard: {shard["primary"], *shard["in_sync"]} == set(HEALTHY), "only the healthy nodes are in sync")
            self.expect_writes()
        self.nodes.wait_healthy()
        self.expect_nothing_lost()

    def test_writes_resume_after_restarts_beside_a_node_whose_large_packets_are_lost(self):
        self.start(primary=SICK)
        with sickness.lost_large_packets(SICK):
            self.expect_shards(lambda shard: shard["primary"] != SICK, "healthy nodes lead all shards")
            with self.writing(size=3000):
                for node in HEALTHY:
                    self.expect_shards(lambda shard: set(HEALTHY) <= {shard["primary"], *shard["in_sync"]}, "both are in sync")
                    self.assertEqual(self.nodes.stop(node), 0)
                    self.nodes.start(node)
                    eventually(lambda: self.nodes.http(node, "GET", "/readyz").status == 200, f"{node} is ready")
            self.expect_writes()
        self.expect_nothing_lost()


class BadDisk(ThreeMachines):
    def expect_left_out(self):
        self.expect_shards(lambda shard: {shard["primary"], *shard["in_sync"]} == set(HEALTHY), "only the healthy nodes are in sync")
        self.expect_writes()
        self.expect_problem(NAMES_THE_DISK)

    def expect_left_out_during(self, fault):
        with self.writing(), fault:
            self.expect_left_out()
        self.nodes.wait_healthy()
        self.expect_nothing_lost()

    def test_a_slow_follower_is_dropped_and_returns(self):
        self.start(primary=HEALTHY[1])
        self.expect_left_out_during(self.disk.slow(0.2))

    def test_an_unevenly_slow_follower_is_dropped_and_returns(self):
        self.start(primary=HEALTHY[1])
        self.expect_left_out_during(self.disk.uneven())

    def test_an_idle_primary_whose_disk_hangs_is_replaced(self):
        self.start(primary=SICK)
        with self.disk.hung():
            self.expect_shards(lambda shard: shard["primary"] != SICK, "healthy nodes lead all shards")
        self.nodes.wait_healthy()

    def test_a_slow_primary_hands_over_and_returns(self):
        self.start(primary=SICK)
        self.expect_left_out_during(self.disk.slow(0.2))

    def test_a_slow_disk_is_better_than_none_when_the_primary_dies(self):
        self.start(primary=HEALTHY[1])
        with self.disk.slow(0.35):
            with self.writing():
                self.expect_left_out()
            self.nodes.kill(HEALTHY[1])
            self.expect_writes()
            self.expect_nothing_lost()
            with self.writing():
                self.expect_problem(f"{SICK} has a slow disk")
            done = self.nodes.cli("node", "zone", SICK, "slow", f"--timeout={PATIENCE_S:.0f}", through=HEALTHY[:1])
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_follower_whose_disk_hangs_is_dropped_and_returns(self):
        self.start(primary=HEALTHY[1])
        self.expect_left_out_during(self.disk.hung())

    def test_a_primary_whose_disk_hangs_is_replaced_and_returns(self):
        self.start(primary=SICK)
        self.expect_left_out_during(self.disk.hung())

    def test_shards_leave_a_full_disk_and_do_not_return_after_a_restart(self):
        self.start(primary=SICK)
        with self.writing(), sickness.full_disk(self.disk.folder, leave_bytes=4 << 20):
            self.expect_left_out()
            self.assertEqual(self.nodes.stop(SICK), 0)
            self.nodes.start(SICK)
            self.expect_problem(NAMES_THE_DISK)
            self.expect_left_out()
        self.nodes.wait_healthy()
        self.expect_nothing_lost()

    def test_a_restarted_follower_stays_out_until_its_disk_has_room(self):
        self.start(primary=HEALTHY[1])
        with sickness.full_disk(self.disk.folder, leave_bytes=4 << 20):
            self.expect_left_out()
            self.assertEqual(self.nodes.stop(SICK), 0)
        admissions = self.nodes.log(HEALTHY[1]).count(f"replica {SICK} is in sync")
        with sickness.full_disk(self.disk.folder, leave_bytes=70 << 20):  # just above the reserve
            self.nodes.start(SICK)
            self.expect_problem(f"{SICK} has a nearly full disk")
            self.expect_left_out()
            self.assertEqual(self.nodes.log(HEALTHY[1]).count(f"replica {SICK} is in sync"), admissions)
        self.nodes.wait_healthy()
        self.expect_nothing_lost()


class TooFewKeepers(SystemTest):
    def test_a_failover_is_refused_and_the_shard_serves_on(self):
        nodes = self.cluster({"s1": ["a", "b"]}, ["a", "k1", "k2"])
        nodes.wait_healthy()
        nodes.kill("k1", "k2")
        refused = eventually(lambda: "keepers" in (done := nodes.cli("failover", "s1", "--timeout=5")).stderr and done,
                             "the command names the keepers")
        self.assertEqual(refused.returncode, 3)
        eventually(lambda: nodes.http("a", "PUT", "/v1/kv/key", b"v").status < 300, "the primary takes writes")
        self.assertIn("keepers k1", nodes.cli("status", "--timeout=2").stdout)
        nodes.start("k1", "k2")
        nodes.wait_healthy()
        self.assertEqual(nodes.http("a", "GET", "/v1/topology").json()["shards"][0]["primary"], "a")


class TooFewCopies(ThreeMachines):
    def test_a_new_cluster_refuses_writes_on_one_copy(self):
        """The survivor is the only keeper, so nothing else keeps it from going on alone."""
        survivor = HEALTHY[0]
        self.nodes = self.cluster(dict.fromkeys(("s1", "s2"), [*HEALTHY, SICK]), [survivor])
        self.nodes.wait_healthy()
        self.nodes.stop(SICK)
        self.expect_writes()
        self.nodes.stop(HEALTHY[1])
        self.expect_shards(lambda shard: not shard["in_sync"], "the primaries are alone")
        for key, value in self.acknowledged.items():
            eventually(lambda: self.nodes.http(survivor, "GET", f"/v1/kv/{key}").body == value, "reads go on")
        refused, local = self.new_keys()
        self.assertEqual(self.nodes.http(survivor, "PUT", f"/v1/kv/{refused}", b"v").status, 503)
        self.assertEqual(self.nodes.http(survivor, "PUT", f"/v1/kv/{local}?ack=local", b"v").status, 201)
        self.expect_problem("writes")
        self.nodes.start(HEALTHY[1])
        self.expect_writes()
        self.assertEqual(self.nodes.http(survivor, "GET", f"/v1/kv/{refused}").status, 404)

    def test_status_names_the_node_that_stopped_last(self):
        self.start(options=["--initial-min-in-sync", "2"])
        self.expect_writes()
        for node in *HEALTHY, SICK:
            self.assertEqual(self.nodes.stop(node), 0)
        self.nodes.start(*HEALTHY)
        self.expect_problem(rf"[Ss]tart (node )?{SICK}\b")
        self.nodes.start(SICK)
        self.nodes.wait_healthy()
        self.expect_nothing_lost()
