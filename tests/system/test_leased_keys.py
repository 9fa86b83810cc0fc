"""Commands that copy data leave leased keys to their owners, and fencing tokens rise when a cluster is rebuilt."""

import json

from nodes import Cluster
from system_test import SystemTest

ONE_NODE = {"s1": ["a"]}


class LeasedKeys(SystemTest):
    def attach(self, cluster: Cluster, value: str, *keys: str) -> str:
        lease: str = self.succeeds(cluster.cli("lease", "create", "1h")).strip()
        for key in keys:
            self.succeeds(cluster.cli("set", key, value, "--lease", lease))
        return lease

    def states(self, cluster: Cluster, *keys: str) -> list[tuple[bytes, str | None] | None]:
        """The value and the lease of each key."""
        answers = [cluster.http("a", "GET", f"/v1/kv/{key}") for key in keys]
        return [(one.body, one.headers["X-Lease"]) if one.status == 200 else None for one in answers]

    def test_a_restore_neither_revives_nor_replaces_nor_detaches_a_leased_key(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        folder = str(cluster.folder / "backup")
        dead = self.attach(cluster, "dead", "k/leader", "k/released")
        self.succeeds(cluster.cli("import", text="key,value\nk/taken,plain\nk/plain,plain\n"))
        self.succeeds(cluster.cli("backup", folder))
        self.succeeds(cluster.cli("lease", "revoke", dead))
        self.succeeds(cluster.cli("del-all", "k/"))
        live = self.attach(cluster, "live", "k/leader", "k/taken")
        keys = "k/leader", "k/taken", "k/released", "k/plain"

        done = cluster.cli("restore", folder, "--prefix", "k/", "--overwrite", "--yes", "--json")
        result = json.loads(self.succeeds(done))
        self.assertEqual(self.states(cluster, *keys), [(b"live", live), (b"live", live), None, (b"plain", None)])
        self.assertEqual((result["leased"], result["restored"]), (3, 1))
        self.assertRegex(done.stderr, "skipped 3 keys that belong to a lease: .*k/released")

        self.succeeds(cluster.cli("del-all", "k/"))
        result = json.loads(self.succeeds(cluster.cli("restore", folder, "--json")))
        self.assertEqual(self.states(cluster, *keys), [None, (b"plain", None), None, (b"plain", None)])
        self.assertEqual((result["leased"], result["restored"]), (2, 2))

    def test_export_and_import_skip_leased_keys(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        lease = self.attach(cluster, "live", "leader")
        self.succeeds(cluster.cli("set", "temporary", "old", "--ttl", "1h"))
        exported = cluster.cli("export")
        self.assertEqual([json.loads(line)["key"] for line in self.succeeds(exported).splitlines()], ["temporary"])
        imported = cluster.cli("import", "--json", text="key,value\nleader,dead\ntemporary,new\nfresh,new\n")
        self.assertEqual(json.loads(self.succeeds(imported)), {"imported": 2, "leased": 1})
        self.assertEqual(self.states(cluster, "leader", "temporary", "fresh"), [(b"live", lease), (b"new", None), (b"new", None)])
        for done in exported, imported:
            self.assertIn("skipped 1 keys that belong to a lease: leader", done.stderr)

    def test_tokens_rise_in_a_cluster_that_replaces_one_with_nothing_but_locks(self) -> None:
        standby = self.cluster(ONE_NODE, ["a"])
        self.succeeds(standby.cli("import", "--new-versions"))  # raised, but earlier than the source
        source = self.cluster(ONE_NODE, ["a"])
        self.succeeds(source.cli("import", "--new-versions"))
        folder = str(source.folder / "backup")
        self.attach(source, "live", "leader")
        self.succeeds(source.cli("backup", folder))
        exported, old = self.succeeds(source.cli("export")), self.fencing_token(source)
        for target, command in ((standby, ["import"]), (None, ["import"]), (None, ["restore", folder]),
                                (None, ["restore", folder, "--everything", "--yes"])):
            with self.subTest(command=command, is_standby=target is not None):
                target = target or self.cluster(ONE_NODE, ["a"])
                self.succeeds(target.cli(*command, text=exported))
                self.assertGreater(self.fencing_token(target), old)
