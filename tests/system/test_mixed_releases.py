"""`enable` and `status` during an upgrade from 0.4.0, whose nodes know `enable` but not all features."""

import json

from nodes import PROGRAMS, eventually
from system_test import SystemTest


class MixedReleases(SystemTest):
    def upgrade(self, *nodes: str) -> None:
        for node in nodes:
            self.nodes.stop(node)
            self.nodes.start(node)
            self.nodes.wait_healthy()

    def notices(self) -> dict[str, str]:
        findings = json.loads(self.nodes.cli("status", "--json").stdout).get("findings", [])
        return {one["code"]: one["what"] for one in findings if one["severity"] == "notice"}

    def expect_refusal(self, words: str, through: str) -> None:
        def says_why() -> bool:  # on a busy machine, another node may be silent instead
            refused = self.nodes.cli("enable", "--timeout=1", through=through)
            self.assertEqual(refused.returncode, 3, refused.stdout + refused.stderr)
            return words in refused.stderr

        eventually(says_why, f"the refusal says {words!r}")

    def test_the_old_node_is_named(self) -> None:
        self.nodes = self.cluster({"s": "abc"}, start=False)
        self.nodes.programs = self.release("5e72d85")
        self.nodes.start(*"abc")
        self.nodes.programs = PROGRAMS
        self.nodes.wait_healthy()
        early = self.nodes.cli("enable", "--timeout=60")
        self.succeeds(early)
        self.assertIn("every node runs a release before 0.5.0", early.stderr)
        self.assertNotIn("mixed_releases", self.notices())

        self.upgrade("b", "c")
        self.expect_refusal("Upgrade a", through="abc")
        eventually(lambda: "0.4.0 on a; " in self.notices().get("mixed_releases", ""), "status names the old node")
        self.nodes.kill("b", "c")
        self.expect_refusal("a runs a release before 0.5.0", through="a")

        self.nodes.start("b", "c")
        self.upgrade("a")
        eventually(lambda: "features_off" in self.notices(), "status advises the command")
        self.succeeds(self.nodes.cli("enable", "--timeout=60"))
        self.assertFalse({"features_off", "mixed_releases"} & set(self.notices()))
