"""Quotas on real nodes: through crashes, for Terraform, and for a cache."""

import concurrent.futures
import itertools
import json

from nodes import Response, eventually
from system_test import SystemTest
from test_files import STATE_JSON, terraform, terraform_info

THREE_COPIES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "a"], "s3": ["c", "a", "b"]}
LIMIT = 200_000
VALUE = b"v" * 2000


class Quotas(SystemTest):
    def setUp(self):
        self.nodes = self.cluster(THREE_COPIES)
        self.numbers = itertools.count()

    def set_quota(self, prefix, size, *options):
        self.succeeds(self.nodes.cli("--timeout=60", "quota", "set", prefix, f"{size}B", *options))

    def ask(self, method, target, body=None, headers=None):
        """Each request goes to the next node. It is repeated while a shard has no primary."""
        def answer() -> Response | None:
            running = self.nodes.running()
            reply = self.nodes.http(running[next(self.numbers) % len(running)], method, target, body, headers)
            return None if reply.status in (429, 503, 504) else reply
        return eventually(answer, f"an answer to {method} {target}")

    def put_new(self, prefix):
        return self.ask("PUT", f"/v1/files/{prefix}{next(self.numbers):06}", VALUE)

    def sizes(self, prefix):
        items = self.ask("GET", f"/v1/kv?prefix={prefix}&limit=1000").json()["items"]
        return {item["key"]: len(item["key"]) + len(VALUE) for item in items}

    def wait_for_exact_count(self, prefix):
        def is_exact():
            sizes = self.sizes(prefix)
            listed = self.nodes.cli("quota", "list", "--json")
            counts = [(one["counted"], one["keys"], one["bytes"]) for one in json.loads(listed.stdout or "{}").get("quotas", ())]
            return counts == [(True, len(sizes), sum(sizes.values()))]
        eventually(is_exact, "the count is exact")

    def test_a_full_quota_holds_through_crashes(self):
        self.set_quota("app/", LIMIT)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            replies = list(pool.map(self.put_new, ["app/"] * 200))
        self.assertIn('the quota \\"app/\\" has no room', next(reply for reply in replies if reply.status == 507).body.decode())
        full = self.sizes("app/")
        self.assertGreater(sum(full.values()), LIMIT - 2 * len(VALUE))
        self.assertEqual(self.put_new("other/").status, 201)
        for crashed in "a", "abc":
            self.wait_for_exact_count("app/")
            self.nodes.kill(*crashed)
            if not self.nodes.running():
                self.nodes.start(*crashed)
                self.nodes.wait_ready(*crashed)
                self.wait_for_exact_count("app/")  # a starved node may count for longer than writes wait
            self.assertEqual({self.put_new("app/").status for _ in range(12)}, {507})
            self.assertIn(self.ask("PUT", f"/v1/files/{min(full)}", VALUE).status, (200, 204))
            if "a" not in self.nodes.running():
                self.nodes.start("a")
            self.nodes.wait_healthy()
        self.assertEqual(self.sizes("app/"), full)
        for key in sorted(full)[:len(full) - 50]:
            self.ask("DELETE", f"/v1/files/{key}")
        self.wait_for_exact_count("app/")
        self.assertEqual(self.put_new("app/").status, 201)

    def test_terraform_saves_under_its_lock_and_gets_no_other(self):
        large = json.dumps({**json.loads(STATE_JSON), "outputs": "x" * 5000}).encode()
        for number, lock_name in enumerate(("prod", "prod", "prod", "locks/prod")):
            self.set_quota(f"tf{number}/", 2000)
            state, lock = f"/v1/files/tf{number}/prod", f"/v1/files/tf{number}/{lock_name}"
            self.assertEqual(self.ask("POST", state, *terraform(large)).status, 507)
            self.assertEqual(self.ask("LOCK", lock, *terraform(terraform_info(f"ada{number}"))).status, 200)
            self.assertEqual(self.ask("POST", f"{state}?ID=ada{number}", *terraform(large)).status, 201)
            self.assertEqual(self.ask("UNLOCK", lock, *terraform(terraform_info(f"ada{number}"))).status, 200)
            self.assertEqual(self.ask("LOCK", f"{state}/lock", *terraform(terraform_info("bob"))).status, 507)  # on the state's shard
            self.assertEqual(self.ask("GET", state).body, large)
        self.assertEqual(self.sizes(".terraform-lock-bob"), {})

    def test_a_full_quota_on_the_prefix_of_its_link_does_not_stop_terraform(self):
        self.set_quota(".terraform-lock-", 1)  # on a secure cluster, the user's first write grant
        self.assertEqual(self.ask("LOCK", "/v1/files/tf/lock", *terraform(terraform_info("ada"))).status, 200)
        self.assertEqual(list(self.sizes(".terraform-lock-")), [".terraform-lock-ada"])
        self.assertEqual(self.ask("POST", "/v1/files/tf/prod?ID=ada", *terraform(STATE_JSON)).status, 201)
        self.assertEqual(self.ask("UNLOCK", "/v1/files/tf/lock", *terraform(terraform_info("ada"))).status, 200)

    def test_a_cache_evicts_as_expiries_and_keeps_what_has_no_ttl(self):
        self.set_quota("cache/", LIMIT, "--evict")
        events = self.watch(self.nodes)
        next(events)
        self.assertEqual(self.ask("PUT", "/v1/files/cache/pinned", VALUE).status, 201)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertLessEqual({reply.status for reply in pool.map(self.put_new, ["ttl=7d/cache/"] * 500)}, {200, 201, 204})
        removal = next(event for event in events if event["event"] == "delete")
        self.assertTrue(json.loads(removal["data"])["expired"])
        eventually(lambda: sum(self.sizes("cache/").values()) <= LIMIT, "the cache is at its size")
        self.wait_for_exact_count("cache/")
        self.assertIn("cache/pinned", self.sizes("cache/"))
        self.assertGreater(sum(self.sizes("cache/").values()), LIMIT // 2)
