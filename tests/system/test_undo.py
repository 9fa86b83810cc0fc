"""Reading a backup folder with `get`, `export` and `history`, and `restore --exact`."""

import concurrent.futures
import contextlib
import datetime
import fcntl
import json
import os
import pty
import signal
import subprocess
import threading
import unittest.mock
from time import sleep

import distrikv
from nodes import PATIENCE_S, PROGRAMS, eventually
from system_test import SystemTest


class UndoTest(SystemTest):
    def start(self, shards=None, **options):
        self.nodes = self.cluster(shards or {"s1": ["a"], "s2": ["a"]}, ["a"], **options)
        self.client = self.connect()
        self.folder = self.nodes.folder / "my backup"

    def connect(self):
        return self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=PATIENCE_S, credentials=self.nodes.credentials))

    def back_up(self, *options):
        """Returns the time of the new point."""
        return json.loads(self.succeeds(self.nodes.cli("backup", str(self.folder), "--json", *options)))["point"]["time"]

    def read(self, *arguments, folder=None):
        return subprocess.run([PROGRAMS / "distrikv", *arguments, "--from", folder or self.folder], capture_output=True, text=True,
                              check=False)

    def lines(self, *arguments):
        return [json.loads(line) for line in self.succeeds(self.read(*arguments, "--json")).splitlines()]

    def history(self, *arguments):
        return [(one["event"], one.get("value"), one["point"]["number"]) for one in self.lines("history", *arguments)]

    def contents(self):
        return {item.key.decode(): item.value.decode() for item in self.client.scan()}

    def attach(self, key):
        lease = self.nodes.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        self.succeeds(self.nodes.cli("set", key, "held", "--lease", lease))

    def fails(self, done, code, text):
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)

    def spawn(self, command, stderr=subprocess.PIPE):
        process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, text=True))
        self.addCleanup(process.kill)
        return process


class Reads(UndoTest):
    def three_points(self):
        self.start()
        self.client.put_many({"k": "1", "k2": "longer"})
        first = self.back_up()
        self.client.put("k", "2")
        self.client.put("k", "3")
        second = self.back_up()
        self.client.delete("k")
        return first, second, self.back_up()

    def test_a_key_is_read_at_any_point_without_a_cluster(self):
        first, second, third = self.three_points()
        self.nodes.kill("a")
        self.assertEqual([self.succeeds(self.read("get", "k", "--at", time)) for time in (first, second)], ["1", "3"])
        self.fails(self.read("get", "k"), 1, third)
        changes = [("value", "1", 1), ("put", "2", 2), ("put", "3", 2), ("delete", None, 3)]
        self.assertEqual(self.history("k"), changes)
        self.assertEqual(self.history("k", "--since", first, "--until", second), changes[1:3])
        self.assertEqual(self.history("k", "--since", "1d"), [("gap", None, 1), *changes])
        self.assertEqual(self.history("never"), [("missing", None, 1)])
        self.assertEqual(self.succeeds(self.read("history", "--prefix", "", "--since", second)), f"{second}\t{third}\tdelete\tk\n")

    def test_types_ttls_and_leases_come_from_the_base_and_from_the_log(self):
        self.start()
        for part in "base", "log":
            self.client.put_many({f"plain/{number}/{part}": part for number in range(30)} | {b"plain/\xff": b"\0\xfe"})
            self.client.put(f"{part}/typed", "{}", content_type="a/b", ttl=3600)
            self.attach(f"{part}/leased")
            self.back_up()
        for part in "base", "log":
            for read in (lambda key: json.loads(self.succeeds(self.read("get", key, "--json"))),
                         lambda key: self.lines("history", key)[-1]):
                typed = read(f"{part}/typed")
                self.assertEqual((typed["content_type"], 0 < typed["ttl_ms"] <= 3_600_000), ("a/b", True))
                self.assertTrue(read(f"{part}/leased")["leased"])
        self.fails(self.read("export"), 0, "skipped 2 keys that belong to a lease")
        for selection in ["plain/"], ["--start", "plain/1/log", "--end", "plain/3/base"]:
            self.assertEqual(self.succeeds(self.read("export", *selection)), self.succeeds(self.nodes.cli("export", *selection)))

    def test_a_damaged_file_gives_an_error_or_the_right_answer(self):
        self.three_points()
        questions = ("get", "k", "--point", "2"), ("export", "--point", "2"), ("history", "--prefix", "k")
        answers = [self.succeeds(self.read(*question)) for question in questions]
        files = [*self.folder.glob("bases/*"), *self.folder.glob("cluster/*"), sorted(self.folder.glob("points/*/*"))[1]]
        for file in files:
            intact = file.read_bytes()
            middle = min(40, len(intact) - 1)
            for damaged in intact[:-1], intact[:middle] + bytes([intact[middle] ^ 1]) + intact[middle + 1:], None:
                file.write_bytes(damaged) if damaged else file.unlink()
                for question, answer in zip(questions, answers):
                    done = self.read(*question)
                    self.assertIn(done.returncode, (0, 2, 3))
                    records = done.stdout.partition('{"error":')[0]
                    self.assertTrue(answer.startswith(records) if done.returncode else answer == done.stdout, done)
                self.fails(done, 3, file.name)
            file.write_bytes(intact)

    def test_wrong_input_is_named_and_never_looks_like_a_missing_key(self):
        self.three_points()
        for folder, text in {self.folder / "points": f"Did you mean {self.folder}?", self.folder.parent: f"Did you mean {self.folder}?",
                             "~/backup": "$HOME", "s3://bucket/backup": "Copy or mount", "nowhere": "does not exist"}.items():
            for command in "get", "export", "history":
                self.fails(self.read(command, "k", folder=folder), 2, text)
        for arguments, text in {("get", "k", "--point", "9"): "numbers 1 to 3", ("get", ""): "480", ("get", "k", "--replica"): "combined",
                                ("history",): "either", ("history", "k", "--prefix", "k"): "either",
                                ("history", "k", "--until", "1d"): "oldest", ("export", "--consistent"): "--from"}.items():
            self.fails(self.read(*arguments), 2, text)
        for command in "get", "export":
            self.fails(self.nodes.cli(command, "k", "--at", "1h ago"), 2, "need --from")
        self.enterContext(unittest.mock.patch.dict(os.environ, TZ="CET-1"))
        for time in ("2021/03/01 15:00", "2021-03-01 3pm", "March 1, 2021 at 3:00 PM", "1 Mar 2021, 15:00", "Mon, 01 Mar 2021 14:00:00 GMT",
                     "Mon Mar  1 14:00:00 UTC 2021", "Mon Mar 1 16:00:00 2021 +0200", "2021-03-01 14:00:00.000123 +0000 UTC",
                     "1614607200", "1614607200000"):
            self.fails(self.read("get", "k", "--at", time), 2, "before 2021-03-01T14:00:00.000Z")
        for time in "2021-03-01 13pm", "20210301", "yesterday 5", "Mon Mar  1 14:00:00 IST 2021", "1 Mar 21":
            self.fails(self.read("get", "k", "--at", time), 2, "is not a time")
        for time in "yesterday", "a day ago", "Yesterday at 12am UTC":
            before = datetime.datetime.now(datetime.UTC)
            text = self.read("get", "k", "--at", time).stderr
            days = [(now - datetime.timedelta(1)).date() for now in (before, datetime.datetime.now(datetime.UTC))]
            self.assertRegex(text, f"before ({days[0]}|{days[1]})T")

    def test_history_follows_migrations_and_names_its_gaps(self):
        self.start({"s1": ["a"]})
        keys = [f"k{number}" for number in range(40)]

        def write_and_run(value, *command):
            self.client.put_many(dict.fromkeys(keys, value))
            self.succeeds(self.nodes.cli(*command))

        def stories(since):
            lines = self.lines("history", "--prefix", "k", "--since", since)
            return ([one["shards"] for one in lines if one["event"] == "gap"],
                    {" ".join(f"{one['event']}:{one['value']}" for one in lines if one.get("key") == key) for key in keys})

        since = self.back_up()
        write_and_run("1", "shard", "add", "s2", "a", "--weight", "9")
        since, before = self.back_up(), since
        self.assertEqual(stories(before), ([["s2"]], {"put:1", "put:1 value:1"}))

        # A cancelled removal gives s2 another weight, so keys move to the shard with the lower id.
        write_and_run("2", "rebalance", "--pause")
        for weight, command in (0, ["remove", "s2"]), (1, ["add", "s2", "a"]):
            process = self.spawn(self.nodes.command("shard", *command))
            eventually(lambda: self.nodes.http("a", "GET", "/v1/topology").json()["shards"][1]["weight"] == weight, "the weight is set")
            process.kill()
        write_and_run("3", "rebalance", "--resume")
        self.succeeds(self.nodes.cli("rebalance"))
        self.client.put_many(dict.fromkeys(keys, "4"))
        since, before = self.back_up(), since
        self.assertEqual(stories(before), ([], {"put:2 put:3 put:4"}))

        write_and_run("5", "shard", "remove", "s2")
        since, before = self.back_up(), since
        self.assertEqual(stories(before), ([["s1"]], {"value:5", "put:5 value:5"}))

        self.succeeds(self.nodes.cli("shard", "add", "unseen", "a"))
        write_and_run("6", "shard", "remove", "unseen")
        self.back_up()
        self.assertEqual(stories(since), ([["s1"]], {"value:6", "put:6 value:6"}))

    def test_a_stalled_reader_does_not_postpone_retention(self):
        self.start()
        for value in "ab":
            self.client.put_many({f"k{number}": value * 20_000 for number in range(20)})
            self.back_up()
        first_bases = list(self.folder.glob("bases/*"))
        exported, history = (self.spawn([PROGRAMS / "distrikv", *command, "--from", self.folder])
                             for command in (["export"], ["history", "--prefix", "k"]))
        self.assertTrue(exported.stdout.readline() and history.stdout.readline())
        for _ in range(2):
            self.back_up("--keep", "1ms")
        self.assertFalse(any(file.exists() for file in first_bases))
        self.assertEqual(([json.loads(line)["value"][0] for line in exported.stdout], exported.wait()), (["b"] * 19, 0))
        self.assertIn("expired while they were being read", history.communicate()[1])
        self.assertEqual(history.returncode, 3)

    def test_history_continues_with_a_gap_when_retention_overtakes_it(self):
        self.start()
        for value, options in ("a", []), ("b", []), ("c", ["--keep", "1ms"]):
            self.client.put("k", value * 400_000)
            self.back_up(*options)
        reader = self.spawn([PROGRAMS / "distrikv", "history", "k", "--from", self.folder, "--json"])
        start = reader.stdout.read(1)
        self.back_up("--keep", "1ms")
        lines = map(json.loads, (start + reader.stdout.read()).splitlines())
        self.assertEqual([(one["event"], one.get("value", "")[:1]) for one in lines], [("value", "b"), ("gap", ""), ("value", "c")])
        self.assertEqual(reader.wait(), 0)


class Progress(UndoTest):
    def read_slowly(self, *arguments):
        """Returns stdout and what the terminal shows. A file lease delays the opening of the base."""
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        with next(self.folder.glob("bases/*")).open("rb") as base:
            fcntl.fcntl(base, fcntl.F_SETSIG, signal.SIGURG)  # the default, SIGIO, would end this process
            fcntl.fcntl(base, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            process = self.spawn([PROGRAMS / "distrikv", *arguments, "--from", self.folder], stderr=terminal)
            os.close(terminal)
            eventually(lambda: fcntl.fcntl(base, fcntl.F_GETLEASE) != fcntl.F_WRLCK, "the command opens the base")
            sleep(0.3)  # the first line is due after 250 ms
        shown = b""
        with contextlib.suppress(OSError):
            while part := os.read(screen, 4096):
                shown += part
        return process.communicate()[0], shown.decode()

    def test_a_slow_read_shows_progress_and_erases_it(self):
        self.start({"s1": ["a"]})
        for value in "123":
            self.client.put("k", value)
            self.back_up()
        for command, line in {"get": "Reading the log of shard s1: 0 points", "export": "Sorting: 1 ",
                              "history": "Reading: 1 of about 3 points (33%)"}.items():
            output, shown = self.read_slowly(command, "k")
            plain = self.read(command, "k")
            self.assertEqual(output, self.succeeds(plain))
            self.assertIn(line, shown)
            remains = [row.split("\r")[-1].replace("\x1b[K", "") for row in shown.split("\r\n")]
            self.assertEqual(remains, [plain.stderr.splitlines()[0], ""])


class UnderLoad(UndoTest):
    def test_each_export_is_one_moment_and_history_has_each_write_once(self):
        self.start()
        keys, stop = [f"n/{number}" for number in range(6)], threading.Event()
        self.client.put_many(dict.fromkeys(keys, "0"))
        follower = self.spawn(self.nodes.command("backup", str(self.folder), "--follow", "--json"))
        follower.stdout.readline()

        def count_up(client):
            while not stop.is_set():
                client.execute_atomically([distrikv.increment(key) for key in keys])

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(count_up, self.connect())
            try:
                for _ in range(3):
                    middle = json.loads(follower.stdout.readline())["point"]["time"]
                    for done in self.nodes.cli("export"), self.read("export"):
                        values = [json.loads(line)["value"] for line in self.succeeds(done).splitlines()]
                        self.assertEqual(values, values[:1] * 6)
                        self.assertTrue(values)
            finally:
                stop.set()
        writer.result()
        last = int(self.client.get("n/0"))
        follower.terminate()
        self.assertEqual(follower.wait(), 0)
        changes = self.history("n/0", "--until", middle) + self.history("n/0", "--since", middle)
        self.assertEqual([int(value) for _, value, _ in changes], list(range(last + 1)))


class Rollback(UndoTest):
    def restore(self, *options, **more):
        return self.nodes.cli("restore", str(self.folder), *options, **more)

    def test_it_deletes_the_later_keys_of_its_selection(self):
        self.start(secure=True)
        before = {"shop/open/1": "", "shop/order/1": "open"}
        self.client.put_many(before)
        self.back_up()
        self.client.delete("shop/open/1")
        self.client.put_many({"shop/paid/1": "", "shop/order/1": "paid", "shoq": "other"})
        self.client.put_many({f"shop/z{number:04}": "" for number in range(1200)}, ttl=3600)
        self.attach("shop/lock")
        self.fails(self.restore("--prefix", "shop/", "--dry-run"), 0, "extra: 1201, kept without --exact: shop/paid/1")
        self.fails(self.restore("--prefix", "shop/", "--exact"), 2, "extra: 1201, to be DELETED")
        for selection in [], ["--prefix", ""]:
            self.fails(self.restore("--exact", "--yes", *selection), 2, "--everything")
        login = self.nodes.folder / "app.json"
        self.succeeds(self.nodes.cli("user", "add", "app", "--write", "shop/", f"--out={login}"))

        def roll_back(*options):
            return json.loads(self.succeeds(self.restore("--prefix", "shop/", "--exact", "--yes", "--json", *options, credentials=login)))

        self.assertEqual(roll_back("--after", "shop/z0001", "--before", "shop/z0004")["deleted"], 2)
        self.assertEqual(sum(roll_back("--shard", shard, "--dry-run")["extra"] for shard in ("s1", "s2")), 1199)
        result = roll_back()
        self.assertEqual([result[field] for field in ("restored", "deleted", "extra_leased", "kept")], [2, 1199, 1, 0])
        self.assertEqual(self.contents(), before | {"shop/lock": "held", "shoq": "other"})

    def test_it_keeps_what_a_client_writes_after_the_preview(self):
        self.start()
        self.client.put_many(dict.fromkeys(["equal", "differing", "missing", "undone"], "old"))
        self.back_up()
        self.client.delete("missing")
        self.client.put_many(dict.fromkeys(["differing", "undone", "extra", "deleted", "gone", "leased"], "mistake"))
        process = self.spawn(self.nodes.command("restore", str(self.folder), "--everything", "--exact", "--json"))
        self.assertTrue(any("DELETED" in line for line in process.stderr))
        meanwhile = dict.fromkeys(["equal", "differing", "missing", "extra", "new"], "client")
        self.client.put_many(meanwhile)
        self.client.delete("gone")
        self.attach("leased")
        result = json.loads(process.communicate("test\n")[0])
        self.assertEqual((process.returncode, result["kept"], result["restored"], result["deleted"]), (1, 5, 1, 2))
        self.assertEqual(self.contents(), meanwhile | {"undone": "old", "leased": "held"})

    def test_it_fails_if_a_key_gets_a_lease_after_the_preview(self):
        self.start()
        self.client.put_many(dict.fromkeys(["early", "late"], "old"))
        self.back_up()
        self.attach("early")
        self.client.put("late", "mistake")
        process = self.spawn(self.nodes.command("restore", str(self.folder), "--everything", "--exact", "--json"))
        self.assertTrue(any("DELETED" in line for line in process.stderr))
        self.attach("late")
        result = json.loads(process.communicate("test\n")[0])
        self.assertEqual(self.contents(), {"early": "held", "late": "held"})
        self.assertEqual((process.returncode, result["kept"], result["leased"], result["restored"]), (1, 1, 2, 0))

    def test_it_undoes_a_touch(self):
        self.start()
        self.client.put_many(dict.fromkeys(["k/shorter", "k/longer", "k/same"], "1"), ttl=86400)
        self.back_up()
        self.succeeds(self.nodes.cli("touch", "k/shorter", "1h"))
        self.succeeds(self.nodes.cli("touch", "k/longer", "30d"))
        for mode, restored in ("--overwrite", 0), ("--exact", 2), ("--exact", 0):
            self.assertEqual(json.loads(self.succeeds(self.restore("--prefix", "k/", mode, "--yes", "--json")))["restored"], restored)
        records = map(json.loads, self.succeeds(self.nodes.cli("export")).splitlines())
        self.assertEqual([round(one["ttl_ms"] / 3_600_000) for one in records], [24] * 3)

    def test_the_preview_names_another_cluster_and_an_early_point(self):
        self.start()
        self.client.put("k", "1")
        later = datetime.datetime.fromisoformat(self.back_up()) + datetime.timedelta(seconds=3)
        self.assertNotRegex(self.restore("--prefix", "k", "--exact").stderr, "another cluster|requested time")
        folder = self.folder
        self.start()
        self.folder = folder
        self.succeeds(self.restore())  # so the epochs need no further raise
        self.client.put("k2", "2")
        eventually(lambda: datetime.datetime.now(datetime.UTC) > later, "the time has come")
        done = self.restore("--prefix", "k", "--exact", "--at", later.isoformat())
        self.fails(done, 2, "The backup is from another cluster")
        self.fails(done, 2, "3s before the requested time")

    def test_an_unsuitable_point_is_explained(self):
        self.start()
        self.client.put("k", "1")
        self.back_up()
        self.client.delete("k")
        self.client.put(".distrikv-restore", "")
        self.fails(self.nodes.cli("backup", str(self.folder)), 1, "may lack keys")
        self.fails(self.restore("--prefix", "k", "--yes"), 1, "Add --at")
        self.fails(self.restore("--prefix", "k", "--yes", "--exact"), 2, "incomplete restore")

    def test_only_a_rollback_needs_every_shard(self):
        self.start({"s1": ["a"], "s2": ["b"]})
        key = next(key for key in "klmnopqrstuvw" if self.nodes.http("a", "GET", f"/v1/kv/{key}").status == 404)
        self.client.put(key, "1")
        self.back_up()
        self.client.delete(key)
        self.nodes.kill("b")
        self.assertEqual(self.restore("--prefix", key, "--yes", "--exact", "--timeout", "300ms").returncode, 3)
        self.assertIsNone(self.client.get(key))
        eventually(lambda: "extra: kept, and not counted" in self.restore("--prefix", key, "--yes", "--timeout", "1s").stderr
                   and self.client.get(key) == b"1", "the key is restored")
