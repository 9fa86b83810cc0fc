"""Primaries stay spread over the nodes."""

import json

from nodes import Cluster, eventually
from system_test import RING, SystemTest

THREE_COPIES = {"s1": ["a", "b", "c"], "s2": ["b", "c", "a"], "s3": ["c", "a", "b"]}


def primaries(cluster: Cluster) -> str:
    """One letter for each shard: its primary, or - while it has none."""
    shards = json.loads(cluster.cli("status", "--json").stdout)["shards"]
    return "".join(shard["primary"] if shard["served"] else "-" for shard in shards)


class Spread(SystemTest):
    def restart(self, cluster: Cluster, node: str) -> None:
        self.assertEqual(cluster.stop(node), 0)
        cluster.start(node)
        cluster.wait_ready(node)

    def test_a_rolling_restart_leaves_the_primaries_where_the_operator_had_them(self) -> None:
        cluster = self.cluster(THREE_COPIES)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("failover", "s1", "--to", "b"))
        cluster.wait_healthy()
        for node in "abc":
            self.restart(cluster, node)
        eventually(lambda: primaries(cluster) == "bbc", "every shard has returned")

    def test_status_advises_no_rebalance_while_a_primary_is_due_to_return(self) -> None:
        cluster = self.cluster(THREE_COPIES)
        cluster.wait_healthy()
        cluster.kill("a")
        eventually(lambda: primaries(cluster)[0] in "bc", "s1 has failed over")
        cluster.start("a")

        def announcement() -> str:
            text = cluster.cli("status").stdout
            return text if "will move to a" in text and "All is well" in text else ""
        self.assertNotIn("rebalance", eventually(announcement, "healing announces the return"))

    def test_status_notes_an_uneven_spread_and_rebalance_corrects_it(self) -> None:
        cluster = self.cluster(RING)
        cluster.wait_healthy()
        self.assertNotIn("unevenly", cluster.cli("status").stdout)
        # Neither shard of b has a replica on the idle node c, so only a chain of two handovers helps.
        self.succeeds(cluster.cli("shard", "add-copy", "s2", "a"))
        self.succeeds(cluster.cli("failover", "s3", "--to", "a"))
        self.succeeds(cluster.cli("failover", "s1", "--to", "b"))
        self.succeeds(cluster.cli("shard", "remove-copy", "s2", "c"))
        cluster.wait_healthy()
        plan = "s1 from b to a and s3 from a to c"
        self.assertIn(f"The primaries are spread unevenly. To hand over {plan}, run: distrikv rebalance\nAll is well",
                      self.succeeds(cluster.cli("status")))
        moves = [{"shard": "s1", "from": "b", "to": "a"}, {"shard": "s3", "from": "a", "to": "c"}]
        eventually(lambda: cluster.http("a", "GET", "/v1/cluster").json()["primary_moves"] == moves, "the report has the plan")

        self.assertEqual(self.succeeds(cluster.cli("rebalance", "--dry-run")), f"nothing was changed; first step: hand over {plan}\n")
        self.succeeds(cluster.cli("rebalance", "--resume"))
        self.assertEqual(primaries(cluster), "bba")
        self.assertIn("done", self.succeeds(cluster.cli("rebalance")))
        self.assertEqual(primaries(cluster), "abc")
        cluster.wait_healthy()
        self.assertNotIn("unevenly", cluster.cli("status").stdout)
