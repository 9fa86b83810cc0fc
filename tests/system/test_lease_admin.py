"""An admin lists and revokes leases on real nodes. Also leaked leases, and leases while a cluster is secured."""

import concurrent.futures
import json
import pathlib
import re
from typing import Any

from nodes import Cluster, Response, eventually, request
from system_test import SystemTest


class LeaseAdmin(SystemTest):
    nodes: Cluster

    def expect(self, status: int, method: str, target: str, **options: Any) -> Response:
        reply = self.nodes.http("a", method, target, **options)
        self.assertEqual(reply.status, status, f"{method} {target}: {reply.body!r}")
        return reply

    def new_lease(self, query: str = "ttl=1h", **options: Any) -> str:
        return self.expect(201, "POST", f"/v1/leases?{query}", **options).body.decode()

    def add_user(self, name: str, *rights: str) -> pathlib.Path:
        file = self.nodes.folder / f"{name}.json"
        self.succeeds(self.nodes.cli("user", "add", name, *rights, f"--out={file}"))
        return file

    def listed(self, *arguments: str) -> dict[str, Any]:
        return {one["lease"]: one for one in json.loads(self.succeeds(self.nodes.cli("lease", *arguments, "--json")))["leases"]}

    def expect_revoked(self, leases: list[str]) -> None:
        def renew(lease: str) -> int:
            return eventually(lambda: (status := self.nodes.http("a", "POST", f"/v1/leases/{lease}").status) < 500 and status, "an answer")
        self.assertEqual({renew(lease) for lease in leases}, {410})
        self.assertEqual({lease: one["revoked"] for lease, one in self.listed("list").items()}, dict.fromkeys(leases, True))

    def test_a_list_without_a_shard_does_not_claim_that_there_are_no_leases(self) -> None:
        self.nodes = self.cluster({"s": ["a"]}, ["b"])
        lease = self.new_lease()
        self.assertEqual(list(self.listed("list", "--owner", "-")), [lease])
        self.nodes.kill("a")
        done = self.nodes.cli("lease", "list", "--timeout", "1")
        self.assertEqual((done.returncode, done.stdout), (3, ""))

    def test_an_admin_sees_owners_keys_and_waiters_and_revokes_a_lock(self) -> None:
        self.nodes = self.cluster(secure=True)
        ada, monitor = self.add_user("ada", "--write=own/"), self.add_user("eye", "--role=monitor")
        eventually(lambda: all(self.nodes.http(node, "GET", "/", credentials=monitor).status == 200 for node in "abc"), "the users are known")
        held, waiting = self.new_lease(credentials=ada), self.new_lease()
        keys = [f"own/{number}" for number in range(8)]
        for key in keys:
            self.expect(201, "PUT", f"/v1/kv/{key}?lease={held}", credentials=ada)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            waiter = thread.submit(self.expect, 201, "PUT", f"/v1/kv/own/7?lease={waiting}&wait=1m", headers={"If-None-Match": "*"})
            leases = eventually(lambda: (found := self.listed("list"))[held]["waiters"] == 1 and found, "the waiter is listed")
            self.assertEqual([leases[held][name] for name in ("owner", "key_count", "revoked")], ["ada", 8, False])
            self.assertEqual([leases[waiting][name] for name in ("owner", "key_count", "waits_for")], ["admin", 0, "own/7"])
            self.assertEqual(len(leases[held]["keys"]), 5)
            self.assertEqual(self.listed("show", held)[held]["keys"], [{"key": key} for key in keys])
            self.assertRegex(self.succeeds(self.nodes.cli("lease", "list", "--owner=ada")), rf"\n{held} +ada +1h 00m +\d+[hm] \d\d[ms] +live +1 +8 +own/0\n$")
            for user in ada, monitor:
                self.expect(403, "GET", "/v1/leases", credentials=user)
                self.expect(403, "POST", f"/v1/revoke-lease/{held}", credentials=user)
                for command in ["list"], ["revoke", "--admin", held]:
                    self.assertEqual(self.nodes.cli("lease", *command, credentials=user).returncode, 2)
            self.expect(204, "POST", f"/v1/leases/{held}", credentials=ada)

            self.assertGreater(self.expect(200, "POST", f"/v1/revoke-lease/{held}").json()["left_ms"], 3_000_000)
            self.assertIn(b"revoked by an admin", self.expect(410, "POST", f"/v1/leases/{held}", credentials=ada).body)
            self.assertEqual(self.expect(200, "GET", "/v1/kv/own/7?forward=true").headers["X-Lease"], held)
            self.succeeds(self.nodes.cli("lease", "revoke", "--admin", "--now", held))
            waiter.result()
        self.expect(410, "GET", f"/v1/leases/{held}")
        self.assertEqual(self.nodes.cli("lease", "revoke", "--admin", held).returncode, 1)
        audited = re.findall(r"audit: user admin at \S+ sent: (lease .*)", "".join(map(self.nodes.log, "abc")))
        self.assertEqual(set(audited), {f"lease revoke --admin {held}", f"lease revoke --admin --now {held}"})

    def test_revocations_hold_through_a_failover_a_migration_and_a_restart(self) -> None:
        self.nodes = self.cluster()
        leases = [self.new_lease(f"ttl=1h&key=k{number}") for number in range(24)]
        pages = [self.expect(200, "GET", "/v1/leases?limit=10").json()]
        while "cursor" in pages[-1]:
            pages.append(self.expect(200, "GET", f"/v1/leases?limit=10&cursor={pages[-1]['cursor']}").json())
        self.assertEqual([len(page["leases"]) for page in pages], [10, 10, 4])
        self.assertCountEqual([one["lease"] for page in pages for one in page["leases"]], leases)
        self.nodes.wait_healthy()
        self.succeeds(self.nodes.cli("lease", "revoke", "--admin", *leases))
        self.nodes.kill("b")
        self.expect_revoked(leases)
        self.nodes.start("b")
        self.nodes.wait_healthy()
        self.succeeds(self.nodes.cli("shard", "remove", "s3", "--timeout=60"))
        self.expect_revoked(leases)
        self.nodes.kill(*"abc")
        self.nodes.start(*"abc")
        self.nodes.wait_healthy()
        self.expect_revoked(leases)

    def test_a_list_names_the_shard_that_it_lacks(self) -> None:
        self.nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, "a")
        shards = {self.expect(201, "POST", f"/v1/leases?ttl=1h&key=k{number}").headers["X-Shard"] for number in range(8)}
        self.assertEqual(shards, {"s1", "s2"})
        self.nodes.kill("b")
        done = self.nodes.cli("lease", "list", "--json", "--timeout=2")
        page = json.loads(done.stdout)
        self.assertEqual((done.returncode, page["unavailable_shards"], {one["shard"] for one in page["leases"]}), (3, ["s2"], {"s1"}))

    def test_status_reports_leaked_leases_and_locks_go_on(self) -> None:
        self.nodes = self.cluster({"s": ["a"]}, "a", start=False)
        self.nodes.options = ["--owed-replies", "1MiB"]
        self.nodes.start("a")
        self.nodes.wait_healthy()
        leaked = [self.new_lease("ttl=24h") for _ in range(3)]
        for first in range(0, 1500, 100):
            puts = [{"op": "put", "key": f"{number:480}", "value": "", "lease": leaked[0]} for number in range(first, first + 100)]
            self.expect(200, "POST", "/v1/batch", body=json.dumps({"operations": puts}).encode())
        self.expect(429, "POST", "/v1/leases?ttl=24h")
        status = self.nodes.cli("status").stdout
        self.assertIn("distrikv lease list", status)
        self.assertNotIn("All is well", status)
        self.assertGreaterEqual(self.nodes.metric("a", "distrikv_lease_bytes"), self.nodes.metric("a", "distrikv_lease_limit_bytes"))
        self.succeeds(self.nodes.cli("lock", "report", "--", "true"))
        self.new_lease("ttl=1m")
        self.assertCountEqual(self.succeeds(self.nodes.cli("lease", "list", "--ttl=24h", "--ids")).split(), leaked)
        self.succeeds(self.nodes.cli("lease", "revoke", "--admin", "--now", *leaked))
        self.nodes.wait_healthy()
        self.new_lease("ttl=24h")

    def test_a_lease_outlasts_the_securing_of_its_cluster(self) -> None:
        self.nodes = self.cluster({"s": ["a"]}, "a")
        lease = self.new_lease()
        self.nodes.secure()
        for mode in "allow", "require":
            self.nodes.options = ["--security", mode]
            self.nodes.stop("a")
            self.nodes.start("a")
            self.nodes.wait_ready("a")
            eventually(lambda: self.nodes.http("a", "GET", "/v1/users").status == 200, "the admin is known")
            self.expect(204, "POST", f"/v1/leases/{lease}")
            if mode == "allow":  # the holder may still reach a node without its token
                self.assertEqual(request(f"{self.nodes.hosts['a']}:8080", "POST", f"/v1/leases/{lease}").status, 204)
        self.assertEqual(self.listed("list")[lease]["owner"], "admin")
        self.expect(410, "POST", f"/v1/leases/{lease}", credentials=self.add_user("bob", "--write=own/"))
