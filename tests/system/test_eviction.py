"""Evicting quotas on real nodes: which keys go, and what operators are told."""

import json
import random

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

THREE_NODES = {"s1": ["a"], "s2": ["b"], "s3": ["c"]}
RECORD_BYTES, DAY_S = 100, 86400


class Eviction(SystemTest):
    def connect(self, nodes: Cluster) -> None:
        self.nodes = nodes
        self.client = distrikv.Client([nodes.rpc("a")], timeout=PATIENCE_S)
        self.addCleanup(self.client.close)

    def limit(self, keys: int) -> None:
        self.succeeds(self.nodes.cli("--timeout=60", "quota", "set", "c/", f"{keys * RECORD_BYTES}B", "--evict"))

    def write(self, ttls_s: dict[str, int], batch: int = 500) -> None:
        puts = [distrikv.put(key, b"v" * (RECORD_BYTES - len(key)), ttl=ttl_s) for key, ttl_s in ttls_s.items()]
        for first in range(0, len(puts), batch):
            self.assertTrue(all(result.ok for result in self.client.execute(puts[first:first + batch])))

    def write_ten_ttls(self, count: int) -> dict[str, int]:
        numbers = random.Random(1).sample(range(count), count)
        ttls_s = {f"c/{number}": (1 + number % 10) * DAY_S for number in numbers}
        self.write(ttls_s)
        return ttls_s

    def survivors(self) -> set[str]:
        def fits() -> bool:
            quota = json.loads(self.succeeds(self.nodes.cli("quota", "list", "--json")))["quotas"][0]
            return bool(quota["counted"] and quota["bytes"] <= quota["max_bytes"])
        eventually(fits, "the cache is at its size")
        return {item.key.decode() for item in self.client.scan("c/")}

    def test_a_new_quota_leaves_exactly_the_keys_that_expire_last(self) -> None:
        self.connect(self.cluster(THREE_NODES))
        ttls_s = self.write_ten_ttls(30_000)
        self.limit(9000)
        self.assertEqual(len(self.survivors() ^ {key for key, ttl_s in ttls_s.items() if ttl_s > 7 * DAY_S}), 0)

    def test_an_unused_quota_takes_no_memory_and_eviction_forces_no_checkpoint(self) -> None:
        nodes = self.cluster({"s1": ["a"]}, ["a"], start=False)
        nodes.options = ["--idle-after", "3600"]
        nodes.start("a")
        nodes.wait_ready("a")
        self.connect(nodes)
        self.limit(900)
        self.write({f"other/{number}": DAY_S for number in range(2000)})
        self.assertLess(nodes.metric("a", "distrikv_budget_used"), 16 * 1024)
        checkpoints = nodes.metric("a", "distrikv_checkpoints_total")
        self.write({f"c/{number}": DAY_S for number in range(3000)}, batch=100)
        self.assertEqual(len(self.survivors()), 900)
        self.assertEqual(nodes.metric("a", "distrikv_checkpoints_total"), checkpoints)

    def test_new_entries_that_are_evicted_at_once_are_reported(self) -> None:
        self.connect(self.cluster({"s1": ["a"]}, ["a"]))
        self.limit(200)
        for days in 7, 1:
            self.write({f"c/{days}/{number}": days * DAY_S for number in range(300)}, batch=5)
            for command in ["quota", "list"], ["status"]:
                done = self.nodes.cli(*command)
                self.assertEqual("new entries are evicted at once" in " ".join((done.stdout + done.stderr).split()), days == 1)
