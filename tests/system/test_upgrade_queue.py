"""The jobs and workers of the last release last through a rolling upgrade and back, beside the keys that it does not know."""

import concurrent.futures
import itertools
import shutil
import subprocess
import sys
import threading

from nodes import eventually, launch
from queue_fault_test import BASE, QUEUE, THREE_COPIES, QueueFaultTest
from rolling_test import RollingTest

TYPESCRIPT_WORKER = """
import { Client, op } from "./package/dist/index.js";

await new Client({ nodes: process.argv.slice(1) }).queue("ts").work(job => job.finish([op.increment(`done/ts/${job.value}`, 1)]), { holdMs: 3000 });
"""


class ReleasedQueues(RollingTest, QueueFaultTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.start_released(self.cluster(THREE_COPIES, start=False))

    def start_program(self, *command):
        process = self.enterContext(launch(command, self.nodes.folder / "workers.log", cwd=self.nodes.folder))
        self.addCleanup(process.kill)

    def start_released_workers(self, client):
        """Returns their queues. The job J of the queue Q leaves a count at done/Q/J."""
        increment, stop = sys.modules[type(client).__module__.partition(".")[0]].increment, threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        work = pool.submit(client.queue("python").work, lambda job: job.finish([increment(b"done/python/" + job.value)]), hold=3, stop=stop)
        self.addCleanup(work.result)
        self.addCleanup(stop.set)
        self.start_program(*self.nodes.command("queue", "work", "cli", "--hold=3s", "--", "sh", "-c", 'exec "$@" "done/cli/$(cat)" 1', "sh",
                                               *self.nodes.command("set")))
        if not shutil.which("node"):
            return ["python", "cli"]
        subprocess.run(["tar", "-xf", self.released / "distrikv-npm.tgz", "-C", self.nodes.folder], check=True)
        self.start_program("node", "--input-type=module", "--eval", TYPESCRIPT_WORKER, *(f"http://{host}:8080" for host in self.nodes.hosts.values()))
        return ["python", "cli", "ts"]

    def leave_new_keys(self):
        """A dead job with its error, a job that is held in a worker's name, and a pause. Returns the held job's receipt."""
        self.add("new-dead")
        self.expect(204, self.ask("POST", f"/v1/receipts/{self.take('new-dead')}?dead=true", b"no such mailbox"))
        self.add("named")
        receipt = self.expect_job(self.ask("POST", f"/v1/take/{QUEUE}?wait=30s&hold=1h", headers={"X-Worker": "host:1"}), "named")
        self.expect(204, self.ask("PUT", f"/v1/paused/{QUEUE}"))
        return receipt

    def dead(self):
        return {job["value"]: job.get("error") for job in self.expect(200, self.ask("GET", f"/v1/dead/{QUEUE}")).json()["items"]}

    def test_released_workers_run_every_job_and_obey_a_pause_on_new_nodes(self):
        client = self.released_client(self.nodes)
        queues, jobs = self.start_released_workers(client), []

        def add(job):
            jobs.append(job)
            for queue in queues:
                client.queue(queue).add(job)

        for step in self.roll_forth_and_back(self.nodes):
            if step == "forth-c":
                for queue in queues:
                    self.expect(204, self.ask("PUT", f"/v1/paused/{queue}"))
                add(step)
                self.expect(204, self.ask("POST", "/v1/take/python?wait=2s"))
                self.assertEqual([client.queue(queue).counts().ready for queue in queues], [1] * len(queues))
            else:
                add(step)
            if step not in ("forth-c", "back-a", "back-b"):  # the pause stays, and only new nodes know it
                eventually(lambda: client.count("done/") == len(queues) * len(jobs), f"the jobs are done at {step}")
        self.assertEqual({item.key.decode(): item.value for item in client.scan("done/")},
                         {f"done/{queue}/{job}": b"1" for queue in queues for job in jobs})
        eventually(lambda: not any(any(client.queue(queue).counts()[:4]) for queue in queues), "the queues are empty")

    def test_stored_jobs_last_in_both_directions(self):
        self.add("old-dead")
        self.expect(204, self.use(self.take("old-dead"), "delay=0s"))
        self.expect(204, self.try_take("tries=1"))
        self.add("old-held")
        receipts = [self.take("old-held")]
        self.add("retried")
        self.expect(204, self.use(self.take("retried"), "delay=1h"))
        counts = {"held": 1, "delayed": 1, "dead": 1}
        for step in self.roll_forth_and_back(self.nodes):
            if step == "forth-c":
                receipts.append(self.leave_new_keys())
                self.assertEqual(self.dead(), {"old-dead": None, "new-dead": "no such mailbox"})
                self.add("waiting")
                counts = {"ready": 1, "held": 2, "delayed": 1, "dead": 2}
            self.assertEqual(self.counts(), counts, step)
            self.expect(204, self.use(receipts[0], "hold=1h", via=step[-1]))

        self.assertEqual(self.dead(), {"old-dead": None, "new-dead": None})
        for receipt in receipts:
            self.expect(204, self.finish(receipt))
        self.assertIn("2", self.command("queue", "revive", QUEUE))
        self.assertCountEqual(self.drain(), ["waiting", "old-dead", "new-dead"])

        list(itertools.islice(self.roll_forth_and_back(self.nodes), len(self.nodes.hosts)))
        self.assertEqual((self.dead(), self.counts()), ({}, {"delayed": 1}), "the error that the revival has left is no job")
        self.assertEqual(self.ask("GET", f"/v1/jobs/{QUEUE}?state=delayed").json()["items"][0]["tries"], 1)
        self.assertIn(f"{BASE}paused", self.keys())
        self.add("last")
        self.expect(204, self.try_take())
        self.expect(204, self.ask("DELETE", f"/v1/paused/{QUEUE}"))
        self.take("last")
