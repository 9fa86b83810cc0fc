"""A node stays within --memory, and an idle shard releases memory."""

import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import re
import subprocess
import tempfile
import threading
from collections.abc import Iterator

import distrikv
from nodes import NO_ANSWER, PATIENCE_S, PROGRAMS, Cluster, connect, eventually
from system_test import SystemTest
from teams import Team

MIB = 1 << 20
VALUE = b"v" * 20_000
BATCH = 16
WRITERS = 4


def anonymous_bytes(cluster: Cluster, node: str) -> int:
    status = pathlib.Path(f"/proc/{cluster.processes[node].pid}/status").read_text(encoding="utf-8")
    return int(re.findall(r"RssAnon:\s*(\d+) kB", status)[0]) * 1024


def deep_stacks(cluster: Cluster, node: str) -> int:
    """The number of thread stacks that hold more than 128 KiB."""
    maps = pathlib.Path(f"/proc/{cluster.processes[node].pid}/smaps").read_text(encoding="utf-8")
    sizes = re.findall(r"^Size: +(\d+) kB\n(?:.*\n)*?Anonymous: +(\d+) kB", maps, re.MULTILINE)
    stack_kib, _ = collections.Counter(size for size, _ in sizes if int(size) >= 1024).most_common(1)[0]
    return sum(size == stack_kib and int(used) > 128 for size, used in sizes)


@contextlib.contextmanager
def sampling(cluster: Cluster, *nodes: str) -> Iterator[list[int]]:
    """Collects the memory use of these nodes, or of all."""
    samples: list[int] = []
    done = threading.Event()

    def sample() -> None:
        while not done.wait(0.005):
            samples.extend(anonymous_bytes(cluster, node) for node in nodes or cluster.running())

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sampler = pool.submit(sample)
        try:
            yield samples
        finally:
            done.set()
        sampler.result()


def write(cluster: Cluster, keys: int) -> None:
    def write_part(writer: int) -> None:
        with distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S) as client:
            for first in range(writer * BATCH, keys, WRITERS * BATCH):
                client.put_many({f"key-{number}": VALUE for number in range(first, first + BATCH)})

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write_part, range(WRITERS)))


class Memory(SystemTest):
    def start(self, cluster: Cluster, *options: str) -> None:
        cluster.options = list(options)
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)

    def assert_has(self, cluster: Cluster, keys: int) -> None:
        with distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S) as client:
            self.assertEqual(client.count("key-"), keys)
            self.assertEqual(client.get(f"key-{keys - 1}"), VALUE)

    def test_shards_share_the_budget_under_load(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"], "s3": ["a"]}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "64MiB")
        with sampling(cluster) as samples:
            write(cluster, 8_000)
            self.assert_has(cluster, 8_000)
        self.assertLess(max(samples), 64 * MIB)
        self.assertEqual(cluster.metric("a", "distrikv_memory_budget_bytes"), 64 * MIB)
        self.assertGreater(cluster.metric("a", "distrikv_memory_used_bytes"), MIB)
        self.wait_for_line(cluster, "a", "memory budget: 64 MiB (--memory)")
        largest = b"x" * (16 * MIB)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/largest", largest).status, 201)
        self.assertTrue(cluster.http("a", "GET", "/v1/kv/largest").body == largest)

    def test_http_workers_keep_shallow_stacks(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, keepers=["a"])
        at_start = deep_stacks(cluster, "a")
        with concurrent.futures.ThreadPoolExecutor(64) as pool:
            for path in "/v1/usage", "/v1/topology":
                self.assertEqual(set(pool.map(lambda _: cluster.http("a", "GET", path).status, range(320))), {200})
        self.assertLessEqual(deep_stacks(cluster, "a"), at_start + 3)

    def test_recovery_of_a_larger_log_stays_within_the_budget(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, keepers=["a"], start=False)
        self.start(cluster, "--memtable", "256MiB", "--idle-after", "0")
        write(cluster, 8_000)
        cluster.kill("a")
        with sampling(cluster) as samples:
            self.start(cluster, "--memory", "64MiB")
        self.assertLess(max(samples), 64 * MIB)
        self.assert_has(cluster, 8_000)

    def test_an_idle_primary_and_its_replica_checkpoint_and_release_memory(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, keepers=["a"], start=False)
        self.start(cluster, "--idle-after", "0.5")
        write(cluster, 3_200)
        for node in "ab":
            eventually(lambda: cluster.metric(node, "distrikv_memtable_bytes") == 0, f"{node} has checkpointed")
            eventually(lambda: anonymous_bytes(cluster, node) < 32 * MIB, f"{node} has released its memory")
        self.assert_has(cluster, 3_200)

    def test_shards_keep_no_large_value_in_memory(self) -> None:
        cluster = self.cluster({f"s{number}": ["a"] for number in range(8)}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "128MiB", "--idle-after", "0")
        value = bytes(8 * MIB)
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        watch = self.enterContext(contextlib.closing(http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S)))
        watch.request("GET", "/v1/watch?prefix=other")
        self.enterContext(watch.getresponse())
        with sampling(cluster) as samples:
            for number in range(12):
                client.put(f"key-{number}", value)
        self.assertLess(max(samples), 128 * MIB)
        eventually(lambda: anonymous_bytes(cluster, "a") < 32 * MIB, "the values are only on disk")

    def test_concurrent_reads_of_large_values_stay_near_the_budget(self) -> None:
        cluster = self.cluster({f"s{number}": ["a"] for number in range(4)}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "256MiB")
        keys = [f"k{number}" for number in range(6)]
        for key in keys:
            eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"v" * 16 * MIB).status < 300, f"{key} is stored")
        batch = json.dumps({"operations": [{"op": "get", "key": key} for key in keys]}).encode()
        requests = [("POST", "/v1/batch", batch), ("POST", "/v1/batch", batch), ("GET", "/v1/kv")] * 8
        with sampling(cluster) as samples, concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            statuses = set(pool.map(lambda request: cluster.http("a", *request).status, requests))
        self.assertLessEqual(statuses, {200, 503})
        self.assertLess(max(samples), 384 * MIB)
        eventually(lambda: cluster.http("a", "GET", "/v1/kv").status == 200, "a scan gets a page from each shard")

    def test_a_forwarder_keeps_no_abandoned_writes_for_a_frozen_owner(self) -> None:
        cluster = self.cluster({"s": ["b"]}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "64MiB")
        value = b"v" * MIB

        def put_and_give_up(writer: int) -> None:
            for _ in range(12):
                with contextlib.suppress(*NO_ANSWER), contextlib.closing(connect(f"{cluster.hosts['a']}:8080", 0.2)) as connection:
                    connection.request("PUT", f"/v1/kv/{writer}", value)
                    connection.getresponse()

        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/first", value).status < 300, "a forwards writes")
        cluster.freeze("b")
        with sampling(cluster, "a") as samples, concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(put_and_give_up, range(16)))
        self.assertLess(max(samples), 64 * MIB)
        cluster.thaw("b")
        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/last", value).status < 300, "a forwards writes again")

    def test_batches_that_read_large_values_from_many_shards_stay_near_the_budget(self) -> None:
        cluster = self.cluster({f"s{number}": ["a"] for number in range(8)}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "128MiB")
        keys = {cluster.http("a", "GET", f"/v1/kv/k{number}").headers["X-Shard"]: f"k{number}" for number in range(40)}.values()
        self.assertEqual(len(keys), 8)
        for key in keys:
            eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"v" * 16 * MIB).status < 300, f"{key} is stored")
        eventually(lambda: anonymous_bytes(cluster, "a") < 32 * MIB, "the values are only on disk")
        batch = json.dumps({"operations": [{"op": "get", "key": key} for key in keys]}).encode()

        def sizes_of_values() -> set[int]:
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                responses = list(pool.map(lambda _: cluster.http("a", "POST", "/v1/batch", batch), range(4)))
            self.assertLessEqual({response.status for response in responses}, {200, 429})
            results = [one for response in responses for one in response.json().get("results", [])]
            return {len(one["value"]) for one in results if "value" in one}
        with sampling(cluster) as samples:
            # On a busy machine, all four may time out.
            self.assertEqual(eventually(sizes_of_values, "one of four concurrent batches gets a value"), {16 * MIB})
        self.assertLess(max(samples), 160 * MIB)

        def sizes_for_a_lone_batch() -> list[int]:
            results = cluster.http("a", "POST", "/v1/batch", batch).json().get("results", [])
            return [len(one["value"]) for one in results if "value" in one]
        self.assertEqual(eventually(sizes_for_a_lone_batch, "a lone batch gets a value"), [16 * MIB])

    def test_a_session_and_an_initial_watch_read_one_large_value_at_a_time(self) -> None:
        cluster = self.cluster({f"s{number}": ["a"] for number in range(16)}, keepers=["a"], start=False)
        self.start(cluster, "--memory", "256MiB", "--idle-after", "1s")
        keys = sorted({cluster.http("a", "GET", f"/v1/kv/k{number}").headers["X-Shard"]: f"k{number}" for number in range(99)}.values())
        for key in keys:
            eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"v" * 6 * MIB).status < 300, f"{key} is stored")
        eventually(lambda: anonymous_bytes(cluster, "a") < 32 * MIB, "the values are only on disk")

        def first_page(query: str) -> list[str]:
            reply = cluster.http("a", "GET", f"/v1/kv?{query}", None, {"X-Session": "new"})
            return [item["key"] for item in reply.json().get("items", [])]

        with sampling(cluster) as samples, Team(cluster, 1) as team:
            self.assertEqual(eventually(lambda: first_page("prefix=k"), "a page arrives"), keys[:1])
            self.assertEqual(eventually(lambda: first_page("prefix=k&reverse=true"), "a page arrives"), keys[-1:])
            events = list(itertools.takewhile(lambda event: event != "synced", team.watch("prefix=k&initial=true")))
        self.assertEqual(events.count("put"), len(keys))
        self.assertLess(max(samples), len(keys) * 6 * MIB)

    def test_a_budget_that_cannot_be_kept_is_refused(self) -> None:
        data = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "data"
        for options, message in ((["--memory", "256"], "at least 64MiB"),
                                 (["--memory", "0.5GiB"], "a whole number"),
                                 (["--memory", "50%"], "a whole number"),
                                 (["--idle-after", "10ms"], "from 100ms to 24h"),
                                 (["--scrub-interval", "weekly"], "is not a duration"),
                                 (["--scrub-rate", "0"], "--scrub-rate"),
                                 (["--memory", "256MiB", "--memtable", "128MiB"], "lower --memtable")):
            done = subprocess.run([str(PROGRAMS / "distrikvd"), "--data", str(data), *options],
                                  capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertIn(message, done.stderr)
        crowded = self.cluster({f"s{number}": ["a"] for number in range(10)}, keepers=["a"], start=False)
        self.start(crowded, "--memory", "64MiB")  # shards that were added later must not prevent a restart
        self.wait_for_line(crowded, "a", "10 shards need 60 MiB; raise --memory")


class VolatileShards(SystemTest):
    def volatile_cluster(self, **budgets: str) -> Cluster:
        """One shard with a replica on each of the named nodes."""
        cluster = self.cluster({"cache": list(budgets)}, keepers=["a"], start=False)
        with cluster.topology_file.open("a", encoding="utf-8") as topology:
            topology.write('store = "memory"\n')
        for node, budget in budgets.items():
            cluster.options = ["--memory", budget]
            cluster.start(node)
        cluster.wait_healthy()
        return cluster

    def fill(self, cluster: Cluster, client: distrikv.Client, smallest: str) -> int:
        """Returns how many values were accepted. The node `smallest` has a budget of 64 MiB."""
        with sampling(cluster, smallest) as samples, self.assertRaisesRegex(distrikv.DiskFull, "volatile shard is full.*--memory"):
            for number in range(2_000):
                client.put(f"key-{number}", 5 * VALUE)
        self.assertLess(max(samples), 64 * MIB)
        self.assertGreater(number, 100)
        return number

    def test_a_full_shard_refuses_puts_and_serves_reads_and_deletes(self) -> None:
        cluster = self.volatile_cluster(a="64MiB")
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        with sampling(cluster) as samples:
            for _ in range(80):
                client.put("overwritten", bytes(MIB // 2))
        self.assertLess(max(samples), 48 * MIB, "the log is counted too")
        accepted = self.fill(cluster, client, "a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/small", b"v").status, 507)
        self.assertIn("the volatile shard is full", cluster.cli("status").stdout)
        self.assertEqual(client.count("key-"), accepted)
        self.assertTrue(client.delete("overwritten"))
        client.put("small", b"v")
        self.succeeds(cluster.cli("del-all", "key-"))
        client.put("large", bytes(10 * MIB))

    def test_a_migration_pauses_before_it_fills_its_destination(self) -> None:
        cluster = self.volatile_cluster(a="1GiB")
        cluster.options = ["--memory", "64MiB"]
        cluster.join("b", "a")
        with distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S) as client:
            client.put_many({f"key-{number}": 5 * VALUE for number in range(500)})
        cluster.wait_ready("b")
        command = self.enterContext(subprocess.Popen(cluster.command("shard", "add", "more", "b", "--volatile"), stdout=subprocess.DEVNULL))
        self.addCleanup(command.kill)
        eventually(lambda: "the memory of node b is nearly full" in cluster.cli("status").stdout, "the migration pauses")
        self.assertLess(anonymous_bytes(cluster, "b"), 64 * MIB)

    def test_the_smallest_replica_limits_a_shard_and_can_copy_it_when_it_is_full(self) -> None:
        cluster = self.volatile_cluster(a="1GiB", b="64MiB")
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        accepted = self.fill(cluster, client, "b")
        cluster.kill("b")
        cluster.start("b")
        cluster.wait_ready("b")
        self.assertEqual(cluster.http("b", "GET", f"/v1/kv/key-{accepted - 1}?read=replica").body, 5 * VALUE)
