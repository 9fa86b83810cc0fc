"""GET /v1/cluster, failovers over HTTP, and the dashboard's files. tests/clients/dashboard.py drives the page itself."""

import json
from concurrent.futures import ThreadPoolExecutor

from nodes import ROOT, eventually
from system_test import SystemTest


def report(cluster, node="a"):
    response = cluster.http(node, "GET", "/v1/cluster")
    return response.json() if response.status == 200 else {}


def usages(cluster):
    return [shard.get("usage") for shard in report(cluster).get("shards", [])]


class ClusterReport(SystemTest):
    def test_the_time_of_the_last_backup_survives_failovers_and_restarts(self):
        def backed_up_ms():
            return [usage and usage["backed_up_ms"] for usage in usages(cluster)]

        def reports_age(node):
            return b"\ndistrikv_backup_age_seconds{" in cluster.http(node, "GET", "/metrics").body

        cluster = self.cluster({"s": ["b", "c"]})
        cluster.wait_healthy()
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup"), "--timeout=60"))
        first = eventually(lambda: all(times := backed_up_ms()) and times, "the report has the backup")
        eventually(lambda: all(map(reports_age, "bc")), "the replica knows of it")
        old = cluster.kill_primary("s")
        [new] = set("bc") - {old}
        eventually(lambda: report(cluster).get("failovers") and backed_up_ms() == first, "the new primary knows the time")

        cluster.wipe(old)
        cluster.start(old)
        eventually(lambda: reports_age(old), "a new folder learns the time")
        eventually(lambda: any(cluster.data(new).glob("shard-s/**/backed-up")), "the time is saved")
        cluster.kill(old, new)
        cluster.start(new)
        eventually(lambda: reports_age(new), "a restarted node knows the time")
        cluster.start(old)
        eventually(lambda: backed_up_ms() == first, "the report has the same time")

    def test_usage_failovers_and_many_callers(self):
        cluster = self.cluster({"s": ["b", "c"]})
        for key in "xyz":
            eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"1234").status < 300, "it is stored")
        eventually(lambda: usages(cluster) == [{"keys": 3, "bytes": 15, "backed_up_ms": 0}], "the keys are counted")
        found = eventually(lambda: not (one := report(cluster)).get("problems", True) and one, "the cluster is healthy")
        self.assertGreaterEqual(sum(node["usage"]["writes"] for node in found["nodes"]), 3)
        schemas = cluster.http("a", "GET", "/v1/openapi.json").json()["components"]["schemas"]
        for name, value in (("ClusterReport", found), ("ShardReport", found["shards"][0]), ("NodeReport", found["nodes"][0])):
            self.assertLessEqual(set(value), set(schemas[name]["properties"]))

        for target in ("nothing", "s?to=a", "s?to="):
            self.assertEqual(cluster.http("a", "POST", f"/v1/failover/{target}").status, 400, target)
        old, new = found["shards"][0]["primary"], found["shards"][0]["replicas"][0]["node"]
        for what in ("the primary hands over", "a repeat succeeds too"):
            eventually(lambda: cluster.http("a", "POST", f"/v1/failover/s?to={new}").status == 200, what)
        eventually(lambda: (old, new) in [(one["from"], one["to"]) for one in report(cluster).get("failovers", [])], "it is listed")

        cluster.freeze(old)
        eventually(lambda: report(cluster).get("problems"), "the frozen node is noticed")
        with ThreadPoolExecutor(20) as callers:
            answers = list(callers.map(lambda _: cluster.http("a", "GET", "/v1/cluster"), range(100)))
        self.assertLessEqual({answer.status for answer in answers}, {200, 429, 503})
        times = sorted({answer.json()["time_ms"] for answer in answers if answer.status == 200})
        self.assertTrue(all(later - earlier >= 900 for earlier, later in zip(times, times[1:])), "callers share reports")
        eventually(lambda: report(cluster).get("problems") == json.loads(
            cluster.cli("status", "--json", "--timeout", "1", through=["a"]).stdout).get("problems", ()), "both have one diagnosis")

    def test_scrubs_and_damage_show_in_the_status_and_the_metrics(self):
        cluster = self.cluster({"s": ["a"]}, keepers="a", start=False)
        cluster.options = ["--scrub-interval", "1s", "--idle-after", "0.1"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.succeeds(cluster.cli("set", "k", "a value to damage"))
        eventually(lambda: cluster.metric("a", "distrikv_last_scrub_timestamp_seconds"), "a scrub has ended")
        self.assertRegex(self.succeeds(cluster.cli("status")), r"(?s)\d+ s ago.*All is well")
        self.assertEqual(cluster.http("a", "GET", "/v1/status").json()["disk"],
                         {"recent_repairs": 0, "failing": False, "scrub_interval_ms": 1000})

        cluster.damage_value("a", b"a value to damage")
        cluster.start("a")
        eventually(lambda: cluster.metric("a", "distrikv_copy_damaged"), "the scrub has found the damage")
        found = eventually(lambda: report(cluster), "there is a report")
        self.assertTrue(found["nodes"][0]["status"]["members"][0]["damage"])
        self.assertIn("on a run: distrikv salvage DATA_DIR --shard s (", cluster.cli("status").stdout)

    def test_every_file_of_the_page_is_embedded(self):
        cluster = self.cluster({"s": ["a"]}, keepers="a")
        page = ROOT / "gateway/server/ui/page"
        for path in filter(lambda path: path.is_file(), page.rglob("*")):
            self.assertEqual(cluster.http("a", "GET", f"/ui/{path.relative_to(page)}").body, path.read_bytes(), path)
        index = cluster.http("a", "GET", "/ui/")
        self.assertNotRegex(index.headers["Content-Security-Policy"], r"unsafe|http|\*")
        self.assertEqual(cluster.http("a", "GET", "/ui/", headers={"If-None-Match": index.headers["ETag"]}).status, 304)
        self.assertEqual(cluster.http("a", "GET", "/ui/../v1/status").status, 404)
