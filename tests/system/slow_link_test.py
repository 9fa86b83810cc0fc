"""The base class of tests that send a large value over a slow link, and count the bytes."""

import base64
import contextlib
import random
import subprocess
import time
from collections.abc import Iterator

from nodes import Cluster
from slow_link import SlowLink
from system_test import SystemTest


class SlowLinkTest(SystemTest):
    # The value takes longer than the default timeout.
    VALUE_BYTES, MBIT_PER_S = 3 << 20, 4

    def setUp(self) -> None:
        self.value = base64.b64encode(random.randbytes(self.VALUE_BYTES * 3 // 4)).decode()
        self.link = self.enterContext(SlowLink())

    @contextlib.contextmanager
    def carries(self, values: int = 1) -> Iterator[None]:
        """The link is slow within this block, and must carry the value so many times."""
        self.link.reset_counts()
        self.link.mbit_per_s = self.MBIT_PER_S
        yield
        self.link.mbit_per_s = None
        time.sleep(0.5)  # a second copy may be queued
        self.assertAlmostEqual((self.link.to_nodes.bytes + self.link.from_nodes.bytes) / self.VALUE_BYTES, values, delta=0.4)

    def assert_has_value(self, output: str, count: int = 1) -> None:
        self.assertEqual(output.count(self.value), count, output[:300])

    def background(self, cluster: Cluster, *arguments: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(cluster.command(*arguments), stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process
