"""What a terminal shows while nodes are down: one finding for the outage, and whom a command waits for."""

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess

from nodes import PATIENCE_S, eventually
from system_test import SystemTest

PLACES = ["abc", "bcd", "cda", "dab", "acd", "bda"]
ERASE = "\r\x1b[K"


def on_terminal(command):
    """All that the command writes, without colours."""
    screen, terminal = pty.openpty()
    shown = b""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=terminal, stderr=terminal) as process:
        os.close(terminal)
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):  # EIO at the end
            while chunk := file.read(4096):
                shown += chunk
        process.wait(PATIENCE_S)
    return re.sub("\x1b\\[\\d+m", "", shown.decode()).replace("\r\n", "\n")


class OutageReport(SystemTest):
    def test_two_dead_keepers_are_one_finding(self):
        cluster = self.cluster({f"s{number}": list(nodes) for number, nodes in enumerate(PLACES)})
        cluster.wait_healthy()
        cluster.kill("a", "b")

        def report():
            return json.loads(cluster.cli("status", "--json", "--timeout=1").stdout or "{}")
        eventually(lambda: sum(finding["code"] in ("node_isolated", "shard_unavailable") for finding in report().get("findings", [])) == 8,
                   "c and d have noticed")
        status = cluster.command("status", "--timeout=2", through="c")
        shown = on_terminal(status)
        self.assertEqual(re.findall(r"^(?:CRITICAL|PROBLEM) +(.*) at ", shown, re.MULTILINE), ["a and b are unreachable"], shown)
        self.assertLessEqual(len(shown[shown.index("Topology version"):].splitlines()), 24, shown)
        self.assertNotRegex(shown, "unreachable .* yes")
        self.assertEqual(len(re.findall(r"^(?:CRITICAL|PROBLEM) ", on_terminal([*status, "--all"]), re.MULTILINE)), 11)
        self.assertEqual(cluster.cli("status", "--timeout=2").stdout.count("\n! "), 11)
        folded = report()
        self.assertEqual([cause["code"] for cause in folded["causes"]], ["no_keeper_majority"])
        self.assertEqual([finding["cause"] for finding in folded["findings"]], [0] * 11)

    def test_the_advice_continues_with_the_copy_that_has_every_write(self):
        cluster = self.cluster({"s": ["a", "b"]})
        cluster.join("d", "a", "b")
        cluster.wait_ready("d")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("heal", "after", "1s", "--timeout=60"))
        cluster.kill("a")

        def is_healed():
            topology = cluster.http("b", "GET", "/v1/topology").json()
            return "a" not in topology["keepers"] and topology["shards"][0]["in_sync"]
        eventually(is_healed, "the copy and the seat of a have moved")
        eventually(lambda: cluster.cli("set", "k", "latest").returncode == 0, "the write is acknowledged")
        cluster.kill("b", "c", "d")
        cluster.start("a", "b")
        # Node a restarts once it has b's topology, and does not answer for that moment.
        advice = eventually(lambda: re.search(r"distrikv (recover (?!--lost a,).*)\n[^)]*copies\s+are\s+on\s+b\)",
                                              on_terminal(cluster.command("status", "--timeout=1"))), "status names b")
        self.assertEqual(advice[1], f"recover --lost c,d --node {cluster.rpc('a')} --node {cluster.rpc('b')}")
        done = subprocess.run([cluster.programs / "distrikv", *shlex.split(advice[1]), "--yes"], capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)
        self.assertEqual(cluster.cli("get", "k", "--timeout=30").stdout, "latest", done.stdout + done.stderr)

    def test_a_command_shows_whom_it_waits_for(self):
        cluster = self.cluster({"s": ["b"]}, ["a"])
        cluster.kill("b")
        expected = {"status": "node b", "compression": "node b", "verify": "node b", "get k": "shard s on node b", "scan": "(shard s on )?node b",
                    "failover s --to b": r"the handover \(no answer from node b\)"}
        for command, whom in expected.items():
            with self.subTest(command=command):
                shown = on_terminal(cluster.command(*command.split(), "--timeout=3" if command == "verify" else "--timeout=1"))
                self.assertRegex(shown, f"Waiting for {whom}")
                self.assertNotRegex(shown, "Waiting for [^\r]*(\n|$)", "the line is erased before other output")
        self.assertIn(f"{ERASE}Waiting for node {cluster.rpc('b')}", on_terminal(cluster.command("get", "k", "--timeout=1", through="b")))
        self.assertNotIn("Waiting", cluster.cli("get", "k", "--timeout=1").stderr)
