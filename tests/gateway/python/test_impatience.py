"""Callers that give up early, and more callers than an AsyncClient has turns."""

import asyncio
import contextlib
import unittest
from collections.abc import Awaitable, Callable
from unittest import mock

import distrikv
from distrikv.rpc import turns
from test_async_client import until
from test_client import FakeNodeTest, one_shard, refuse, two_shards

FIRST, SECOND = (next(key for key in (b"k%d" % n for n in range(99)) if distrikv.slot_of(key) // 8192 == half) for half in (0, 1))


def silence(*_: object) -> list[bytes]:
    return []


class ImpatienceTest(FakeNodeTest, unittest.IsolatedAsyncioTestCase):
    async def connect(self, node, timeout: float | None = 600) -> distrikv.AsyncClient:
        asyncio.get_running_loop().set_debug(False)
        self.enterContext(mock.patch.multiple(turns, _SHARED=4, _RESERVE_FOR_ONE_SHARD=2))
        self.enterContext(mock.patch.object(distrikv.rpc.cluster, "_DEFAULT_TIMEOUT", 600))
        return await self.enterAsyncContext(distrikv.AsyncClient(node.endpoint, timeout))

    def begin(self, count: int, call: Callable[[], Awaitable[object]]) -> asyncio.Future:
        return asyncio.gather(*(call() for _ in range(count)), return_exceptions=True)

    async def test_callers_that_give_up_early_find_the_new_primary(self) -> None:
        for call in lambda client: client.put("k", "v"), distrikv.AsyncClient.count:
            old, new = self.node(), self.node()
            client = await self.connect(old)
            await call(client)
            old.script = old.scan_script = silence
            old.topology = new.topology = one_shard(new, 2)
            async with asyncio.timeout(60):
                while not new.requests and not new.scans:
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(0.02):
                            await call(client)

    async def test_a_silent_shard_cannot_take_the_turns_of_another(self) -> None:
        a, b = self.node(silence), self.node()
        a.topology = b.topology = two_shards([a, b])
        client = await self.connect(b)
        stuck = self.begin(30, lambda: client.put(FIRST, "v"))
        await until(lambda: a.requests >= 4)
        sums = await asyncio.wait_for(self.begin(30, lambda: client.increment(SECOND)), 60)
        self.assertEqual((sorted(sums), stuck.done()), (list(range(1, 31)), False))
        self.assertLessEqual(a.requests, 4 + 2 + turns._RESERVE_FOR_SEVERAL)

    async def test_a_call_has_no_turn_between_its_attempts(self) -> None:
        node = self.node()
        node.script = lambda operations, number: (refuse(6) if operations[0][1] == b"busy" else node.serve)(operations, number)
        client = await self.connect(node)
        refused = self.begin(30, lambda: client.increment("busy"))
        self.assertEqual(await asyncio.wait_for(self.begin(1, lambda: client.increment("n")), 60), [1])
        node.script = node.serve
        self.assertEqual(sorted(await refused), list(range(1, 31)))

    async def test_only_the_callers_timeout_ends_the_wait_for_a_turn(self) -> None:
        for timeout, outcome in (600, distrikv.Unavailable), (None, distrikv.UnknownOutcome):
            node = self.node(silence)
            client = await self.connect(node, timeout)
            await client.count()
            stuck = self.begin(6, lambda: client.put("k", "v"))
            await until(lambda: node.requests == 6)
            client._cluster.timeout = 0.2
            late = asyncio.create_task(client.put("k", "v"))
            await asyncio.wait([late], timeout=60 if timeout else 0.4)
            stuck.cancel()
            await asyncio.gather(stuck, late, return_exceptions=True)
            self.assertIsInstance(late.exception(), outcome)
            self.assertEqual((client._run.__self__._turns._free, client._run.__self__._turns._lanes), (4, {}))
