"""Leases, locks and waits against a scripted node: what the clients send, and what they trust."""

import asyncio
import collections
import contextlib
import copy
import gc
import os
import pickle
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import distrikv
import msgpack
from distrikv import lease_state
from distrikv.errors import REPEAT
from distrikv.operations import GET, LEASE_GRANT, LEASE_RENEW, LEASE_REVOKE, PUT, REMOVE
from forked import in_child
from test_async_client import until
from test_client import FakeNodeTest, one_shard

Seen = collections.namedtuple("Seen", "wait name ack at")
OK, SILENCE, LONG = 0, None, 3600


class LeaseNodeTest(FakeNodeTest):
    def setUp(self):
        self.fake = self.node(self.serve)
        self.seen = collections.defaultdict(list)
        self.answers = {GET: lambda _: SILENCE}  # by operation: the code for the nth one, from 0

    def serve(self, operations, request_id):
        results = []
        for code, *fields in operations:
            seen = self.seen[code]
            seen.append(Seen(self.fake.wait, self.fake.names[-1], self.fake.acks[-1], lease_state.now()))
            answer = self.answers.get(code, lambda _: OK)(len(seen) - 1)
            if answer is SILENCE:
                return []
            value = b"5-1-%d-%d" % (len(seen), fields[2]) if code == LEASE_GRANT else b""
            results.append([OK, 1, 7, False, value] if answer == OK else [answer, "scripted", *[1, 6] * (answer == 14)])
        return [msgpack.packb([1, 1, request_id, results])]


class LeaseTest(LeaseNodeTest):
    def test_a_holder_counts_from_sending_a_renewal_and_needs_its_commit(self):  # L3
        self.answers[LEASE_RENEW] = lambda nth: distrikv.DiskFull.code if nth else OK
        lease = self.client(self.fake, ack="local").lease(2)
        state = lease._holding.state.shared
        asyncio.run(until(lambda: len(self.seen[LEASE_RENEW]) > 1 and not lease.alive()))
        self.assertTrue(self.seen[LEASE_GRANT][0].at < state.renewed_at < self.seen[LEASE_RENEW][0].at)
        self.assertEqual({(one.name, one.ack) for one in self.seen[LEASE_GRANT] + self.seen[LEASE_RENEW]}, {((0, 0), 0)})
        self.answers[LEASE_RENEW] = lambda _: distrikv.LeaseEnded.code
        asyncio.run(until(lambda: state.has_ended))

    def test_a_waiting_put_keeps_its_key_and_its_time_waited(self):  # K2, K3
        self.answers[PUT] = lambda nth: time.sleep(0.005) or (REPEAT, 7, 8, REPEAT, OK)[nth]
        with self.client(self.fake).lock("k", ttl=LONG) as lock:
            self.assertEqual(lock.token, (1, 7))
        (name,) = {one.name for one in self.seen[PUT]}
        self.assertNotEqual(name, (0, 0))
        waited = [one.wait.waited_ms for one in self.seen[PUT]]
        self.assertEqual((len(waited), waited), (5, sorted(set(waited))))
        self.assertEqual((len(self.seen[REMOVE]), len(self.seen[LEASE_REVOKE])), (1, 1))

    def test_a_waiter_that_times_out_revokes_its_lease(self):  # K2
        self.answers[PUT] = lambda _: distrikv.ConditionFailed.code
        with self.assertRaises(distrikv.LockTimeout) as caught:
            self.client(self.fake).lock("k", timeout=0)
        self.assertEqual((caught.exception.version, len(self.seen[LEASE_REVOKE])), ((1, 6), 1))

    def test_a_waiter_whose_lease_has_ended_queues_again(self):
        self.answers[PUT] = lambda nth: OK if nth else distrikv.LeaseEnded.code
        self.assertTrue(self.client(self.fake).lock("k", ttl=LONG).held())
        self.assertEqual(len(self.seen[LEASE_GRANT]), 2)

    def test_a_failed_revocation_raises_only_when_it_was_asked_for(self):
        self.answers[LEASE_REVOKE] = lambda _: distrikv.DiskFull.code
        client = self.client(self.fake)
        with client.lease(LONG) as lease:
            pass
        self.assertFalse(lease.alive())
        self.assertRaises(distrikv.DiskFull, client.lease(LONG).revoke)

    def test_a_forked_child_leaves_its_parents_lock_and_renews_its_own_lease(self):
        client = self.client(self.fake)
        lock = client.lock("k", ttl=LONG)

        def child():
            lock.__exit__()
            state = client.lease(2)._holding.state.shared
            granted_at = state.renewed_at
            asyncio.run(until(lambda: state.renewed_at > granted_at))
        self.assertEqual(in_child(child), "None")
        self.assertEqual(self.seen[LEASE_REVOKE], [])

    def test_a_forked_child_knows_what_its_parent_knows(self):
        lock = self.client(self.fake).lock("k", ttl=LONG)
        self.answers[REMOVE] = lambda _: distrikv.DiskFull.code
        began, begin = os.pipe()

        def child():
            told, was_held = threading.Event(), lock.held()
            lock.on_lost(told.set)
            for misuse in lock.__enter__, lambda: lock.update("v"):
                self.assertRaises(RuntimeError, misuse)
            os.write(begin, b"!")
            return was_held, told.wait(50), lock.held()
        with ThreadPoolExecutor() as pool:
            pool.submit(lambda: os.read(began, 1) and lock.__exit__())
            try:
                self.assertEqual(in_child(child), "(True, True, False)")
            finally:
                os.close(begin)
        os.close(began)

    def test_only_one_with_block_gets_a_lock_or_a_lease(self):
        client = self.client(self.fake)
        for held in client.lock("k", ttl=LONG), client.lease(LONG):
            with held, ThreadPoolExecutor() as pool:
                self.assertRaisesRegex(RuntimeError, "has been used", pool.submit(held.__enter__).result)
            self.assertRaisesRegex(RuntimeError, "has been used", held.__enter__)
        released = client.lock("k", ttl=LONG)
        released.release()
        self.assertRaisesRegex(RuntimeError, "has been used", released.__enter__)

    def test_a_refusal_loses_the_lock_and_keeps_a_with_block_from_running(self):
        for code in LEASE_RENEW, GET:
            self.answers = {GET: lambda _: SILENCE, code: lambda _: distrikv.Forbidden.code}
            lock, told = self.client(self.fake).lock("k", ttl=5), threading.Event()
            lock.on_lost(told.set)
            self.assertTrue(told.wait(60))
            self.assertIsInstance(lock.loss, distrikv.Forbidden)
            self.assertRaises(distrikv.Forbidden, lock.__enter__)

    def test_a_lock_is_lost_although_nobody_asked_before_the_next_renewal(self):  # L3
        state = lease_state.LeaseState("5-1-1-2000", 2, lease_state.now() - 1.3)
        state.key = b"k"

        async def renew():
            async with distrikv.AsyncClient(self.fake.endpoint, 20) as client:
                client._background.start(state.renew)
                await until(state.alive)
        asyncio.run(renew())
        self.assertIn("not renewed in time", str(state.loss()))

    def test_closing_the_client_is_reported_as_a_loss_and_a_release_is_not(self):
        client, told = self.client(self.fake), collections.defaultdict(threading.Event)
        with client.lock("released", ttl=LONG) as lock:
            lock.on_lost(told["released"].set)
        lock = client.lock("kept", ttl=LONG)
        lock.on_lost(told["kept"].set)
        client.close()
        self.assertEqual((told["kept"].wait(60), told["released"].is_set(), lock.held()), (True, False, False))

    def test_a_client_and_its_thread_follow_each_other_to_new_nodes(self):
        def replace_node(version, notice):
            old, self.fake = self.fake, self.node(self.serve)
            old.topology = self.fake.topology = one_shard(self.fake, version)
            old.script = lambda operations, request_id: [msgpack.packb([1, 0, request_id, [distrikv.Unavailable.code, "gone"]])]
            notice()
            old.topology = one_shard(old)  # it knows nothing of the new node

        def await_renewal():
            before = len(self.seen[LEASE_RENEW])
            asyncio.run(until(lambda: len(self.seen[LEASE_RENEW]) > before))
        client = self.client(self.fake)
        with client.lease(2):
            await_renewal()
        replace_node(2, lambda: client.put("k", "v"))
        lease = client.lease(2)
        await_renewal()
        replace_node(3, await_renewal)
        lease.revoke()

    def test_a_client_in_a_reference_cycle_is_collected(self):
        def child():
            client = distrikv.Client(self.fake.endpoint, 20)
            client.put("k", "v")
            client.cycle = client
            del client
            return gc.collect() > 0
        self.assertEqual(in_child(child), "True")

    def test_the_thread_ends_with_its_client(self):
        before = set(threading.enumerate())
        for end in distrikv.Client.close, lambda client: client._cluster.network.close():
            client = distrikv.Client(self.fake.endpoint, 20)
            client.lease(LONG)
            end(client)
            del client
            gc.collect()
            self.assertEqual(set(threading.enumerate()), before)

    def test_the_thread_exists_only_while_a_lease_is_held(self):
        client, before = self.client(self.fake), set(threading.enumerate())
        for _ in range(2):
            with client.lease(2):
                client.lock("k", ttl=LONG).release()
                renewals = len(self.seen[LEASE_RENEW])
                asyncio.run(until(lambda: len(self.seen[LEASE_RENEW]) > renewals))
            self.assertEqual(set(threading.enumerate()) - before, set())

    def test_bad_arguments_raise_before_anything_is_sent(self):
        client = self.client(self.fake)
        for error, call in ((ValueError, lambda: client.put("k", "v", ttl=5, lease="id")), (TypeError, lambda: client.touch("k")),
                            (TypeError, lambda: client.put("k", "v", lease=5)), (TypeError, lambda: client.wait("k", 5)),
                            (ValueError, lambda: client.lock("k", timeout=-1)), (TypeError, lambda: client.lease(None))):
            self.assertRaises(error, call)
        self.assertEqual(self.fake.requests, 0)


class LostBlockTest(LeaseNodeTest, unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.answers[REMOVE] = lambda _: distrikv.ConditionFailed.code

    @staticmethod
    def end_trust(lock: distrikv.Lock) -> None:
        lock._holding.state.shared.renewed_at -= LONG

    async def test_a_loss_that_only_the_release_finds_is_raised(self) -> None:
        with self.assertRaises(distrikv.LockLost) as caught, self.client(self.fake).lock("k", ttl=LONG) as lock:
            self.assertTrue(lock.held())
        self.assertIsInstance(caught.exception.__cause__, distrikv.ConditionFailed)
        async with distrikv.AsyncClient(self.fake.endpoint, 20) as client:
            with self.assertRaises(distrikv.LockLost):
                async with client.lock("k", ttl=LONG):
                    pass

    def test_a_release_that_fails_for_a_reason_after_the_block_is_no_loss(self) -> None:
        client = self.client(self.fake)
        with client.lock("k", ttl=LONG) as lock:
            lock._holding.state.open_updates.add("cancelled, but stored")
        with client.lock("k", ttl=LONG) as lock:
            self.answers[REMOVE] = lambda _: self.end_trust(lock) or distrikv.ConditionFailed.code

    async def test_the_blocks_own_exception_goes_first(self) -> None:
        with self.assertRaises(KeyError), self.client(self.fake).locking("k", ttl=LONG):
            raise KeyError
        async with distrikv.AsyncClient(self.fake.endpoint, 20) as client:
            with self.assertRaises(KeyError):
                async with client.lock("k", ttl=LONG):
                    raise KeyError

    def test_a_loss_that_the_block_has_seen_is_not_raised(self) -> None:
        client, told = self.client(self.fake), threading.Event()
        for sees in (lambda lock: not lock.held(), lambda lock: lock.loss, lambda lock: not lock.release(),
                     lambda lock: lock.on_lost(told.set) or told.wait(60),
                     lambda lock: self.assertRaises(distrikv.LeaseEnded, lock.update, "v") is None):
            with client.lock("k", ttl=LONG) as lock:
                self.end_trust(lock)
                self.assertTrue(sees(lock))

    def test_a_late_renewal_is_raised_unless_the_release_finds_the_key_unchanged(self) -> None:
        client = self.client(self.fake)
        self.answers[REMOVE] = lambda nth: distrikv.DiskFull.code if nth else OK
        with client.lock("k", ttl=LONG) as lock:
            self.end_trust(lock)
        with client.lock("k", ttl=LONG):  # a failed release alone is no loss
            pass
        with self.assertRaisesRegex(distrikv.LockLost, "not renewed in time"), client.lock("k", ttl=LONG) as lock:
            self.end_trust(lock)


class AsyncLeaseTest(LeaseNodeTest, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.kv = await self.enterAsyncContext(distrikv.AsyncClient(self.fake.endpoint, 20))

    async def test_a_cancelled_waiter_withdraws_and_revokes_even_if_cancelled_again(self):  # K2
        self.answers[PUT] = lambda _: SILENCE
        waiter = asyncio.create_task(self.kv.lock("k"))
        await until(lambda: self.seen[PUT])
        while waiter.cancel():
            await asyncio.sleep(0)
        await self.kv.close()
        self.assertTrue(self.seen[PUT][-1].wait.withdraws)
        self.assertEqual((len(self.seen[LEASE_REVOKE]), len(asyncio.all_tasks())), (1, 1))

    async def test_only_one_with_block_gets_a_lock(self):
        async with self.kv.lock("k", ttl=LONG) as lock:
            with self.assertRaisesRegex(RuntimeError, "has been used"):
                await lock.__aenter__()
            self.assertTrue(lock.held())

    async def test_waits_do_not_delay_other_calls(self):
        waits = [asyncio.create_task(self.kv.wait("k")) for _ in range(1100)]
        await until(lambda: len(self.seen[GET]) >= len(waits))
        async with self.kv.lease(LONG) as lease:
            self.assertEqual(await self.kv.put("k", "v", lease=lease), (1, 7))
        self.assertFalse(any(wait.done() for wait in waits))
        await self.kv.close()
        self.assertEqual({type(error) for error in await asyncio.gather(*waits, return_exceptions=True)}, {distrikv.Unavailable})


class OwnershipTest(LeaseNodeTest, unittest.IsolatedAsyncioTestCase):
    async def test_a_dropped_lock_or_lease_stays_held_with_one_warning(self) -> None:
        client, other = self.client(self.fake), await self.enterAsyncContext(distrikv.AsyncClient(self.fake.endpoint, 20))
        with self.assertLogs("distrikv", "WARNING") as logs, client.lock("kept", ttl=2), client.leasing(2):
            async with contextlib.AsyncExitStack() as stack:
                states = [stack.enter_context(one)._holding.state for one in (client.lock("k", ttl=2), client.lease(2))]
                states += [(await stack.enter_async_context(one))._holding.state for one in (other.locking("k", ttl=2), other.lease(2))]
                stack.pop_all()
            gc.collect()
            self.assertFalse(any(state.is_released for state in states))
            later = lease_state.now() + 0.5  # two renewals
            await until(lambda: all(state.shared.renewed_at > later for state in states))
        self.assertEqual(["stays held" in line for line in logs.output], [True] * 4)

    async def test_a_dropped_scope_is_logged_and_reported_as_a_loss(self) -> None:
        client, early, late = self.client(self.fake), threading.Event(), threading.Event()
        with self.assertLogs("distrikv", "WARNING") as logs:
            with client.locking("released", ttl=LONG), contextlib.ExitStack() as stack:
                stack.enter_context(client.locking("popped", ttl=LONG)).on_lost(early.set)
                stack.pop_all()
            lock, lease = client.locking("k", ttl=LONG).__enter__(), client.leasing(LONG).__enter__()
            lock.on_lost(late.set)
            await until(lambda: early.is_set() and late.is_set() and len(logs.output) >= 3)
        self.assertEqual(["use lock() or lease()" in line for line in (*logs.output, str(lock.loss))], [True] * 4)
        self.assertEqual({record.threadName for record in logs.records}, {"distrikv-leases"})
        self.assertEqual((lock.held(), lease.alive()), (False, False))

    def test_a_dropped_client_warns_if_it_held_a_lock(self) -> None:
        with self.assertLogs("distrikv", "WARNING") as logs:
            distrikv.Client(self.fake.endpoint, 20).lock("released", ttl=LONG).release()
            distrikv.Client(self.fake.endpoint, 20).lock("held", ttl=LONG)
            gc.collect()
        self.assertEqual(["a client was garbage-collected" in line for line in logs.output], [True])

    async def test_pickling_fails_with_advice_and_copying_works(self) -> None:
        client = copy.copy(self.client(self.fake))
        async with copy.deepcopy(distrikv.AsyncClient(self.fake.endpoint, 20)) as other:
            for one in client, client.get, client.lock("k", ttl=LONG), other, await other.lease(LONG):
                self.assertRaisesRegex(TypeError, "create a client in each process", pickle.dumps, one)


class FirstAnswerTest(FakeNodeTest, unittest.IsolatedAsyncioTestCase):
    WAITS = ("wait", "wait_prefix", "lock")

    def setUp(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.nobody = f"127.0.0.1:{silent.getsockname()[1]}"

    async def test_the_callers_timeout_ends_waits_and_locks(self):
        async with distrikv.AsyncClient(self.nobody, 0.05) as client:
            for name in self.WAITS:
                self.assertRaises(distrikv.Unavailable, getattr(self.client(self.nobody, timeout=0.05), name), "k")
                with self.assertRaises(distrikv.Unavailable):
                    await asyncio.wait_for(getattr(client, name)("k"), 60)

    async def test_without_a_timeout_they_go_on_and_say_so_once(self):
        self.enterContext(mock.patch.object(distrikv.rpc.cluster, "_DEFAULT_TIMEOUT", 0.05))
        for name in self.WAITS:
            async with distrikv.AsyncClient(self.nobody) as client:
                attempts = self.enterContext(mock.patch.object(client._cluster, "waits_on", wraps=client._cluster.waits_on))
                with self.assertLogs("distrikv", "WARNING") as logs:
                    waiter = asyncio.create_task(getattr(client, name)("k"))
                    await until(lambda: attempts.call_count > 2)
                self.assertEqual(["waiting for the cluster" in line for line in logs.output], [True])
                self.assertTrue(waiter.cancel())
