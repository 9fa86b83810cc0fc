"""Host names, --listen, and clusters whose addresses change. Each test has its own network and /etc/hosts."""

import asyncio
import contextlib
import json
import pathlib
import tempfile

import distrikv
from distrikv.rpc import resolver
from named_machines import NamedMachines, isolate
from nodes import PATIENCE_S, eventually, request
from system_test import RING, SystemTest

KEYS = {f"key-{number}": f"value-{number}".encode() for number in range(20)}
OPEN_WARNING = "this node's ports are open"


class AddressesTest(SystemTest):
    def machines(self, shards=RING, keepers=("a", "b", "c"), **options):
        isolate()
        cluster = NamedMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), shards, keepers, **options)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        return cluster

    def client(self, cluster, *nodes):
        return self.enterContext(distrikv.Client([cluster.rpc(node) for node in nodes], timeout=PATIENCE_S, exactly_once=True,
                                                 credentials=cluster.credentials))

    def expect_keys(self, cluster, client):
        """Through the Python client, and through each node's own C++ client, which runs batches."""
        def is_complete():
            with contextlib.suppress(distrikv.Unavailable):  # until its next lookup, the client may reach the wrong node
                return {key: client.get(key) for key in KEYS} == KEYS

        eventually(is_complete, "the client reads all keys")
        batch = json.dumps({"operations": [{"op": "get", "key": key} for key in KEYS]}).encode()
        for node in cluster.running():
            eventually(lambda: cluster.http(node, "POST", "/v1/batch", batch).body.count(b"value-") == len(KEYS),
                       f"{node} reads all shards")

    def test_a_secure_cluster_with_names_returns_after_every_address_has_changed(self):
        cluster = self.machines(secure=True)
        cluster.start("a", "b", "c")
        cluster.wait_ready("a", "b", "c")
        cluster.join("d", "a")
        cluster.wait_ready("d")
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "d"))
        client = self.client(cluster, "a")
        client.put_many(KEYS)

        cluster.kill("a", "b", "c", "d")
        cluster.plug({"a": 3, "b": 2, "c": 14, "d": 15})  # a and b swap
        cluster.start("a", "b", "c", "d")
        cluster.wait_healthy()
        self.expect_keys(cluster, client)
        with contextlib.closing(client.watch("new")) as watch:
            self.assertEqual(next(watch).kind, "open")
            self.succeeds(cluster.cli("set", "new", "1"))
            self.assertEqual(next(watch).key, b"new")

    def test_running_nodes_and_clients_follow_names_that_are_swapped(self):
        cluster = self.machines()
        cluster.options = ["--listen", "0.0.0.0"]
        cluster.start("a", "b")
        cluster.options = []
        cluster.start("c")
        cluster.wait_ready("a", "b", "c")
        client = self.client(cluster, "a")
        client.put_many(KEYS)
        self.expect_keys(cluster, client)

        # Until the names follow, connections for a reach b.
        names = dict(cluster.names)
        cluster.plug({"a": 3, "b": 2})
        cluster.set_names(names)
        eventually(lambda: "expects another node at this address" in cluster.log("a") + cluster.log("b"), "a node notices")
        cluster.set_names({"a.test": names["b.test"], "b.test": names["a.test"]})
        cluster.plug({"c": 14})
        self.wait_for_line(cluster, "c", "restarting at its new address")
        cluster.wait_healthy()
        self.expect_keys(cluster, client)

    def test_a_cluster_with_numeric_addresses_returns_with_new_hosts(self):
        cluster = self.machines(named=False)
        cluster.start("a", "b", "c")
        cluster.wait_ready("a", "b", "c")
        self.client(cluster, "a").put_many(KEYS)
        self.succeeds(cluster.cli("shard", "add-copy", "s1", "c"))
        cluster.stop("c")
        self.succeeds(cluster.cli("shard", "remove-copy", "s1", "c"))  # c misses this layout
        cluster.kill("a", "b")
        cluster.plug({"a": 3, "b": 2, "c": 14})

        cluster.options = ["--host", cluster.hosts["c"]]
        cluster.start("c")
        self.assertEqual(cluster.processes["c"].wait(PATIENCE_S), 2)
        self.wait_for_line(cluster, "c", "use --new-hosts")

        cluster.options = ["--new-hosts", ",".join(f"{node}={host}" for node, host in cluster.hosts.items())]
        cluster.start("c")
        eventually(lambda: cluster.http("c", "GET", "/healthz"), "c runs")
        cluster.start("a", "b")
        cluster.wait_healthy()

        cluster.kill("a", "b", "c")
        cluster.options = []
        cluster.start("a", "b", "c")
        cluster.wait_ready("a", "b", "c")
        self.succeeds(cluster.cli("shard", "weigh", "s1", "1"))
        self.succeeds(cluster.cli("shard", "add-copy", "s2", "a"))
        nodes = cluster.http("a", "GET", "/v1/topology").json()["nodes"]
        self.assertEqual([node["rpc"] for node in nodes], [cluster.rpc(node) for node in "abc"])
        self.expect_keys(cluster, self.client(cluster, "c"))

    def test_a_name_that_dns_never_answers_delays_nothing_else(self):
        # No other test has this name: the Python client's lookup of it outlasts the test.
        cluster = self.machines({"s1": ["a", "b"]}, ["a", "b", "lost"])
        cluster.start("a", "b", "lost")
        cluster.wait_ready("a", "b", "lost")
        cluster.kill("a", "b", "lost")
        cluster.silence_dns()
        cluster.set_names({"lost.test": [], "b.test": ["10.78.0.1", cluster.addresses["b"]]})  # nobody listens on the first
        cluster.start("a", "b", "lost")
        self.wait_for_line(cluster, "lost", "cannot resolve lost.test")
        self.assertEqual(cluster.stop("lost"), 0)
        cluster.wait_ready("a", "b")
        self.client(cluster, "lost", "a").put_many(KEYS)
        self.assertEqual(self.succeeds(cluster.cli("get", "key-1", through=["lost", "b"])), "value-1")
        for node in "ab":
            self.wait_for_line(cluster, node, "cannot resolve lost.test")
        # A lookup takes longer than stop() waits.
        self.assertEqual([cluster.stop(node) for node in "ba"], [0, 0])
        self.assert_logged_times(cluster, "a", "cannot resolve", 1)

    def test_a_missing_name_is_reported_and_retried(self):
        cluster = self.machines({"s1": ["a", "b"]}, ["a"])
        cluster.set_names({"b.test": []})
        cluster.start("a", "b")
        for node in "ab":
            self.wait_for_line(cluster, node, "cannot resolve b.test")
        self.assertIn("cannot resolve b.test", cluster.cli("get", "key", "--timeout", "0.5", through=["b"]).stderr)
        with distrikv.Client(cluster.rpc("b"), 0.5) as client, self.assertRaisesRegex(distrikv.Unavailable, "resolve b.test"):
            client.get("key")
        cluster.set_names({"b.test": [cluster.addresses["b"]]})
        cluster.wait_healthy()
        self.assertEqual([cluster.log(node).count("cannot resolve") for node in "ab"], [1, 1])

    def test_known_addresses_stay_in_use_while_names_do_not_resolve(self):
        # glibc reports a missing name and an outage of DNS alike, if another source follows dns in nsswitch.conf.
        cluster = self.machines({"s1": ["x"], "s2": ["y"]}, ["x"], secure=True)
        cluster.start("x", "y")
        cluster.wait_ready("x", "y")
        client = self.client(cluster, "x")
        client.put_many(KEYS)
        cluster.set_names({"y.test": []})
        cluster.kill("y")
        self.wait_for_line(cluster, "x", "cannot resolve y.test")
        cluster.options = ["--listen", cluster.addresses["y"]]
        cluster.start("y")
        eventually(lambda: cluster.http("x", "GET", "/v1/kv?count").json() == {"count": len(KEYS)}, "x reaches y")

        def has_failed(endpoint):
            resolver.Destination(endpoint).choose()
            return resolver.lookup_problem(endpoint)

        async def first_event():
            async with distrikv.AsyncClient(cluster.rpc("x"), PATIENCE_S, credentials=cluster.credentials) as other:
                return await anext(other.watch("new"))

        cluster.set_names({"x.test": []})
        eventually(lambda: has_failed(cluster.rpc("x")) and has_failed(cluster.rpc("y")), "the client's lookups fail")
        with contextlib.closing(client.watch("new")) as watch:
            self.assertEqual(next(watch).kind, "open")
        self.assertEqual(asyncio.run(first_event()).kind, "open")

    def test_a_node_whose_own_name_is_debians_loopback_address_needs_listen(self):
        cluster = self.machines({"s1": ["a"], "s2": ["b"]}, ["a"])
        own_hosts = cluster.folder / "hosts-of-a"
        own_hosts.write_text(f"127.0.1.1 a.test\n{cluster.addresses['b']} b.test\n", encoding="utf-8")
        cluster.start("b")
        enter = cluster.launcher("a")
        cluster.launcher = lambda _: [*enter, "unshare", "--mount", "sh", "-c",
                                      'mount -n --bind "$0" /etc/hosts && exec "$@"', str(own_hosts)]
        cluster.start("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 2)
        self.wait_for_line(cluster, "a", "Specify --listen")
        cluster.options = ["--listen", cluster.addresses["a"]]
        cluster.start("a")
        cluster.wait_ready("a", "b")
        client = self.client(cluster, "b")
        client.put_many(KEYS)
        self.expect_keys(cluster, client)

    def test_the_warning_of_open_ports_goes_by_the_listen_address(self):
        cluster = self.machines({"s1": ["a"]}, ["a"])
        cluster.launcher = lambda _: []
        cluster.hosts["a"] = "localhost"
        cluster.topology_file.write_text(cluster.topology_file.read_text().replace("a.test", "LocalHost"))
        cluster.start("a")
        cluster.wait_ready("a")
        self.succeeds(cluster.cli("set", "key", "value"))
        self.assertNotIn("The cluster is open", cluster.cli("status").stdout)
        cluster.stop("a")
        self.assertNotIn(OPEN_WARNING, cluster.log("a"))

        has_ipv6 = pathlib.Path("/proc/net/if_inet6").exists()
        cluster.options = ["--listen", "::" if has_ipv6 else "0.0.0.0"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.wait_for_line(cluster, "a", OPEN_WARNING)
        exposed = "The cluster is open and listens beyond loopback on a (--listen)"
        eventually(lambda: exposed in cluster.cli("status").stdout, "status warns")
        eventually(lambda: exposed.encode() in cluster.http("a", "GET", "/v1/cluster").body, "the dashboard warns")
        self.assertEqual(request("10.78.0.1:8080", "GET", "/readyz").status, 200)
        self.assertEqual(self.client(cluster, "a").get("key"), b"value")

    def test_wrong_addresses_are_refused_with_the_cause(self):
        cluster = self.cluster(start=False)
        for options, cause in ((["--listen", "0.0.0.0:8080"], "without a port"), (["--new-hosts", "a"], "NODE=HOST"),
                               (["--new-hosts", f"a={cluster.hosts['b']}"], "appears twice")):
            cluster.options = options
            cluster.start("a")
            self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 2)
            self.wait_for_line(cluster, "a", cause)
        with self.assertRaisesRegex(ValueError, "localhost:7001"):
            distrikv.Client("localhost", 7001)
