"""Calls of the Python client at real nodes."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from unittest import mock

import distrikv
from distrikv.http import watch_requests
from key_shards import shard_name
from nodes import PATIENCE_S, eventually
from system_test import SystemTest


class Conveniences(SystemTest):
    def test_exists_and_delete_many(self) -> None:
        nodes = self.cluster({"s1": ["a", "b"], "s2": ["b", "a"]}, ["a"])
        client, session = self.enterContext(distrikv.Client(nodes.rpc("a"), PATIENCE_S)), distrikv.Session()
        keys = [f"k{number}" for number in range(1100)]
        client.put_many(dict.fromkeys(keys, ""), session=session)
        for from_replica in [False] + [True] * 8:
            self.assertEqual([client.exists(key, from_replica, session=session) for key in ("k1", "none")], [True, False])
        self.assertRaises(distrikv.BadRequest, client.exists, "")
        self.assertRaises(TypeError, client.delete_many, "k1")
        self.assertRaises(distrikv.BadRequest, client.delete_many, [*keys, ""])
        self.assertEqual(client.delete_many(iter([*keys[1:], "k1", "none"])), len(keys) - 1)
        self.assertEqual((client.delete_many([]), client.count()), (0, 1))

    def test_every_duration_may_be_a_timedelta(self) -> None:
        hour, moment = timedelta(hours=1), timedelta(milliseconds=10)
        nodes = self.cluster({"s1": ["a"]}, ["a"])
        client = self.enterContext(distrikv.Client(nodes.rpc("a"), timedelta(seconds=PATIENCE_S)))
        client.put("put", "v", ttl=hour)
        client.put_many({"many": "v", "touched": "v"}, ttl=2 * hour)
        client.touch("touched", 3 * hour)
        client.increment("counter", ttl=4 * hour)
        client.transact(lambda txn: txn.put("txn", "v", ttl=5 * hour), timeout=hour)
        self.assertEqual([round(item.ttl_ms / 3_600_000) for item in client.scan()], [4, 2, 1, 3, 5])
        self.assertRaises(ValueError, client.put, "k", "v", ttl=timedelta())
        self.assertEqual((client.wait("none", timeout=moment), client.wait_prefix("none", timeout=moment).items), (None, []))
        with client.lease(hour), client.lock("lock", ttl=hour):
            self.assertRaises(distrikv.LockTimeout, client.lock, "lock", timeout=moment)
        nodes.kill("a")
        self.assertRaises(distrikv.Unavailable, next, client.watch(reconnect_timeout=moment))


class UnreachableNodes(SystemTest):
    def test_the_error_behind_a_tunnel_names_the_address_and_the_way_out(self) -> None:
        nodes = self.cluster({"s1": ["a"]}, ["a"], start=False)
        tunnel = f"{nodes.network}100"
        nodes.options = ["--listen", tunnel]
        nodes.start("a")
        client = self.enterContext(distrikv.Client(f"{tunnel}:7001", 0.5))
        self.wait_for_line(nodes, "a", "ready")
        client._network.run(client._cluster.fetch_topology(time.monotonic() + PATIENCE_S))
        for call in lambda: client.put("k", "v"), client.count, lambda: next(client.watch(reconnect_timeout=0)):
            self.assertRaisesRegex(distrikv.Unavailable, rf"answered at {tunnel}.*\({nodes.rpc('a')}\).*tunnel.*HTTP", call)

    def test_a_watch_that_never_gives_up_warns_and_continues(self) -> None:
        nodes = self.cluster({"s1": ["a"]}, ["a"])
        client = self.enterContext(distrikv.Client(nodes.rpc("a"), PATIENCE_S))
        pool = self.enterContext(ThreadPoolExecutor())
        events = self.enterContext(client.watch(reconnect_timeout=None))
        self.assertEqual(next(events).kind, "open")
        nodes.kill("a")
        with mock.patch.object(sys.modules["distrikv.watch"], "RECONNECT_TIMEOUT", 0), self.assertLogs("distrikv") as logs:
            event = pool.submit(next, events)
            eventually(lambda: logs.output, "a warning")
            nodes.start("a")
            self.assertEqual(event.result(PATIENCE_S).kind, "open")
        self.assertIn("the watch cannot reach any node", logs.output[0])

    def test_a_dead_shard_holds_up_only_its_own_idempotent_writes(self) -> None:
        nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        client, reader = (self.enterContext(distrikv.Client(nodes.rpc("a"), PATIENCE_S)) for _ in range(2))
        topology, keys = client.topology(), [b"k%d" % number for number in range(30)]
        healthy = [key for key in keys if shard_name(topology, key) == "s1"]
        batch = [*map(distrikv.increment, keys), distrikv.get(healthy[0])]
        client.get_many(keys)
        for total, fail, recover in (b"1", nodes.freeze, nodes.thaw), (b"2", nodes.kill, nodes.start):
            fail("b")
            pending = client.submit(batch, once=total)
            eventually(lambda: not pending.done() and set(reader.get_many(healthy)) == {total}, "the healthy shard has its writes")
            recover("b")
            self.assertEqual({result.value for result in pending.result()}, {total})
            self.assertEqual({result.code for result in client.execute(batch[::-1], once=total)[1:]}, {distrikv.Reused.code})
            self.assertEqual(set(reader.get_many(keys)), {total})
        nodes.freeze("b")
        client._cluster.timeout = 2
        self.assertEqual([result.code for result in client.execute(batch[:-1], once="3")],
                         [0 if key in healthy else distrikv.Unavailable.code for key in keys])

    def test_later_calls_do_not_overtake_writes_that_wait_for_their_guards(self) -> None:
        nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        client = self.enterContext(distrikv.Client(nodes.rpc("a"), PATIENCE_S))
        topology = client.topology()
        keys = {shard_name(topology, key): key for key in (b"k%d" % n for n in range(30))}
        batch = [distrikv.increment(keys["s2"]), distrikv.increment(keys["s1"])]
        for fail, recover in (nodes.freeze, nodes.thaw), (nodes.kill, nodes.start):
            client.delete_many(keys.values())
            fail("b")
            pending = [client.submit(batch, once=once and once + fail.__name__) for once in ("first", None, "third", None)]
            self.assertEqual(client.increment(keys["s1"]), 5)
            recover("b")
            self.assertEqual([one.value for one in client.execute(batch[::-1])], [b"6", b"5"])
            self.assertEqual([[int(result.value) for result in one.result()] for one in pending], [[n, n] for n in (1, 2, 3, 4)])
            self.assertEqual(client._network.guard_queue.lines, {})

    def test_a_frozen_node_stops_getting_the_requests_of_impatient_callers(self) -> None:
        nodes = self.cluster({"s1": ["a"]}, ["a"])
        client, codes = self.enterContext(distrikv.Client(nodes.rpc("a"), PATIENCE_S)), []
        client.put("n", "0")
        nodes.freeze("a")

        def is_held_back() -> bool:
            codes.extend(one.result()[0].code for one in [client.submit([distrikv.increment("n")]) for _ in range(20)])
            return set(codes[-20:]) == {distrikv.Unavailable.code}
        with mock.patch.object(client._cluster, "timeout", 0.02):
            eventually(is_held_back, "writes are no longer sent")
        nodes.thaw("a")
        self.assertLessEqual(client.increment("n", 0), codes.count(distrikv.UnknownOutcome.code))

    def test_a_silent_node_costs_one_timeout_and_is_used_again_once_it_answers(self) -> None:
        nodes = self.cluster({"s1": ["b", "a", "c"]}, ["b"])
        client = self.enterContext(distrikv.Client(nodes.rpc("b"), PATIENCE_S))
        nodes.wait_healthy()
        ready = self.enterContext(mock.patch.object(client._cluster, "ready", wraps=client._cluster.ready))

        def reads_at_a() -> int:
            ready.reset_mock()
            for _ in range(10):
                client.get("k", from_replica=True)
                client.count(from_replica=True)
            return ready.call_args_list.count(mock.call(nodes.rpc("a")))
        eventually(reads_at_a, "a gets reads")
        nodes.freeze("a")
        reads = 0
        with mock.patch.object(watch_requests, "get", wraps=watch_requests.get) as get:
            for _ in range(5):
                reads += reads_at_a()
                with client.watch() as events:
                    next(events)
                time.sleep(0.5)
        self.assertEqual((reads, [call.args[1] for call in get.call_args_list].count(f"{nodes.hosts['a']}:8080")), (1, 1))
        nodes.thaw("a")
        eventually(reads_at_a, "a gets reads again")
