"""A new node never upgrades the data beside a node from before 0.9.0, and `status` names such a node."""

import contextlib
import json
import threading
import time
from collections.abc import Iterator
from typing import Any

import msgpack
import zmq
from distrikv.protocol import TYPE_ERROR, TYPE_STATUS, VERSION
from nodes import PATIENCE_S, Cluster, eventually
from released_data import NODES, RELOCATABLE, ReleasedDataTest, expected_records, files_in, in_own_network, records_of, stored_format

# Recorded from the released programs, less their shards.
STATUS_FIELDS_KNOWN = {"0.4.0": 6, "0.8.0": 8}
REFUSAL = [3, "the rpc request is malformed, or has an operation that this release lacks: see messages/README.md"]
DETAILS = [["off", ["http", "rpc", "events", "peer", "watch"], 0, b"", []], [], [0, False, 604800000, [], [1 << 38, 1 << 36, []]],
           [], [], [], [], [], [[], 0, 0, 0, 0, 0], [], []]
WATCHED_S = 2.0  # longer than a start or a raise takes


def old_reply(request: list[Any], node: str, release: str) -> list[Any]:
    _, kind, request_id, _, _, body = request[:6]
    if kind != TYPE_STATUS or len(body) > STATUS_FIELDS_KNOWN[release]:
        return [VERSION, TYPE_ERROR, request_id, REFUSAL]
    return [VERSION, TYPE_STATUS, request_id, [node, release, 5, 1, True, False, [], [], *(DETAILS if body else [])]]


@contextlib.contextmanager
def old_node(cluster: Cluster, node: str, release: str, name: str = "") -> Iterator[None]:
    """Answers status requests on the rpc port of a stopped node, as that release does."""
    stopping = threading.Event()

    def serve() -> None:
        while not stopping.is_set():
            if port.poll(20):
                sender, request = port.recv_multipart()
                port.send_multipart([sender, msgpack.packb(old_reply(msgpack.unpackb(request), name or node, release))])

    with zmq.Context() as context, context.socket(zmq.ROUTER) as port:
        port.linger = 0
        port.bind(f"tcp://{cluster.rpc(node)}")
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join()


def warning_about(cluster: Cluster, node: str, release: str = "0.4.0") -> str:
    return f"waiting for the nodes of releases before 0.9.0 to stop: node {node} at {cluster.rpc(node)} runs {release}."


class Guard(ReleasedDataTest):
    def expect_upgrade(self, cluster: Cluster, commit: str = RELOCATABLE) -> None:
        """Once the old node-3 has stopped."""
        eventually(lambda: stored_format(cluster, "node-1") == 9, "the majority raises the format")
        cluster.start("node-3")
        cluster.wait_healthy()
        self.assertEqual(records_of(cluster, "node-1"), expected_records(commit))

    def expect_wait(self, commit: str, release: str) -> None:
        cluster = self.unpacked(commit)
        cluster.prepares_starts, cluster.options = False, ["--insecure"]  # --init would write a file
        before = {node: files_in(cluster.data(node)) for node in NODES[:2]}
        warning = warning_about(cluster, "node-3", release)
        with old_node(cluster, "node-3", release):
            cluster.start(*before)
            for node in before:
                self.wait_for_line(cluster, node, warning)
            time.sleep(WATCHED_S)
            for node, files in before.items():
                self.assertEqual(files_in(cluster.data(node)), files)
                self.assertRaises(ConnectionRefusedError, cluster.http, node, "GET", "/healthz")
                self.assert_logged_times(cluster, node, warning, 1)
        self.expect_upgrade(cluster, commit)

    def test_a_new_node_names_an_old_one_and_changes_no_file_until_it_stops(self) -> None:
        self.expect_wait(RELOCATABLE, "0.4.0")

    @in_own_network
    def test_it_also_waits_if_the_old_folder_has_format_9(self) -> None:
        self.expect_wait("7fdb8f0", "0.8.0")

    def test_an_old_node_of_another_cluster_at_a_dead_nodes_address_delays_nothing(self) -> None:
        cluster = self.unpacked(RELOCATABLE)
        with old_node(cluster, "node-3", "0.4.0", name="stranger"):
            cluster.start(*NODES[:2])
            eventually(lambda: stored_format(cluster, "node-1") == 9, "the majority raises the format")

    def test_an_old_node_that_starts_before_the_new_ones_have_a_majority_delays_the_raise(self) -> None:
        cluster = self.unpacked(RELOCATABLE)
        for node in NODES[:2]:  # each passes the check at its start, and meets no other
            cluster.start(node)
            self.wait_for_line(cluster, node, "ready: http")
            cluster.freeze(node)
        with old_node(cluster, "node-3", "0.4.0"):
            for node in NODES[:2]:
                cluster.thaw(node)
            eventually(lambda: warning_about(cluster, "node-3") in cluster.log("node-1") + cluster.log("node-2"), "it is named")
            time.sleep(WATCHED_S)
            for node in NODES[:2]:
                self.assertEqual(stored_format(cluster, node), 2)
                self.assertEqual(cluster.http(node, "GET", "/readyz").status, 503)
        self.expect_upgrade(cluster)

    def test_an_empty_node_does_not_join_an_old_one(self) -> None:
        cluster = self.cluster({"s1": "a"}, "a", start=False)
        with old_node(cluster, "a", "0.8.0"):
            cluster.join("new", "a")
            self.assertNotEqual(cluster.processes["new"].wait(PATIENCE_S), 0)
        self.assertIn(f"node a at {cluster.rpc('a')} runs 0.8.0, and only nodes of 0.9.0 or later may run beside", cluster.log("new"))

    def test_status_names_an_old_node_at_format_9(self) -> None:
        def outdated() -> list[str]:
            findings = json.loads(cluster.cli("status", "--json").stdout)["findings"]
            return [one["what"] for one in findings if one["code"] == "release_outdated"]

        cluster = self.cluster({"s1": "abc"})
        cluster.wait_healthy()
        cluster.kill("c")
        with old_node(cluster, "c", "0.4.0"):  # it refuses the detailed request
            eventually(lambda: outdated() == ["Node c runs an unsupported release: one before 0.9.0."], "status names c")
            cluster.stop("b")
            cluster.start("b")
            cluster.wait_ready("b")  # an ordinary restart asks nobody
        with old_node(cluster, "c", "0.8.0"):
            eventually(lambda: outdated() == ["Node c runs an unsupported release: 0.8.0."], "status names its release")
