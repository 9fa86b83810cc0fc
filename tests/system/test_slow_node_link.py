"""Each transfer between nodes finishes over a slow link, and its data crosses that link once."""

from collections.abc import Collection, Mapping, Sequence

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from slow_link import NODE_PORTS, RPC_PORT
from slow_link_test import SlowLinkTest


class SlowNodeLink(SlowLinkTest):
    def linked(self, shards: Mapping[str, Sequence[str]], ports: Collection[int] = NODE_PORTS, options: Sequence[str] = ()) -> Cluster:
        cluster: Cluster = self.cluster(shards, ["a", "b", "c"], start=False)
        cluster.options = list(options)
        self.link.start_nodes(cluster, ports=ports)
        return cluster

    def put(self, cluster: Cluster) -> None:
        self.succeeds(cluster.cli("set", "k", "-", "--timeout", "1m", text=self.value))

    def test_forwarding(self) -> None:
        cluster = self.linked({"s1": ["a"]}, [RPC_PORT])
        with self.carries(2):
            stored = cluster.http("b", "PUT", "/v1/kv/k?forward=true", self.value.encode())
            self.assertEqual(stored.status, 201, stored.body)
            self.assert_has_value(cluster.http("b", "GET", "/v1/kv/k?forward=true").body.decode())

    def test_scan(self) -> None:
        cluster = self.linked({"s1": ["a"]}, [RPC_PORT])
        self.put(cluster)
        with self.carries():
            self.assert_has_value(cluster.http("b", "GET", "/v1/kv?prefix=k").body.decode())

    def test_watch(self) -> None:
        cluster = self.linked({"s1": ["b"]})
        with distrikv.Client(cluster.rpc("b"), PATIENCE_S) as client:
            before = client.scan().place
        self.put(cluster)
        with self.carries():
            event = next(event for event in self.watch(cluster, before) if event["event"] == "put")
        self.assert_has_value(event["data"])
        self.assertIsNone(event.get("unreachable"))  # clients would ask another node for the value

    def test_replication_and_verify(self) -> None:
        cluster = self.linked({"s1": ["a", "b"]})
        cluster.wait_for_successors("a")
        cluster.stop("b")
        self.put(cluster)
        with self.carries():
            self.link.start_nodes(cluster, "b")
            cluster.wait_for_successors("a")
            self.succeeds(cluster.cli("verify"))

    def test_snapshot(self) -> None:
        cluster = self.linked({"s1": ["a"]}, options=["--memtable", "1MiB", "--log-segment", "1MiB", "--log-retain", "0"])
        first_segment = min(cluster.data("a").glob("shard-*/log-*"))
        self.put(cluster)
        self.put(cluster)
        eventually(lambda: not first_segment.exists(), "the log is trimmed")
        with self.carries():
            self.succeeds(cluster.cli("shard", "add-copy", "s1", "b"))
            self.wait_for_line(cluster, "b", "the snapshot is complete")

    def test_migration(self) -> None:
        cluster = self.linked({"s1": ["a"], "s2": ["b"]})
        self.put(cluster)
        owner = cluster.http("a", "HEAD", "/v1/kv/k").headers["X-Shard"]
        with self.carries():
            self.succeeds(cluster.cli("shard", "remove", owner))
        self.assert_has_value(self.succeeds(cluster.cli("get", "k")))
