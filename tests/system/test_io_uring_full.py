"""The cases of tests/conformance with io_uring and without it."""

import contextlib
import http.client
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, PROGRAMS, ROOT, Cluster
from test_io_uring import IoUringTest, batched_transfers

NEIGHBOURS = 8


class Conformance(IoUringTest):
    def check_cases(self, cluster: Cluster) -> None:
        """Other clients read meanwhile, because a lone request is never part of a batch."""
        command = [sys.executable, str(ROOT / "tests/conformance/run.py"), "--http", f"{cluster.hosts['a']}:8080",
                   "--rpc", cluster.rpc("a"), "--programs", str(PROGRAMS)]
        neighbours = [self.enterContext(contextlib.closing(http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S)))
                      for _ in range(NEIGHBOURS)]
        with ThreadPoolExecutor() as pool:
            cases = pool.submit(subprocess.run, command, capture_output=True, text=True, timeout=12 * PATIENCE_S, check=False,
                                env=os.environ | {"PYTHONPATH": f"{ROOT}/gateway/python:{ROOT}/tests/system"})
            while not cases.done():
                for neighbour in neighbours:
                    neighbour.request("GET", "/v1/kv/missing")
                for neighbour in neighbours:
                    reply = neighbour.getresponse()
                    self.assertEqual(reply.status, 404, reply.read())
        self.succeeds(cases.result())

    def test_with_io_uring(self) -> None:
        cluster = self.node_with_io_uring()
        self.check_cases(cluster)
        self.assertGreater(batched_transfers(cluster), 0)

    def test_without_it(self) -> None:
        cluster = self.node(options=["--io-uring=false"])
        self.check_cases(cluster)
        self.assertEqual(batched_transfers(cluster), 0)
