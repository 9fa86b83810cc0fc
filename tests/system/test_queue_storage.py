"""Job queues under quotas, on a full disk, after a restore, and beside other keys."""

import json
import shutil

from nodes import eventually
from queue_fault_test import BASE, ONE_NODE, QUEUE, QueueFaultTest
from test_full_disk import DISK_BYTES, MIB, SmallDiskTest

JOB = "j" * 2000


class Storage(QueueFaultTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(**ONE_NODE)

    def try_add(self) -> int:
        return self.ask("POST", f"/v1/queues/{QUEUE}", JOB.encode()).status

    def fill_quota(self) -> int:
        """Returns the number of jobs."""
        self.command("quota", "set", "shop/", "40KiB")
        statuses = [self.try_add() for _ in range(40)]
        self.assertEqual(set(statuses), {201, 507})
        return statuses.count(201)

    def test_a_backlog_that_fills_its_quota_drains(self) -> None:
        count = self.fill_quota()
        self.assertEqual(self.drain(), [JOB] * count)
        eventually(lambda: self.try_add() == 201, "a job fits again")

    def test_every_step_but_an_add_works_above_the_quota(self) -> None:
        self.add(JOB)
        self.command("quota", "set", "shop/", "1B")
        self.assertEqual(self.try_add(), 507)
        self.expect(507, self.ask("POST", f"/v1/queues/{QUEUE}", b"job", {"Idempotency-Key": "k"}))
        self.expect(507, self.transact({"op": "add_job", "queue": QUEUE, "value": "job"}))
        receipt = self.take(JOB)
        self.expect(204, self.use(receipt, "hold=2h"))
        self.expect(204, self.use(receipt, "delay=0s"))
        self.expect(204, self.try_take("tries=1"))
        self.assertEqual(self.counts(), {"dead": 1})
        self.assertEqual(self.ask("POST", f"/v1/dead/{QUEUE}").json(), {"revived": 1})
        finish = {"op": "finish_job", "receipt": self.take(JOB)}
        self.expect(507, self.transact(finish, {"op": "put", "key": "shop/sent", "value": JOB * 2}))
        self.expect(200, self.transact(finish))
        self.assertEqual([key for key in self.keys("shop/") if not key.startswith(f"{BASE}ids/")], [])

    def test_a_finish_makes_room_for_the_writes_that_commit_with_it(self) -> None:
        self.fill_quota()
        write = {"op": "put", "key": "shop/sent", "value": JOB}
        finish = {"op": "finish_job", "receipt": self.take(JOB)}
        self.expect(507, self.transact(write))
        self.expect(200, self.transact(write, finish))

    def test_an_evicting_quota_ends_holds_and_keeps_jobs(self) -> None:
        self.add("held")
        self.add("ready")
        self.add("delayed", "delay=1m")
        evicted = self.take("held")
        self.command("quota", "set", "shop/", "20KiB", "--evict")
        for number in range(40):
            self.expect(201, self.ask("PUT", f"/v1/kv/shop/cache/{number}?ttl=7d", JOB.encode()))
        eventually(lambda: "held" not in self.counts(), "the hold is evicted")
        self.command("quota", "remove", "shop/")
        self.take("held", 2)
        self.expect(412, self.finish(evicted))
        self.take("ready")
        self.assertEqual(sum(self.counts().values()), 3)

    def test_a_restore_runs_the_jobs_again_that_were_finished_after_its_point(self) -> None:
        self.add("dead")
        self.expect(204, self.use(self.take("dead"), "delay=0s"))
        self.expect(204, self.try_take("tries=1"))
        for job in "before", "held", "after":
            self.add(job)
        self.expect(201, self.ask("POST", f"/v1/queues/{QUEUE}", b"{}", {"Content-Type": "application/json"}))
        self.add("tomorrow", "delay=1d")
        self.expect(204, self.finish(self.take("before")))
        held, backup = self.take("held"), str(self.nodes.folder / "backup")
        self.command("backup", backup)
        after = self.take("after")
        for receipt in held, after:
            self.expect(204, self.finish(receipt))

        self.nodes = self.cluster({"t1": ["a"], "t2": ["a"]}, ["a"])
        self.command("restore", backup)
        self.assertEqual(self.counts(), {"ready": 2, "held": 1, "delayed": 1, "dead": 1})
        again = self.take("after")
        for receipt in held, after:
            self.expect(412, self.finish(receipt))
        self.expect(204, self.finish(again))
        self.assertEqual(self.try_take().headers["Content-Type"], "application/json")

    def test_a_restored_job_is_not_taken_for_finished_by_its_old_receipt(self) -> None:
        self.add("job")
        old, backup = self.take("job", 1, "hold=100ms"), str(self.nodes.folder / "backup")
        self.command("backup", backup)
        self.expect(204, self.finish(old))
        self.command("restore", backup, "--prefix", BASE, "--yes")
        new = self.take("job", 2)
        self.expect(412, self.transact({"op": "finish_job", "receipt": old}))
        self.expect(204, self.finish(new))
        self.assertEqual(self.keys(), [])

    def test_other_keys_under_the_prefix_are_skipped_and_kept(self) -> None:
        names = ["", "readme", "0", f"{0:016}-short", f"{0:016}-{'G' * 24}", f"{0:016}-{'a' * 24}/more", *(f"!{number}" for number in range(1100))]
        others = sorted([f"{BASE}notes", *(f"{BASE}{folder}/{name}" for folder in ("ready", "later", "holds", "tries", "dead") for name in names)])
        self.succeeds(self.nodes.cli("import", text="".join(json.dumps({"key": key, "value": "other"}) + "\n" for key in others)))
        self.expect(204, self.try_take())
        self.assertEqual(self.counts(), {})
        self.add("dies")
        self.add("delayed", "delay=100ms")
        for method, answer in ("POST", {"revived": 1}), ("DELETE", {"deleted": 1}):
            self.expect(204, self.use(self.take("dies"), "delay=0s"))
            if method == "POST":
                eventually(lambda: self.counts() == {"ready": 2}, "both jobs are due")
            while (reply := self.try_take("tries=1")).status != 204:
                self.expect(204, self.finish(self.expect_job(reply, "delayed")))
            self.assertEqual(self.counts(), {"dead": 1})
            self.assertEqual([one["value"] for page in self.dead_pages("GET") for one in page["items"]], ["dies"])
            self.assertEqual({name: sum(page[name] for page in self.dead_pages(method)) for name in answer}, answer)
        self.assertEqual(self.keys(), others)

    def dead_pages(self, method: str) -> list:
        pages = [self.expect(200, self.ask(method, f"/v1/dead/{QUEUE}")).json()]
        while cursor := pages[-1].get("cursor"):
            pages.append(self.expect(200, self.ask(method, f"/v1/dead/{QUEUE}?cursor={cursor}")).json())
        return pages


class FullDisk(SmallDiskTest, QueueFaultTest):
    def test_takes_are_refused_and_finishes_and_cancels_work(self) -> None:
        self.nodes = self.small_cluster({"s1": ["a"]})
        for job in "alone", "in a batch", "in a take", "waits":
            self.add(job)
        alone, in_batch, in_take = self.take("alone"), self.take("in a batch"), self.take("in a take")
        delayed = f"/v1/jobs/{QUEUE}?id={self.add('delayed', 'delay=1h')}"
        other = self.nodes.data("a").parent / "other"
        other.write_bytes(bytes(shutil.disk_usage(other.parent).free - DISK_BYTES // 16 + MIB))
        eventually(lambda: self.put(self.nodes, 1) == 507, "the disk is full")
        self.expect(507, self.ask("POST", f"/v1/queues/{QUEUE}", b"refused"))
        for query in "", "wait=1h":
            self.expect(507, self.try_take(query))
        for query in "hold=1h", "delay=0s":
            self.expect(507, self.use(alone, query))
        self.expect(507, self.ask("POST", delayed))
        self.expect(204, self.ask("DELETE", delayed))
        self.expect(204, self.finish(alone))
        self.expect(200, self.transact({"op": "finish_job", "receipt": in_batch}))
        finished = self.expect(200, self.ask("POST", f"/v1/take/{QUEUE}?count=1", in_take.encode()))
        self.assertEqual(finished.json(), {"finished": [204], "jobs": []})
        self.assertEqual(self.counts(), {"ready": 1})
        other.unlink()
        eventually(lambda: self.put(self.nodes, 1) == 201, "the disk has free space")
        self.take("waits")
