"""How the scripts tell that a node has started, or was removed. Neither depends on the text of its log."""

import os
import pathlib
import signal
import subprocess
import tempfile

from nodes import PATIENCE_S, PROGRAMS, ROOT, Cluster
from system_test import SystemTest


class ScriptStarts(SystemTest):
    def test_a_folder_is_deleted_only_if_the_cluster_has_removed_its_node(self) -> None:
        cluster: Cluster = self.cluster({"s": ["a"], "t": ["b"]}, ["a"], start=False)
        run = cluster.folder / "run"
        programs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (programs / "distrikv").symlink_to(PROGRAMS / "distrikv")

        def script(name: str, *arguments: str, before_node: str = "") -> subprocess.CompletedProcess[str]:
            node = programs / "distrikvd"
            node.write_text(f"#!/bin/sh\n{before_node}\nexec '{PROGRAMS}/distrikvd' \"$@\" --log-level error\n", encoding="utf-8")
            node.chmod(0o755)
            return subprocess.run([ROOT / "scripts" / name, *arguments, "--run-dir", run], text=True, capture_output=True,
                                  env={**os.environ, "DISTRIKV_BIN": str(programs)}, timeout=3 * PATIENCE_S, check=False)

        self.addCleanup(script, "stop")
        self.succeeds(script("run-multi", "--topology", str(cluster.topology_file)))
        self.succeeds(script("stop"))
        stopped = script("run-multi", before_node='case "$*" in *"--node b "*) exit 0; esac')  # as after SIGTERM
        self.assertIn("b exited during startup", stopped.stderr)
        self.assertTrue((run / "b/data/shard-t").is_dir())

        # Node b still runs when the script looks, and ends when a starts.
        self.succeeds(script("run-multi"))
        ending = int((run / "b/pid").read_text())
        os.kill(ending, signal.SIGSTOP)
        os.kill(int((run / "a/pid").read_text()), signal.SIGKILL)
        self.succeeds(script("run-multi", before_node=f'case "$*" in *"--node a "*) kill -KILL {ending}; esac'))

        self.succeeds(cluster.cli("shard", "remove", "t"))
        self.succeeds(cluster.cli("node", "remove", "b"))
        self.succeeds(script("stop"))
        self.assertIn("Node b was removed from the cluster", self.succeeds(script("run-multi")))
        self.assertFalse((run / "b").exists())

    def test_the_nodes_share_half_of_the_memory_unless_the_user_has_set_a_size(self) -> None:
        def budget(machine_mib: int, nodes: int, *options: str, **variables: str) -> str:
            script = (f'source "$0"; machine_mib() {{ echo {machine_mib}; }}; names=({"n " * nodes}); node_options=("$@"); '
                      'share_memory; share_memory; printenv DISTRIKVD_MEMORY || true')
            return subprocess.check_output(["bash", "-euo", "pipefail", "-c", script, ROOT / "scripts/starting.sh", *options],
                                           env={"PATH": os.environ["PATH"], **variables}, text=True).strip()

        self.assertEqual(budget(16384, 8, "--threads", "2", DISTRIKVD_LOG_LEVEL="debug"), "1024MiB")
        self.assertEqual(budget(2048, 8), "256MiB")  # the least
        self.assertEqual(budget(400, 8), "")  # the default is lower still
        self.assertEqual(budget(16384, 1), "")
        for option in "--memory=1GiB", "--config", "--memtable-max", "--in-flight", "--owed-replies":
            self.assertEqual(budget(16384, 8, option), "", option)
        self.assertEqual(budget(16384, 8, DISTRIKVD_MEMTABLE="1GiB"), "")
        self.assertEqual(budget(16384, 8, DISTRIKVD_MEMORY="3GiB"), "3GiB")

    def test_a_stop_warns_of_a_folder_that_is_no_run_folder(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "misspelt")
        done = subprocess.run([ROOT / "scripts/stop", "--run-dir", folder], text=True, capture_output=True, timeout=PATIENCE_S, check=False)
        self.assertEqual((done.returncode, f"{folder} is not a run folder" in done.stderr), (0, True), done.stderr)

    def test_an_empty_run_folder_is_a_usage_error(self) -> None:
        for words in (["add-shard"], ["bench", "engine"], ["load-test"], ["namespaces", "down"], ["race"], ["remove-all"], ["remove-shard"],
                      ["run-multi"], ["stop"]):
            # Should a script accept the folder, --help ends it before it does anything.
            done = subprocess.run([ROOT / "scripts" / words[0], *words[1:], "--run-dir", "", "--help"], text=True,
                                  capture_output=True, timeout=PATIENCE_S, check=False)
            self.assertIn("--run-dir needs a folder", done.stderr, words)
            self.assertEqual(done.returncode, 2)
