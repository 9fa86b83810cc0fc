"""Nodes whose stores are not in the page cache give the same answers."""

import subprocess

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

KEYS = 3000


def value_of(number: int) -> bytes:
    return str(number).encode().ljust(20_000 if number % 50 == 0 else 900, b".")


class ColdReads(SystemTest):
    def restart_cold(self, cluster: Cluster) -> None:
        cluster.kill("a", "b")
        for node in ("a", "b"):
            cluster.evict(node)
        cluster.start("a", "b")
        cluster.wait_healthy()

    def waits(self, cluster: Cluster) -> float:
        return sum(cluster.metric(node, "distrikv_disk_waits_total") for node in ("a", "b"))

    def test_every_kind_of_read(self) -> None:
        cluster = self.cluster({"s": ["a", "b"]}, keepers=("c",), start=False)
        if subprocess.check_output(["stat", "-f", "-c", "%T", cluster.folder], text=True).strip() in ("tmpfs", "ramfs"):
            self.skipTest("this file system keeps files in memory")
        cluster.options = ["--idle-after", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        records = {f"key-{number:04}": value_of(number) for number in range(KEYS)}
        client = self.enterContext(distrikv.Client(cluster.rpc("c"), timeout=PATIENCE_S, exactly_once=True))
        client.put("counter", b"41")
        client.put_many(records)
        for node in ("a", "b"):
            eventually(lambda: cluster.metric(node, "distrikv_checkpoints_total") > 0
                       and cluster.metric(node, "distrikv_memtable_bytes") == 0, f"{node} has checkpointed")

        self.restart_cold(cluster)
        self.assertEqual(client.increment("counter"), 42)
        for node in ("a", "b"):
            for number in range(1000, 1100, 5):
                self.assertEqual(cluster.http(node, "GET", f"/v1/kv/key-{number}?read=replica").body, value_of(number))
            self.assertGreater(cluster.metric(node, "distrikv_disk_waits_total"), 0)
        some = list(records)[::37]
        self.assertEqual(client.get_many(some), [records[key] for key in some])
        before = self.waits(cluster)
        self.assertEqual([(item.key, item.value) for item in client.scan("key-", reverse=True)],
                         [(key.encode(), value) for key, value in reversed(records.items())])
        self.assertGreater(self.waits(cluster), before)

        self.restart_cold(cluster)
        self.succeeds(cluster.cli("verify"))
        self.assertGreater(self.waits(cluster), 2)
