"""A backup over a link whose round trip is twice the longest pause of a cut."""

import concurrent.futures
import itertools
import pathlib
import threading
from typing import Any

import distrikv
import msgpack
import zmq
from nodes import PATIENCE_S, Cluster, log_in
from slow_link import RPC_PORT, SlowLink
from system_test import SystemTest

ROUND_TRIP_S = 0.2
MAINTENANCE, CUT = 6, 5


class DistantBackup(SystemTest):
    def distant_cluster(self, secure: bool, round_trip_s: float = ROUND_TRIP_S) -> Cluster:
        """Only its rpc ports are far away."""
        cluster: Cluster = self.cluster({"s1": ["a"], "s2": ["b"], "s3": ["a"], "s4": ["b"]}, ["a"], start=False, secure=secure)
        cluster.options = ["--threads", "2"]
        self.enterContext(SlowLink(round_trip_s=round_trip_s)).start_nodes(cluster, ports=[RPC_PORT])
        return cluster

    @staticmethod
    def key_of(cluster: Cluster, node: str) -> str:
        keys = (f"{node}{number}" for number in range(100))
        return next(key for key in keys if cluster.http(node, "PUT", f"/v1/kv/{key}", b"0").status == 201)

    def test_a_point_beside_a_writer_is_one_moment(self) -> None:
        cluster, stop = self.distant_cluster(secure=True), threading.Event()
        keys, folder = {node: self.key_of(cluster, node) for node in "ab"}, str(cluster.folder / "backup")

        def write() -> None:
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                for node, key in keys.items():
                    while cluster.http(node, "PUT", f"/v1/kv/{key}", b"%d" % number).status != 200:
                        if stop.wait(0.05):
                            return

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                self.succeeds(cluster.cli("backup", folder))
            finally:
                stop.set()
            writer.result()
        restored = self.cluster({"s1": ["a"]}, ["a"])
        self.succeeds(restored.cli("restore", folder))
        with distrikv.Client(restored.rpc("a"), PATIENCE_S) as client:
            first, second = (int(client.get(key) or 0) for key in keys.values())
        self.assertGreater(second, 0)
        self.assertIn(first - second, (0, 1))

    def test_a_cut_needs_an_admin_and_a_valid_plan(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        reader = cluster.folder / "reader.json"
        self.succeeds(cluster.cli("user", "add", "reader", "--read-all", "--out", str(reader)))
        version = cluster.http("a", "GET", "/v1/topology").json()["version"]

        def cut(credentials: pathlib.Path, plan: Any) -> Any:
            with zmq.Context.instance().socket(zmq.DEALER) as connection:
                connection.linger, connection.rcvtimeo = 0, int(PATIENCE_S * 1000)
                log_in(connection, credentials)
                connection.connect(f"tcp://{cluster.rpc('a')}")
                connection.send(msgpack.packb([1, MAINTENANCE, 1, 0, 0, [0, 1, CUT, msgpack.packb(plan)]]))
                return msgpack.unpackb(connection.recv())[3][-1]

        valid = [7, version, [[1, 0, 0]]]
        self.assertIn("admin", cut(reader, valid))
        self.assertIn("malformed", cut(cluster.credentials, [7]))
        for plan in [7, version + 9, [[1, 0, 0]]], [7, version, [[2, 0, 0]]], [7, version, []]:
            self.assertIn("topology changed", cut(cluster.credentials, plan))
        [mark], [check] = msgpack.unpackb(cut(cluster.credentials, valid))
        self.assertEqual(mark[0], 0)
        self.assertIn(b"topology changed", check[1])  # the plan names no state of the shard
