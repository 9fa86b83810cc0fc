"""Finding a slow disk and a client with huge values, with status, distrikv slow, the log and the metrics."""

import itertools
import json
import os
import re
import socket
import subprocess
import unittest

from nodes import eventually
from system_test import SystemTest

HUGE = b"x" * (2 << 20)


class Slow(SystemTest):
    def requests(self, cluster, **options):
        return json.loads(self.succeeds(cluster.cli("slow", "--json", **options)))["requests"]

    def slow_down_disk(self, cluster, node):
        """Each fdatasync takes 400 ms, until the returned process ends."""
        tracer = self.enterContext(subprocess.Popen(
            ["strace", "-f", "-o", os.devnull, "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_exit=400000",
             "-p", str(cluster.processes[node].pid)], stderr=subprocess.PIPE, text=True))
        self.addCleanup(tracer.terminate)
        if "attached" not in tracer.stderr.readline():
            self.skipTest("strace cannot attach to a process here")
        return tracer

    def test_a_replica_with_a_slow_disk_is_named_until_it_recovers(self):
        cluster = self.cluster({"s": ["a", "b", "c"]})
        cluster.wait_healthy()
        self.succeeds(cluster.cli("min-in-sync", "3"))  # or writes stop waiting for it
        tracer = self.slow_down_disk(cluster, "c")
        numbers = itertools.count()

        def status_after_a_write():
            cluster.http("a", "PUT", f"/v1/kv/k{next(numbers)}", b"v")
            return cluster.cli("status").stdout

        eventually(lambda: "! node c has a slow disk" in status_after_a_write(), "status names the disk")
        status = status_after_a_write()
        self.assertNotIn("All is well", status)
        self.assertNotRegex(status, "node [ab] (has|is) a slow")
        eventually(lambda: b"node c has a slow disk" in cluster.http("b", "GET", "/v1/cluster").body, "the dashboard names it")

        self.succeeds(cluster.cli("set", "over-rpc", "v"))
        self.assertEqual(cluster.http("b", "PUT", "/v1/kv/forwarded?forward=true", b"v").status, 201)
        requests = self.requests(cluster)
        blamed = [one for one in requests if one["replica"] == "c" and one["stages_ms"]["replica"] > one["duration_ms"] / 2]
        self.assertEqual({(one["node"], one["shard"], one["api"]) for one in blamed}, {("a", "s", "http"), ("a", "s", "rpc")})
        [forwarded] = [one for one in requests if one["node"] == "b"]
        self.assertEqual((forwarded["key"], list(forwarded["stages_ms"])), ("forwarded", ["forwarded"]))
        self.assertRegex(self.succeeds(cluster.cli("slow")), r"http put .* replica c \d+ ms.* k\d+")
        self.wait_for_match(cluster, "a", r"slow request: http put on shard s from 127\..*replica c \d+ ms")

        self.assertGreater(cluster.metric("c", "distrikv_log_sync_duration_seconds_sum"), 2)
        waits = dict(re.findall(r'distrikv_replica_wait_duration_seconds_sum{shard="s",replica="(\w)"} (\S+)',
                                cluster.http("a", "GET", "/metrics").body.decode()))
        self.assertGreater(float(waits["c"]), float(waits["b"]))
        self.assertGreater(cluster.metric("a", "distrikv_shard_operations_total"), 5)
        self.assertGreater(cluster.metric("b", "distrikv_keys"), 5)

        tracer.terminate()
        eventually(lambda: "All is well" in status_after_a_write(), "status reports the recovery")

    def test_huge_values_lead_to_their_sender_and_only_an_admin_sees_keys(self):
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        shop, monitor = cluster.folder / "shop.json", cluster.folder / "monitor.json"
        self.succeeds(cluster.cli("user", "add", "shop", "--write=cart/", f"--out={shop}"))
        self.succeeds(cluster.cli("user", "add", "watcher", "--role=monitor", f"--out={monitor}"))
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/cart/%1B[2J", HUGE, credentials=shop).status, 201)
        self.succeeds(cluster.cli("get", "cart/\x1b[2J", credentials=shop))
        batch = json.dumps({"operations": [{"op": "put", "key": "cart/b", "value": HUGE.decode()}]}).encode()
        self.assertEqual(cluster.http("a", "POST", "/v1/batch", batch, credentials=shop).status, 200)

        large = [one for one in self.requests(cluster) if one["large"] and one["api"] != "internal"]
        self.assertCountEqual([(one["api"], one["operation"], one["user"], one["key"], one["reply_bytes"]) for one in large],
                              [("http", "put", "shop", "cart/\x1b[2J", 0), ("rpc", "get", "shop", "cart/\x1b[2J", len(HUGE)),
                               ("http", "batch", "shop", "cart/b", 0)])
        for one in large:
            self.assertIn("127.", one["client"])
        table = self.succeeds(cluster.cli("slow"))
        self.assertRegex(table, r"shop .* 2\.0 MiB .*cart/")
        self.assertNotIn("\x1b", table)
        self.assertIn("cart/b", cluster.http("a", "GET", "/v1/slow").body.decode())

        for hidden in (json.dumps(self.requests(cluster, credentials=monitor)),
                       cluster.http("a", "GET", "/v1/slow", credentials=monitor).body.decode(),
                       "".join(re.findall(r"\w+ request: .*", cluster.log("a")))):
            self.assertIn("shop", hidden)
            self.assertNotIn("cart/", hidden)
        self.assertEqual(cluster.cli("slow", credentials=shop).returncode, 2)
        self.assertEqual(cluster.http("a", "GET", "/v1/slow", credentials=shop).status, 403)

    def test_a_refused_body_is_recorded_and_every_key_is_visible(self):
        cluster = self.cluster({"s": ["a"]}, ["a"])
        for key in "-", "%20":
            self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/{key}", HUGE).status, 201)
        with socket.create_connection((cluster.hosts["a"], 8080)) as connection:
            connection.sendall(b"PUT /v1/kv/k HTTP/1.1\r\nHost: a\r\nContent-Length: 1073741824\r\n\r\n")
            self.assertIn(b" 413 ", connection.recv(100))
        table = self.succeeds(cluster.cli("slow"))
        self.assertRegex(table, r"http request +too_large +- +127\.\S+ +1\.0 GiB")
        self.assertIn("$'-'", table)
        self.assertIn("$' '", table)

    def test_a_request_is_not_slow_for_the_time_that_it_asked_to_wait(self):
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        cluster.options += ["--slow-request", "1s"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/missing?wait=1200ms").status, 404)
        self.assertEqual(self.requests(cluster), [])


if __name__ == "__main__":
    unittest.main()
