"""`distrikv undo`, and what `import` makes of the same files."""

import gzip
import json
import os
import pathlib
import re
import subprocess
import unittest.mock

from nodes import PROGRAMS, RELEASED_DATA, eventually
from test_restore_safety import EXACT, RestoreTest


def shell(command, answer="", **variables):
    environment = os.environ | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"} | variables
    return subprocess.run(["bash", "-c", command], input=answer, env=environment, capture_output=True, text=True, check=False)


class UndoCommandTest(RestoreTest):
    def records(self):
        """Values, content types, and TTLs in hours."""
        lines = map(json.loads, self.succeeds(self.nodes.cli("export")).splitlines())
        return [one | {"version": "", "ttl_from_ms": 0, "ttl_ms": round(one.get("ttl_ms", 0) / 3_600_000)} for one in lines]

    def roll_back(self, **options):
        """Makes a mistake of each kind, and rolls it back. Returns the records before the rollback."""
        self.start(**options)
        self.client.put_many(dict.fromkeys(["same", "changed", "deleted", b"deleted\xff", "retyped"], "old"))
        self.client.put("touched", "old", ttl=3600)
        self.back_up()
        for key in "deleted", b"deleted\xff":
            self.client.delete(key)
        self.client.put_many({"changed": "€\n", "extra": "", b"extra\xfe": b"\0\xff"})
        self.client.put("retyped", "old", content_type="a/b")
        self.succeeds(self.nodes.cli("touch", "touched", "5h"))
        before = self.records()
        self.result = self.restore(*EXACT)
        self.file = pathlib.Path(self.result["undo"]["path"])
        return before

    def try_undo(self, *options, file=None):
        return self.nodes.cli("undo", str(file or self.file), "--yes", "--json", *options)

    def undo(self, *options, file=None):
        return json.loads(self.succeeds(self.try_undo(*options, file=file)))

    def refuses(self, done, pattern):
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertRegex(done.stderr, pattern)


class Inverse(UndoCommandTest):
    def test_it_brings_back_the_earlier_state_and_can_be_undone_itself(self):
        before = self.roll_back()
        restored, saved = self.records(), self.result["undo"]
        self.assertEqual((saved["records"], saved["added"]), (5, 2))
        self.assertEqual(re.findall("^  (distrikv .*)", self.result["stderr"], re.MULTILINE), [saved["undo_command"], saved["command"]])
        preview = self.undo("--dry-run")
        self.assertEqual([preview[field] for field in ("missing", "differing", "extra", "undo")], [2, 3, 2, None])
        self.refuses(shell(saved["undo_command"], answer="no\n"), "extra: 2, to be DELETED(.|\n)*not confirmed")
        self.assertEqual(self.records(), restored)

        result = json.loads(self.succeeds(shell(saved["undo_command"] + " --json", answer="test\n")))
        self.assertEqual((result["restored"], result["deleted"], result["kept"], self.records()), (5, 2, 0, before))
        again = self.undo()
        self.assertEqual((again["equal"], again["restored"], again["undo"]), (7, 0, None))
        self.undo(file=result["undo"]["path"])
        self.assertEqual(self.records(), restored)

    def test_a_finished_undo_does_not_bring_back_a_key_that_a_client_deleted_again(self) -> None:
        """Such a key looks as the restore left it."""
        self.roll_back()
        self.file = self.file.rename(self.nodes.folder / "undo.jsonl")
        self.undo("--dry-run")
        self.undo("--no-undo")
        self.client.delete("extra")
        copy = self.nodes.folder / "elsewhere/copy.gz"
        copy.parent.mkdir()
        copy.write_bytes(gzip.compress(self.file.read_bytes()))
        self.refuses(self.try_undo(file=copy), "has finished before.*--again; nothing was written")
        with unittest.mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.nodes.folder / "another user")):
            self.refuses(self.try_undo(), "has finished before")
        self.assertEqual([one["code"] for one in self.undo("--dry-run")["warnings"]], ["already_undone"])
        self.assertIsNone(self.client.get("extra"))
        self.assertEqual(self.undo("--again")["restored"], 1)

    def test_an_interrupted_undo_resumes(self) -> None:
        self.start()
        self.back_up()
        self.client.put_many({f"k{number}": "new" for number in range(3000)})
        before, self.file = self.contents(), self.restore(*EXACT)["undo"]["path"]
        limited = ["bash", "-c", 'trap "" XFSZ; ulimit -f 200; exec "$@"', "bash"]
        done = subprocess.run([*limited, *self.nodes.command("undo", self.file, "--yes")], capture_output=True, check=False)
        self.assertEqual((done.returncode, self.contents() == before), (3, False))
        self.assertEqual((self.undo()["kept"], self.contents() == before), (0, True))

    def test_a_user_of_one_prefix_undoes_a_restore_that_only_added_keys(self):
        self.start(secure=True)
        self.client.put_many({"shop/1": "tea", "shop/2": "rice"})
        self.back_up()
        self.client.delete("shop/1")
        login = self.nodes.folder / "app.json"
        self.succeeds(self.nodes.cli("user", "add", "app", "--write", "shop/", f"--out={login}"))
        done = shell(f"cd {self.nodes.folder} && distrikv restore 'my backup' --prefix shop/ --yes --json",
                     DISTRIKV_NODES=self.nodes.rpc("a"), DISTRIKV_CREDENTIALS=login.name)
        command = json.loads(self.succeeds(done))["undo"]["undo_command"]
        self.assertEqual(self.succeeds(shell(command + " --yes")), "Restored 0 keys and deleted 1\n")
        self.assertEqual(self.contents(), {b"shop/2": b"rice"})

    def test_it_keeps_and_lists_the_keys_that_were_changed_since(self):
        self.roll_back()
        self.client.put_many({"deleted": "client", "extra": "client"})
        self.client.delete("changed")
        self.succeeds(self.nodes.cli("touch", "touched", "2h"))
        lease = self.nodes.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        self.succeeds(self.nodes.cli("set", "retyped", "old", "--lease", lease))
        changed = ["changed", "deleted", "extra", "retyped", "touched"]
        self.assertEqual(self.undo("--dry-run")["kept"], 5)
        for written in 1, 0:
            done = self.try_undo()
            result = json.loads(done.stdout)
            self.assertEqual((done.returncode, result["kept"], result["restored"], result["deleted"]), (1, 5, written, written))
            self.assertEqual(sorted(re.findall("and kept: (.*)", done.stderr)), changed)
            self.assertEqual(sorted(one["key"] for one in result["kept_keys"]), changed)
        self.assertEqual(self.contents(), {b"same": b"old", b"deleted": b"client", b"extra": b"client", b"extra\xfe": b"\0\xff",
                                           b"retyped": b"old", b"touched": b"old"})

    def test_it_keeps_what_a_client_writes_after_the_preview(self):
        self.roll_back()
        with subprocess.Popen(self.nodes.command("undo", str(self.file)), text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            self.assertTrue(any("DELETED" in line for line in process.stderr))
            meanwhile = dict.fromkeys([b"changed", b"deleted", b"extra"], b"client")
            self.client.put_many(meanwhile)
            output = process.communicate("test\n")[0]
        self.assertEqual((process.returncode, output), (1, "Restored 3 keys and deleted 1; kept 3 keys that were changed since the restore\n"))
        self.assertLessEqual(meanwhile.items(), self.contents().items())

    def test_deadlines_are_kept(self):
        self.start()
        self.client.put("overwritten token", "old")
        self.client.put("session", "old", ttl=2)
        self.back_up()
        self.client.put("session", "new", ttl=3600)
        self.client.put_many({"token": "new", "overwritten token": "new", "clock": ""}, ttl=3)
        self.file = self.restore(*EXACT, "--after", "clock")["undo"]["path"]
        eventually(lambda: self.client.get("clock") is None and self.client.get("session") is None, "the TTLs run out")
        eventually(lambda: {"missing": 1, "differing": 0}.items() <= self.undo("--dry-run").items(), "this machine's clock agrees")
        self.assertEqual((self.undo()["kept"], self.contents()), (0, {b"session": b"new"}))
        self.assertTrue(0 < self.ttl_ms("session") < 3_598_000)

    def test_a_ttl_that_the_restore_changed_a_little_is_undone_once(self) -> None:
        self.start()
        ttls = {"shortened": 3620, "lengthened": 3540}
        for key in ttls:
            self.client.put(key, "same", ttl=3600)
        self.back_up()
        for key, ttl in ttls.items():
            self.client.put(key, "same", ttl=ttl)
        self.file = self.restore(*EXACT)["undo"]["path"]
        self.assertEqual(self.undo()["restored"], 2)
        again = self.undo()
        self.assertEqual((again["equal"], again["restored"]), (2, 0))

    def test_it_finishes_under_a_quota_that_both_states_fit(self):
        self.start(second_node="b")
        large = b"v" * 12_000
        self.client.put_many({f"q/{group}{number}": large for group in "am" for number in range(40)} | {f"q/n{n}": "" for n in range(40)})
        self.back_up()
        self.succeeds(self.nodes.cli("del-all", "q/a"))
        self.client.put_many({f"q/{group}{number}": large for group in "nz" for number in range(40)} | {f"q/m{n}": "" for n in range(40)})
        before = self.contents()
        self.succeeds(self.nodes.cli("quota", "set", "q/", "1MiB"))
        result = self.undo(file=self.restore(*EXACT)["undo"]["path"])
        self.assertEqual((result["restored"], result["deleted"], self.contents() == before), (120, 40, True))

    def test_a_restore_that_stopped_halfway_is_undone(self):
        self.start()
        self.client.put_many({f"k{number}": "old" for number in range(3000)})
        self.back_up()
        self.succeeds(self.nodes.cli("del-all", "k1"))
        self.client.put_many({f"k2{number}": "new" for number in range(1200)})
        before, file = self.contents(), self.nodes.folder / "undo"
        limited = ("bash", "-c", 'trap "" XFSZ; ulimit -f 200; exec "$@"', "bash")
        self.assertEqual(self.attempt(*EXACT, "--undo", str(file), launcher=limited).returncode, 3)
        self.assertFalse(self.contents() == before)
        with file.open("ab") as end:
            end.write(bytes(4096) + b"\xff\n")  # as after a power loss
        self.assertEqual((self.undo(file=file)["kept"], self.contents() == before), (0, True))


class OtherCluster(UndoCommandTest):
    def test_the_commands_name_their_nodes_and_a_twin_is_refused(self):
        self.start()
        self.client.put("k", "backed up")
        self.back_up()
        production, read_production = self.nodes, self.client.get
        self.start()
        self.client.put("k", "staging")
        done = shell(f"distrikv restore '{self.backup}' --everything --exact --yes --json", DISTRIKV_NODES=self.nodes.rpc("a"))
        saved = json.loads(self.succeeds(done))["undo"]
        self.refuses(production.cli("undo", saved["path"], "--yes"), "another cluster, also named test.*nothing was written")
        for command in saved["undo_command"] + " --yes", saved["command"]:
            self.succeeds(shell(command, DISTRIKV_NODES=production.rpc("a")))
            self.assertEqual((read_production("k"), self.client.get("k")), (b"backed up", b"staging"))
            self.client.put("k", "backed up")

    def test_a_copy_of_the_data_folder_at_another_address_is_refused(self):
        self.roll_back()
        self.nodes.stop("a")
        self.nodes.options = ["--new-hosts", f"a={self.nodes.new_host('a')}"]
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        self.refuses(self.try_undo(), "another cluster")

    def test_a_cluster_stays_the_same_with_new_keepers(self):
        before = self.roll_back(second_node="b")
        self.succeeds(self.nodes.cli("node", "keepers", "b", "--timeout=60"))
        eventually(lambda: self.nodes.http("a", "GET", "/v1/topology").json()["keepers"] == ["b"], "node a knows the new keeper")
        self.client.delete("same")
        self.assertNotIn("another cluster", self.restore("--prefix", "same")["stderr"])
        self.undo()
        self.assertEqual(self.records(), before)


class Files(UndoCommandTest):
    def test_the_spelling_of_a_file_does_not_matter(self):
        before = self.roll_back()
        text = self.file.read_text(encoding="utf-8")
        windows = text.replace("\n", "\r\n")
        respelled = "\n\n".join(json.dumps(json.loads(line), sort_keys=True) for line in text.splitlines())
        for content in windows.encode("utf-8-sig"), windows.encode("utf-16"), gzip.compress(text.encode()), respelled.encode():
            self.file.write_bytes(content)
            redo = self.undo()["undo"]["path"]
            self.assertEqual(self.records(), before)
            self.undo(file=redo)

    def test_a_damaged_file_is_named_and_changes_nothing(self):
        self.roll_back()
        restored, intact = self.records(), self.file.read_bytes()
        lines = intact.splitlines(keepends=True)
        cases = {b"": "is empty", lines[0]: "truncated after its first line", b"".join(lines[:-1]): "truncated.*6 of 7",
                 intact[:-9]: "truncated in line 9", intact[:40]: "truncated in line 2", b"".join(lines[2:]): "not a whole undo file",
                 b"".join(lines[:3] + lines[4:]): "lines were removed", intact * 2: "another undo file starts at line 10",
                 intact.replace(b'"old"', b'"odd"'): r"line \d .* damaged or was edited.*checksum",
                 intact.replace(b'7","check', b'6","check', 1): "line 2 .* damaged", intact.replace(b'"wrote"', b'"wrot"'): "checksum",
                 intact.replace(b'"time_ms":', b'"time_ms":[],"x":'): "line 3 .* wrong type",
                 intact.replace(b"old", b"o\xffd"): r"cannot read line \d.*not UTF-8", gzip.compress(intact)[:-30]: "gzip data is truncated"}
        for content, pattern in cases.items():
            self.file.write_bytes(content)
            self.refuses(self.try_undo(), pattern + ".*nothing was written")
        self.refuses(self.try_undo(file=self.nodes.folder / "missing"), "cannot be opened")
        self.refuses(self.try_undo(file=self.nodes.folder), "cannot read")
        self.refuses(self.try_undo(file="/dev/stdin"), "cannot be a pipe")
        self.assertEqual(self.records(), restored)

    def test_import_brings_back_only_the_records(self):
        before = self.roll_back()
        restored, added = self.records(), [one for one in self.records() if one not in before and one["value"] == "old" and
                                           one.get("key") not in ("changed", "retyped", "touched")]

        def imported(command):
            done = shell(f"{command} | distrikv import --json", DISTRIKV_NODES=self.nodes.rpc("a"), FILE=str(self.file))
            return json.loads(self.succeeds(done))["imported"], done.stderr

        self.assertEqual((imported("""grep '"key":"deleted"' "$FILE" """)[0], self.records()), (0, restored))
        self.assertEqual((imported("""grep '"key":"changed"' "$FILE" """)[0], self.client.get("changed")), (1, "€\n".encode()))
        count, warnings = imported('cat "$FILE"')
        self.assertEqual((count, len(added)), (5, 2))
        self.assertCountEqual(self.records(), before + added)
        self.assertEqual(imported('head -n 3 "$FILE" | head -c -5')[0], 0)
        self.assertEqual(warnings, "")

    def test_a_file_of_0_5_0_is_left_to_import(self):
        """Its restore has replaced "new" with "old"."""
        self.start()
        self.client.put("k", "old")
        self.file = RELEASED_DATA / "5a38a0e/undo.jsonl"
        done = self.try_undo()
        self.refuses(done, "from 0.5.0")
        self.assertEqual(self.contents(), {b"k": b"old"})
        self.succeeds(shell(re.findall("`(.*)`", done.stderr)[0]))
        self.assertEqual(self.contents(), {b"k": b"new"})
