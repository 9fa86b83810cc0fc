"""What protects someone who restores in a hurry: the undo file, the warnings, and leaving live state alone."""

import base64
import hashlib
import json
import os
import pathlib
import re
import subprocess
import time
import unittest.mock
from typing import Any

import distrikv
from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from system_test import SystemTest

EXACT = ("--everything", "--exact")
AN_HOUR_LATER = {"LD_PRELOAD": "/usr/$LIB/faketime/libfaketimeMT.so.1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME": "+1h"}


class RestoreTest(SystemTest):
    def start(self, second_node: str = "a", secure: bool = False) -> None:
        self.nodes: Cluster = self.cluster({"s1": ["a"], "s2": [second_node]}, ["a"], secure=secure)
        self.client = self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=PATIENCE_S, credentials=self.nodes.credentials))
        self.state = pathlib.Path(os.environ["XDG_STATE_HOME"])

    def back_up(self) -> None:
        self.backup = str(self.nodes.folder / "my backup")
        self.succeeds(self.nodes.cli("backup", self.backup))

    def attempt(self, *options: str, launcher: tuple[str, ...] = ()) -> subprocess.CompletedProcess[str]:
        command = [*launcher, *self.nodes.command("restore", self.backup, "--yes", "--json", *options)]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=2 * PATIENCE_S)

    def restore(self, *options: str, launcher: tuple[str, ...] = ()) -> Any:
        """Returns the result, with its warnings by code. Each must also have a line on stderr."""
        done = self.attempt(*options, launcher=launcher)
        result = json.loads(self.succeeds(done))
        warnings = {one["code"]: one["message"] for one in result.get("warnings", [])}
        for message in warnings.values():
            self.assertEqual(done.stderr.splitlines().count(f"distrikv: warning: {message}"), 1, done.stderr)
        return result | {"warnings": warnings, "stderr": done.stderr}

    def paste(self, command: str) -> None:
        self.succeeds(subprocess.run(["bash", "-c", f"{PROGRAMS}/{command}"], capture_output=True, text=True, check=False))

    def contents(self) -> dict[bytes, bytes]:
        return {item.key: item.value for item in self.client.scan()}

    def move_clock(self, offset: str) -> None:
        """For the commands that start from now on."""
        self.enterContext(unittest.mock.patch.dict(os.environ, AN_HOUR_LATER, FAKETIME=offset))
        if subprocess.run(["true"], capture_output=True, check=False).stderr:
            self.skipTest("libfaketime is missing")

    def ttl_ms(self, key: str) -> int:
        return int(json.loads(self.succeeds(self.nodes.cli("get", key, "--json"))).get("ttl_ms", 0))


class UndoFile(RestoreTest):
    def make_mistake(self, value: bytes = b"new", secure: bool = False) -> dict[bytes, bytes]:
        self.start(secure=secure)
        self.client.put_many({"changed": "old", "same": "old"})
        self.back_up()
        self.client.put_many({"changed": value, "extra": value})
        return self.contents()

    def test_the_printed_command_brings_back_what_a_dead_backup_lacks(self) -> None:
        self.make_mistake(secure=True)
        self.client.put(b"\xff", b"\0\xfe")
        self.client.put("typed", "{}", content_type="a/b", ttl=3600)
        before, options = self.contents(), (*EXACT, "--at", f"@{time.time():.3f}", "--allow-gap")
        preview = self.restore(*options, "--dry-run")
        self.assertIn("may delete or overwrite", preview["warnings"]["past_backup_end"])
        self.assertEqual((preview["undo"], self.state.exists(), self.contents()), (None, False, before))

        result = self.restore(*options)
        self.assertEqual(self.contents(), {b"changed": b"old", b"same": b"old"})
        [file] = self.state.glob("distrikv/*")
        self.assertEqual((result["undo"]["path"], result["undo"]["records"], file.stat().st_mode & 0o777), (str(file), 4, 0o600))
        self.assertIn(f"{result['undo']['command']}\nThat does not delete", result["stderr"])
        self.paste(result["undo"]["command"])
        self.assertEqual(self.contents(), before)
        self.assertEqual((self.client.get_record("typed").content_type, 0 < self.ttl_ms("typed") <= 3_600_000), ("a/b", True))

    def test_the_place_must_work_unless_keys_are_only_added(self) -> None:
        before = self.make_mistake()
        file = self.nodes.folder / "it's mine"
        self.paste(self.restore("--everything", "--overwrite", "--undo", str(file))["undo"]["command"])
        saved = file.read_bytes()
        for place in file, file / "below", self.nodes.folder / "missing/file", self.nodes.folder, "-":
            done = self.attempt(*EXACT, "--undo", str(place))
            self.assertEqual((done.returncode, self.contents(), file.read_bytes()), (2, before, saved), done.stderr)
        self.assertEqual((self.restore(*EXACT, "--no-undo")["undo"], self.state.exists()), (None, False))

        self.client.put_many(before)
        for state in str(file), "":
            with unittest.mock.patch.dict(os.environ, XDG_STATE_HOME=state, HOME=""):
                for mode in "--exact", "--overwrite":
                    done = self.attempt("--everything", mode)
                    self.assertEqual((done.returncode, self.contents()), (2, before), done.stderr)
                    self.assertRegex(done.stderr, "--undo FILE.*--no-undo; nothing was written")
                self.assertIn("no_undo_file", self.restore(*EXACT, "--dry-run")["warnings"])
                self.client.delete("same")
                result = self.restore("--everything")
                self.assertEqual((result["restored"], "no_undo_file" in result["warnings"]), (1, True))
        with unittest.mock.patch.dict(os.environ, XDG_STATE_HOME="", HOME=str(self.nodes.folder)):
            result = self.restore(*EXACT)
        with unittest.mock.patch.dict(os.environ, XDG_STATE_HOME="", HOME=""):
            done = self.nodes.cli("undo", result["undo"]["path"], "--yes")
        self.assertEqual((done.returncode, "--no-undo" in done.stderr, self.contents()), (2, True, {b"changed": b"old", b"same": b"old"}))
        self.assertEqual(pathlib.Path(result["undo"]["path"]).parent, self.nodes.folder / ".local/state/distrikv")

    def test_the_preview_notices_a_small_disk(self) -> None:
        before = self.make_mistake(b"v" * 700_000)
        self.state.mkdir()
        small = ("unshare", "--mount", "sh", "-c", 'mount -n -t tmpfs -o size=1m none "$XDG_STATE_HOME" && exec "$@"', "sh")
        if subprocess.run([*small, "true"], check=False).returncode != 0:
            self.skipTest("mounting a small disk needs root")
        done = self.attempt(*EXACT, "--undo", str(self.state / "file"), launcher=small)
        self.assertEqual((done.returncode, self.contents() == before), (2, True), done.stderr)
        done = self.attempt(*EXACT, launcher=small)
        self.assertEqual((done.returncode, "free space" in done.stderr, self.contents() == before), (2, True, True), done.stderr)
        result = self.restore(*EXACT, "--no-undo", launcher=small)
        self.assertEqual((result["restored"], result["deleted"], result["undo"]), (1, 1, None))

    def test_nothing_is_replaced_until_it_is_synced(self) -> None:
        self.require_strace()
        before = self.make_mistake()
        for mode in "--exact", "--overwrite":
            done = self.attempt("--everything", mode, launcher=("strace", "-o", os.devnull, "-e", "inject=fdatasync:error=EIO"))
            self.assertIn("cannot write the undo file", done.stderr)
            self.assertEqual((done.returncode, self.contents()), (3, before))

    def test_a_disk_that_fills_stops_the_restore_and_names_its_point(self) -> None:
        before = self.make_mistake(b"v" * 700_000)
        file = str(self.nodes.folder / "undo")
        limited = ("bash", "-c", 'trap "" XFSZ; ulimit -f 1000; exec "$@"', "bash")
        done = self.attempt(*EXACT, "--at", "now", "--allow-gap", "--undo", file, launcher=limited)
        self.assertRegex(done.stderr, "cannot write the undo file.*--point 1 instead of --at")
        self.assertEqual((done.returncode, sorted(self.contents())), (3, [b"changed", b"same"]))
        self.succeeds(self.nodes.cli("import", file))
        self.assertTrue(self.contents() == before)

    def test_only_an_undo_file_may_be_cut(self) -> None:
        self.make_mistake("€\n".encode())
        file = pathlib.Path(self.restore(*EXACT)["undo"]["path"])
        header, _, first, last = file.read_bytes().splitlines(keepends=True)

        def imported(text: bytes) -> Any:
            file.write_bytes(text)
            return json.loads(self.nodes.cli("import", str(file), "--json").stdout).get("imported")

        for size in range(len(last) - 1):
            self.assertEqual(imported(header + first + last[:size]), 1, last[:size])
        self.assertEqual(imported(header + first + last[:9] + bytes(4096)), 1, "a power loss may leave zeros")
        self.assertEqual(imported(b"[%s,%s]" % (header, first)), 1, "as after jq --slurp")
        self.assertEqual(self.contents(), {b"changed": b"old", b"same": b"old", b"extra": "€\n".encode()})
        for damaged in first + last[:9], header + first[:9] + b"\n" + last, header + first[:-2] + b"\n", header + b'{"key":"k"}':
            self.assertIsNone(imported(damaged), damaged)


class Warnings(RestoreTest):
    def test_the_newest_point_may_have_the_mistake(self) -> None:
        self.start()
        self.client.put_many({"shop/order/1": "tea", "shop/job/1": "mail"})
        self.back_up()
        self.client.delete("shop/order/1")
        self.back_up()
        self.client.delete("shop/job/1")
        result = self.restore("--prefix", "shop/")
        self.assertEqual((result["restored"], list(result["warnings"])), (1, ["point_may_have_mistake"]))
        [command] = re.findall("Add --at .* run: (.*)", result["stderr"])
        self.paste(command)
        self.assertEqual(self.restore("--prefix", "shop/", "--point", "1")["warnings"], {})

        self.succeeds(self.nodes.cli("del-all", "--everything"))
        self.back_up()
        for options in ["--dry-run"], [], ["--point", "3"]:
            self.assertEqual(list(self.restore(*options)["warnings"]), ["no_keys", "point_may_have_mistake"])

    def test_a_restore_that_only_finds_other_values_names_overwrite(self) -> None:
        self.start()
        self.client.put("order", "tea")
        self.back_up()
        self.client.put("order", "wrong")
        self.assertIn("Add --overwrite", self.restore("--everything")["warnings"]["needs_overwrite"])
        self.assertNotIn("needs_overwrite", self.restore("--everything", "--overwrite")["warnings"])
        self.assertNotIn("needs_overwrite", self.restore("--everything")["warnings"])

    def test_a_stopped_backup_is_reported_for_any_point_and_later_as_a_gap(self) -> None:
        self.start()
        self.client.put("order/1", "tea")
        self.back_up()
        early = f"@{time.time():.3f}"
        self.back_up()
        self.client.put("order/2", "in no backup")

        def warnings(*options: str) -> Any:
            return self.restore("--dry-run", *options)["warnings"]

        def summary(*options: str) -> str:
            return self.nodes.cli("history", "--from", self.backup, "--prefix", "order/", "--summary", *options).stderr

        self.move_clock("+1h")
        for choice in [], ["--point", "2"], ["--point", "1"], ["--at", early]:
            self.assertRegex(warnings(*EXACT, *choice)["past_backup_end"], "ago.*may delete or overwrite")
            self.assertNotIn("past_backup_end", warnings("--everything", *choice))
        self.assertRegex(summary(), "the backup ended .* ago.*--point 2")
        self.assertNotIn("warning", summary("--until", early))

        self.back_up()
        self.assertEqual(list(warnings(*EXACT, "--at", "30m ago")), ["backup_gap", "point_refused"])
        self.assertEqual(warnings(*EXACT, "--at", early), {})
        self.assertNotIn("warning", summary())

    def test_everything_names_the_users_and_quotas_that_it_leaves_out(self) -> None:
        self.start(secure=True)
        self.back_up()
        self.succeeds(self.nodes.cli("user", "add", "shop", "--write", "shop/"))
        self.succeeds(self.nodes.cli("quota", "set", "shop/", "1MiB"))
        self.client.put("shop/1", "tea")
        self.back_up()
        self.start(secure=True)
        self.assertEqual(self.restore("--dry-run")["warnings"], {})
        self.client.put("stray", "")
        self.assertIn("no users or quotas", self.attempt().stderr)
        warnings = self.restore("--everything")["warnings"]
        self.assertRegex(warnings["users_left_out"], "shop.*empty cluster.*user add")
        self.assertRegex(warnings["quotas_left_out"], "shop/.*empty cluster.*quota set")


class LiveState(RestoreTest):
    def test_keys_keep_their_deadlines(self) -> None:
        self.start()
        self.client.put("long", "old", ttl=3600)
        self.client.put_many({"token": "old", "renewed": "old"}, ttl=10)
        self.back_up()
        self.client.put("renewed", "new", ttl=3600)
        self.client.delete("long")
        eventually(lambda: self.client.get("token") is None, "the token expires")
        eventually(lambda: self.restore(*EXACT, "--dry-run")["expired"] == 2, "this machine's clock agrees")
        self.assertRegex(self.restore(*EXACT, "--dry-run")["warnings"]["expired_left_out"], "--resume-ttls.*token")
        for restored in 1, 0:
            result = self.restore(*EXACT)
            self.assertEqual((result["restored"], result["expired"], "expired_left_out" in result["warnings"]), (restored, 2, True))
        self.assertEqual(self.contents(), {b"long": b"old", b"renewed": b"new"})
        self.assertTrue(0 < self.ttl_ms("long") <= 3_590_000)
        self.assertEqual(self.restore("--everything", "--resume-ttls")["restored"], 1, "the token returns")

        self.succeeds(self.nodes.cli("del-all", "--everything"))
        self.assertIn("expired_keys_return", self.restore("--dry-run", "--resume-ttls")["warnings"])
        self.assertRegex(self.succeeds(self.nodes.cli("restore", self.backup)), "^Restored 1 keys .*; skipped 2 keys that had expired")
        self.assertEqual(self.contents(), {b"long": b"old"})
        self.assertTrue(0 < self.ttl_ms("long") <= 3_590_000)

    def test_a_rollback_deletes_a_key_that_has_lost_its_deadline(self) -> None:
        self.start()
        self.client.put("token", "old", ttl=3)
        self.back_up()
        self.client.put("token", "permanent")
        eventually(lambda: self.restore(*EXACT, "--dry-run")["expired"] == 1, "the deadline passes")
        self.assertEqual((self.restore("--everything")["deleted"], self.contents()), (0, {b"token": b"permanent"}))
        self.assertEqual((self.restore(*EXACT)["deleted"], self.contents()), (1, {}))

    def test_a_stored_ttl_may_look_like_a_timestamp(self) -> None:
        def years_left() -> int:
            return round(self.ttl_ms("k") / (365 * 86_400_000))

        self.start()
        self.succeeds(self.nodes.cli("set", "k", "old", "--ttl", "36500d"))
        self.back_up()
        self.client.delete("k")
        self.move_clock("+30y")
        redo = self.nodes.cli("undo", self.restore("--everything")["undo"]["path"], "--yes", "--json")
        self.succeeds(self.nodes.cli("undo", json.loads(self.succeeds(redo))["undo"]["path"], "--yes"))
        self.assertEqual(years_left(), 70)
        self.client.delete("k")
        self.assertEqual((self.restore()["restored"], years_left()), (1, 70))

    def terraform(self, method: str, target: str, lock: str = "") -> int:
        """Sends the description of a lock, or else a state."""
        fields = {"ID": lock, **dict.fromkeys(["Operation", "Info", "Who", "Version", "Created", "Path"], "")}
        body = json.dumps(fields if lock else {"serial": 1, "lineage": "l"}, separators=(",", ":")).encode()
        headers = {"User-Agent": "OpenTofu/1.8", "Content-Type": "application/json",
                   "Content-MD5": base64.b64encode(hashlib.md5(body).digest()).decode()}
        return self.nodes.http("a", method, f"/v1/files/tf/{target}", body, headers).status

    def test_locks_are_neither_deleted_nor_brought_back(self) -> None:
        self.start()
        ordinary = [b"tf/yarn.lock", b"tf/a.lock{tf/b}", b"tf/.terraform-lock-notes"]
        self.client.put_many(dict.fromkeys(ordinary, "old"))
        for state in "released", "retaken":
            self.assertEqual(self.terraform("LOCK", state, f"old-{state}"), 200)
        self.back_up()
        at_point = self.contents()
        for state in "released", "retaken":
            self.assertEqual(self.terraform("UNLOCK", state, f"old-{state}"), 200)
        for state in "retaken", "new":
            self.assertEqual(self.terraform("LOCK", state, state), 200)
        expected = self.contents()
        for selection, locks in (["--prefix", "tf/"], 3), (["--everything"], 7), (["--everything", "--no-undo"], 7):
            self.client.put_many(dict.fromkeys([*ordinary, b"tf/Cargo.lock", b"tf/.terraform-lock-more"], "mistake"))
            result = self.restore("--exact", *selection)
            self.assertEqual(self.contents(), expected)
            self.assertEqual((result["locks"], "locks_left_out" in result["warnings"]), (locks, True))
        self.assertIn(self.terraform("POST", "new?ID=new"), range(200, 205))
        self.succeeds(self.nodes.cli("del-all", "--everything"))
        self.restore()
        self.assertEqual(self.contents(), at_point, "a full restore includes the locks")

    def test_a_rollback_finishes_at_a_full_quota(self) -> None:
        self.start(second_node="b")
        large = b"v" * 10_000
        good = {f"q/{group}{number}".encode(): value for group, value in (("a", large), ("z", b"")) for number in range(100)}
        self.client.put_many(good)
        self.back_up()
        self.client.put_many({key: b"" if value else large for key, value in good.items()})
        self.succeeds(self.nodes.cli("quota", "set", "q/", "1MiB"))
        result = self.restore("--prefix", "q/", "--exact")
        self.assertEqual((result["restored"], result["undo"]["records"], self.contents() == good), (200, 200, True))

    def test_queues_are_left_alone_unless_they_are_named(self) -> None:
        def add(queue: str, job: bytes) -> None:
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/queues/{queue}", job).status, 201)

        def drain(queue: str) -> list[bytes]:
            jobs = []
            while (reply := self.nodes.http("a", "POST", f"/v1/take/{queue}")).status == 200:
                jobs.append(reply.body)
                self.assertEqual(self.nodes.http("a", "DELETE", f"/v1/receipts/{reply.headers['X-Receipt']}").status, 204)
            return jobs

        self.start()
        ordinary = dict.fromkeys([b"shop/order", b"shop/{mail}/from", b"shop/{mail}.queue", b"shop/a{mail}.queue/1"], b"old")
        self.client.put_many(ordinary)
        for queue in "shop/mail", "top":
            add(queue, b"early")
        self.back_up()
        self.assertEqual((drain("shop/mail"), drain("top")), ([b"early"], [b"early"]))
        add("shop/mail", b"finished")
        drain("shop/mail")
        self.back_up()
        for selection in ["--prefix", "shop/"], ["--prefix", "shop/{mail}"], ["--everything"]:
            for mode in ["--overwrite"], ["--deleted"], ["--exact"]:
                add("shop/mail", b"late")
                self.client.execute([distrikv.delete(key) for key in ordinary if key.startswith(selection[-1].encode())])
                result = self.restore("--point", "1", *selection, *mode)
                self.assertEqual((drain("shop/mail"), drain("top"), self.contents()), ([b"late"], [], ordinary), (selection, mode))
                self.assertRegex(result["warnings"]["queues_left_out"], "shop/mail.*--with-queues")

        add("shop/mail", b"late")
        result = self.restore("--point", "1", "--prefix", "shop/", "--exact")
        self.assertEqual(result["queue_keys"], 2)
        self.paste(result["warnings"]["queues_left_out"].split("run: ")[1] + " --yes")
        self.assertEqual((drain("shop/mail"), drain("top")), ([b"early"], []))
        result = self.restore("--point", "1", "--everything", "--with-queues")
        self.assertEqual((result["restored"], "queues_left_out" in result["warnings"]), (2, False))
        self.assertEqual(drain("top"), [b"early"])
        self.paste(result["undo"]["undo_command"] + " --yes")
        self.assertEqual(self.contents(), ordinary)


class Refusals(RestoreTest):
    def test_an_empty_parameter_selects_nothing(self) -> None:
        self.start()
        self.client.put("k", "old")
        self.back_up()
        self.client.delete("k")
        for option in "--prefix", "--after", "--before", "--shard", "--at", "--point", "--until":
            others = [] if option == "--prefix" else ["--everything", "--deleted"]
            for empty in [option, ""], [f"{option}="]:
                for words in [*others, "--yes", *empty], [*empty, "--yes", *others]:
                    done = self.nodes.cli("restore", self.backup, *words)
                    self.assertEqual((done.returncode, self.contents()), (2, {}), (words, done.stderr))
        self.assertIn("--everything", self.attempt("--prefix", "").stderr)
        for option in "--from", "--data", "--at", "--point":
            source = [] if option == "--from" else ["--from", self.backup]
            self.assertEqual(self.nodes.cli("restore-lost", "--yes", *source, option, "").returncode, 2, option)

    def test_a_misspelt_prefix_or_source_is_no_success(self) -> None:
        self.start()
        self.client.put("shop/1", "tea")
        self.back_up()
        self.client.put("later/1", "rice")
        for mode in [], ["--deleted"], ["--exact"]:
            self.assertEqual(self.attempt("--prefix", "shpo/", *mode).returncode, 1, mode)
        for words in ["--prefix", "shop/"], ["--prefix", "later/"], ["--prefix", "shop/", "--after", "shop/2"]:
            self.succeeds(self.attempt(*words))
        for option in "--from", "--data":
            self.assertEqual(self.nodes.cli("restore-lost", "--yes", option, self.backup + "s").returncode, 2, option)

    def test_no_record_is_replaced_for_a_time_that_the_backup_does_not_reach(self) -> None:
        def refuses(mode: str, age: str) -> None:
            done = self.attempt("--everything", mode, "--at", age)
            self.assertEqual((done.returncode, self.contents()), (2, before), done.stderr)
            self.assertRegex(done.stderr, "--allow-gap, or use --point 1 .*nothing was written")

        self.start()
        self.client.put_many({"changed": "old", "deleted": "old"})
        self.back_up()
        self.client.put_many({"changed": "new", "extra": "new"})
        self.client.delete("deleted")
        before = self.contents()
        self.move_clock("+30s")
        refuses("--exact", "1s ago")
        self.move_clock("+1h")
        for mode in "--exact", "--overwrite":
            refuses(mode, "10m ago")
        self.assertIn("--allow-gap", self.restore(*EXACT, "--at", "10m ago", "--dry-run")["warnings"]["point_refused"])
        self.assertNotIn("point_refused", self.restore(*EXACT, "--at", "10m ago", "--dry-run", "--allow-gap")["warnings"])
        self.back_up()
        refuses("--exact", "10m ago")

        self.assertEqual(self.restore("--everything", "--at", "10m ago")["restored"], 1)
        for choice in ["--at", "10m ago", "--allow-gap"], ["--point", "1"]:
            self.client.put("extra", "new")
            self.assertEqual((self.restore(*EXACT, *choice)["deleted"], self.contents()), (1, {b"changed": b"old", b"deleted": b"old"}))

    def test_users_that_were_revoked_after_the_point_stay_out(self) -> None:
        self.start(secure=True)
        changes = {"removed": ["remove"], "rotated": ["rotate"], "narrowed": ["revoke", "--prefix", "app/"], "widened": ["grant", "--write-all"]}
        for name in *changes, "same":
            self.succeeds(self.nodes.cli("user", "add", name, "--read", "app/"))
        self.back_up()
        for name, (command, *options) in changes.items():
            self.succeeds(self.nodes.cli("user", command, name, *options))
        self.back_up()
        self.back_up()
        max(pathlib.Path(self.backup).glob("points/*/*")).write_bytes(b"damaged")

        def users() -> set[str]:
            return {user["name"] for user in json.loads(self.succeeds(self.nodes.cli("user", "list", "--json")))["users"]}

        self.start(secure=True)
        self.assertRegex(self.restore("--point", "1")["warnings"]["revoked_users_left_out"], "narrowed.*removed.*rotated.*--with-revoked-users")
        self.assertEqual(users(), {"admin", "same", "widened"})
        self.assertNotIn("revoked_users_left_out", self.restore("--point", "1", "--with-revoked-users")["warnings"])
        self.assertEqual(users(), {"admin", "same", *changes})
