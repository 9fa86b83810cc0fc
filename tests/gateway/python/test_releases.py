"""Which numbers an `exactly_once` client releases (rule R27)."""

import asyncio
import math
import unittest
from unittest import mock

import msgpack

import distrikv
from distrikv.rpc import releases
from forked import in_child
from test_async_client import until
from test_client import FakeNodeTest, refuse, two_shards

BATCH = [distrikv.put("k", "v")] * 512  # one release follows each
PUT = BATCH[:1]
TIMEOUT = 60.0


def silence(operations, request_id):
    return []


def ranges(node):
    return [(first, end) for _, _, first, end in node.releases]


class ReleaseTest(FakeNodeTest):
    def setUp(self):
        self.set_limit("_MAX_OPEN_TIME", math.inf)
        self.fake = self.node()

    def set_limit(self, name, value):
        patch = mock.patch.object(releases, name, value)
        patch.start()
        self.addCleanup(patch.stop)

    def answer_next(self, script):
        self.fake.script = self.after(1, script, self.fake.serve)


class BlockingReleases(ReleaseTest):
    def setUp(self):
        super().setUp()
        self.writer = self.client(self.fake, timeout=TIMEOUT, exactly_once=True)
        self.writer.topology()
        self.writer._cluster.try_time = TIMEOUT  # a slow machine must cause no retries

    def write_batches(self, count, **options):
        """Returns all ranges released so far."""
        for _ in range(count):
            self.assertTrue(all(result.ok for result in self.writer.execute(BATCH, **options)))
        self.assertEqual(self.writer.get("k"), b"v")  # the node answers in order, so it has seen the releases
        return ranges(self.fake)

    def test_releases_ended_calls_after_every_512_operations(self):
        self.writer.execute(BATCH[:511])
        self.assertEqual(self.write_batches(0), [])
        self.writer.put("k", "v")
        self.assertEqual(self.write_batches(2), [(1, 512), (1, 513), (1, 1025)])
        self.assertEqual(len({client_id for client_id, _ in self.fake.names if client_id}), 1)
        self.assertEqual(len(set(self.fake.senders)), 1)
        self.assertEqual(self.writer._cluster.network.askers, {})
        self.assertEqual(self.writer._calls._releases.get()._open, {})

    def test_counts_each_shard_separately(self):
        nodes = [self.node(), self.node()]
        nodes[0].topology = nodes[1].topology = two_shards(nodes)
        low, high = (next(key for key in (b"a", b"b", b"c") if distrikv.slot_of(key) // 8192 == half) for half in (0, 1))
        client = self.client(*nodes, timeout=TIMEOUT, exactly_once=True)
        client.topology()
        client._cluster.try_time = TIMEOUT
        client.execute([distrikv.put(low, "v")] * 511)
        client.execute([distrikv.put(high, "v")] * 512)
        client.get_many([low, high])
        self.assertEqual([[one[1:] for one in node.releases] for node in nodes], [[], [(2, 1, 512)]])

    def test_a_write_goes_on_without_its_number_if_the_node_has_no_space_for_outcomes(self):
        def full(operations, request_id):
            refusal = [1, 0, request_id, [distrikv.Overloaded.code, releases.NO_SPACE_FOR_OUTCOMES]]
            return [msgpack.packb(refusal)] if self.fake.names[-1][0] else self.fake.serve(operations, request_id)

        def is_numbered(script, write):
            self.fake.script = script
            write()
            return bool(self.fake.names[-1][0])

        def increment(**options):
            return lambda: self.writer.increment("n", **options)
        self.assertFalse(is_numbered(full, increment()))
        self.assertTrue(is_numbered(self.after(2, refuse(distrikv.Overloaded.code), self.fake.serve), increment()))
        self.assertTrue(is_numbered(self.after(2, full, self.fake.serve), increment(once="own")))
        self.assertTrue(is_numbered(self.after(2, full, self.fake.serve), lambda: self.writer.transact(lambda txn: txn.put("k", "v"))))
        self.assertTrue(is_numbered(self.after(1, refuse(distrikv.UnknownOutcome.code), self.after(2, full, self.fake.serve)), increment()))
        self.assertEqual(self.fake.records[b"n"], b"4")

    def test_a_range_delete_stores_no_outcomes(self):
        self.writer.put("k", "v")
        self.assertEqual((self.writer.delete_all("k"), self.fake.names[-1]), (1, (0, 0)))

    def test_never_releases_a_callers_key(self):
        self.assertEqual(self.write_batches(2, once="job"), [])

    def test_sends_no_release_without_exactly_once(self):
        self.writer = self.client(self.fake, timeout=TIMEOUT, exactly_once=False)
        self.assertEqual(self.write_batches(2), [])

    def test_skips_a_call_with_an_unanswered_attempt(self):
        self.answer_next(silence)
        pending = self.writer.submit(PUT)
        for flight in pending._call.flights.values():
            flight.expires = 0.0
        self.assertTrue(pending.result()[0].ok)
        self.assertEqual(self.write_batches(2), [(2, 2), (2, 514)])

    def test_skips_a_call_that_timed_out(self):
        self.answer_next(silence)
        pending = self.writer.submit(PUT)
        pending._call.deadline = 0.0
        self.assertEqual(pending.result()[0].code, distrikv.UnknownOutcome.code)
        self.assertEqual(self.write_batches(2), [(2, 2), (2, 514)])

    def test_skips_a_call_with_an_unknown_outcome_in_a_result(self):
        self.answer_next(refuse(distrikv.UnknownOutcome.code))
        self.writer.put("k", "v")
        self.assertEqual(self.write_batches(2), [(2, 2), (2, 514)])

    def test_skips_a_call_with_an_unknown_outcome_in_an_error_reply(self):
        self.answer_next(lambda _, request_id: [msgpack.packb([1, 0, request_id, [8, "by script"]])])
        self.writer.execute_atomically(PUT * 2)
        self.assertEqual(self.write_batches(2), [(3, 3), (3, 515)])

    def test_releases_a_call_that_was_refused_and_retried(self):
        self.answer_next(refuse(distrikv.Overloaded.code))
        self.writer.put("k", "v")
        self.assertEqual(self.write_batches(1), [(1, 2)])

    def test_stops_at_a_submitted_call_that_may_still_send(self):
        self.writer.put("k", "v")
        self.answer_next(refuse(distrikv.Overloaded.code))
        pending = self.writer.submit(PUT)
        self.assertEqual(self.write_batches(2), [(1, 2), (1, 2)])
        pending.result()
        self.assertEqual(self.write_batches(1)[-1], (1, 1027))

    def test_releases_an_answered_submission_that_nobody_waits_for(self):
        self.writer.submit(PUT)
        self.assertEqual(self.write_batches(2)[-1], (1, 514))

    def test_skips_a_call_that_stays_open_too_long(self):
        call = self.writer._calls.make(PUT, False, None, None, None)
        self.assertEqual(self.write_batches(1), [(1, 1)])
        call.ticket.opened_at = -1e9
        self.set_limit("_MAX_OPEN_TIME", 1e6)
        self.assertEqual(self.write_batches(1)[-1], (2, 514))

    def test_skips_a_call_that_a_forked_child_could_send_again(self):
        pending = self.writer.submit(PUT)
        in_child(lambda: None)
        self.assertTrue(pending.result()[0].ok)
        self.assertEqual(self.write_batches(2), [(2, 2), (2, 514)])

    def test_a_forked_child_releases_only_its_own_numbers(self):
        self.write_batches(2)
        self.assertEqual(in_child(lambda: self.write_batches(1) and "done"), "done")
        parent, _, child = self.fake.releases
        self.assertNotEqual(child[0], parent[0])
        self.assertEqual(child[2:], (1, 1))


class AsyncReleases(ReleaseTest, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.writer = distrikv.AsyncClient(self.fake.endpoint, TIMEOUT, exactly_once=True)
        self.addAsyncCleanup(self.writer.close)
        await self.writer.topology()
        self.writer._cluster.try_time = TIMEOUT

    async def write_batches(self, count, **options):
        for _ in range(count):
            self.assertTrue(all(result.ok for result in await self.writer.execute(BATCH, **options)))
        self.assertEqual(await self.writer.get("k"), b"v")
        return ranges(self.fake)

    async def test_releases_ended_calls_but_no_callers_key(self):
        self.assertEqual(await self.write_batches(1, once="job"), [])
        self.assertEqual(await self.write_batches(2), [(1, 1), (1, 513)])
        self.assertEqual(self.writer._network.askers, {})

    async def test_stops_at_an_open_call_and_skips_it_once_cancelled(self):
        self.answer_next(silence)
        task = asyncio.create_task(self.writer.put("k", "v"))
        await until(lambda: self.fake.requests)
        self.assertEqual(await self.write_batches(2), [(1, 1), (1, 1)])
        task.cancel()
        await asyncio.wait([task])
        self.assertEqual((await self.write_batches(1))[-1], (2, 1026))


if __name__ == "__main__":
    unittest.main()
