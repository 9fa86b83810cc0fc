"""ZeroMQ clients and subscribers can neither abort a node nor fill its memory."""

import contextlib
import itertools
import socket
import struct
from collections.abc import Iterator

import distrikv
import msgpack
import zmq
from distrikv import protocol
from nodes import PATIENCE_S, Cluster, eventually, log_in
from system_test import SystemTest

WATCH_PORT = 7004
# ZMTP 3.1 without security, from https://rfc.zeromq.org/spec/37/
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(52, b"\0")
READY = b"\x04\x19\x05READY\x0bSocket-Type\0\0\0\x03SUB"
DEALER_READY = b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06DEALER"
PING = b"\x04\x07\x04PING\0\0"
TOO_MANY = "the watch port has too many subscriptions"


def subscriptions(count: int, heartbeat: bytes) -> bytes:
    return b"".join(b"\0\x06\x01k%04d" % number + heartbeat for number in range(count))


class Subscribers(SystemTest):
    def small_node(self, secure: bool = False) -> Cluster:
        cluster = self.cluster({"s": ["a"]}, keepers=["a"], start=False, secure=secure)
        cluster.options = ["--memory", "64MiB"]
        cluster.start("a")
        cluster.wait_ready("a")
        return cluster

    @contextlib.contextmanager
    def subscriber(self, cluster: Cluster, *topics: bytes) -> Iterator[zmq.Socket]:
        with zmq.Context.instance().socket(zmq.SUB) as subscriber:
            subscriber.linger = subscriber.sndhwm = 0
            if cluster.credentials:
                log_in(subscriber, cluster.credentials)
            subscriber.connect(f"tcp://{cluster.hosts['a']}:{WATCH_PORT}")
            for topic in topics:
                subscriber.subscribe(topic)
            yield subscriber

    def assert_gets_events(self, cluster: Cluster, subscriber: zmq.Socket, key: str) -> None:
        eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"v") and subscriber.poll(50), "an event arrives")
        self.assertEqual(subscriber.recv_multipart()[0], f"k{key}".encode())

    def test_a_node_outlives_killed_subscribers_with_many_subscriptions(self) -> None:
        cluster = self.small_node()
        for heartbeat in (b"", PING):
            connections = [socket.create_connection((cluster.hosts["a"], WATCH_PORT), PATIENCE_S) for _ in range(8)]
            for connection in connections:
                connection.sendall(GREETING + READY)
                self.assertIn(b"READY", connection.makefile("rb").read(len(GREETING) + 8))
            cluster.freeze("a")  # so that it finds the subscriptions and the reset together
            for connection in connections:
                connection.sendall(subscriptions(5_000, heartbeat))
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.close()
            cluster.thaw("a")
            with self.subscriber(cluster, b"kcity") as subscriber:
                self.assert_gets_events(cluster, subscriber, "city")
        self.assertEqual(cluster.running(), ["a"])

    def test_a_node_outlives_killed_rpc_clients_that_send_heartbeats(self) -> None:
        cluster = self.small_node()
        host, port = cluster.rpc("a").split(":")
        request = protocol.encode_request(protocol.TYPE_OPERATIONS, 1, [distrikv.get("city")])
        connections = [socket.create_connection((host, int(port)), PATIENCE_S) for _ in range(8)]
        for connection in connections:
            connection.sendall(GREETING + DEALER_READY)
            self.assertIn(b"READY", connection.makefile("rb").read(len(GREETING) + 8))
        cluster.freeze("a")  # so that it finds the reset while the queue of requests is full
        for connection in connections:
            connection.sendall((bytes([0, len(request)]) + request + PING) * 1_000)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.close()
        cluster.thaw("a")
        eventually(lambda: cluster.metric("a", "distrikv_operations_total") >= 8_000, "the node has read the requests")
        with distrikv.Client(cluster.rpc("a")) as client:
            client.put("city", "Delhi")
            self.assertEqual(client.get("city"), b"Delhi")
        self.assertEqual(cluster.running(), ["a"])

    def test_heartbeats_name_a_shard_that_the_node_cannot_reach(self) -> None:
        for secure in False, True:
            cluster = self.cluster({"far": ["b"]}, keepers=["a"], secure=secure)
            with self.subTest(secure=secure), self.subscriber(cluster, b"kcity", b"h") as subscriber:
                subscriber.rcvtimeo = int(PATIENCE_S * 1000)
                eventually(lambda: subscriber.recv_multipart() == [b"h", msgpack.packb([1, 0, []])], "all is reachable")
                cluster.kill("b")
                eventually(lambda: subscriber.recv_multipart()[0] == b"hfar", "a heartbeat names the shard")

    def test_only_the_subscriber_that_exceeds_the_limit_is_disconnected(self) -> None:
        for secure, prefix in ((False, b"k"), (True, b"no watch")):
            cluster = self.small_node(secure)
            topics = (prefix + str(number).encode().ljust(200, b".") for number in itertools.count())
            with (self.subTest(secure=secure), self.subscriber(cluster, b"kcity") as modest,
                  modest.get_monitor_socket(zmq.EVENT_DISCONNECTED) as modest_ends):
                self.assert_gets_events(cluster, modest, "city")
                with self.subscriber(cluster) as greedy, greedy.get_monitor_socket(zmq.EVENT_DISCONNECTED) as ends:
                    for topic in itertools.islice(topics, 1_500):
                        greedy.subscribe(topic)
                    self.assertTrue(ends.poll(PATIENCE_S * 1000))
                self.wait_for_line(cluster, "a", TOO_MANY)
                self.assertFalse(modest_ends.poll(0))
                with self.subscriber(cluster, *itertools.islice(topics, 1_000), b"klast") as next_one:
                    self.assert_gets_events(cluster, next_one, "last")
