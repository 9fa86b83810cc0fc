"""The locks and TTLs of /v1/files on real nodes. tests/clients/tools.py runs the programs that use them."""

import concurrent.futures
import json

from nodes import eventually
from system_test import SystemTest

STATE = "/v1/files/tf/prod"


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
        largest = b"s" * (16 << 20)
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID={winner}", largest).status, 201)
        self.assertEqual(cluster.http("a", "POST", f"{STATE}?ID={winner}", largest + b"s").status, 413)
        part = cluster.http("b", "GET", STATE, headers={"Range": "bytes=-2"})
        self.assertEqual((part.body, part.headers["Content-Range"]), (b"ss", "bytes 16777214-16777215/16777216"))

    def test_locks_work_during_an_upgrade_without_transactions(self):
        cluster = self.cluster({"s": ["old", "new"]}, ["new"], start=False)
        cluster.start("new")
        cluster.programs = self.release("1bbb26c")
        cluster.start("old")
        cluster.wait_ready("old", "new")
        self.check_locking(cluster, "new")

    def test_use_extends_a_ttl_with_one_write(self):
        cluster = self.cluster()
        for node in cluster.hosts:
            def read(ttl):
                reply = cluster.http(node, "GET", f"/v1/files/ttl={ttl}/cache")
                self.assertEqual((reply.body, reply.headers["Content-Type"]), (b"object", "text/plain"))
                return reply.headers["ETag"], int(reply.headers["X-TTL-Ms"]) / 3_600_000

            cluster.http(node, "PUT", "/v1/files/ttl=1h/cache", b"object", {"Content-Type": "text/plain"})
            self.assertLessEqual(read("10h")[1], 1)
            eventually(lambda: read("forever")[1] > 9, "the TTL is extended")
            self.assertEqual(len({read(ttl)[0] for ttl in ("10h", "1m", "10h", "10h")}), 1)
