"""A watch is enough to keep a copy: initial records, several prefixes, TTLs and expiries."""

import asyncio
import concurrent.futures
import json
import random
import threading
from collections.abc import Iterator
from typing import Any

import distrikv
from distrikv.watch import watch
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest
from test_damaged_files import SMALL_LIMITS

TWO_SHARDS = {"s1": ["a"], "s2": ["a"]}


class CopyTest(SystemTest):
    def client(self, cluster: Cluster, package: Any = distrikv) -> distrikv.Client:
        return self.enterContext(package.Client([cluster.rpc(node) for node in cluster.running()], PATIENCE_S))

    def until(self, events: Iterator[distrikv.WatchEvent], kind: str, key: bytes = b"") -> list[distrikv.WatchEvent]:
        seen = [next(events)]
        while (seen[-1].kind, seen[-1].key) != (kind, key):
            seen.append(next(events))
        return seen


class Events(CopyTest):
    def test_every_client_gets_the_records_of_its_prefixes_once_and_resumes_without_them(self) -> None:
        cluster = self.cluster(TWO_SHARDS, ["a"])
        client = self.client(cluster)
        client.put_many(dict.fromkeys(["a/1", "a/2/x", "b/1", "c/1"], "v"))
        client.put("c/2", "v", ttl=3600, content_type="a/b")
        prefixes, keys = ["c/", "a/2", "a/"], ["a/1", "a/2/x", "c/1", "c/2"]
        expected = [("open", ""), ("reset", ""), *(("put", key) for key in keys), ("synced", "")]

        async def from_asyncio() -> list[distrikv.WatchEvent]:
            async with distrikv.AsyncClient(cluster.rpc("a"), PATIENCE_S) as other, other.watch(prefixes, initial=True) as events:
                return [await anext(events) for _ in expected]

        for seen in self.until(client.watch(prefixes, initial=True), "synced"), asyncio.run(from_asyncio()):
            self.assertEqual([(event.kind, event.key.decode()) for event in seen], expected)
            self.assertEqual((seen[-3].ttl_ms, seen[-2].content_type, 0 < seen[-2].ttl_ms <= 3_600_000), (None, "a/b", True))
        self.assertEqual(self.succeeds(cluster.cli("watch", *prefixes, "--initial", "--keys-only", "--limit", "4")).splitlines(),
                         ["reset", *(f"put\t{key}" for key in keys)])

        client.put("b/1", "unwatched")
        client.put("a/2/x", "missed", ttl=3600)
        output = self.succeeds(cluster.cli("watch", *prefixes, "--initial", "--json", "--limit", "1", "--after", seen[-1].place))
        opened, synced, put = map(json.loads, output.splitlines())
        self.assertEqual((opened["event"], synced["event"], put["value"], "ttl_ms" in put), ("open", "synced", "missed", True))
        with self.assertRaisesRegex(ValueError, "at least one prefix"):
            client.watch([])
        with self.assertRaisesRegex(distrikv.BadRequest, "needs initial=true"):
            next(client.watch(after="reset"))

    def test_an_expiry_and_the_end_of_a_lease_differ_from_a_delete_and_renewals_cause_no_event(self) -> None:
        cluster = self.cluster(TWO_SHARDS, ["a"])
        client = self.client(cluster)
        events = client.watch()
        start = next(events).place
        lease = cluster.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        seen = []
        for count, method, target in ((1, "PUT", f"/v1/kv/k?lease={lease}"), (0, "POST", f"/v1/leases/{lease}"),
                                      (1, "PUT", "/v1/kv/k?ttl=keep"), (1, "DELETE", f"/v1/leases/{lease}"),
                                      (2, "PUT", "/v1/kv/k?ttl=1ms"), (1, "PUT", "/v1/kv/k"), (1, "DELETE", "/v1/kv/k")):
            self.assertIn(cluster.http("a", method, target, b"").status, (200, 201, 204))
            seen += [next(events) for _ in range(count)]
        self.assertEqual([(event.kind, event.ttl_ms, event.expired) for event in seen],
                         [("put", 3_600_000, False), ("put", 3_600_000, False), ("delete", None, True), ("put", 1, False),
                          ("delete", None, True), ("put", None, False), ("delete", None, False)])
        output = self.succeeds(cluster.cli("watch", "--json", "--after", start, "--limit", "7")).splitlines()[1:]
        self.assertEqual([json.loads(line).get("expired", False) for line in output], [event.expired for event in seen])


class Convergence(CopyTest):
    def apply(self, copy: dict[bytes, Any], events: list[distrikv.WatchEvent]) -> dict[bytes, Any]:
        """Also checks that no key goes back once the copy is complete."""
        is_synced = False
        for event in events:
            self.assertNotEqual(event.kind, "gap")
            is_synced = event.kind == "synced" or (is_synced and event.kind != "reset")
            if is_synced and event.key in copy:
                self.assertGreater(event.version, copy[event.key])
            if event.kind == "reset":
                copy.clear()
            elif event.kind == "put":
                copy[event.key] = event.version
            elif event.kind == "delete":
                copy.pop(event.key, None)
        return copy

    def expect_converges(self, client: distrikv.Client, seen: list[distrikv.WatchEvent], events: Iterator[distrikv.WatchEvent]) -> None:
        """One last write for each shard shows that nothing more is to come."""
        ends = {f"k/end/{id(seen)}/{number}".encode() for number in range(40)}
        client.put_many(dict.fromkeys(ends, ""))
        marks = [event.kind for event in seen if event.kind in ("reset", "synced")]
        missing, is_synced = set(ends), marks[-1] == "synced"
        while missing or not is_synced:
            seen.append(event := next(events))
            if event.kind == "reset":
                missing, is_synced = set(ends), False
            missing.discard(event.key)
            is_synced |= event.kind == "synced"
        self.assertEqual(self.apply({}, seen), {item.key: item.version for item in client.scan("k/", keys_only=True)})

    def test_through_writes_a_migration_a_failover_and_a_lost_node_amid_the_initial_records(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"], "s2": ["b", "a"]})
        cluster.wait_healthy()
        client, writer, stop = self.client(cluster), self.client(cluster), threading.Event()
        keys = [f"k/{number:04}" for number in range(2000)]
        client.put_many(dict.fromkeys(keys, "v" * 8000))  # more than the sockets hold, so the scan waits for the reader

        def write() -> None:
            choice = random.Random(1)
            while not stop.wait(0.005):
                writer.execute([choice.choice([distrikv.delete(key), distrikv.put(key, "w")]) for key in choice.sample(keys[::10], 5)])

        def begin(*nodes: str) -> tuple[list[distrikv.WatchEvent], Iterator[distrikv.WatchEvent]]:
            events = watch([f"{cluster.hosts[node]}:8080" for node in nodes], "k/", "", False, initial=True)
            self.addCleanup(events.close)
            return self.until(events, "put", b"k/0001"), events

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writes = pool.submit(write)
            try:
                staying, moving = begin("a"), begin("c", "b")
                self.succeeds(cluster.cli("shard", "add", "s3", "b", "--fewer-copies"))
                self.succeeds(cluster.cli("failover", "s1"))
                cluster.kill("c")
                for seen, events in staying, moving:
                    seen += self.until(events, "synced")
            finally:
                stop.set()
            writes.result()
        self.assertGreater([event.kind for event in moving[0]].count("reset"), 1)
        self.expect_converges(client, *staying)
        self.expect_converges(client, *moving)

    def test_a_gap_becomes_a_reset(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
        cluster.options = [*SMALL_LIMITS, "--log-retain", "0"]
        cluster.start("a")
        client = self.client(cluster)
        client.put_many({"k/deleted": "v", "k/kept": "v"})
        seen = self.until(client.watch("k/", initial=True), "synced")
        client.delete("k/deleted")

        def is_trimmed() -> bool:
            client.put("filler", "v" * 500_000)
            plain = client.watch("k/", after=seen[-1].place)
            return [next(plain).kind for _ in range(2)] == ["open", "gap"]

        eventually(is_trimmed, "the log has lost the delete")
        events = client.watch("k/", after=seen[-1].place, initial=True)
        seen += self.until(events, "reset")
        self.expect_converges(client, seen, events)
