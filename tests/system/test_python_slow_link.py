"""The Python clients finish over a slow link, and each value crosses it once."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import distrikv
from nodes import PATIENCE_S, eventually
from slow_link_test import SlowLinkTest


class PythonSlowLink(SlowLinkTest):
    def setUp(self) -> None:
        super().setUp()
        nodes = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], start=False)
        self.link.start_nodes(nodes)
        self.endpoint, self.data = nodes.rpc("a"), self.value.encode()
        self.client = self.enterContext(distrikv.Client(self.endpoint, exactly_once=True))

    def test_put_and_get(self) -> None:
        with self.carries(2):
            self.client.put("k", self.data)
            self.assertTrue(self.client.exists("k") and self.client.get("k") == self.data)

    def test_scan_of_several_shards(self) -> None:
        records = dict.fromkeys((b"%d" % number for number in range(4)), self.data[:self.VALUE_BYTES // 2])
        self.client.put_many(records)
        with self.carries(2):
            self.assertTrue({item.key: item.value for item in self.client.scan()} == records)

    def test_asyncio_wait_beside_small_calls(self) -> None:
        async def read() -> list[object]:
            async with distrikv.AsyncClient(self.endpoint) as client:
                record, *others = await asyncio.gather(client.wait("k"), client.get("none"), client.increment("n"))
                return [record.value == self.data, *others]
        self.client.put("k", self.data)
        with self.carries():
            self.assertEqual(asyncio.run(read()), [True, None, 1])

    def test_a_given_timeout_includes_the_transfer(self) -> None:
        self.client.put("k", self.data)
        self.link.mbit_per_s = self.MBIT_PER_S
        for read in lambda client: client.get("k"), lambda client: next(client.scan()):
            with distrikv.Client(self.endpoint, 1) as client:
                self.assertRaises(distrikv.Unavailable, read, client)

    def test_a_transfer_that_stops_times_out(self) -> None:
        self.client.put("k", self.data)
        self.link.mbit_per_s = self.MBIT_PER_S
        with ThreadPoolExecutor() as pool, self.client:
            get = pool.submit(self.client.get, "k")
            eventually(lambda: self.link.from_nodes.bytes > 1 << 19, "the value is arriving")
            self.link.mbit_per_s = 1e-6
            self.assertIsInstance(get.exception(PATIENCE_S), distrikv.Unavailable)
