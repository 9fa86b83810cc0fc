"""`distrikv queue` with real nodes."""

import json
import pathlib
import signal
import subprocess
import sys
import tempfile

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

    def test_once_adds_one_job_and_a_delayed_job_waits(self):
        self.assertEqual(self.add("now", "--once", ' "order" 17'), self.add("now", "--once", ' "order" 17'))
        self.add("later", "--delay", "1 hour")
        self.assertRegex(self.succeeds(self.run_queue("show")), r"^READY +HELD +DELAYED +DEAD +OLDEST\n1 +0 +1 +0 +\d.*s\n$")
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "cat")), "now")
        self.assertEqual(self.counts(), EMPTY | {"delayed": 1})

    def test_a_failed_job_is_retried_set_aside_and_revived(self):
        ids = [self.add(job) for job in ("a\tb", "c", "d")]
        done = self.run_queue("work", "--tries", "3", "--pause", "10ms", "--until-empty", "--", "sh", "-c", "echo $DISTRIKV_JOB_TRY; exit 9")
        self.assertEqual(sorted(self.succeeds(done).split()), list("111222333"))
        self.assertIn(f"job {ids[0]} failed on try 3 of 3 with exit code 9; it will be set aside", done.stderr)
        self.assertEqual(self.counts(), EMPTY | {"dead": 3})
        self.assertIn(f"{ids[0]}\t$'a\\tb'\n", self.succeeds(self.run_queue("show", "--dead")))
        self.assertIn({"id": ids[1], "value": "c"}, map(json.loads, self.succeeds(self.run_queue("show", "--dead", "--json")).splitlines()))
        self.assertEqual(self.succeeds(self.run_queue("revive", ids[1])), "revived 1 job\n")
        self.refused(self.run_queue("revive", ids[1]), 1, "not_found")
        self.refused(self.run_queue("revive", ""), 2, "empty")
        self.assertEqual(json.loads(self.succeeds(self.run_queue("revive", "--json"))), {"revived": 2})
        self.assertEqual(self.succeeds(self.run_queue("work", "--wait", "0", "--", "printenv", "DISTRIKV_JOB_TRY")), "1\n1\n1\n")

    def test_the_pause_doubles_with_each_try(self):
        self.add("job")
        for _ in range(2):
            receipt = self.nodes.http("a", "POST", "/v1/take/" + self.queue.replace("ü ?", "%C3%BC%20%3F")).headers["X-Receipt"]
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/receipts/{receipt}?delay=0s").status, 204)
        self.assertRegex(self.run_queue("work", "--pause", "1m", "--wait", "0", "--", "false").stderr, "try 3 of 5 .* next try in [34]m")
        self.assertEqual(self.counts(), EMPTY | {"delayed": 1})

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
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat")), "job")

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
        self.assertEqual(self.counts(), EMPTY)
        self.queue = "shop/{mail}"
        for words in ["add", "job"], ["show"], ["revive"], ["work", "--", "cat"]:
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

    def test_a_secure_cluster_needs_only_a_grant(self):
        self.nodes = self.cluster(ONE_NODE, ["a"], secure=True)
        writer, reader = self.nodes.folder / "writer.json", self.nodes.folder / "reader.json"
        self.succeeds(self.nodes.cli("user", "add", "writer", "--write", "shop/", "--out", str(writer)))
        self.succeeds(self.nodes.cli("user", "add", "reader", "--read", "shop/", "--out", str(reader)))
        self.add("job", credentials=writer)
        self.assertEqual(json.loads(self.succeeds(self.run_queue("show", "--json", credentials=reader)))["ready"], 1)
        self.refused(self.run_queue("work", "--", "cat", credentials=reader), 2, "forbidden")
        self.refused(self.run_queue("show", credentials=self.nodes.node_credentials("a")), 2, "a job queue needs a credentials file")
        self.assertEqual(self.succeeds(self.run_queue("work", "--until-empty", "--", "cat", credentials=writer)), "job")
