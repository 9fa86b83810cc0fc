"""A record keeps its value, TTL and content type through every API."""

import contextlib
import json
import subprocess

import distrikv
from nodes import Cluster
from system_test import SystemTest

TYPES = {"css": "text/css", "empty": "text/plain; charset=utf-8", "plain": None, "replaced": None}


class ContentTypesTest(SystemTest):
    def start(self, shards: dict[str, list[str]] | None = None) -> None:
        """Starts two nodes. By default, b holds the only shard."""
        self.nodes: Cluster = self.cluster(shards or {"s": ["b"]}, keepers=["a"])
        self.client = self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=60))

    def write(self) -> None:
        self.succeeds(self.nodes.cli("set", "css", "p{}", "--ttl", "1h", "--content-type", "text/css"))
        self.client.execute([distrikv.put("empty", "", content_type=TYPES["empty"]), distrikv.put("plain", "1")],
                            once="first")
        self.client.put("replaced", "1", content_type="a/b")
        self.client.put("replaced", "2")

    def printed_types(self, *words: str) -> dict[str, str | None]:
        lines = map(json.loads, self.succeeds(self.nodes.cli(*words)).splitlines())
        return {line["key"]: line.get("content_type") for line in lines if "key" in line}

    def atomic_reads(self, keys: list[str]) -> list[list[dict]]:
        """The results of one atomic batch: over HTTP at each node, and on the command line."""
        batch = json.dumps({"atomic": True, "operations": [{"op": "get", "key": key} for key in keys]})
        replies = [self.nodes.http(node, "POST", "/v1/batch", batch.encode()).json() for node in "ab"]
        replies.append(json.loads(self.succeeds(self.nodes.cli("batch", text=batch))))
        self.assertTrue(all(reply["done"] for reply in replies))
        return [reply["results"] for reply in replies]

    def check_reads(self, types: dict[str, str | None]) -> None:
        self.assertEqual({item.key.decode(): item.content_type for item in self.client.scan()}, types)
        self.assertEqual(self.printed_types("export"), types)
        items = self.nodes.http("a", "GET", "/v1/kv").json()["items"]
        self.assertEqual({item["key"]: item.get("content_type") for item in items}, types)
        record = self.client.get_record("css")
        assert record is not None
        value, _, ttl_ms = record
        self.assertEqual((value, record.content_type), (b"p{}", types["css"]))
        self.assertIsNotNone(ttl_ms)
        self.assertEqual(json.loads(self.nodes.cli("get", "css", "--json").stdout).get("content_type"), types["css"])
        for atomic in (False, True):
            batch = json.dumps({"atomic": atomic, "operations": [{"op": "get", "key": "css"}]}).encode()
            result, = self.nodes.http("a", "POST", "/v1/batch", batch).json()["results"]
            self.assertEqual((result["status"], result.get("content_type")), (200, types["css"]))

    def test_types_survive_export_and_import(self) -> None:
        self.start()
        self.write()
        for form in ("json", "msgpack"):
            exported = subprocess.check_output(self.nodes.command("export", "--format", form))
            self.succeeds(self.nodes.cli("del-all", "--everything"))
            imported = subprocess.run(self.nodes.command("import"), input=exported, capture_output=True, check=True)
            self.assertEqual(imported.stderr, b"")
            self.check_reads(TYPES)
        self.assertEqual({len(item) for item in self.client.scan()}, {4})

    def test_watches_report_types(self) -> None:
        self.start()
        place = self.client.scan().place
        self.write()
        self.client.touch("css", 600)
        self.client.delete("css")
        with contextlib.closing(self.client.watch(after=place)) as events:
            self.assertEqual(next(events).kind, "open")
            self.assertEqual([next(events).content_type for _ in range(7)],
                             ["text/css", TYPES["empty"], None, "a/b", None, "text/css", None])
        self.assertEqual(self.printed_types("watch", "--json", "--after", place, "--limit", "6"), TYPES)

    def test_types_do_not_shrink_the_largest_batch(self) -> None:
        self.start()
        self.write()
        results = self.client.execute([distrikv.get("css", with_type=True)] * 2100)
        self.assertEqual([result.content_type for result in results], ["text/css"] * 2100)
        for read in self.atomic_reads(["css"] * 4096):
            self.assertEqual([result.get("content_type") for result in read], ["text/css"] * 4096)

    def test_the_largest_transaction_has_its_types(self) -> None:
        self.start(shards={"s": ["b"], "t": ["a"]})
        keys = [f"key-{number}" for number in range(4096)]
        self.client.execute([distrikv.put(key, "", content_type=f"text/{key}") for key in keys])
        for read in self.atomic_reads(keys):
            self.assertEqual([result.get("content_type") for result in read], [f"text/{key}" for key in keys])

    def test_long_types_do_not_shrink_the_largest_reply(self) -> None:
        self.start()
        value = "v" * ((17 << 20) // 4096)
        self.client.put("k", value, content_type="a/" + "b" * 253)
        for read in self.atomic_reads(["k"] * 4096):
            self.assertEqual([result["value"] for result in read], [value] * 4096)
