"""An export of a cluster is of one moment, or is refused."""

import concurrent.futures
import contextlib
import json
import os
import random
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator

import distrikv
from nodes import PATIENCE_S, Cluster, eventually
from system_test import SystemTest

MANY = 5000  # several pages, and too many for a transaction
ADVICE = "cannot export one moment: .*--live"


class Export(SystemTest):
    def setUp(self) -> None:
        self.nodes: Cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], secure=True)
        self.client = self.connect()
        self.reader = self.nodes.folder / "reader.json"
        self.succeeds(self.nodes.cli("user", "add", "reader", "--read", "bank/", f"--out={self.reader}"))
        self.scratch = self.nodes.folder / "scratch"  # missing, unless a test makes it

    def connect(self) -> distrikv.Client:
        return self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=PATIENCE_S, credentials=self.nodes.credentials))

    def open_accounts(self, prefix: str, count: int) -> list[str]:
        keys = [f"{prefix}{number:05}" for number in range(count)]
        self.client.put_many(dict.fromkeys(keys, "100"))
        return keys

    def transfers(self, keys: list[str]) -> contextlib.AbstractContextManager[None]:
        return self.transactions(lambda choice: [distrikv.increment(key, 1 if index % 2 else -1) for index, key in enumerate(choice.sample(keys, 20))])

    @contextlib.contextmanager
    def transactions(self, make: Callable[[random.Random], list[distrikv.Operation]]) -> Iterator[None]:
        stop, has_begun = threading.Event(), threading.Event()

        def write(client: distrikv.Client, choice: random.Random) -> None:
            while not stop.is_set():
                client.execute_atomically(make(choice))
                has_begun.set()

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, self.connect(), random.Random(seed)) for seed in range(2)]
            try:
                self.assertTrue(has_begun.wait(PATIENCE_S))
                yield
            finally:
                stop.set()
        for writer in writers:
            writer.result()

    def export(self, *arguments: str, as_admin: bool = False) -> subprocess.CompletedProcess[str]:
        return self.nodes.cli("export", *arguments, "--scratch", str(self.scratch), credentials=None if as_admin else self.reader)

    def assert_balanced(self, done: subprocess.CompletedProcess[str], keys: list[str]) -> None:
        records = [json.loads(line) for line in self.succeeds(done).splitlines()]
        self.assertTrue([one["key"] for one in records] == keys)
        self.assertEqual(sum(int(one["value"]) for one in records), 100 * len(keys))

    def refusal(self, keys: list[str], as_admin: bool = False) -> subprocess.CompletedProcess[str]:
        """An export may also find a pause in the transfers."""
        def attempt() -> list[subprocess.CompletedProcess[str]]:
            done = self.export("bank/", as_admin=as_admin)
            if done.returncode == 0:
                self.assert_balanced(done, keys)
            return [done] if done.returncode else []
        [done] = eventually(attempt, "an export is refused")
        self.assertRegex(done.stderr, ADVICE)
        self.assertRegex(json.loads(done.stdout)["error"]["message"], ADVICE)
        return done

    def test_a_reader_gets_one_moment_of_a_small_prefix_or_a_tag(self) -> None:
        for prefix, count in ("bank/small/", 200), ("bank/{tag}/", MANY):
            keys = self.open_accounts(prefix, count)
            with self.transfers(keys):
                for selection in [prefix], [prefix, "--consistent"], ["--start", f"{prefix}0", "--end", f"{prefix}1"]:
                    self.assert_balanced(self.export(*selection), keys)

    def test_a_key_that_is_renamed_meanwhile_is_exported_once(self) -> None:
        """Its two names lie on different pages of the scan."""
        def rename(choice: random.Random) -> list[distrikv.Operation]:
            number, (old, new) = choice.randrange(MANY), choice.sample("ab", 2)
            return [distrikv.delete(f"bank/{{tag}}/{old}{number:05}"), distrikv.put(f"bank/{{tag}}/{new}{number:05}", "100")]

        self.open_accounts("bank/{tag}/a", MANY)
        with self.transactions(rename):
            for _ in range(3):
                keys = [json.loads(line)["key"] for line in self.succeeds(self.export("bank/{tag}/")).splitlines()]
                self.assertTrue(sorted(int(key[-5:]) for key in keys) == list(range(MANY)))

    def test_a_tag_needs_only_its_own_shard(self) -> None:
        prefix = next(f"bank/{{{tag}}}/" for tag in range(99) if self.nodes.http("a", "GET", f"/v1/kv/%7B{tag}%7D").headers["X-Shard"] == "s1")
        keys = self.open_accounts(prefix, MANY)
        self.nodes.kill("b")
        with self.transfers(keys):
            self.assert_balanced(self.export(prefix), keys)

    def test_a_reader_gets_quiet_keys_beside_busy_ones(self) -> None:
        keys = self.open_accounts("bank/quiet/", MANY)
        self.client.put("bank/typed", "{}", content_type="a/b")
        lease = self.nodes.http("a", "POST", "/v1/leases?ttl=1h").body.decode()
        self.succeeds(self.nodes.cli("set", "bank/quiet/leased", "held", "--lease", lease))
        with self.transfers(self.open_accounts("other/", 200) + self.open_accounts("bank/{jobs}.queue/", 200)):
            self.assert_balanced(self.export("bank/quiet/"), keys)
            done, live = self.export("bank/"), self.export("bank/", "--live")
        self.assertTrue(self.succeeds(done) == self.succeeds(live))
        self.assertIn("skipped 1 keys that belong to a lease", done.stderr)

    def test_many_busy_keys_need_a_backup_that_leaves_no_trace(self) -> None:
        keys = self.open_accounts("bank/", MANY)
        self.open_accounts("other/", 10)
        with self.transfers(keys):
            self.assertIn("--scratch", self.refusal(keys, as_admin=True).stderr)
            self.scratch.mkdir()
            self.assertIn("needs the role admin", self.refusal(keys).stderr)
            self.assertEqual(len(self.succeeds(self.export("bank/", "--live")).splitlines()), MANY)
            for _ in range(3):
                self.assert_balanced(self.export("bank/", as_admin=True), keys)

            def interrupt() -> bool:
                with subprocess.Popen(self.nodes.command("export", "--scratch", str(self.scratch)), stdout=subprocess.DEVNULL) as process:
                    eventually(lambda: os.listdir(self.scratch) or process.poll() is not None, "the backup has begun", interval_s=0.001)
                    process.send_signal(signal.SIGTERM)
                return process.returncode != 0
            eventually(interrupt, "a signal meets the backup")
        self.assertEqual(os.listdir(self.scratch), [])
        self.assertNotRegex(self.nodes.http("a", "GET", "/metrics").body, rb"\ndistrikv_backup_age_seconds\S* \d")

    def test_only_keys_that_change_need_temporary_space(self) -> None:
        self.client.put_many({f"bank/{{tag}}/{number:02}": "v" * 1_000_000 for number in range(60)})
        live = self.succeeds(self.export("bank/", "--live"))
        self.assertTrue(self.succeeds(self.export("bank/")) == live)

        command = self.nodes.command("export", "bank/", "--scratch", str(self.scratch), credentials=self.reader)
        for has_space in False, True:
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
                assert process.stdout
                os.read(process.stdout.fileno(), 1)  # the full pipe now holds the command
                self.client.put("bank/{tag}/59", "w" * 1_000_000 if not has_space else "changed")
                output, errors = process.communicate()
            if has_space:
                self.assertEqual((process.returncode, output.count(b"\n"), b"changed" in output), (0, 60, False))
            else:
                self.assertRegex(errors.decode(), "--scratch.*--live")
                self.assertEqual(process.returncode, 3)
                self.scratch.mkdir()
