"""Nodes in containers, behind NAT, on IPv6 and under the journal."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest.mock

import distrikv
from named_machines import NamedMachines, isolate, system
from nodes import PATIENCE_S, PROGRAMS, connect, eventually, request
from system_test import SystemTest

PYTHON_CLIENT = """
import distrikv, sys
with distrikv.Client(sys.argv[1]) as client:
    events = client.watch("city", initial=True)
    print(client.get("city").decode(), next(event for event in events if event.key).value.decode())
    queue = client.queue("mail")
    queue.add("job")
    queue.take().finish()
    print(queue.counts().held)
"""


class Networks(SystemTest):
    def machines(self, *nodes: str, named: bool) -> NamedMachines:
        isolate()
        cluster = NamedMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), {"s": nodes}, nodes[:1], named=named)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        return cluster

    def test_a_one_node_store_serves_clients_on_other_machines(self) -> None:
        cluster = self.machines("node-1", named=False)
        cluster.start("node-1", source=["--listen", "0.0.0.0"])
        cluster.wait_ready("node-1")
        self.wait_for_line(cluster, "node-1", "ready: http://127.0.0.1:8080")
        self.succeeds(cluster.cli("set", "city", "Delhi"))
        self.assertIn("All is well", self.succeeds(cluster.cli("status")))
        self.assertIn("city", self.succeeds(cluster.cli("scan")))
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        self.succeeds(cluster.cli("shard", "add", "second", "node-1"))
        read = subprocess.run([sys.executable, "-c", PYTHON_CLIENT, cluster.rpc("node-1")], capture_output=True, text=True, check=False)
        self.assertEqual(self.succeeds(read), "Delhi Delhi\n0\n")

    def test_the_python_client_finds_the_default_nodes_of_the_cli(self) -> None:
        isolate()
        self.enterContext(unittest.mock.patch.dict(os.environ)).pop("DISTRIKV_NODES", None)
        stores = self.cluster({}, [], start=False)
        for host in "127.0.0.1", "127.0.0.4":  # a one-node store, and then also a node of the four cities
            stores.launch(host, [PROGRAMS / "distrikvd", "--data", stores.folder / host, "--host", host])
            eventually(lambda: request(f"{host}:8080", "PUT", "/v1/kv/host", host.encode()).status < 300, "the store serves")
            with distrikv.Client(timeout=PATIENCE_S) as client:
                self.assertEqual(client.get("host"), host.encode())
            self.assertEqual(self.succeeds(subprocess.run([PROGRAMS / "distrikv", "get", "host"], capture_output=True, text=True, check=False)), host)

    def test_status_finds_nodes_whose_client_addresses_it_cannot_reach(self) -> None:
        cluster = self.machines("a", "b", named=False)
        text = cluster.topology_file.read_text()
        for number, node in enumerate("ab", 2):  # nobody listens there, as with NAT that works only from outside
            text = text.replace(f'name = "{node}"\n', f'name = "{node}"\nclients = "127.0.0.{number}"\n')
        cluster.topology_file.write_text(text)
        cluster.start("a", "b")
        cluster.wait_ready("a", "b")
        report = self.succeeds(cluster.cli("status", "--timeout", "1", through=["a"]))
        self.assertIn("All is well", report)
        self.assertIn(f"Warning: b answers at {cluster.rpc('b')}, but not at its client address 127.0.0.3:7001", report)

        system(f"ip route add unreachable {cluster.hosts['b']}")
        report = cluster.cli("status", "--timeout", "1", through=["a"]).stdout
        self.assertRegex(report, "! b is unreachable .* Other nodes have just heard from it")

    def test_a_folder_that_has_left_its_host_waits_although_its_options_are_the_same(self) -> None:
        cluster = self.machines("a", "b", named=False)
        cluster.options = ["--listen", "0.0.0.0"]
        cluster.start("a", "b")
        cluster.wait_healthy()

        def start_b_on_another_machine() -> None:
            cluster.stop("b")
            system(f"ip -n b address del {cluster.hosts['b']}/24 dev eth0")
            waits = cluster.log("b").count("no longer leads to it")
            cluster.start("b")
            eventually(lambda: cluster.log("b").count("no longer leads to it") > waits, "b waits")
            self.assert_logged_times(cluster, "b", "ready:", waits + 1)

        start_b_on_another_machine()
        system(f"ip -n b address add {cluster.hosts['b']}/24 dev eth0")
        cluster.wait_healthy()
        start_b_on_another_machine()
        (cluster.data("b") / "host").unlink()  # as advised for a node behind NAT
        eventually(lambda: cluster.log("b").count("ready:") == 3, "b starts")

    def test_nodes_with_only_ipv6_form_a_cluster_despite_listen_0_0_0_0(self) -> None:
        cluster = self.machines("a", "b", named=True)
        for node in "ab":
            if subprocess.run(f"ip -n {node} address add fd00::{node}/64 dev eth0 nodad".split(), check=False).returncode != 0:
                self.skipTest("this system has no IPv6")
        text = cluster.topology_file.read_text().replace("a.test", "shop_kv_1.").replace("b.test", "shop_kv_2")
        cluster.topology_file.write_text(text)
        cluster.set_names({"shop_kv_1": ["fd00::a"]})
        cluster.options = ["--listen", "0.0.0.0"]
        cluster.start("a", "b")
        eventually(lambda: "ready:" in cluster.log("b"), "b listens before its name resolves")
        cluster.set_names({"shop_kv_2": ["fd00::b"]})
        status = [*cluster.launcher("a"), PROGRAMS / "distrikv", "--node", "shop_kv_1.:7001", "status", "--timeout", "1"]
        eventually(lambda: b"All is well" in subprocess.run(status, capture_output=True, check=False).stdout, "all is well")
        self.wait_for_line(cluster, "b", "shop_kv_2 is reachable only over IPv6")


class Operators(SystemTest):
    def test_only_the_journal_gets_priorities(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        log = cluster.folder / "a.log"
        log.touch()
        self.addCleanup(os.environ.pop, "JOURNAL_STREAM")
        for inode, expected in (log.stat().st_ino, {"<6>info", "<4>warning", "<3>error"}), (1, {"info", "warning", "error"}):
            log.write_text("")
            os.environ["JOURNAL_STREAM"] = f"{log.stat().st_dev}:{inode}"
            cluster.options = ["--memory", "1000GiB"]  # a warning
            cluster.start("a")
            cluster.wait_ready("a")
            cluster.stop("a")
            cluster.options = ["--credentials", str(cluster.folder / "missing")]  # an error
            cluster.start("a")
            cluster.processes["a"].wait()
            self.assertEqual({re.sub(r"^(<\d>)?\S+ (\w+) .*", r"\1\2", line) for line in cluster.log("a").splitlines()}, expected)

    def test_the_root_of_a_secure_node_leads_to_the_dashboard(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        refused = cluster.http("a", "GET", "/", headers={"Authorization": None})
        self.assertEqual(refused.status, 401)
        self.assertIn(b"/ui/", refused.body)
        browser = connect(f"{cluster.hosts['a']}:8080", 10, cluster.credentials)
        self.addCleanup(browser.close)
        browser.request("GET", "/", headers={"Authorization": None, "Sec-Fetch-Site": "none"})
        response = browser.getresponse()
        self.assertEqual((response.status, response.headers["Location"]), (307, "ui/"))
