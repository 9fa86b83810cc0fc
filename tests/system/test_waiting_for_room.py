"""A request within the limits waits for its turn, however small --memory is."""

import concurrent.futures
import http.client
import json
import os
import select
import time

from nodes import PATIENCE_S, eventually
from system_test import SystemTest

MIB = 1 << 20


def at_once(count, action):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(action, range(count)))


class WaitingForRoom(SystemTest):
    def small_cluster(self, shards, memory):
        cluster = self.cluster(shards, keepers=["a"], start=False)
        cluster.options = ["--memory", memory]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        return cluster

    def connect(self, cluster):
        connection = http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        return connection

    def test_large_uploads_and_downloads_all_succeed(self):
        cluster = self.small_cluster({"s1": ["a"], "s2": ["b"]}, "1GiB")
        value = os.urandom(8_000_000)

        def upload(number):
            return cluster.http("a", "PUT", f"/v1/files/{number}", iter([value]) if number % 2 else value).status
        self.assertEqual(at_once(8, upload), [201] * 8)
        self.assertEqual(at_once(16, lambda number: cluster.http("a", "GET", f"/v1/files/{number % 8}").body == value),
                         [True] * 16)

    def test_slow_transfers_do_not_hold_the_room(self):
        cluster = self.small_cluster({"s": ["a"]}, "64MiB")
        value = os.urandom(10 * MIB)
        self.assertEqual(cluster.http("a", "PUT", "/v1/files/large", value).status, 201)
        for _ in range(4):
            sender = self.connect(cluster)
            sender.request("PUT", "/v1/files/slow", b"begun", {"Content-Length": str(len(value))})
            reader = self.connect(cluster)
            reader.request("GET", "/v1/files/large")
            unread = reader.getresponse()
            self.assertEqual(unread.status, 200)
        self.assertEqual(cluster.http("a", "PUT", "/v1/files/state", value).status, 201)
        self.assertTrue(unread.read() == value)

    def test_status_names_the_holder_while_requests_wait(self) -> None:
        cluster = self.small_cluster({"s": ["a"]}, "64MiB")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/taken", b"").status, 201)
        holder, waiter = self.connect(cluster), self.connect(cluster)
        holder.request("PUT", "/v1/kv/taken?wait=10m", b"v" * 10 * MIB, {"If-None-Match": "*"})
        eventually(lambda: cluster.metric("a", "distrikv_http_waiting_requests") == 1, "the first put waits for its key")
        waiter.request("PUT", "/v1/kv/taken?wait=10m", b"", {"If-None-Match": "*", "Content-Length": str(10 * MIB)})
        eventually(lambda: cluster.metric("a", "distrikv_budget_largest_holding") >= 10 * MIB, "the shortage lasts")
        self.assertRegex(cluster.cli("status").stdout, r"(?s)1 request is waiting for memory.*holder\s+is\s+127\.")
        holder.close()
        waiter.close()
        eventually(lambda: cluster.metric("a", "distrikv_budget_used") == 0, "all budgets are free")
        cluster.wait_healthy()

    def test_heads_and_ranges_of_a_large_file_all_succeed(self):
        cluster = self.small_cluster({"s": ["a"]}, "64MiB")
        value = os.urandom(10 * MIB)
        self.assertEqual(cluster.http("a", "PUT", "/v1/files/large", value).status, 201)
        heads = at_once(16, lambda _: cluster.http("a", "HEAD", "/v1/files/large"))
        self.assertEqual({(head.status, head.headers["Content-Length"]) for head in heads}, {(200, str(len(value)))})
        parts = at_once(16, lambda n: cluster.http("a", "GET", "/v1/files/large", None, {"Range": f"bytes={n}-{n + 99}"}))
        self.assertEqual([part.body for part in parts], [value[n:n + 100] for n in range(16)])

    def test_workers_that_miss_a_large_job_wait_on_without_its_memory(self):
        cluster = self.small_cluster({"s": ["a"]}, "1GiB")
        job = os.urandom(8 * MIB)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/other", job).status, 201)
        workers = [self.connect(cluster) for _ in range(30)]
        for worker in workers:
            worker.request("GET", "/v1/kv/job?wait=10m")
        eventually(lambda: cluster.metric("a", "distrikv_http_waiting_requests") == len(workers), "all wait")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/job", job).status, 201)
        self.assertTrue(select.select([worker.sock for worker in workers], [], [], PATIENCE_S)[0])
        self.assertEqual(cluster.http("a", "DELETE", "/v1/kv/job").status, 204)
        self.assertTrue(cluster.http("a", "GET", "/v1/kv/other").body == job)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/job", b"next").status, 201)
        self.assertLessEqual({len(worker.getresponse().read()) for worker in workers}, {len(job), len(b"next")})

    def test_batches_and_scans_wait_while_a_node_is_frozen(self):
        cluster = self.small_cluster({"s1": ["a"], "s2": ["b"]}, "64MiB")
        operations = [{"op": op, "key": f"k{n}", **more} for n in range(8) for op, more in (("put", {"value": "v"}), ("get", {}))]
        batch = json.dumps({"operations": operations})
        connections = [self.connect(cluster) for _ in range(110)]
        cluster.freeze("b")
        for connection in connections[:100]:
            connection.request("GET", "/v1/kv")
        for connection in connections[100:]:
            connection.request("POST", "/v1/batch", batch)
        time.sleep(0.4)
        cluster.thaw("b")
        self.assertEqual({connection.getresponse().status for connection in connections}, {200})
