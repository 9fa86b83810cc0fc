"""`distrikv dev` gives each command a store of its own, and leaves nothing behind."""

import contextlib
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from nodes import PATIENCE_S, PROGRAMS, eventually, request
from sickness import killed_by_system_call
from system_test import SystemTest

INCREMENT = "distrikv incr n --timeout 1m"
# A test run may inherit an ignored SIGINT.
DISTRIKV = ("/usr/bin/env", "--default-signal", "distrikv")


class Dev(SystemTest):
    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "TMPDIR": str(self.scratch)}

    def start(self, *arguments: str, program: Sequence[str] = DISTRIKV, stdin: int = subprocess.PIPE, **options: Any) -> Any:
        process = self.enterContext(subprocess.Popen([*program, "dev", *arguments], env=self.environment, text=True, stdin=stdin,
                                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options))
        self.addCleanup(process.kill)
        return process

    def start_script(self, script: str, **options: Any) -> Any:
        return self.start("--", "sh", "-c", script, **options)

    def finish(self, process: subprocess.Popen[str], code: int) -> str:
        """Returns the rest of stdout and stderr."""
        output = "".join(process.communicate(timeout=3 * PATIENCE_S))
        self.assertEqual(process.returncode, code, output)
        return output

    def nodes(self) -> list[int]:
        """The process ids of those that this test has started."""
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if f"--data={self.scratch}/".encode() in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes():
                    found.append(int(pid))
        return found

    def tearDown(self) -> None:
        self.assertEqual((self.nodes(), os.listdir(self.scratch)), ([], []))

    def test_the_command_keeps_its_arguments_output_and_exit_code(self) -> None:
        self.assertEqual(self.finish(self.start("--", "echo", "[a,b]", "--help", "--", "--x="), 0), "[a,b] --help -- --x=\n")
        self.assertEqual(self.finish(self.start_script(f"{INCREMENT}; exit 42"), 42), "1\n")
        self.finish(self.start_script("kill -KILL $$"), 128 + signal.SIGKILL)
        self.assertIn("cannot run", self.finish(self.start("--", "no-such-command"), 127))
        self.assertIn("cannot run", self.finish(self.start("--", os.devnull), 126))
        self.assertIn("after --", self.finish(self.start("true"), 2))

    def test_it_ends_although_its_parent_ignores_signals(self) -> None:
        self.finish(self.start_script("exit 42", program=("env", "--ignore-signal=CHLD,TERM", "distrikv")), 42)

    def test_the_environment_of_another_cluster_has_no_effect(self) -> None:
        other = self.cluster({"s": ["a"]}, ["a"], secure=True)
        self.environment.update(DISTRIKV_NODES=other.rpc("a"), DISTRIKV_URL=f"https://{other.hosts['a']}:8080", DISTRIKV_TOKEN="secret",
                                DISTRIKV_CREDENTIALS=str(other.credentials), DISTRIKVD_CREDENTIALS=str(other.node_credentials("a")),
                                DISTRIKVD_JOIN=other.rpc("a"), DISTRIKVD_NODE="b", DISTRIKVD_HOST=other.new_host("b"),
                                DISTRIKVD_DATA=str(other.data("a")), DISTRIKVD_CONFIG=str(other.topology_file))
        self.assertRegex(self.finish(self.start_script(f"{INCREMENT}; env | grep ^DISTRIKV | sort"), 0),
                         r"^1\nDISTRIKV_NODES=127.0.0.1:\d+\nDISTRIKV_URL=http://127.0.0.1:\d+\n$")
        self.assertEqual(other.http("a", "GET", "/v1/kv/n").status, 404)
        self.assertEqual(len(other.http("a", "GET", "/v1/topology").json()["nodes"]), 1)

    def test_twenty_run_at_once(self) -> None:
        runs = [self.start_script(f"{INCREMENT}; cat") for _ in range(20)]
        self.assertEqual([run.stdout.readline() for run in runs], ["1\n"] * 20)
        self.assertEqual(len(self.nodes()), 20)
        self.assertEqual([self.finish(run, 0) for run in runs], [""] * 20)

    def test_a_killed_one_leaves_nothing(self) -> None:
        for kill in os.kill, os.killpg:
            run = self.start_script("echo ready; exec sleep 600", start_new_session=True)
            self.assertEqual(run.stdout.readline(), "ready\n")
            self.assertEqual((len(self.nodes()), len(os.listdir(self.scratch))), (1, 1))
            kill(run.pid, signal.SIGKILL)
            self.finish(run, -signal.SIGKILL)  # the pipes stay open until all its processes have ended

    def test_the_store_serves_while_the_command_handles_a_signal(self) -> None:
        keyboard, terminal = pty.openpty()
        for descriptor in keyboard, terminal:
            self.addCleanup(os.close, descriptor)
        for interrupt in lambda run: run.terminate(), lambda _: os.write(keyboard, b"\x03"):
            run = self.start_script(f"trap '{INCREMENT}; exit 7' INT TERM; echo ready; while :; do sleep 0.1; done",
                                    program=("setsid", "--ctty", *DISTRIKV), stdin=terminal)
            self.assertEqual(run.stdout.readline(), "ready\n")
            interrupt(run)
            self.assertEqual(self.finish(run, 7), "1\n")

    def test_without_a_command_it_serves_until_interrupted(self) -> None:
        plain, as_json = self.start(), self.start("--json")
        line = plain.stdout.readline()
        self.assertRegex(line, r"^export DISTRIKV_NODES=\S+ DISTRIKV_URL=\S+$")
        self.assertEqual(subprocess.check_output(["sh", "-c", line + INCREMENT], env=self.environment), b"1\n")
        addresses = json.loads("".join(as_json.stdout.readline() for _ in range(4)))
        self.assertEqual(set(addresses), {"nodes", "url"})
        self.assertEqual(request(addresses["url"].removeprefix("http://"), "GET", "/v1/kv/n").status, 404)
        for run in plain, as_json:
            run.send_signal(signal.SIGINT)
            self.finish(run, 0)

    def test_a_node_that_dies_is_reported(self) -> None:
        for arguments, code in ([], 3), (["--", "sh", "-c", "echo ready; cat; exit 5"], 5):
            run = self.start(*arguments)
            run.stdout.readline()
            [node] = self.nodes()
            os.kill(node, signal.SIGKILL)
            self.assertTrue(any("the temporary node has exited" in line for line in run.stderr))
            self.finish(run, code)

    def test_it_prints_nothing_under_a_seccomp_filter(self) -> None:
        no_such_call = 1000
        self.assertEqual(self.finish(self.start("--", "true", program=[*killed_by_system_call(no_such_call), *DISTRIKV]), 0), "")

    def test_the_command_is_not_run_unless_the_node_serves(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        alone = [shutil.copy(PROGRAMS / "distrikv", folder)]
        command = "--", "/bin/mkdir", str(self.scratch / "ran")
        self.environment["PATH"] = str(folder)
        self.assertIn('cannot run "distrikvd"', self.finish(self.start(*command, program=alone), 3))

        (folder / "distrikvd").write_text("#!/bin/sh\nwhile :; do /bin/sleep 0.1; done\n", encoding="utf-8")
        (folder / "distrikvd").chmod(0o755)
        run = self.start(*command, program=alone)
        eventually(self.nodes, "the node that never serves has started")
        run.terminate()
        self.finish(run, 128 + signal.SIGTERM)

        self.environment["TMPDIR"] = str(folder / "missing")
        self.assertIn("cannot create a folder", self.finish(self.start(*command, program=alone), 3))
