"""Finishing and taking in one request, snoozing, setting aside, and the names and lengths of holds."""

import contextlib
import json
import os
import pathlib
import resource
import tempfile
import time
import unittest.mock
import urllib.parse

from nodes import PATIENCE_S, connect, eventually
from queue_fault_test import BASE, ONE_NODE, QUEUE, THREE_COPIES, WAITING_METRIC, QueueFaultTest


class StepTest(QueueFaultTest):
    def exchange(self, query, *jobs, via=""):
        body = "".join(job["receipt"] + "\r\n" for job in jobs).encode()
        return self.expect(200, self.ask("POST", f"/v1/take/{QUEUE}?{query}", body, via=via)).json()

    def value(self, folder):
        [key] = self.keys(BASE + folder)
        return self.expect(200, self.ask("GET", f"/v1/kv/{urllib.parse.quote(key)}"))


class OneNode(StepTest):
    def setUp(self):
        self.nodes = self.cluster(**ONE_NODE)

    def test_a_take_finishes_some_jobs_and_takes_others(self):
        self.expect(201, self.ask("POST", f"/v1/queues/{QUEUE}", b"\xff", {"Content-Type": "a/b"}))
        ids = [self.add(f"job {i}") for i in range(5)]
        first = self.exchange("count=3")
        self.assertEqual(first["finished"], [])
        self.assertEqual((first["jobs"][0]["value_b64"], first["jobs"][0]["content_type"]), ("/w==", "a/b"))
        self.assertEqual([(job["id"], job["value"], job["try"]) for job in first["jobs"][1:]], [(ids[0], "job 0", 1), (ids[1], "job 1", 1)])
        self.expect(204, self.finish(first["jobs"][1]["receipt"]))
        second = self.exchange("count=2", *first["jobs"], first["jobs"][0])
        self.assertEqual(second["finished"], [204, 412, 204, 412])
        jobs = second["jobs"] or self.exchange("count=2")["jobs"]
        self.assertEqual([job["id"] for job in jobs], ids[2:4])
        self.assertEqual(self.exchange("count=0", *jobs), {"finished": [204, 204], "jobs": []})
        self.assertEqual(self.drain(), ["job 4"])
        self.assertEqual(self.exchange("count=256&wait=50ms"), {"finished": [], "jobs": []})
        self.assertEqual(self.keys(), [])

    def test_a_take_returns_raw_jobs(self):
        # The jobs are there before the first take. Later ones reach a node by its watch, so a take may get only some.
        for job in "a\n", "", "é":
            self.add(job)
        line, values = self.ask("POST", f"/v1/take/{QUEUE}?count=9&raw=true").body.split(b"\n", 1)
        self.assertEqual(([job["size"] for job in json.loads(line)["jobs"]], values.decode()), ([2, 0, 2], "a\né"))

    def test_a_take_returns_at_most_one_mebibyte(self):
        for _ in range(5):
            self.add("x" * (400 << 10))
        self.assertEqual([len(self.exchange("count=9")["jobs"]) for _ in range(4)], [2, 2, 1, 0])

    def test_the_most_receipts_of_the_longest_name(self):
        queue = "q" * 400
        self.expect(200, self.transact(*[{"op": "add_job", "queue": queue, "value": ""}] * 600))
        receipts = []
        while len(receipts) < 257:
            receipts += [job["receipt"] for job in self.ask("POST", f"/v1/take/{queue}?count=256").json()["jobs"]]
        self.expect(400, self.ask("POST", f"/v1/take/{queue}?count=0", " ".join(receipts[:257]).encode()))
        reply = self.ask("POST", f"/v1/take/{queue}?count=256", " ".join(receipts[:256]).encode())
        self.assertEqual(self.expect(200, reply).json()["finished"], [204] * 256)

    def test_bad_input_names_its_cause_and_changes_nothing(self):
        self.add("job")
        receipt = self.take("job")
        take, change = f"/v1/take/{QUEUE}", f"/v1/receipts/{receipt}"
        for target, body, word in (
                (f"{take}?count=0", "", "count"), (f"{take}?count=257", receipt, "count"), (take, receipt, "count"),
                (f"{take}?count=1&wait=1s", receipt, "wait"), ("/v1/take/other?count=1", receipt, "another queue"),
                (f"{take}?count=1", f'["{receipt}"]', "one on each line"), (f"{change}?dead=false", "", "dead"),
                (f"{change}?dead=true&delay=1s", "", "either"), (f"{change}?snooze=5", "", "snooze"),
                (f"{change}?delay=1s", "why", "body"), (f"{change}?dead=true", "\udcff", "UTF-8"),
                (f"{change}?snooze={int(time.time())}s", "", "timestamp"),
                (f"/v1/queues/{QUEUE}?delay={int(time.time())}s", "", "timestamp")):
            reply = self.ask("POST", target, body.encode(errors="surrogateescape"))
            self.assertIn(word, self.expect(400, reply).json()["error"]["message"])
        self.expect(413, self.ask("POST", f"{change}?dead=true", b"e" * 4097))
        self.expect(400, self.ask("POST", take, headers={"X-Worker": "w" * 201}))
        self.assertEqual(self.counts(), {"held": 1})

    def test_a_snooze_uses_no_try_and_the_default_is_25(self):
        self.add("job")
        for try_number in range(1, 26):
            self.expect(204, self.use(self.take("job", try_number), "snooze=0m0s"))
            self.expect(204, self.use(self.take("job", try_number), "delay=0d"))
        self.expect(204, self.try_take("wait=0d"))
        self.assertRegex(self.value("errors/").body.decode(), r"^\d{16} 25 the job was given back")

    def test_a_job_is_set_aside_at_once_with_its_error(self):
        self.add("job")
        receipt = self.take("job")
        self.expect(204, self.ask("POST", f"/v1/receipts/{receipt}?dead=true", "no café\n".encode()))
        self.expect(412, self.use(receipt, "dead=true"))
        self.assertRegex(self.value("errors/").body.decode(), r"^\d{16} 1 no café\n$")
        self.assertEqual(self.counts(), {"dead": 1})
        self.expect(200, self.ask("POST", f"/v1/dead/{QUEUE}"))
        self.take("job", query="hold=100ms")
        eventually(lambda: self.counts() == {"ready": 1}, "the hold has ended")
        self.expect(204, self.try_take("tries=1"))
        self.assertRegex(self.value("errors/").body.decode(), r"^\d{16} 1 the hold of the last try ended")
        self.expect(200, self.ask("DELETE", f"/v1/dead/{QUEUE}"))
        self.assertEqual(self.keys(), [])

    def test_a_hold_names_its_worker(self):
        self.add("job")
        receipt = self.expect_job(self.ask("POST", f"/v1/take/{QUEUE}", headers={"X-Worker": "web-1:17"}), "job")
        self.assertEqual(self.value("holds/").body, b"web-1:17")
        self.expect(204, self.ask("POST", f"/v1/receipts/{receipt}?hold=1h", headers={"X-Worker": "web-2:4"}))
        self.assertEqual(self.value("holds/").body, b"web-2:4")

    def test_giving_back_a_deleted_job_leaves_nothing(self):
        self.add("job")
        receipt = self.take("job")
        self.command("del-all", BASE + "ready/")
        self.expect(412, self.use(receipt, "delay=0s"))
        self.assertEqual(self.keys(), [])

    def test_a_busy_queue_needs_no_scans_beside_many_waiting_queues(self):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        for i in range(1010):
            connection = self.enterContext(contextlib.closing(connect(f"{self.nodes.hosts['a']}:8080", PATIENCE_S)))
            connection.request("POST", f"/v1/take/idle-{i}?wait=1h")
        eventually(lambda: self.nodes.metric("a", WAITING_METRIC) == 1010, "the takers wait")
        self.expect(200, self.transact(*[{"op": "add_job", "queue": QUEUE, "value": "job"}] * 300))
        self.take("job")
        before = eventually(self.scans_when_calm, "all queues were scanned")
        for _ in range(200):
            self.take("job")
        self.assertLess(self.nodes.metric("a", "distrikv_queue_scans_total") - before, 50)

    def scans_when_calm(self):
        scans = self.nodes.metric("a", "distrikv_queue_scans_total")
        time.sleep(0.5)
        return scans if scans == self.nodes.metric("a", "distrikv_queue_scans_total") else None


class WrongClock(StepTest):
    def test_a_clock_that_was_ahead_does_not_delay_a_job_that_is_given_back(self):
        clock = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "clock"
        clock.write_text("+1h\n")
        with unittest.mock.patch.dict(os.environ, {
                "LD_PRELOAD": "/usr/$LIB/faketime/libfaketimeMT.so.1", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                "FAKETIME_NO_CACHE": "1", "FAKETIME_TIMESTAMP_FILE": str(clock)}):
            self.nodes = self.cluster(**ONE_NODE)
        self.add("job")
        self.assertGreater(int(self.keys()[0].rpartition("/")[2][:16]) / 1e6, time.time() + 3000, "libfaketime is missing")
        clock.with_suffix(".new").write_text("+0\n")
        clock.with_suffix(".new").replace(clock)
        self.expect(204, self.use(self.take("job"), "delay=500ms"))
        self.take("job", 2)


class ThreeNodes(StepTest):
    def test_finishes_are_resent_through_a_failover(self):
        self.nodes = self.cluster(THREE_COPIES)
        for i in range(4):
            self.add(str(i))
        jobs = self.exchange("count=2&hold=1h")["jobs"]
        self.nodes.kill_primary("s1")
        body = "\n".join(job["receipt"] for job in jobs).encode()
        eventually(lambda: self.ask("POST", f"/v1/take/{QUEUE}?count=0", body).status == 200, "the finishes have an answer")
        self.assertEqual(self.exchange("count=0", *jobs, via=self.nodes.running()[0])["finished"], [412, 412])
        self.assertEqual(self.drain(), ["2", "3"])
        self.assertEqual(self.keys(), [])
