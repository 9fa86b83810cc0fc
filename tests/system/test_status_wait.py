"""`distrikv status --wait` returns once every shard accepts writes."""

import json
import os
import subprocess
import tempfile
import time

from nodes import PATIENCE_S, PROGRAMS
from system_test import SystemTest

# The node starts only once `status` has said that it finds none.
LATE_NODE = """
ip link set lo up
mkfifo errors
(read -r _; exec distrikvd --data data >/dev/null 2>&1) <errors &
distrikv status --wait 2>errors
"""


class StatusWait(SystemTest):
    def test_it_waits_for_the_first_node_and_the_last_shard(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], secure=True)
        cluster.kill("a", "b")
        waiting = self.enterContext(subprocess.Popen(cluster.command("status", "--wait", "--json"), stdout=subprocess.PIPE))
        self.addCleanup(waiting.kill)
        self.assertEqual(cluster.cli("status", "--wait", "--timeout=0.2").returncode, 3)
        cluster.start("a")
        cluster.wait_ready("a")
        late = cluster.cli("status", "--wait", "--timeout=6")
        self.assertEqual(late.returncode, 3)
        self.assertEqual(late.stdout.count("b is unreachable at"), 1, late.stdout + late.stderr)
        self.assertIsNone(waiting.poll())
        cluster.start("b")
        report = json.loads(waiting.communicate(timeout=PATIENCE_S)[0])
        self.assertEqual((waiting.returncode, len(report["shards"])), (0, 2))

    def test_a_node_that_dies_during_the_check_is_reported_as_dead(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a", "b", "c"])
        cluster.freeze("c")
        checking = self.enterContext(subprocess.Popen(cluster.command("status", "--timeout=4"), stdout=subprocess.PIPE, text=True))
        time.sleep(2)  # a has usually answered, and the check waits for c
        cluster.kill("a")
        report = checking.communicate(timeout=4 * PATIENCE_S)[0]
        self.assertEqual(checking.returncode, 3, report)
        self.assertNotIn("MTU", report)
        self.assertIn("a is unreachable at", report)

    def test_a_refusal_ends_it(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        cluster.credentials = None
        for arguments in [], ["--node=nonsense"]:
            self.assertEqual(cluster.cli("status", "--wait", *arguments).returncode, 2)

    def test_it_finds_a_node_that_starts_later_at_the_default_address(self) -> None:
        isolated = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child"]
        if subprocess.run([*isolated, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("this user cannot create a network namespace")
        environment = {**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "DISTRIKV_NODES": "", "DISTRIKV_CREDENTIALS": ""}
        done = subprocess.run([*isolated, "sh", "-ec", LATE_NODE], cwd=self.enterContext(tempfile.TemporaryDirectory()), env=environment,
                              capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)
        self.assertRegex(self.succeeds(done), r"node-1 +main +primary +serving")
