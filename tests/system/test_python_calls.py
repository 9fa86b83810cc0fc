"""Calls of the Python client at real nodes."""

from datetime import timedelta

import distrikv
from nodes import PATIENCE_S
from system_test import RELEASES, SystemTest


class Conveniences(SystemTest):
    def test_exists_and_delete_many_work_with_old_and_new_nodes(self) -> None:
        for release in None, RELEASES[0]:
            nodes = self.cluster({"s1": ["a", "b"], "s2": ["b", "a"]}, ["a"], start=False)
            nodes.programs = self.release(release) if release else nodes.programs
            nodes.start("a", "b")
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
