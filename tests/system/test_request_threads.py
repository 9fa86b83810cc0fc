"""A node with several request threads: --threads."""

import collections
import contextlib
import pathlib
import re
import time
from concurrent.futures import ThreadPoolExecutor

import distrikv
import msgpack
import zmq
from nodes import PATIENCE_S, connect, eventually, thread_names
from system_test import SystemTest

THREADS = ["main", "requests-1", "requests-2"]
CONNECTIONS = 48  # so many that chance leaves no thread without one
KEYS = [f"key/{number}" for number in range(60)]


def per_thread(cluster, name):
    page = cluster.http("a", "GET", "/metrics").body.decode()
    return {thread: float(value) for thread, value in re.findall(rf'^distrikv_thread_{name}{{thread="(.*)"}} (\S+)$', page, re.MULTILINE)}


class RequestThreads(SystemTest):
    def node(self, shards):
        cluster = self.cluster({f"s{number}": ["a"] for number in range(shards)}, ["a"], start=False)
        self.start(cluster, len(THREADS))
        return cluster

    def start(self, cluster, threads):
        cluster.options = ["--threads", str(threads)]
        cluster.start("a")
        cluster.wait_ready("a")

    def client(self, cluster):
        return distrikv.Client(cluster.rpc("a"), PATIENCE_S)

    def dealer(self, cluster):
        socket = self.enterContext(zmq.Context.instance().socket(zmq.DEALER))
        socket.linger, socket.rcvtimeo = 0, int(1000 * PATIENCE_S)
        socket.connect(f"tcp://{cluster.rpc('a')}")
        return socket

    def http_connections(self, cluster):
        connections = [self.enterContext(contextlib.closing(connect(f"{cluster.hosts['a']}:8080", PATIENCE_S))) for _ in range(CONNECTIONS)]
        for connection in connections:
            connection.connect()
        return connections

    def ask(self, connection, method, key, body=None):
        connection.request(method, f"/v1/kv/{key}", body)
        reply = connection.getresponse()
        return reply.status, reply.read()

    def test_the_number_can_change_at_any_restart(self):
        cluster = self.node(shards=4)
        for count, threads in enumerate((1, 8, 2), 1):
            with self.client(cluster) as client:
                self.assertEqual({client.increment(key) for key in KEYS}, {count})
            cluster.kill("a") if count % 2 else self.assertEqual(cluster.stop("a"), 0)
            self.start(cluster, threads)
            self.wait_for_line(cluster, "a", f"request threads: {threads} (--threads)")
            self.assertEqual(len(per_thread(cluster, "shards")), threads)
        with self.client(cluster) as client:
            self.assertEqual(set(client.get_many(KEYS)), {b"3"})

    def expect_all_threads_to_count_exactly(self, cluster):
        def over_http(connection):
            for key in KEYS[:10]:
                self.assertIn(self.ask(connection, "PUT", key, b"value")[0], (200, 201))
                self.assertEqual(self.ask(connection, "GET", key), (200, b"value"))

        def over_rpc(socket):
            for number, key in enumerate(KEYS[:10]):
                socket.send(msgpack.packb([1, 1, number + 1, 0, 0, [0, 0, [[1, key], [1, KEYS[0]]]]]))
                self.assertEqual([result[0] for result in msgpack.unpackb(socket.recv())[3]], [0, 0])

        sockets = [self.dealer(cluster) for _ in range(CONNECTIONS)]
        for door, use, connections, requests in ("http", over_http, self.http_connections(cluster), 20), ("rpc", over_rpc, sockets, 10):
            before = per_thread(cluster, "requests_total")
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(use, connections))
            grown = {thread: count - before[thread] for thread, count in per_thread(cluster, "requests_total").items()}
            self.assertEqual([thread for thread in grown if grown[thread] > 0], THREADS, door)
            self.assertEqual(sum(grown.values()), requests * CONNECTIONS, door)
        for door, operation, count in ("http", "put", 10), ("http", "get", 10), ("rpc", "get", 20):
            metric = f'distrikv_operations_total{{door="{door}",operation="{operation}",outcome="ok"}}'
            self.assertEqual(cluster.metric("a", re.escape(metric)), count * CONNECTIONS, metric)
        self.assertEqual(cluster.metric("a", "distrikv_shard_operations_total"), 40 * CONNECTIONS)
        for name in "cpu_seconds_total", "busy_seconds_total":
            eventually(lambda: all(per_thread(cluster, name).values()), f"every thread has {name}")

    def test_all_threads_serve_and_the_metrics_are_exact(self):
        cluster = self.node(shards=6)
        self.expect_all_threads_to_count_exactly(cluster)
        self.assertEqual(per_thread(cluster, "primaries"), dict.fromkeys(THREADS, 2))
        [report] = cluster.http("a", "GET", "/v1/cluster").json()["nodes"]
        self.assertEqual([(thread["name"], thread["shards"]) for thread in report["threads"]], [(name, 2) for name in THREADS])
        # After the report, the node reads the marker of an unfinished restore.
        self.assertEqual(sum(thread["requests"] for thread in report["threads"]) + 1, cluster.metric("a", "distrikv_thread_requests_total"))

    def test_a_node_with_one_shard_uses_all_threads(self):
        cluster = self.node(shards=1)
        self.expect_all_threads_to_count_exactly(cluster)
        self.assertEqual(sorted(per_thread(cluster, "shards").values()), [0, 0, 1])

    def test_pipelined_writes_keep_their_order_on_every_shard(self):
        cluster = self.node(shards=6)
        socket = self.dealer(cluster)
        counts = collections.Counter()
        expected = {}
        for request in range(1, 301):
            keys = [KEYS[(request + 7 * step) % 20] for step in range(1 + request % 4)]  # whole requests between split ones
            counts.update(keys)
            expected[request] = [str(counts[key]).encode() for key in keys]
            socket.send(msgpack.packb([1, 1, request, 0, 0, [0, 0, [[4, key, False, 1] for key in keys]]]))
        replies = [msgpack.unpackb(socket.recv(), raw=True) for _ in expected]
        self.assertEqual({reply[2]: [result[4] for result in reply[3]] for reply in replies}, expected)

    def test_added_shards_go_to_other_threads_and_are_found_from_all(self):
        cluster = self.node(shards=1)
        connections = self.http_connections(cluster)
        with self.client(cluster) as client:
            client.put_many({key: key for key in KEYS})
        for shard in "s1", "s2":
            self.succeeds(cluster.cli("--timeout=60", "shard", "add", shard, "a"))
        self.assertEqual(per_thread(cluster, "primaries"), dict.fromkeys(THREADS, 1))
        self.succeeds(cluster.cli("--timeout=60", "shard", "remove", "s0"))
        for connection, key in zip(connections, KEYS):
            self.assertEqual(self.ask(connection, "GET", key), (200, key.encode()))

    def test_a_quota_holds_for_all_threads_together(self):
        cluster = self.node(shards=3)
        limit, value = 100_000, bytes(990)
        self.succeeds(cluster.cli("--timeout=60", "quota", "set", "app/", f"{limit}B"))
        connections = self.http_connections(cluster)
        statuses = collections.Counter(self.ask(connections[number % CONNECTIONS], "PUT", f"app/{number:06}", value)[0] for number in range(300))
        self.assertIn(507, statuses)
        self.assertLessEqual(set(statuses), {201, 429, 507})
        self.assertLessEqual(statuses[201], 1.2 * limit / 1000)
        eventually(lambda: cluster.metric("a", "distrikv_quota_used_bytes") == 1000 * statuses[201], "the count is exact")

    def test_an_idle_node_sleeps(self):
        cluster = self.node(shards=1)
        for connection in self.http_connections(cluster):
            self.ask(connection, "PUT", "key", b"value")
        pid = cluster.processes["a"].pid
        files = {name: pathlib.Path(f"/proc/{pid}/task/{thread}/status")
                 for thread, name in reversed(thread_names(pid).items()) if name in THREADS}
        self.assertEqual(sorted(files), THREADS)

        def field(name):
            return [re.search(rf"^{name}:\s+(\w+)", files[thread].read_text(), re.MULTILINE)[1] for thread in THREADS]

        def sleeps():
            """A thread that spins never wakes up either, so the state counts too. A member and the registrar have timers,
            and each HTTP loop reads the clock ten times a second."""
            before = field("voluntary_ctxt_switches")
            time.sleep(1)
            wakeups = [int(now) - int(old) for old, now in zip(before, field("voluntary_ctxt_switches"))]
            return min(wakeups) <= 11 and sum(wakeups) < 80 and set(field("State")) == {"S"}
        eventually(sleeps, "the threads sleep")
