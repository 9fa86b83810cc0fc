"""The first start on a stored folder raises it to topology format 9, without a command and without a loss."""

import json
import time

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from redundancy import is_whole, newest_topology, placement
from released_data import (DATA, NODES, RAISING, RELOCATABLE, ReleasedDataTest, expected_records, in_own_network, records_of,
                           stored_format)

OLD_FORMATS = {"b7c07b5": 2, "670e94f": 2, "1bbb26c": 5, "2bd0112": 6, "04e6016": 7, "5e72d85": 8}
EARLY_KILLS_S = (0.02, 0.05, 0.1, 0.2, 0.4)  # after the start


def await_format_9(cluster: Cluster) -> None:
    eventually(lambda: all(stored_format(cluster, node) == 9 for node in cluster.running()), "the keepers store format 9")


class StoredData(ReleasedDataTest):
    def expect_upgraded(self, cluster: Cluster, commit: str) -> None:
        """The running nodes have all records and all features. Ends them."""
        nodes = cluster.running()
        cluster.wait_ready(*nodes)
        await_format_9(cluster)
        self.assertEqual(records_of(cluster, nodes[0]), expected_records(commit))
        with distrikv.Client(list(map(cluster.rpc, nodes)), timeout=PATIENCE_S) as client:
            keys = [f"new/{number}" for number in range(12)]
            client.execute_atomically([distrikv.put(key, "v") for key in keys])
            self.assertEqual([client.get(key) for key in keys], [b"v"] * len(keys))
        self.succeeds(cluster.cli("heal", "after", "20m", "--timeout=60"))
        eventually(lambda: "Healing starts after 20 min" in cluster.cli("heal").stdout, "healing is on")
        cluster.kill(*nodes)

    @in_own_network
    def test_the_data_of_every_release_gets_all_features(self) -> None:
        for commit in sorted(archive.parent.name for archive in DATA.glob("*/data.tar.xz")):
            cluster = self.unpacked(commit)
            self.assertEqual(stored_format(cluster, "node-1"), OLD_FORMATS.get(commit, 9), commit)
            cluster.start(*NODES)
            self.expect_upgraded(cluster, commit)

    @in_own_network
    def test_a_majority_raises_the_format_and_a_dead_node_catches_up(self) -> None:
        for commit, dead in zip(("b7c07b5", "2bd0112", "5e72d85"), NODES):
            cluster = self.unpacked(commit)
            alive = [node for node in NODES if node != dead]
            cluster.start(*alive)
            await_format_9(cluster)
            self.assertEqual(records_of(cluster, alive[0]), expected_records(commit))
            self.assertEqual(stored_format(cluster, dead), OLD_FORMATS[commit])
            cluster.start(dead)
            cluster.wait_healthy()
            self.succeeds(cluster.cli("verify", "--timeout=60"))
            self.expect_upgraded(cluster, commit)

    @in_own_network
    def test_a_kill_at_any_moment_of_the_first_start_loses_nothing(self) -> None:
        for commit, after_proposal_s in ("670e94f", 0.0), ("1bbb26c", 0.002), ("04e6016", 0.01), ("5e72d85", 0.05):
            cluster = self.unpacked(commit)
            for delay_s in EARLY_KILLS_S:
                cluster.start(*NODES)
                time.sleep(delay_s)
                cluster.kill(*NODES)
            self.kill_after_proposal(cluster, after_proposal_s)
            cluster.start(*NODES)
            self.expect_upgraded(cluster, commit)

    def kill_after_proposal(self, cluster: Cluster, delay_s: float) -> None:
        cluster.start(*NODES)
        eventually(lambda: any(RAISING in cluster.log(node) for node in NODES), "a node proposes format 9", interval_s=0.001)
        time.sleep(delay_s)
        cluster.kill(*NODES)

    def test_the_addresses_of_the_topology_file_still_apply(self) -> None:
        cluster = self.unpacked(RELOCATABLE)  # which has edited them once
        cluster.start(*NODES)
        cluster.wait_healthy()
        await_format_9(cluster)
        cluster.kill(*NODES)
        text = cluster.topology_file.read_text()
        for node in NODES:
            text = text.replace(f'"{cluster.hosts[node]}"', f'"{cluster.new_host(node)}"')
        cluster.topology_file.write_text(text)
        cluster.start(*NODES)
        cluster.wait_healthy()
        self.assertEqual([node["rpc"] for node in newest_topology(cluster)["nodes"]], list(map(cluster.rpc, NODES)))
        self.expect_upgraded(cluster, RELOCATABLE)


class StoredStates(ReleasedDataTest):
    """States that only an old program can make."""

    def statuses(self, cluster: Cluster, *keys: str) -> set[int]:
        return {cluster.http("a", "GET", f"/v1/kv/{key}").status for key in keys}

    @in_own_network
    def test_an_unfinished_transaction_keeps_its_lock_and_is_resolved(self) -> None:
        keys = "key5", "key0", "key4"
        cluster = self.unpacked("2bd0112", "unfinished")
        cluster.start("a", "c")
        eventually(lambda: cluster.metric("a", "distrikv_locked_keys") == 1, "a has the lock")
        cluster.start("b")  # the transaction's home
        cluster.wait_healthy()
        self.assertEqual(self.statuses(cluster, *keys), {404})
        with distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S) as client:
            client.execute_atomically([distrikv.put(key, "2") for key in keys])

    @in_own_network
    def test_a_lease_keeps_its_keys_until_it_is_revoked(self) -> None:
        lease, keys = "6550-2-7320399983662858242-3600000", ("leased0", "leased5", "leased4")
        cluster = self.unpacked("2bd0112", "unfinished")
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("lease", "renew", lease, "--timeout=60"))
        self.assertEqual(self.statuses(cluster, *keys), {200})
        self.succeeds(cluster.cli("lease", "revoke", lease, "--timeout=60"))
        eventually(lambda: self.statuses(cluster, *keys) == {404}, "the leased keys are deleted")

    @in_own_network
    def test_a_ttl_from_before_the_shard_clock_ends_when_it_was_due(self) -> None:
        due = 1_799_140_761 + 3650 * 86_400
        cluster = self.unpacked("b7c07b5", "ttl")
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.assertEqual(self.statuses(cluster, "short"), {404})
        left_ms = int(cluster.http("a", "GET", "/v1/kv/lock").headers["X-TTL-Ms"])
        self.assertAlmostEqual(time.time() + left_ms / 1000, due, delta=PATIENCE_S)

    @in_own_network
    def test_a_stand_in_serves_until_its_original_returns(self) -> None:
        cluster = self.unpacked("5e72d85", "stand-in")
        cluster.start(*"abd")
        await_format_9(cluster)
        eventually(lambda: is_whole(cluster), "the stand-in is in sync")
        self.assertEqual(newest_topology(cluster)["shards"][0]["stand_ins"], [{"node": "d", "for": "c"}])
        cluster.start("c")
        eventually(lambda: placement(newest_topology(cluster))["s1"] == set("abc"), "the stand-in is removed")
        cluster.wait_healthy()
        self.assertEqual(len(records_of(cluster)), 20)

    @in_own_network
    def test_a_former_primary_sets_aside_what_a_forced_promotion_has_cut(self) -> None:
        for first in "ac", "abc":
            cluster = self.unpacked("2bd0112", "promoted")
            cluster.start(*first)
            cluster.wait_ready("a")
            cluster.start(*set("b") - set(first))
            cluster.wait_for_successors("a")
            files = list(cluster.data("b").glob("set-aside/*"))
            lines = "".join(self.succeeds(cluster.cli("export-set-aside", str(file))) for file in files).splitlines()
            self.assertLessEqual({f"lost/{number}" for number in range(3)}, {json.loads(line)["key"] for line in lines}, first)
            self.assertEqual(self.succeeds(cluster.cli("scan")), "later\tv\nshared\tv\n")
            cluster.kill(*"abc")
