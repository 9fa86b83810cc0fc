"""What waiting for a prefix costs, by the nodes' count of reads, and what a dead shard does to other requests."""

import contextlib
import http.client
import multiprocessing.pool
import resource
import socket
import time
from typing import Any

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import RELEASES
from test_client_locks import KINDS
from test_transactions import TransactionTest, add, put

WAITERS = 5000
KEYS = {b"web/%d" % number: b"10.0.0.1:80" for number in range(1000)}


class PrefixWaitsTest(TransactionTest):
    nodes: Cluster

    def setUp(self) -> None:
        self.pool = self.enterContext(multiprocessing.pool.ThreadPool(len(KINDS)))

    def client(self) -> distrikv.Client:
        return self.enterContext(distrikv.Client(self.nodes.rpc("a"), PATIENCE_S))

    def total(self, metric: str) -> float:
        return sum(self.nodes.metric(node, metric) for node in self.nodes.running())

    def reads(self) -> float:
        """Once they have stopped rising."""
        def settled() -> list[float]:
            before = self.total("distrikv_shard_operations_total")
            time.sleep(0.5)
            return [before] if self.total("distrikv_shard_operations_total") == before else []
        return eventually(settled, "no more reads")[0]

    def await_waiters(self, count: int) -> None:
        eventually(lambda: self.total("distrikv_http_waiting_requests") == count, f"{count} requests wait")

    def begin_in_all_clients(self, etag: distrikv.Version | None) -> list[Any]:
        doors = [self.enterContext(contextlib.closing(kind(self.nodes.rpc("a")))) for kind in KINDS]
        return [self.pool.apply_async(door.wait_prefix, (b"web/", etag, 4 * PATIENCE_S)) for door in doors]

    def test_thousands_of_waiters_share_one_read(self) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.start({"s1": ["a"], "s2": ["a"]})
        client = self.client()
        client.put_many(KEYS)
        etag = self.nodes.http("a", "GET", "/v1/kv?prefix=web/&wait=0s").headers["ETag"]
        waiters = [self.enterContext(socket.create_connection((self.nodes.hosts["a"], 8080), PATIENCE_S)) for _ in range(WAITERS)]
        for waiter in waiters:
            waiter.sendall(f"GET /v1/kv?prefix=web/&wait=1h HTTP/1.0\r\nIf-None-Match: {etag}\r\n\r\n".encode())
        self.await_waiters(WAITERS)
        before = self.reads()
        client.put("web/7", "changed")
        answers = set()
        for waiter in waiters:
            with waiter, http.client.HTTPResponse(waiter) as response:
                response.begin()
                answers.add((response.status, response.read()))
        self.assertEqual([(status, body.count(b'"key"'), b"changed" in body) for status, body in answers], [(200, len(KEYS), True)])
        self.assertEqual(self.reads() - before, 2)  # the put, and one read

    def test_idle_clients_cause_no_reads_and_leave_a_frozen_node(self) -> None:
        self.start({"s1": ["a"]}, keepers="abc")
        client = self.client()
        client.put("web/a", b"\xff", content_type="image/png")
        waits = self.begin_in_all_clients(client.wait_prefix("web/", timeout=0).etag)
        self.await_waiters(len(KINDS))
        before = self.reads()
        time.sleep(6)  # each has asked again
        self.assertEqual(self.reads(), before)
        self.nodes.freeze(max("bc", key=lambda node: self.nodes.metric(node, "distrikv_http_waiting_requests")))
        client.put(b"web/\xfe", "", ttl=600)
        expected = client.wait_prefix("web/", timeout=0)
        for listing in (wait.get(PATIENCE_S) for wait in waits):
            self.assertEqual(listing.etag, expected.etag)
            self.assertEqual([(*item[:3], item.content_type, item.ttl_ms is None) for item in listing.items],
                             [(*item[:3], item.content_type, item.ttl_ms is None) for item in expected.items])

    def test_clients_wait_at_released_nodes(self) -> None:
        self.nodes = self.cluster({"s1": ["a"]}, ["a"], start=False)
        self.nodes.programs = self.release(RELEASES[-1])
        self.nodes.start("a")
        self.nodes.wait_healthy()
        waits = self.begin_in_all_clients(None)
        self.await_waiters(len(KINDS))
        self.client().put("web/a", "up")
        self.assertEqual([wait.get(PATIENCE_S).items[0].value for wait in waits], [b"up"] * len(KINDS))

    def test_requests_that_need_a_dead_shard_lock_nothing(self) -> None:  # T15
        self.start()
        first, second, dead = self.keys("web/")
        self.nodes.kill("c")
        transfer = [add(first, -2), add(second, 1), add(dead, 1)]
        self.expect(503, *transfer)  # the home has noticed
        head = self.nodes.metric("b", "distrikv_copy_head")
        refused = self.pool.apply_async(self.send, transfer)
        writes = 0
        while not refused.ready():
            self.expect(200, put(second, "1"))
            writes += 1
            time.sleep(0.05)
        self.assertEqual(refused.get().status, 503)
        self.assertEqual(self.nodes.metric("b", "distrikv_copy_head") - head, writes)  # it has logged no intent
