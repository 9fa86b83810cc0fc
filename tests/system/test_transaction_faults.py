"""Transactions through HTTP while nodes stop, die and are upgraded."""

import concurrent.futures
import random
import threading

import distrikv
from nodes import eventually
from system_test import RING
from test_transactions import TransactionTest, add, get, put


class Faults(TransactionTest):
    def head(self, node):
        return self.nodes.http(node, "GET", "/v1/status").json()["members"][0]["head"]

    def test_without_a_participant_nothing_is_written(self):
        self.start()
        x, y, z = self.keys("k")
        self.assertEqual(self.nodes.stop("c"), 0)
        eventually(lambda: self.send(put(x, "1"), put(y, "1"), put(z, "1")).status == 503, "it is refused")  # a slow machine gives 504
        self.assertEqual(self.values(x, y), [None, None])
        self.expect(200, put(x, "2"), put(y, "2"))
        self.nodes.start("c")
        eventually(lambda: self.send(put(x, "3"), put(z, "3")).status == 200, "the participant is back")
        self.assertEqual(self.values(x, y, z), ["3", "2", "3"])

    def test_keys_stay_locked_and_are_reported_until_the_home_is_back(self):
        self.start()
        x, y, z = self.keys("k")
        [free, _, _] = self.keys("free")
        self.nodes.freeze("c")  # its vote is missing, so the home cannot decide
        before = self.head("a")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sent = pool.submit(self.send, put(y, "1"), put(x, "1"), put(z, "1"))
            eventually(lambda: self.head("a") > before, "the intent is logged")
            self.nodes.kill("b")
            self.assertEqual(sent.result().status, 504)
        self.nodes.thaw("c")

        for path, part in ("/v1/cluster", "shards"), ("/v1/status", "members"):
            [locked] = eventually(lambda: self.nodes.http("a", "GET", path).json()[part][0]["transactions"]["locked"], "it is reported")
            self.assertEqual((locked["home"], locked["keys"]), ("s2", 1))
        self.assertIn('distrikv_locked_keys{shard="s1",home="s2"} 1\n', self.nodes.http("a", "GET", "/metrics").body.decode())
        self.assertIn("! shard s1: 1 key stays locked by transactions that wait for shard s2", self.nodes.cli("status").stdout)

        def python_error(call):
            with distrikv.Client(self.nodes.rpc("a")) as client, self.assertRaises(distrikv.DistriKVError) as raised:
                call(client)
            return str(raised.exception)

        with concurrent.futures.ThreadPoolExecutor(7) as pool:
            replies = pool.map(lambda request: self.nodes.http("a", *request), [("GET", f"/v1/kv/{x}"), ("PUT", f"/v1/kv/{x}?forward=false", b"2")])
            runs = pool.map(lambda words: self.nodes.cli(*words).stderr, [("get", x), ("incr", x, "0", "--min=1")])
            errors = pool.map(python_error, [lambda client: client.get(x), lambda client: client.delete(x)])
            self.assertEqual([reply.status for reply in replies], [503, 503])
            for error in (*runs, *errors):
                self.assertRegex(error, "transaction has locked.*shard s2")
                self.assertNotIn("no answer", error)
        self.assertEqual(self.nodes.http("a", "PUT", f"/v1/kv/{free}", b"1").status, 201)

        self.nodes.start("b")
        self.nodes.wait_healthy()
        self.assertEqual(self.values(x, y, z), [None] * 3)
        self.assertEqual(self.nodes.metric("a", "distrikv_locked_keys"), 0)

    def test_transfers_happen_once_and_are_never_torn_while_nodes_fail(self):
        """Each shard is the home of some transfers and a participant in others. Node d only takes requests."""
        self.start(RING, keepers="abcde")
        accounts = self.keys("acct/")
        self.expect(200, *(put(account, "0") for account in accounts))
        done, stop = [], threading.Event()

        def until_done(*operations, **options):
            def attempt():
                reply = self.send(*operations, node="d", **options)
                self.assertIn(reply.status, (200, 429, 503, 504), reply.body)
                return reply.status == 200 and reply.json()["results"]
            return eventually(attempt, "the batch is done")

        def transfer(seed):
            choice, number = random.Random(seed), 0
            while not stop.is_set():
                source, target = choice.sample(accounts, 2)
                number += 1
                until_done(add(source, -number), add(target, number), once=f"{seed}-{number}")
                done.append({source: -number, target: number})
                self.assertEqual(sum(int(item["value"]) for item in until_done({"op": "get", "prefix": "acct/"})[0]["items"]), 0)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = [pool.submit(transfer, seed) for seed in range(3)]
            try:
                for end, node in (self.nodes.kill, "b"), (self.nodes.stop, "c"), (None, ""):
                    goal = len(done) + 20
                    eventually(lambda: len(done) >= goal or any(client.done() for client in clients), "transfers go on")
                    if end:
                        end(node)
                        until_done(*map(get, accounts))
                        self.nodes.start(node)
                        self.nodes.wait_healthy()
            finally:
                stop.set()
            for client in clients:
                client.result()
        self.assertEqual(self.values(*accounts), [str(sum(one.get(account, 0) for one in done)) for account in accounts])
