"""--initial-hosts: nodes with the same options form one cluster, join it, and never form a second one."""

import json
import pathlib
import re
import shlex
import socket
import subprocess
import tempfile

from named_machines import NamedMachines, isolate
from nodes import PATIENCE_S, eventually, request
from system_test import SystemTest

FORMS = "forming the cluster"
MARK = "may-form-cluster"


class Pods(NamedMachines):
    """Node x has the host name x, and the DNS name x.kv.test. All nodes have the same options but for --data."""

    def new_host(self, node):
        super().new_host(node)
        self.hosts[node] = f"{node}.kv.test"
        return self.hosts[node]

    def plug(self, numbers):
        super().plug(numbers)
        self.set_names({f"{node}.kv.test": [self.addresses[node]] for node in numbers})

    def manage_credentials(self, command, *arguments):
        if command == "new":
            super().manage_credentials("new", "--host", "*.kv.test", "--host", "service.test")

    def command_line(self, node, arguments):
        security = ["--credentials", str(self.node_credentials("shared"))] if self.credentials else []
        return [*self.launcher(node), "unshare", "--uts", "sh", "-c", f'echo {node} >/proc/sys/kernel/hostname && exec "$@"', "sh",
                str(self.programs / "distrikvd"), "--initial-hosts", "a.kv.test,b.kv.test,c.kv.test",
                "--data", str(self.data(node)), *security]


class InitialHostsTest(SystemTest):
    def listed(self, nodes="abc"):
        """On loopback, where each node needs --host. The nodes' names come from their addresses."""
        cluster = self.cluster({"s": list(nodes)}, nodes[:1], start=False)
        hosts = ",".join(cluster.hosts.values())
        self.options = {}
        cluster.command_line = lambda node, _: [
            cluster.programs / "distrikvd", "--data", cluster.data(node), "--host", cluster.hosts[node],
            "--initial-hosts", hosts, *cluster.options, *self.options.get(node, [])]
        return cluster

    def founders(self, cluster, node):
        return eventually(lambda: sorted((cluster.data(node) / "founders").read_text().split()), f"{node} has founders")

    def form(self, cluster, *nodes):
        cluster.start(*nodes)
        cluster.wait_ready(*nodes)

    def init(self, cluster, node, exit_code=0):
        done = subprocess.run([cluster.programs / "distrikvd", "--data", cluster.data(node), "--init"], capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        return done.stdout + done.stderr

    def wait_for_advice(self, cluster, node):
        eventually(lambda: "--init" in (status := cluster.cli("status", "--timeout", "2", through=[node])).stdout + status.stderr,
                   "status names the command")

    def test_emptied_nodes_form_no_second_cluster_and_return_to_the_first(self):
        for cluster in self.listed(), self.cluster({"s": list("abc")}, start=False):
            self.form(cluster, *"abc")
            cluster.join("d", "a")
            cluster.wait_ready("d")
            founders = self.founders(cluster, "d")
            cluster.kill(*"abcd")
            for node in "abc":
                cluster.wipe(node)
            cluster.start(*"abc")
            self.wait_for_advice(cluster, "a")
            self.assertEqual(cluster.cli("set", "city", "Pune", "--timeout", "2").returncode, 3)
            cluster.start("d")
            self.assertEqual(self.founders(cluster, "a"), founders)
            cluster.kill(*"abcd")

    def test_waiting_nodes_form_their_cluster_after_the_command_that_they_log(self):
        for cluster in self.listed("ab"), self.cluster({"s": list("ab")}, "a", start=False):
            cluster.prepares_starts = False
            cluster.start(*"ab")
            self.wait_for_advice(cluster, "b")
            for node in "ab":
                command = eventually(lambda: re.search(r"distrikvd (--data /\S+ --init)", cluster.log(node)), "the log has the command")
                subprocess.run([cluster.programs / "distrikvd", *shlex.split(command[1])], capture_output=True, check=True)
            cluster.wait_ready(*"ab")
            self.succeeds(cluster.cli("set", "city", "Delhi"))
            for node in "ab":
                self.assertEqual(cluster.stop(node), 0)
                self.assertIn("already belongs to a cluster", self.init(cluster, node))
                self.assertFalse((cluster.data(node) / MARK).exists())

    def test_init_refuses_a_folder_with_other_files(self):
        cluster = self.listed("a")
        cluster.data("a").mkdir(parents=True)
        (cluster.data("a") / "notes.txt").touch()
        self.assertIn("not a data folder", self.init(cluster, "a", exit_code=3))
        self.assertFalse((cluster.data("a") / MARK).exists())

    def test_equal_pods_form_grow_and_survive_late_dns_a_lost_volume_and_new_addresses(self):
        isolate()
        cluster = Pods(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), {"s": "abc"}, "a", secure=True)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        cluster.new_host("d")
        late = {name: cluster.names[name] for name in ("c.kv.test", "d.kv.test")}
        cluster.set_names(dict.fromkeys(late, ()))
        cluster.start(*"abcd")
        self.wait_for_line(cluster, "a", "waiting for c.kv.test")
        self.wait_for_line(cluster, "d", "waiting until one of --initial-hosts, or d.kv.test,")
        self.assertEqual([path.name for path in cluster.data("a").iterdir()], [MARK])
        cluster.set_names({**late, "service.test": [cluster.addresses["b"]]})
        cluster.wait_ready(*"abcd")
        self.succeeds(cluster.cli("set", "city", "Delhi"))
        self.assertEqual(request("service.test:8080", "GET", "/v1/kv/city", credentials=cluster.credentials).body, b"Delhi")
        cluster.wait_healthy()
        founders = self.founders(cluster, "b")

        cluster.kill(*"abcd")
        cluster.wipe("a")
        cluster.wipe("d")
        cluster.plug({"a": 3, "b": 2, "c": 14, "d": 15})
        cluster.start("a", "d")
        self.wait_for_line(cluster, "d", "waiting for a cluster to join")
        cluster.start("b", "c")
        cluster.wait_healthy()
        self.assertEqual(self.succeeds(cluster.cli("get", "city")).strip(), "Delhi")
        self.assertEqual([node["name"] for node in cluster.http("a", "GET", "/v1/topology").json()["nodes"]], list("abcd"))
        for node in "ad":
            self.assertEqual(self.founders(cluster, node), founders)

    def test_the_first_topology_is_that_of_topology_new_with_each_node_s_own_zone(self):
        cluster = self.listed("abcd")
        cluster.options = ["--initial-shards", "8", "--initial-min-in-sync", "2", "--cluster-name", "shop"]
        self.options = {node: ["--zone", zone] for node, zone in zip("abcd", "xxyz")}
        self.form(cluster, *"abcd")
        cluster.topology_file.write_text(self.succeeds(cluster.cli(
            "topology", "new", "--hosts", ",".join(cluster.hosts.values()), "--zones", "x,x,y,z", "--shards", "8",
            "--min-in-sync", "2", "--name", "shop")))
        cluster.kill("a")  # its folder refuses a file with another cluster id
        cluster.command_line = lambda node, _: [cluster.programs / "distrikvd", "--data", cluster.data(node),
                                                "--topology", cluster.topology_file]
        self.form(cluster, "a")
        topology = json.loads(self.succeeds(cluster.cli("topology", "show", "--json")))
        zones = {node["name"]: node["zone"] for node in topology["nodes"]}
        self.assertEqual([sorted(zones[node] for node in (shard["primary"], *shard["replicas"])) for shard in topology["shards"]],
                         [list("xyz")] * 8)

    def test_forming_nodes_name_the_option_that_differs_and_wait_until_it_is_corrected(self):
        cluster = self.listed("ab")
        cluster.start("a")
        for option, there, here in ("--initial-shards", "5", "2"), ("--cluster-name", "other", "cluster"):
            self.options["b"] = [option, there]
            cluster.start("b")
            self.wait_for_line(cluster, "a", f"{cluster.hosts['b']} has {option} {there}, but this node has {here}")
            self.assertEqual(cluster.stop("b"), 0)
        self.assertIn("waiting to form its cluster", cluster.cli("topology", "show", "--timeout", "1").stderr)
        self.assertEqual([path.name for path in cluster.data("a").iterdir()], [MARK])
        self.options.clear()
        cluster.start("b")
        cluster.wait_ready("a", "b")

    def test_emptied_listed_nodes_return_to_the_cluster_that_a_later_node_remembers(self):
        cluster = self.listed("a")
        cluster.new_host("d")
        self.form(cluster, "a", "d")
        founders = self.founders(cluster, "d")
        for self.options["a"] in [], ["--join", cluster.rpc("d")]:
            cluster.kill("a")
            cluster.wipe("a")
            cluster.init("a")
            cluster.start("a")
            self.assertEqual(self.founders(cluster, "a"), founders)
        self.assert_logged_times(cluster, "a", FORMS, 1)

    def test_a_node_that_has_seen_a_cluster_never_forms_one_even_after_a_restart(self):
        cluster = self.listed("ab")
        self.form(cluster, "a", "b")
        cluster.kill("b")
        cluster.wipe("b")
        with socket.create_server((cluster.hosts["b"], 8080)):  # b finds the cluster, but cannot start
            cluster.start("b")
            self.assertEqual(cluster.processes["b"].wait(PATIENCE_S), 3)
        cluster.kill("a")
        cluster.wipe("a")
        cluster.init("a")
        self.assertIn("has seen a running cluster", self.init(cluster, "b", exit_code=3))
        cluster.start("a", "b")
        self.wait_for_line(cluster, "b", "it never forms another")
        self.wait_for_line(cluster, "a", "is waiting for a cluster that it saw earlier")
        self.assertEqual([path.name for path in cluster.data("a").iterdir()], [MARK])

    def test_a_removed_node_adds_itself_again_only_with_an_empty_folder(self):
        cluster = self.listed("a")
        name = "node-" + cluster.new_host("d").replace(".", "-")
        self.form(cluster, "a", "d")
        self.succeeds(cluster.cli("node", "remove", name, through="a"))
        self.assertEqual(cluster.processes["d"].wait(PATIENCE_S), 0)
        cluster.start("d")
        self.assertEqual(cluster.processes["d"].wait(PATIENCE_S), 0)
        cluster.wipe("d")
        self.form(cluster, "d")

    def test_an_empty_node_refuses_two_clusters_another_name_and_a_taken_node_name(self):
        first, second = (self.cluster({"s": ["a"]}, ["a"]) for _ in range(2))
        host, hosts = first.new_host("new"), [first.hosts["a"], second.hosts["a"]]
        for source, complaint in (
                (["--initial-hosts", ",".join(hosts)], "belong to different clusters"),
                (["--join", f"{first.rpc('a')},{second.rpc('a')}"], "belong to different clusters"),
                (["--initial-hosts", hosts[0], "--cluster-name", "shop"], "cluster test, but this node has --cluster-name shop"),
                (["--initial-hosts", f"{hosts[0]},{host}"], "Correct --host or --node")):
            first.start("new", source=[*source, "--host", host])
            self.assertEqual(first.processes["new"].wait(PATIENCE_S), 2)
            self.assertIn(complaint, first.log("new").splitlines()[-1])
        twin = subprocess.run([first.programs / "distrikvd", "--data", first.data("new"), "--initial-hosts", hosts[0],
                               "--host", host, "--node", "a"], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertIn("the cluster already has a node a", twin.stderr)
        self.assertEqual(len(first.http("a", "GET", "/v1/topology").json()["nodes"]), 1)

    def test_a_node_that_has_become_a_one_node_store_does_not_serve_beside_its_cluster(self):
        cluster = self.listed()
        self.form(cluster, *"abc")
        self.succeeds(cluster.cli("set", "city", "Delhi"))
        cluster.wait_healthy()
        cluster.kill("c")
        cluster.wipe("c")
        cluster.launch("c", [cluster.programs / "distrikvd", "--data", cluster.data("c"), "--host", cluster.hosts["c"]])
        eventually(lambda: cluster.http("c", "PUT", "/v1/kv/stray", b"1").status < 300, "the store takes a write")
        cluster.kill(*"abc")

        self.form(cluster, "c")  # it cannot know yet
        cluster.start("a", "b")
        self.assertEqual(cluster.processes["c"].wait(PATIENCE_S), 3)
        starts = cluster.log("c").count("ready:")
        cluster.start("c")
        self.assertEqual(cluster.processes["c"].wait(PATIENCE_S), 3)
        self.assertEqual(cluster.log("c").count("ready:"), starts)

        advice = re.search("`distrikv (.*)`, empty the folder", cluster.log("c").splitlines()[-1])
        self.assertEqual(json.loads(self.succeeds(cluster.cli(*advice[1].split())))["key"], "stray")
        cluster.wipe("c")
        self.form(cluster, "c")
        self.assertEqual(cluster.http("c", "GET", "/v1/kv/city").body, b"Delhi")

    def test_empty_listed_nodes_join_a_one_node_store(self):
        cluster = self.listed("ab")
        cluster.launch("a", [cluster.programs / "distrikvd", "--data", cluster.data("a"), "--host", cluster.hosts["a"]])
        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/city", b"Delhi").status < 300, "the store takes a write")
        cluster.kill("a")
        self.form(cluster, "a", "b")
        self.assertEqual(cluster.http("b", "GET", "/v1/kv/city").body, b"Delhi")
        self.wait_for_line(cluster, "a", f"the data folder holds a one-node store at {cluster.hosts['a']}.")

    def test_port_options_apply_to_a_one_node_store_and_to_initial_hosts(self):
        cluster = self.listed("ab")
        self.enterContext(socket.create_server((cluster.hosts["a"], 8080)))
        cluster.options = ["--http-port", "9090", "--rpc-port", "9001"]
        cluster.start("a", "b")
        eventually(lambda: request(f"{cluster.hosts['a']}:9090", "PUT", "/v1/kv/k", b"v").status < 300, "a write succeeds")
        cluster.kill("a", "b")
        cluster.wipe("a")

        cluster.command_line = lambda node, _: [cluster.programs / "distrikvd", "--data", cluster.data(node),
                                                "--host", cluster.hosts[node], *self.options.get(node, [])]
        cluster.start("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 3)
        self.wait_for_line(cluster, "a", "choose another port with --http-port")
        self.options["a"] = ["--http-port", "9090"]
        cluster.start("a")
        eventually(lambda: request(f"{cluster.hosts['a']}:9090", "GET", "/v1/kv/k").status == 404, "the store serves")
