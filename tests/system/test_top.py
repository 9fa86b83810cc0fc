"""Finding a hot key, a key with huge values and their senders, with distrikv top and /v1/top."""

import itertools
import json
import unittest

from nodes import eventually
from system_test import SystemTest

HUGE = b"x" * (1 << 20)


def put_in_batch(key):
    return json.dumps({"operations": [{"op": "put", "key": key, "value": "v"}]}).encode()


class Top(SystemTest):
    def test_a_write_counts_once_on_any_path(self):
        cluster = self.cluster({"s": ["b"]}, ["a"])
        cluster.wait_healthy()
        attempts = itertools.count()
        paths = ["local", "forwarded", "redirected", "local-batch", "forwarded-batch", "rpc"]

        def each_counts_once():
            """Samples expire, so each attempt has its own keys."""
            prefix = f"{next(attempts)}/"
            cluster.http("a", "GET", "/v1/top")
            cluster.http("b", "PUT", f"/v1/kv/{prefix}local", b"v")
            cluster.http("a", "PUT", f"/v1/kv/{prefix}forwarded?forward=true", b"v")
            cluster.http("a", "PUT", f"/v1/kv/{prefix}redirected?forward=false", b"v")
            cluster.http("b", "POST", "/v1/batch", put_in_batch(prefix + "local-batch"))
            cluster.http("a", "POST", "/v1/batch", put_in_batch(prefix + "forwarded-batch"))
            cluster.cli("set", prefix + "rpc", "v")
            top = json.loads(self.succeeds(cluster.cli("top", "--json", "--limit=100")))
            seconds = top["nodes"][0]["sampled_ms"] / 1000
            counts = {one["key"]: round(one["writes_per_second"] * seconds) for one in top["keys"]}
            return all(counts.get(prefix + path) == 1 for path in paths) and top

        top = eventually(each_counts_once, "each write is counted once")
        self.assertEqual([one["shard"] for one in top["shards"]], ["s"])
        self.assertTrue(any(one["client"].startswith("127.") for one in top["clients"]), top["clients"])
        for limit in ("0", "101", "-1", "many"):
            self.assertEqual(cluster.http("a", "GET", f"/v1/top?limit={limit}").status, 400, limit)
        node = cluster.http("a", "GET", "/v1/cluster").json()["nodes"][1]
        self.assertGreater(node["resources"]["disk_bytes"], node["resources"]["disk_free_bytes"])
        self.assertGreater(node["usage"]["memory_used_bytes"], 0)

    def test_keys_lead_to_their_senders_and_only_an_admin_sees_them(self):
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        shop, monitor = cluster.folder / "shop.json", cluster.folder / "monitor.json"
        self.succeeds(cluster.cli("user", "add", "shop", "--write=cart/", f"--out={shop}"))
        self.succeeds(cluster.cli("user", "add", "watcher", "--role=monitor", f"--out={monitor}"))
        cluster.http("a", "PUT", "/v1/kv/cart/huge", HUGE)
        reads = json.dumps({"operations": [{"op": "get", "key": "cart/\x1b[2J"}] * 50}).encode()

        def sampled_table():
            cluster.http("a", "GET", "/v1/top")
            cluster.http("a", "POST", "/v1/batch", reads, credentials=shop)
            cluster.cli("get", "cart/huge", credentials=shop)
            table = self.succeeds(cluster.cli("top", "--limit=1"))
            return table.count("cart/") == 2 and "cart/huge" in table and table

        table = eventually(sampled_table, "both keys are listed")
        self.assertRegex(table, r"Keys by operations\n.*\n.* s +shop +127\.\S+ +\$'cart/\\x1b\[2J'")
        self.assertRegex(table, r"Keys by bytes\n.*\n.* 1\.0 MiB +s +shop +127\.\S+ +cart/huge")
        self.assertNotIn("\x1b", table)

        def sampled_for_monitor():
            cluster.http("a", "POST", "/v1/batch", reads, credentials=shop)
            texts = (self.succeeds(cluster.cli("top", "--json", credentials=monitor)),
                     cluster.http("a", "GET", "/v1/top", credentials=monitor).body.decode())
            return all("shop" in text for text in texts) and texts

        for text in eventually(sampled_for_monitor, "a monitor sees the user"):
            self.assertNotIn("keys", json.loads(text))
            self.assertNotIn("cart/", text)
        self.assertEqual(cluster.cli("top", credentials=shop).returncode, 2)
        self.assertEqual(cluster.http("a", "GET", "/v1/top", credentials=shop).status, 403)

    def test_a_node_that_is_down_is_named(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        cluster.wait_healthy()
        cluster.kill("b")
        done = cluster.cli("top", "--json", "--timeout=1")
        self.assertEqual((done.returncode, ["error" in node for node in json.loads(done.stdout)["nodes"]]), (3, [False, True]))


if __name__ == "__main__":
    unittest.main()
