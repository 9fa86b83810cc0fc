"""An idempotent batch runs once, even if a retry has its operations in another order."""

import concurrent.futures
import http.client
import itertools
import json

import distrikv
from nodes import PATIENCE_S, eventually
from system_test import RELEASES
from test_transactions import APART, TransactionTest, add, get, put


class ReorderedRetries(TransactionTest):
    def statuses(self, *operations: dict[str, object], once: str) -> list[int]:
        """Of a batch that is not atomic."""
        return [result["status"] for result in self.expect(200, *operations, atomic=False, once=once)]

    def test_a_reordered_batch_does_not_run_again(self) -> None:
        self.start()
        x, y, z = self.keys("apart/")
        for keys in (x, y, z), (self.keys("near/")[0], self.keys("nearby/")[0]):
            batch = [add(key, 1) for key in keys]
            atomic = self.expect(200, *batch, once=f"atomic {keys}")
            plain = self.expect(200, *batch, atomic=False, once=f"plain {keys}")
            for other in list(itertools.permutations(batch))[1:]:
                self.expect(422, *other, once=f"atomic {keys}", node="b")
                self.assertEqual(self.statuses(*other, once=f"plain {keys}"), [422] * len(keys))
            self.assertEqual(self.statuses(get(x), *batch, once=f"plain {keys}")[1:], [422] * len(keys))
            self.assertEqual(self.expect(200, *batch, once=f"atomic {keys}", node="c"), atomic)
            self.assertEqual(self.expect(200, *batch, atomic=False, once=f"plain {keys}", node="c"), plain)
            self.assertEqual(self.values(*keys), ["2"] * len(keys))

        with self.subTest("a condition that fails because of the first attempt"):
            x, y, z = self.keys("bounded/")
            transfer = [add(x, 1), add(y, 1, max=1), add(z, 1, max=1)]
            self.expect(200, *transfer, once="bounded")
            for other in list(itertools.permutations(transfer))[1:]:
                self.expect(422, *other, once="bounded")
            self.expect(412, *reversed(transfer), once="a new key")
            self.assertEqual(self.values(x, y, z), ["1"] * 3)

        with self.subTest("the rpc port"), distrikv.Client(self.nodes.rpc("a"), PATIENCE_S) as client:
            x, y, _ = self.keys("rpc/")
            client.execute_atomically([distrikv.increment(x, 1), distrikv.increment(y, 1)], once="rpc")
            with self.assertRaises(distrikv.Reused):
                client.execute_atomically([distrikv.increment(y, 1), distrikv.increment(x, 1)], once="rpc")
            self.assertEqual(self.values(x, y), ["1", "1"])

        with self.subTest("a plain batch in Python"), distrikv.Client(self.nodes.rpc("a"), PATIENCE_S) as client:
            x, y, z = self.keys("python/")
            writes = [distrikv.increment(x, 1), distrikv.increment(y, 1), distrikv.put(z, "v")]
            first = client.execute(writes, once="python")
            refused = client.submit(writes[::-1], once="python").result()
            self.assertEqual([result.code for result in refused], [distrikv.Reused.code] * 3)
            self.assertEqual(self.statuses(put(z, "v"), add(x, 1), add(y, 1), once="python"), [422] * 3)
            self.assertEqual(self.statuses(add(x, 1), add(y, 1), put(z, "v"), once="python"), [200, 200, 201])
            self.assertEqual(client.execute(writes, once="python"), first)
            self.assertEqual(self.values(x, y, z), ["1", "1", "v"])

        with self.subTest("the command line, which uses the C++ client"):
            x, y, _ = self.keys("cli/")
            for order, code in ((x, y), 0), ((y, x), 2), ((x, y), 0):
                done = self.nodes.cli("batch", "--once", "cli", text=json.dumps({"operations": [add(key, 1) for key in order]}))
                self.assertEqual((done.returncode, "reused" in done.stdout), (code, code != 0), done.stdout + done.stderr)
            self.assertEqual(self.values(x, y), ["1", "1"])

        with self.subTest("a sender that keeps the order needs no guard"):
            x, y, _ = self.keys("fixed/")
            for _ in range(2):
                self.assertEqual(self.statuses(add(x, 1), add(y, 1), once="fixed-order:1"), [200, 200])
            self.assertEqual(self.values(x, y), ["1", "1"])

        with self.subTest("all orders at once"), concurrent.futures.ThreadPoolExecutor(6) as pool:
            keys = self.keys("racing/")
            for number in range(10):
                def send(order: tuple[str, ...], once: str = f"race {number}") -> int:
                    def status() -> int | None:
                        answer = int(self.send(*(add(key, 1) for key in order), once=once).status)
                        return None if answer in (503, 504) else answer
                    return int(eventually(status, "an outcome"))
                self.assertEqual(sorted(pool.map(send, itertools.permutations(keys))), [200] + [422] * 5)
            self.assertEqual(self.values(*keys), ["10"] * 3)

        with self.subTest("a shard that is down stops only its own writes"):
            x, y, z = self.keys("down/")
            batch = [add(y, 1), add(x, 1), add(z, 1)]
            self.nodes.stop("b")
            self.assertEqual(self.statuses(*batch, once="down"), [503, 200, 200])
            self.nodes.start("b")
            self.nodes.wait_healthy()
            self.assertEqual(self.statuses(*batch, once="down"), [200] * 3)
            self.assertEqual(self.values(x, y, z), ["1"] * 3)

        with self.subTest("another order completes a batch, and does not block the first"):
            x, y, z = self.keys("mixed/")
            batch = [add(y, 1), add(x, 1), add(z, 1)]
            self.nodes.stop("b")
            self.assertEqual(self.statuses(*batch, once="mixed"), [503, 200, 200])
            self.nodes.start("b")
            self.nodes.wait_healthy()
            self.assertEqual(self.statuses(*reversed(batch), once="mixed"), [422, 422, 200])
            self.assertEqual(self.statuses(*batch, once="mixed"), [422, 200, 200])
            self.assertEqual(self.values(x, y, z), ["1"] * 3)

    def test_healthy_shards_do_not_wait_for_a_silent_one_and_a_hang_up_ends_the_rest(self) -> None:
        self.start()
        x, y, z = self.keys("silent/")
        batch = [add(y, 1), add(x, 1), add(z, 1), get(x)]
        self.statuses(get(x), get(y), put(z, "0"), once="connect")
        self.nodes.freeze("b")
        connection = http.client.HTTPConnection(self.nodes.hosts["a"], 8080, timeout=0.3)
        connection.request("POST", "/v1/batch", json.dumps({"operations": batch}), {"Idempotency-Key": "silent"})
        eventually(lambda: self.values(x, z) == ["1", "1"], "the healthy shards have their writes")
        self.assertRaises(TimeoutError, connection.getresponse)  # an earlier close could be a half-close
        connection.close()
        self.assertEqual(self.values(x, z), ["1", "1"])  # meanwhile the node sees the close
        self.nodes.thaw("b")
        self.nodes.wait_healthy()
        self.assertEqual(self.statuses(get(y), once="read"), [404])
        self.assertEqual(self.statuses(*batch, once="silent"), [200] * 4)
        self.assertEqual(self.values(x, y, z), ["1"] * 3)

    def test_a_retry_across_the_upgrade_runs_once(self) -> None:
        self.nodes = self.cluster(APART, ["a"], start=False)
        programs, self.nodes.programs = self.nodes.programs, self.release(RELEASES[-1])
        self.nodes.start(*"abc")
        self.nodes.wait_healthy()
        x, y, z = self.keys("k")
        batch = [add(z, 1), add(x, 1), put(y, "v")]
        sent = {}
        self.nodes.programs = programs
        for upgraded in "", *"abc":
            if upgraded:
                self.nodes.stop(upgraded)
                self.nodes.start(upgraded)
                self.nodes.wait_ready(*"abc")
            for atomic in True, False:
                sent[atomic, f"{atomic} {upgraded}"] = None
            for (atomic, once), node in itertools.product(sent, "abc"):
                def results() -> object:
                    reply = self.send(*batch, atomic=atomic, once=once, node=node).json()
                    return reply.get("done") and reply["results"]
                answer = eventually(results, "the batch is done")
                self.assertEqual(answer, sent[atomic, once] or answer)
                sent[atomic, once] = answer
        self.expect(422, *reversed(batch), once="True ")
        self.assertEqual(self.values(x, z), [str(len(sent))] * 2)
