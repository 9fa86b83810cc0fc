"""The cases of tests/conformance on nodes with three request threads. The stage `races` runs this as it runs test_threads.py."""

import os
import subprocess
import sys

from nodes import PATIENCE_S, PROGRAMS, ROOT
from test_threads import NODE, SanitizedTest


class Conformance(SanitizedTest):
    def test_every_api_answers_alike_without_a_race(self):
        cluster = self.cluster({"s1": ["a", "b"], "s2": ["a"], "s3": ["a"], "s4": ["b"]}, ["a"], start=False)
        cluster.command_line = lambda _, arguments: [*NODE, *arguments]
        self.addCleanup(self.expect_no_reports, cluster)
        cluster.start(*"ab")
        cluster.wait_ready(*"ab")
        cluster.wait_healthy()
        done = subprocess.run([sys.executable, ROOT / "tests/conformance/run.py", "--http", f"{cluster.hosts['b']}:8080",
                               "--rpc", cluster.rpc("a"), "--programs", PROGRAMS],
                              env=os.environ | {"PYTHONPATH": f"{ROOT}/gateway/python:{ROOT}/tests/system"},
                              capture_output=True, text=True, timeout=12 * PATIENCE_S, check=False)
        codes = [cluster.stop(node) for node in "ab"]
        self.succeeds(done)
        self.assertEqual(codes, [0, 0])
