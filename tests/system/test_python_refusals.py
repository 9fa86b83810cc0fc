"""Refused Python calls time out although their retries are in transit, and the calls beside them do not."""

from concurrent.futures import ThreadPoolExecutor

import distrikv
from key_shards import shard_name
from nodes import PATIENCE_S, eventually
from slow_link_test import SlowLinkTest

TIMEOUTS = {distrikv.Unavailable.code, distrikv.Overloaded.code, distrikv.UnknownOutcome.code}


class PythonRefusals(SlowLinkTest):
    """Node a refuses the puts with the lease, because the lease's shard is down."""

    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.cluster({"dead": ["b"], **{f"s{number}": ["a"] for number in range(8)}}, ["a"], start=False)
        self.link.start_nodes(self.nodes)
        self.pool = self.enterContext(ThreadPoolExecutor(300))
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a")))  # only the default timeout allows for transfers
        topology, keys = self.client.topology(), {}
        for key in (b"%d" % number for number in range(4000)):
            keys.setdefault(shard_name(topology, key), []).append(key)
        self.lease = self.nodes.http("a", "POST", f"/v1/leases?ttl=10m&key={keys['dead'][0].decode()}").body.decode().strip()
        self.key, self.puts = keys["s0"].pop(), [distrikv.put(key, "v", lease=self.lease) for key in keys["s0"][:300]]
        self.nodes.kill("b")

    def assert_time_out(self, batches: list[list[distrikv.Operation]]) -> None:
        results = self.pool.map(self.client.execute, batches, timeout=PATIENCE_S)
        self.assertLessEqual({result.code for batch in results for result in batch}, TIMEOUTS)

    def test_refused_calls_do_not_keep_each_other_from_timing_out(self) -> None:
        self.assert_time_out([[put] for put in self.puts] + [self.puts[first::10] for first in range(10)] * 3)

    def test_a_large_refused_put_times_out(self) -> None:
        self.link.mbit_per_s = self.MBIT_PER_S
        self.assert_time_out([[distrikv.put(self.key, self.value[:300_000], lease=self.lease)]])

    def test_a_large_put_survives_two_outages(self) -> None:
        def await_uploads(count: float) -> None:
            eventually(lambda: self.link.to_nodes.bytes > count * self.VALUE_BYTES, f"the value was sent {count} times")
        client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), exactly_once=False))  # it retries only after a refusal
        self.link.mbit_per_s = self.MBIT_PER_S
        put = self.pool.submit(client.put, self.key, self.value, lease=self.lease)
        await_uploads(1.1)
        self.link.start_nodes(self.nodes, "b")
        await_uploads(1.5)
        self.nodes.kill("b")
        await_uploads(2.05)
        self.link.start_nodes(self.nodes, "b")
        put.result(PATIENCE_S)

    def test_a_call_behind_refusals_succeeds(self) -> None:
        value = self.value[:100_000].encode()
        self.client.put(self.key, value)
        self.link.mbit_per_s = 0.5
        self.link.reset_counts()
        for _ in range(100):
            self.pool.submit(self.client.execute, self.puts[:100])
        eventually(lambda: self.link.to_nodes.bytes > 100_000, "the batches are on their way")
        self.assertTrue(self.client.get(self.key) == value)
