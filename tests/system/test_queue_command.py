"""`distrikv queue` with real nodes."""

import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import urllib.parse

from nodes import PATIENCE_S, Cluster, eventually, freeze
from system_test import SystemTest
from test_lock_command import is_running

ONE_NODE = {"s": ["a"]}
EMPTY = {"ready": 0, "held": 0, "delayed": 0, "dead": 0}
# Prints its try, and runs until the file $0 exists.
UNTIL_FILE = 'echo "try $DISTRIKV_JOB_TRY"; until [ -e "$0" ]; do sleep 0.05; done'
# Prints the ids of a child in another session and of the command.
FAMILY = "setsid sleep 600 & echo $! $$; wait"
FINISH_IN_BATCH = """
import json, os, sys, time, urllib.request
batch = {"atomic": True, "operations": [{"op": "finish_job", "receipt": os.environ["DISTRIKV_JOB_RECEIPT"]}, {"op": "put", "key": "sent", "value": "1"}]}
urllib.request.urlopen(sys.argv[1], json.dumps(batch).encode())
time.sleep(float(input()))
print("ran to its end")
"""


class QueueTest(SystemTest):
    nodes: Cluster
    queue = "shop/mail"

    def run_queue(self, command, *words, **options):
        return self.nodes.cli("queue", command, self.queue, *words, **options)

    def add(self, job, *words, **options):
        return self.succeeds(self.run_queue("add", job, *words, **options)).strip()

    def counts(self):
        return json.loads(self.succeeds(self.run_queue("show", "--json", "--timeout", "1m")))

    def jobs(self, state):
        return list(map(json.loads, self.succeeds(self.run_queue("show", f"--{state}", "--json")).splitlines()))

    def take(self, **headers):
        return self.nodes.http("a", "POST", f"/v1/take/{urllib.parse.quote(self.queue)}?hold=1h", headers=headers).headers["X-Receipt"]

    def start_worker(self, *words, **options):
        worker = self.enterContext(subprocess.Popen(self.nodes.command("queue", "work", self.queue, *words, **options), text=True,
                                                    stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(worker.kill)
        return worker

    def refused(self, done, code, text):
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(text, done.stderr)


class OneNode(QueueTest):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())), ONE_NODE, ["a"])
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.start("a")
        cls.nodes.wait_ready("a")

    def setUp(self):
        self.queue = "shop/ü ?" + self.id().rpartition(".")[2]
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "file"

    def test_the_command_gets_each_job_in_order_with_its_environment(self):
        first = self.add("one", "--content-type", "text/plain; charset=utf-8")
        second = json.loads(self.add("-", "--json", text="x" * (1 << 20)))["id"]
        third = self.add("")
        script = 'echo "$DISTRIKV_JOB_QUEUE|$DISTRIKV_JOB_ID|$DISTRIKV_JOB_TRY|$DISTRIKV_JOB_CONTENT_TYPE|$(wc -c)|$0"'
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "sh", "-c", script, "[a,b]")).splitlines(),
                         [f"{self.queue}|{first}|1|text/plain; charset=utf-8|3|[a,b]",
                          f"{self.queue}|{second}|1|application/octet-stream|1048576|[a,b]",
                          f"{self.queue}|{third}|1|application/octet-stream|0|[a,b]"])
        self.assertEqual(self.counts(), EMPTY)
        self.assertNotIn(self.queue, self.succeeds(self.nodes.cli("queue", "list")), "only the records of its adds are left")

    def test_once_adds_one_job_and_a_delayed_job_waits(self):
        self.assertEqual(self.add("now", "--once", ' "order" 17'), self.add("now", "--once", ' "order" 17'))
        self.add("later", "--delay", "1 hour")
        self.assertRegex(self.succeeds(self.run_queue("show")), r"^READY +HELD +DELAYED +DEAD +OLDEST\n1 +0 +1 +0 +\d.*s\n\n")
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "cat")), "now")
        self.assertEqual(self.counts(), EMPTY | {"delayed": 1})

    def test_a_failed_job_is_retried_set_aside_and_revived(self):
        ids = [self.add(job) for job in ("a\tb", "c", "d")]
        done = self.run_queue("work", "--tries", "3", "--pause", "10ms", "--until-empty", "--", "sh", "-c", "echo $DISTRIKV_JOB_TRY; exit 9")
        self.assertEqual(sorted(self.succeeds(done).split()), list("111222333"))
        self.assertIn(f"job {ids[0]} failed on try 3 of 3 with exit code 9; it was set aside", done.stderr)
        self.assertEqual(self.counts(), EMPTY | {"dead": 3})
        self.assertIn(f"{ids[0]}\t$'a\\tb'\n", self.succeeds(self.run_queue("show", "--dead")))
        self.assertIn((ids[1], "c", "exit code 9", 3), [(job["id"], job["value"], job["error"], job["tries"]) for job in self.jobs("dead")])
        self.assertEqual(self.succeeds(self.run_queue("revive", ids[1])), "revived 1 job\n")
        self.refused(self.run_queue("revive", ids[1]), 1, "not_found")
        self.refused(self.run_queue("revive", ""), 2, "empty")
        self.assertEqual(json.loads(self.succeeds(self.run_queue("revive", "--json"))), {"revived": 2})
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "printenv", "DISTRIKV_JOB_TRY")), "1\n1\n1\n")

    def test_the_pause_doubles_with_each_try(self):
        self.add("job")
        for _ in range(2):
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/receipts/{self.take()}?delay=0s").status, 204)
        self.assertRegex(self.run_queue("work", "--pause", "1m", "--wait", "0", "--", "false").stderr, "try 3 of 25 .* next try in [34]m")
        self.assertEqual(self.counts(), EMPTY | {"delayed": 1})

    def test_until_empty_runs_jobs_that_have_had_five_tries_once_more(self):
        for job in "good", "bad":
            self.add(job)
        for _ in range(12):
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/receipts/{self.take()}?delay=0s").status, 204)
        done = self.run_queue("work", "--until-empty", "--", "grep", "good")
        self.assertEqual(self.succeeds(done), "good\n")
        self.assertIn("on try 7 of 7 with exit code 1; it was set aside", done.stderr)
        self.assertEqual(self.counts(), EMPTY | {"dead": 1})

    def test_a_command_that_cannot_start_stops_the_worker(self):
        self.add("first")
        self.add("second")
        self.file.write_text("#!/no/such/shell\n")
        self.refused(self.run_queue("work", "--", "no-such-program"), 127, "cannot run")
        self.refused(self.run_queue("work", "--", str(self.file)), 126, "Permission denied")
        self.file.chmod(0o755)
        self.refused(self.run_queue("work", "--", str(self.file)), 127, "cannot be started")
        tries = self.succeeds(self.run_queue("work", "--until-empty", "--", "printenv", "DISTRIKV_JOB_TRY"))
        self.assertEqual(sorted(tries.split()), ["1", "2"])

    def test_a_failure_stops_the_worker_if_nobody_reads_its_output(self):
        worker = self.start_worker("--tries", "2", "--pause", "0", "--", "cat")
        worker.stdout.close()
        self.add("job")
        self.assertIn("stopping, because stdout is closed", worker.stderr.readline())
        self.assertEqual(worker.wait(PATIENCE_S), 3)
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat")), "job")

    def test_the_hold_is_extended_and_a_signal_lets_the_job_end(self):
        self.add("job")
        worker = self.start_worker("--hold", "2s", "--", "sh", "-c", UNTIL_FILE, self.file)
        self.assertEqual(worker.stdout.readline(), "try 1\n")
        worker.send_signal(signal.SIGINT)
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "3s", "--", "cat")), "")
        self.add("next")
        self.file.touch()
        self.assertEqual((worker.wait(PATIENCE_S), worker.stdout.read()), (0, ""))
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat")), "next")

    def test_a_second_signal_ends_the_command_and_gives_the_job_back(self):
        self.add("job")
        worker = self.start_worker("--hold", "1h", "--", "sh", "-c", FAMILY)
        pids = worker.stdout.readline().split()
        eventually(lambda: worker.terminate() or worker.poll() is not None, "the worker exits")
        self.assertEqual((worker.returncode, list(map(is_running, pids))), (128 + signal.SIGTERM, [False, False]))
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "printenv", "DISTRIKV_JOB_TRY")), "1\n")

    def test_all_processes_of_a_job_end_with_a_killed_worker_even_if_stderr_is_stalled(self):
        self.add("job")
        worker = self.start_worker("--", "sh", "-c", f'trap "" TERM; yes >&2 & printf "$! "; {FAMILY}')
        pids = worker.stdout.readline().split()
        self.assertEqual((len(pids), worker.stderr.read(2)), (3, "y\n"))
        worker.kill()
        eventually(lambda: not any(map(is_running, pids)), "the command's processes have ended")

    def test_a_command_can_stop_the_worker_with_a_signal_to_its_parent(self):
        for job in ("first", "second", "third"):
            self.add(job)
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "sh", "-c", "cat; kill $PPID")), "first")
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "sh", "-c", "(kill $PPID); cat")), "second")
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "cat")), "third")

    def test_a_signal_to_both_the_worker_and_its_guard_lets_the_job_end(self):
        self.add("job")
        script = 'echo started; until [ -e "$DISTRIKV_JOB_STOP_FILE" ]; do sleep 0.05; done; sleep 0.3; (kill $PPID); sleep 0.3'
        worker = self.start_worker("--", "sh", "-c", script)
        worker.stdout.readline()
        worker.terminate()
        self.assertEqual(worker.wait(PATIENCE_S), 0)

    def test_a_killed_guard_ends_the_processes_and_fails_the_try(self):
        self.add("job")
        worker = self.start_worker("--until-empty", "--tries", "1", "--", "sh", "-c", f"echo $PPID; {FAMILY}")
        guard, pids = int(worker.stdout.readline()), worker.stdout.readline().split()
        os.kill(guard, signal.SIGKILL)
        self.assertEqual((worker.wait(PATIENCE_S), list(map(is_running, pids))), (0, [False, False]))
        self.assertIn("guard", self.jobs("dead")[0]["error"])

    def test_a_command_that_a_signal_kills_takes_its_processes_with_it(self) -> None:
        self.add("job")
        worker = self.start_worker("--until-empty", "--tries", "2", "--pause", "0", "--", "sh", "-c", FAMILY)
        child, command = worker.stdout.readline().split()
        for number in signal.SIGTERM, signal.SIGKILL:
            os.kill(int(command), number)
            self.assertIn(f"with signal {number.value}", worker.stderr.readline())
            self.assertFalse(is_running(child))
            child, _, command = worker.stdout.readline().partition(" ")
        self.assertEqual(worker.wait(PATIENCE_S), 0)

    def test_the_time_limit_kills_a_child_that_ignores_sigterm(self):
        self.add("job")
        script = """setsid sh -c 'trap "" TERM; echo $$; exec sleep 600' & trap 'echo cancelled >&2; exit 0' TERM; wait"""
        done = self.run_queue("work", "--until-empty", "--tries", "1", "--time-limit", "2s", "--hold", "3s", "--", "sh", "-c", script)
        self.assertFalse(is_running(int(self.succeeds(done))))
        self.assertRegex(self.jobs("dead")[0]["error"], r"^time limit exceeded .*: cancelled$")

    def test_stderr_is_relayed_whole_and_its_end_is_kept_as_valid_text(self):
        self.add("job")
        self.file.write_bytes("é".encode() * 100_000 + b"\xff\x1b[31m the end\n")
        words = self.nodes.command("queue", "work", self.queue, "--until-empty", "--permanent-exit", "65", "--", "sh", "-c", 'cat "$0" >&2; exit 65', self.file)
        done = subprocess.run(words, capture_output=True, check=True, timeout=PATIENCE_S)
        self.assertTrue(done.stderr.startswith(self.file.read_bytes() + b"distrikv: warning: "))
        self.assertRegex(self.jobs("dead")[0]["error"], "^exit code 65: é{100}\né{1920,}\ufffd\x1b.31m the end$")
        self.assertRegex(self.succeeds(self.run_queue("show", "--errors")), r"^\w+\tjob\n    exit code 65: é+\n    é+\ufffd\\x1b.31m the end\n$")

    def test_the_first_line_of_an_error_has_the_last_line_of_stderr(self):
        errors = {"": "exit code 7", "refused\n": "exit code 7: refused", "Total\n 0%\r 9%\r  refused\r\n\n": "exit code 7: refused\nTotal\n 0%\r 9%\r  refused"}
        for stderr in errors:
            self.add("-", text=stderr)
        self.succeeds(self.run_queue("work", "--wait", "0", "--tries", "1", "--", "sh", "-c", "cat >&2; exit 7"))
        self.assertEqual({job["value"]: job["error"] for job in self.jobs("dead")}, errors)

    def test_a_process_that_is_left_behind_keeps_its_stderr_and_outlives_the_worker(self):
        self.add("job")
        worker = self.start_worker("--until-empty", "--", "sh", "-c", f"({UNTIL_FILE}; echo late >&2) >/dev/null &", self.file)
        self.addCleanup(self.file.touch)
        self.assertEqual((worker.wait(PATIENCE_S), worker.stdout.read(), self.counts()), (0, "", EMPTY))
        self.file.touch()
        self.assertEqual(worker.stderr.read(), "late\n")

    def test_show_lists_the_jobs_of_each_state_as_harmless_text(self):
        dead = self.add("bad\x1b[2J")
        self.assertEqual(self.nodes.http("a", "POST", f"/v1/receipts/{self.take()}?dead=true", b"Refused\n\x1b[2J" + b"x" * 200).status, 204)
        held = self.add("x" + "é" * 100)
        self.take(**{"X-Worker": "web-1:17"})
        ready = [self.add(job) for job in ("a", "", "c")]
        delayed = self.add("later", "--delay", "90m")
        shown = self.succeeds(self.run_queue("show", "--limit", "2"))
        self.assertRegex(shown, rf"""^READY +HELD +DELAYED +DEAD +OLDEST\n3 +1 +1 +1 .*

Jobs that are ready:\nID +TRIES +DUE +JOB\n{ready[0]} +0 .* ago +a\n{ready[1]} +0 .* ago +-\nThere are more.*--ready.

Jobs that are held:\nID +TRY +HOLD LEFT +WORKER +JOB\n{held} +1 .*m.* web-1:17 +xé{{19}}[.]{{3}}

Jobs that are delayed:\n.*\n{delayed} +0 +in 1h .* later

Jobs that are dead:\nID +TRIES +DIED +JOB +ERROR\n{dead} +1 .* ago +[$]'bad.*2J' +[$]'Refused\\n.*x'[.]{{3}}\n$""")
        self.assertNotIn("\x1b", shown)
        self.assertNotIn("more", self.succeeds(self.run_queue("show", "--limit", "3")))
        self.assertEqual(len(self.succeeds(self.run_queue("show", "--limit", "0")).splitlines()), 2)
        self.assertEqual(self.succeeds(self.run_queue("show", "--ready")), f"{ready[0]}\ta\n{ready[1]}\t\n{ready[2]}\tc\n")
        self.assertEqual([(job["value"], job["worker"]) for job in self.jobs("held")], [("x" + "é" * 100, "web-1:17")])

    def test_a_failing_job_is_found_with_its_error_started_and_cancelled(self):
        job = self.add("job")
        line = "100% broken é" + "!" * 100
        self.succeeds(self.run_queue("work", "--wait", "0", "--pause", "10m", "--", "sh", "-c", f"echo first >&2; echo '{line}' >&2; exit 7"))
        error = f"exit code 7: {line}"
        self.assertEqual([one["error"] for one in self.jobs("delayed")], [error])
        table = rf"ID +TRIES +DUE +JOB +ERROR\n{job} +1 +in .* job +.?exit code 7: 100% broken é!+.?[.]{{3}}\n"
        self.assertRegex(self.succeeds(self.run_queue("show")), table)
        self.assertRegex(self.succeeds(self.run_queue("find", job)), rf"^The job is delayed:\n{table}\nIts whole error:\n    {error}\n$")
        self.assertEqual(self.succeeds(self.run_queue("start", job)), f"started {job}\n")
        receipt = self.take()
        found = json.loads(self.succeeds(self.run_queue("find", job, "--json")))
        self.assertEqual((found["state"], found["tries"], found["error"]), ("held", 2, error))
        for command in "cancel", "start":
            self.refused(self.run_queue(command, job), 1, "a worker holds the job")
        self.assertEqual(self.nodes.http("a", "POST", f"/v1/receipts/{receipt}?dead=true").status, 204)
        self.refused(self.run_queue("start", job), 1, "the job is dead")
        self.assertEqual(json.loads(self.succeeds(self.run_queue("cancel", job, "--json"))), {"cancelled": True})
        for command in "find", "cancel", "start":
            self.refused(self.run_queue(command, job), 1, "no job with this id")
            self.refused(self.run_queue(command, ""), 2, "ID")

    def test_a_paused_queue_is_listed_as_such_and_until_empty_says_why_it_waits(self):
        self.queue = "päused ?/eu/mail"
        self.add("job")
        for _ in range(2):
            self.assertEqual(self.succeeds(self.run_queue("pause")), f"paused {self.queue}\n")
        for folder in "päused ?", "päused ?/eu/":
            self.assertRegex(self.succeeds(self.nodes.cli("queue", "list", folder)),
                             r"^QUEUE +READY +HELD +DELAYED +DEAD +OLDEST +PAUSED\npäused ./eu/mail +1 +0 +0 +0 +\d.*s +yes\n$")
        listed = json.loads(self.succeeds(self.nodes.cli("queue", "list", "--json")))
        self.assertEqual([queue["name"] for queue in listed["queues"] if queue.get("paused")], [self.queue])
        self.assertIn("The queue is paused", self.succeeds(self.run_queue("show")))
        self.refused(self.run_queue("work", "--wait", "0", "--", "cat"), 0, "the queue is paused")
        worker = self.start_worker("--until-empty", "--", "cat")
        self.assertIn("the queue is paused", worker.stderr.readline())
        self.assertEqual(json.loads(self.succeeds(self.run_queue("resume", "--json"))), {"paused": False})
        self.assertEqual((worker.wait(PATIENCE_S), worker.stdout.read(), worker.stderr.read()), (0, "job", ""))

    def test_a_name_that_finds_no_jobs_gets_a_warning(self):
        for command in "pause", "resume":
            self.refused(self.run_queue(command), 0, f"the queue {self.queue} has no jobs")
        self.add("job", "--delay", "1h")
        self.refused(self.run_queue("list"), 0, f"distrikv queue show '{self.queue}'")
        self.refused(self.nodes.cli("queue", "list", "none/"), 0, "no queue in the folder none/ has jobs, as far as your grants reach\n")
        for done in self.run_queue("pause"), self.run_queue("resume"), self.nodes.cli("queue", "list", "shop"), self.run_queue("work", "--wait", "0", "--", "cat"):
            self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_drop_deletes_one_dead_job_or_all_if_told(self):
        ids = [self.add(job) for job in "abc"]
        self.succeeds(self.run_queue("work", "--until-empty", "--tries", "1", "--", "false"))
        alive = self.add("alive", "--delay", "1h")
        for words, code, text in ([], 2, "--all"), ([ids[0], "--all"], 2, "either"), ([""], 2, "empty"), (["7"], 2, "id"), ([alive], 1, "no dead job"):
            self.refused(self.run_queue("drop", *words), code, text)
        self.assertEqual(self.succeeds(self.run_queue("drop", ids[1])), "dropped 1 job\n")
        self.assertCountEqual([job["id"] for job in self.jobs("dead")], [ids[0], ids[2]])
        self.assertEqual(json.loads(self.succeeds(self.run_queue("drop", "--all", "--json"))), {"dropped": 2})
        self.assertEqual(self.counts(), EMPTY | {"delayed": 1})

    def test_the_command_of_a_lost_job_is_ended(self):
        self.add("job")
        worker = self.start_worker("--hold", "1s", "--", "sh", "-c", FAMILY)
        pids = worker.stdout.readline().split()
        freeze(worker)
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat")), "job")
        worker.send_signal(signal.SIGCONT)
        self.assertIn("was lost", worker.stderr.readline())
        eventually(lambda: not any(map(is_running, pids)), "the command's processes have ended")
        self.add("next")
        self.assertEqual(len(worker.stdout.readline().split()), 2)
        eventually(lambda: worker.terminate() or worker.poll() is not None, "the worker exits")

    def test_the_command_may_finish_the_job_itself_and_go_on(self):
        for seconds in "0", "1.5":
            self.add(seconds)
        done = self.run_queue("work", "--hold", "3s", "--until-empty", "--", sys.executable, "-c", FINISH_IN_BATCH, f"http://{self.nodes.hosts['a']}:8080/v1/batch")
        self.assertEqual((self.succeeds(done), done.stderr), ("ran to its end\n" * 2, ""))
        self.assertEqual(self.succeeds(self.nodes.cli("get", "sent")), "1")

    def test_bad_input_is_refused_with_its_cause(self):
        self.refused(self.run_queue("add", "-", text="x" * ((1 << 20) + 1)), 2, "1 MiB")
        self.refused(self.run_queue("add", "job", "--content-type", "text/plain\r\nX: y"), 2, "--content-type")
        self.refused(self.run_queue("add", "job", "--once", "a\nb"), 2, "--once")
        self.refused(self.run_queue("work", "cat"), 2, "after --")
        self.refused(self.run_queue("work", "--hold", "10ms", "--", "cat"), 2, "100ms")
        self.refused(self.run_queue("add", "job", "--delay", "1800000000"), 2, "timestamp")
        self.refused(self.run_queue("work", "--time-limit", "0", "--", "cat"), 2, "--time-limit")
        self.refused(self.run_queue("work", "--snooze-exit", "0", "--", "cat"), 2, "1 to 255")
        self.refused(self.run_queue("work", "--snooze-exit", "9", "--permanent-exit", "9", "--", "cat"), 2, "must differ")
        self.assertEqual(self.counts(), EMPTY)
        self.queue = "shop/{mail}"
        for words in ["add", "job"], ["show"], ["revive"], ["pause"], ["resume"], ["drop", "--all"], ["work", "--", "cat"]:
            self.refused(self.run_queue(*words), 2, "brace")


class Clusters(QueueTest):
    def test_jobs_run_once_through_a_frozen_and_a_killed_primary(self):
        self.nodes = self.cluster({"s": ["a", "b", "c"]})
        self.nodes.wait_healthy()
        file = self.nodes.folder / "file"
        self.add("job")
        worker = self.start_worker("--hold", "1h", "--", "sh", "-c", UNTIL_FILE, file)
        self.assertEqual(worker.stdout.readline(), "try 1\n")
        frozen = self.nodes.primary("s")
        self.nodes.freeze(frozen)
        file.touch()
        self.add("job", "--timeout", "1m")
        self.assertEqual(worker.stdout.readline(), "try 1\n")
        self.nodes.thaw(frozen)
        self.nodes.wait_healthy()
        self.nodes.kill_primary("s")
        self.add("job", "--timeout", "1m")
        self.assertEqual(worker.stdout.readline(), "try 1\n")
        eventually(lambda: self.counts() == EMPTY, "all jobs are finished")
        worker.terminate()
        self.assertEqual((worker.wait(PATIENCE_S), worker.stdout.read()), (0, ""))

    def test_a_list_without_a_shard_says_so_and_fails(self):
        self.nodes = self.cluster({"s": ["a"], "t": ["b"]}, ["a"])
        self.nodes.kill("b")
        done = self.nodes.cli("queue", "list", "--json", "--timeout", "1m")
        self.refused(done, 1, "the list is incomplete: " + json.loads(done.stdout)["incomplete"])

    def test_show_without_a_majority_does_not_blame_the_live_node(self):
        self.nodes = self.cluster({"s": ["a", "b", "c"]})
        self.nodes.wait_healthy()
        for node in ("a", "b") if self.nodes.primary("s") == "a" else ("b", "c"):
            self.nodes.kill(node)
        self.refused(self.run_queue("show"), 3, "a shard seems to be unavailable")

    def test_a_secure_cluster_needs_only_a_grant(self):
        self.nodes = self.cluster(ONE_NODE, ["a"], secure=True)
        writer, reader = self.nodes.folder / "writer.json", self.nodes.folder / "reader.json"
        self.succeeds(self.nodes.cli("user", "add", "writer", "--write", "shop/", "--out", str(writer)))
        self.succeeds(self.nodes.cli("user", "add", "reader", "--read", "shop/", "--out", str(reader)))
        self.add("job", credentials=writer)
        self.assertEqual(json.loads(self.succeeds(self.run_queue("show", "--json", credentials=reader)))["ready"], 1)
        self.assertRegex(self.succeeds(self.run_queue("show", credentials=reader)), " job\n$")
        self.assertIn(self.queue, self.succeeds(self.nodes.cli("queue", "list", credentials=reader)))
        self.succeeds(self.nodes.cli("user", "add", "monitor", "--role", "monitor", "--out", str(monitor := self.nodes.folder / "monitor.json")))
        self.assertIn(self.queue, self.succeeds(self.nodes.cli("queue", "list", credentials=monitor)))
        self.refused(self.run_queue("work", "--", "cat", credentials=reader), 2, "forbidden")
        self.refused(self.run_queue("show", credentials=self.nodes.node_credentials("a")), 2, "a job queue needs a credentials file")
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat", credentials=writer)), "job")
