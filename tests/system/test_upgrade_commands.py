"""The default of `min-in-sync`, and what a node refuses as too old or too new."""

import ctypes
import struct
from typing import Any

import msgpack
import zmq
from distrikv import protocol
from nodes import PATIENCE_S, Cluster, eventually
from released_data import KEEPER_HEADER_BYTES, files_in
from system_test import SystemTest

ONE_NODE = {"s1": "a"}
BAD_REQUEST = 3


def checksum(data: bytes) -> bytes:
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype = ctypes.c_uint64
    return struct.pack("<Q", xxh3(data, ctypes.c_size_t(len(data))))


def in_format_10(topology: bytes) -> bytes:
    return bytes(msgpack.packb([10, *msgpack.unpackb(topology)[1:]]))


class Commands(SystemTest):
    def test_min_in_sync_returns_to_its_default_as_status_advises(self) -> None:
        def await_advice(is_given: bool) -> None:
            cluster.wait_healthy()
            eventually(lambda: ("distrikv min-in-sync default" in cluster.cli("status").stdout) == is_given, f"advice: {is_given}")

        cluster = self.cluster({"s1": "abc"})
        self.succeeds(cluster.cli("min-in-sync", "1", "--timeout=60"))
        await_advice(True)
        for _ in range(2):
            self.succeeds(cluster.cli("min-in-sync", "default", "--timeout=60"))
        await_advice(False)
        self.assertEqual(cluster.http("a", "PUT", "/v1/min-in-sync?copies=1").status, 200)
        await_advice(True)
        self.assertEqual(cluster.http("b", "DELETE", "/v1/min-in-sync").status, 200)
        await_advice(False)
        self.assertEqual(cluster.cli("min-in-sync", "0").returncode, 2)


class Refusals(SystemTest):
    def ask(self, cluster: Cluster, kind: int, body: list[Any]) -> Any:
        """Returns the type and the body of the reply."""
        with zmq.Context() as context, context.socket(zmq.DEALER) as dealer:
            dealer.linger, dealer.rcvtimeo = 0, int(PATIENCE_S * 1000)
            dealer.connect(f"tcp://{cluster.rpc('a')}")
            dealer.send(msgpack.packb([protocol.VERSION, kind, 1, 0, 0, body]))
            return msgpack.unpackb(dealer.recv())[1::2]

    def test_a_scan_without_the_coverage_field_is_refused(self) -> None:
        cluster = self.cluster(ONE_NODE, "a")
        scan = [protocol.LINEARIZABLE, 1, b"", b"", False, False, 10]
        for body in scan, [*scan, 0, b"/"]:
            self.assertEqual(self.ask(cluster, protocol.TYPE_SCAN, body),
                             [protocol.TYPE_ERROR, [BAD_REQUEST, "this form of scan could miss keys that migrate; upgrade the client"]])
        self.assertEqual(self.ask(cluster, protocol.TYPE_SCAN, [*scan, 0, b"", False])[0], protocol.TYPE_SCAN)

    def expect_refused_start(self, cluster: Cluster) -> None:
        before = files_in(cluster.data("a"))
        cluster.start("a")
        self.assertNotEqual(cluster.processes["a"].wait(PATIENCE_S), 0)
        self.assertRegex(cluster.log("a").splitlines()[-1],
                         "a newer release has written the data folder .*format 10.*Start the node with that release; nothing was changed")
        self.assertEqual(files_in(cluster.data("a")), before)

    def test_a_keeper_with_a_newer_topology_format_is_refused(self) -> None:
        cluster = self.cluster(ONE_NODE, "a")
        cluster.stop("a")
        for file in cluster.data("a").glob("keeper/keeper-[ab]"):
            unpacker = msgpack.Unpacker()
            unpacker.feed(file.read_bytes()[KEEPER_HEADER_BYTES:])
            *state, topology = unpacker.unpack()
            body = msgpack.packb([*state, in_format_10(topology)])
            file.write_bytes(b"dkvk" + struct.pack("<I", len(body)) + checksum(body) + body)
        self.expect_refused_start(cluster)

    def test_a_saved_topology_in_a_newer_format_is_refused(self) -> None:
        cluster = self.cluster(ONE_NODE, "a")
        self.succeeds(cluster.cli("heal", "after", "20m", "--timeout=60"))
        file = cluster.data("a") / "topology"
        eventually(file.exists, "the changed topology is saved")
        cluster.stop("a")
        topology = in_format_10(file.read_bytes())
        file.write_bytes(topology)
        file.with_suffix(".copy").write_bytes(topology + checksum(topology))
        self.expect_refused_start(cluster)
