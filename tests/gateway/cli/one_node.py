"""One node that runs for all tests of a class, and `distrikv` that asks it.

DKV_PROGRAMS names the folder of the built programs.
"""

import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from nodes import Cluster

PROGRAMS = os.environ["DKV_PROGRAMS"]


class OneNodeTest(unittest.TestCase):
    is_secure = False  # if so, `admin` is the credentials file that distrikv() uses by default

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folder = pathlib.Path(folder.name)
        cls.cluster = Cluster(cls.folder, {"s": ["a"]}, ["a"], name="c", secure=cls.is_secure)
        cls.addClassCleanup(cls.cluster.close)
        with cls.cluster.topology_file.open("a", encoding="utf-8") as topology:
            topology.write('store = "memory"\n')
        cls.node, cls.admin = cls.cluster.rpc("a"), cls.cluster.credentials or ""
        cls.cluster.start("a")
        cls.cluster.wait_ready("a")

    @classmethod
    def distrikv(cls, *arguments, text=b""):
        return subprocess.run([os.path.join(PROGRAMS, "distrikv"), "--node", cls.node, *arguments], input=text,
                              env={**os.environ, "DISTRIKV_CREDENTIALS": str(cls.admin)},
                              capture_output=True, timeout=60, check=False)

    def stored(self):
        """All records; none is left."""
        lines = self.distrikv("scan", "--json").stdout.decode().splitlines()
        records = {record["key"]: record["value"] for record in map(json.loads, lines)}
        self.distrikv("batch", text=json.dumps({"operations": [{"op": "delete", "key": key} for key in records]}).encode())
        return records
