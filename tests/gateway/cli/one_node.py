"""One node that runs for all tests of a class, and `distrikv` that asks it.

DKV_PROGRAMS names the folder of the built programs.
"""

import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest

PROGRAMS = os.environ["DKV_PROGRAMS"]


class OneNodeTest(unittest.TestCase):
    is_secure = False  # if so, `admin` is the credentials file that distrikv() uses by default

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folder = pathlib.Path(folder.name)
        host = "127.%d.%d.78" % (1 + (os.getpid() >> 8) % 254, os.getpid() & 255)
        cls.node = f"{host}:7001"
        topology = cls.folder / "one.toml"
        topology.write_text(f'[cluster]\nname = "c"\n[[node]]\nname = "a"\nhost = "{host}"\n'
                            '[[shard]]\nname = "s"\nprimary = "a"\nstore = "memory"\n', encoding="utf-8")
        cls.admin, security = "", []
        if cls.is_secure:
            secrets = cls.folder / "secrets"
            subprocess.check_output([os.path.join(PROGRAMS, "distrikv"), "credentials", "new", secrets, "--topology", topology])
            cls.admin, security = secrets / "admin.json", ["--credentials", secrets / "nodes/a"]
        with open(cls.folder / "log", "wb") as log:
            node = subprocess.Popen([os.path.join(PROGRAMS, "distrikvd"), "--topology", topology, "--node", "a",
                                     "--data", cls.folder / "data", *security], stdin=subprocess.DEVNULL, stderr=log)
        cls.addClassCleanup(node.wait)
        cls.addClassCleanup(node.kill)
        ends = time.monotonic() + 60
        while cls.distrikv("get", "nothing", "--timeout", "1").returncode != 1:
            if node.poll() is not None or time.monotonic() > ends:
                raise RuntimeError((cls.folder / "log").read_text(encoding="utf-8"))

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
