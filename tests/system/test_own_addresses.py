"""Machines with ip_nonlocal_bind, as for keepalived: a node can listen on any address there, but knows which are its own."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest.mock
from collections.abc import Sequence

from named_machines import NamedMachines, isolate, system
from nodes import PATIENCE_S, eventually
from system_test import SystemTest

ANY = ["--listen", "0.0.0.0"]
MAY_BE_A_COPY = "may be a copy, so it does not serve"


class NonlocalMachines(NamedMachines):
    def new_host(self, node: str) -> str:
        host = super().new_host(node)
        subprocess.run([*self.launcher(node), "sh", "-ec", 'for one in /proc/sys/net/ipv?/ip_nonlocal_bind; do echo 1 >"$one"; done'], check=True)
        return host

    def run(self, node: str, options: Sequence[str]) -> subprocess.Popen[bytes]:
        """Starts the node with only these options, and with an empty log."""
        (self.folder / f"{node}.log").unlink(missing_ok=True)
        self.data(node).parent.mkdir(exist_ok=True)
        return self.launch(node, self.command_line(node, ["--data", str(self.data(node)), *options]))

    def copy_folder(self, node: str, machine: str) -> None:
        self.new_host(machine)
        self.freeze(node)
        shutil.copytree(self.data(node), self.data(machine))
        self.thaw(node)


class OwnAddresses(SystemTest):
    def machines(self, *nodes: str, named: bool = False) -> NonlocalMachines:
        isolate()
        cluster = NonlocalMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), {"s": nodes}, nodes[:1], named=named)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        return cluster

    def assert_copy_does_not_serve(self, cluster: NonlocalMachines, options: Sequence[str]) -> None:
        cluster.run("x", options)
        try:
            eventually(lambda: MAY_BE_A_COPY in cluster.log("x") or "ready:" in cluster.log("x"), "the copy decides")
            self.assertEqual(cluster.cli("del-all", "--everything", "--timeout", "0.5", through=["x"]).returncode, 3)
            self.assertNotIn("ready:", cluster.log("x"))
        finally:
            cluster.kill("x")

    def test_initial_hosts_form_a_cluster_and_a_drill_never_reaches_it(self) -> None:
        cluster = self.machines(*"abc")
        production = ["--initial-hosts", ",".join(cluster.hosts.values())]
        for node in "abc":
            cluster.run(node, [*production, *ANY])
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "city", "Delhi", "--timeout", "1m"))
        cluster.copy_folder("a", "x")
        drill = ["--initial-hosts", ",".join([cluster.hosts["x"], cluster.new_host("y"), cluster.new_host("z")])]
        cluster.stop("a")  # so that the copy finds no twin
        for options in [*drill, *ANY], [*production, *ANY], [*production, "--host", cluster.hosts["x"], *ANY], drill, production:
            with self.subTest(options):
                self.assert_copy_does_not_serve(cluster, options)
        self.assertEqual(self.succeeds(cluster.cli("get", "city", "--timeout", "1m")), "Delhi")

    def test_a_folder_knows_its_host_before_its_first_write(self) -> None:
        self.require_strace()
        cluster = self.machines("a")
        options = ["--topology", str(cluster.topology_file), "--node", "a", *ANY]
        slow_host_file = ["strace", "-D", "-o", os.devnull, "-P", str(cluster.data("a") / "host.new"), "-e", "inject=fsync:delay_enter=3s"]
        with unittest.mock.patch.object(cluster, "launcher", return_value=[*cluster.launcher("a"), *slow_host_file]):
            cluster.run("a", options)
        cluster.wait_ready("a")
        self.succeeds(cluster.cli("set", "city", "Delhi", "--timeout", "1m"))
        cluster.kill("a")
        cluster.copy_folder("a", "x")
        self.assert_copy_does_not_serve(cluster, options)

    def test_a_drill_that_restarts_without_its_new_hosts_never_reaches_the_original(self) -> None:
        cluster = self.machines("a", "b")
        cluster.start("a", "b")
        cluster.wait_healthy()
        cluster.stop("b")  # so that the copy finds no twin
        cluster.copy_folder("b", "x")
        options = ["--topology", str(cluster.topology_file), "--node", "b"]
        new_hosts = ["--new-hosts", f"a={cluster.new_host('y')},b={cluster.hosts['x']}"]
        for listen in ANY, []:
            cluster.run("x", [*options, *listen, *new_hosts])
            self.wait_for_line(cluster, "x", "ready:")
            cluster.stop("x")
            self.assert_copy_does_not_serve(cluster, [*options, *listen])
        self.assertEqual((cluster.data("x") / "host").read_text(), f"{cluster.hosts['x']}\n")

        (cluster.data("x") / "host").unlink()  # as advised for a node behind NAT
        for hosts in [], new_hosts, []:
            cluster.run("x", [*options, *ANY, *hosts])
            self.wait_for_line(cluster, "x", "ready:")
            cluster.stop("x")

    def test_a_copy_that_knows_no_host_exits_while_its_original_runs(self) -> None:
        cluster = self.machines("a")
        options = ["--topology", str(cluster.topology_file), "--node", "a"]
        cluster.run("a", options)
        cluster.wait_ready("a")
        cluster.copy_folder("a", "x")
        (cluster.data("x") / "host").unlink(missing_ok=True)
        for listen in [], ANY:
            self.assertEqual(cluster.run("x", [*options, *listen]).wait(PATIENCE_S), 3)
            self.wait_for_line(cluster, "x", "is already running at")

    def test_a_node_starts_without_its_floating_address_and_waits_for_it_once_it_has_held_it(self) -> None:
        cluster = self.machines("a", named=True)
        floating = cluster.hosts["a"] = "10.78.0.100"  # a secondary address
        cluster.set_names({"a.test": [floating]})
        cluster.start("a")
        self.wait_for_line(cluster, "a", "ready:")
        self.wait_for_line(cluster, "a", f"does not hold {floating}")
        system(f"ip -n a address add {floating}/24 dev eth0")
        cluster.wait_ready("a")
        cluster.stop("a")
        cluster.start("a")
        self.wait_for_line(cluster, "a", "ready:", 2)
        cluster.stop("a")

        system(f"ip -n a address del {floating}/24 dev eth0")
        cluster.start("a")
        self.wait_for_line(cluster, "a", MAY_BE_A_COPY)
        self.assert_logged_times(cluster, "a", "ready:", 2)
        system(f"ip -n a address add {floating}/24 dev eth0")
        cluster.wait_ready("a")

    def test_a_node_behind_nat_restarts(self) -> None:
        cluster = self.machines("a")
        for _ in range(2):
            cluster.run("a", ["--host", "10.78.0.200", *ANY])
            self.wait_for_line(cluster, "a", "ready:")
            cluster.stop("a")
        self.assertFalse((cluster.data("a") / "host").exists())

    def test_the_only_keeper_listens_at_its_new_host(self) -> None:
        cluster = self.machines("a")
        cluster.start("a")
        cluster.wait_ready("a")
        cluster.stop("a")
        cluster.plug({"a": 14})
        cluster.options = ["--host", cluster.hosts["a"]]
        cluster.start("a")
        eventually(lambda: cluster.http("a", "GET", "/healthz"), "the node answers at its new address")

    def test_a_node_finds_its_host_in_a_loopback_network_a_local_route_and_ipv6(self) -> None:
        cluster = self.machines("a")
        system("ip -n a route add local 10.79.0.0/24 dev lo")
        hosts = [("127.3.2.1", "10.78.0.50"), ("10.79.0.7", "10.78.0.50")]
        if subprocess.run("ip -n a address add fd00::a/64 dev eth0 nodad".split(), check=False).returncode == 0:
            hosts.append(("fd00::a", "fd00::b"))
        for own, other in hosts:
            cluster.run("a", ["--initial-hosts", f"{other},{own}"])
            self.wait_for_line(cluster, "a", f"waiting for {other}")
            cluster.kill("a")
