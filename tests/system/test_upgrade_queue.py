"""The jobs and workers of the last release last through a rolling upgrade and back."""

import concurrent.futures
import shutil
import subprocess
import sys
import threading

from nodes import eventually, launch
from queue_fault_test import QUEUE, THREE_COPIES, QueueFaultTest
from rolling_test import RollingTest
from system_test import RELEASES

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

    def leave_jobs(self, name):
        """A dead job with its error, and a job that is held in a worker's name. Returns the held job's receipt."""
        self.add(f"{name}-dead")
        self.expect(204, self.ask("POST", f"/v1/receipts/{self.take(f'{name}-dead')}?dead=true", f"{name} error".encode()))
        self.add(f"{name}-held")
        return self.expect_job(self.ask("POST", f"/v1/take/{QUEUE}?wait=30s&hold=1h", headers={"X-Worker": "host:1"}), f"{name}-held")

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
                for queue in queues:
                    self.expect(204, self.ask("DELETE", f"/v1/paused/{queue}"))
            else:
                add(step)
            eventually(lambda: client.count("done/") == len(queues) * len(jobs), f"the jobs are done at {step}")
        self.assertEqual({item.key.decode(): item.value for item in client.scan("done/")},
                         {f"done/{queue}/{job}": b"1" for queue in queues for job in jobs})
        eventually(lambda: not any(any(client.queue(queue).counts()[:4]) for queue in queues), "the queues are empty")

    def test_errors_cancels_and_starts_work_beside_released_nodes_and_clients(self):
        client = self.released_client(self.nodes)
        queue, failed = client.queue(QUEUE), {"X-Job-Error": "boom"}
        for step in self.roll_forth_and_back(self.nodes):
            if step not in ("forth-a", "back-a"):  # the primary is of one release, and then of the other
                continue
            new, old = ("a", "b") if step == "forth-a" else ("b", "a")
            for taker in new, old:
                job = self.add("job", via=old)
                self.expect(204, self.ask("POST", f"/v1/receipts/{self.take('job', via=old)}?delay=0s", headers=failed, via=old))
                self.expect(204, self.ask("POST", f"/v1/receipts/{self.take('job', 2, via=old)}?delay=1h", headers=failed, via=new))
                self.expect(200, self.ask("DELETE", f"/v1/dead/{QUEUE}", via=old))  # sweeps errors/
                target = f"/v1/jobs/{QUEUE}?id={job}"
                self.assertEqual([self.ask(method, target, via=old).status for method in ("GET", "POST", "DELETE")], [400, 405, 405])
                self.expect(204, self.ask("POST", target, via=new))
                self.assertEqual(self.ask("GET", target, via=new).json()["error"], "boom")
                client.execute_atomically([self.released_package(RELEASES[-1]).finish_job(self.take("job", 3, via=taker))])
                self.assertEqual(self.keys(), [])

            for method in "POST", "DELETE":
                job = queue.add("once", delay=3600, once=step)
                self.expect(204, self.ask(method, f"/v1/jobs/{QUEUE}?id={job}", via=new))
                self.assertEqual(queue.add("once", delay=3600, once=step), job)
                self.assertEqual(self.counts(), {"ready": 1} if method == "POST" else {})
            client.delete(*self.keys())

    def test_stored_jobs_last_in_both_directions(self):
        receipts = [self.leave_jobs("old")]
        self.add("retried")
        self.expect(204, self.use(self.take("retried"), "delay=1h"))
        counts, dead = {"held": 1, "delayed": 1, "dead": 1}, {"old-dead": "old error"}
        for step in self.roll_forth_and_back(self.nodes):
            if step == "forth-c":
                receipts.append(self.leave_jobs("new"))
                self.expect(204, self.ask("PUT", f"/v1/paused/{QUEUE}"))
                self.add("waiting")
                counts, dead = {"ready": 1, "held": 2, "delayed": 1, "dead": 2}, dead | {"new-dead": "new error"}
            self.assertEqual((self.counts(), self.dead()), (counts, dead), step)
            self.expect(204, self.try_take(via=step[-1]))
            self.expect(204, self.use(receipts[0], "hold=1h", via=step[-1]))

        for receipt in receipts:
            self.expect(204, self.finish(receipt))
        self.expect(204, self.ask("DELETE", f"/v1/paused/{QUEUE}"))
        self.assertIn("2", self.command("queue", "revive", QUEUE))
        self.assertCountEqual(self.drain(), ["waiting", "old-dead", "new-dead"])
        self.assertEqual(self.ask("GET", f"/v1/jobs/{QUEUE}?state=delayed").json()["items"][0]["tries"], 1)
