"""The HTTP routes of job queues on real nodes: the steps of a job, bad input, batches and grants."""

import base64
import concurrent.futures
import hashlib
import json
import urllib.parse
from unittest import mock

from nodes import PATIENCE_S, connect, eventually
from system_test import SystemTest

MIB = 1 << 20
NAME = "1700000000000000-" + "a" * 24


class QueueApi(SystemTest):
    def send(self, status, method, target, body=None, headers=None, node="a"):
        reply = self.nodes.http(node, method, target, body, headers)
        self.assertEqual(reply.status, status, f"{method} {target[:100]}: {reply.body[:300]}")
        return reply

    def add(self, queue, job=b"job", query="", **options):
        return self.send(201, "POST", f"/v1/queues/{queue}?{query}", job, **options).body.decode()

    def take(self, queue, query="", status=200, **options):
        return self.send(status, "POST", f"/v1/take/{queue}?{query}", **options)

    def finish(self, job, status=204, **options):
        self.send(status, "DELETE", f"/v1/receipts/{job.headers['X-Receipt']}", **options)

    def change(self, job, query, status=204, **options):
        self.send(status, "POST", f"/v1/receipts/{job.headers['X-Receipt']}?{query}", **options)

    def counts(self, queue):
        counts = self.send(200, "GET", f"/v1/queues/{queue}").json()
        return [counts[name] for name in ("ready", "held", "delayed", "dead")]

    def keys(self, prefix):
        items = self.send(200, "GET", f"/v1/kv?keys_only&limit=1000&prefix={urllib.parse.quote(prefix)}").json()["items"]
        return [item["key"].removeprefix(prefix) for item in items]

    def batch(self, status, *operations, atomic=True, **options):
        return self.send(status, "POST", "/v1/batch", json.dumps({"atomic": atomic, "operations": operations}).encode(), **options).json()

    def await_takers(self, node, count):
        eventually(lambda: self.nodes.metric(node, "distrikv_http_waiting_requests") == count, f"{count} takers wait at {node}")

    def test_an_open_cluster(self):
        self.nodes = self.cluster()
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(12))
        self.addCleanup(self.nodes.close)  # before the pool waits for its takers
        for check in (self.check_a_job_from_add_to_finish, self.check_order, self.check_delays_and_holds, self.check_dead_jobs,
                      self.check_large_jobs, self.check_idempotent_adds, self.check_batches, self.check_waiting_takers,
                      self.check_rival_nodes, self.check_a_long_queue, self.check_other_keys, self.check_bad_input,
                      self.check_a_full_quota, self.check_shutdown):
            with self.subTest(check.__name__):
                check()

    def check_a_job_from_add_to_finish(self):
        for node in "abc":
            self.take("shop/mail", status=204, node=node)
            added = self.send(201, "POST", "/v1/queues/shop/mail", b"\xff\0", {"Content-Type": "image/png"}, node=node)
            job_id = added.body.decode()
            self.assertEqual(added.headers["X-Job-Id"], job_id)
            [key] = self.keys("shop/{mail}.queue/")
            self.assertRegex(key, rf"^ready/\d{{16}}-{job_id}$")
            self.assertIn("oldest_age_ms", self.send(200, "GET", "/v1/queues/shop/mail").json())
            job = self.take("shop/mail", node=node)
            self.assertEqual((job.body, *map(job.headers.get, ("Content-Type", "X-Job-Id", "X-Try"))), (b"\xff\0", "image/png", job_id, "1"))
            self.assertRegex(job.headers["X-Receipt"], rf"^c2hvcC9tYWls\.r\.{key.removeprefix('ready/')}\.\d+-\d+$")
            self.assertEqual(self.counts("shop/mail"), [0, 1, 0, 0])
            self.take("shop/mail", status=204)
            self.change(job, "hold=1h", node=node)
            self.finish(job, node=node)
            self.finish(job, node="b")
            for query in "hold=1h", "delay=0s":
                self.change(job, query, 412)
            self.assertEqual(self.keys("shop/{mail}.queue/"), [])
        self.assertEqual(self.send(200, "GET", "/v1/queues/shop/mail").json(), {"ready": 0, "held": 0, "delayed": 0, "dead": 0})

    def check_order(self):
        """A lone worker moves between the nodes, and finishes nothing."""
        added = [self.add("order", b"") for _ in range(60)]
        self.assertEqual([self.take("order", node="abc"[i % 3]).headers["X-Job-Id"] for i in range(60)], added)

    def check_delays_and_holds(self):
        self.add("time", b"far", "delay=1h")
        job_id = self.add("time", b"near", "delay=200ms", headers={"Content-Type": "text/csv"})
        first = self.take("time", "wait=1m&hold=100ms", node="b")
        second = self.take("time", "wait=1m", node="c")
        self.assertEqual([(job.body, job.headers["X-Try"]) for job in (first, second)], [(b"near", "1"), (b"near", "2")])
        self.finish(first, 412)
        self.change(second, "delay=100ms")
        self.finish(second, 412)
        third = self.take("time", "wait=1m")
        self.assertEqual([third.headers[name] for name in ("X-Job-Id", "X-Try", "Content-Type")], [job_id, "3", "text/csv"])
        self.change(third, "delay=1h")
        self.take("time", "wait=50ms", 204)
        self.assertEqual(self.counts("time"), [0, 0, 2, 0])

    def check_dead_jobs(self):
        ids = [self.add("dead", job, headers={"Content-Type": "a/b"}) for job in (b"0", b"\xff", b"2", b"3")]
        for _ in ids:
            self.change(self.take("dead", "tries=1"), "delay=0s")
        self.take("dead", "tries=1", 204)
        self.assertEqual(self.counts("dead"), [0, 0, 0, 4])
        page = self.send(200, "GET", "/v1/dead/dead?limit=2").json()
        death = {"size": 1, "tries": 1, "error": mock.ANY, "died_at_ms": mock.ANY}
        self.assertEqual(page["items"], [{"id": ids[0], "value": "0", "content_type": "a/b", **death},
                                         {"id": ids[1], "value_b64": "/w==", "content_type": "a/b", **death}])
        self.assertEqual([item["id"] for item in self.send(200, "GET", f"/v1/dead/dead?cursor={page['cursor']}").json()["items"]], ids[2:])
        self.assertEqual(self.send(200, "POST", f"/v1/dead/dead?id={ids[2]}").json(), {"revived": 1})
        self.send(404, "POST", f"/v1/dead/dead?id={ids[2]}")
        self.assertEqual(self.send(200, "DELETE", f"/v1/dead/dead?id={ids[0]}").json(), {"deleted": 1})
        self.assertEqual(self.send(200, "POST", "/v1/dead/dead").json(), {"revived": 2})
        self.assertEqual(self.send(200, "DELETE", "/v1/dead/dead").json(), {"deleted": 0})
        for job_id in ids[2], ids[1], ids[3]:
            job = self.take("dead", "tries=1")
            self.assertEqual([job.headers[name] for name in ("X-Job-Id", "X-Try", "Content-Type")], [job_id, "1", "a/b"])

    def check_large_jobs(self):
        self.send(413, "POST", "/v1/queues/large", b"x" * (MIB + 1))
        self.batch(413, {"op": "add_job", "queue": "large", "value": "x" * (MIB + 1)})
        self.add("large", b"x" * MIB)
        for node in "abc":
            job = self.take("large", node=node)
            self.assertTrue(job.body == b"x" * MIB)
            self.change(job, "delay=0s", node=node)

    def check_idempotent_adds(self):
        once = {"Idempotency-Key": "order-17"}
        job_id = self.add("once", b"mail", headers=once)
        digest = hashlib.sha256(b"order-17\x000\x00mail").hexdigest()[:32]
        stored = self.send(200, "GET", f"/v1/kv/%7Bonce%7D.queue/ids/{digest}")
        self.assertRegex(stored.body.decode(), rf"^ready/\d{{16}}-{job_id}$")
        self.finish(self.take("once"))
        self.assertEqual([self.add("once", b"mail", headers=once, node=node) for node in "abc"], [job_id] * 3)
        self.send(422, "POST", "/v1/queues/once", b"other", once)
        add = {"op": "add_job", "queue": "once", "value": "same"}
        for atomic in False, True:
            first, again = (self.batch(200, add, {"op": "increment", "key": f"adds/{atomic}"}, {**add, "delay": "1h"}, atomic=atomic,
                                       headers={"Idempotency-Key": f"batch-{atomic}"}, node=node) for node in "ab")
            self.assertEqual(first, again)
        self.assertEqual(self.counts("once"), [2, 0, 2, 0])

    def check_batches(self):
        add = {"op": "add_job", "queue": "batch", "value_b64": "/w==", "content_type": "image/png"}
        self.batch(412, add, {"op": "check", "key": "none", "if_match": "*"})
        self.take("batch", status=204)
        [added] = self.batch(200, add, atomic=False)["results"]
        job = self.take("batch")
        self.assertEqual((added, job.body, job.headers["Content-Type"]), ({"status": 201, "id": job.headers["X-Job-Id"]}, b"\xff", "image/png"))
        finish = {"op": "finish_job", "receipt": job.headers["X-Receipt"]}
        effects = [{"op": "increment", "key": f"effect/{number}"} for number in range(6)]
        self.assertIn("atomic", self.batch(400, finish, atomic=False)["error"]["message"])
        refused = self.batch(412, finish, {"op": "check", "key": "none", "if_match": "*"})
        self.assertEqual([result["status"] for result in refused["results"]], [409, 412])
        results = self.batch(200, {"op": "get", "key": "none"}, *effects, finish, add)["results"]
        self.assertEqual([result["status"] for result in results], [404, *[200] * 7, 201])
        self.assertEqual((results[1]["value"], results[7]), ("1", {"status": 200}))
        results = self.batch(412, *effects, finish)["results"]
        self.assertEqual([result["status"] for result in results], [*[409] * 6, 412])
        self.assertIn("receipt has ended", results[6]["error"]["message"])
        self.assertEqual(self.counts("batch"), [1, 0, 0, 0])
        refusal = self.nodes.cli("batch", text=json.dumps({"operations": [add]}))
        self.assertEqual(refusal.returncode, 2)
        self.assertIn("add_job", refusal.stderr)

    def check_waiting_takers(self):
        leaver = connect(f"{self.nodes.hosts['b']}:8080", PATIENCE_S)
        leaver.request("POST", "/v1/take/line?wait=1h")
        takers = []
        for count in 1, 2, 3:
            self.await_takers("b", count)
            takers.append(self.pool.submit(self.take, "line", "wait=1m", node="b"))
        self.await_takers("b", 4)
        leaver.close()
        self.await_takers("b", 3)
        for taker in takers:
            job_id = self.add("line")
            self.assertEqual([taker.result().headers[name] for name in ("X-Job-Id", "X-Try")], [job_id, "1"])

    def check_rival_nodes(self):
        def work(node):
            taken = []
            while (job := self.nodes.http(node, "POST", "/v1/take/rivals?hold=1h")).status == 200:
                taken.append(job.headers["X-Job-Id"])
                self.finish(job, node=node)
            return taken

        results = self.batch(200, *[{"op": "add_job", "queue": "rivals", "value": ""}] * 300)["results"]
        taken = [job_id for ids in self.pool.map(work, "abc" * 3) for job_id in ids]
        self.assertCountEqual(taken, [result["id"] for result in results])

    def check_a_long_queue(self):
        """More jobs are held than a page has keys."""
        names = [f"{number:016}-{number:024x}" for number in range(1500)]
        self.batch(200, *({"op": "put", "key": f"{{long}}.queue/{folder}/{name}", "value": ""} for name in names for folder in ("ready", "holds")))
        job_id = self.add("long")
        self.assertEqual(self.counts("long"), [1, 1500, 0, 0])
        self.assertEqual(self.take("long").headers["X-Job-Id"], job_id)
        for _ in range(3):
            self.batch(200, *[{"op": "add_job", "queue": "long", "value": ""}] * 4000)
        counts = self.send(200, "GET", "/v1/queues/long").json()
        self.assertEqual([counts[name] for name in ("ready", "held", "capped")], [10_000, 1501, True])

    def check_other_keys(self):
        others = sorted(f"{folder}{name}" for folder in ("", "ready/", "later/", "holds/", "dead/") for name in ("0", f"{NAME}x", "z"))
        self.batch(200, *({"op": "put", "key": f"{{other}}.queue/{key}", "value": "x"} for key in others))
        self.take("other", status=204)
        self.add("other")
        self.assertEqual(self.counts("other"), [1, 0, 0, 0])
        self.finish(self.take("other"))
        self.assertEqual(self.send(200, "GET", "/v1/dead/other").json(), {"items": []})
        for method in "POST", "DELETE":
            self.send(200, method, "/v1/dead/other")
        self.assertEqual(self.keys("{other}.queue/"), others)

    def check_bad_input(self):
        for method, route in ("POST", "queues"), ("GET", "queues"), ("POST", "take"), ("GET", "dead"), ("DELETE", "dead"):
            for name in "", "a/", "%7Ba%7D", "a%0A", "%FF", "a" * 401:
                if (method, route) != ("GET", "queues") or name not in ("", "a/"):  # those are folders
                    self.assertIn(b"name", self.send(400, method, f"/v1/{route}/{name}").body)
        longest = urllib.parse.quote("é" * 200)
        self.add(longest, headers={"Idempotency-Key": "long"})
        self.finish(self.take(longest))
        receipt = f"receipts/cQ.r.{NAME}.1-1"
        for target, word in (("queues/q?delay=5", "delay"), ("queues/q?delay=forever", "delay"), ("queues/q?ttl=1h", "ttl"),
                             ("take/q?wait=2h", "wait"), ("take/q?hold=99ms", "hold"), ("take/q?hold=25h", "hold"), ("take/q?tries=0", "tries"),
                             ("receipts/?hold=1s", "empty"), ("receipts/x?hold=1s", "malformed"), (receipt, "either"),
                             (f"{receipt}?hold=1s&delay=1s", "either"), ("dead/q?id=7", "id"), ("dead/q?cursor=x", "cursor")):
            self.assertIn(word, self.send(400, "POST", f"/v1/{target}").json()["error"]["message"])
        self.send(400, "POST", "/v1/take/q", b"body")
        self.take("q", status=400, headers={"Idempotency-Key": "k"})
        self.send(400, "POST", "/v1/queues/q", b"", {"Content-Type": "no type"})
        for operation in ({"op": "add_job", "value": ""}, {"op": "add_job", "queue": "q"}, {"op": "add_job", "queue": "q", "value": "", "ttl": "1h"},
                          {"op": "finish_job"}, {"op": "finish_job", "receipt": "x"}, {"op": "put", "key": "k", "value": "", "delay": "1s"}):
            self.batch(400, operation)
        self.assertEqual(self.keys("{q}.queue/"), [])

    def check_a_full_quota(self):
        self.add("full/q", b"x" * 1000)
        self.send(200, "PUT", "/v1/quotas/full/?size=500B")
        eventually(lambda: self.nodes.http("a", "POST", "/v1/queues/full/other", b"x" * 100).status == 507, "the quota refuses adds")
        self.send(507, "POST", "/v1/queues/full/q", b"x", {"Idempotency-Key": "full"})
        self.batch(507, {"op": "add_job", "queue": "full/q", "value": "x"}, headers={"Idempotency-Key": "full"})
        job = self.take("full/q")
        self.change(job, "hold=1h")
        self.change(job, "delay=0s")
        self.take("full/q", "tries=1", 204)
        self.assertEqual(self.send(200, "POST", "/v1/dead/full/q").json(), {"revived": 1})
        self.finish(self.take("full/q"))

    def check_shutdown(self):
        taker = self.pool.submit(self.take, "idle", "wait=1h", 503, node="c")
        self.await_takers("c", 1)
        self.assertEqual(self.nodes.stop("c"), 0)
        self.assertIn(b"shutting down", taker.result().body)

    def test_grants(self):
        self.nodes = self.cluster({"s": ["a"]}, ["a"], secure=True)

        def user(name, grant):
            return {"headers": {"Authorization": "Bearer " + self.send(201, "POST", f"/v1/users/{name}?{grant}").json()["token"]}}

        worker, reader = user("worker", "write=shop/"), user("reader", "read=shop/")
        narrow = user("narrow", "write=shop/%7Bmail%7D.queue/holds/")
        self.add("shop/mail", **worker)
        job = self.take("shop/mail", **worker)
        for stranger in reader, narrow:
            for method, route in ("POST", "queues"), ("POST", "take"), ("POST", "dead"), ("DELETE", "dead"):
                self.assertIn(b"shop/{mail}.queue/", self.send(403, method, f"/v1/{route}/shop/mail", **stranger).body)
            self.finish(job, 403, **stranger)
            for query in "hold=1s", "delay=1s":
                self.change(job, query, 403, **stranger)
            self.batch(403, {"op": "add_job", "queue": "shop/mail", "value": ""}, **stranger)
            self.batch(403, {"op": "finish_job", "receipt": job.headers["X-Receipt"]}, **stranger)
        for route in "queues", "dead":
            self.send(200, "GET", f"/v1/{route}/shop/mail", **reader)
            self.send(403, "GET", f"/v1/{route}/shop/mail", **narrow)
        self.send(403, "DELETE", f"/v1/receipts/{base64.urlsafe_b64encode(b'abc').decode()}.r.{NAME}.1-1", **worker)
        self.finish(job, **worker)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            taker = pool.submit(self.take, "shop/mail", "wait=50s", 403, **worker)
            self.await_takers("a", 1)
            self.send(200, "POST", "/v1/users/worker/revoke?prefix=shop/")
            taker.result()
