"""A new shard has fewer copies than the others only on request."""

import os
import pathlib
import subprocess
import tempfile

from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually, request, reserve_network
from system_test import SystemTest


def copies_by_shard(host: str) -> dict[str, int]:
    return {shard["name"]: 1 + len(shard["replicas"]) for shard in request(f"{host}:8080", "GET", "/v1/topology").json()["shards"]}


class NewShards(SystemTest):
    def test_fewer_copies_need_an_option(self) -> None:
        cluster = self.cluster({"one": ["a", "b", "c"]})
        for words in (["b"], ["b", "c"], ["b", "--dry-run"]):
            refused = cluster.cli("shard", "add", "two", *words)
            self.assertEqual(refused.returncode, 2)
            self.assertIn("--fewer-copies", refused.stderr)
        refusal = cluster.http("a", "PUT", "/v1/shards/two?nodes=b")
        self.assertEqual(refusal.status, 400)
        self.assertIn(b"fewer-copies=true", refusal.body)
        self.assertEqual(copies_by_shard(cluster.hosts["a"]), {"one": 3})

        self.succeeds(cluster.cli("shard", "add", "two", "b", "--fewer-copies", "--timeout=60"))
        self.succeeds(cluster.cli("shard", "add", "two", "b"))  # a repeat, as status advises after an interruption
        eventually(lambda: cluster.http("a", "PUT", "/v1/shards/three?nodes=b,c&fewer-copies=true").status == 200, "the shard is added")
        self.succeeds(cluster.cli("shard", "add", "four", "c", "b", "a", "--timeout=60"))
        eventually(lambda: copies_by_shard(cluster.hosts["a"]) == {"one": 3, "two": 1, "three": 2, "four": 3}, "a knows all shards")

    def test_the_script_starts_a_node_for_each_copy(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        network, reservation = reserve_network()
        self.addCleanup(reservation.close)

        def script(name: str, *words: str) -> subprocess.CompletedProcess[str]:
            return subprocess.run([ROOT / "scripts" / name, *words, "--run-dir", "run"], cwd=folder, capture_output=True, text=True,
                                  env={**os.environ, "DISTRIKV_BIN": str(PROGRAMS)}, timeout=3 * PATIENCE_S, check=False)

        (folder / "three.toml").write_bytes(subprocess.check_output(
            [PROGRAMS / "distrikv", "topology", "new", "--shards", "1", "--replicas", "2", "--base", f"{network}1"]))
        self.addCleanup(script, "stop")
        self.succeeds(script("run-multi", "--topology", "three.toml"))
        self.succeeds(script("add-shard", "pune"))
        self.assertEqual(copies_by_shard(f"{network}1"), {"shard-1": 3, "pune": 3})
        self.succeeds(script("remove-shard", "pune"))
        self.assertEqual(list(folder.glob("run/pune*/")), [])
        self.assertEqual(script("remove-shard", "pune").returncode, 1)
        self.succeeds(script("remove-shard", "pune", "--if-exists"))
