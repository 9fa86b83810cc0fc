"""A write whose client hangs up while it waits must not replace that client's next write."""

import contextlib
import http.client
import itertools
import select
from collections.abc import Iterator

from nodes import PATIENCE_S, Cluster, connect, eventually
from system_test import SystemTest

LIMIT = 200_000
OLD = b"o" * 10_000  # more than a node may add while a shard has not counted its keys


@contextlib.contextmanager
def putting(cluster: Cluster, node: str, target: str, body: bytes = b"") -> Iterator[http.client.HTTPConnection]:
    with contextlib.closing(connect(f"{cluster.hosts[node]}:8080", PATIENCE_S)) as client:
        client.request("PUT", target, body)
        yield client


def new_keys_of(cluster: Cluster, node: str) -> Iterator[str]:
    for number in itertools.count():
        with putting(cluster, node, f"/v1/kv/app/{number}", b"first") as client:
            is_local = client.getresponse().status == 201
        if is_local:
            yield f"/v1/kv/app/{number}?forward=true"


class AbandonedWrites(SystemTest):
    def test_a_put_that_waited_for_a_quota_stays_dropped(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"], "s3": ["c"]})
        cluster.wait_healthy()
        direct, forwarded, other = itertools.islice(new_keys_of(cluster, "a"), 3)
        cluster.kill("c")
        with putting(cluster, "a", f"/v1/quotas/app/?size={LIMIT}B"):  # its answer would wait for the dead shard
            eventually(lambda: b"app/" in cluster.http("a", "GET", "/v1/quotas").body, "the quota is stored")
        self.assertEqual(cluster.http("a", "PUT", other, OLD).status, 200)

        for node, target in ("a", direct), ("b", forwarded):
            with putting(cluster, node, target, OLD) as client:
                if select.select([client.sock], [], [], 0.5)[0]:
                    self.skipTest("the machine was so slow that the quota no longer waits for the dead shard")
            self.assertEqual(cluster.http("a", "PUT", target, b"new").status, 200)  # it does not grow
        with putting(cluster, "a", f"/v1/quotas/app/?size={1000 * LIMIT}B"):
            eventually(lambda: cluster.http("b", "PUT", other, 2 * OLD).status == 200, "writes run again")
        self.assertEqual([cluster.http("a", "GET", target).body[:9] for target in (direct, forwarded)], [b"new", b"new"])
