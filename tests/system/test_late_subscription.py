"""A replica is of use to its primary before its connection to the `events` port is up."""

import subprocess

from named_machines import isolate, system
from system_test import SystemTest

LOST_SYNS = "table ip firewall { chain in { type filter hook input priority 0; tcp dport 7002 tcp flags syn counter drop; }; }"


class LateSubscription(SystemTest):
    def test_a_restarted_replica_gets_writes_while_its_syns_are_lost(self):
        isolate()
        cluster = self.cluster({"s1": ["a", "b"]}, keepers=("a",))
        cluster.wait_for_successors("a")
        cluster.stop("b")
        self.wait_for_line(cluster, "a", "dropping it from the in-sync set")
        system("nft", LOST_SYNS)
        cluster.start("b")
        self.wait_for_line(cluster, "a", "replica b is in sync", count=2)
        for number in range(3):
            self.assertEqual(cluster.http("a", "PUT", f"/v1/kv/{number}", b"v").status, 201)
        self.assertRegex(subprocess.check_output(["nft", "list", "ruleset"], text=True), r"counter packets [1-9]")
        system("nft delete table ip firewall")
        cluster.wait_healthy()
        self.assert_logged_times(cluster, "a", "dropping it from the in-sync set", 1)
