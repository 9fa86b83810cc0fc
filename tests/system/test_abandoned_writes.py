"""A write whose client hangs up while it waits, or while its node is frozen, must not replace that client's next write."""

import contextlib
import http.client
import itertools
import select
import socket
import struct
import time
from collections.abc import Iterator

from nodes import PATIENCE_S, Cluster, connect, eventually
from system_test import SystemTest

LIMIT = 200_000
OLD = b"o" * 10_000  # more than a node may add while a shard has not counted its keys
CLIENT_TIMEOUT_S = 0.5
RESET_ON_CLOSE = struct.pack("ii", 1, 0)
PUT_IN_BATCH = b'{"operations": [{"op": "put", "key": "batch", "value": "cancelled"}]}'
CANCELLED = {"closed": ("PUT", "/v1/kv/closed", b"cancelled"), "reset": ("PUT", "/v1/kv/reset", b"cancelled"),
             "large": ("PUT", "/v1/files/large", 10 * OLD), "deleted": ("DELETE", "/v1/kv/deleted", b""),
             "short": ("GET", "/set?key=short&value=cancelled&forward=true", b""),
             "batch": ("POST", "/v1/batch", PUT_IN_BATCH), "range": ("DELETE", "/v1/kv?prefix=range", b"")}


@contextlib.contextmanager
def putting(cluster: Cluster, node: str, target: str, body: bytes = b"") -> Iterator[http.client.HTTPConnection]:
    with contextlib.closing(connect(f"{cluster.hosts[node]}:8080", PATIENCE_S)) as client:
        client.request("PUT", target, body)
        yield client


def freeze_and_cancel_writes(cluster: Cluster, node: str) -> None:
    """Every other connection is new, unless it needs a handshake."""
    clients = [connect(f"{cluster.hosts[node]}:8080", PATIENCE_S, cluster.credentials) for _ in CANCELLED]
    for client in clients[::1 if cluster.credentials else 2]:
        client.request("GET", "/healthz")
        client.getresponse().read()
    cluster.freeze(node)
    for client, (key, request) in zip(clients, CANCELLED.items()):
        client.request(*request)
        if key == "reset":
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
    time.sleep(CLIENT_TIMEOUT_S)
    for client in clients:
        client.close()


def new_keys_of(cluster: Cluster, node: str) -> Iterator[str]:
    for number in itertools.count():
        with putting(cluster, node, f"/v1/kv/app/{number}?forward=false", b"first") as client:
            is_local = client.getresponse().status == 201
        if is_local:
            yield f"/v1/kv/app/{number}"


class AbandonedWrites(SystemTest):
    def start_with_uncounted_quota(self) -> tuple[Cluster, str, str, str]:
        """Returns three keys of node a too. The last one holds OLD, and a put that makes any of them grow waits."""
        cluster = self.cluster({"s1": ["a"], "s2": ["b"], "s3": ["c"]})
        cluster.wait_healthy()
        first, second, other = itertools.islice(new_keys_of(cluster, "a"), 3)
        cluster.kill("c")
        with putting(cluster, "a", f"/v1/quotas/app/?size={LIMIT}B"):  # its answer would wait for the dead shard
            eventually(lambda: b"app/" in cluster.http("a", "GET", "/v1/quotas").body, "the quota is stored")
        self.assertEqual(cluster.http("a", "PUT", other, OLD).status, 200)
        return cluster, first, second, other

    def require_no_answer(self, client: http.client.HTTPConnection, seconds: float) -> None:
        if select.select([client.sock], [], [], seconds)[0]:
            self.skipTest("the machine was so slow that the quota no longer waits for the dead shard")

    def raise_quota(self, cluster: Cluster, other: str) -> None:
        with putting(cluster, "a", f"/v1/quotas/app/?size={1000 * LIMIT}B"):
            for _ in range(20):  # a repeated put would have run by then
                eventually(lambda: cluster.http("b", "PUT", other, 2 * OLD).status == 200, "writes run again")

    def test_a_put_that_waited_for_a_quota_stays_dropped(self) -> None:
        cluster, direct, forwarded, other = self.start_with_uncounted_quota()
        for node, target in ("a", direct), ("b", forwarded):
            with putting(cluster, node, target, OLD) as client:
                self.require_no_answer(client, CLIENT_TIMEOUT_S)
            self.assertEqual(cluster.http("a", "PUT", target, b"new").status, 200)  # it does not grow
        self.raise_quota(cluster, other)
        self.assertEqual([cluster.http("a", "GET", target).body[:9] for target in (direct, forwarded)], [b"new", b"new"])

    def test_a_busy_forwarder_does_not_repeat_it(self) -> None:
        cluster, forwarded, small, other = self.start_with_uncounted_quota()
        with putting(cluster, "b", forwarded, OLD) as client:
            self.require_no_answer(client, CLIENT_TIMEOUT_S / 2)
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
            self.assertEqual(cluster.http("b", "PUT", small).status, 200)  # b looks for abandoned requests now, and not again for 0.1 s
        self.assertEqual(cluster.http("a", "PUT", forwarded, b"new").status, 200)
        self.raise_quota(cluster, other)
        self.assertEqual(cluster.http("a", "GET", forwarded).body[:9], b"new")


class FrozenNode(SystemTest):
    def put_all(self, cluster: Cluster, node: str) -> None:
        for key in CANCELLED:
            eventually(lambda: cluster.http(node, "PUT", f"/v1/kv/{key}", b"acknowledged").status < 300, f"{key} is stored")

    def thaw_and_expect_no_change(self, cluster: Cluster, node: str) -> None:
        cluster.thaw(node)
        for _ in range(20):  # the cancelled writes would have run by then
            eventually(lambda: cluster.http(node, "PUT", "/v1/kv/later", b"v").status < 300, "the node serves")
        values = {key: cluster.http(node, "GET", f"/v1/kv/{key}").body[:20] for key in CANCELLED}
        self.assertEqual(values, dict.fromkeys(CANCELLED, b"acknowledged"))

    def test_a_lone_node_starts_no_cancelled_write(self) -> None:
        for secure, options in (False, []), (False, ["--io-uring=false", "--threads=3"]), (True, []):
            with self.subTest(secure=secure, options=options):
                cluster = self.cluster({"s": ["a"]}, ["a"], start=False, secure=secure)
                cluster.options = options
                cluster.start("a")
                self.put_all(cluster, "a")
                freeze_and_cancel_writes(cluster, "a")
                self.thaw_and_expect_no_change(cluster, "a")

    def test_neither_does_a_forwarder_or_a_former_primary(self) -> None:
        cluster = self.cluster({"s": ["a", "b"]})
        for is_primary in False, True:
            cluster.wait_for_successors("a", "b", "c")
            node, other = (cluster.primary("s"), "c") if is_primary else ("c", "a")
            freeze_and_cancel_writes(cluster, node)
            self.put_all(cluster, other)
            self.thaw_and_expect_no_change(cluster, node)

    def test_only_a_write_with_a_half_close_is_refused_and_only_after_a_stall(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])

        def send(method: str, half_closes: bool) -> http.client.HTTPConnection:
            client = self.enterContext(contextlib.closing(connect(f"{cluster.hosts['a']}:8080", PATIENCE_S)))
            client.request(method, "/v1/kv/k")
            if half_closes:
                client.sock.shutdown(socket.SHUT_WR)
            return client

        cluster.http("a", "PUT", "/v1/kv/k")
        cluster.freeze("a")
        clients = [send("PUT", half_closes=True), send("GET", half_closes=True), send("PUT", half_closes=False)]
        time.sleep(CLIENT_TIMEOUT_S)
        cluster.thaw("a")
        self.assertEqual([client.getresponse().status for client in clients], [503, 200, 200])
        eventually(lambda: send("PUT", half_closes=True).getresponse().status == 200, "silence is no stall", interval_s=1)
