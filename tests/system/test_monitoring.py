"""The log, the gauge and a real Prometheus's alerts agree with `status`, and are silent during routine work."""

import json
import math
import re
import shutil
import subprocess
import time

from nodes import PATIENCE_S, Cluster, eventually, poll
from prometheus import JOB, SHIPPED, USER, Prometheus
from system_test import RELEASES, SystemTest
from test_full_disk import MIB, THREE_NODES, SmallDiskTest


def findings(cluster: Cluster) -> dict[str, dict]:
    return {one["code"]: one for one in json.loads(cluster.cli("status", "--json").stdout)["findings"]}


class FirstDay(SystemTest):
    def test_the_dashboard_has_data_and_a_rotated_token_is_one_alert(self) -> None:
        cluster = self.cluster(THREE_NODES, secure=True)
        prometheus = Prometheus(self, cluster)
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        jobs = json.dumps({"atomic": True, "operations": [{"op": "add_job", "queue": "mail", "value": ""}] * 2500}).encode()
        self.assertEqual([cluster.http("a", "POST", "/v1/batch", jobs).status for _ in range(4)], [200] * 4)  # a capped count
        self.assertEqual(cluster.http("a", "PUT", "/v1/paused/empty").status, 204)
        dashboard = json.loads((SHIPPED / "grafana-dashboard.json").read_text())
        queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 20)

        def has_data(query: str) -> bool:
            self.succeeds(cluster.cli("set", f"key-{time.monotonic_ns()}", "value"))
            series = prometheus.query(query.replace("$job", JOB).replace("$__rate_interval", "1m"))
            return any(math.isfinite(value) for _, value in series)

        for query in queries:
            eventually(lambda query=query: has_data(query), f"{query} has data")
        [clusters] = (one["query"] for one in dashboard["templating"]["list"] if one["name"] == "job")
        metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", clusters).groups()
        self.assertEqual({labels[label] for labels, _ in prometheus.query(metric)}, {JOB})
        prometheus.wait_for()

        self.succeeds(cluster.cli("user", "rotate", USER, "--out", str(cluster.folder / "other.json")))
        prometheus.wait_for("DistrikvNoNodeScraped")
        prometheus.renew_token()
        prometheus.wait_for()


class MissingMetrics(SystemTest):
    def wait_for_tiles(self, prometheus: Prometheus, expected: dict[str, float | None]) -> None:
        """None stands for a tile without a value, which must then say so."""
        panels = {panel["title"]: panel for panel in json.loads((SHIPPED / "grafana-dashboard.json").read_text())["panels"]}

        def shown() -> dict[str, float | None]:
            queries = {title: panels[title]["targets"][0]["expr"].replace("$job", JOB) for title in expected}
            return {title: next((value for _, value in prometheus.query(query)), None) for title, query in queries.items()}

        poll(lambda: shown() == expected, PATIENCE_S, interval_s=0.2)
        self.assertEqual(shown(), expected)
        for title in expected:
            self.assertIn('"Unknown"', json.dumps(panels[title]["fieldConfig"]["defaults"]["mappings"]))

    def test_a_shard_whose_copies_are_all_down_counts_and_a_removed_one_does_not(self) -> None:
        cluster = self.cluster({"s1": "abc", "s2": "d"}, "abc", secure=True)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup")))
        prometheus = Prometheus(self, cluster, speedup=100)
        cluster.kill("d")
        self.wait_for_tiles(prometheus, {"Shards without a primary": 1, "Failures tolerated": 0, "Oldest backup": None})
        prometheus.wait_for("DistrikvNoPrimary", "DistrikvNodeDown")

        cluster.start("d")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("shard", "remove", "s2", "--timeout=60"))
        self.succeeds(cluster.cli("node", "remove", "d", "--timeout=60"))
        cluster.kill("d")
        self.wait_for_tiles(prometheus, {"Nodes down": 1, "Shards without a primary": 0, "Failures tolerated": 1, "Critical alerts": 0})
        prometheus.wait_for("DistrikvNodeDown")  # it waits longer than DistrikvNoPrimary

        cluster.kill(*"abc")
        self.wait_for_tiles(prometheus, dict.fromkeys(["Shards without a primary", "Failures tolerated", "Fullest disk", "Oldest backup"]))


class RoutineWork(SystemTest):
    def test_a_rolling_restart_logs_no_warning(self) -> None:
        cluster = self.cluster(THREE_NODES)
        cluster.wait_healthy()
        for _ in range(4):  # on a busy machine a node may stall, which is rightly a warning
            known = {node: len(cluster.log(node)) for node in cluster.first_nodes}
            for node in cluster.first_nodes:
                self.assertEqual(cluster.stop(node), 0)
                cluster.start(node)
                cluster.wait_ready(node)
                cluster.wait_healthy()
            logs = "".join(cluster.log(node)[start:] for node, start in known.items())
            if not (warnings := re.findall(r"(?m)^\S+ (?:warning|error) .*", logs)):
                break
        self.assertEqual(warnings, [])
        self.assertIn("stepping down", logs)

    def test_opening_the_dashboard_is_no_refusal(self) -> None:
        cluster = self.cluster({"s": "a"}, "a", secure=True)
        for target, status in ("/ui/", 200), ("/v1/whoami", 401):
            self.assertEqual(cluster.http("a", "GET", target, headers={"Authorization": None}).status, status)
        self.assertEqual(cluster.metric("a", "distrikv_access_refusals_total"), 0)
        self.assertEqual(cluster.http("a", "GET", "/v1/whoami", headers={"Authorization": "Bearer wrong"}).status, 401)
        self.assert_logged_times(cluster, "a", "audit: refused", 1)


class OlderRelease(SystemTest):
    def test_either_cli_gives_the_problems_of_either_node_their_codes(self) -> None:
        cluster = self.cluster({"s": "ab"}, "a", start=False)
        new, old = cluster.programs, self.release(RELEASES[-1])
        for cluster.programs, node in (old, "a"), (new, "b"):
            cluster.start(node)
        cluster.wait_healthy()
        for node in "ab":
            (cluster.data(node) / "set-aside").mkdir()
            (cluster.data(node) / "set-aside/s-1.writes").touch()
            (cluster.data(node) / "kept-s-1").mkdir()
        expected = {(code, node) for code in ("writes_set_aside", "old_files_kept") for node in "ab"}

        def reported() -> set[tuple[str, str]]:
            return {(one["code"], one["subject"].get("node")) for one in json.loads(cluster.cli("status", "--json").stdout)["findings"]}

        for cluster.programs in old, new:
            eventually(lambda: reported() >= expected, f"the CLI in {cluster.programs} reports them")
        self.assert_logged_times(cluster, "b", "warning writes_set_aside began", 1)


class Outages(SystemTest):
    def test_more_shards_than_the_memory_allows_are_a_warning_until_one_leaves(self) -> None:
        cluster = self.cluster({f"s{number}": "a" for number in range(4)}, "a", start=False)
        cluster.options = ["--memory=64MiB"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.succeeds(cluster.cli("shard", "add", "fifth", "a", "--timeout=60"))
        self.wait_for_line(cluster, "a", "warning memory_too_small began")
        self.assertEqual(findings(cluster)["memory_too_small"]["severity"], "warning")
        self.succeeds(cluster.cli("shard", "remove", "fifth", "--timeout=60"))
        self.wait_for_line(cluster, "a", "info memory_too_small ended")

    def test_the_node_that_is_left_logs_the_start_and_the_end(self) -> None:
        cluster = self.cluster({"s": "ab"}, "abc")
        cluster.wait_healthy()
        primary = cluster.primary("s")
        [left] = set("ab") - {primary}
        cluster.kill("c", primary)
        for code in "shard_unavailable", "no_keeper_majority":
            self.wait_for_line(cluster, left, f"error {code} began")
            self.assertIn(f'distrikv_condition{{code="{code}"}} 1', cluster.http(left, "GET", "/metrics").body.decode())
        cluster.start("c", primary)
        for code in "shard_unavailable", "no_keeper_majority":
            self.assert_logged_times(cluster, left, f"info {code} ended", 1)

    def test_a_followed_backup_that_has_stopped_is_a_warning_until_the_next_backup(self) -> None:
        cluster = self.cluster({"s": "a"}, "a")
        folder, saved = str(cluster.folder / "backup"), cluster.data("a") / "shard-s/backed-up"
        with subprocess.Popen(cluster.command("backup", folder, "--follow"), stdout=subprocess.DEVNULL) as follower:
            try:
                eventually(lambda: "followed" in saved.read_text(), "the node knows that the backup is followed")
            finally:
                follower.kill()
        self.assertNotIn("backup_stalled", findings(cluster))
        cluster.stop("a")
        saved.write_text(re.sub(r"\d+", lambda unix_ms: str(int(unix_ms[0]) - 200_000), saved.read_text()))  # time passes
        cluster.start("a")
        self.wait_for_line(cluster, "a", "warning backup_stalled began for shard s")
        self.assertEqual(findings(cluster)["backup_stalled"]["severity"], "warning")
        self.succeeds(cluster.cli("backup", folder))
        self.assertNotIn("backup_stalled", findings(cluster))
        self.wait_for_line(cluster, "a", "backup_stalled ended")


class FullDisks(SmallDiskTest):
    def test_a_warning_comes_first_and_then_one_critical_alert(self) -> None:
        cluster = self.cluster(THREE_NODES, secure=True, start=False)
        fillers = [cluster.data(node).with_name("filler") for node in cluster.first_nodes]
        for filler in fillers:
            self.mount(filler.parent, "tmpfs", 128 * MIB)
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        prometheus = Prometheus(self, cluster, speedup=100)

        def leave_free(size: int) -> None:
            for filler in fillers:
                with filler.open("ab") as file:
                    file.write(bytes(shutil.disk_usage(filler.parent).free - size))

        leave_free(11 * MIB)
        prometheus.wait_for(*["DistrikvDiskAlmostFull"] * 3)
        self.assertEqual(findings(cluster)["disk_almost_full"]["severity"], "warning")
        self.assertIn("All is well", self.succeeds(cluster.cli("status")))
        leave_free(4 * MIB)
        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/key", b"value").status == 507, "writes are refused")
        prometheus.wait_for("DistrikvDiskFull")
        self.assertEqual(findings(cluster)["disk_full"]["severity"], "critical")
        primaries = {cluster.primary(shard) for shard in THREE_NODES}
        for node in primaries:
            self.wait_for_line(cluster, node, "warning disk_almost_full began")
            self.wait_for_line(cluster, node, "error disk_full began")
        for filler in fillers:
            filler.unlink()
        for node in primaries:
            self.wait_for_line(cluster, node, "info disk_full ended")
        prometheus.wait_for()
        cluster.wait_healthy()
