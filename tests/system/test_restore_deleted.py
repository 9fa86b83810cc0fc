"""`restore --deleted`, and the command that `history --summary` prints for it."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import time
import unittest.mock

import distrikv
import test_restore_safety as safety
import wrong_cleanup
from confirmation import confirm_after
from nodes import PATIENCE_S, eventually


class WrongCleanup(wrong_cleanup.WrongCleanupTest):
    def test_every_key_returns_after_a_failover_and_a_migration(self):
        self.check_job_under_a_backup(job_s=3, calm_s=1, migration=("shard", "weigh", "s1", "3"))

    def test_every_key_returns_if_the_backup_ends_before_the_mistake(self):
        self.check_job_after_the_backup(job_s=0.4)


class Deleted(safety.RestoreTest):
    def point(self):
        self.backup = str(self.nodes.folder / "my backup")
        return json.loads(self.succeeds(self.nodes.cli("backup", self.backup, "--json")))["point"]

    def deleted(self, *options, **more):
        return self.restore("--prefix", "k/", "--point", "1", "--deleted", *options, **more)

    def delete_all(self):
        self.succeeds(self.nodes.cli("del-all", "--everything"))

    def advice(self, *selection):
        done = self.nodes.cli("history", "--from", self.backup, "--summary", "--json", *selection)
        commands = [one["command"] for one in json.loads(self.succeeds(done))["restores"]]
        self.assertEqual(re.findall("(?m)^  (.*)", done.stderr), commands)
        return commands

    def test_history_says_how_deleted_queues_return(self):
        self.start()
        self.client.put("k/key", "1")
        self.succeeds(self.nodes.cli("queue", "add", "k/mail", "job"))
        self.point()
        self.delete_all()
        self.point()
        plain, with_queues, *_ = self.advice("--prefix", "k/")
        self.assertEqual(with_queues.replace(" --with-queues", ""), plain)
        self.succeeds(self.nodes.cli(*shlex.split(with_queues)[1:], "--yes"))
        self.assertEqual(self.nodes.http("a", "GET", "/v1/queues/k/mail").json()["ready"], 1)

    def test_keys_return_with_their_last_values_and_types(self):
        self.start(secure=True)
        self.client.put_many({"k/old": "1", "k/changed": "1", "k/live": "1", "other": "1"})
        self.client.put("k/untyped", "1", content_type="a/b")
        self.point()
        self.client.put("k/changed", "2", content_type="c/d")
        self.client.put_many({"k/untyped": "2", "k/twice": "1", "k/empty": "", b"k/\xff": b"\0" * 200_000})
        self.client.delete("k/twice")
        self.client.execute_atomically([distrikv.put(f"k/{name}", "2") for name in ("twice", "x", "y", "z")])
        expected = self.contents() | {b"k/live": b"client"}
        del expected[b"other"]
        self.delete_all()
        end = self.point()
        self.client.put("k/live", "client")

        plain = self.restore("--prefix", "k/", "--point", "1", "--dry-run")
        self.assertEqual((plain["missing"], plain["warnings"], "until" in plain), (3, {}, False))
        self.assertEqual(len(re.findall("(?m)^Keys that were created after this point are not restored.*add --deleted$", plain["stderr"])), 1)
        preview = self.deleted("--dry-run")
        self.assertEqual((preview["missing"], preview["differing"], preview["until"], len(self.contents())), (9, 1, end, 1))
        self.assertRegex(preview["stderr"], "(?s)on purpose.*not one consistent moment")
        self.assertNotRegex(preview["stderr"], "--overwrite|--exact|not restored")
        self.assertEqual(self.deleted("--dry-run", "--after", "k/x", "--before", "k/z")["missing"], 1)
        self.assertEqual(sum(self.deleted("--dry-run", "--shard", shard)["missing"] for shard in ("s1", "s2")), 9)

        for grant, code in ("--read", 2), ("--write", 0):
            login = self.nodes.folder / f"user{code}.json"
            self.succeeds(self.nodes.cli("user", "add", login.stem, grant, "k/", f"--out={login}"))
            done = self.nodes.cli("restore", self.backup, "--prefix", "k/", "--point", "1", "--deleted", "--yes", credentials=login)
            self.assertEqual(done.returncode, code, done.stderr)
        self.assertTrue(self.contents() == expected)
        self.assertEqual([self.client.get_record(key).content_type for key in ("k/changed", "k/untyped")], ["c/d", None])
        self.assertEqual(self.restore("--everything", "--point", "1", "--deleted")["restored"], 1)
        self.assertTrue(self.contents() == expected | {b"other": b"1"})

    def test_the_window_starts_at_the_point_and_ends_at_until(self):
        self.start()
        points = []
        for number in range(1, 5):
            self.client.put_many({f"k/{number}": "", "k/last": str(number)})
            self.delete_all()
            points.append(self.point())
        times = [point["time"] for point in points]
        for options, end, missing in ((["--point", "1"], 3, 4), (["--at", times[1]], 3, 3), (["--point", "2", "--until", times[1]], 1, 0),
                                      (["--point", "1", "--until", str(points[1]["time_ms"] + 1)], 2, 3), (["--until", "now"], 3, 0)):
            result = self.restore("--prefix", "k/", "--deleted", "--dry-run", *options)
            self.assertEqual((result["until"], result["missing"], result["later_deletes"]), (points[end], missing, 2 * (3 - end)), options)
        self.assertIn("4 deletes after --until", self.deleted("--until", times[1])["stderr"])
        self.assertEqual(self.contents(), {b"k/2": b"", b"k/last": b"2"})

        for options, text in {("--deleted",): "needs --prefix", ("--prefix", "k/", "--until", "now"): "needs --deleted",
                              ("--prefix", "k/", "--deleted", "--exact"): "combined", ("--everything", "--deleted", "--overwrite"): "combined",
                              ("--prefix", "k/", "--deleted", "--until", times[0]): "--until is before",
                              ("--prefix", "k/", "--deleted", "--until", "soon"): "is not a time"}.items():
            done = self.attempt(*options)
            self.assertEqual((done.returncode, text in done.stderr), (2, True), done.stderr)

        self.delete_all()
        third = sorted(pathlib.Path(self.backup).glob("points/*/*"))[2]
        for damage in lambda: third.write_bytes(third.read_bytes()[:-1]), third.unlink:
            damage()
            done = self.attempt("--prefix", "k/", "--point", "1", "--deleted")
            self.assertRegex(done.stderr, f"{third.name}.*--until {times[1]}; nothing was written")
            self.assertEqual((done.returncode, self.contents()), (1, {}))
        result = self.deleted("--until", times[1])
        self.assertEqual((result["restored"], list(result["warnings"])), (2, ["later_points_unread"]))

    def test_expired_evicted_and_leased_keys_stay_gone(self):
        self.start()
        self.client.put_many(dict.fromkeys(["k/expired", "k/expired later", "k/expired last", "k/leased", "k/written again"], "old"))
        self.point()
        self.succeeds(self.nodes.cli("quota", "set", "k/cache/", "1MiB", "--evict"))
        cache = [f"k/cache/{number}" for number in range(15)]
        for key in cache:
            eventually(lambda key=key: self.nodes.http("a", "PUT", f"/v1/kv/{key}?ttl=1h", b"v" * 100_000).status < 300, "it is stored")
        eventually(lambda: self.client.count("k/cache/") <= 10, "keys are evicted")
        self.succeeds(self.nodes.cli("quota", "remove", "k/cache/"))
        self.client.put_many(dict.fromkeys(["k/expired", "k/written again"], "brief"), ttl=0.01)
        eventually(lambda: not {b"k/expired", b"k/written again"} & self.contents().keys(), "the keys expire")
        self.client.put("k/written again", "new")
        lease = self.nodes.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        self.succeeds(self.nodes.cli("set", "k/leased", "held", "--lease", lease))
        until = self.point()["time"]
        self.client.put("k/expired later", "brief", ttl=0.01)
        eventually(lambda: b"k/expired later" not in self.contents(), "the key expires")
        expected = self.contents()
        del expected[b"k/leased"], expected[b"k/expired last"]
        self.delete_all()
        self.client.put("k/expired last", "its expiry is in no point", ttl=1.5)
        deadline_s = self.point()["time_ms"] / 1000 + 1.5
        eventually(lambda: time.time() > deadline_s and not self.contents(), "the key expires")
        result = self.restore("--everything", "--point", "1", "--deleted", "--until", until)
        self.assertEqual((sorted(self.contents()), self.client.get("k/written again")), (sorted(expected), b"new"))
        self.assertEqual(list(result["warnings"]), ["leases_left_out"])

    def test_a_key_that_is_deleted_after_the_preview_stays_deleted(self):
        self.start()
        self.client.put_many({"k/lost": "1", "k/logout": "1"})
        self.point()
        self.client.delete("k/lost")
        command = self.nodes.command("restore", self.backup, "--prefix", "k/", "--deleted")
        self.succeeds(confirm_after(command, lambda: self.client.delete("k/logout")))
        self.assertEqual(self.contents(), {b"k/lost": b"1"})

    def test_each_ttl_runs_from_its_own_point(self):
        def in_hours(hours):
            return unittest.mock.patch.dict(os.environ, safety.AN_HOUR_LATER, FAKETIME=f"+{hours}h")

        with in_hours(1):
            if subprocess.run(["true"], capture_output=True, check=False).stderr:
                self.skipTest("libfaketime is missing")
        self.start()
        self.client.put("k/early", "", ttl=1800)
        self.point()
        self.client.put("k/late", "", ttl=1800)
        self.delete_all()
        with in_hours(1):
            self.point()
            result = self.deleted()
            self.assertEqual((result["restored"], result["expired"]), (1, 1))
        self.assertTrue(1_500_000 < self.ttl_ms("k/late") < 1_800_000)
        with in_hours(1):
            self.assertRegex(self.deleted("--resume-ttls")["warnings"]["expired_keys_return"], "^1 keys .*: k/early$")
        self.assertTrue(1_500_000 < self.ttl_ms("k/early") <= 1_800_000)

    def test_a_gap_is_named_and_the_values_after_it_count(self):
        self.start()
        keys = [f"k/{number}" for number in range(60)]
        self.client.put_many(dict.fromkeys(keys[:30], "old"))
        self.point()
        self.succeeds(self.nodes.cli("shard", "add", "s3", "a", "--weight", "2"))
        self.client.put_many(dict.fromkeys(keys, "new"))
        self.point()
        self.assertEqual([re.findall(r"--point (\d+)", command) for command in self.advice("--prefix", "k/")], [["1"], ["2"]])
        self.delete_all()
        self.point()
        self.assertEqual([re.findall(r"--point (\d+)", command) for command in self.advice("--prefix", "k/")], [["2"], ["1"]])
        self.assertEqual(list(self.deleted()["warnings"]), ["log_gap"])
        self.assertEqual(self.contents(), {key.encode(): b"new" for key in keys})

    def test_a_transaction_counts_once_it_is_decided(self):
        self.nodes = self.cluster({"s1": ["a", "b"], "s2": ["a", "c"]}, ["a"])
        self.client = self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=PATIENCE_S))
        keys = {self.nodes.http("a", "GET", f"/v1/kv/k/{number}").headers["X-Shard"]: f"k/{number}" for number in range(20)}
        batch = {"atomic": True, "operations": [{"op": "put", "key": keys[shard], "value": "new"} for shard in ("s1", "s2")]}
        self.client.put_many(dict.fromkeys(keys.values(), "old"))
        self.nodes.wait_healthy()
        self.succeeds(self.nodes.cli("min-in-sync", "2"))
        self.point()
        for _ in range(5):  # s1 decides, and withholds the commit from s2 if it loses its replica meanwhile
            self.nodes.wait_healthy()
            self.nodes.freeze("b")
            self.nodes.http("a", "POST", "/v1/batch", json.dumps(batch).encode())
            if self.client.get(keys["s1"]) == b"new":
                break
            self.nodes.thaw("b")
        self.point()
        self.assertNotIn("new", self.succeeds(self.nodes.cli("history", keys["s2"], "--from", self.backup)), "the log has only the intent")
        self.start()
        self.deleted()
        self.assertEqual(self.contents(), {key.encode(): b"new" for key in keys.values()})

    def test_deletes_from_before_transactions_get_a_warning(self):
        """Between the two points of 0.1.2's backup, k/1 was set and deleted."""
        self.start()
        self.nodes.unpack("1bbb26c/backup-with-a-delete")
        self.backup = str(self.nodes.folder / "backup")
        result = self.deleted()
        self.assertEqual((result["restored"], list(result["warnings"])), (1, ["expiries_look_like_deletes"]))

    def test_the_printed_command_takes_any_prefix(self):
        self.start()
        self.point()
        prefixes = "it's $HOME/", "--yes", "\n", ""
        self.client.put_many({f"{prefix}1": "" for prefix in prefixes})
        self.delete_all()
        self.point()
        for prefix in prefixes:
            [command] = self.advice(*([f"--prefix={prefix}"] if prefix else ["--prefix", ""]))
            self.paste(command + " --yes")
            self.assertEqual(self.contents().keys(), {f"{one}1".encode() for one in prefixes[:prefixes.index(prefix) + 1]})
        self.assertEqual(self.advice("1"), [], "a restore cannot select a single key")
