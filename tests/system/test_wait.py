"""The parameter `wait` on real nodes, also while they fail, stop and migrate slots."""

from nodes import PATIENCE_S, Response, connect, eventually
from test_transactions import TransactionTest, put

IF_MISSING = {"If-None-Match": "*"}


class Wait(TransactionTest):
    """Node c takes the requests, and has no shard."""

    def begin(self, method, target, body=None, headers=None, node="c"):
        """Sends a request, and returns its connection."""
        connection = connect(f"{self.nodes.hosts[node]}:8080", PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request(method, target, body, headers or {})
        return connection

    def answer(self, connection, status):
        reply = connection.getresponse()
        response = Response(reply.status, reply.headers, reply.read())
        self.assertEqual(response.status, status, response.body)
        return response

    def call(self, status, method, target, body=None, headers=None):
        return self.answer(self.begin(method, target, body, headers), status)

    def await_parked(self, node, count):
        eventually(lambda: self.nodes.metric(node, "distrikv_waiting_requests") == count, f"{count} requests wait on {node}")

    def queue(self, key, names):
        """Waiting puts in this order. They claim to be a minute apart, which no delay reverses."""
        return [self.begin("PUT", f"/v1/kv/{key}?wait=1h&waited={len(names) - index}m", name, IF_MISSING)
                for index, name in enumerate(names)]

    def hand_over(self, key, waiter, name):
        self.call(204, "DELETE", f"/v1/kv/{key}?forward=true")
        token = self.answer(waiter, 201).headers["ETag"]
        holder = self.call(200, "GET", f"/v1/kv/{key}?forward=true")
        self.assertEqual((holder.body.decode(), holder.headers["ETag"]), (name, token))

    def test_waits_end_with_a_change_a_timeout_their_client_or_their_node(self):
        self.start({"s1": ["a"], "s2": ["b"]}, keepers="abc")
        key, other = self.keys("web/")
        self.call(404, "GET", f"/v1/kv/{key}?wait=50ms")
        reader, lister = self.begin("GET", f"/v1/kv/{key}?wait=1h"), self.begin("GET", "/v1/kv?prefix=web/&wait=1h")
        self.await_parked("a", 1)
        self.expect(200, put(key, "1", content_type="text/plain"), put(other, "2"))
        found, listed = self.answer(reader, 200), self.answer(lister, 200)
        self.assertEqual((found.body, found.headers["Content-Type"]), (b"1", "text/plain"))
        self.assertEqual({item["key"]: item["value"] for item in listed.json()["items"]}, {key: "1", other: "2"})

        known_key, known_prefix = ({"If-None-Match": reply.headers["ETag"]} for reply in (found, listed))
        self.call(304, "GET", f"/v1/kv/{key}?wait=50ms", headers=known_key)
        self.call(304, "GET", "/v1/kv?prefix=web/&wait=50ms", headers=known_prefix)
        self.assertEqual(self.call(412, "PUT", f"/v1/kv/{key}?wait=50ms", b"x", IF_MISSING).headers["ETag"], found.headers["ETag"])
        reader = self.begin("GET", f"/v1/kv/{key}?wait=1h", headers=known_key)
        lister = self.begin("GET", "/v1/kv?prefix=web/&wait=1h", headers=known_prefix)
        self.await_parked("a", 1)
        self.call(200, "DELETE", "/v1/kv?prefix=web/")
        self.answer(reader, 404)
        self.assertNotEqual(self.answer(lister, 200).headers["ETag"], listed.headers["ETag"])

        self.call(201, "PUT", f"/v1/kv/{key}?wait=1h", b"holder", {**IF_MISSING, "Content-Type": "text/plain"})
        gone, patient, last = self.queue(key, ["gone", "patient", "last"])
        self.await_parked("a", 3)
        gone.close()
        eventually(lambda: self.nodes.metric("c", "distrikv_http_waiting_requests") == 2, "the put is withdrawn")
        self.hand_over(key, patient, "patient")

        local = self.begin("GET", f"/v1/kv/{other}?wait=1h", node="b")
        self.await_parked("b", 1)
        for node, waiter in ("b", local), ("c", last):
            self.assertEqual(self.nodes.stop(node), 0)
            self.assertIn("shutting down", self.answer(waiter, 503).json()["error"]["message"])
        self.assertEqual(self.nodes.metric("a", "distrikv_waiting_requests"), 0)

    def test_waits_keep_their_order_through_a_failover_and_a_migration(self):
        self.start({"s1": ["a", "b"]}, keepers="abc")
        self.call(201, "PUT", "/v1/kv/{x}lock?forward=true", b"holder")
        first, second, third = self.queue("{x}lock", ["first", "second", "third"])
        reader, lister = self.begin("GET", "/v1/kv/{x}new?wait=1h"), self.begin("GET", "/v1/kv?prefix={x}n&wait=1h")
        self.await_parked(self.nodes.primary("s1"), 4)
        killed = self.nodes.kill_primary("s1")
        self.await_parked("b" if killed == "a" else "a", 4)
        self.hand_over("{x}lock", first, "first")

        self.nodes.start(killed)
        self.nodes.wait_healthy()
        self.succeeds(self.nodes.cli("shard", "add", "s2", "a", "--fewer-copies"))
        self.succeeds(self.nodes.cli("shard", "remove", "s1"))
        self.await_parked("a", 3)
        self.hand_over("{x}lock", second, "second")
        self.hand_over("{x}lock", third, "third")
        self.call(201, "PUT", "/v1/kv/{x}new?forward=true", b"here")
        self.assertEqual(self.answer(reader, 200).body, b"here")
        self.assertEqual([item["value"] for item in self.answer(lister, 200).json()["items"]], ["here"])
