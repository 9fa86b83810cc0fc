"""The rules of the worker loops, for every language. README.md explains the jobs' steps."""

import collections
import pathlib
import socket
import time

from nodes import Cluster, eventually, freeze
from queue_fault_test import BASE, QUEUE, THREE_COPIES
from relay import Loss
from system_test import RELEASES
from worker_test import LONG_MS, WorkerTest

PYTHON, TYPESCRIPT = ("threads", "asyncio"), ("ts", "ts-node")
LIBRARIES = (*PYTHON, "go", *TYPESCRIPT)
EXTENSION = b"POST /v1/receipts/"
TIME_LIMIT = r"(?i)time.?limit"
LONGEST_TIMEOUT_MS = 300_000  # that Go and TypeScript accept


def numbered(count, steps=""):
    return [f"j{number} {steps}".replace("#", str(number)) for number in range(count)]


def first_tries(count):
    return [(f"j{number}", 1) for number in range(count)]


def now_ms():
    return time.time() * 1000


def is_alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Taking(WorkerTest):
    def test_a_lone_slot_runs_each_job_once_and_in_order(self):
        self.start_node()
        for job in numbered(20):
            self.add(job)
        worker = self.worker()
        self.settles()
        self.assertEqual((worker.stop(), self.started(), self.claims(), worker.reports()), (0, first_tries(20), 20, []))
        self.assertEqual(self.stored(BASE), {})

    def test_a_lone_worker_claims_each_job_once(self):
        self.start_nodes(THREE_COPIES)
        count = 40 * self.slots(8)
        self.add_all(*numbered(count)[:count // 2])
        self.worker(slots=8)
        for job in numbered(count)[count // 2:]:
            self.add(job)
        self.settles()
        self.assertCountEqual(self.started(), first_tries(count))
        self.assertEqual(self.claims(), count)

    def test_a_worker_holds_no_more_jobs_than_it_has_slots(self):
        self.start_node()
        slots = self.slots(3)
        self.add_all(*numbered(10, "await=gate#"))
        worker = self.worker(slots=slots)
        for done in range(4):
            starts = self.seen("start", slots + done)
            self.settles(held=slots, ready=10 - slots - done)
            self.let_pass(0.3)
            self.assertEqual((len(worker.events("start")), self.claims()), (slots + done, slots + done))
            self.open(f"gate{starts[done].job[1:]}")

    def test_a_slow_handler_delays_no_other_finish_and_no_take(self):
        self.only(*LIBRARIES)
        self.start_node()
        self.add_all("slow await=never", *numbered(20))
        self.worker(slots=2, hold_ms=LONG_MS)
        self.settles(held=1)
        for number in range(3):
            self.add(f"late{number}")
            self.settles(held=1)
        self.assertEqual(len(self.started()), 24)

    def test_a_paused_queue_gives_no_job_but_takes_finishes(self):
        self.start_node()
        self.add("running await=go")
        worker = self.worker(slots=3)
        self.seen("start")
        self.expect(204, self.ask("PUT", f"/v1/paused/{QUEUE}"))
        self.add_all(*numbered(5))
        self.open("go")
        self.settles(ready=5)
        self.let_pass(1.5)
        self.assertEqual(self.started(), [("running", 1)])
        self.expect(204, self.ask("DELETE", f"/v1/paused/{QUEUE}"))
        self.settles()
        self.assertCountEqual(self.started()[1:], first_tries(5))
        self.assertEqual(worker.reports(), [])

    def test_large_and_binary_jobs_and_their_types_arrive_whole(self):
        self.start_node()
        kind = 'text/plain; name="café"'
        jobs = {"large": b"x" * ((1 << 20) - 6), "binary": b"\0\xff" * 400_000, "small": "é".encode(), "more": b"\xfe" * 700_000}
        for name, rest in jobs.items():
            self.expect(201, self.ask("POST", f"/v1/queues/{QUEUE}", f"{name}\n".encode() + rest, {"Content-Type": kind.encode()}))
        worker = self.worker(slots=4)
        self.settles()
        self.assertCountEqual([(one.job, one.size, one.content_type, one.try_number) for one in worker.events("start")],
                              [(name, len(name) + 1 + len(rest), kind, 1) for name, rest in jobs.items()])

    def test_the_default_type_counts_as_none(self):
        self.only(*LIBRARIES)
        self.start_node()
        self.expect(200, self.transact({"op": "add_job", "queue": QUEUE, "value": "j", "content_type": "application/octet-stream"}))
        self.worker()
        self.assertFalse(self.seen("start")[0].content_type)

    def test_a_grant_on_the_queue_is_enough_and_a_missing_one_ends_the_work(self):
        self.secure = True
        self.start_node()
        for user, grant in ("worker", f"--write={BASE}"), ("reader", f"--read={BASE}"):
            self.command("user", "add", user, grant, f"--out={self.nodes.folder / user}")
        self.add_all("plain", "snoozes pass=again open=again snooze=0", "fails fail=no", "refuses permanent=no")
        self.assertNotEqual(self.worker(credentials=self.nodes.folder / "reader").exit_code(), 0)
        self.worker(credentials=self.nodes.folder / "worker", tries=2, pause_ms=0)
        self.settles(dead=2)
        self.assertEqual(self.tries("dead"), {"fails": 2, "refuses": 1})

    def test_a_released_node_serves_it(self):
        self.nodes, self.relays = self.cluster({"s1": "a"}, "a", start=False), {}
        self.nodes.programs = self.release(RELEASES[-1])
        self.nodes.start("a")
        self.add_all("plain", "snoozes pass=again open=again snooze=0", "refuses permanent=no")
        self.worker(pause_ms=0)
        self.settles(dead=1)


class Holding(WorkerTest):
    def test_the_default_hold_is_30_seconds_and_the_default_tries_are_sent(self):
        self.start_node(relayed=True)
        sent, began = [], now_ms()
        self.relays["a"].inspect = sent.append
        self.add("j await=never")
        self.worker()
        self.seen("start")
        [job] = self.jobs("held")
        self.assertTrue(30_000 - (now_ms() - began) - 1000 <= job["hold_left_ms"] <= 30_000, job)
        self.assertEqual({b"tries=25" in data for data in sent if b"POST /v1/take/" in data}, {True})

    def test_a_long_job_stays_held_in_the_name_of_its_worker(self):
        self.start_node()
        self.add("j await=go")
        worker = self.worker(hold_ms=2000)
        name = f"{socket.gethostname()}:{worker.process.pid}"
        self.seen("start")
        self.assertEqual([job.get("worker") for job in self.jobs("held")], [name])
        self.expect(204, self.try_take("wait=5s"))
        self.assertEqual([job.get("worker") for job in self.jobs("held")], [name])
        self.open("go")
        self.settles()
        self.assertEqual((self.started(), worker.reports()), ([("j", 1)], []))

    def test_busy_handlers_do_not_cost_a_lone_worker_its_jobs(self):
        self.start_node()
        count = 4 if self.language == "cli" else 14
        self.add_all(*numbered(count, "block=900"))
        self.worker(slots=10, hold_ms=1800)
        self.settles()
        self.assertCountEqual(self.started(), first_tries(count))

    def test_jobs_run_beside_other_work_that_keeps_blocking_the_event_loop(self):
        self.only("asyncio", *TYPESCRIPT)
        self.start_node()
        self.add_all(*numbered(3))
        self.worker(slots=3, hold_ms=1000, busy_ms=110)
        self.seen("return", 3)

    def test_the_loop_keeps_a_longer_hold_that_the_handler_asked_for(self):
        self.only(*LIBRARIES)  # a command extends behind its worker's back
        self.start_node()
        self.add(f"j extend={LONG_MS} sleep=1200 await=never")
        worker = self.worker(hold_ms=900)
        self.seen("sleep=1200")
        freeze(worker.process)
        self.expect(204, self.try_take("wait=2s"))

    def test_the_hold_is_extended_while_the_finish_is_retried(self):
        self.start_node(relayed=True)
        job, extensions = self.add("j").encode(), []

        def lose_finishes(data):
            if EXTENSION in data:
                return extensions.append(data)
            return Loss.REQUEST if job in data else None

        self.relays["a"].inspect = lose_finishes
        self.worker(hold_ms=1800)
        self.seen("return")
        extensions.clear()
        self.until(lambda: len(extensions) >= 3, "three extensions")
        self.relays["a"].inspect = lambda _: None
        self.settles()
        self.assertEqual(self.started(), [("j", 1)])

    def test_a_worker_that_was_overtaken_commits_nothing_and_goes_on(self):
        self.start_node()
        job = "j await=go finish=effect"
        self.add(job)
        worker = self.worker(hold_ms=900)
        self.seen("start")
        freeze(worker.process)
        receipt = self.take(job, 2)
        self.open("go")
        self.add("next")
        worker.thaw()
        self.seen("return", job="next")
        self.until(worker.reports, "the loss is reported")
        self.assertEqual(self.stored("effect"), {})
        self.expect(204, self.finish(receipt))


class Failing(WorkerTest):
    def test_a_job_has_25_tries_by_default(self):
        self.start_node()
        self.add("j fail=broken")
        self.worker(pause_ms=0)
        self.settles(dead=1)
        self.assertEqual((self.started(), self.tries("dead")), ([("j", number) for number in range(1, 26)], {"j": 25}))

    def test_until_empty_keeps_five_tries_unless_told(self):
        self.only("cli")
        self.start_node()
        for name, settings in ("default", {}), ("told", {"tries": 7}):
            self.add(f"{name} fail=broken")
            self.assertEqual(self.worker(pause_ms=0, arguments=["--until-empty"], **settings).exit_code(), 0)
        self.assertEqual(self.tries("dead"), {"default": 5, "told": 7})

    def test_the_pause_doubles_from_a_second_to_ten_minutes(self):
        self.start_node()
        for count, (try_number, pause_ms) in enumerate([(8, 128_000), (20, 600_000)], 1):
            job = f"try{try_number} fail=broken"
            self.add(job)
            self.use_tries(job, try_number - 1)
            began, worker = now_ms(), self.worker()
            self.settles(delayed=count)
            [(due_at, error)] = [(one["due_at_ms"], one.get("error", "")) for one in self.jobs("delayed") if one["value"] == job]
            self.assertIn("broken", error)
            self.assertTrue(began + 0.75 * pause_ms - 1 <= due_at <= now_ms() + pause_ms, (try_number, due_at - began))
            self.assertEqual(worker.stop(), 0)

    def test_jobs_outlast_an_outage_of_their_service(self):
        self.start_node()
        count = 5 * self.slots(10)
        self.add_all(*numbered(count, "pass=up fail=down"))
        self.worker(slots=10, pause_ms=20 if self.language == "cli" else 200)
        self.until(lambda: len({job for job, number in self.started() if number > 6}) == count, "each job has failed six times")
        self.open("up")
        self.settles()

    def test_a_snooze_uses_no_try(self):
        self.start_node()
        self.add_all(*numbered(3, "pass=allowed snooze=30"))
        worker = self.worker(slots=2, tries=2, pause_ms=30)
        for job, _ in first_tries(3):
            self.seen("start", 5, job)
        self.open("allowed")
        self.settles()
        self.assertEqual((set(self.started()), worker.events("error")), (set(first_tries(3)), []))

    def test_the_last_failure_is_dead_at_once_behind_a_backlog(self):
        self.start_node()
        self.add("j fail=no-such-mailbox")
        self.use_tries("j fail=no-such-mailbox", 2)
        self.add_all(*(f"backlog{number} await=never" for number in range(5)))
        began = now_ms()
        self.worker(tries=3)
        self.settles(dead=1, held=1, ready=4)
        [dead] = self.jobs("dead")
        self.assertIn("no-such-mailbox", dead["error"][:200])
        self.assertEqual(dead["tries"], 3)
        self.assertTrue(began - 1 <= dead["died_at_ms"] <= now_ms(), dead)

    def test_a_permanent_error_sets_the_job_aside_with_as_much_text_as_fits(self):
        self.start_node()
        self.add_all("short permanent=bad-address", *(f"long{shift} permanent={'x' * shift}{'€' * 3000}" for shift in range(3)))
        self.worker()
        self.settles(dead=4)
        for job in self.jobs("dead"):
            self.assertEqual(job["tries"], 1)
            self.assertIn("bad-address" if job["value"].startswith("short") else "€" * 1000, job["error"])
            self.assertNotIn("\ufffd", job["error"], "a character was cut")

    def test_the_loop_leaves_a_job_that_its_handler_has_settled(self):
        self.start_node()
        steps = {"finished": "finish=effect", "back": f"give-back={LONG_MS}", "snoozed": f"snooze={LONG_MS}", "aside": "set-aside=unwanted"}
        worker = self.worker(slots=4, hold_ms=3000, pause_ms=LONG_MS)
        self.add_all(*(f"{name} {step} sleep=1100" for name, step in steps.items()))
        self.seen("return", 3 if self.language == "cli" else 4)  # a command snoozes by its exit
        self.add_all(*(f"{name}2 {step} permanent=too-late" for name, step in steps.items()))
        self.seen("start", 8)
        self.settles(delayed=4, dead=2)
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.tries("delayed"), {"back": 1, "back2": 1, "snoozed": 0, "snoozed2": 0})
        self.assertEqual(([job["error"] for job in self.jobs("dead")], self.stored("effect")), (["unwanted"] * 2, {"effect": "2"}))
        self.assertEqual([error for error in worker.events("error") if "too-late" not in error.text], [])

    def test_a_handler_that_has_not_run_finishes_nothing(self):
        self.only(*PYTHON, *TYPESCRIPT)
        self.start_node()
        for kind in "", "generator", "async-generator", "iterator", *(["coroutine"] if self.language in PYTHON else []):
            self.add(job := f"j return={kind}")
            worker = self.worker(is_generator=not kind)
            self.assertEqual(worker.exit_code(), 1, kind)
            self.assertRegex(worker.log(), "TypeError")
            self.expect(204, self.finish(self.expect_job(self.try_take(), job)))

    def test_an_error_that_is_returned_counts_as_raised(self):
        self.only(*PYTHON, *TYPESCRIPT)
        self.start_node()
        self.add_all("fails return=error", "refuses return=permanent", "succeeds return=message")
        worker = self.worker(tries=2, pause_ms=0)
        self.until(lambda: set(self.counts()) <= {"dead"}, "all jobs are settled")
        self.assertEqual((worker.stop(), self.tries("dead"), len(worker.events("error"))), (0, {"fails": 2, "refuses": 1}, 3))
        for job in self.jobs("dead"):
            self.assertRegex(job["error"], r"\A\w*Error: returned")

    def test_a_job_that_crashes_its_worker_dies_alone(self):
        self.start_node()
        self.add_all("poison sleep=10 crash", *numbered(9, "sleep=50"))
        crashes = 0
        while sum(self.counts().values()) > 1:
            self.assertLess(crashes, 24, "sound jobs would use all their tries beside it")
            self.assertEqual(self.worker(slots=10, hold_ms=2000).exit_code(), -9)
            crashes += 1
        self.worker(tries=crashes)  # spares the other crashes
        self.settles(dead=1)
        self.assertEqual(self.tries("dead"), {"poison": crashes})
        self.assertRegex(self.jobs("dead")[0]["error"], "hold")

    def test_a_killed_worker_leaves_none_of_its_commands_processes(self):
        self.only("cli")
        self.start_node()
        self.add("j spawn=pids")
        worker = self.worker()
        self.until((self.nodes.folder / "pids").exists, "the programs run")
        pids = (self.nodes.folder / "pids").read_text().split()
        self.assertEqual(list(map(is_alive, pids)), [True, True])
        worker.close()
        eventually(lambda: not any(map(is_alive, pids)), "the job's processes have ended")


class TimeLimits(WorkerTest):
    def test_the_limit_cancels_the_handler_and_fails_the_try_whatever_it_returns(self):
        self.start_node()
        self.add_all("returns await=cancel", "aborts await=cancel abort", "settled finish=effect await=cancel", "quick")
        self.worker(slots=4, time_limit_ms=1500, tries=2, pause_ms=0)
        self.settles(dead=2)
        self.assertEqual(collections.Counter(job for job, _ in self.started()), {"returns": 2, "aborts": 2, "settled": 1, "quick": 1})
        self.assertEqual((self.tries("dead"), self.stored("effect")), ({"returns": 2, "aborts": 2}, {"effect": "1"}))
        for job in self.jobs("dead"):
            self.assertRegex(job["error"], TIME_LIMIT)

    def test_the_job_stays_held_until_its_cancelled_handler_has_ended(self):
        self.start_node()
        self.add("j await=cancel await=go")
        self.worker(slots=2, time_limit_ms=300, pause_ms=LONG_MS)
        self.seen("await=cancel")
        self.let_pass(0.5)
        self.assertEqual(self.counts(), {"held": 1})
        self.open("go")
        self.settles(delayed=1)
        self.assertEqual(self.tries("delayed"), {"j": 1})

    def test_stuck_handlers_fail_their_jobs_and_end_the_worker(self):
        self.start_node()
        slots = self.slots(2)
        self.add_all(*numbered(slots, "await=never"))
        worker = self.worker(slots=slots, time_limit_ms=300, pause_ms=LONG_MS)
        if self.language == "cli":  # SIGKILL ends any command
            self.add("next")
            self.seen("return", job="next")
            self.assertEqual(worker.stop(), 0)
        else:
            self.assertEqual(worker.exit_code(), 1)
            self.assertIn("HandlerStuck", worker.log())
        self.assertEqual((self.counts(), self.tries("delayed")), ({"delayed": slots}, dict(first_tries(slots))))


class Stopping(WorkerTest):
    def test_a_stop_tells_the_handler_waits_for_it_and_takes_no_more(self):
        self.start_node()
        self.add("j await=stop await=go")
        worker = self.worker(hold_ms=2000)
        self.seen("start")
        self.add("next")
        worker.process.terminate()
        self.seen("await=stop")
        self.let_pass(6)  # longer than the hold, and than the wait for a cancelled handler
        self.assertEqual((worker.process.poll(), self.counts()), (None, {"held": 1, "ready": 1}))
        self.open("go")
        self.assertEqual((worker.exit_code(), self.counts(), self.tries("ready"), self.claims()), (0, {"ready": 1}, {"next": 0}, 1))
        self.assertEqual([event.cancelled for event in worker.events("return")], [False])

    def stop_during(self, job, **settings):
        self.add(job)
        worker = self.worker(**settings)
        self.seen("start")
        self.assertEqual(worker.stop(), 0)

    def test_a_failure_after_the_stop_goes_back_uncounted_even_on_the_last_try(self):
        self.start_node()
        self.stop_during("j await=stop fail=interrupted", tries=1, pause_ms=LONG_MS)
        self.assertEqual((self.counts(), self.tries("ready")), ({"ready": 1}, {"j": 0}))

    def test_a_permanent_error_and_the_time_limit_count_after_the_stop_too(self):
        self.start_node()
        self.stop_during("refuses await=stop permanent=bad-address")
        self.stop_during("slow await=stop await=cancel", time_limit_ms=1500, pause_ms=LONG_MS)
        self.assertEqual((self.tries("dead"), self.tries("delayed")), ({"refuses": 1}, {"slow": 1}))

    def test_deploys_cost_a_long_job_no_try(self):
        self.start_node()
        self.add("j pass=done await=cancel pass=returns open=returns abort")
        for _ in range(5):
            worker = self.worker(tries=2, grace_ms=200, pause_ms=LONG_MS)
            self.seen("start")
            self.assertEqual((worker.stop(), self.counts()), (0, {"ready": 1}))
        self.open("done")
        self.worker(tries=2)
        self.settles()
        self.assertEqual(self.started(), [("j", 1)] * 6)

    def test_a_handler_that_returns_within_the_grace_period_is_finished(self):
        self.start_node()
        self.stop_during("j await=stop sleep=200", grace_ms=LONG_MS)
        self.assertEqual(self.counts(), {})

    def test_a_handler_that_ignores_the_end_of_the_grace_period_is_left_behind(self):
        self.start_node()
        self.stop_during("j await=never", grace_ms=200, tries=1)
        self.assertEqual((self.counts(), self.tries("ready")), ({"ready": 1}, {"j": 0}))

    def test_a_stop_among_many_jobs_leaves_none_held_and_uses_no_try(self):
        self.start_node()
        count = 100 * self.slots(8)
        for part in range(0, count, 200):
            self.add_all(*numbered(count, "sleep=20")[part:part + 200])
        for _ in range(3):
            worker = self.worker(slots=8, hold_ms=LONG_MS)
            self.seen("return", 3)
            self.assertEqual(worker.stop(), 0)
        self.assertEqual((self.counts().get("held"), set(self.tries("ready").values()) - {0}), (None, set()))
        self.assertEqual(self.counts().get("ready", 0) + len(self.started()), count)


class Outages(WorkerTest):
    def end_in_an_outage(self, steps, **counts):
        """It lasts for five holds, and for many of the client's timeouts."""
        self.start_node()
        self.add(f"j await=go {steps}")
        self.worker(hold_ms=900, timeout_ms=1000, pause_ms=LONG_MS)
        [start] = self.seen("start")  # on a busy machine, the short timeout can cost the first take its reply, and so a try
        self.nodes.kill("a")
        self.open("go")
        self.let_pass(4.5)
        self.nodes.start("a")
        self.settles(**counts)
        self.assertEqual(self.started(), [("j", start.try_number)])

    def test_a_finish_outlasts_an_outage(self):
        self.end_in_an_outage("")

    def test_a_give_back_outlasts_an_outage(self):
        self.end_in_an_outage("fail=broken", delayed=1)

    def test_a_set_aside_outlasts_an_outage(self):
        self.end_in_an_outage("permanent=bad-address", dead=1)
        self.assertIn("bad-address", self.jobs("dead")[0]["error"])

    def test_a_free_slot_does_not_retake_a_job_whose_hold_has_ended_in_an_outage(self):
        self.only(*LIBRARIES)
        self.start_node(relayed=True)
        self.add_all("done await=done", "running await=go")
        worker = self.worker(slots=4, hold_ms=3000)
        self.seen("start", 2)
        self.relays["a"].inspect = lambda _: Loss.REQUEST
        self.open("done")
        self.settles(ready=2)
        self.let_pass(0.5)
        self.relays["a"].inspect = lambda _: None
        self.add("next")
        self.seen("return", job="next")
        self.open("go")
        self.settles()
        self.assertCountEqual(self.started(), [("done", 1), ("running", 1), ("next", 1)])
        self.assertEqual((worker.stop(), [error for error in worker.events("error") if error.job]), (0, []))

    def test_a_resent_finish_claims_no_further_jobs(self):
        self.only(*LIBRARIES)
        self.start_node(relayed=True)
        first, losses = self.add("first").encode(), [Loss.REPLY] * 3
        self.add_all(*numbered(5))
        self.relays["a"].inspect = lambda data: losses.pop() if losses and first in data else None
        self.worker(hold_ms=LONG_MS)
        self.seen("return", job="j4")
        self.assertEqual((losses, self.started()[-4:]), ([], first_tries(5)[1:]))  # the first reply had j0

    def test_a_stop_does_not_wait_for_the_end_of_an_outage(self):
        self.start_node()
        self.add("j await=go")
        worker = self.worker(slots=2, timeout_ms=1000)
        self.seen("start")
        self.nodes.kill("a")
        self.open("go")
        self.seen("return")
        worker.stop()
        self.assertNotEqual(worker.reports(), [], "nothing says that the job will run again")

    def stop_in_an_outage(self, begin):
        """The client's timeout outlasts the test's patience, so only the grace period can end the requests."""
        self.only(*LIBRARIES)
        self.start_node()
        self.add_all("returns await=stop", "fails await=cancel abort", "stuck await=never", "settles await=stop give-back=0")
        worker = self.worker(slots=5, hold_ms=3000, grace_ms=200, timeout_ms=LONGEST_TIMEOUT_MS, exits=True)
        self.seen("start", 4)
        begin(self.nodes, "a")
        self.assertEqual(worker.stop(), 0)
        self.assertNotEqual(worker.reports(), [], "nothing says that the jobs will run again")

    def test_the_grace_period_bounds_a_stop_beside_a_dead_node(self):
        self.stop_in_an_outage(Cluster.kill)

    def test_the_grace_period_bounds_a_stop_beside_a_frozen_node(self):
        self.stop_in_an_outage(Cluster.freeze)

    def test_slow_commits_cost_no_try(self):
        self.only(*LIBRARIES)
        self.start_node(relayed=True)
        self.add_all(f"first await=slow snooze={LONG_MS}", *numbered(2))
        self.worker(hold_ms=LONG_MS, timeout_ms=LONGEST_TIMEOUT_MS)
        self.seen("start")
        self.relays["a"].reply_delay_s = lambda data: 4.1 if b"POST /v1/take/" in data else 0
        self.open("slow")
        self.until(lambda: self.claims() == 3, "a waiting take and a finish have claimed a job each")
        self.assertEqual(self.started(), [("first", 1), ("j0", 1)])
        self.seen("return", job="j1")

    def test_a_stall_of_all_links_costs_no_try(self):
        self.only("go")  # the others resend a request after some seconds
        self.start_nodes(THREE_COPIES, relayed=True)
        self.add_all("first await=stall", "j")
        self.worker(hold_ms=LONG_MS, timeout_ms=LONGEST_TIMEOUT_MS)
        self.seen("start")
        sent = []
        for relay in self.relays.values():
            relay.inspect, relay.reply_delay_s = sent.append, lambda _: 8  # longer than a probe may take
        self.open("stall")
        self.assertEqual(self.seen("start", job="j")[0].try_number, 1)
        self.assertEqual([data for data in sent if b"count=0" in data], [], "the finish was abandoned, and resent")

    def test_a_lost_reply_is_no_lost_job(self):
        self.start_node(relayed=True)
        steps = ["", *([f"give-back={LONG_MS}", f"snooze={LONG_MS}", "set-aside=unwanted"] if self.language in LIBRARIES else [])]
        ids = {self.add(f"j{number} {step}", f"delay={number}s").encode() for number, step in enumerate(steps)}

        def lose_each_first_reply(data):
            named = {one for one in ids if one in data}
            ids.difference_update(named)
            return Loss.REPLY if named else None

        self.relays["a"].inspect = lose_each_first_reply
        worker = self.worker(slots=4, hold_ms=9000)
        self.seen("return", len(steps))
        self.settles(**({"delayed": 2, "dead": 1} if self.language in LIBRARIES else {}))
        self.assertEqual((worker.stop(), ids, len(self.started()), worker.events("error")), (0, set(), len(steps), []))
        self.assertNotRegex(worker.log(), "lost|receipt")

    def report_an_outage(self, begin, end, busy, **settings):
        self.start_node()
        self.add_all("first", *numbered(busy, "await=never"))
        worker = self.worker(slots=50, **settings)
        self.seen("start", 1 + busy)
        self.settles(**({"held": busy} if busy else {}))
        begin(self.nodes, "a")
        self.until(worker.reports, "the outage is reported")
        self.let_pass(4)
        self.assertEqual(len(worker.reports()), 1, worker.reports())
        errors = worker.events("error")
        end(self.nodes, "a")
        self.add("last")
        self.until(lambda: len(worker.reports()) > 1, "the end is logged")
        self.seen("return", job="last")
        self.let_pass(1)
        self.assertEqual((len(worker.reports()), worker.events("error")), (2, errors), worker.reports())

    def test_an_outage_and_its_end_are_reported_once_for_all_slots(self):
        self.report_an_outage(Cluster.kill, Cluster.start, self.slots(10) - 1, timeout_ms=1000, hold_ms=15_000)

    def test_a_dead_node_is_reported_despite_a_long_timeout(self):
        self.report_an_outage(Cluster.kill, Cluster.start, 0, timeout_ms=LONGEST_TIMEOUT_MS)

    def test_a_frozen_node_is_reported_despite_a_long_timeout(self):
        self.report_an_outage(Cluster.freeze, Cluster.thaw, 0, timeout_ms=LONGEST_TIMEOUT_MS)

    def test_a_frozen_primary_is_left_despite_a_long_timeout(self):
        """The client's timeout outlasts the test's patience."""
        self.only(*LIBRARIES)
        self.start_nodes(THREE_COPIES)
        self.nodes.wait_for_successors(*self.nodes.running())
        self.add("first await=go")
        self.worker(slots=2, hold_ms=LONG_MS, timeout_ms=LONGEST_TIMEOUT_MS)
        self.seen("start")
        self.nodes.freeze(primary := self.nodes.primary("s1"))
        self.open("go")
        other = next(node for node in self.nodes.running() if node != primary)
        eventually(lambda: self.ask("POST", f"/v1/queues/{QUEUE}", b"next", {"Idempotency-Key": "next"}, other).status == 201, "the add")
        self.seen("return", job="next")
        self.nodes.thaw(primary)
        self.settles()

    def test_effects_happen_once_through_a_failover(self):
        self.start_nodes(THREE_COPIES)
        count = 10 * self.slots(4)
        self.add_all(*numbered(count, "sleep=100 finish=effect/#"))
        self.nodes.wait_for_successors(*self.nodes.running())
        self.worker(slots=4, hold_ms=3000, pause_ms=100)
        self.seen("return", 3)
        self.nodes.kill(primary := self.nodes.primary("s1"))
        self.settles()
        self.nodes.start(primary)
        self.assertEqual(self.stored("effect/"), {f"effect/{number}": "1" for number in range(count)})


# The groups with the longest scenarios start first.
GROUPS = Outages, Failing, Holding, Stopping, TimeLimits, Taking
