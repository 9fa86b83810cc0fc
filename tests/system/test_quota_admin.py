"""How an operator meets usage and quotas: the CLI, HTTP, status, metrics, backups and upgrades."""

import itertools
import json
import pathlib
import re
from typing import Any

from nodes import Cluster, Response, eventually
from system_test import SystemTest

ONE_NODE = {"s": ["a"]}
PATIENT = "--timeout=60"


class QuotaAdmin(SystemTest):
    nodes: Cluster

    def run_cli(self, *arguments: str, **options: Any) -> str:
        """Standard output and standard error of a command that must succeed."""
        done = self.nodes.cli(PATIENT, *arguments, **options)
        return self.succeeds(done) + done.stderr

    def refusal(self, *arguments: str, **options: Any) -> str:
        done = self.nodes.cli(PATIENT, *arguments, **options)
        self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
        return done.stderr

    def ask(self, method: str, target: str, body: bytes | None = None, **options: Any) -> Response:
        def settled() -> Response | None:
            reply = self.nodes.http("a", method, target, body, **options)
            return None if reply.status in (429, 503, 504) else reply
        return eventually(settled, f"an answer to {method} {target}")

    def await_output(self, pattern: str, *arguments: str) -> None:
        """Sizes are counted again after a failover, which a busy machine can cause at any time."""
        eventually(lambda: re.search(pattern, self.nodes.cli(PATIENT, *arguments).stdout), f"{arguments} prints {pattern}")

    def fill(self, sizes: dict[str, int]) -> None:
        self.run_cli("import", text="".join(json.dumps({"key": key, "value": "x" * size}) + "\n" for key, size in sizes.items()))

    def quotas(self) -> dict[str, tuple[int, bool]]:
        listed = json.loads(self.succeeds(self.nodes.cli(PATIENT, "quota", "list", "--json")))["quotas"]
        return {one["prefix"]: (one["max_bytes"], one["evicts"]) for one in listed}

    def test_usage_is_exact_or_fails(self) -> None:
        self.nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        self.fill({**{f"many/{number:04}/k": 9 for number in range(2500)}, "big/a": 60_000 - 5, "big/b:c": 40_000 - 7, "lone": 1})
        self.run_cli("quota", "set", "big/", "1MiB")
        self.run_cli("quota", "set", "many/00", "1G", "--evict")
        self.assertEqual([line.split() for line in self.run_cli("usage").splitlines()], [line.split() for line in (
            "SIZE KEYS SHARE NAME QUOTA", "97.7 KiB 2 66% big/ 9% of 1.0 MiB", "48.8 KiB 2500 33% many/ -", "5 bytes 1 0% lone -",
            "146.5 KiB 2503 100% (total) -", 'Quota on "many/00": 1.0 GiB, evicts.')])
        self.assertIn("includes 2498 more", self.run_cli("usage", "many/", "--limit=2"))
        whole = json.loads(self.run_cli("usage", "--json", "--depth=2", "--delimiter=/", "--delimiter=:", "--limit=4"))
        self.assertEqual(whole["entries"], [{"prefix": "big/", "keys": 2, "bytes": 100_000}, {"key": "big/a", "keys": 1, "bytes": 60_000},
                                            {"prefix": "many/", "keys": 2500, "bytes": 50_000}, {"prefix": "big/b:", "keys": 1, "bytes": 40_000}])

        target = "/v1/usage?depth=2&delimiter=/&delimiter=:&limit=4&max_keys=1"
        parts = [self.ask("GET", target).json()]
        while not parts[-1]["complete"]:
            parts.append(self.ask("GET", f"{target}&cursor={parts[-1]['cursor']}").json())
        self.assertGreater(len(parts), 1)
        largest = sorted((entry for part in parts for entry in part["entries"]), key=lambda entry: -entry["bytes"])[:4]
        self.assertEqual({**parts[-1], "entries": largest}, whole)
        for query in "depth=0", "depth=17", "limit=x", "delimiter=", "sort=name", "cursor=00", "max_keys=-1":
            self.assertEqual(self.ask("GET", f"/v1/usage?{query}").status, 400, query)

        self.nodes.kill("b")
        for command in ["usage"], ["quota", "set", "late/", "1G"]:
            done = self.nodes.cli(*command, "--timeout=1")
            self.assertEqual((done.returncode, done.stdout), (3, ""), done.stderr)
        self.assertEqual(self.nodes.http("a", "GET", "/v1/usage").status, 503)

    def test_a_quota_is_in_force_at_once_and_shows_in_status_and_metrics(self) -> None:
        self.nodes = self.cluster()
        self.fill({f"my app/{number}": 1016 for number in range(10)})
        self.assertIn("already use 10.0 KiB", self.run_cli("quota", "set", "my app/", "5k"))
        self.assertEqual({self.ask("PUT", f"/v1/kv/my%20app/new{number}?forward=true", b"x").status for number in range(12)}, {507})
        self.await_output(r"\nmy app/ +10.0 KiB +5.0 KiB +200% +10 +refuse +\d+ +0\n", "quota", "list")
        self.await_output(r"""Warning: the quota on "my app/" is full.* run: distrikv usage 'my app/'\n""", "status")
        eventually(lambda: b'distrikv_quota_used_bytes{prefix="my%20app/"} 10240\n' in self.ask("GET", "/metrics").body, "the metric is exact")
        self.assertGreaterEqual(sum(self.nodes.metric(node, "distrikv_quota_refused_writes_total") for node in "abc"), 12)
        self.run_cli("quota", "remove", "my app/")
        self.assertEqual({self.ask("PUT", f"/v1/kv/my%20app/new{number}?forward=true", b"x").status for number in range(12)} - {200, 204}, {201})

        for prefix, ttl in ("cache/", "1h"), ("state/", "forever"):
            self.run_cli("set", f"{prefix}a", "x" * 1000, f"--ttl={ttl}")
            self.assertIn("has a TTL is now disposable", self.run_cli("quota", "set", prefix, "1100B", "--evict"))
        self.await_output(r'(?s)\A(?!.*cache/).*the quota on "state/" is nearly full', "status")

    def test_a_change_that_evicts_keys_or_ends_eviction_says_so(self) -> None:
        self.nodes = self.cluster(ONE_NODE, ["a"])
        for number in range(4):
            self.run_cli("set", f"cache/{number}", "x" * 10_000, "--ttl=1h")
        self.assertNotIn("the keys used", self.run_cli("quota", "set", "cache/", "20G", "--evict"))
        self.assertNotIn("the keys used", self.run_cli("quota", "set", "cache/", "10G", "--evict"))
        self.assertIn("the keys used 39.1 KiB of 10.0 GiB before", self.run_cli("quota", "set", "cache/", "20K", "--evict"))
        self.assertIn(b"warning: the quota no longer evicts", self.ask("PUT", "/v1/quotas/cache/?size=1G").body)
        self.assertNotIn("warning", self.run_cli("quota", "set", "cache/", "2G"))

    def test_mistakes_are_refused_or_named(self) -> None:
        self.nodes = self.cluster(ONE_NODE, ["a"])
        for arguments, why in ((["a/", "10"], "needs a unit"), (["a/", "0"], "remove the quota"), (["10G", "a/"], "is not a size"),
                               (["", "1G"], "--everything"), (["a/", "1G", "--everything"], "must be ''"), (["a" * 481, "1G"], "480 bytes")):
            self.assertIn(why, self.refusal("quota", "set", *arguments))
        self.assertIn('no quota on "a/"', self.refusal("quota", "remove", "a/"))
        for method, target, status in (("PUT", "?size=1G", 400), ("PUT", "a/", 400), ("PUT", "a/?size=0", 400), ("DELETE", "a/", 404),
                                       ("PUT", "a/?size=1G&evict=", 400), ("PUT", "%FF%FFdkv%FF?size=1G", 400)):
            self.assertEqual(self.ask(method, f"/v1/quotas/{target}").status, status, target)
        self.assertEqual(self.run_cli("quota", "list"), "There are no quotas.\n")

        self.assertNotIn("warning", self.run_cli("quota", "set", "a/", "1G"))
        for arguments, why in ((["/a/", "1G"], "starts with a slash"), (["/v1/files/c/", "1G"], "not a URL"), (["ttl=7d/c/", "1G"], "not a URL"),
                               (["c/*", "1G"], "no wildcard"), (["c", "1G"], '"c-old/a"'), (["a/b/", "2G"], "cannot reach their 2.0 GiB"),
                               (["", "9G", "--everything", "--evict"], 'all keys also evicts keys under "a/"')):
            self.assertIn(why, self.run_cli("quota", "set", *arguments))

        self.assertEqual(self.ask("PUT", "/v1/quotas/%FF%00%22?size=2k").status, 200)
        self.assertEqual(self.ask("GET", "/v1/quotas").json()["quotas"][-1]["prefix_b64"], "/wAi")
        self.assertIn(r"""$'\xff\x00"' """, self.run_cli("quota", "list"))
        self.assertIn(b'distrikv_quota_limit_bytes{prefix="%FF%00%22"} 2048\n', self.ask("GET", "/metrics").body)
        self.assertEqual([self.ask("DELETE", f"/v1/quotas/{target}").status for target in ("%FF%00%22", "?all=true")], [200, 200])

    def test_users_see_their_own_usage_and_quotas_and_only_admins_change_quotas(self) -> None:
        self.nodes = self.cluster(ONE_NODE, ["a"], secure=True)
        app, monitor = (pathlib.Path(self.nodes.folder, name) for name in ("app.json", "eye.json"))
        self.run_cli("user", "add", "app", "--write=app/", f"--out={app}")
        self.run_cli("user", "add", "eye", "--role=monitor", f"--out={monitor}")
        self.fill({"app/k": 5, "secret/k": 5})
        self.run_cli("quota", "set", "app/", "1G")
        for other in ["secret/", "1G"], ["ap", "1G"], ["app/cache/", "1G"]:
            self.run_cli("quota", "set", *other)
        own = json.loads(self.run_cli("usage", "app/", "--json", credentials=app))
        self.assertEqual((own["bytes"], [quota["prefix"] for quota in own["quotas"]]), (10, ["ap", "app/", "app/cache/"]))
        self.assertEqual(self.ask("GET", "/v1/usage?prefix=app/", credentials=app).json(), own)
        for user, others in (app, {"ap": 10}), (monitor, {"ap": 10, "secret/": 13}):
            for listed in json.loads(self.run_cli("quota", "list", "--json", credentials=user)), self.ask("GET", "/v1/quotas", credentials=user).json():
                self.assertEqual({quota["prefix"]: quota["bytes"] for quota in listed["quotas"]}, {"app/": 10, "app/cache/": 0, **others})
        self.refusal("status", credentials=app)
        for user in app, monitor:
            for command in ["usage"], ["quota", "set", "app/", "2G"], ["quota", "remove", "app/"]:
                self.refusal(*command, credentials=user)
        self.assertEqual(self.quotas()["app/"], (1 << 30, False))
        self.wait_for_line(self.nodes, "a", 'sent: quota set "app/" 1073741824')

    def test_a_restore_adds_the_quotas_after_the_keys(self) -> None:
        source = self.nodes = self.cluster(ONE_NODE, ["a"])
        self.fill({f"full/{number}": 1000 for number in range(5)})
        for arguments in ["full/", "1k"], ["cache/", "1M", "--evict"], ["own/", "1M"]:
            self.run_cli("quota", "set", *arguments)
        backup = str(source.folder / "backup")
        self.run_cli("backup", backup)

        self.nodes = self.cluster(ONE_NODE, ["a"])
        self.run_cli("quota", "set", "own/", "2M")
        self.assertIn("Restored 5 keys and 2 quotas", self.run_cli("restore", backup))
        self.assertEqual(self.quotas(), {"cache/": (1 << 20, True), "full/": (1024, False), "own/": (2 << 20, False)})

        self.nodes = source
        self.run_cli("quota", "remove", "full/")
        self.run_cli("del-all", "--everything")
        self.run_cli("restore", backup)
        self.assertNotIn("full/", self.quotas())

    def test_quotas_outlast_a_forced_promotion_with_a_rebuilt_register(self) -> None:
        self.nodes = self.cluster({"s": ["a", "b"]})
        self.nodes.wait_healthy()
        self.run_cli("quota", "set", "full/", "1B")
        self.nodes.kill("a", "c")
        eventually(lambda: self.nodes.metric("b", "distrikv_isolated"), "b misses the keepers")
        eventually(lambda: self.nodes.cli("promote", "s", "--to=b", "--force", "--give-up-missing", "--yes").returncode == 0, "b is promoted")
        numbers = itertools.count()
        eventually(lambda: self.nodes.http("b", "PUT", f"/v1/kv/full/{next(numbers)}", b"x").status == 507, "b refuses")
        self.assertEqual(self.quotas(), {"full/": (1, False)})
