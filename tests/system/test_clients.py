"""Long-lived clients, watches and forwarders while the cluster changes."""

import json
import subprocess
import threading

import distrikv
from nodes import PATIENCE_S, eventually
from system_test import RELEASES, SystemTest

KEYS = 200


class ClientsTest(SystemTest):
    def client(self, cluster, package=distrikv, timeout=PATIENCE_S):
        return self.enterContext(package.Client([cluster.rpc("a")], timeout))

    def filled(self, cluster):
        client = self.client(cluster)
        self.assertTrue(all(one.ok for one in client.execute([distrikv.put(f"k/{i}", "v") for i in range(KEYS)])))
        return client

    def background(self, cluster, *arguments):
        process = self.enterContext(subprocess.Popen(cluster.command(*arguments), stdout=subprocess.PIPE,
                                                     stderr=subprocess.PIPE, encoding="utf-8"))
        self.addCleanup(process.kill)
        timer = threading.Timer(2 * PATIENCE_S, process.kill)
        timer.start()
        self.addCleanup(timer.cancel)
        return process

    def test_scans_cover_every_slot_while_shards_come_and_go(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        client, idle = self.filled(cluster), self.client(cluster)
        idle.topology()
        for command in ("add", "s2", "a"), ("add", "s3", "a"), ("remove", "s1"):
            process, is_running = self.background(cluster, "shard", *command), True
            while is_running:
                is_running = process.poll() is None
                self.assertEqual(client.count(), KEYS)
                self.assertEqual(len(cluster.http("a", "GET", "/v1/kv?limit=1000").json()["items"]), KEYS)
            self.assertEqual(process.returncode, 0)
        self.assertEqual(idle.delete_all("k/"), KEYS)

    def test_a_shard_without_slots_blocks_no_scan(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        client = self.filled(cluster)
        self.succeeds(cluster.cli("node", "add", "b", "--host", cluster.new_host("b")))
        self.background(cluster, "shard", "add", "s2", "b")
        eventually(lambda: len(cluster.http("a", "GET", "/v1/topology").json()["shards"]) == 2, "s2 exists")
        self.assertEqual(client.count(), KEYS)
        self.assertEqual(cluster.http("a", "GET", "/v1/kv?count=true").json(), {"count": KEYS})

    def test_released_clients_scan_through_a_change(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        self.filled(cluster)
        clients = [self.client(cluster, self.released_package(commit)) for commit in RELEASES]
        self.assertEqual({len(list(client.scan())) for client in clients}, {KEYS})
        self.succeeds(cluster.cli("shard", "add", "s3", "b"))
        self.assertEqual({len(list(client.scan())) for client in clients}, {KEYS})

    def test_the_load_program_reads_a_leading_zero_as_decimal(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        subprocess.run([cluster.programs / "distrikv-load", "--node", cluster.rpc("a"), "-n", "010"], capture_output=True, check=True)
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "10")

    def test_scans_and_watches_work_with_released_nodes(self):
        for commit in RELEASES:
            cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
            programs, cluster.programs = cluster.programs, self.release(commit)
            cluster.start("a")
            cluster.wait_ready("a")
            cluster.programs = programs
            client = self.filled(cluster)
            self.succeeds(cluster.cli("shard", "add", "s2", "a"))
            self.assertEqual(client.count(), KEYS)
            self.assertEqual(self.succeeds(cluster.cli("scan", "--delimiter=/")), "k/\n")
            self.assertEqual(next(client.watch()).kind, "open")
            self.assertIn("open", self.background(cluster, "watch", "--json").stdout.readline())

    def test_nothing_is_forwarded_or_redirected_to_another_cluster(self):
        cluster = self.cluster({"s1": ["b"]}, ["a"])
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k?forward=true", b"v").status, 201)
        cluster.kill("b")
        other = self.cluster({"s1": ["b"]}, ["b"], start=False, name="other")
        other.topology_file.write_text(other.topology_file.read_text().replace(other.hosts["b"], cluster.hosts["b"]))
        other.hosts["b"] = cluster.hosts["b"]
        other.start("b")
        other.wait_ready("b")
        self.assertGreaterEqual(cluster.http("a", "PUT", "/v1/kv/k?forward=true", b"v").status, 500)
        eventually(lambda: cluster.http("a", "GET", "/get?key=k").status == 503, "node a stops redirecting")
        for method, target in (("PUT", "/v1/kv/k?forward=false"), ("GET", "/set?key=k&value=v")):
            refusal = cluster.http("a", method, target)
            self.assertEqual(refusal.status, 503)
            self.assertIn(b"belongs to another cluster", refusal.body)
        self.assertEqual(other.http("b", "GET", "/v1/kv/k").status, 404)
        other.kill("b")
        cluster.start("b")
        eventually(lambda: cluster.http("a", "GET", "/get?key=k").body == b"v", "node a redirects again")

    def test_clients_and_watches_refuse_a_new_cluster_from_the_same_file(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        client = self.client(cluster, timeout=2)
        events = client.watch(reconnect_timeout=0)
        self.assertEqual(next(events).kind, "open")
        watch = self.background(cluster, "watch", "--json", "--timeout=1")
        self.assertIn("open", watch.stdout.readline())
        cluster.kill("a")
        cluster.wipe("a")
        cluster.init("a")
        cluster.start("a")
        cluster.wait_ready("a")
        with self.assertRaisesRegex(distrikv.Unavailable, "another cluster"):
            next(events)
        with self.assertRaises(distrikv.Unavailable):
            client.put("k", "v")
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/k").status, 404)
        self.assertEqual(watch.wait(), 3)

    def test_watches_follow_the_cluster_when_all_nodes_are_replaced(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        events = self.client(cluster).watch()
        self.assertEqual(next(events).kind, "open")
        watch = self.background(cluster, "watch", "--json", "--limit=1")
        self.assertIn("open", watch.stdout.readline())
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.succeeds(cluster.cli("node", "remove", "a"))
        cluster.kill("a")
        self.succeeds(cluster.cli("set", "k", "v"))
        self.assertEqual(next(event for event in events if event.kind != "open").key, b"k")
        self.assertEqual(json.loads(watch.stdout.readlines()[-1]).get("key"), "k")

    def test_an_empty_value_keeps_its_ttl_and_type_through_another_node(self):
        cluster = self.cluster({"s1": ["b"]}, ["a"])
        cluster.http("b", "PUT", "/v1/kv/lock?ttl=1h", b"", {"Content-Type": "text/css"})
        self.assertNotIn("forever", self.succeeds(cluster.cli("ttl", "lock")))
        headers = cluster.http("a", "GET", "/v1/kv/lock?forward=true").headers
        self.assertEqual(headers["Content-Type"], "text/css")
        self.assertIn("X-TTL-Ms", headers)
        batch = json.dumps({"operations": [{"op": "get", "key": "lock"}]}).encode()
        result = cluster.http("a", "POST", "/v1/batch", batch).json()["results"][0]
        self.assertIn("ttl_ms", result)
        self.assertEqual(result["content_type"], "text/css")
