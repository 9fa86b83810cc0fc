"""`status` and the metrics name a sick machine as one problem, even if no write notices it."""

import json

import sickness
from named_machines import system
from nodes import poll
from test_sick_machines import HEALTHY, SICK, ThreeMachines


class SickStatus(ThreeMachines):
    def expect_only_problem(self, words):
        def is_named():
            report.update(json.loads(self.nodes.cli("status", "--json", "--timeout=2", through=HEALTHY).stdout))
            return report.get("sick") == [SICK] and [words in problem for problem in report["problems"]] == [True]

        report = {}
        self.assertTrue(poll(is_named, 60, 0.5), report.get("problems"))

    def test_an_rpc_port_that_is_closed_to_the_other_nodes(self):
        self.start()
        peers = ", ".join(self.nodes.addresses[node] for node in HEALTHY)
        system(f"ip netns exec {SICK} nft", "table ip firewall { chain in { type filter hook input priority 0; "
                                            f"ip saddr {{ {peers} }} tcp dport 7001 drop; }}; }}")
        self.expect_only_problem("cannot connect to its rpc port")
        self.assertTrue(any(self.nodes.metric(node, "distrikv_node_sick") for node in HEALTHY))
        system(f"ip netns exec {SICK} nft delete table ip firewall")
        self.nodes.wait_healthy()

    def test_lost_large_packets(self):
        self.start()
        with sickness.lost_large_packets(SICK), self.writing():
            self.expect_shards(lambda shard: shard["primary"] != SICK, "healthy nodes lead all shards")
            self.expect_only_problem("MTU")

    def test_a_slow_disk_that_is_left_out(self):
        self.start()
        with self.disk.slow(0.3), self.writing():
            self.expect_shards(lambda shard: SICK not in {shard["primary"], *shard["in_sync"]}, "the node is left out")
            self.expect_only_problem("has a slow disk")
