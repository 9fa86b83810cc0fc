"""What is particular to Python in the hook, in errors and in versions. tests/contract has what all libraries share."""

import asyncio
import contextvars
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import distrikv
from test_client import FakeNodeTest, move_to, refuse


class HookTest(FakeNodeTest):
    def setUp(self) -> None:
        self.fake, self.calls = self.node(), []
        self.kv = self.client(self.fake, on_call=self.calls.append)
        self.kv._cluster.try_time = 60  # a slow machine must cause no retries

    def seen(self) -> list[tuple[str, str, int]]:
        return [(call.operation, call.key, call.attempts) for call in self.calls]

    def test_a_call_of_several_requests_is_one_attempt(self) -> None:
        self.kv.put_many((f"k{number}", "") for number in range(1001))
        self.kv.delete_all("k100")
        self.assertRaises(distrikv.BadRequest, self.kv.exists, key="")
        self.assertEqual(self.seen(), [("batch", "k0", 1), ("delete_all", "k100", 1), ("get", "", 0)])

    def test_a_submitted_call_is_reported_once_with_its_own_retries(self) -> None:
        other = self.node()
        self.kv.get(b"\xfe")
        self.fake.script = self.after(1, move_to(other, 1), self.fake.serve)
        pending = self.kv.submit([distrikv.put("moved", "v")])
        self.kv.get("k")
        self.assertEqual(pending.result(), pending.result())
        self.assertEqual(self.seen(), [("get", "\\xfe", 1), ("get", "k", 1), ("batch", "moved", 2)])
        self.assertEqual((self.calls[2].node, self.calls[2].retry_cause), (other.endpoint, f"{self.fake.endpoint}: redirected to {other.endpoint}"))

    def test_a_hook_that_blocks_holds_up_no_other_thread(self) -> None:
        both = threading.Barrier(2, timeout=60)
        client = self.client(self.fake, on_call=lambda _: self.calls.append((both.wait(), threading.get_ident())[1]))
        with ThreadPoolExecutor(2) as pool:
            callers = set(pool.map(lambda key: client.put(key, "v") and threading.get_ident(), "ab"))
        self.assertEqual(set(self.calls), callers)

    def test_a_cancelled_call_is_reported_in_its_task(self) -> None:
        self.fake.script, name = lambda *_: [], contextvars.ContextVar("name")

        async def run() -> None:
            async with distrikv.AsyncClient(self.fake.endpoint, 60, on_call=lambda call: self.calls.append((name.get(), type(call.error)))) as client:
                name.set("caller")
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(client.get("k"), 0.05)
        asyncio.run(run())
        self.assertEqual(self.calls, [("caller", asyncio.CancelledError)])

    def test_an_async_hook_is_refused(self) -> None:
        for kind in distrikv.Client, distrikv.AsyncClient:
            self.assertRaisesRegex(TypeError, "on_call", kind, self.fake.endpoint, on_call=asyncio.sleep)

    def test_without_a_hook_no_call_is_traced(self) -> None:
        client = self.client(self.fake)
        with mock.patch("distrikv.call_trace.CallTrace.__init__", side_effect=AssertionError):
            client.put("k", "v")
            self.assertEqual((client.get("k"), client.count(), client.submit([distrikv.get("k")]).result()[0].value), (b"v", 1, b"v"))


class ErrorTest(FakeNodeTest):
    def test_each_path_names_the_operation_and_the_key(self) -> None:
        node = self.node()
        client = self.client(node)
        client.put("k", "v")
        node.script = refuse(distrikv.Corrupt.code)
        for start, call in (('get "a\\n": by', lambda: client.get("a\n")), ('get "a\\n": by', lambda: client.get_many([b"a\n"])),
                            ('delete "a\\n": by', lambda: client.delete_many(["a\n"])), ('put "a\\n": 1 of 1', lambda: client.put_many({"a\n": ""})),
                            ('touch "a\\n": by', lambda: client.touch(ttl=1, key="a\n")), ('lock "a\\n": by', lambda: client.lock("a\n"))):
            with self.assertRaises(distrikv.DistriKVError) as raised:
                call()
            for error in raised.exception, pickle.loads(pickle.dumps(raised.exception)):
                self.assertEqual((str(error)[:len(start)], error.key), (start, "a\n"))

    def test_no_error_shows_a_token_or_a_receipt(self) -> None:
        secret, node = "0123456789abcdef" * 4, self.node()
        for name in f"https://shop:{secret}@127.0.0.1", f"shop:{secret}@{node.endpoint}", f"{node.endpoint}?token={secret}", f"dkv_{secret}":
            for call in lambda: self.client(name, timeout=0.05).get("k"), lambda: self.client(node, timeout=0.05).status(name):
                with self.assertRaisesRegex(distrikv.Unavailable, r"\(hidden\)") as raised:
                    call()
                self.assertNotIn(secret, f"{raised.exception!r} {raised.exception.__cause__!r}")
        self.assertRaisesRegex(distrikv.BadRequest, "^invalid receipt$", distrikv.finish_job, secret)

    def test_a_check_needs_a_condition(self) -> None:
        self.assertRaises(TypeError, distrikv.check, "k", None)


class VersionTest(FakeNodeTest):
    def test_every_version_is_a_tuple_that_prints_as_its_text(self) -> None:
        client = self.client(self.node())
        versions = [client.put("k", "v"), client.put_many({"k": "v"})[b"k"], client.touch("k", 60, condition=distrikv.if_version("1-2"))]
        with self.assertRaises(distrikv.ConditionFailed) as raised:
            client.delete("k", condition=distrikv.if_version("1-2"))
        versions += [raised.exception.version, client.execute([distrikv.get("k")])[0].version, next(client.scan()).version]
        self.assertEqual([f"{version}" for version in versions], ["1-1", "1-2", *["1-3"] * 4])
        self.assertEqual(pickle.loads(pickle.dumps(versions)), [(1, 1), (1, 2), *[(1, 3)] * 4])
        for text in "", "23", "2-", "2-3-4", " 2-3", f"2-{2**64}":
            self.assertRaisesRegex(TypeError, "EPOCH-SEQ", distrikv.if_version, text)
