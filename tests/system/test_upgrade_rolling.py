"""The upgrade from the last release rolls, and rolls back, while its clients and its CLI work."""

import json
import pathlib
import shutil
import subprocess
from typing import Any

from chart_machines import key_of_each
from nodes import PATIENCE_S, PROGRAMS, eventually
from redundancy import newest_topology
from released_data import RELOCATABLE, expected_records, records_of
from rolling_test import RollingTest

THREE_COPIES = {"s1": "abc", "s2": "bca", "s3": "cab"}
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


class LastRelease(RollingTest):
    def test_leases_locks_and_watches_last(self) -> None:
        cluster = self.start_released(self.cluster(THREE_COPIES, start=False))
        client, keys = self.released_client(cluster), key_of_each(newest_topology(cluster)["shards"], "leased")
        lease = self.run_cli(cluster, "lease", "create", "1h").strip()
        for key in keys:
            self.run_cli(cluster, "set", key, "v", "--lease", lease)
        events = client.watch("step")
        self.assertEqual(next(events).kind, "open")
        with client.lock("lock", ttl=30) as lock:
            for step in self.roll_forth_and_back(cluster):
                self.run_cli(cluster, "lease", "renew", lease)
                client.execute_atomically([lock.check()])
                client.put("step", step, once=step)
                self.assertEqual(next(event for event in events if event.kind != "open").value, step.encode())
                self.assertEqual([client.get(key) for key in keys], [b"v"] * 3)
            self.assertTrue(lock.held())
        self.run_cli(cluster, "lease", "revoke", lease)
        eventually(lambda: not any(client.get(key) for key in keys), "the leased keys are deleted")

    def test_stored_data_lasts_and_takes_transactions(self) -> None:
        cluster = self.start_released(self.unpacked(RELOCATABLE))
        client = self.released_client(cluster)
        keys = key_of_each(newest_topology(cluster)["shards"], "new/")
        for count, step in enumerate(self.roll_forth_and_back(cluster), 1):
            client.transact(lambda txn: [txn.put(key, str(int(txn.get(key) or 0) + 1)) for key in keys])
            self.assertEqual([int(client.get(key)) for key in keys], [count] * 3, step)
        for key in keys:
            client.delete(key)
        self.assertEqual(records_of(cluster, "node-1"), expected_records(RELOCATABLE))
        self.run_cli(cluster, "verify")

    def test_a_new_node_with_a_zone_joins_released_nodes_beside_a_dead_one(self) -> None:
        cluster = self.start_released(self.cluster(THREE_COPIES, start=False))
        self.run_cli(cluster, "shard", "weigh", "s1", "2")  # the first change needs every node
        cluster.kill("c")
        cluster.programs, cluster.options = PROGRAMS, ["--zone", "west"]
        cluster.join("new", "a", "b")
        cluster.wait_ready("new")
        self.assertEqual([node.get("zone") for node in newest_topology(cluster)["nodes"] if node["name"] == "new"], ["west"])

    def test_credentials_users_and_keys_last(self) -> None:
        cluster = self.cluster(start=False)
        cluster.programs = self.released
        cluster.secure()
        self.start_released(cluster)
        login = cluster.folder / "app.json"
        self.run_cli(cluster, "user", "add", "app", "--write=app/", f"--out={login}")
        self.succeeds(cluster.cli("import", text="".join(json.dumps({"key": f"app/{i}", "value": str(i)}) + "\n" for i in range(100))))
        expected = records_of(cluster)
        self.assertEqual(len(expected), 100)
        for step in self.roll_forth_and_back(cluster):
            for cluster.programs in PROGRAMS, self.released:
                self.succeeds(cluster.cli("set", "app/7", "7", "--timeout=60", credentials=login))
                self.assertIn("forbidden", cluster.cli("set", "other", "v", credentials=login).stderr)
            self.assertEqual(records_of(cluster), expected, step)

    def test_the_released_cli_manages_new_nodes(self) -> None:
        cluster = self.cluster(THREE_COPIES)
        cluster.programs = self.released
        cluster.wait_healthy()
        backup = str(cluster.folder / "backup")
        self.run_cli(cluster, "set", "key", "1")
        self.run_cli(cluster, "backup", backup)
        self.assertEqual(self.run_cli(cluster, "incr", "key"), "2\n")
        self.assertEqual(self.run_cli(cluster, "lock", "lock", "--", "echo", "held"), "held\n")
        for command in "shard weigh s1 2", "failover s1 --to c":
            self.run_cli(cluster, *command.split())
        self.run_cli(cluster, "restore", backup, "--prefix=key", "--overwrite", "--yes")
        self.assertEqual(self.run_cli(cluster, "scan", "key"), "key\t1\n")
        self.run_cli(cluster, "verify")

    def test_the_released_typescript_client_uses_new_nodes(self) -> None:
        if not shutil.which("node"):
            self.skipTest("node is not installed")
        cluster = self.cluster(THREE_COPIES)
        cluster.wait_healthy()
        client, keys = self.released_client(cluster), key_of_each(newest_topology(cluster)["shards"], "key")
        for key in keys:
            client.put(key, "python")
        subprocess.run(["tar", "-xf", self.released / "distrikv-npm.tgz", "-C", cluster.folder], check=True)
        self.succeeds(subprocess.run(["node", "--input-type=module", "--eval", TYPESCRIPT_USER, f"http://{cluster.hosts['a']}:8080", *keys],
                                     cwd=cluster.folder, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False))
        self.assertEqual([client.get(key) for key in keys], [b"python ts"] * 3)


class Conditions(RollingTest):
    """The last release sends and reads a problem as one text, and this one as parts."""

    def expect_both_clis_to_report(self, programs: pathlib.Path) -> None:
        def expect(code: str, advice: list[tuple[str, str, str]]) -> None:
            """Each step of the advice is the start of its text, the start of its command, and its risk."""
            def findings() -> list[Any]:
                report = json.loads(cluster.cli("status", "--json", "--timeout=2", through=["a"]).stdout or "{}")
                return [one for one in report.get("findings", [])
                        if any(action["text"].startswith(advice[0][0]) for action in one["actions"]) and code in ("", one["code"])]

            for cluster.programs in PROGRAMS, self.released:
                actions = eventually(findings, f"{cluster.programs} advises: {advice[0][0]}")[0]["actions"]
                for text, command, risk in advice:
                    [action] = (one for one in actions if one["text"].startswith(text))
                    self.assertEqual((action["command"][:len(command) or None], action["risk"]), (command, risk))
            cluster.programs = programs

        cluster = self.cluster({"s1": "abc"}, start=False)
        cluster.programs = programs
        cluster.start("a", "b", "c")
        cluster.wait_healthy()
        cluster.stop("c")
        (cluster.data("c") / "damaged-old").mkdir()
        cluster.start("c")
        expect("old_files_kept", [("Delete the folder", "distrikv export --data ", "none")])
        cluster.wait_for_successors("a")
        cluster.kill("b", "c")
        expect("", [("If this lasts, check that a majority of the keepers", "", "none")])
        for node in "bc":
            cluster.wipe(node)
        cluster.start("b", "c")
        expect("keepers_lost", [("Check that the volumes", "", "none"), ("Only if the folders", "distrikv rebuild-keepers", "data_loss")])

    def test_both_clis_report_the_conditions_of_new_nodes(self) -> None:
        self.expect_both_clis_to_report(PROGRAMS)

    def test_both_clis_report_the_conditions_of_released_nodes(self) -> None:
        self.expect_both_clis_to_report(self.released)
