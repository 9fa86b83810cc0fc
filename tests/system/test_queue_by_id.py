"""Finding, cancelling and starting one job by its id, and a job's last error."""

import collections
import concurrent.futures
import threading
import urllib.parse
from typing import Any

from nodes import Response, eventually
from queue_fault_test import BASE, ONE_NODE, QUEUE, THREE_COPIES, QueueFaultTest

UNKNOWN = "f" * 24
FAR_US = 9 * 10**15
HOLD_ENDED = "the hold of the last try ended: its worker crashed, froze or lost the cluster"


class ByIdTest(QueueFaultTest):
    def by_id(self, method: str, job: str, via: str = "") -> Response:
        return self.ask(method, f"/v1/jobs/{QUEUE}?id={job}", via=via)

    def find(self, job: str, *fields: str) -> tuple[Any, ...]:
        found = self.expect(200, self.by_id("GET", job)).json()
        return tuple(found.get(field) for field in fields)

    def fail_try(self, receipt: str, header: str | None, query: str = "delay=0s") -> None:
        self.expect(204, self.ask("POST", f"/v1/receipts/{receipt}?{query}", headers={} if header is None else {"X-Job-Error": header}))

    def listed(self, state: str) -> list[dict[str, Any]]:
        return list(self.expect(200, self.ask("GET", f"/v1/jobs/{QUEUE}?state={state}&limit=1000")).json()["items"])

    def refused(self, code: str, reply: Response) -> None:
        self.assertEqual((reply.status, reply.json()["error"]["code"]), (409, code))

    def store(self, folder: str, count: int, time_us: int = 10**15) -> None:
        """Job number N has the id N."""
        for start in range(0, count, 4000):
            self.expect(200, self.transact(*({"op": "put", "key": f"{BASE}{folder}/{time_us + number}-{number:024}", "value": ""}
                                             for number in range(start, min(start + 4000, count)))))

    def let_hold_end(self, job: str, receipt: str) -> None:
        self.expect(204, self.use(receipt, "hold=100ms"))
        eventually(lambda: self.find(job, "state") == ("ready",), "the hold has ended")


class OneJob(ByIdTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(**ONE_NODE)

    def test_a_job_is_found_as_it_is_listed_and_is_cancelled_unless_it_is_held(self) -> None:
        jobs = {"dead": self.add("dead")}
        self.expect(204, self.ask("POST", f"/v1/receipts/{self.take('dead')}?dead=true", b"why"))
        jobs |= {"held": self.add("held"), "ready": self.add("ready"), "delayed": self.add("delayed", "delay=1h")}
        receipt = self.take("held")
        for state, job in jobs.items():
            [item] = self.ask("GET", f"/v1/dead/{QUEUE}").json()["items"] if state == "dead" else self.listed(state)
            self.assertEqual(self.by_id("GET", job).json() | {"hold_left_ms": 0}, item | {"state": state, "hold_left_ms": 0})
        self.assertEqual(self.by_id("GET", jobs["delayed"] + "&preview=3").json()["value"], "del")

        keys = self.keys()
        self.refused("job_held", self.by_id("DELETE", jobs["held"]))
        self.refused("job_held", self.by_id("POST", jobs.pop("held")))
        self.refused("job_dead", self.by_id("POST", jobs["dead"]))
        self.expect(204, self.by_id("POST", jobs["ready"]))
        self.assertEqual(self.keys(), keys)
        for job in jobs.values():
            self.assertEqual([self.by_id(method, job).status for method in ("DELETE", "DELETE", "POST", "GET")], [204, 404, 404, 404])
        self.expect(204, self.finish(receipt))
        self.assertEqual(self.keys(), [])

    def test_a_wrong_request_changes_nothing(self) -> None:
        job = self.add("job", "delay=1h")
        for method in "DELETE", "POST":
            for query in "", "id", "id=", f"id={job[1:]}", f"id={job}&state=ready", f"id={job}&id={job}":
                self.expect(400, self.ask(method, f"/v1/jobs/{QUEUE}?{query}"))
            self.expect(400, self.ask(method, f"/v1/jobs/{QUEUE}?id={job}", b"body"))
            self.expect(400, self.ask(method, f"/v1/jobs/{QUEUE}?id={job}", headers={"Idempotency-Key": "k"}))
            self.expect(404, self.ask(method, f"/v1/jobs/other?id={job}"))
        self.expect(400, self.by_id("GET", ""))
        self.assertEqual(self.counts(), {"delayed": 1})

    def test_a_waiting_taker_gets_a_started_job_with_its_id_type_tries_and_error(self) -> None:
        value = "j" * (1 << 20)
        job = self.ask("POST", f"/v1/queues/{QUEUE}", value.encode(), {"Content-Type": "text/csv"}).headers["X-Job-Id"]
        self.fail_try(self.take(value), "boom", "delay=1d")
        take = self.waiting_take("a")
        self.expect(204, self.by_id("POST", job))
        receipt = self.expect_job(take.result(), value, 2)
        self.assertEqual(self.find(job, "state", "content_type", "tries", "error"), ("held", "text/csv", 2, "boom"))
        self.expect(204, self.finish(receipt))
        self.assertEqual(self.keys(), [])

    def test_a_late_worker_can_do_nothing_with_a_cancelled_job(self) -> None:
        job = self.add("job")
        receipt = self.take("job")
        self.let_hold_end(job, receipt)
        self.expect(204, self.by_id("DELETE", job))
        for query in "hold=1h", "delay=0s", "snooze=0s", "dead=true":
            self.expect(412, self.use(receipt, query))
        self.expect(412, self.finish(receipt))
        self.assertEqual(self.keys(), [])

    def test_a_resent_add_neither_doubles_a_started_job_nor_brings_a_cancelled_one_back(self) -> None:
        def add_both() -> list[str]:
            batch = self.transact({"op": "add_job", "queue": QUEUE, "value": "batched", "delay": "1h"}, key="2")
            return [self.add("single", "delay=1h", "1"), self.expect(200, batch).json()["results"][0]["id"]]
        jobs = add_both()
        for method, counts in ("POST", {"ready": 2}), ("DELETE", {}):
            for job in jobs:
                self.expect(204, self.by_id(method, job))
            self.assertEqual((add_both(), self.counts()), (jobs, counts))
        self.assertEqual([key.removeprefix(BASE)[:4] for key in self.keys()], ["ids/"] * 2)

    def test_the_last_error_stays_until_another_replaces_it_and_has_no_key_or_ttl(self) -> None:
        job = self.add("job")
        self.fail_try(self.take("job"), "first")
        self.assertEqual([one["error"] for one in self.listed("ready")], ["first"])
        self.assertEqual([item.get("ttl_ms") for item in self.ask("GET", "/v1/kv").json()["items"]], [None] * 2)
        self.fail_try(self.take("job", 2), "ignored", "snooze=0s")
        self.fail_try(self.take("job", 2), None)
        receipt = self.take("job", 3)
        self.assertEqual([one["error"] for one in self.listed("held")], ["first"])
        self.fail_try(receipt, "second", "delay=1h")
        self.assertEqual([(one["tries"], one["error"]) for one in self.listed("delayed")], [(3, "second")])
        self.expect(204, self.by_id("DELETE", job))
        self.assertEqual(self.keys(), [])

    def test_no_header_fails_a_give_back(self) -> None:
        job = self.add("job")
        errors = {"": None, urllib.parse.quote('\n é+"\\\r\nTraceback'): 'é+"\\', "50%": "50%", "a%FF%00%1B": "a???", "caf\xe9": "caf?",
                  "x" + "%C3%A9" * 2500: "x" + "é" * 117}
        for number, (header, error) in enumerate(errors.items(), 1):
            self.fail_try(self.take("job", number), header)
            self.assertEqual(self.find(job, "error"), (error,))

    def test_above_the_quota_a_job_keeps_its_error_to_its_death_and_is_started_and_cancelled(self) -> None:
        job, error = self.add("job"), "e" * 230
        self.command("quota", "set", "shop/", "1B")
        self.fail_try(self.take("job"), error, "delay=1h")
        self.expect(204, self.by_id("POST", job))
        self.expect(204, self.try_take("tries=1"))
        self.assertEqual(self.find(job, "state", "error"), ("dead", error))

        self.expect(200, self.ask("POST", f"/v1/dead/{QUEUE}"))
        self.assertEqual(self.find(job, "tries", "error"), (0, None))
        self.fail_try(self.take("job"), error)
        self.let_hold_end(job, self.take("job", 2))
        self.expect(204, self.try_take("tries=2"))
        self.assertEqual(self.find(job, "state", "error"), ("dead", f"{HOLD_ENDED}\nearlier: {error}"[:240]))
        self.expect(204, self.by_id("DELETE", job))
        self.assertEqual(self.keys(), [])

    def test_dead_jobs_are_listed_newest_first_and_a_drop_can_leave_later_ones(self) -> None:
        self.store("dead", 1100)
        self.expect(201, self.ask("PUT", "/v1/kv/" + urllib.parse.quote(f"{BASE}dead/notes"), b""))
        for limit in 7, 1000:
            target = f"/v1/dead/{QUEUE}?reverse=true&limit={limit}"
            pages = [self.expect(200, self.ask("GET", target)).json()]
            while "cursor" in pages[-1]:
                pages.append(self.expect(200, self.ask("GET", f"{target}&cursor={pages[-1]['cursor']}")).json())
            self.assertEqual([int(item["id"]) for page in pages for item in page["items"]], list(reversed(range(1100))))
            self.assertLessEqual(max(len(page["items"]) for page in pages), limit)
        self.store("dead", 1, 10**15 + 5)
        self.assertEqual(self.ask("DELETE", f"/v1/dead/{QUEUE}?cursor={pages[0]['as_of']}").json(), {"deleted": 1100})
        self.assertEqual(self.counts(), {"dead": 1})


class LeastRights(ByIdTest):
    def test_a_read_grant_on_the_queue_finds_and_a_write_grant_changes(self) -> None:
        self.nodes = self.cluster(**ONE_NODE, secure=True)
        job, base = self.add("job", "delay=1h"), urllib.parse.quote(BASE)
        for number, (rights, statuses) in enumerate({"role=monitor": [403] * 3, f"write={base}later/": [403] * 3, f"read={base}": [200, 403, 403],
                                                     f"write={base}": [200, 204, 204]}.items()):
            login = {"Authorization": "Bearer " + self.expect(201, self.ask("POST", f"/v1/users/u{number}?{rights}")).json()["token"]}
            self.assertEqual([self.ask(method, f"/v1/jobs/{QUEUE}?id={job}", headers=login).status for method in ("GET", "POST", "DELETE")], statuses)


class Races(ByIdTest):
    def test_a_job_is_either_cancelled_or_taken(self) -> None:
        self.nodes = self.cluster(THREE_COPIES)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            for _ in range(100):
                job = self.add("job")
                cancel, take = pool.submit(self.by_id, "DELETE", job, "b"), pool.submit(self.try_take, via="c")
                self.assertIn((cancel.result().status, take.result().status), [(204, 204), (409, 200)])
                if take.result().status == 200:
                    self.expect(204, self.finish(take.result().headers["X-Receipt"]))
        self.assertEqual(self.keys(), [])

    def test_a_node_without_the_shard_lists_a_thousand_jobs_and_never_calls_one_missing_in_an_outage(self) -> None:
        self.nodes = self.cluster({"s1": ["a"]}, ["b"])
        self.store("ready", 1000)
        self.assertEqual(len(self.listed("ready")), 1000)
        self.nodes.kill("a")
        self.expect(503, self.nodes.http("b", "DELETE", f"/v1/jobs/{QUEUE}?id={999:024}"))
        self.nodes.start("a")
        self.expect(204, self.by_id("DELETE", f"{999:024}"))

    def test_a_search_finds_a_job_that_keeps_moving_also_through_a_failover_and_a_migration(self) -> None:
        """The job jumps between the ends of long folders, as it would with clocks that are far apart."""
        self.nodes = self.cluster(THREE_COPIES)
        self.store("later", 30_000, FAR_US)
        job, stop = "e" * 24, threading.Event()
        places = [f"{BASE}{folder}/{time_us}-{job}" for folder, time_us in
                  (("later", FAR_US + 10**6), ("later", FAR_US - 1), ("later", FAR_US + 10**6 + 1), ("ready", 10**15), ("later", FAR_US + 10**6 + 2), ("dead", 10**15))]
        done: collections.Counter[str] = collections.Counter()

        def move() -> None:
            place = places[done["moves"] % len(places)]
            self.transact({"op": "put", "key": place, "value": "job"}, *({"op": "delete", "key": other} for other in places if other != place), via="c")
            done["moves"] += 1

        def keep_moving() -> None:
            while not stop.wait(0.005):
                move()

        def keep_searching() -> None:
            while not stop.is_set():
                self.assertEqual(self.find(job, "value"), ("job",))
                done["searches"] += 1

        move()
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            work = [pool.submit(keep_moving), pool.submit(keep_searching)]

            def await_searches() -> None:
                goal = done["searches"] + 15
                eventually(lambda: done["searches"] >= goal or any(one.done() for one in work), "more searches have ended")
                self.expect(404, self.by_id("GET", UNKNOWN))
            try:
                await_searches()
                self.nodes.kill("a")
                await_searches()
                self.nodes.start("a")
                self.nodes.wait_healthy()
                self.command("shard", "add", "s2", "b", "c", "a")
                self.command("shard", "remove", "s1")
                await_searches()
            finally:
                stop.set()
            for one in work:
                one.result()
