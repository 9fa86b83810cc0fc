"""The locks and TTLs of /v1/files on real nodes. tests/clients/tools.py runs the programs that use them."""

import base64
import concurrent.futures
import contextlib
import hashlib
import itertools
import json
import socket

from nodes import PATIENCE_S, connect, eventually
from system_test import SystemTest

STATE = "/v1/files/tf/prod"
GO = {"User-Agent": "Go-http-client/1.1"}
STATE_JSON = json.dumps({"version": 4, "serial": 1, "lineage": "e3a0cb08", "resources": []}, indent=2).encode()


def with_md5(body: bytes | None) -> dict[str, str]:
    return {"Content-Type": "application/json", "Content-MD5": base64.b64encode(hashlib.md5(body or b"").digest()).decode()}


def terraform(body: bytes | None) -> tuple[bytes | None, dict[str, str]]:
    """The body and the headers, as Terraform sends them."""
    return body, {**with_md5(body), **GO}


def terraform_info(lock_id, who="ada@host", operation=""):
    fields = {"ID": lock_id, "Operation": operation, "Info": "", "Who": who, "Version": "", "Created": "2026-01-01T00:00:00Z", "Path": ""}
    return json.dumps(fields, separators=(",", ":")).encode()


def info(lock_id):
    return json.dumps({"ID": lock_id, "Who": f"{lock_id}@host"}).encode()


class Files(SystemTest):
    def check_locking(self, cluster, node):
        def expect(status, method, query="", body=None):
            reply = cluster.http(node, method, STATE + query, body)
            self.assertEqual(reply.status, status, f"{method} {query} at {node}: {reply.body[:200]}")
            return reply.body

        expect(412, "POST", "?ID=ada", b"early")
        for _ in range(2):  # the first answer may have been lost
            expect(200, "LOCK", body=info("ada"))
        self.assertEqual(expect(423, "LOCK", body=info("bob")), info("ada"))
        self.assertEqual(expect(423, "UNLOCK", body=info("bob")), info("ada"))
        expect(404, "DELETE", "?ID=ada")
        expect(201, "POST", "?ID=ada", b"first")
        for method, query in ("POST", "?ID=bob"), ("PUT", "?ID="), ("DELETE", "?ID=bob"):
            self.assertEqual(expect(423, method, query), info("ada"))
        expect(200, "UNLOCK")  # as Terraform's force-unlock
        expect(412, "POST", "?ID=ada", b"late")
        self.assertEqual(expect(200, "GET"), b"first")
        expect(200, "LOCK", body=info("bob"))
        expect(204, "DELETE", "?ID=bob")
        for _ in range(2):
            expect(200, "UNLOCK", body=info("bob"))
        self.assertEqual(cluster.http(node, "GET", "/v1/kv?prefix=tf/").json()["items"], [])

    def test_a_lock_admits_only_its_holder(self):
        cluster = self.cluster()
        for node in cluster.hosts:
            self.check_locking(cluster, node)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            replies = list(pool.map(lambda n: cluster.http("abc"[n % 3], "LOCK", STATE, info(str(n))), range(12)))
        [winner] = [str(n) for n, reply in enumerate(replies) if reply.status == 200]
        self.assertEqual({reply.body for reply in replies}, {b"", info(winner)})
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID={winner}", b"won").status, 201)

    def test_a_locked_state_may_have_the_largest_size(self):
        # No replicas: on a busy machine, this value stalls a node for long enough to cause a failover.
        cluster = self.cluster({"s1": ["a"], "s2": ["b"], "s3": ["c"]})
        self.assertEqual(cluster.http("a", "LOCK", STATE, info("ada")).status, 200)
        largest = b"s" * (16 << 20)
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID=ada", largest).status, 201)
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID=ada", largest + b"s").status, 413)
        part = cluster.http("b", "GET", STATE, headers={"Range": "bytes=-2"})
        self.assertEqual((part.body, part.headers["Content-Range"]), (b"ss", "bytes 16777214-16777215/16777216"))

    def test_no_lock_method_of_terraform_changes_the_state(self):
        cluster = self.cluster()
        cluster.http("a", "POST", STATE, *terraform(STATE_JSON))
        requests = terraform(terraform_info("ada")), terraform(terraform_info("ada", "")), terraform(None), (None, GO)
        methods = "LOCK", "UNLOCK", "POST", "PUT", "DELETE", "PATCH", "GET"
        for node, method, (body, headers) in itertools.product(cluster.hosts, methods, requests):
            cluster.http(node, method, STATE, body, headers)
            self.assertEqual(cluster.http(node, "GET", STATE).body, STATE_JSON, (method, body, headers))
        for node in cluster.hosts:
            statuses = [cluster.http(node, method, "/v1/files/other", None, GO).status for method in ("PUT", "DELETE", "GET")]
            self.assertEqual(statuses, [201, 204, 404])
        self.assertEqual(cluster.http("a", "DELETE", STATE).status, 204)

    def test_only_terraforms_own_requests_get_its_meaning(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        lock = terraform_info("ada")
        similar = lock.replace(b'"Version":"",', b""), lock.replace(b'"Path"', b'"More":1,"Path"')
        requests = [(body, {**with_md5(body), **agent}) for body in (b"", lock, STATE_JSON) for agent in ({}, {"User-Agent": "curl/8"})]
        requests += [(lock, {"Content-Type": "application/json", **GO}), *map(terraform, similar),
                     (b"", {**terraform(b"")[1], "If-None-Match": "*"})]
        for (body, headers), (method, base) in itertools.product(requests, (("PUT", "files"), ("POST", "files"), ("PUT", "kv"))):
            with self.subTest(body=body, headers=headers, method=method, base=base):
                target = f"/v1/{base}/file.lock"
                self.assertEqual(cluster.http("a", method, f"{target}?ttl=1h", body, headers).status, 201)
                stored = cluster.http("a", "GET", target)
                self.assertEqual((stored.status, stored.body, "X-TTL-Ms" in stored.headers), (200, body, True))
                self.assertEqual(cluster.http("a", "DELETE", target).status, 204)
        self.assertEqual(cluster.http("a", "GET", "/v1/kv").json()["items"], [])

    def test_terraform_locks_under_another_agent(self) -> None:
        cluster = self.cluster({"s": ["b"]}, ["a"])
        ada, bob = (terraform_info(name, operation="OperationTypeApply") for name in ("ada", "bob"))

        def send(method: str, target: str, body: bytes) -> int:
            return int(cluster.http("a", method, target, body, {**with_md5(body), "User-Agent": "ci/1", "Accept-Encoding": "gzip"}).status)

        settings = ("POST", "UNLOCK", ""), ("PUT", "DELETE", ""), ("POST", "DELETE", "/lock"), ("LOCK", "UNLOCK", "-lock"), ("PATCH", "DELETE", ".lock")
        for state, (lock, unlock, suffix) in itertools.product((STATE, "/v1/files/ttl=1h/tf/test"), settings):
            with self.subTest(state=state, lock=lock, suffix=suffix):
                self.assertEqual([send(lock, state + suffix, body) for body in (ada, bob)], [200, 423])
                self.assertIn(send("POST", f"{state}?ID=ada", STATE_JSON), (200, 201))
                self.assertEqual(send(unlock, state + suffix, ada), 200)
                self.assertEqual(send("POST", f"{state}?ID=ada", STATE_JSON), 412)
                saved = cluster.http("a", "GET", state)
                self.assertEqual((saved.body, saved.headers["X-TTL-Ms"]), (STATE_JSON, None))
        with self.subTest("other uploads are stored"):
            self.assertEqual([send("PUT", "/v1/files/info", ada), send("POST", "/v1/files/info", bob)], [201, 200])
            self.assertEqual(cluster.http("a", "POST", "/v1/files/posted", bob, with_md5(bob)).status, 201)
            self.assertEqual([cluster.http("a", "GET", f"/v1/files/{name}").body for name in ("info", "posted")], [bob, bob])
        with self.subTest("a state that has no lock of its own is not replaced"):
            self.assertEqual([send("POST", "/v1/files/a.lock", body) for body in (STATE_JSON, ada)], [201, 412])
        with self.subTest("a lock under /v1/kv replaces no state"):
            for node in cluster.hosts:
                refusal = cluster.http(node, "PUT", "/v1/kv/tf/prod?forward=true", ada, with_md5(ada))
                self.assertEqual((refusal.status, b"must start with /v1/files/" in refusal.body), (412, True))
            self.assertEqual(cluster.http("a", "GET", STATE).body, STATE_JSON)
            self.assertEqual([send("PUT", f"/v1/kv/info?{query}", ada) for query in ("forward=false", "unknown=1")], [200, 400])
            self.assertEqual(cluster.http("a", "GET", "/v1/kv/info").body, ada)
        with self.subTest("a DELETE with a state saves it only with an ID"):
            new = "/v1/files/tf/new"
            self.assertEqual([send("DELETE", new, STATE_JSON), cluster.http("a", "GET", new).status], [400, 404])
            self.assertEqual([send("LOCK", new, bob), send("DELETE", f"{new}?ID=bob", STATE_JSON)], [200, 201])

    def test_a_download_that_extends_its_ttl_can_be_resumed(self) -> None:
        cluster = self.cluster({"s": ["b"]}, ["a"])
        for node, size, method in itertools.product("ab", (10, 100_000), ("GET", "HEAD")):
            def download() -> bool:
                cluster.http(node, "PUT", "/v1/files/ttl=1h/file", bytes(size))
                begun = cluster.http(node, method, "/v1/files/ttl=10h/file", headers={"Range": "bytes=0-4"})
                if int(begun.headers["X-TTL-Ms"]) <= 3_600_000:
                    return False  # the touch was too slow to wait for
                for name in "If-Match", "If-Range", "If-Match":
                    rest = cluster.http(node, "GET", "/v1/files/ttl=99h/file", headers={"Range": "bytes=5-", name: begun.headers["ETag"]})
                    self.assertEqual((rest.status, len(rest.body)), (206, size - 5))
                return True
            eventually(download, "a read returns the extended TTL")

    def test_terraform_locks_with_the_settings_of_other_backends(self):
        cluster = self.cluster()
        layouts = [(STATE, ""), (STATE, "/lock"), (STATE, ".lock"), ("/v1/files/ttl=7d/tf/prod", "/lock")]
        layouts += [(f"/v1/files/tf/{n}.lock", "") for n in range(4)]
        methods = ("LOCK", "UNLOCK"), ("POST", "DELETE"), ("PUT", "DELETE")
        for node, (state, suffix), (lock, unlock) in itertools.product(cluster.hosts, layouts, methods):
            for status, method, rest, body in (
                    (200, lock, suffix, terraform_info("ada")), (423, lock, suffix, terraform_info("bob")),
                    (201, "POST", "?ID=ada", STATE_JSON), (200, unlock, suffix, terraform_info("ada")),
                    (200, unlock, suffix, terraform_info("ada")), (412, "POST", "?ID=ada", STATE_JSON),
                    (412, unlock, suffix, terraform_info("never locked")),
                    (200, lock, suffix, terraform_info("bob")), (200, unlock, suffix, None), (412, "POST", "?ID=bob", STATE_JSON)):
                self.assertEqual(cluster.http(node, method, state + rest, *terraform(body)).status, status, (method, state + rest, body))
            saved = cluster.http(node, "GET", state)
            self.assertEqual((saved.body, saved.headers["X-TTL-Ms"]), (STATE_JSON, None))
            cluster.http(node, "DELETE", state)
        self.assertEqual(cluster.http("a", "GET", "/v1/kv?prefix=tf/").json()["items"], [])
        links = cluster.http("a", "GET", "/v1/kv?prefix=.terraform-lock-").json()["items"]
        self.assertEqual({link["key"]: "ttl_ms" in link for link in links}, {".terraform-lock-ada": True, ".terraform-lock-bob": False})

    def test_terraform_saves_with_any_lock_address_and_any_method(self):
        cluster = self.cluster()
        layouts = [(STATE, "/v1/files/locks/prod"), (STATE, "/v1/files/ttl=1s/tf/prod-lock"), ("/v1/kv/tf/prod", STATE)]
        layouts += [("/v1/files/" + "k" * 480, STATE), ("/v1/files/a%7Db", STATE)]  # these keys cannot have a lock of their own
        methods = ("LOCK", "POST"), ("PATCH", "PATCH"), ("GET", "GET"), ("POST", "PUT"), ("PUT", "DELETE")
        for node, (state, lock), (lock_method, save_method) in itertools.product(cluster.hosts, layouts, methods):
            for status, method, target, body in (
                    (200, lock_method, lock, terraform_info("ada")), (423, lock_method, lock, terraform_info("bob")),
                    (201, save_method, f"{state}?ID=ada", STATE_JSON), (200, "UNLOCK", lock, None),
                    (412, save_method, f"{state}?ID=ada", STATE_JSON)):
                self.assertEqual(cluster.http(node, method, target, *terraform(body)).status, status, (method, target, body))
            self.assertEqual(cluster.http(node, "GET", state).body, STATE_JSON)
            cluster.http(node, "DELETE", state)
        self.assertEqual([item["key"] for item in cluster.http("a", "GET", "/v1/kv").json()["items"]], [".terraform-lock-ada"])
        self.assertEqual(cluster.http("a", "POST", "/v1/kv/tf/prod", *terraform(STATE_JSON)).status, 201)
        for method, path in itertools.product(("LOCK", "GET", "PUT", "POST", "DELETE"), ("/v1/kv/tf/prod", "/healthz")):
            self.assertEqual(cluster.http("a", method, path, *terraform(terraform_info("ada"))).status, 400, (method, path))
        self.assertEqual(cluster.http("a", "GET", STATE).body, STATE_JSON)

    def test_a_lock_on_another_server_stops_no_save_unless_the_state_is_locked_here(self):
        cluster = self.cluster({"s": ["a"]}, ["a"])
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID=ada", *terraform(STATE_JSON)).status, 201)
        self.assertEqual(cluster.http("a", "LOCK", STATE, *terraform(terraform_info("bob"))).status, 200)
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID=ada", *terraform(STATE_JSON)).status, 423)

    def test_an_apply_cannot_read_a_state_that_it_could_not_save(self):
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        user = cluster.folder / "ci.json"
        self.succeeds(cluster.cli("user", "add", "ci", "--write=locks/", "--read=tf/", f"--out={user}"))
        eventually(lambda: cluster.http("a", "GET", STATE, credentials=user).status == 404, "the user is known")

        def reads_after_lock(*states, operation="OperationTypeApply", headers=None, before=()):
            with contextlib.closing(connect(f"{cluster.hosts['a']}:8080", PATIENCE_S, user)) as connection:
                def ask(method, target, body=None):
                    connection.request(method, target, body, {**(terraform(body)[1] if body else GO), **(headers or {})})
                    reply = connection.getresponse()
                    reply.read()
                    return reply.status
                for method in before:
                    ask(method, STATE)
                self.assertEqual(ask("LOCK", "/v1/files/locks/prod", terraform_info("ada", operation=operation)), 200)
                return [ask("GET", state) for state in states]
        self.assertEqual(reads_after_lock(STATE), [403])
        self.assertEqual(reads_after_lock("/v1/kv/tf/prod", before=["GET"]), [403])
        self.assertEqual(reads_after_lock("/v1/typo/locks/prod"), [400])
        self.assertEqual(reads_after_lock("/v1/files/locks/prod", STATE), [404, 404])
        self.assertEqual(reads_after_lock(STATE, operation="OperationTypePlan"), [404])
        # Through a proxy, the read may be of another run, or of terraform_remote_state.
        for proxy in {"headers": {"Via": "1.1 proxy"}}, {"headers": {"X-Forwarded-For": "127.0.0.1"}}, {"before": ["HEAD"]}:
            self.assertEqual(reads_after_lock(STATE, **proxy), [404], proxy)

    def test_a_lock_whose_sender_has_left_does_not_run_late(self):
        cluster = self.cluster({"s": ["b", "c"]}, ["a", "b", "c"])
        cluster.freeze("a")
        self.addCleanup(cluster.thaw, "a")
        with socket.create_connection((cluster.hosts["a"], 8080), PATIENCE_S) as late:
            late.sendall(f"LOCK {STATE} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(info('ada'))}\r\n\r\n".encode() + info("ada"))
            late.shutdown(socket.SHUT_WR)  # the node cannot tell this from a close
            for method in "LOCK", "UNLOCK":
                self.assertEqual(cluster.http("b", method, STATE, info("ada")).status, 200)
            cluster.thaw("a")
            self.assertEqual(late.recv(12), b"HTTP/1.1 503")
        self.assertEqual(cluster.http("b", "LOCK", STATE, info("bob")).status, 200)

    def test_use_extends_a_ttl_with_one_write(self):
        cluster = self.cluster()
        for node in cluster.hosts:
            def read(ttl):
                reply = cluster.http(node, "GET", f"/v1/files/ttl={ttl}/cache")
                self.assertEqual((reply.body, reply.headers["Content-Type"]), (b"object", "text/plain"))
                return reply.headers["ETag"], int(reply.headers["X-TTL-Ms"]) / 3_600_000

            cluster.http(node, "PUT", "/v1/files/ttl=1h/cache", b"object", {"Content-Type": "text/plain"})
            self.assertLessEqual(read("1h")[1], 1)
            eventually(lambda: read("10h")[1] > 9, "the TTL is extended")
            self.assertEqual(len({read(ttl)[0] for ttl in ("10h", "1m", "10h", "10h")}), 1)
