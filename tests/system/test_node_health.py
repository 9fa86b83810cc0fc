"""/readyz and `status` can be relied on, and a restart that follows them disturbs no client."""

import re
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

KEYS = [f"key-{number}" for number in range(12)]  # on every shard


class NodeHealth(SystemTest):
    def test_a_rolling_restart_that_waits_for_readyz_causes_no_error(self) -> None:
        cluster: Cluster = self.cluster()
        nodes = cluster.first_nodes
        client = self.enterContext(distrikv.Client(map(cluster.rpc, nodes), PATIENCE_S))
        done = threading.Event()

        def repeat(write: Callable[[str], object], pause_s: float) -> int:
            count = 0
            while not done.wait(pause_s):
                write(KEYS[count % len(KEYS)])
                count += 1
            return count

        def increment_by_cli(key: str) -> None:
            self.succeeds(cluster.cli("incr", key, "--timeout", "60", through=nodes))

        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(repeat, client.increment, 0.005), pool.submit(repeat, increment_by_cli, 0.1)]
            try:
                for node in nodes:
                    self.assertEqual(cluster.stop(node), 0)
                    cluster.start(node)
                    cluster.wait_ready(node)
            finally:
                done.set()
        self.assertEqual(sum(writer.result() for writer in writers), sum(client.increment(key, 0) for key in KEYS))
        self.assertIn("handed over to", "".join(map(cluster.log, nodes)))

    def test_a_node_without_copies_is_not_ready_before_it_has_reached_its_cluster(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a"]}, start=False)
        cluster.start("b")
        self.assertEqual(eventually(lambda: cluster.http("b", "GET", "/readyz"), "b answers").status, 503)
        self.assertIn(b"\ndistrikv_ready 0\n", cluster.http("b", "GET", "/metrics").body)

    def test_status_names_a_working_command_for_a_shard_that_cannot_start(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.succeeds(cluster.cli("node", "add", "b", "--host", cluster.new_host("b")))
        adding = self.enterContext(subprocess.Popen(cluster.command("shard", "add", "s2", "b")))
        self.addCleanup(adding.kill)

        def advice() -> list[str]:
            return re.findall(r"^! shard s2 .* distrikv (.*)$", cluster.cli("status", "--timeout", "1").stdout, re.M)

        command = eventually(advice, "status reports the shard")[0]
        adding.kill()
        self.succeeds(cluster.cli(*command.split()))
        self.assertEqual(len(cluster.http("a", "GET", "/v1/topology").json()["shards"]), 1)

    def test_status_does_not_count_a_node_of_another_cluster(self) -> None:
        cluster: Cluster = self.cluster({"s1": ["a"]})
        cluster.kill("c")
        cluster.wipe("c")
        other = self.cluster({"s1": ["c"]}, ["c"], start=False)
        file = other.topology_file
        file.write_text(file.read_text().replace(other.hosts["c"], cluster.hosts["c"]))
        other.start("c")
        cluster.wait_ready("c")
        self.assertIn("a node of another cluster answers", cluster.cli("status").stdout)
