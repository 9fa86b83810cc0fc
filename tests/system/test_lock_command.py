"""`distrikv lock` never leaves its command running without the lock, and is otherwise invisible to a shell user."""

import contextlib
import json
import os
import pathlib
import pty
import shlex
import signal
import subprocess
import tempfile
import unittest

from nodes import PATIENCE_S, Cluster, eventually

TIMED_OUT, LOST = 124, 125
# Three processes that ignore SIGTERM: a child, an orphan in a session of its own, and the command itself.
FAMILY = "trap '' TERM; sleep 600 & a=$!; b=$(setsid sleep 600 >&- & echo $!); echo $a $b $$ $PPID; exec sleep 600"


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class LockCommand(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())), {"s": ["a"]}, ["a"])
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.start("a")
        cls.nodes.wait_ready("a")

    def setUp(self):
        self.key = self.id().rpartition(".")[2]

    def words(self, script, *options, ttl="10m"):
        return self.nodes.command("lock", self.key, "--ttl", ttl, *options, "--", "sh", "-c", script)

    def start(self, words):
        process = self.enterContext(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                     stderr=subprocess.PIPE, text=True, start_new_session=True))
        self.addCleanup(process.kill)
        return process

    def start_family(self, ttl):
        """Returns `distrikv`, the command's processes, and the guard. A short TTL may run out before the command starts."""
        def attempt():
            holder = self.start(self.words(FAMILY, ttl=ttl))
            pids = list(map(int, holder.stdout.readline().split()))
            return pids and (holder, pids[:-1], pids[-1])
        return eventually(attempt, "the command runs")

    def start_waiter(self, *launcher):
        """Returns once it has a lease."""
        before = self.nodes.metric("a", "distrikv_leases")
        waiter = self.start([*launcher, *self.words("echo ran")])
        eventually(lambda: self.nodes.metric("a", "distrikv_leases") > before, "the waiter has a lease")
        return waiter

    def lock(self, script, *options):
        return subprocess.run(self.words(script, *options), capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    def record(self):
        return json.loads(self.nodes.cli("get", self.key, "--json").stdout)

    def expect_ended(self, pids):
        eventually(lambda: not any(map(is_running, pids)), "the command's processes have ended")

    def expect_lost(self, holder, pids, why):
        self.assertEqual(holder.wait(PATIENCE_S), LOST)
        self.assertEqual([pid for pid in pids if is_running(pid)], [])
        self.assertIn(why, holder.stderr.read())

    def waits_at_a_wrong_address(self, *options):
        program = [self.nodes.programs / "distrikv", "--node", f"{self.nodes.hosts['a']}:1", *options]
        return [self.start([*program, *words]) for words in (["lock", self.key, "--", "true"], ["get", self.key, "--wait", "10m"])]

    def test_it_says_that_it_waits_for_an_unreachable_cluster_unless_a_timeout_ends_that(self):
        patient = self.waits_at_a_wrong_address()
        for waiter in self.waits_at_a_wrong_address("--timeout", "0.2") + self.waits_at_a_wrong_address("--timeout", "5"):
            self.assertEqual(waiter.wait(PATIENCE_S), 3)
            self.assertRegex(waiter.stderr.read(), r"^(?!.*waiting).*cannot fetch the topology")
        for waiter in patient:
            self.assertIn("waiting for the cluster", waiter.stderr.readline())
            self.assertIsNone(waiter.poll())

    def test_the_command_gets_the_token_and_its_streams_and_gives_its_exit_code(self):
        holder = self.start(self.words('echo "$DISTRIKV_LOCK_TOKEN"; read -r word; echo "$word" >&2; exit 7', "--value", "me"))
        token = holder.stdout.readline().strip()
        self.assertEqual((self.record()["version"], self.record()["value"]), (token, "me"))
        self.assertEqual(holder.communicate("hello\n", PATIENCE_S), ("", "hello\n"))
        self.assertEqual(holder.returncode, 7)
        self.assertFalse(self.record()["found"])
        self.assertEqual(self.lock("kill -USR1 $$").returncode, 128 + signal.SIGUSR1)

    def test_commands_run_one_at_a_time_with_rising_tokens(self):
        log = self.nodes.folder / self.key
        script = f'echo "$DISTRIKV_LOCK_TOKEN" >>{log}; sleep 0.05; echo "$DISTRIKV_LOCK_TOKEN" >>{log}'
        self.assertEqual([one.wait(PATIENCE_S) for one in [self.start(self.words(script)) for _ in range(4)]], [0] * 4)
        tokens = [tuple(map(int, line.split("-"))) for line in log.read_text(encoding="utf-8").split()]
        self.assertEqual(tokens, sorted(2 * list(set(tokens))))
        self.assertEqual(len(tokens), 8)

    def test_a_timeout_runs_nothing(self):
        self.nodes.cli("set", self.key, "another")
        for wait in ("0", "100ms"):
            done = self.lock("echo ran", "--wait", wait)
            self.assertEqual((done.returncode, done.stdout), (TIMED_OUT, ""))
        self.assertEqual(self.record()["value"], "another")

    def test_a_conflict_can_be_quiet_and_have_any_exit_code(self) -> None:
        self.nodes.cli("set", self.key, "another", "--ttl", "1h")
        for code in 0, 75:
            done = self.lock("echo ran", "--wait", "0", "--quiet", "--conflict-exit-code", str(code))
            self.assertEqual((done.returncode, done.stdout, done.stderr), (code, "", ""))

    def test_a_permanent_key_is_never_a_quiet_conflict(self) -> None:
        cron = ("echo ran", "--wait", "0", "--quiet", "--conflict-exit-code", "0")
        lease = self.nodes.cli("lease", "create", "1h").stdout.strip()
        self.addCleanup(self.nodes.cli, "lease", "revoke", lease)
        self.nodes.cli("set", self.key, "holder", "--lease", lease)
        done = self.lock(*cron)
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))
        self.nodes.cli("set", self.key, "data")
        done = self.lock(*cron)
        self.assertEqual((done.returncode, done.stdout), (TIMED_OUT, ""))
        self.assertIn("no lease or TTL", done.stderr)

    def test_a_command_that_cannot_run_frees_the_lock(self):
        for command, code in (("no-such-command", 127), ("/dev/null", 126)):
            done = self.nodes.cli("lock", self.key, "--", command)
            self.assertEqual(done.returncode, code)
            self.assertIn(f'cannot run "{command}"', done.stderr)
            self.assertFalse(self.record()["found"])

    def test_mistakes_run_nothing(self):
        for words, cause in (([self.key], "COMMAND"), (["", "--", "echo", "ran"], "key"),
                             ([self.key, "echo", "ran", "--wait", "1s"], "--"),
                             *(([self.key, "--ttl", ttl, "--", "echo", "ran"], "TTL") for ttl in ("1s", "2d", "forever")),
                             ([self.key, "--value", "", "--", "echo", "ran"], "--value"),
                             ([self.key, "--ttl", "10s", "--grace", "3s", "--", "echo", "ran"], "five times --grace"),
                             ([self.key, "--conflict-exit-code", "256", "--", "echo", "ran"], "--conflict-exit-code"),
                             ([self.key, "--wait", "soon", "--", "echo", "ran"], "--wait")):
            done = self.nodes.cli("lock", *words)
            self.assertEqual((done.returncode, done.stdout), (2, ""), words)
            self.assertIn(cause, done.stderr)

    def test_the_commands_words_arrive_unchanged(self):
        words = ["--ttl", "", "--", "[a,b]", "++", "get", "--help", "--x="]
        self.assertEqual(self.nodes.cli("lock", self.key, "--", "printf", "%s|", *words).stdout, "|".join(words) + "|")

    def test_the_help_shows_the_command_as_required(self):
        self.assertIn(" NAME -- COMMAND...\n", self.nodes.cli("lock", "--help").stdout)

    def test_signals_reach_the_command(self):
        holder = self.start(self.words("trap 'echo hup' HUP; trap 'exit 9' TERM; echo; while :; do sleep 0.02; done"))
        holder.stdout.readline()
        holder.send_signal(signal.SIGHUP)
        self.assertEqual(holder.stdout.readline(), "hup\n")
        holder.terminate()
        self.assertEqual(holder.wait(PATIENCE_S), 9)
        self.assertFalse(self.record()["found"])

    def test_a_signal_ends_the_wait_unless_it_is_ignored(self):
        self.nodes.cli("set", self.key, "another")
        eventually(lambda: self.nodes.metric("a", "distrikv_leases") == 0, "the leases of other tests have ended")
        interrupted, patient = self.start_waiter(), self.start_waiter("nohup")
        patient.send_signal(signal.SIGHUP)
        interrupted.terminate()
        self.assertEqual((interrupted.communicate(timeout=PATIENCE_S)[0], interrupted.returncode), ("", 128 + signal.SIGTERM))
        eventually(lambda: self.nodes.metric("a", "distrikv_leases") == 1, "its lease is revoked")
        self.nodes.cli("del", self.key)
        self.assertEqual((patient.communicate(timeout=PATIENCE_S)[0], patient.returncode), ("ran\n", 0))

    def test_processes_that_outlive_the_command_end_before_the_release(self):
        done = self.lock("setsid sleep 600 & echo $!")
        self.assertEqual(done.returncode, 0)
        self.assertFalse(is_running(int(done.stdout)))
        self.assertIn("left running", done.stderr)

    def test_the_lock_is_held_until_the_commands_children_have_ended(self) -> None:
        holder = self.start(self.words("exec 3<&0; sort <&3 &"))
        self.assertIn("holding the lock", holder.stderr.readline())
        self.assertTrue(self.record()["found"])
        self.assertEqual(holder.communicate("b\na\n", PATIENCE_S), ("a\nb\n", ""))
        self.assertEqual((holder.returncode, self.record()["found"]), (0, False))

    def test_a_signal_or_linger_ends_the_commands_children(self) -> None:
        holder = self.start(self.words("sleep 600 & echo $!"))
        self.assertIn("holding the lock", holder.stderr.readline())
        holder.terminate()
        self.assertEqual(holder.wait(PATIENCE_S), 128 + signal.SIGTERM)
        self.assertFalse(is_running(int(holder.stdout.readline())))
        done = self.lock("sleep 600 & echo $!; kill $$")
        self.assertEqual((done.returncode, is_running(int(done.stdout))), (128 + signal.SIGTERM, False))
        done = self.lock("sleep 600 & echo $!", "--linger", "0", "--quiet")
        self.assertEqual((done.returncode, done.stderr, is_running(int(done.stdout))), (0, "", False))

    def test_the_grace_period_separates_sigterm_from_sigkill(self) -> None:
        script = "trap 'echo term; read -r word; echo $word; exit' TERM; echo $$; sleep 600 & wait"
        patient = self.start(self.nodes.command("lock", self.key, "--grace", "2m", "--", "sh", "-c", script))
        patient.stdout.readline()
        self.assertEqual(self.record()["ttl_ms"], 600_000)
        self.nodes.cli("del", self.key)
        self.assertEqual(patient.stdout.readline(), "term\n")
        self.assertEqual((patient.communicate("clean\n", PATIENCE_S)[0], patient.returncode), ("clean\n", LOST))

        hasty = self.start(self.words(script, "--grace", "50ms", ttl="24h"))  # by default it would have hours
        pid = int(hasty.stdout.readline())
        self.nodes.cli("del", self.key)
        self.expect_lost(hasty, [pid], "changed or deleted")

    def test_a_changed_key_terminates_the_command(self):
        for change in (["del", self.key], ["set", self.key, "another"]):
            holder = self.start(self.words("trap 'echo term; exit' TERM; echo $$; sleep 600 & wait"))
            pid = int(holder.stdout.readline())
            self.nodes.cli(*change)
            self.expect_lost(holder, [pid], "changed or deleted")
            self.assertEqual(holder.stdout.read(), "term\n")
        self.assertEqual(self.record()["value"], "another")

    def test_the_command_ends_when_distrikv_is_killed(self):
        holder, pids, _ = self.start_family("2s")
        holder.kill()
        self.expect_ended(pids)

    def test_the_command_ends_when_the_whole_job_is_killed(self):
        holder, pids, _ = self.start_family("2s")
        os.killpg(holder.pid, signal.SIGKILL)
        self.expect_ended(pids)

    def test_the_command_ends_when_the_guard_is_killed(self):
        holder, pids, guard = self.start_family("10m")
        os.kill(guard, signal.SIGKILL)
        self.expect_lost(holder, pids, "guard")
        self.assertFalse(self.record()["found"])

    def test_the_command_ends_while_distrikv_is_stopped(self):
        holder, pids, _ = self.start_family("2s")
        holder.send_signal(signal.SIGSTOP)
        self.expect_ended(pids)
        holder.send_signal(signal.SIGCONT)
        self.expect_lost(holder, pids, "not renewed")

    def test_the_command_ends_while_the_cluster_does_not_answer(self):
        holder, pids, _ = self.start_family("2s")
        self.nodes.freeze("a")
        try:
            self.expect_ended(pids)
        finally:
            self.nodes.thaw("a")
        self.expect_lost(holder, pids, "not renewed")

    def test_the_terminal_and_job_control_work(self):
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        os.set_blocking(screen, False)
        shell = self.enterContext(subprocess.Popen(["setsid", "--ctty", "bash", "--norc", "--noediting", "+o", "history", "-i"],
                                                   stdin=terminal, stdout=terminal, stderr=terminal))
        self.addCleanup(shell.kill)
        os.close(terminal)

        def answer(keys, expected):
            shown = bytearray()

            def is_shown():
                with contextlib.suppress(BlockingIOError):
                    shown.extend(os.read(screen, 4096))
                return expected.encode() in shown
            os.write(screen, keys.encode())
            eventually(is_shown, f"the terminal shows {expected!r} after {keys!r}")
        pid_file = self.nodes.folder / "reader.pid"
        words = shlex.join(self.words(f'echo $$ >{pid_file}; while read -r n; do echo "got $((n + 1))"; done'))
        answer(f"{words}\n1\n", "got 2")
        answer("\x1a", "Stopped")  # Ctrl-Z
        # Until it has stopped too, it can take the line that is meant for the shell.
        eventually(lambda: ") T " in pathlib.Path(f"/proc/{int(pid_file.read_text())}/stat").read_text(), "the command has stopped")
        answer("fg\n2\n", "got 3")
        os.write(screen, b"\x03")  # Ctrl-C
        eventually(lambda: not self.record()["found"], "the lock is released")
        answer('echo "code $?"\n', "code 130")

        # `timeout` leaves the terminal's process group.
        job = self.nodes.command("lock", self.key, "--ttl", "10m", "--", "timeout", "600", "sh", "-c", "echo $((6 * 7))nd; exec sleep 600")
        answer(shlex.join(job) + "\n", "42nd")
        os.write(screen, b"\x03")
        eventually(lambda: not self.record()["found"], "Ctrl-C ends a command in another process group")
