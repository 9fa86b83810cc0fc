"""The scripts on a secure run folder."""

import os
import pathlib
import shutil
import subprocess
import tempfile

from nodes import PATIENCE_S, PROGRAMS, ROOT, reserve_network
from system_test import SystemTest


class SecureScripts(SystemTest):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.network, reservation = reserve_network()
        self.addCleanup(reservation.close)
        self.addCleanup(self.script, "stop")
        self.credentials = self.folder / "a run/credentials"
        self.succeeds(self.shell(f"distrikv topology new --shards 1 --replicas 0 --base {self.network}1 >one.toml"))

    def shell(self, line):
        environment = {**os.environ, "DISTRIKV_BIN": str(PROGRAMS), "PATH": f"{PROGRAMS}:{os.environ['PATH']}",
                       "DISTRIKV_CREDENTIALS": "those-of-another-cluster.json", "DISTRIKV_NODES": f"{self.network}1:7001"}
        return subprocess.run(["sh", "-c", line], cwd=self.folder, env=environment, capture_output=True, text=True,
                              timeout=3 * PATIENCE_S, check=False)

    def script(self, line):
        return self.shell(f"'{ROOT}'/scripts/{line} --run-dir 'a run'")

    def test_every_script_follows_the_run_folder(self):
        printed = self.succeeds(self.script("run-multi --secure --topology one.toml"))
        token = (self.credentials / "admin.token").read_text().strip()
        self.assertNotIn(token, printed)
        lines = [line for line in printed.splitlines() if line.startswith("  curl ")]
        answers = [self.succeeds(self.shell(line + " --fail")) for line in lines]
        self.assertEqual(answers[1].strip(), "world")
        self.assertEqual([path for path in self.credentials.rglob("*") if path.stat().st_mode & 0o077], [])

        self.succeeds(self.shell("cd 'a run/credentials' && distrikv --credentials admin.json user rotate admin --out admin.json"))
        self.assertEqual(self.succeeds(self.shell(lines[1])).strip(), "world")
        self.succeeds(self.shell("cd 'a run/credentials' && curl --noproxy '*' --fail --cacert ca.pem "
                                 f'-H "Authorization: Bearer $(cat admin.token)" https://{self.network}1:8080/v1/status'))

        self.succeeds(self.script("add-shard pune"))
        self.assertIn("HTTPS", self.succeeds(self.script("load-test -n 50 -c 2")))
        self.succeeds(self.script("load-test -n 50 -c 2 --zmq"))
        self.succeeds(self.script("remove-shard pune"))
        self.assertEqual(os.listdir(self.credentials / "nodes"), ["shard-1"])
        self.succeeds(self.script("stop"))
        self.assertIn("https://", self.succeeds(self.script("run-multi")))
        self.assertEqual(self.succeeds(self.shell(lines[1])).strip(), "world")

        self.succeeds(self.script("stop"))
        shutil.rmtree(self.credentials)
        self.assertIn("this cluster is secure", self.script("run-multi").stderr)
        self.succeeds(self.script("remove-all"))

    def test_an_open_run_folder_stays_open(self):
        self.assertIn("http://", self.succeeds(self.script("run-multi --topology one.toml")))
        refused = self.script("run-multi --secure")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("holds an open cluster", refused.stderr)
        self.assertFalse(self.credentials.exists())
