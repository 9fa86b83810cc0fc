"""Zones keep copies apart, and min_in_sync keeps writes off a single disk."""

import json
import re
from typing import Any

from nodes import Cluster, eventually
from system_test import SystemTest


def zones(cluster: Cluster, node: str) -> dict[str, str]:
    return {entry["name"]: entry.get("zone", "") for entry in cluster.http(node, "GET", "/v1/topology").json()["nodes"]}


def status(cluster: Cluster) -> Any:
    return json.loads(cluster.cli("status", "--json").stdout)


def edit_file(cluster: Cluster, after: str, line: str) -> None:
    cluster.topology_file.write_text(cluster.topology_file.read_text().replace(f"{after}\n", f"{after}\n{line}\n"))


class Zones(SystemTest):
    def test_status_advice_separates_copies_and_keepers(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, start=False)
        for node in "ab":
            edit_file(cluster, f'name = "{node}"', 'zone = "west"')
        cluster.start("a", "b")
        cluster.start("c", source=["--topology", str(cluster.topology_file), "--zone", "east"])
        eventually(lambda: zones(cluster, "a")["c"] == "east", "c registers its zone")
        cluster.options = ["--zone", "north"]
        cluster.join("d", "a")
        cluster.wait_ready("d")
        cluster.wait_healthy()
        report = cluster.cli("status").stdout
        self.assertIn("Zone north: d.\nZone west: a and b.\n", report)
        eventually(lambda: re.search(r"\nd .* north\n", cluster.cli("topology", "show").stdout), "topology show has the zone")
        advice = re.findall(r"^Warning: .* run: (.*)", report, re.MULTILINE)
        self.assertEqual(len(advice), 2, report)
        for command in " && ".join(advice).split(" && "):
            self.succeeds(cluster.cli(*command.split()[1:]))
        eventually(lambda: status(cluster)["warnings"] == [], "status has no warning")

        self.assertRegex(self.succeeds(cluster.cli("shard", "add", "s2", "--dry-run")), "its nodes are [ab], d")
        self.assertIn("a-z, 0-9", cluster.cli("node", "zone", "d", "US_East").stderr)
        self.succeeds(cluster.cli("node", "zone", "d", "--none"))
        self.assertIn("d has no zone", status(cluster)["warnings"][0])
        eventually(lambda: cluster.http("d", "PUT", "/v1/nodes/d?zone=south").status == 200, "the zone is set")
        self.assertEqual(zones(cluster, "d")["d"], "south")

    def test_a_shard_with_too_few_copies_serves_only_reads(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"]}, start=False)
        edit_file(cluster, "[cluster]", "min_in_sync = 2")
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "k", "safe", "--timeout=60"))
        cluster.wait_healthy()
        eventually(lambda: '"min_in_sync": 2' in cluster.cli("topology", "show", "--json").stdout, "topology show has the minimum")
        lost = status(cluster)["shards"][0]["primary"]
        heir = "b" if lost == "a" else "a"
        cluster.kill(lost)
        eventually(lambda: b"ready, but writes are refused" in cluster.http(heir, "GET", "/readyz").body, f"{heir} leads")
        for target in "/v1/kv/k", "/v1/kv/k?ack=local":
            refused = cluster.http(heir, "PUT", target, b"unsafe")
            self.assertEqual(refused.status, 503)
            self.assertIn(b"shard s1 has 1 copy in sync, and min_in_sync is 2", refused.body)
        self.assertIn("min_in_sync is 2", cluster.cli("set", "k", "unsafe", "--timeout=2", through=[heir]).stderr)
        self.assertEqual(cluster.http(heir, "GET", "/v1/kv/k").body, b"safe")
        self.assertIn(b'distrikv_below_min_in_sync{shard="s1"} 1', cluster.http(heir, "GET", "/metrics").body)
        report = cluster.cli("status", "--timeout=2")
        self.assertEqual(report.returncode, 3)
        self.assertIn("run: distrikv min-in-sync 1", report.stdout)

        self.succeeds(cluster.cli("min-in-sync", "1", "--timeout=60"))
        self.succeeds(cluster.cli("set", "k", "alone", "--timeout=60"))
        cluster.start(lost)
        eventually(lambda: cluster.http(heir, "PUT", "/v1/min-in-sync?copies=2").status == 200, "the minimum is raised")
        self.assertEqual(status(cluster)["min_in_sync"], 2)
        self.succeeds(cluster.cli("set", "k", "safe again", "--timeout=60"))
