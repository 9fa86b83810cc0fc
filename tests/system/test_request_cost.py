"""A request needs no value that it does not return, and no shard that has none of its keys."""

import concurrent.futures
import http.client
import json
import time
import urllib.parse
from collections.abc import Iterator

import distrikv
from distrikv.slots import slot_of
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

MIB = 1 << 20


class RequestCost(SystemTest):
    def watch_prefix(self, cluster: Cluster, node: str, prefix: str, **options: str) -> Iterator[tuple[str, str]]:
        """Returns once the watch is open. Then yields each event's name and key."""
        connection = http.client.HTTPConnection(cluster.hosts[node], 8080, timeout=PATIENCE_S)
        connection.request("GET", "/v1/watch?" + urllib.parse.urlencode({"prefix": prefix, **options}))
        lines = self.enterContext(connection.getresponse())

        def events() -> Iterator[tuple[str, str]]:
            for line in lines:
                if line.startswith(b"event: "):
                    name = line[7:].strip().decode()
                elif line.startswith(b"data: "):
                    yield name, json.loads(line[6:]).get("key", "")
        found = events()
        self.assertEqual(next(found)[0], "open")
        return found

    def test_answers_without_values_need_no_intact_value(self) -> None:
        """A node that read the damaged value would fail these requests."""
        cluster = self.cluster({"s": ["a"]}, start=False)
        cluster.options = ["--idle-after", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        client.put("large", b"." * MIB + b"the end of the value")
        cluster.damage_value("a", b"the end of the value")
        cluster.start("a")
        eventually(lambda: cluster.http("b", "HEAD", "/v1/kv/large?forward=true").status == 200, "a serves")
        for node, path in ("a", "kv/large"), ("a", "files/large"), ("b", "kv/large?forward=true"), ("b", "kv/large?forward=true&wait=1m"):
            self.assertEqual(cluster.http(node, "HEAD", f"/v1/{path}").headers["Content-Length"], str(MIB + 20), path)
        self.assertEqual(cluster.http("b", "GET", "/v1/kv?sizes=true").json()["items"][0]["size"], MIB + 20)
        self.assertEqual(client.count(), 1)
        with self.assertRaises(distrikv.ConditionFailed):
            client.put("large", b"", condition=distrikv.if_missing())
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/large").json()["error"]["code"], "corrupt")

    def test_a_tagged_prefix_needs_only_its_shard(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        prefix = next(f"q/{{{i}}}/" for i in range(99) if cluster.http("a", "GET", f"/v1/kv/%7B{i}%7D").status == 404)
        client.put_many({f"{prefix}{i:04}": b"" for i in range(1500)})
        cluster.kill("b")
        scan = client.scan(prefix)
        self.assertEqual(len(list(scan)), 1500)
        self.assertEqual(client.count(prefix, from_replica=True, session=distrikv.Session()), 1500)
        self.assertEqual(self.succeeds(cluster.cli("count", prefix)).strip(), "1500")
        resumed = self.watch_prefix(cluster, "a", prefix, after=scan.place)
        fresh = self.watch_prefix(cluster, "a", prefix)
        initial = self.watch_prefix(cluster, "a", prefix + "0000", initial="true")
        self.assertEqual([next(initial)[0] for _ in range(3)], ["reset", "put", "synced"])
        self.assertEqual(cluster.http("a", "DELETE", "/v1/kv?prefix=" + urllib.parse.quote(prefix)).json()["deleted"], 1500)
        for events in resumed, fresh, initial:
            self.assertEqual(next(events), ("delete", prefix + "0000"))

    def test_a_tagged_prefix_is_followed_through_migrations(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        prefixes = [f"{{{i}}}/" for i in range(12)]
        client.put_many({prefix + "0": b"" for prefix in prefixes})
        owners = [client.topology().owners[slot_of(prefix.encode())] for prefix in prefixes]
        places = [client.scan(prefix).place for prefix in prefixes]
        watches = [self.watch_prefix(cluster, "a", prefix) for prefix in prefixes]
        stale = self.enterContext(distrikv.Client(cluster.rpc("a"), timeout=PATIENCE_S))
        stale.count()
        for number, (shard, weight) in enumerate([("s1", "9"), ("s2", "90")], 1):
            self.succeeds(cluster.cli("shard", "weigh", shard, weight))
            client.put_many({f"{prefix}{number}": b"" for prefix in prefixes})
        self.assertNotEqual(owners, [client.topology().owners[slot_of(prefix.encode())] for prefix in prefixes])
        for prefix, place, watch in zip(prefixes, places, watches):
            self.assertEqual(stale.count(prefix), 3)
            for events in watch, self.watch_prefix(cluster, "b", prefix, after=place):
                self.assertEqual([next(events), next(events)], [("put", prefix + "1"), ("put", prefix + "2")])

    def test_forwarded_writes_do_not_wait_for_the_quota_of_others(self) -> None:
        """A new quota cannot be counted while a shard is down, so its second write waits for seconds."""
        cluster = self.cluster({"s1": ["a"], "s2": ["b"], "s3": ["c"]}, ["a"])
        tag = next(f"%7B{i}%7D" for i in range(99) if cluster.http("b", "GET", f"/v1/kv/%7B{i}%7D").headers["X-Shard"] == "s2")
        cluster.kill("c")
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(4))
        pool.submit(cluster.http, "a", "PUT", "/v1/quotas/team/?size=100KiB")  # it waits in vain for the count
        eventually(lambda: all(cluster.metric(node, "distrikv_quota_limit_bytes") for node in "ab"), "the quota is known")

        def put(key: str) -> int:
            return cluster.http("a", "PUT", f"/v1/kv/{key}{tag}?forward=true", b"v" * 20_000).status
        put("team/0")
        for number in range(1, 4):
            pool.submit(put, f"team/{number}")
            time.sleep(0.1)  # so that each travels alone
        other = http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S, source_address=("127.0.0.2", 0))
        self.addCleanup(other.close)
        other.request("PUT", f"/v1/kv/other{tag}?forward=true", b"v")
        self.assertEqual(other.getresponse().status, 201)
