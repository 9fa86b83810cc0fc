"""Each bulk command finishes over a slow link to the cluster, and its data crosses that link once."""

import json

from nodes import PATIENCE_S, Cluster, eventually, request
from slow_link_test import SlowLinkTest


class SlowClientLink(SlowLinkTest):
    def store(self, *keys: str) -> Cluster:
        cluster: Cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], start=False)
        self.link.start_nodes(cluster)
        for key in keys:
            self.put_nearby(key)
        return cluster

    def put_nearby(self, key: str) -> None:
        self.assertEqual(request(f"{self.link.direct_hosts['a']}:8080", "PUT", f"/v1/kv/{key}", self.value.encode()).status, 201)

    def test_set_and_get(self) -> None:
        cluster = self.store()
        with self.carries(2):
            self.succeeds(cluster.cli("set", "k", "-", text=self.value))
            self.assert_has_value(self.succeeds(cluster.cli("get", "k")))

    def test_batch(self) -> None:
        cluster = self.store("k")
        with self.carries():
            operations = [{"op": "get", "key": "k"}, *({"op": "put", "key": key, "value": "v"} for key in "abcd")]
            self.assert_has_value(self.succeeds(cluster.cli("batch", text=json.dumps({"operations": operations}))))

    def test_export_of_several_values(self) -> None:
        self.value = self.value[:self.VALUE_BYTES // 2]
        cluster = self.store("a", "b", "c?ttl=10m", "k")  # export must check whether a TTL is that of a lease
        with self.carries(2):
            self.assert_has_value(self.succeeds(cluster.cli("export", "--timeout", "2s")), 4)

    def test_scan(self) -> None:
        cluster = self.store("k")
        with self.carries():
            self.assert_has_value(self.succeeds(cluster.cli("scan", "--json")))

    def test_import(self) -> None:
        cluster = self.store()
        with self.carries():
            self.succeeds(cluster.cli("import", text=json.dumps({"key": "k", "value": self.value})))
        self.assert_has_value(self.succeeds(cluster.cli("get", "k")))

    def test_watch(self) -> None:
        cluster = self.store("k")
        with self.carries():
            self.assert_has_value(self.succeeds(cluster.cli("watch", "--initial", "--json", "--limit", "1")))

    def test_backup_and_restore(self) -> None:
        cluster = self.store("k")
        folder = str(cluster.folder / "backup")
        with self.carries():
            self.succeeds(cluster.cli("backup", folder, "--timeout", "5s"))
        self.succeeds(cluster.cli("del", "k"))
        with self.carries():
            self.succeeds(cluster.cli("restore", folder, "--timeout", "5s"))
        self.assert_has_value(self.succeeds(cluster.cli("get", "k")))

    def test_a_rollback_fetches_each_value_once_and_an_import_none(self) -> None:
        cluster = self.store()
        folder = str(cluster.folder / "backup")
        self.succeeds(cluster.cli("set", "k", "v"))
        self.succeeds(cluster.cli("backup", folder))
        for number in range(8):  # more than one reply holds
            self.put_nearby(f"k{number}")
        with self.carries(7):
            self.link.mbit_per_s = None
            self.succeeds(cluster.cli("import", text=json.dumps({"key": "k0", "value": "v"})))
            self.succeeds(cluster.cli("restore", folder, "--prefix", "k", "--exact", "--yes"))

    def test_followed_backup(self) -> None:
        cluster = self.store()
        folder = str(cluster.folder / "backup")
        backup = self.background(cluster, "backup", folder, "--follow")
        eventually(lambda: cluster.cli("export", "--from", folder).returncode == 0, "there is a point", interval_s=0.5)
        with self.carries():
            self.put_nearby("k")
            eventually(lambda: self.value in cluster.cli("export", "--from", folder).stdout, "a point has the value", interval_s=1)
        backup.terminate()
        self.assertEqual(backup.wait(PATIENCE_S), 0)

    def test_a_given_timeout_limits_the_whole_call(self) -> None:
        cluster = self.store("k")
        self.link.mbit_per_s = 0.5
        result = cluster.cli("get", "k", "--timeout", "2s")
        self.assertEqual((result.returncode, result.stdout), (3, ""))

    def test_a_transfer_that_stops_times_out(self) -> None:
        cluster = self.store("k")
        self.link.mbit_per_s = self.MBIT_PER_S
        get = self.background(cluster, "get", "k")
        eventually(lambda: self.link.from_nodes.bytes > 1 << 19, "the value is arriving")
        self.link.mbit_per_s = 1e-6
        self.assertEqual(get.wait(PATIENCE_S), 3)
