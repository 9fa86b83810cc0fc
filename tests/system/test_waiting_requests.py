"""HTTP requests that wait hold no thread and delay no others, and batches count as HTTP."""

import json
import os
import re
import resource
import select
import socket

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

WAITING = 1_000
ATTEMPTS = 10


def batch(*operations: dict[str, str]) -> bytes:
    return json.dumps({"operations": operations}).encode()


def key_of(cluster: Cluster, shard: str) -> str:
    keys = (f"k{number}" for number in range(100))
    return next(key for key in keys if cluster.http("a", "GET", f"/v1/kv/{key}").headers["X-Shard"] == shard)


def raw_request(method: str, target: str, body: bytes = b"") -> bytes:
    return f"{method} {target} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def status_of(connection: socket.socket) -> int:
    """Reads one response."""
    with connection.makefile("rb") as stream:
        head = b"".join(iter(lambda: stream.readline().rstrip(b"\r\n"), b"")).decode()
        stream.read(int(re.findall(r"Content-Length: (\d+)", head)[0]))
    return int(head.split()[1])


class WaitingRequests(SystemTest):
    def test_a_thousand_waiting_requests_hold_no_thread_and_delay_no_others(self) -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        cluster = self.cluster({"near": ["a"], "far": ["b"], "stopped": ["c"]}, keepers=["a"])
        near, far, stopped = (key_of(cluster, shard) for shard in ("near", "far", "stopped"))
        puts = [{"op": "put", "key": key, "value": "v"} for key in (near, far, stopped)]
        gets = [{"op": "get", "key": key} for key in (near, far, stopped)]
        for operations in (puts, gets):
            eventually(lambda: cluster.http("a", "POST", "/v1/batch", batch(*operations)).json()["done"], "all shards answer")
        kinds = [raw_request("GET", f"/v1/kv/{stopped}?forward=true"), raw_request("PUT", f"/v1/kv/{stopped}?forward=true", b"v"),
                 raw_request("POST", "/v1/batch", batch(*gets)), raw_request("POST", "/v1/batch", batch(puts[2]))]
        waiting = [self.enterContext(socket.create_connection((cluster.hosts["a"], 8080), PATIENCE_S)) for _ in range(WAITING)]
        eventually(lambda: cluster.metric("a", "distrikv_http_connections") > WAITING, "all connections are accepted")
        answered = select.poll()
        for connection in waiting:
            answered.register(connection, select.POLLIN)
        tasks = f"/proc/{cluster.processes['a'].pid}/task"
        threads = len(os.listdir(tasks))

        # Requests wait for 5 s, which a starved machine can miss. A node that delays the others fails every attempt.
        for _ in range(ATTEMPTS):
            cluster.freeze("c")
            for number, connection in enumerate(waiting):
                connection.sendall(kinds[number % len(kinds)])
            values = [cluster.http("a", "GET", f"/v1/kv/{key}?forward=true").body for key in (near, far)]
            done = [cluster.http("a", "POST", "/v1/batch", batch(*operations[:2])).json()["done"] for operations in (puts, gets)]
            topology = cluster.http("a", "GET", "/v1/topology").status  # needs a worker
            # A worker's new thread overlaps its old one for a moment. The attempt counts only if the requests still wait afterwards.
            eventually(lambda: len(os.listdir(tasks)) <= threads, "the node has no more threads than before")
            ended_early = answered.poll(0)
            cluster.thaw("c")
            statuses = {status_of(connection) for connection in waiting}
            if not ended_early:
                break
        self.assertEqual(len(ended_early), 0)
        self.assertEqual((values, done, topology), ([b"v", b"v"], [True, True], 200))
        self.assertIn(200, statuses)
        self.assertLessEqual(statuses, {200, 503, 504})

    def test_a_local_batch_counts_as_http(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, keepers=["a"])
        increments = [{"op": "increment", "key": f"k{number}"} for number in range(20)]
        self.assertTrue(cluster.http("a", "POST", "/v1/batch", batch(*increments)).json()["done"])
        page = cluster.http("a", "GET", "/metrics").body.decode()
        counted = re.findall(r'^distrikv_operations_total{door="(\w+)",operation="increment",outcome="ok"} (\d+)$', page, re.MULTILINE)
        self.assertEqual(counted, [("http", "20")])
