"""`distrikv user`, and what `status` says about security."""

import json
import os
import pathlib
import subprocess
import tempfile

from one_node import PROGRAMS, OneNodeTest
from scripted_cluster import CONTROL, ERROR, ScriptedTest

UNKNOWN_OUTCOME = 8


class SecureNodeTest(OneNodeTest):
    is_secure = True

    def cli(self, *arguments, code=0, credentials=None):
        done = self.distrikv(*arguments, "--credentials", credentials or self.admin)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return (done.stderr if code else done.stdout).decode()

    def add(self, name, *options):
        path = self.folder / f"{name}.json"
        self.cli("user", "add", name, *options, "--out", path)
        return path

    def user(self, name):
        users = json.loads(self.cli("user", "list", "--json"))["users"]
        return next(((user["role"], user["grants"]) for user in users if user["name"] == name), None)

    def test_a_user_from_add_to_remove(self):
        shop = self.add("shop", "--write", "cart/", "--read", "price/")
        self.assertEqual(shop.stat().st_mode & 0o777, 0o600)
        self.cli("set", "cart/1", "tea", credentials=shop)
        self.assertIn("forbidden", self.cli("set", "price/tea", "0", code=2, credentials=shop))
        self.cli("user", "grant", "shop", "--read-all", "--role", "monitor")
        self.assertRegex(self.cli("user", "list"), r"shop +monitor +read +\(all keys\)")
        self.cli("user", "revoke", "shop", "--prefix", "cart/", code=2)
        self.cli("user", "revoke", "shop", "--all-prefixes", "--role", "monitor")
        self.assertEqual(self.user("shop"), ("user", []))
        self.assertIn(b"no grant", self.distrikv("user", "revoke", "shop", "--prefix", "crat/").stderr)
        self.cli("user", "remove", "shop")
        self.assertIsNone(self.user("shop"))

    def test_a_printed_token_works(self):
        path = self.add("printed", "--write-all")
        for token in (lambda: self.cli("user", "rotate", "printed").removesuffix("\n"),
                      lambda: json.loads(self.cli("user", "rotate", "printed", "--json"))["token"]):
            path.write_text(json.dumps({**json.loads(path.read_text()), "token": token()}))
            self.cli("set", "key", "value", credentials=path)

    def test_an_empty_prefix_and_a_misspelt_user_are_errors(self):
        self.assertIn("--write-all", self.cli("user", "add", "empty", "--write", "", code=2))
        self.assertIn("--all-prefixes", self.cli("user", "revoke", "admin", "--prefix", "", code=2))
        for command in (["remove"], ["rotate"], ["grant", "--read", "a"], ["revoke", "--prefix", "a"]):
            done = self.distrikv("user", *command, "empty")
            self.assertEqual((done.returncode, done.stdout), (2, b""))
            self.assertIn(b'no user "empty"', done.stderr)

    def test_nothing_changes_if_the_token_cannot_be_kept(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([os.path.join(PROGRAMS, "distrikv"), "--node", self.node, "--credentials", self.admin,
                                   "user", "add", "lost"], stdout=full, stderr=subprocess.PIPE, check=False)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.cli("user", "add", "lost", "--out", self.folder / "missing/lost.json", code=2)
        self.assertIn("token of user admin", self.cli("user", "add", "lost", "--out", self.admin, code=2))
        self.cli("user", "add", "lost", "--out", self.cluster.topology_file, code=2)
        self.assertIsNone(self.user("lost"))

    def test_an_admin_rotates_its_own_token_and_finishes_after_an_interruption(self):
        old = self.admin.read_text()
        self.assertIn("admin.token", self.cli("user", "rotate", "admin", "--out", self.admin))
        new = json.loads(self.admin.read_text())["token"]
        self.assertNotIn(new, old)
        self.assertEqual(self.admin.with_suffix(".token").read_text(), new + "\n")
        pending = self.admin.rename(f"{self.admin}.admin.pending")
        self.admin.write_text(old)
        self.cli("user", "rotate", "admin", "--out", self.admin)
        self.assertEqual(json.loads(self.admin.read_text())["token"], new)
        self.assertFalse(pending.exists())

    def test_a_node_folder_replaces_a_lost_admin_token(self):
        self.admin.unlink()
        self.admin.with_suffix(".token").unlink()
        self.cli("user", "rotate", "admin", "--out", self.admin, credentials=self.admin.parent / "nodes/a")
        self.assertIn(self.admin.with_suffix(".token").read_text().strip(), self.admin.read_text())
        self.assertEqual(self.user("admin"), ("admin", []))

    def test_a_file_that_missed_a_key_rotation_is_known_by_its_token(self):
        path = self.add("distant")
        current = json.loads(path.read_text())
        outdated = json.dumps({**current, "server_keys": ["0" * 40]})
        path.write_text(outdated)
        self.cli("user", "rotate", "distant", "--out", path)
        self.assertEqual(json.loads(path.read_text())["server_keys"], current["server_keys"])
        path.write_text(outdated)
        self.assertIn("outdated or another cluster's", self.cli("user", "rotate", "distant", "--out", path, code=2))
        self.assertEqual(path.read_text(), outdated)

    def test_a_stale_copy_of_a_token_is_named(self):
        own = self.add("second", "--role", "admin")
        done = self.distrikv("user", "rotate", "second", "--credentials", own)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"second.json does not hold the new token", done.stderr)

    def test_status_needs_a_monitor_and_changes_need_an_admin(self):
        monitor, plain = self.add("monitor", "--role", "monitor"), self.add("plain")
        self.assertRegex(self.cli("status", credentials=monitor), r"valid until \d{4}.*\n(.*\n)*All is well")
        self.assertIn("forbidden", self.cli("status", code=2, credentials=plain))
        for caller in (monitor, plain):
            for command in (["user", "list"], ["user", "remove", "plain"], ["rebalance"]):
                self.assertIn("forbidden", self.cli(*command, code=2, credentials=caller))

    def test_one_forbidden_operation_refuses_the_whole_batch(self):
        clerk = self.add("clerk", "--write", "till/", "--read", "stock/")
        self.cli("set", "till/0", "kept")

        def batch(*operations):
            text = json.dumps({"operations": [{"op": "put", "key": "till/1", "value": "v"}, *operations]})
            return self.distrikv("batch", "--credentials", clerk, text=text.encode())

        for forbidden in {"op": "put", "key": "stock/1", "value": "v"}, {"op": "get", "key": "other"}:
            done = batch({"op": "delete", "key": "till/0"}, {"op": "get", "key": "till/0"}, forbidden)
            self.assertEqual((done.returncode, done.stdout), (2, b""))
            self.assertIn(b"forbidden", done.stderr)
            self.assertEqual(self.cli("scan", "till/"), "till/0\tkept\n")
        self.assertEqual(batch({"op": "get", "key": "stock/1"}).returncode, 0)
        self.assertEqual(self.cli("get", "till/1").strip(), "v")

    def test_a_read_grant_that_restricts_nothing_gets_a_warning(self):
        for command, is_warned in ((("add", "--write", "shop/", "--read", "shop/ledger/"), True),
                                   (("grant", "--read", "tax/rates/", "--write", "tax/rates/own/"), False),
                                   (("grant", "--read", "shop/staff/"), True), (("grant", "--write", "tax/"), True)):
            done = self.distrikv("user", command[0], "warned", *command[1:])
            self.assertEqual((done.returncode, b"restricts nothing" in done.stderr), (0, is_warned), command)
            self.assertNotIn(b"not confirmed", done.stderr)

    def test_an_admin_that_gives_up_its_own_rights_gets_no_false_warning(self):
        for name, command in ("demoted", ("revoke", "--role", "admin")), ("leaver", ("remove",)):
            done = self.distrikv("user", command[0], name, *command[1:], "--credentials", self.add(name, "--role", "admin"))
            self.assertEqual((done.returncode, done.stderr), (0, b""))

    def test_watch_uses_the_credentials(self):
        reader = self.add("reader", "--read", "news/")
        self.assertIn("forbidden", self.cli("watch", "other/", code=2, credentials=reader))
        with subprocess.Popen([os.path.join(PROGRAMS, "distrikv"), "--node", self.node, "--credentials", reader, "watch",
                               "news/", "--json", "--limit", "1", "--timeout", "30"], stdout=subprocess.PIPE) as watch:
            self.assertIn(b"open", watch.stdout.readline())
            self.cli("set", "news/1", "rain")
            self.assertIn(b"rain", watch.stdout.readline())


class ScriptedUsersTest(ScriptedTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.is_decided = False
        self.cluster.on_control = self.answer

    def answer(self, node, action, to):
        is_dry_run = any(field is True for field in self.cluster.controls[-1])
        return (CONTROL, ["done"]) if is_dry_run or self.is_decided else (ERROR, [UNKNOWN_OUTCOME, "no confirmation"])

    def test_the_token_is_printed_when_the_outcome_is_unknown(self):
        done = self.distrikv("user", "add", "shop", timeout="1")
        self.expect(done, 3, "unknown_outcome", "Keep the printed token")
        self.assertRegex(done.stdout, rb"^dkv_\w{64}\n$")

    def test_a_repeated_command_sends_the_token_that_was_kept(self):
        admin, out = self.folder / "admin.json", self.folder / "shop.json"
        admin.write_text(json.dumps({"token": "t" * 40, "server_keys": ["0" * 39 + "9"]}))
        command = ["user", "add", "shop", "--out", out, "--credentials", admin, "--allow-open"]
        self.expect(self.distrikv(*command, timeout="1"), 3, "shop.json.shop.pending")
        kept, sent = (self.folder / "shop.json.shop.pending").read_text(), self.cluster.controls[-1][1:]
        self.assertFalse(out.exists())
        self.is_decided = True
        self.expect(self.distrikv(*command), 0, "remove allow_open")
        self.assertEqual((out.read_text(), self.cluster.controls[-1][1:]), (kept, sent))

    def test_a_change_names_an_isolated_node_that_lacks_it(self):
        self.is_decided = True
        self.cluster.version += 1
        self.cluster.isolated, self.cluster.old = {"gamma"}, {"gamma": self.cluster.primary}
        for command in ("remove",), ("rotate",), ("grant", "--read", "a"), ("revoke", "--role", "admin"):
            self.expect(self.distrikv("user", command[0], "admin", *command[1:]), 0, "node gamma has not confirmed")

    def test_status_warns_of_an_open_cluster_beyond_loopback(self):
        self.cluster.in_sync, self.cluster.durable["gamma"] = ["beta", "gamma"], 90
        self.expect(self.distrikv("status"), 0, "Warning: The cluster is open", "All is well")
        self.assertEqual(len(json.loads(self.distrikv("status", "--json").stdout)["warnings"]), 1)
