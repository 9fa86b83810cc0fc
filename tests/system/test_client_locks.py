"""The leases, locks and waits of the Python, asyncio and C++ clients, side by side on real nodes."""

import contextlib
import multiprocessing.pool
import signal
import subprocess
import sys
import time

import distrikv
from key_shards import shard_name
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually
from system_test import SystemTest

sys.path.append(str(ROOT / "tests/conformance"))
import doors  # noqa: E402

KINDS = (doors.Python, doors.Asyncio, lambda node: doors.Cpp(node, str(PROGRAMS / "conformance_driver")))
TTL = 8
HOLDER = """
import asyncio, sys, distrikv
node, kind = sys.argv[1:]

async def hold():
    async with distrikv.AsyncClient(node, 60) as client, client.lock(kind, ttl=3):
        await asyncio.to_thread(input, "held\\n")

if kind == "asyncio":
    asyncio.run(hold())
else:
    with distrikv.Client(node, 60) as client, getattr(client, kind)(kind, ttl=3):
        input("held\\n")
"""


class ClientLocksTest(SystemTest):
    def setUp(self):
        self.pool = self.enterContext(multiprocessing.pool.ThreadPool(4 * len(KINDS)))  # a failed test does not join it
        self.nodes = self.cluster()
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("b"), PATIENCE_S, exactly_once=True))

    def begin(self, call, *arguments):
        return self.pool.apply_async(call, arguments)

    def doors(self):
        return [self.enterContext(contextlib.closing(kind(self.nodes.rpc("b")))) for kind in KINDS]

    def keys_of_first_shard(self, count):
        topology = self.client.topology()
        keys = (b"key/%d" % number for number in range(1000))
        return [key for key in keys if shard_name(topology, key) == "s1"][:count]

    def await_waiters(self, count):
        eventually(lambda: self.nodes.metric(self.nodes.primary("s1"), "distrikv_waiting_requests") >= count, f"{count} waiting requests")

    def test_waiters_of_all_clients_get_the_lock_in_order_of_arrival(self):  # K3
        (key,) = self.keys_of_first_shard(1)

        def take_turn(door):
            lock = door.lock(key, b"", 600, PATIENCE_S)
            self.assertTrue(lock.release())
            return lock.token

        self.client.put(key, "first")
        turns = []
        for door in self.doors() + self.doors():
            turns.append(self.begin(take_turn, door))
            self.await_waiters(len(turns))
        time.sleep(2)  # each has been told to repeat
        self.client.delete(key)
        tokens = [turn.get(PATIENCE_S) for turn in turns]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_block_that_was_paused_until_another_had_its_lock_fails(self):
        holders = {}
        for kind in "lock", "locking", "asyncio":
            holder = holders[kind] = self.enterContext(subprocess.Popen(
                [sys.executable, "-B", "-c", HOLDER, self.nodes.rpc("b"), kind], env={"PYTHONPATH": str(ROOT / "gateway/python")},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
            self.addCleanup(holder.kill)
            self.assertEqual(holder.stdout.readline(), "held\n")
            holder.send_signal(signal.SIGSTOP)
        for kind, holder in holders.items():
            self.assertTrue(self.client.lock(kind, ttl=600, timeout=PATIENCE_S).release())
            holder.send_signal(signal.SIGCONT)
            self.assertRegex(holder.communicate("\n", PATIENCE_S)[1], r"LockLost: the lock .* was lost")

    def test_holders_and_waiters_survive_a_failover_and_a_migration(self):
        awaited, *keys = self.keys_of_first_shard(1 + len(KINDS))
        locks = [door.lock(key, b"", TTL) for door, key in zip(self.doors(), keys)]
        expiry_without_renewals = time.monotonic() + TTL
        successors = [self.begin(door.lock, key, b"", 600, 4 * PATIENCE_S) for door, key in zip(self.doors(), keys)]
        reads = [self.begin(door.wait, awaited, None, 4 * PATIENCE_S) for door in self.doors()]
        listings = [self.begin(door.wait_prefix, b"late/", None, 4 * PATIENCE_S) for door in self.doors()]
        self.await_waiters(3 * len(KINDS))  # each holder observes its key
        killed = self.nodes.kill_primary("s1")
        self.client.put(awaited + b"/probe", "v")
        self.nodes.start(killed)
        self.nodes.wait_healthy()
        self.succeeds(self.nodes.cli("shard", "remove", "s1", "--timeout", str(PATIENCE_S)))
        time.sleep(max(0, expiry_without_renewals - time.monotonic()))
        self.assertEqual([one.get(PATIENCE_S) for one in successors + reads + listings if one.ready()], [])

        self.client.put_many({awaited: "changed", "late/k": "new"})
        self.assertEqual({read.get(PATIENCE_S).value for read in reads}, {b"changed"})
        self.assertEqual({listing.get(PATIENCE_S).items[0].value for listing in listings}, {b"new"})
        for lock, successor in zip(locks, successors):
            self.assertTrue(lock.release())
            self.assertGreater(successor.get(PATIENCE_S).token, lock.token)
