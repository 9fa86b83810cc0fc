"""The clients inside an application's own tests: frozen time, and a new event loop for each test."""

import asyncio

import distrikv
from forked import in_child
from freezegun import freeze_time
from test_client import FakeNodeTest


class FrozenTimeTest(FakeNodeTest):
    def test_calls_succeed_and_time_out(self) -> None:
        serving, silent = self.node().endpoint, self.node(lambda *_: []).endpoint

        async def asynchronous() -> int:
            with self.assertRaises(distrikv.Unavailable):
                await distrikv.AsyncClient(silent, 0.3).get("n")
            return await distrikv.AsyncClient(serving, 20).increment("n")

        def frozen() -> tuple[int, int]:
            with freeze_time("2020-01-01"):
                self.assertRaises(distrikv.Unavailable, self.client(silent, timeout=0.3).get, "n")
                return self.client(serving).increment("n"), asyncio.run(asynchronous())
        self.assertEqual(in_child(frozen), "(1, 2)")


class EventLoopsTest(FakeNodeTest):
    def test_a_client_and_its_connection_outlast_their_loop(self) -> None:
        node = self.node()
        client = distrikv.AsyncClient(node.endpoint, 20)

        async def begin_to_connect() -> None:
            task = asyncio.create_task(client.get("n"))
            await asyncio.sleep(0)
            task.cancel()
        asyncio.run(begin_to_connect())
        self.assertEqual([asyncio.run(client.increment("n")) for _ in range(3)], [1, 2, 3])
        self.assertEqual(len(set(node.senders)), 1)
        asyncio.run(client.close())
        self.assertRaises(distrikv.ClientClosed, asyncio.run, client.get("n"))
