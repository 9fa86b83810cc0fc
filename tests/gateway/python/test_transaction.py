"""Atomic batches over several shards, and transact(), among scripted nodes: what is sent where, and again.

tests/conformance has the cases that need real nodes."""

import asyncio
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import msgpack

import distrikv
from distrikv import protocol
from test_client import ABORTED, CONDITION_FAILED, FakeNodeTest, two_shards

KEY_A, KEY_B = (next(key for key in (b"%d" % i for i in itertools.count()) if distrikv.slot_of(key) // 8192 == shard)
                for shard in (0, 1))
OK, UNAVAILABLE, UNKNOWN, DISK_FULL = 0, 7, 8, 9


def result_of(code):
    return [OK, 1, 1, False, b""] if code == OK else [code, "by script", *([1, 2] if code == CONDITION_FAILED else [])]


class TransactionTest(FakeNodeTest):
    """Two shards. Operations succeed, unless `queued` has other codes for the next requests."""

    def setUp(self):
        self.a, self.b = self.node(), self.node()
        self.a.script, self.b.script = self.script("a", self.a), self.script("b", self.b)
        self.a.topology = self.b.topology = two_shards([self.a, self.b])
        self.queued, self.sent, self.numbers, self.runs = [], [], [], 0

    def script(self, name, node):
        def answer(operations, request_id):
            self.sent.append(" ".join([name + ":", *(protocol.KINDS[code].name for code, *_ in operations)]))
            self.numbers.append(node.names[-1])
            codes = itertools.cycle(self.queued.pop(0) if self.queued else [OK])
            return [msgpack.packb([1, 1, request_id, [result_of(next(codes)) for _ in operations]])]
        return answer

    def copy(self, txn):
        self.runs += 1
        txn.put(KEY_B, txn.get(KEY_A))
        return self.runs

    def test_a_batch_goes_whole_to_its_first_write_or_else_to_its_first_key(self):
        client, check = self.client(self.a), distrikv.check(KEY_A, distrikv.if_exists())
        client.execute_atomically([check, distrikv.put(KEY_B, "v"), distrikv.put(KEY_A, "v")])
        client.execute_atomically([check, distrikv.get(KEY_B)])
        self.assertEqual(self.sent, ["b: check put put", "a: check get"])

    def test_a_check_beside_a_write_needs_an_atomic_batch(self):
        client, check = self.client(self.a), distrikv.check(KEY_A, distrikv.if_exists())
        for call in client.execute, client.submit:
            with self.assertRaisesRegex(ValueError, "execute_atomically"):
                call([check, distrikv.put(KEY_B, "v")])
        client.execute([check, distrikv.get(KEY_A)])
        self.assertEqual(self.sent, ["a: check get"])

    def test_a_volatile_shard_is_the_home_only_of_volatile_writes(self):
        topology = msgpack.unpackb(self.a.topology)
        topology[6][0][6] = 1  # the first shard's store
        self.a.topology = self.b.topology = msgpack.packb(topology)
        client = self.client(self.a)
        client.execute_atomically([distrikv.put(KEY_A, "v"), distrikv.put(KEY_B, "v")])
        client.execute_atomically([distrikv.get(KEY_B), distrikv.put(KEY_A, "v")])
        self.assertEqual(self.sent, ["b: put put", "a: get put"])

    def test_only_the_home_gets_the_releases(self):
        client = self.client(self.a)
        for _ in range(2):
            client.transact(lambda txn: [txn.put(key, "v") for key in [KEY_B] + [KEY_A] * 511])
        client.get(KEY_B)  # follows the releases on its connection
        self.assertEqual(([shard for _, shard, *_ in self.b.releases], self.a.releases), ([2, 2], []))

    def test_an_unknown_commit_is_resent_and_the_function_does_not_run_again(self):
        self.queued = [[OK], [UNKNOWN], [UNAVAILABLE]]
        self.assertEqual(self.client(self.a).transact(self.copy), 1)
        self.assertEqual(self.sent, ["a: get"] + ["b: check put"] * 3)
        [number] = set(self.numbers[1:])
        self.assertNotIn(0, number)

    def test_a_commit_that_begins_with_a_check_stays_unknown_after_a_later_refusal(self):
        self.queued = [[OK], [UNKNOWN], [DISK_FULL]]
        with self.assertRaisesRegex(distrikv.UnknownOutcome, "read the key before retrying"):
            self.client(self.a).transact(self.copy)
        self.assertEqual(self.runs, 1)

    def test_a_rerun_commits_under_a_new_number(self):
        self.queued = [[OK], [CONDITION_FAILED, ABORTED]]
        self.assertEqual(self.client(self.a).transact(self.copy), 2)
        self.assertNotEqual(self.numbers[1], self.numbers[3])

    def test_a_failed_write_is_the_callers_error_only_if_the_reads_still_hold(self):
        self.queued = [[OK], [ABORTED, CONDITION_FAILED], [CONDITION_FAILED], [OK], [ABORTED, CONDITION_FAILED], [OK]]
        with self.assertRaises(distrikv.ConditionFailed):
            self.client(self.a).transact(self.copy)
        self.assertEqual((self.runs, self.sent[-1]), (2, "a: check"))

    def test_reading_alone_commits_nothing_and_reads_each_key_once(self):
        self.client(self.a).transact(lambda txn: (txn.get_many([KEY_A, KEY_A]), txn.get(KEY_A), txn.get(KEY_B)))
        self.assertEqual(self.sent, ["a: get", "a: check get"])

    def test_a_conflict_that_the_function_raises_is_not_retried(self):
        def function(txn):
            self.runs += 1
            raise distrikv.Conflict("of another transaction")
        with self.assertRaisesRegex(distrikv.Conflict, "another"):
            self.client(self.a).transact(function)
        self.assertEqual(self.runs, 1)

    def test_concurrent_reads_check_each_other(self):
        async def function(txn):
            return await asyncio.gather(txn.get(KEY_A), txn.get(KEY_B), txn.get(KEY_A))

        async def run():
            async with distrikv.AsyncClient(self.a.endpoint, 20.0) as client:
                return await client.transact(function)
        self.assertEqual(asyncio.run(run()), [b""] * 3)
        self.assertEqual(self.sent, ["a: get", "a: check get"])

    def test_a_task_that_nobody_awaits_stops_the_commit(self):
        async def lower(txn):
            txn.put(KEY_B, await txn.get(KEY_B))

        async def run(turns, is_cancelled):
            async def function(txn):
                txn.put(KEY_A, "order")
                tasks.append(asyncio.create_task(lower(txn)))
                for _ in range(turns):
                    await asyncio.sleep(0)
                if is_cancelled:
                    tasks[0].cancel()
            tasks = []
            async with distrikv.AsyncClient(self.a.endpoint, 20.0) as client:
                try:
                    await client.transact(function)
                finally:
                    await asyncio.gather(*tasks, return_exceptions=True)
        for turns in 0, 1:  # before its read, and during it
            self.assertRaisesRegex(RuntimeError, "Nothing was written", asyncio.run, run(turns, is_cancelled=False))
            self.assertNotIn("put", " ".join(self.sent))
        for turns in 0, 1:
            self.sent.clear()
            asyncio.run(run(turns, is_cancelled=True))
            self.assertIn("a: put", self.sent)

    def test_a_thread_that_still_reads_stops_the_commit(self):
        is_asked, may_answer, answer = threading.Event(), threading.Event(), self.b.script
        self.b.script = lambda *request: is_asked.set() or (may_answer.wait(60) and answer(*request))

        def function(txn):
            txn.put(KEY_A, "order")
            reads.append(pool.submit(txn.get, KEY_B))
            is_asked.wait(60)
        reads, pool = [], self.enterContext(ThreadPoolExecutor())
        self.addCleanup(may_answer.set)
        self.assertRaisesRegex(RuntimeError, "Nothing was written", self.client(self.a).transact, function)
        may_answer.set()
        self.assertRaisesRegex(RuntimeError, "has ended", reads[0].result)
        self.assertEqual(set(self.sent), {"b: get"})

    def test_misuse_raises_and_sends_nothing(self):
        async def asynchronous(txn):
            txn.put(KEY_A, "v")

        def generator(txn):
            yield txn.put(KEY_A, "v")
        client = self.client(self.a)
        ended = client.transact(lambda txn: txn)
        for error, text, call in ((RuntimeError, "has ended", lambda: ended.put(KEY_A, "v")),
                                  (RuntimeError, "has ended", lambda: ended.get(KEY_A)),
                                  (TypeError, "AsyncClient", lambda: client.transact(asynchronous)),
                                  (TypeError, "unfinished generator", lambda: client.transact(generator)),
                                  (TypeError, "unfinished map", lambda: client.transact(lambda txn: map(txn.delete, [KEY_A]))),
                                  (TypeError, "collection", lambda: client.transact(lambda txn: txn.get_many("key"))),
                                  (ValueError, "read with", lambda: client.transact(lambda txn: txn.add(distrikv.get("k"))))):
            with self.assertRaisesRegex(error, text):
                call()
        self.assertEqual(self.sent, [])
