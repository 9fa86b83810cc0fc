"""Topology format 6: new clusters have it, upgraded ones get it by command, and released clients do not notice."""

import concurrent.futures
import json
import subprocess
import sys

from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from system_test import RELEASES, SystemTest

PAIR = {"s1": ["a", "b"]}
TWO_SLOTS = json.dumps({"atomic": True, "operations": [{"op": "put", "key": key, "value": "v"} for key in "xy"]}).encode()


class EnableTransactions(SystemTest):
    def has_transactions(self, cluster: Cluster, node: str = "a") -> bool:
        def settled_answer() -> bytes:
            response = cluster.http(node, "POST", "/v1/batch", TWO_SLOTS)
            return b"" if response.status > 500 or b"unavailable" in response.body else response.body

        body = eventually(settled_answer, "the batch is answered")
        if b"distrikv enable" in body:
            return False
        self.assertTrue(json.loads(body)["done"], body)
        return True

    def test_a_new_cluster_has_them_and_serves_released_clients(self) -> None:
        cluster = self.cluster(PAIR, ["a"])
        self.assertTrue(self.has_transactions(cluster))
        cluster.wait_healthy()
        for commit in RELEASES:
            release = self.release(commit)
            commands = [["status"], ["set", "k", commit], ["shard", "weigh", "s1", str(1 + RELEASES.index(commit))]]
            for command in commands[:2 if commit == "b7c07b5" else 3]:
                self.succeeds(subprocess.run([release / "distrikv", *command, "--timeout=60", "--node", cluster.rpc("a")],
                                             capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False))
            (cluster.folder / commit).mkdir()
            (cluster.folder / commit / "distrikv").symlink_to(release / "python-distrikv")
            script = f"import distrikv; print(distrikv.Client([{cluster.rpc('b')!r}], timeout=60).get('k').decode())"
            read = subprocess.run([sys.executable, "-B", "-c", script], env={"PYTHONPATH": str(cluster.folder / commit)},
                                  capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)
            self.assertEqual(self.succeeds(read).strip(), commit)
        self.assertTrue(self.has_transactions(cluster))

    def test_a_one_node_store_has_them(self) -> None:
        cluster = self.cluster({"main": ["node-1"]}, ["node-1"], start=False)
        cluster.start("node-1", source=["--host", cluster.hosts["node-1"]])
        self.assertTrue(self.has_transactions(cluster, "node-1"))

    def test_a_cluster_that_starts_with_a_released_node_lacks_them(self) -> None:
        cluster = self.cluster(PAIR, ["a"], start=False)
        cluster.programs = self.release("1bbb26c")
        cluster.start("b")
        cluster.programs = PROGRAMS
        cluster.start("a")
        cluster.wait_ready("a", "b")
        self.assertFalse(self.has_transactions(cluster))
        self.assertIn(b"distrikv enable", cluster.http("a", "POST", "/v1/leases?ttl=15s").body)
        for command in ["lock", "k", "--", "true"], ["lease", "create", "15s"], ["get", "k", "--wait", "1s"]:
            self.assertIn("distrikv enable", cluster.cli(*command).stderr, command)

    def test_an_operation_that_a_released_primary_lacks_fails_no_other_request(self) -> None:
        cluster = self.cluster({"s1": ["b", "a"]}, ["a"], start=False)
        cluster.programs = self.release("1bbb26c")
        cluster.start("b")
        cluster.programs = PROGRAMS
        cluster.start("a")
        cluster.wait_ready("a", "b")
        leased = json.dumps({"operations": [{"op": "put", "key": "l", "value": "v", "lease": "1-1-1-5000"}]}).encode()
        requests = [("POST", "/v1/batch", leased), ("PUT", "/v1/kv/plain?forward=true", b"v")] * 100
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            statuses = list(pool.map(lambda request: cluster.http("a", *request).status, requests))
        self.assertIn(200, statuses[1::2])
        self.assertNotIn(400, statuses[1::2])
        for request in requests[0], ("GET", "/v1/kv/plain?wait=1s"):
            self.assertIn(b"distrikv enable", cluster.http("a", *request).body)

    def test_status_names_a_released_node_that_joins_later(self) -> None:
        cluster = self.cluster(PAIR, ["a"])
        cluster.wait_healthy()
        cluster.programs = self.release("1bbb26c")
        cluster.join("old", "a")
        cluster.programs = PROGRAMS
        eventually(lambda: "node old runs a release before 0.5.0" in cluster.cli("status").stdout, "status names the node")
        self.assertNotIn("All is well", cluster.cli("status").stdout)

    def test_an_upgraded_cluster_needs_the_command_and_every_node(self) -> None:
        cluster = self.upgrade_from("1bbb26c", self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], start=False))
        self.assertFalse(self.has_transactions(cluster))
        self.assertIn(b"distrikv enable", cluster.http("a", "POST", "/v1/kv/n/incr?max=5").body)

        def restart_b(programs):
            cluster.stop("b")
            cluster.programs = programs
            cluster.start("b")
            cluster.programs = PROGRAMS
            cluster.wait_ready("b")

        restart_b(self.release("1bbb26c"))  # the refused requests have not raised the format
        refused = cluster.http("a", "PUT", "/v1/enable/transactions")
        self.assertEqual(refused.status, 503)
        self.assertIn(b"Upgrade b", refused.body)
        refused = cluster.cli("enable", "transactions", "--timeout=2")
        self.assertEqual(refused.returncode, 3, refused.stderr)
        restart_b(PROGRAMS)
        self.assertIn("nothing was changed", self.succeeds(cluster.cli("enable", "transactions", "--dry-run", "--timeout=60")))
        self.assertFalse(self.has_transactions(cluster))
        for _ in range(2):
            self.succeeds(cluster.cli("enable", "transactions", "--timeout=60"))
        eventually(lambda: self.has_transactions(cluster), "a has transactions")
        cluster.kill("a", "b")
        cluster.start("a", "b")
        self.assertTrue(self.has_transactions(cluster, "b"))
