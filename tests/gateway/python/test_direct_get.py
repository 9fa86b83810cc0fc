"""The short path of a plain get gives what a Call would."""

from unittest import mock

import distrikv
import msgpack
from test_client import FakeNodeTest, move_to, refuse


class DirectGetTest(FakeNodeTest):
    def setUp(self) -> None:
        self.fake = self.node()
        self.reader = self.client(self.fake)
        self.reader._cluster.try_time = 60  # a slow machine must cause no retries
        self.reader.put("k", "v")

    def expect_direct(self, key: str, value: bytes | None) -> None:
        """A poll that ends early or late needs a coroutine, so this tries several times."""
        for _ in range(1000):
            with mock.patch.object(self.reader._network, "run", wraps=self.reader._network.run) as run:
                self.assertEqual(self.reader.get(key), value)
            if not run.called:
                return
        self.fail("every get ran a coroutine")

    def test_a_value_or_a_missing_key_needs_no_coroutine(self) -> None:
        self.reader.put("empty", "")
        for key, value in ("k", b"v"), ("empty", b""), ("none", None):
            self.expect_direct(key, value)

    def test_a_hook_sees_it(self) -> None:
        calls: list[distrikv.CallInfo] = []
        self.reader = self.client(self.fake, on_call=calls.append)
        self.expect_direct("k", b"v")
        self.assertEqual((calls[-1].operation, calls[-1].key, calls[-1].attempts, calls[-1].node), ("get", "k", 1, self.fake.endpoint))

    def test_malformed_and_late_replies_are_skipped_without_a_second_request(self) -> None:
        results = [[0, 1, 1, False, 5], [False, 1, 1, False, b"x"], [0, -1, 1, False, b"x"], [0, 1, 1, False, b"x", b""], [1, 5], []]
        for age, result in [(1, [0, 1, 1, False, b"late"]), *((0, one) for one in results)]:
            self.expect_direct("k", b"v")
            self.fake.requests = 0
            self.fake.script = lambda asked, number: [msgpack.packb([1, 1, number - age, [result]]), *self.fake.serve(asked, number)]
            self.assertEqual((self.reader.get("k"), self.fake.requests, self.reader._network.askers), (b"v", 1, {}))
            self.fake.script = self.fake.serve

    def test_a_call_takes_over_errors_and_redirects(self) -> None:
        self.expect_direct("k", b"v")
        self.fake.script = self.after(1, refuse(distrikv.Corrupt.code), self.fake.serve)
        self.assertRaises(distrikv.Corrupt, self.reader.get, "k")
        self.expect_direct("k", b"v")
        self.fake.script = move_to(self.node(), 1)
        self.assertIsNone(self.reader.get("k"))
