"""`distrikv restore`, and that a rebuilt cluster uses no version twice."""

import concurrent.futures
import datetime
import json
import os
import shutil
import subprocess
import threading
import time
import unittest.mock
from typing import Any
from urllib.parse import quote

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

ONE_NODE = {"s1": ["a"]}
MARKER = ".distrikv-restore"
FIRST_RAISED = 1_577_836_800_000_000


def lines_of(records: dict[str, str]) -> str:
    return "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items())


class RebuildTest(SystemTest):
    def client(self, cluster: Cluster) -> distrikv.Client:
        return self.enterContext(distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S, credentials=cluster.credentials))

    def first_news(self, cluster: Cluster, token: str) -> dict[str, str]:
        return next(event for event in self.watch(cluster, token) if event["event"] != "open")

    def rebuild(self, cluster: Cluster) -> None:
        cluster.kill(*cluster.first_nodes)
        for node in cluster.first_nodes:
            cluster.wipe(node)
        cluster.init(*cluster.first_nodes)
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)


class Import(RebuildTest):
    def test_a_wiped_cluster_repeats_no_version(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        young_token = next(self.watch(cluster))["id"]
        written = cluster.http("a", "PUT", "/v1/kv/k", b"old", {"X-Session": "new"})
        token, session = next(self.watch(cluster))["id"], written.headers["X-Session"]
        exported = self.succeeds(cluster.cli("export"))
        self.rebuild(cluster)
        imported = cluster.cli("import", text=exported)
        self.assertEqual((self.succeeds(imported), imported.stderr), ("imported 1 records\n", ""))

        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"stale", {"If-Match": written.headers["ETag"]}).status, 412)
        read = cluster.http("a", "GET", "/v1/kv/k?read=replica", headers={"X-Session": session})
        self.assertEqual((read.status, read.body), (200, b"old"))
        for old in (token, young_token, f"9:{FIRST_RAISED}-5"):
            gap = self.first_news(cluster, old)
            self.assertEqual((gap["event"], json.loads(gap["data"])["reason"]), ("gap", "diverged"), old)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"new", {"If-Match": read.headers["ETag"]}).status, 200)
        self.assertEqual(self.first_news(cluster, gap["id"])["event"], "put")

        version = cluster.http("a", "GET", "/v1/topology").json()["version"]
        self.assertTrue(FIRST_RAISED < version < 2**53)
        self.assertIn(f"distrikv_topology_version {version}\n", cluster.http("a", "GET", "/metrics").body.decode())
        self.succeeds(cluster.cli("import", text=exported))
        self.assertEqual(cluster.http("a", "GET", "/v1/topology").json()["version"], version)
        cluster.join("b", "a")  # its id is derived from the version
        cluster.wait_ready("b")

    def test_a_cluster_with_keys_keeps_its_epochs_unless_told(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        client = self.client(cluster)
        epoch = client.put("first", "1")[0]
        self.succeeds(cluster.cli("import", text=lines_of({"k": "1"})))
        self.assertEqual(client.put("k", "2")[0], epoch)
        self.succeeds(cluster.cli("import", "--new-versions", text=lines_of({"k": "1"})))
        self.assertGreater(client.put("k", "2")[0], epoch)

    def test_parallel_imports_do_not_interrupt_each_other(self) -> None:
        cluster = self.cluster()
        imports = []
        for name in "wxyz":
            file = cluster.folder / name
            file.write_text(lines_of({f"{name}{i}": "v" for i in range(2000)}))
            imports.append(self.enterContext(subprocess.Popen(cluster.command("import", str(file)))))
        self.assertEqual([process.wait() for process in imports], [0] * 4)
        self.assertEqual(self.client(cluster).count(), 8000)

    def test_it_needs_no_admin(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"], secure=True)
        login = cluster.folder / "app.json"
        self.succeeds(cluster.cli("user", "add", "app", "--write-all", f"--out={login}"))
        imported = cluster.cli("import", text=lines_of({"k": "1"}), credentials=login)
        self.succeeds(imported)
        self.assertIn("needs the role admin", imported.stderr)


class Restore(RebuildTest):
    def fill(self, cluster: Cluster, records: dict[str, str]) -> None:
        self.client(cluster).put_many(records)

    def contents(self, cluster: Cluster) -> dict[str, str]:
        return {item.key.decode(): item.value.decode() for item in self.client(cluster).scan()}

    def back_up(self, cluster: Cluster) -> str:
        folder = str(cluster.folder / "backup")
        self.succeeds(cluster.cli("backup", folder))
        return folder

    def restored(self, cluster: Cluster, *arguments: str, **options: Any) -> Any:
        return json.loads(self.succeeds(cluster.cli("restore", "--json", *arguments, **options)))

    def refused(self, cluster: Cluster, code: int, *arguments: str, **options: Any) -> str:
        done = cluster.cli("restore", *arguments, **options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def test_returns_to_the_second_before_everything_was_deleted(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        folder = str(cluster.folder / "backup")
        records = {f"k{i}": "early" for i in range(200)}
        self.fill(cluster, records)
        follower = self.enterContext(subprocess.Popen(cluster.command("backup", folder, "--follow", "--json"), stdout=subprocess.PIPE))
        self.addCleanup(follower.kill)

        follower.stdout.readline()
        records |= {f"k{i}": "late" for i in range(100, 300)}
        self.fill(cluster, records)
        del records["k0"]
        client = self.client(cluster)
        client.delete("k0")
        written_ms = time.time() * 1000
        # A point may be from slightly before its time, but not from before the previous point.
        later_points = 0
        while later_points < 2:
            client.put("tick", "")  # an idle cluster gets few points
            later_points += json.loads(follower.stdout.readline())["point"]["time_ms"] > written_ms
        before = datetime.datetime.now().astimezone()
        self.succeeds(cluster.cli("del-all", "--everything"))
        follower.terminate()
        self.assertEqual(follower.wait(), 0)

        self.assertEqual(self.restored(cluster, folder)["restored"], 0, "the newest point has the mistake")
        self.restored(cluster, folder, "--at", before.isoformat())
        self.assertEqual(self.contents(cluster), records | {"tick": ""})

    def test_transactions_that_are_under_way_at_the_cut_are_whole_or_absent(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"], "s3": ["a"]}, ["a"])
        stop = threading.Event()

        def count_up(group: int, client: distrikv.Client) -> None:
            while not stop.is_set():
                client.execute_atomically([distrikv.increment(f"n/{group}/{number}") for number in range(6)])

        self.fill(cluster, {f"n/{group}/{number}": "0" for group in range(12) for number in range(6)})
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            writers = [pool.submit(count_up, group, self.client(cluster)) for group in range(12)]
            try:
                eventually(lambda: "0" not in self.contents(cluster).values(), "all writers run")
                folder, *_ = [self.back_up(cluster) for _ in range(4)]
            finally:
                stop.set()
        self.assertEqual([writer.result() for writer in writers], [None] * 12)
        for point in range(1, 5):
            self.succeeds(cluster.cli("del-all", "--everything"))
            self.restored(cluster, folder, "--point", str(point), *(["--prefix", "n/", "--yes"] if point % 2 else []))
            counters = self.contents(cluster)
            self.assertEqual(counters, {f"n/{group}/{number}": counters[f"n/{group}/0"] for group in range(12) for number in range(6)})

    def test_a_resumed_restore_applies_decided_intents(self) -> None:  # B10
        source = self.cluster({"s1": ["a", "b"], "s2": ["a", "c"]}, ["a"])
        client = self.client(source)
        candidates = [f"{{{number}}}" for number in range(20)]
        tags = {source.http("a", "GET", f"/v1/kv/{quote(tag)}").headers["X-Shard"]: tag for tag in candidates}
        home, keys = tags["s1"], [f"{tags['s2']}{number:03}" for number in range(900)]
        self.fill(source, dict.fromkeys([home, *keys], "old"))
        records = dict.fromkeys([home, *keys[100:]], "new" * 400)
        batch = json.dumps({"atomic": True, "operations": [
            *({"op": "put", "key": key, "value": value} for key, value in records.items()),
            *({"op": "delete", "key": key} for key in keys[:100])]})

        def is_decided_and_not_applied() -> bool:
            """The home loses its replica after it has decided, and then withholds the commit."""
            source.thaw("b")
            source.wait_healthy()
            source.freeze("b")
            source.http("a", "POST", "/v1/batch", batch.encode())
            return client.get(home) == records[home].encode()

        source.wait_healthy()
        self.succeeds(source.cli("min-in-sync", "2"))
        eventually(is_decided_and_not_applied, "the transaction is decided")
        folder = self.back_up(source)
        self.assertEqual(client.get(keys[0], from_replica=True), b"old", "the backup has only the intent")
        self.assertEqual(self.succeeds(source.cli("get", keys[100], "--from", folder)), records[keys[100]])

        target = self.cluster(ONE_NODE, ["a"])
        restored = self.client(target)
        with subprocess.Popen(target.command("restore", folder, "--max-rate", "100KiB")) as process:
            try:
                eventually(lambda: max(json.loads(restored.get(MARKER) or "{}").get("done", []), default=0) > 1, "it is amid the intent")
            finally:
                process.kill()
        self.assertLess(restored.count(tags["s2"]), 800)
        self.assertGreater(self.restored(target, folder)["resumed_after"], 1)
        self.assertEqual(self.contents(target), records)

    def test_leases_are_dropped_and_their_keys_stay_temporary(self) -> None:
        source, target = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"]), self.cluster(ONE_NODE, ["a"])
        lease = source.http("a", "POST", "/v1/leases?ttl=1h").body.decode()

        def attach(*keys: str) -> None:
            for key in keys:
                self.assertEqual(source.http("a", "PUT", f"/v1/kv/{key}?lease={lease}", b"v").status, 201)

        def temporary_keys(cluster: Cluster) -> dict[str, bool]:
            return {item.key.decode(): 3_000_000 < (item.ttl_ms or 0) <= 3_600_000 for item in self.client(cluster).scan()}

        attach("base/1", "base/2", "detached")
        self.back_up(source)
        attach("log/1", "log/2")
        self.client(source).put("detached", "v")
        folder = self.back_up(source)
        expected = {"base/1": True, "base/2": True, "detached": False, "log/1": True, "log/2": True}
        self.restored(target, folder)
        self.assertEqual(temporary_keys(target), expected)
        self.assertEqual(target.http("a", "POST", f"/v1/leases/{lease}").status, 410)
        self.assertNotIn("X-Lease", target.http("a", "GET", "/v1/kv/base/1").headers)

    def test_fills_another_shape_and_repeats_no_version(self) -> None:
        source = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        records = {f"k{i}": str(i) * (i % 50) for i in range(1500)} | {"large": "x" * 300_000}
        self.fill(source, records)
        self.succeeds(source.cli("set", "page", "<p>", "--ttl", "1h", "--content-type", "text/html"))
        self.back_up(source)
        self.succeeds(source.cli("set", "style", "p{}", "--content-type", "text/css"))
        folder = self.back_up(source)
        token = next(self.watch(source))["id"]
        etag = source.http("a", "GET", "/v1/kv/k1").headers["ETag"]
        last_fence = self.client(source).put("after", "the backup")
        source.kill("a")

        target = self.cluster()
        damaged = shutil.copytree(folder, source.folder / "damaged")
        base = max((damaged / "bases").iterdir())
        base.chmod(0o600)
        os.truncate(base, base.stat().st_size - 1)
        self.assertIn(base.name, self.refused(target, 1, str(damaged)))
        self.assertIn("--scratch", self.refused(target, 2, folder, "--scratch", str(source.folder / "missing")))
        self.assertEqual(self.contents(target), {})

        self.assertEqual(self.restored(target, folder)["restored"], len(records) + 2)
        self.assertEqual(self.contents(target), records | {"page": "<p>", "style": "p{}"})
        page, style = map(self.client(target).get_record, ("page", "style"))
        self.assertEqual((page.content_type, style.content_type), ("text/html", "text/css"))
        self.assertTrue(3_000_000 < page[2] <= 3_600_000 and not style[2], (page, style))
        self.assertEqual(target.http("a", "PUT", "/v1/kv/k1", b"stale", {"If-Match": etag}).status, 412)
        self.assertGreater(min(item.version for item in self.client(target).scan()), last_fence)
        self.assertEqual(self.first_news(target, token)["event"], "gap")
        self.assertIn("not empty", self.refused(target, 2, folder))

    def test_resumes_after_a_kill_and_survives_a_crash(self) -> None:
        source = self.cluster(ONE_NODE, ["a"])
        records = {f"k{i:04}": "v" * 1000 for i in range(2500)}
        self.fill(source, records)
        folder = self.back_up(source)
        target = self.cluster()
        target.wait_healthy()
        client, scratch = self.client(target), target.folder / "scratch"
        scratch.mkdir()

        def start(rate: str) -> subprocess.Popen[bytes]:
            command = target.command("restore", folder, "--json", "--scratch", str(scratch), "--max-rate", rate)
            process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
            self.addCleanup(process.kill)
            return process

        first = start("100KiB")
        eventually(lambda: any(json.loads(client.get(MARKER) or '{"done": []}')["done"]), "some progress is saved")
        first.kill()
        first.wait()
        self.assertEqual(list(scratch.iterdir()), [])
        self.client(source).put("newer", "than the restore")
        self.back_up(source)
        newest = json.loads(self.succeeds(source.cli("backup", "list", folder, "--json")))["points"][-1]["time"]
        self.assertIn("incomplete restore", self.refused(target, 2, folder, "--at", newest))
        records["k2499"] = "a client's"
        client.put("k2499", records["k2499"])

        count = client.count()
        second = start("1MiB")
        eventually(lambda: client.count() > count, "the restore continues")
        target.kill("c")
        target.start("c")  # on a busy machine it may be the only copy in sync
        self.assertGreater(json.loads(second.stdout.read())["resumed_after"], 0)
        self.assertEqual(second.wait(), 0)
        self.assertEqual(self.contents(target), records)

    def test_an_incomplete_restore_is_never_taken_for_a_whole_one(self) -> None:
        source, target = self.cluster(ONE_NODE, ["a"]), self.cluster(ONE_NODE, ["a"])
        self.fill(source, {f"k{i:04}": "v" * 1000 for i in range(1500)})
        folder, client = self.back_up(source), self.client(target)
        process = self.enterContext(subprocess.Popen(target.command("restore", folder, "--max-rate", "400KiB"),
                                                     stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        marker = eventually(lambda: client.get(MARKER), "the restore has begun")
        client.delete(MARKER)
        self.assertIn("was deleted during the restore", process.stderr.read())
        self.assertEqual(process.wait(), 2)

        client.put(MARKER, marker)
        half = str(target.folder / "half")
        done = target.cli("backup", half)
        self.assertEqual((done.returncode, "will lack keys" in done.stderr), (1, True))
        for keys in "--everything", "--prefix=k":
            self.assertIn("incomplete_point", [one["code"] for one in self.restored(target, half, keys, "--dry-run")["warnings"]], keys)
        self.succeeds(target.cli("restore", folder, "--everything", "--yes"))
        self.assertIsNone(client.get(MARKER))

        self.succeeds(target.cli("del-all", "--everything"))
        self.assertIn("would be refused", self.succeeds(target.cli("restore", half, "--dry-run")))
        for options in [], ["--everything", "--yes"]:
            self.assertRegex(self.refused(target, 2, half, *options), "--allow-partial; nothing was written")
        self.assertEqual(client.count(), 0)
        self.assertEqual(self.restored(target, half, "--allow-partial")["restored"], 1500)

    def test_an_unfinished_restore_is_named_and_continues_only_with_its_own_point(self) -> None:
        source, target = self.cluster(ONE_NODE, ["a"]), self.cluster(ONE_NODE, ["a"])
        self.fill(source, {"k0000": "older"})
        folder, client = self.back_up(source), self.client(target)
        records = {f"k{i:04}": "v" * 1000 for i in range(400)}
        self.fill(source, records)
        self.back_up(source)
        other_folder = str(source.folder / "other")
        self.succeeds(source.cli("backup", other_folder))
        with subprocess.Popen(target.command("restore", folder, "--at", "0s ago", "--max-rate", "1KiB")) as process:
            try:
                marker = eventually(lambda: client.get(MARKER), "the restore has begun")
            finally:
                process.kill()
        self.assertRegex(self.succeeds(target.cli("status")), "! The restore of .* is unfinished.* --point 2")
        self.assertRegex(target.http(target.first_nodes[0], "GET", "/v1/cluster").json()["problems"][-1], "is unfinished.* --point 2")

        self.fill(source, {"k0000": "newer"})
        self.back_up(source)
        for arguments in ([folder], [folder, "--at", "0.001s ago"], [folder, "--point", "1"], [other_folder, "--at", "0s ago"],
                          [folder, "--everything", "--yes"], [folder, "--prefix", "k", "--yes"]):
            self.assertIn("--point 2", self.refused(target, 2, *arguments), arguments)
        for arguments in (["--at", "0s ago"], ["--point", "2"], ["--at", "0s ago", "--everything", "--yes"]):
            client.put(MARKER, marker)
            self.assertEqual(self.restored(target, folder, *arguments)["point"]["number"], 2)
            self.assertEqual(self.contents(target), records)
        self.assertNotIn("unfinished", self.succeeds(target.cli("status")))

    def test_a_resumed_restore_brings_back_keys_that_were_deleted_meanwhile(self) -> None:
        source, target = self.cluster(ONE_NODE, ["a"]), self.cluster(ONE_NODE, ["a"])
        records = {f"k{i:04}": "v" * 1000 for i in range(400)}
        self.fill(source, records)
        folder, client = self.back_up(source), self.client(target)
        with subprocess.Popen(target.command("restore", folder, "--max-rate", "1KiB")) as process:
            try:
                marker = eventually(lambda: client.get(MARKER), "the restore has begun")
            finally:
                process.kill()
        self.fill(target, dict(list(records.items())[:300]))
        client.put(MARKER, json.dumps({**json.loads(marker), "done": [300]}))
        changes = {"unrelated": "hides the delete from a count", "k0200": "a client's"}
        self.fill(target, changes)
        client.delete("k0007")
        result = self.restored(target, folder)
        self.assertEqual((result["restored"], result["resumed_after"]), (400, 300))
        self.assertEqual(self.contents(target), records | changes)

    def test_a_prefix_overwrites_nothing_unless_told(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        client = self.client(cluster)
        records = {"u/missing": "1", "u/changed": "2", "u/equal": "3", "u/typed": "4", "other": "5"}
        self.fill(cluster, records)
        folder = self.back_up(cluster)
        client.execute([distrikv.delete("u/missing"), distrikv.delete("other"), distrikv.put("u/changed", "new"),
                        distrikv.put("u/typed", "4", content_type="a/b"), distrikv.put("u/extra", "6")])
        damaged, untouched = self.contents(cluster), client.get_record("u/equal")

        self.assertRegex(self.refused(cluster, 2, folder, "--prefix", "u/"), r"(?s)missing: 1,.*differing: 2,.*equal: 1.*not confirmed")
        self.assertIn("needs --prefix", self.refused(cluster, 2, folder, "--overwrite"))
        preview = self.restored(cluster, folder, "--everything", "--overwrite", "--dry-run")
        self.assertEqual([preview[field] for field in ("missing", "differing", "equal", "restored")], [2, 2, 1, 0])
        self.assertEqual(self.contents(cluster), damaged)
        self.assertEqual(self.restored(cluster, folder, "--prefix", "u/", text="test\n")["restored"], 1)
        self.assertEqual(self.contents(cluster), damaged | {"u/missing": "1"})
        self.assertEqual(self.restored(cluster, folder, "--prefix", "u/", "--overwrite", "--yes")["restored"], 2)
        self.assertEqual(self.contents(cluster), damaged | {"u/missing": "1", "u/changed": "2"})
        self.assertIsNone(client.get_record("u/typed").content_type)
        self.assertEqual(client.get_record("u/equal"), untouched)
        self.assertEqual(client.put("other", "7")[0], untouched.version[0], "the backup's own cluster is not paused")
        self.check_times(cluster, folder)

    def check_times(self, cluster: Cluster, folder: str) -> None:
        """A time before the first point is quoted in UTC. Local time is Berlin's, and needs no tzdata."""
        self.enterContext(unittest.mock.patch.dict(os.environ, TZ="CET-1CEST,M3.5.0,M10.5.0/3"))
        for text, expected in {
            "2021-03-01T09:00:00Z": "09:00:00.000Z", "2021-03-01 14:30:00.25+05:30": "09:00:00.250Z",
            " 2021-03-01 10:00 ": "09:00:00.000Z", "2021-07-01t10:00:00": "08:00:00.000Z", "2021-03-01 9:00:01 UTC": "09:00:01.000Z",
            "2021-03-01 01:00:00 -0800": "09:00:00.000Z", "2021-03-02": "2021-03-01T23:00:00.000Z", "@1614589200": "09:00:00.000Z",
            "2021-07-01 14:30 CEST": "12:30:00.000Z", "Thu Jul  1 05:30:00 AM PDT 2021": "12:30:00.000Z",
            "1h30m ago": "at or before", "2 days ago": "at or before", "2021-02-29 10:00": "does not exist",
            "2021-03-28 02:30": "does not exist", "2021-10-31 02:30": "occurs twice", "2199-01-01": "in the future",
            "10m": "is not a time", "10 ago": "is not a time", "1 month ago": "is not a time", "01/03/2021": "is not a time",
        }.items():
            self.assertIn(expected, cluster.cli("restore", folder, "--at", text).stderr, text)

    def test_adds_users_and_keeps_the_admin(self) -> None:
        source = self.cluster(ONE_NODE, ["a"], secure=True)
        login = source.folder / "app.json"
        self.succeeds(source.cli("user", "add", "app", "--read", "app/", f"--out={login}"))
        self.fill(source, {"app/k": "1", "secret": "2"})
        folder = self.back_up(source)

        target = self.cluster(ONE_NODE, ["a"], secure=True)
        result = self.restored(target, folder)
        self.assertEqual((result["users_restored"], result["users_kept"]), (1, ["admin"]))
        token = {"Authorization": f"Bearer {json.loads(login.read_text())['token']}"}
        self.assertEqual([target.http("a", "GET", f"/v1/kv/{key}", headers=token).status for key in ("app/k", "secret")], [200, 403])
        self.assertEqual(self.contents(target), {"app/k": "1", "secret": "2"})

        self.assertIn("needs the role admin", self.refused(source, 2, folder, credentials=login))
        self.succeeds(source.cli("user", "remove", "app"))
        self.succeeds(source.cli("del-all", "--everything"))
        self.assertEqual(self.restored(source, folder)["users_restored"], 0, "a removed user stays removed")

        unprotected = self.cluster(ONE_NODE, ["a"]).cli("restore", folder)
        self.succeeds(unprotected)
        self.assertIn("users are not restored", unprotected.stderr)
