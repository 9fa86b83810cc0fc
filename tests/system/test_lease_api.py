"""Leases through HTTP and the command line, on a secure cluster of three shards."""

import concurrent.futures
import json
import pathlib
import tempfile
import unittest

from nodes import Cluster, eventually
from system_test import RING


class LeaseApi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())), RING, "abc", secure=True)
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.start(*"abc")
        cls.nodes.wait_ready(*"abc")

    def expect(self, status, method, target, body=None, node="a", headers=None):
        reply = self.nodes.http(node, method, target, body, headers)
        self.assertEqual(reply.status, status, f"{method} {target}: {reply.body}")
        return reply

    def batch(self, status, *operations, atomic=True, headers=None):
        body = json.dumps({"operations": operations, "atomic": atomic}).encode()
        return self.expect(status, "POST", "/v1/batch", body, headers=headers).json()["results"]

    def new_lease(self, ttl="1h", **options):
        return self.expect(201, "POST", f"/v1/leases?ttl={ttl}", **options).body.decode()

    def expect_gone(self, prefix):
        eventually(lambda: not self.nodes.http("a", "GET", f"/v1/kv?prefix={prefix}").json()["items"], "the keys are deleted")

    def cli(self, code, *arguments, **options):
        done = self.nodes.cli(*arguments, **options)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout.strip()

    def test_every_node_serves_a_lease_and_its_keys_on_all_shards(self):
        lease = self.new_lease()
        shards = {self.expect(201, "PUT", f"/v1/kv/all/{i}?lease={lease}", b"1").headers["X-Shard"] for i in range(12)}
        self.assertEqual(shards, set(RING))
        self.expect(200, "GET", f"/set?key=all/set&value=1&lease={lease}")
        self.expect(201, "PUT", "/v1/kv/all/touched", b"1")
        self.assertNotIn("X-Lease", self.expect(200, "GET", "/v1/kv/all/touched").headers)
        self.expect(204, "POST", f"/v1/kv/all/touched/touch?lease={lease}")
        for node in "abc":
            self.assertEqual(self.expect(204, "POST", f"/v1/leases/{lease}", node=node).headers["X-TTL-Ms"], "3600000")
            headers = self.expect(200, "GET", "/v1/kv/all/touched", node=node).headers
            self.assertEqual((headers["X-Lease"], headers["X-TTL-Ms"]), (lease, "3600000"))
        self.expect(204, "DELETE", f"/v1/leases/{lease}", node="b")
        self.expect_gone("all/")
        for method, target in ("POST", f"/v1/leases/{lease}"), ("DELETE", f"/v1/leases/{lease}"), ("PUT", f"/v1/kv/all/0?lease={lease}"):
            self.assertEqual(self.expect(410, method, target).json()["error"]["code"], "lease_ended")

    def test_a_value_that_is_too_large_for_a_lease_names_the_lease(self):
        lease = self.new_lease()
        replies = (self.nodes.http("a", "PUT", f"/v1/kv/all/{i}?lease={lease}", bytes(5 << 20)) for i in range(12))
        refused = next(reply for reply in replies if reply.status != 201)
        self.expect(204, "DELETE", f"/v1/leases/{lease}")
        self.expect_gone("all/")
        self.assertEqual(refused.status, 413)
        self.assertIn(b"lease is on another shard", refused.body)

    def test_batches_attach_keys_and_show_their_lease(self):
        lease = self.new_lease()
        puts = [{"op": "put", "key": f"batch/{i}", "value": "1", "lease": lease} for i in range(6)]
        gets = [{"op": "get", "key": put["key"]} for put in puts]
        for atomic in False, True:
            self.batch(200, *puts, atomic=atomic)
            self.assertEqual([(one["lease"], one["ttl_ms"]) for one in self.batch(200, *gets, atomic=atomic)], [(lease, 3600000)] * 6)
        self.expect(204, "DELETE", f"/v1/leases/{lease}")
        plain = {"op": "put", "key": "batch-plain", "value": "1"}
        self.assertEqual([one["status"] for one in self.batch(410, plain, puts[0])], [409, 410])
        self.assertEqual([one["status"] for one in self.batch(200, plain, puts[0], atomic=False)], [201, 410])
        self.expect_gone("batch/")

    def test_a_check_takes_a_version_as_the_command_line_prints_it(self):
        version = json.loads(self.cli(0, "set", "fence", "1", "--json"))["version"]
        self.batch(200, {"op": "check", "key": "fence", "if_match": version}, {"op": "delete", "key": "fence"})
        self.batch(412, {"op": "check", "key": "fence", "if_match": version})

    def test_a_put_does_not_wait_with_an_ended_lease(self):
        self.expect(201, "PUT", "/v1/kv/taken", b"1")
        lease = self.new_lease("1h&key=taken")
        self.expect(204, "DELETE", f"/v1/leases/{lease}")
        self.expect(410, "PUT", f"/v1/kv/taken?lease={lease}&wait=1h", b"2", headers={"If-None-Match": "*"})

    def test_only_its_user_can_use_a_lease(self):
        ada, bob = ({"Authorization": "Bearer " + self.expect(201, "POST", f"/v1/users/{name}?write=own/").json()["token"]}
                    for name in ("ada", "bob"))
        eventually(lambda: all(self.nodes.http(node, "GET", "/", headers=bob).status == 200 for node in "abc"), "all nodes know the users")
        lease = self.new_lease(headers=ada)
        for node in "abc":
            for method, target in ("POST", f"/v1/leases/{lease}"), ("DELETE", f"/v1/leases/{lease}"), ("PUT", f"/v1/kv/own/k?lease={lease}"):
                self.expect(410, method, target, node=node, headers=bob)
            self.expect(204, "POST", f"/v1/leases/{lease}", node=node, headers=ada)
        put = {"op": "put", "key": "own/k", "value": "1", "lease": lease}
        self.batch(410, put, headers=bob)
        self.batch(200, put, headers=ada)
        self.expect(403, "PUT", f"/v1/kv/other?lease={lease}", headers=ada)
        self.cli(1, "lease", "revoke", lease)  # an admin is another user too
        self.expect(204, "DELETE", f"/v1/leases/{lease}", headers=ada)
        self.expect_gone("own/")

    def test_the_commands_share_leases_with_http(self):
        lease = self.cli(0, "lease", "create", "1h")
        self.expect(204, "POST", f"/v1/leases/{lease}")
        self.cli(0, "set", "cli/a", "1", "--lease", lease)
        self.cli(0, "batch", text=json.dumps({"operations": [{"op": "put", "key": "cli/b", "value": "1", "lease": lease}]}))
        self.cli(0, "set", "cli/c", "1")
        self.cli(0, "touch", "cli/c", "--lease", lease)
        for key in "cli/a", "cli/b", "cli/c":
            self.assertEqual(json.loads(self.cli(0, "get", key, "--json"))["lease"], lease)
        self.assertEqual(json.loads(self.cli(0, "lease", "renew", lease, "--json")), {"lease": lease, "ttl_ms": 3600000})
        self.assertEqual(self.cli(0, "lease", "revoke", lease), "")
        self.expect_gone("cli/")
        self.cli(1, "lease", "renew", lease)
        self.cli(1, "set", "cli/a", "1", "--lease", lease)
        for mistake in (["lease", "create", "1s"], ["lease", "renew", ""], ["set", "k", "1", "--lease", ""],
                        ["set", "k", "1", "--lease", lease, "--ttl", "1h"], ["touch", "k"], ["touch", "k", "1h", "--lease", lease]):
            self.cli(2, *mistake)

    def test_get_waits_for_a_key_and_for_its_change(self):
        self.cli(1, "get", "awaited", "--wait", "50ms")
        changed_from = []
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            for value in "first", "second":
                got = thread.submit(self.cli, 0, "get", "awaited", "--wait", "1m", *changed_from)
                eventually(lambda: sum(self.nodes.metric(node, "distrikv_waiting_requests") for node in "abc"), "the read waits")
                changed_from = ["--changed-from", json.loads(self.cli(0, "set", "awaited", value, "--json"))["version"]]
                self.assertEqual(got.result(), value)
        self.assertEqual(self.cli(0, "get", "awaited", "--wait", "50ms", *changed_from), "second")
        for mistake in changed_from, ["--wait", "1s", "--replica"], ["--wait", "soon"]:
            self.cli(2, "get", "awaited", *mistake)

    def test_status_and_metrics_count_leases_and_their_expiry(self):
        def counts():
            shards = json.loads(self.cli(0, "status", "--json"))["shards"]
            return [sum(shard["leases"][name] for shard in shards) for name in ("count", "attached_keys", "expired")]
        self.new_lease("2s")
        lease = self.new_lease()
        for key in "ab":
            self.expect(201, "PUT", f"/v1/kv/counted/{key}?lease={lease}")
        eventually(lambda: counts() == [1, 2, 1], "the short lease has expired")
        self.assertIn("Leases of clients: 1. Attached keys: 2. Expired since the nodes started: 1.", self.cli(0, "status"))
        self.assertEqual(sum(self.nodes.metric(node, "distrikv_leases_expired_total") for node in "abc"), 1)
        self.assertGreaterEqual(sum(self.nodes.metric(node, "distrikv_lease_keys") for node in "abc"), 2)
        self.expect(204, "DELETE", f"/v1/leases/{lease}")
