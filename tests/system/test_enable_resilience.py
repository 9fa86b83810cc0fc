"""The upgrade from 0.2.0: its leases and unfinished transactions survive it, and its clients outlive `distrikv enable`."""

import concurrent.futures
import shutil
import subprocess

from nodes import PATIENCE_S, PROGRAMS, eventually
from test_transactions import APART, TransactionTest, put

THREE_COPIES = {"s1": "abc", "s2": "bca", "s3": "cab"}
ADVICE = "run: distrikv enable"
TYPESCRIPT_USER = """
import assert from "node:assert/strict";
import { Client } from "./package/dist/index.js";

const [node, ...keys] = process.argv.slice(1);
const client = new Client({ nodes: [node], timeoutMs: 60_000 });
await client.withLock("lock", () => client.transact(async txn => {
  for (const key of keys) txn.put(key, `${await txn.get(key)} ts`);
}));
assert.equal(await client.count("key"), keys.length);
const entry = await client.getEntry(keys[0]);
const changed = client.wait(keys[0], entry.version);
await client.put(keys[0], entry.value);
assert.notEqual((await changed).version, entry.version);
"""


class Upgrade(TransactionTest):
    commit = "2bd0112"

    def start_released(self, shards=THREE_COPIES, keepers="abc"):
        self.nodes = self.cluster(shards, keepers, start=False)
        self.nodes.programs = self.release(self.commit)
        self.nodes.start(*"abc")
        self.nodes.wait_healthy()
        self.nodes.programs = PROGRAMS

    def restart(self, *nodes, programs=PROGRAMS):
        for node in nodes:
            self.assertEqual(self.nodes.stop(node), 0)
            self.nodes.programs = programs
            self.nodes.start(node)
            self.nodes.programs = PROGRAMS
            self.nodes.wait_healthy()

    def enable(self):
        self.succeeds(self.nodes.cli("enable", "--timeout=60"))

    def released_cli(self, *arguments):
        """That program is built on the released C++ client."""
        command = [self.release(self.commit) / "distrikv", *self.nodes.command("--timeout=60", *arguments)[1:]]
        return self.succeeds(subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False))

    def released_client(self):
        return self.enterContext(self.released_package(self.commit).Client(list(map(self.nodes.rpc, "abc")), timeout=PATIENCE_S))

    def test_the_command_needs_every_node_and_status_then_advises_it(self):
        self.start_released()
        self.restart("a", "b")
        for form in (["enable"], ["enable", "resilience"]) if self.commit == "2bd0112" else (["enable"],):
            for node in "ac":
                refused = self.nodes.cli(*form, "--timeout=2", through=node)
                self.assertEqual(refused.returncode, 3, refused.stdout + refused.stderr)
            self.assertIn(b"them. Upgrade c", self.nodes.http("a", "PUT", "/v1/" + "/".join(form)).body)
        self.assertNotIn(ADVICE, self.nodes.cli("status").stdout)
        self.restart("a", programs=self.release(self.commit))  # the refused commands have not raised the format
        self.restart("a", "c")
        for command in ("enable", "resilience"), ("enable", "--dry-run"):
            self.succeeds(self.nodes.cli(*command, "--timeout=60"))
        eventually(lambda: ADVICE in self.nodes.cli("status").stdout, "status advises the command")
        for _ in range(2):
            self.enable()
        self.nodes.kill(*"abc")
        self.nodes.start(*"abc")
        self.nodes.wait_healthy()
        self.assertNotIn(ADVICE, self.nodes.cli("status").stdout)

    def test_leases_locks_and_watches_last_through_a_rolling_upgrade(self):
        self.start_released()
        client, keys = self.released_client(), self.keys("leased")
        lease = self.released_cli("lease", "create", "1h").strip()
        self.expect(200, *(put(key, "v", lease=lease) for key in keys))
        events = client.watch("step")
        self.assertEqual(next(events).kind, "open")
        with client.lock("lock", ttl=30) as lock:
            for step in "a", "b", "c", "enable":
                self.enable() if step == "enable" else self.restart(step)
                if step != "enable" and self.commit == "2bd0112":  # 0.2.0 would misread a revoked lease
                    self.assertEqual(self.nodes.cli("lease", "revoke", "--admin", lease).returncode, 2)
                listed = self.nodes.cli("lease", "list")
                self.assertIn("before 0.3.0" if listed.returncode else lease, listed.stdout + listed.stderr)
                self.released_cli("lease", "renew", lease)
                self.expect(200, *(put(key, step) for key in self.keys("plain")), once=step)
                client.execute_atomically([lock.check()])
                client.put("step", step, once=step)
                self.assertEqual(next(event for event in events if event.kind != "open").value, step.encode())
                self.assertEqual(self.values(*keys), ["v"] * 3)
            self.assertTrue(lock.held())
        self.released_cli("lease", "revoke", lease)
        eventually(lambda: self.values("lock", *keys) == [None] * 4, "the leased keys are deleted")

    def test_an_unfinished_transaction_keeps_its_locks_and_is_resolved(self):
        def head():
            return self.nodes.http("a", "GET", "/v1/status").json()["members"][0]["head"]

        self.start_released(APART, "a")
        x, y, z = self.keys("key")
        self.nodes.freeze("c")  # its vote is missing, so the home on b cannot decide
        before = head()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sent = pool.submit(self.send, put(y, "1"), put(x, "1"), put(z, "1"))
            eventually(lambda: head() > before, "the intent is logged")
            self.nodes.kill("b")
            self.assertEqual(sent.result().status, 504)
        self.nodes.kill("a", "c")
        self.nodes.start("a", "c")
        eventually(lambda: self.nodes.metric("a", "distrikv_locked_keys") == 1, "the upgraded node has the lock")
        self.nodes.start("b")
        self.nodes.wait_healthy()
        self.assertEqual(self.values(x, y, z), [None] * 3)
        self.expect(200, put(x, "2"), put(y, "2"), put(z, "2"))

    def test_the_released_cli_and_python_client_work_with_all_features(self):
        self.start_released()
        backup, keys = str(self.nodes.folder / "backup"), self.keys("key")
        self.released_cli("backup", backup)
        self.restart(*"abc")
        self.enable()
        self.released_client().transact(lambda txn: [txn.put(key, "1") for key in keys])
        self.released_cli("backup", backup)
        self.assertEqual(self.released_cli("incr", keys[0]).strip(), "2")
        self.assertEqual(self.released_cli("lock", "lock", "--", "echo", "held"), "held\n")
        self.released_cli("shard", "weigh", "s1", "2")
        self.released_cli("failover", "s1", "--to", "c")
        self.released_cli("restore", backup, "--prefix=key", "--overwrite", "--yes")
        self.assertEqual(self.released_cli("scan", "key"), "".join(f"{key}\t1\n" for key in sorted(keys)))
        self.released_cli("verify")
        self.nodes.wait_healthy()
        self.assertIn("All is well", self.released_cli("status"))
        self.assertNotIn(ADVICE, self.nodes.cli("status").stdout)

    def test_the_released_typescript_client_works_with_all_features(self):
        tarball = self.release(self.commit) / "distrikv-npm.tgz"
        if not shutil.which("node"):
            self.skipTest("node is not installed")
        self.start(THREE_COPIES, "abc")
        keys = self.keys("key")
        self.expect(200, *(put(key, "http") for key in keys))
        subprocess.run(["tar", "-xf", tarball, "-C", self.nodes.folder], check=True)
        self.succeeds(subprocess.run(["node", "--input-type=module", "--eval", TYPESCRIPT_USER, f"http://{self.nodes.hosts['a']}:8080", *keys],
                                     cwd=self.nodes.folder, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False))
        self.assertEqual(self.values(*keys), ["http ts"] * 3)
