"""What is particular to AsyncClient: concurrent tasks, cancellation and close."""

import asyncio
import gc
import os
import unittest
import uuid

import distrikv
import msgpack
from distrikv.errors import REPEAT
from test_client import FakeNodeTest, one_shard

NODES = os.environ.get("DISTRIKV_NODES", "")


async def until(condition):
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.005)


class AsyncClientTest(FakeNodeTest, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.loop_errors = []
        asyncio.get_running_loop().set_debug(False)
        asyncio.get_running_loop().set_exception_handler(lambda _, context: self.loop_errors.append(context))
        self.addAsyncCleanup(self.expect_nothing_left)

    async def expect_nothing_left(self):
        await until(lambda: len(asyncio.all_tasks()) == 1)
        gc.collect()
        self.assertEqual(self.loop_errors, [])

    def connect(self, nodes, timeout=20.0, **options):
        client = distrikv.AsyncClient(nodes, timeout, **options)
        self.addAsyncCleanup(client.close)
        return client

    async def test_has_every_method_of_the_synchronous_client(self):
        difference = set(dir(distrikv.Client)) ^ set(dir(distrikv.AsyncClient))
        self.assertEqual({name for name in difference if name[0] != "_"}, {"submit", "aclose"})

    async def test_tasks_share_a_connection_and_topology_requests(self):
        node = self.node()
        client = self.connect(node.endpoint)
        sums = await asyncio.gather(*(client.increment(f"n{i}", i) for i in range(1200)))
        self.assertEqual(sums, list(range(1200)))
        self.assertEqual(len(set(node.senders)), 1)
        self.assertLess(len(node.senders) - node.requests, 600)

    async def test_the_reply_to_a_cancelled_call_reaches_no_other(self):
        held = []
        node = self.node(lambda *request: held.append(request) or [])
        client = self.connect(node.endpoint)
        task = asyncio.create_task(client.put("k", "v"))
        await until(lambda: held)
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task
        self.assertEqual(client._network.askers, {})
        node.script = lambda *request: node.serve(*held[0]) + node.serve(*request)
        self.assertEqual(await client.get("k"), b"v")

    async def test_cancelling_the_task_that_fetches_the_topology_stops_no_other(self):
        node = self.node()
        client = self.connect(node.endpoint)
        first, second = (asyncio.create_task(client.put(key, "v")) for key in "ab")
        await asyncio.sleep(0)
        first.cancel()
        await second
        self.assertEqual(list(node.records), [b"b"])

    async def test_close_ends_the_calls_in_flight(self):
        node = self.node(lambda *_: [])
        client = self.connect(node.endpoint)
        calls = asyncio.gather(client.put("k", "v"), client.get("k"), return_exceptions=True)
        await until(lambda: node.requests >= 2)
        await client.close()
        self.assertEqual([(error.code, "closed" in str(error)) for error in await calls], [(8, True), (7, True)])
        for later in client.get("k"), client.count(), anext(client.watch()):
            with self.assertRaises(distrikv.ClientClosed):
                await later

    async def test_only_reads_and_idempotent_writes_are_repeated_at_a_new_primary(self):
        old, new = self.node(lambda *_: []), self.node()
        old.topology = new.topology = one_shard(old)
        client = self.connect(new.endpoint, exactly_once=False)
        calls = asyncio.gather(client.put("a", "v"), client.increment("b", once="b"), client.get("c"),
                               return_exceptions=True)
        await until(lambda: old.requests >= 3)
        old.kill()
        new.topology = one_shard(new, 2)
        lost, *repeated = await calls
        self.assertIsInstance(lost, distrikv.UnknownOutcome)
        self.assertEqual((repeated, list(new.records)), ([1, None], [b"b"]))

    async def test_waits_are_repeated_in_the_order_of_their_replies(self):
        """After a stall, that decides which of a program's waiters gets a lock."""
        keys, held, repeated = [b"%d" % number for number in range(100)], {}, []

        def hold(operations, request_id):
            held[operations[0][1]] = request_id
            if len(held) < len(keys):
                return []
            node.script = lambda operations, _: repeated.append(operations[0][1]) or []
            return [msgpack.packb([1, 1, held[key], [[REPEAT, "scripted"]] * len(operations)]) for key in keys]

        node = self.node(hold)
        client = self.connect(node.endpoint)
        waits = asyncio.gather(*map(client.wait, keys), return_exceptions=True)
        await until(lambda: set(repeated) == set(keys))
        await client.close()
        await waits
        self.assertEqual(list(dict.fromkeys(repeated)), keys)

    async def test_belongs_to_one_loop_and_works_beside_a_synchronous_client(self):
        node = self.node()
        client = self.connect(node.endpoint)
        self.client(node).put("k", "v")
        self.assertEqual(await client.get("k"), b"v")
        with self.assertRaisesRegex(RuntimeError, "another event loop"):
            await asyncio.to_thread(asyncio.run, client.get("k"))

    @unittest.skipUnless(NODES, "no cluster: set DISTRIKV_NODES")
    async def test_a_watch_survives_cancelled_waits_and_ends_with_its_client(self):
        client, key = self.connect(NODES), str(uuid.uuid4())
        events = client.watch(key, after=await client.scan(key).place())
        for value in None, b"small", b"\xff" * 300_000:
            waiting = asyncio.ensure_future(anext(events))
            await asyncio.sleep(0)
            waiting.cancel()
            await asyncio.wait([waiting])
            if value:
                await client.put(key, value, ttl=600)
            event = await anext(events)
            self.assertEqual((event.kind, event.value), ("put", value) if value else ("open", b""))
        await client.delete(key)
        self.assertEqual((await anext(events)).kind, "delete")
        waiting = asyncio.ensure_future(anext(events))
        await asyncio.sleep(0)
        await client.close()
        with self.assertRaises(distrikv.ClientClosed):
            await waiting
