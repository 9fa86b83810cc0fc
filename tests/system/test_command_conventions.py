"""What all commands have in common: the forms of a duration, and signals in a container."""

import json
import os
import pathlib
import signal
import subprocess
import tempfile
import urllib.parse

from nodes import PATIENCE_S, ROOT
from system_test import SystemTest

ONE_NODE = {"s1": ["a"]}
HALF_A_MINUTE = "30", "30.0", "3e1", "30s", "30000ms", "0.5m", "29s1000ms", "30 seconds", "+.3E+2s", "3e4\tms"
MALFORMED = "", "s", "-1", "nan", "inf", "1M", "1h30", "5 parsecs", "1e30d", "3e", "1m-1s"


class Durations(SystemTest):
    def test_the_client_takes_the_same_forms_everywhere(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        for form in HALF_A_MINUTE:
            with self.subTest(form):
                lease = self.succeeds(cluster.cli("lease", "create", form, "--json", "--timeout", form))
                self.assertEqual(json.loads(lease)["ttl_ms"], 30_000)
                self.succeeds(cluster.cli("incr", "k", "--ttl", form))
                self.succeeds(cluster.cli("touch", "k", form))
                self.succeeds(cluster.cli("set", "k", "1", "--ttl", form))
                self.assertIn(json.loads(self.succeeds(cluster.cli("get", "k", "--json", "--wait", form)))["ttl_ms"], range(1, 30_001))
                self.succeeds(cluster.cli("lock", "l", "--wait", form, "--grace", form, "--linger", form, "--", "true"))
        self.succeeds(cluster.cli("backup", str(cluster.folder / "backup"), "--keep", "1w 1.5 days"))
        for form in MALFORMED:
            for words in ["get", "k", f"--timeout={form}"], ["get", "k", f"--wait={form}"], ["set", "k", "1", f"--ttl={form}"]:
                self.assertEqual(cluster.cli(*words).returncode, 2, words)

    def test_the_routes_take_them_too_but_need_a_unit(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])

        def status(target: str, form: str) -> int:
            return cluster.http("a", "POST", f"/v1/{target}={urllib.parse.quote(form)}").status

        for form in HALF_A_MINUTE[3:]:
            self.assertEqual(cluster.http("a", "POST", f"/v1/leases?ttl={urllib.parse.quote(form)}").headers["X-TTL-Ms"], "30000", form)
            self.assertEqual((status("queues/later?delay", form), status("take/empty?hold", form)), (201, 204), form)
        self.assertEqual(cluster.http("a", "POST", "/v1/leases?ttl=2.007s").headers["X-TTL-Ms"], "2007")  # a double has a little more
        for form in *HALF_A_MINUTE[:3], *MALFORMED:
            self.assertEqual([status(target, form) for target in ("leases?ttl", "queues/later?delay", "take/empty?wait")], [400] * 3, form)
        for zero in "0", "0.0", "0d", "0m0s", "0 weeks":
            self.assertEqual([status(target, zero) for target in ("queues/now?delay", "take/now?wait", "take/now?wait", "kv/k/touch?ttl")], [201, 200, 204, 400], zero)
            self.assertEqual(cluster.cli("get", "k", "--wait", zero).returncode, 1, zero)

    def test_the_scripts_take_them_too(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for form in *HALF_A_MINUTE, *MALFORMED:
            done = subprocess.run([ROOT / "scripts/stop", "--run-dir", folder, "--timeout", form], capture_output=True, check=False)
            self.assertEqual(done.returncode, 2 if form in MALFORMED else 0, form)
        script = 'source scripts/terminal.sh; for form; do seconds_of --timeout "$form"; done'
        printed = subprocess.check_output(["bash", "-c", script, "", *HALF_A_MINUTE, "29.001"], cwd=ROOT, text=True)
        self.assertEqual(printed.split(), ["30"] * (len(HALF_A_MINUTE) + 1))

    def test_the_node_takes_them_too(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        for form in "60", "1m", "0.5 minutes 30s":
            cluster.options = ["--idle-after", form, "--scrub-interval", form, "--slow-request", form]
            cluster.start("a")
            cluster.wait_ready("a")
            self.assertEqual(cluster.metric("a", "distrikv_scrub_interval_seconds"), 60)
            cluster.kill("a")


class FirstProcess(SystemTest):
    def test_a_signal_ends_a_watch_that_is_process_1(self) -> None:
        container = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
        if subprocess.run([*container, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("this user cannot create a PID namespace")
        cluster = self.cluster(ONE_NODE, ["a"])
        watch = self.enterContext(subprocess.Popen([*container, *cluster.command("watch", "--json")], stdout=subprocess.PIPE))
        self.addCleanup(watch.kill)
        assert watch.stdout is not None
        self.assertEqual(json.loads(watch.stdout.readline())["event"], "open")
        child = pathlib.Path(f"/proc/{watch.pid}/task/{watch.pid}/children").read_text(encoding="utf-8").strip()
        self.assertRegex(pathlib.Path(f"/proc/{child}/status").read_text(encoding="utf-8"), r"NSpid:.*\s1\n")
        os.kill(int(child), signal.SIGTERM)
        self.assertEqual(watch.wait(PATIENCE_S), 128 + signal.SIGTERM)
