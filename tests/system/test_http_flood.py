"""The HTTP loop shares its thread with the actors. A flood of requests must not take it from them."""

import contextlib
import selectors
import socket
import time

from system_test import SystemTest

CONNECTIONS = 200
FLOOD_S = 4  # twice the time of a failover
REQUESTS = b"GET /v1/kv/k?forward=true HTTP/1.1\r\nHost: node\r\n\r\n" * 500


class HttpFloodTest(SystemTest):
    def test_a_flooded_primary_keeps_its_shard_and_serves_every_connection(self):
        cluster = self.cluster({"s": ["a", "b", "c"]})
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"v" * 4000).status, 201)
        before = cluster.http("b", "GET", "/v1/topology").json()
        served = set()
        with contextlib.ExitStack() as stack:
            selector = stack.enter_context(selectors.DefaultSelector())
            for _ in range(CONNECTIONS):
                connection = stack.enter_context(socket.create_connection((cluster.hosts["a"], 8080)))
                connection.sendall(REQUESTS)
                selector.register(connection, selectors.EVENT_READ, [0])
            end = time.monotonic() + FLOOD_S
            while time.monotonic() < end or len(served) < CONNECTIONS:
                ready = selector.select(30)
                self.assertTrue(ready, "the node has stopped answering")
                for key, _ in ready:
                    answers = key.fileobj.recv(1 << 20)
                    self.assertTrue(answers, "the node has closed a connection")
                    served.add(key.fd)
                    key.data[0] += answers.count(b"HTTP/1.1 ")
                    if key.data[0] >= 400:
                        key.data[0] -= 500
                        key.fileobj.sendall(REQUESTS)
        self.assertEqual(cluster.http("b", "GET", "/v1/topology").json(), before)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"w").status, 200)
