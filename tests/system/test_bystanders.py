"""One bad shard or node does not delay or fail the work of the others."""

import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import select
import tempfile
import time
import urllib.parse

import distrikv
from named_machines import NamedMachines, isolate, system
from nodes import PATIENCE_S, connect, eventually
from slow_link import RPC_PORT, SlowLink
from system_test import SystemTest

CROWD = 24  # more than a node scans at once
PROBE_S = 5  # after this, a node asks a bad shard again only for a request
ROUNDS = 12  # of two commands: those that trust one of three seeds pass once in 17,000 runs


class BesideABadShard(SystemTest):
    """Node a serves the shard "good" and all requests. A node with this little memory runs three scans at once."""

    def start(self, copies, link=None):
        self.nodes = self.cluster({"good": ["a"], "bad": copies}, ["a"], start=False)
        self.nodes.options = ["--memory", "256MiB"]
        if link:
            link.start_nodes(self.nodes, *copies, ports=[RPC_PORT])
        self.nodes.start(*(["a"] if link else self.nodes.first_nodes))
        self.nodes.wait_ready(*self.nodes.first_nodes)
        self.tags, self.shards = {}, []
        for number in range(20):
            tag = f"%7B{number}%7D"
            self.shards.append(self.nodes.http("a", "PUT", f"/v1/kv/{tag}", b"v").headers["X-Shard"])
            self.tags[self.shards[-1]] = tag

    def send(self, count, method, target):
        connections = [self.enterContext(contextlib.closing(connect(f"{self.nodes.hosts['a']}:8080", PATIENCE_S))) for _ in range(count)]
        for connection in connections:
            connection.request(method, target)
        return connections

    def assert_scans_overtake(self, waiting):
        for _ in range(5):
            self.assertEqual(len(self.nodes.http("a", "GET", f"/v1/kv?prefix={self.tags['good']}").json()["items"]), 1)
        self.assertEqual(select.select([connection.sock for connection in waiting], [], [], 0)[0], [])

    def test_scans_of_a_frozen_shard_wait_without_a_permit(self):
        self.start(["b"])
        self.nodes.freeze("b")
        bad = f"prefix={self.tags['bad']}"
        requests = [("GET", f"/v1/kv?{bad}"), ("GET", f"/v1/kv?{bad}&read=replica"), ("GET", "/v1/kv?count=true"),
                    ("GET", f"/v1/usage?{bad}"), ("DELETE", f"/v1/kv?{bad}none")]
        waiting = [connection for request in requests for connection in self.send(CROWD // 4, *request)]
        self.assert_scans_overtake(waiting)
        self.nodes.thaw("b")
        self.assertEqual({connection.getresponse().status for connection in waiting}, {200})

    def test_range_deletes_in_a_shard_that_refuses_writes_wait_without_a_permit(self):
        self.start(["b", "c", "d"])
        self.nodes.wait_healthy()
        self.nodes.kill("c", "d")
        key, target = f"/v1/kv/{self.tags['bad']}", f"/v1/kv?prefix={self.tags['bad']}"
        eventually(lambda: b"writes are refused" in self.nodes.http("a", "PUT", key, b"v").body, "the shard refuses writes")
        self.assertEqual(self.nodes.http("a", "DELETE", target).status, 503)
        waiting = self.send(CROWD, "DELETE", target)
        self.assert_scans_overtake(waiting)
        partial = self.nodes.http("a", "DELETE", "/v1/kv?prefix=%7B&cursor=00").json()
        self.assertEqual(partial.get("deleted"), self.shards.count("good"))
        self.nodes.http("a", "PUT", f"/v1/kv/{self.tags['good']}", b"v")
        plain = self.nodes.http("a", "DELETE", "/v1/kv?prefix=%7B")
        self.assertEqual(plain.status, 503)
        self.assertIn(b"1 keys were deleted", plain.body)
        self.assertEqual({connection.getresponse().status for connection in waiting}, {503})

        time.sleep(PROBE_S)
        self.nodes.start("c")
        eventually(lambda: self.nodes.http("a", "PUT", key, b"v").status < 300, "the shard takes writes")
        self.nodes.http("a", "PUT", f"/v1/kv/{self.tags['good']}", b"v")
        rest = self.nodes.http("a", "DELETE", f"/v1/kv?prefix=%7B&cursor={partial['cursor']}")
        self.assertEqual(rest.json(), {"deleted": self.shards.count("bad") + 1})

    def test_a_write_that_a_distant_shard_always_refuses_fails_with_a_known_outcome(self):
        link = self.enterContext(SlowLink())
        self.start(["b", "c", "d"], link)
        self.nodes.wait_healthy()
        self.nodes.kill("c", "d")
        key = urllib.parse.unquote(self.tags["bad"])
        with distrikv.Client(self.nodes.rpc("a"), timeout=0.5) as client:
            eventually(lambda: "writes are refused" in client.execute([distrikv.put(key, "v")])[0].message, "the shard refuses writes")
        link.round_trip_s = 0.1
        forwarded = []
        for _ in range(CROWD):
            forwarded += self.send(1, "PUT", f"/v1/kv/{self.tags['bad']}")
            time.sleep(0.01)  # so that their retries are not in step
        with distrikv.Client(self.nodes.rpc("a")) as client, concurrent.futures.ThreadPoolExecutor(8) as pool:
            direct = [pool.submit(client.put, key, "v") for _ in range(8)]
            self.assertEqual({type(put.exception()) for put in direct}, {distrikv.Unavailable})
        self.assertEqual({connection.getresponse().status for connection in forwarded}, {503})

    def test_a_watch_gets_the_present_records_of_a_shard_that_is_only_slow(self):
        link = self.enterContext(SlowLink())
        self.start(["b"], link)
        self.assertEqual(self.nodes.http("a", "GET", "/v1/kv?count=true").status, 200)
        link.round_trip_s = 1.3  # more than one attempt of a scan
        [connection] = self.send(1, "GET", "/v1/watch?initial=true")
        events = []
        for line in itertools.islice(connection.getresponse(), 300):
            self.assertNotIn(b"unavailable", line)
            events += [line.split()[1]] if line.startswith(b"event:") else []
            if b"synced" in events:
                break
        self.assertEqual(events.count(b"put"), len(self.shards))

    def test_lease_listings_take_no_client_from_scans(self):
        self.start(["b"])
        self.nodes.freeze("b")
        self.assert_scans_overtake(self.send(4, "GET", "/v1/leases"))


class BesideACutOffPrimary(SystemTest):
    def test_commands_use_the_newest_topology_of_their_seeds(self):
        isolate()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = NamedMachines(folder, {"s1": ["a", "b", "c"]}, "abc", named=False, secure=True)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.assertEqual(cluster.primary("s1"), "a")
        user = folder / "app.json"
        self.succeeds(cluster.cli("user", "add", "app", "--write=app/", f"--out={user}"))
        for peer in "bc":
            system("ip -n a route add blackhole", cluster.hosts[peer])
        eventually(lambda: all(cluster.http(node, "GET", "/v1/topology").json()["shards"][0]["primary"] != "a" for node in "bc"),
                   "another node leads")
        eventually(lambda: cluster.cli("set", "app/k", "v", through="b").returncode == 0, "it takes writes")

        for _ in range(ROUNDS):
            self.succeeds(cluster.cli("set", "app/k", "v", credentials=user))
            shown = json.loads(self.succeeds(cluster.cli("topology", "show", "--json")))
            self.assertNotEqual(shown["shards"][0]["primary"], "a")
        self.assertEqual(cluster.metric("b", "distrikv_access_refusals_total"), 0)

        cluster.freeze("a")
        self.assertEqual(self.succeeds(cluster.cli("get", "app/k", through="ab", credentials=user)), "v")


class BesideAnotherCluster(SystemTest):
    def test_a_seed_of_another_cluster_does_not_win_by_its_version(self):
        cluster = self.cluster({"s1": ["a", "b"]}, ["a"], secure=True)
        former = self.cluster({"s1": ["x"]}, ["x"], start=False)
        former.credentials_folder, former.credentials = cluster.credentials_folder, cluster.credentials
        former.manage_credentials("issue", "--node=x", f"--host={former.hosts['x']}")
        former.start("x")
        former.wait_ready("x")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "k", "present"))
        self.succeeds(former.cli("set", "k", "former"))
        self.assertGreater(former.http("x", "GET", "/v1/topology").json()["version"],
                           cluster.http("a", "GET", "/v1/topology").json()["version"])

        values = [self.succeeds(cluster.cli(f"--node={former.rpc('x')}", "get", "k")) for _ in range(5)]
        self.assertGreaterEqual(values.count("present"), 4)  # on a busy machine, a seed may answer too late
