"""A rolled-back node has no space to set its copy aside. Both remedies that `status` gives work."""

import json
import shutil
import subprocess

from nodes import eventually
from test_full_disk import MIB, SmallDiskTest


class RollbackWithoutSpace(SmallDiskTest):
    def setUp(self) -> None:
        """Node c returns with its folder from before a migration."""
        super().setUp()
        self.nodes = nodes = self.cluster({"s": "abc"}, start=False)
        nodes.options = ["--idle-after", "200ms", "--log-segment", "1MiB", "--log-retain", "0"]
        self.disk = nodes.data("c").parent
        self.mount(self.disk, "tmpfs", 256 * MIB)
        nodes.start(*"abc")
        nodes.wait_healthy()
        while len(self.sizes) < 64:
            eventually(lambda: self.put(nodes, MIB // 4) == 201, "a value is stored")
        store = nodes.data("c") / "shard-s/store/data.mdb"
        eventually(lambda: store.stat().st_size > 16 * MIB and shutil.disk_usage(self.disk).used < 24 * MIB,
                   "c has checkpointed the values and trimmed its log")
        nodes.stop("c")
        snapshot = shutil.copytree(nodes.data("c"), nodes.folder / "snapshot")
        nodes.start("c")
        nodes.wait_healthy()
        self.succeeds(nodes.cli("min-in-sync", "3", "--timeout=1m"))  # c is in sync during the migration
        self.succeeds(nodes.cli("shard", "add", "t", *"abc", "--timeout=1m"))
        self.succeeds(nodes.cli("min-in-sync", "2", "--timeout=1m"))
        nodes.stop("c")
        nodes.wipe("c")
        shutil.copytree(snapshot, nodes.data("c"))
        self.resize(32 * MIB)
        nodes.start("c")

    def resize(self, size: int) -> None:
        subprocess.run(["mount", "-n", "-o", f"remount,size={size}", self.disk], check=True)

    def await_advice(self, words: str, risk: str) -> None:
        def is_given() -> bool:
            findings = json.loads(self.nodes.cli("status", "--json").stdout).get("findings", [])
            return any(words in action["text"] and action["risk"] == risk
                       for one in findings if "cannot set aside" in json.dumps(one) for action in one["actions"])

        eventually(is_given, f"status advises {words!r}", interval_s=0.3)

    def test_more_space(self) -> None:
        self.await_advice("Free disk space", "none")
        self.resize(256 * MIB)
        self.nodes.wait_ready("c")
        eventually(lambda: "distrikv export-set-aside" in self.nodes.cli("status").stdout, "status names the saved copy")

    def test_an_empty_folder(self) -> None:
        self.await_advice("stop c. Then start it with an empty data folder", "data_loss")
        self.nodes.stop("c")
        self.nodes.wipe("c")
        self.nodes.start("c", source=["--join", self.nodes.rpc("a")])
        self.nodes.wait_healthy()
        self.assertLessEqual(set(self.sizes), set(self.succeeds(self.nodes.cli("scan", "--keys-only", "--timeout=1m")).split()))
        self.succeeds(self.nodes.cli("verify"))
