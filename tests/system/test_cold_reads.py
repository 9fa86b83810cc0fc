"""Nodes whose stores are not in the page cache give the same answers."""

import asyncio
import contextlib
import os
import subprocess

import distrikv
from nodes import PATIENCE_S, Cluster, eventually, thread_names
from system_test import SystemTest

KEYS = 3000


def value_of(number: int) -> bytes:
    return str(number).encode().ljust(20_000 if number % 50 == 0 else 900, b".")


class ColdReads(SystemTest):
    def cluster_on_disk(self) -> Cluster:
        cluster = self.cluster({"s": ["a", "b"]}, keepers=("c",), start=False)
        if subprocess.check_output(["stat", "-f", "-c", "%T", cluster.folder], text=True).strip() in ("tmpfs", "ramfs"):
            self.skipTest("this file system keeps files in memory")
        cluster.options = ["--idle-after", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        return cluster

    def await_checkpoints(self, cluster: Cluster) -> None:
        for node in ("a", "b"):
            eventually(lambda: cluster.metric(node, "distrikv_checkpoints_total") > 0
                       and cluster.metric(node, "distrikv_memtable_bytes") == 0, f"{node} has checkpointed")

    def restart_cold(self, cluster: Cluster) -> None:
        cluster.kill("a", "b")
        for node in ("a", "b"):
            cluster.evict(node)
        cluster.start("a", "b")
        cluster.wait_healthy()

    def waits(self, cluster: Cluster) -> float:
        return sum(cluster.metric(node, "distrikv_disk_waits_total") for node in ("a", "b"))

    def test_only_readers_have_a_lower_priority(self) -> None:
        usual = os.getpriority(os.PRIO_PROCESS, 0)
        if usual == 19:
            self.skipTest("the tests run at the lowest priority")
        lowered = []
        for thread, name in thread_names(self.cluster({"s": ["a"]}).processes["a"].pid).items():
            with contextlib.suppress(ProcessLookupError):
                if os.getpriority(os.PRIO_PROCESS, thread) > usual:
                    lowered.append(name)
        self.assertCountEqual(lowered, [f"reader-{number}" for number in range(4)])

    def test_a_prefix_read_waits_for_its_pages(self) -> None:
        cluster = self.cluster_on_disk()
        with distrikv.Client(cluster.rpc("c"), timeout=PATIENCE_S) as client:
            client.put_many({f"key-{number:04}": value_of(number) for number in range(KEYS)})
        self.await_checkpoints(cluster)
        batch = b'{"atomic": true, "operations": [{"op": "get", "prefix": "key-1"}]}'
        warm = cluster.http("c", "POST", "/v1/batch", batch).json()
        self.assertEqual(len(warm["results"][0]["items"]), 1000)
        self.restart_cold(cluster)
        before = self.waits(cluster)
        self.assertEqual(cluster.http("c", "POST", "/v1/batch", batch).json(), warm)
        self.assertGreater(self.waits(cluster), before)

    def test_every_kind_of_read(self) -> None:
        cluster = self.cluster_on_disk()
        records = {f"key-{number:04}": value_of(number) for number in range(KEYS)}
        client = self.enterContext(distrikv.Client(cluster.rpc("c"), timeout=PATIENCE_S, exactly_once=True))
        client.put("counter", b"41")
        client.put_many(records)
        self.await_checkpoints(cluster)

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

    def test_concurrent_calls_on_a_large_store(self) -> None:
        """Above 32 MiB, a node looks up the keys of concurrent requests together."""
        cluster = self.cluster_on_disk()
        with distrikv.Client(cluster.rpc("c"), timeout=PATIENCE_S) as client:
            for first in range(0, 40_000, 5000):
                client.put_many({f"key-{number:05}": value_of(number) for number in range(first, first + 5000)})
        self.await_checkpoints(cluster)
        self.restart_cold(cluster)

        async def read_twice_and_delete() -> None:
            async with distrikv.AsyncClient(cluster.rpc("c"), timeout=PATIENCE_S) as client:
                for start, from_replica in enumerate((True, False)):
                    numbers = range(start, 40_000, 50)
                    for _ in ("cold", "cached"):
                        values = await asyncio.gather(*(client.get(f"key-{number:05}", from_replica) for number in numbers))
                        self.assertEqual(values, [value_of(number) for number in numbers])

                async def delete_and_get(key: str) -> tuple[bool, bool, bytes | None]:
                    return await client.get(key) is not None, await client.delete(key), await client.get(key)
                found = await asyncio.gather(*(delete_and_get(f"key-{number:05}") for number in range(2, 40_000, 50)))
                self.assertEqual(set(found), {(True, True, None)})

        asyncio.run(read_twice_and_delete())
        self.assertGreater(self.waits(cluster), 0)
