"""Records that leave through `export` and return through `import` mean the same, and no part passes as the whole."""

import gzip
import io
import itertools
import json
import select
import signal
import socket
import subprocess
import time
from typing import Any

import msgpack

from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

HOUR_MS = 3_600_000
UNIX_TIME = 1_800_000_000
FORMATS = ("json", "msgpack")
MARKER = ".distrikv-restore"


class RoundTripTest(SystemTest):
    def setUp(self) -> None:
        self.nodes: Cluster = self.cluster({"s": ["a"]}, ["a"])
        self.backup = str(self.nodes.folder / "backup")

    def run_cli(self, *arguments: str, data: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(self.nodes.command(*arguments), input=data, capture_output=True, timeout=2 * PATIENCE_S, check=False)

    def output(self, *arguments: str, data: bytes = b"") -> bytes:
        return bytes(self.succeeds(self.run_cli(*arguments, data=data)))

    def imported(self, data: bytes, *options: str) -> Any:
        return json.loads(self.output("import", "--json", *options, data=data))

    def refused(self, data: bytes, *options: str) -> str:
        done = self.run_cli("import", *options, data=data)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn(b"nothing was stored", done.stderr)
        return done.stderr.decode()

    def take_ttls(self) -> dict[str, int]:
        """Deletes all keys. Returns the TTLs that they had."""
        records = [json.loads(line) for line in self.output("scan", "--json").splitlines()]
        self.output("del-all", "--everything")
        return {record["key"]: record.get("ttl_ms", 0) for record in records}

    def export_from_each_source(self, *selections: list[str]) -> list[list[subprocess.CompletedProcess[bytes]]]:
        """For each selection, its exports from the cluster, with --live, from a backup and from the data folder."""
        is_incomplete = self.run_cli("get", MARKER).returncode == 0
        self.assertEqual(self.run_cli("backup", self.backup, "--full-speed").returncode, int(is_incomplete))
        exports = [[self.run_cli("export", *selection, *source) for source in ([], ["--live"], ["--from", self.backup])] for selection in selections]
        self.nodes.stop("a")
        for selection, done in zip(selections, exports):
            done.append(self.run_cli("export", *selection, "--data", str(self.nodes.data("a"))))
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        return exports


def aged(export: bytes, age_ms: int) -> bytes:
    """The export as it would be if it were so much older."""
    if export.startswith(b"{"):
        records = [json.loads(line) for line in export.splitlines()]
        return json.dumps([one | {"ttl_from_ms": one["ttl_from_ms"] - age_ms} if "ttl_ms" in one else one for one in records]).encode()
    return b"".join(msgpack.packb([*one[:6], one[6] - age_ms] if one[4] else one) for one in msgpack.Unpacker(io.BytesIO(export)))


class Deadlines(RoundTripTest):
    def test_an_expired_token_stays_gone(self) -> None:
        def save_token() -> list[bytes]:
            self.output("set", "token", "secret", "--ttl", "3s")
            return [export] if (export := self.output("export")) else []

        [export] = eventually(save_token, "the token is exported in time")
        eventually(lambda: self.run_cli("get", "token").returncode == 1, "the token expires")
        eventually(lambda: self.imported(export) == {"imported": 0, "expired": 1}, "the import skips it", timeout_s=10)
        self.output("set", "token", "renewed")
        done = self.run_cli("import", data=export)
        self.assertEqual((done.stdout, done.stderr), (b"imported 0 records; skipped 1 keys that had expired\n", b""))
        self.assertEqual(self.output("get", "token"), b"renewed")

    def test_each_source_and_format_has_the_deadlines(self) -> None:
        self.imported(b"key,value,ttl,content_type\nday,1,24h,a/b\nhour,1,1h,\nplain,1,,\n")
        for done in itertools.chain(*self.export_from_each_source(*(["--format", form] for form in FORMATS))):
            export = aged(self.succeeds(done), 2 * HOUR_MS)
            for options, hours in (["--resume-ttls"], {"day": 24, "hour": 1, "plain": 0}), ([], {"day": 22, "plain": 0}):
                self.take_ttls()
                self.imported(export, *options)
                self.assertEqual({key: round(ms / HOUR_MS) for key, ms in self.take_ttls().items()}, hours, done.args)

    def test_an_undo_file_and_a_backups_history_have_them_too(self) -> None:
        self.output("set", "k", "old", "--ttl", "1h")
        self.output("backup", self.backup, "--full-speed")
        self.output("set", "k", "new", "--ttl", "1h")
        undo = self.nodes.folder / "undo.jsonl"
        self.output("restore", self.backup, "--prefix", "k", "--overwrite", "--yes", "--undo", str(undo))
        read = (json.loads(self.output(command, "k", "--from", self.backup, "--json")) for command in ("get", "history"))
        for record in json.loads(undo.read_bytes().splitlines()[-1]), *read:
            self.assertEqual(self.imported(json.dumps(record).encode()), {"imported": 1})
            record.get("undo", record.get("point"))["time_ms"] -= 2 * HOUR_MS
            self.assertEqual(self.imported(json.dumps(record).encode()), {"imported": 0, "expired": 1})
            self.assertEqual(self.imported(json.dumps(record).encode(), "--resume-ttls"), {"imported": 1})

    def test_edited_records_keep_their_meaning(self) -> None:
        now = time.time_ns() // 1_000_000
        rows = [f"no ttl,,{now}", f"no time,{HOUR_MS},", f"fast clock,{HOUR_MS},{now + 9 * HOUR_MS}",
                "replaced,,", f"replaced,1,{now - 5}", f"twice,1,{now - 5}", f"twice,1,{now - 5}"]
        self.output("set", "twice", "the cluster's")
        self.imported("".join(f"{row},value\n" for row in ["key,ttl_ms,ttl_from_ms", *rows]).encode())
        eventually(lambda: self.run_cli("get", "replaced").returncode == 1, "the last record of a key counts")
        self.assertEqual({key: round(ms / HOUR_MS) for key, ms in self.take_ttls().items()}, {"no ttl": 0, "no time": 1, "fast clock": 1, "twice": 0})
        for wrong in now // 1000, now * 1000, "1.8E+12", "today":
            self.assertRegex(self.refused(f"key,value,ttl_ms,ttl_from_ms\nk,v,5,{wrong}".encode()), "line 2: 'ttl_from_ms'")

    def test_a_unix_time_is_no_ttl_unless_a_store_had_it(self) -> None:
        batch = json.dumps({"operations": [{"op": "put", "key": "k", "value": "v", "ttl": f"{UNIX_TIME}s"}]}).encode()
        commands = "set k v --ttl {}", "incr k --ttl {}", "touch k {}", "lease create {}", "lock k --ttl {} -- true"
        for command, ttl in [*itertools.product(commands, (UNIX_TIME, UNIX_TIME * 1000, f"{UNIX_TIME}s")), ("batch", "")]:
            done = self.run_cli(*command.format(ttl).split(), data=batch)
            self.assertEqual((done.returncode, b"timestamp" in done.stderr), (2, True), done)
        for name, ttl in ("ttl", f"{UNIX_TIME}s"), ("ttl_ms", UNIX_TIME * 1000):
            for text in json.dumps({"key": "k", "value": "v", name: ttl}), f"key,value,{name}\nk,v,{ttl}":
                self.assertIn("timestamp", self.refused(text.encode()))
        self.output("set", "century", "v", "--ttl", "36500d")
        older_line = json.dumps({"key": "k", "value": "v", "version": "1-1", "ttl_ms": UNIX_TIME * 1000}).encode()
        for export in older_line, msgpack.packb([b"k", b"v", 1, 1, UNIX_TIME * 1000]):
            self.assertEqual(self.imported(export), {"imported": 1})
        self.assertEqual(self.imported(self.output("export")), {"imported": 2})


class Queues(RoundTripTest):
    def test_a_prefix_spares_its_queues_and_names_them(self) -> None:
        self.output("set", "shop/order", "tea")
        self.assertLess(self.nodes.http("a", "POST", "/v1/queues/shop/mail", b"hello").status, 300)
        spared = [["shop/"], ["--start", "shop/"]]
        included = [["shop/", "--with-queues"], ["shop/{mail}.queue/"], []]
        for selection, exports in zip(spared + included, self.export_from_each_source(*spared, *included)):
            for done in exports:
                self.assertEqual(b"hello" in self.succeeds(done), selection in included, done.args)
                self.assertEqual(b"shop/mail. To export them too, add --with-queues" in done.stderr, selection in spared, done)
                self.assertEqual(b"tea" in done.stdout, selection != ["shop/{mail}.queue/"])


class Failures(RoundTripTest):
    def test_import_refuses_a_failed_export(self) -> None:
        missing = str(self.nodes.folder / "missing")
        whole = {"json": b'{"key":"k","value":"v"}\n', "msgpack": msgpack.packb([b"k", b"v", 1, 1, 0])}
        for form, mistake in itertools.product(FORMATS, (["--from", missing], ["--data", missing], ["--credentials", missing, "--json"])):
            failed = self.run_cli("export", "--format", form, *mistake)
            self.assertEqual(failed.returncode, 2)
            self.assertRegex(self.refused(failed.stdout), "the export has failed.*missing")
            self.assertIn("--allow-partial", self.refused(gzip.compress(whole[form] + failed.stdout), "--ignore-unknown-fields"))
            self.assertEqual(self.imported(whole[form] + failed.stdout, "--allow-partial"), {"imported": 1})
        for command in ["export", "--typo"], ["--node=", "export"], ["export", "--timeout=0"], ["export-set-aside"], ["export-set-aside", missing]:
            failed = subprocess.run([self.nodes.programs / "distrikv", *command], capture_output=True, check=False)
            self.assertIn("the export has failed", self.refused(failed.stdout), command)

    def test_import_refuses_an_export_that_a_signal_has_ended(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        node = f"127.0.0.1:{silent.getsockname()[1]}"
        for form in FORMATS:
            command = [self.nodes.programs / "distrikv", "--node", node, "--timeout", "10m", "export", "--format", form]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as export:
                self.assertTrue(select.select([silent], [], [], PATIENCE_S)[0])
                export.terminate()
                self.assertIn("interrupted", self.refused(export.communicate()[0]))
            self.assertEqual(export.returncode, -signal.SIGTERM)
            while select.select([silent], [], [], 0)[0]:
                silent.accept()[0].close()

    def test_an_incomplete_restore_is_exported_only_on_request(self) -> None:
        self.output("set", "shop/order", "tea")
        self.output("set", MARKER, '{"point":1}')
        everything, prefix, *allowed = self.export_from_each_source([], ["shop/"], ["--allow-partial"], ["shop/", "--allow-partial"])
        for done in *everything, *prefix:
            self.assertEqual(done.returncode, 2, done)
            self.assertRegex(self.refused(done.stdout), "restore.*export --allow-partial")
        for done in itertools.chain(*allowed):
            self.assertEqual(json.loads(self.succeeds(done))["key"], "shop/order")
            self.assertIn(b"lacks keys", done.stderr)
