"""The dashboard's Queues tab, and how its Keys tab protects a queue."""

import json
import time
from typing import Any
from urllib.parse import quote

import nodes
from dashboard_case import KEYS, OVERFLOW, DashboardCase
from dashboard_page import ENTER, patiently

CUT_LIST = """
const done = arguments[0], plainFetch = fetch;
window.fetch = async (url, options) => !url.pathname.includes("/v1/queues/") ? plainFetch(url, options)
  : Response.json({...await (await plainFetch(url, options)).json(), incomplete: "too many folders"});
done();
"""
OVERFLOWING_DIALOG = 'const dialog = document.querySelector("dialog"); arguments[0](dialog.scrollWidth > dialog.clientWidth);'


def call(cluster: nodes.Cluster, method: str, target: str, body: bytes | None = None, **headers: str) -> nodes.Response:
    response = cluster.http("a", method, target, body, {name.replace("_", "-"): value for name, value in headers.items()})
    assert response.status < 300, response.body
    return response


def add_jobs(cluster: nodes.Cluster, queue: str, count: int) -> None:
    batch = {"operations": [{"op": "add_job", "queue": queue, "value": f"job {number}"} for number in range(count)]}
    assert call(cluster, "POST", "/v1/batch", json.dumps(batch).encode()).json()["done"]


def fail_next_job(cluster: nodes.Cluster, queue: str, error: str) -> str:
    """Returns its id."""
    taken = call(cluster, "POST", f"/v1/take/{quote(queue)}?wait=10s").headers
    call(cluster, "POST", f"/v1/receipts/{taken['X-Receipt']}?dead=true", error.encode())
    return taken["X-Job-Id"]


def add_job(cluster: nodes.Cluster, queue: str, query: str = "") -> str:
    """Returns its id."""
    return call(cluster, "POST", f"/v1/queues/{quote(queue)}?{query}", b"job").headers["X-Job-Id"]


class DashboardQueues(DashboardCase):
    def counts(self, queue: str) -> Any:
        return call(self.cluster, "GET", f"/v1/queues/{quote(queue)}").json()

    def column(self, label: str, texts: list[str]) -> None:
        self.page.see_exactly(texts, f"[data-label='{label}']")

    def find(self, job: str, state: str) -> None:
        self.page.fill("job", job + ENTER)
        self.page.see_exactly([job.strip()], "#one-job [data-label=ID]")
        self.page.see_exactly([state], "#one-job .badge")

    def test_the_keys_of_a_queue_are_read_only(self) -> None:
        add_jobs(self.cluster, "guard/mail", 1)
        self.visit("keys?prefix=guard/{mail}.queue/ready/")
        self.page.act("css selector", ".entries a", "click", {})
        self.page.see("The keys of the queue guard/mail are read-only", ".editor")
        self.page.see_exactly(["job 0"], "textarea[readonly]")
        self.assertEqual(self.page.texts(".editor > form > .bar button, .heading .aside button:not([hidden])"), ["Watch live"])
        self.visit("keys?prefix=guard/&key=")
        self.page.fill("key", "guard/{mail}.queue/paused")
        self.page.press("Create")
        self.page.see("would belong to the queue guard/mail", ".editor")
        self.assertEqual(self.ask("GET", b"guard/{mail}.queue/paused").status, 404)
        self.page.press("Close")
        self.page.confirm("Discard")

    def test_deleting_a_prefix_names_its_queues_and_spares_them(self) -> None:
        add_jobs(self.cluster, "wipe/mail", 1500)
        self.put_many({"wipe/a": "", "wipe/{mail}.queue0": "", "wipe/x{no}.queue/1": "", **{f"wipe/~{number}": "" for number in range(1200)}})
        self.ask("PUT", b"wipe/\xff", b"")
        self.visit("keys?prefix=wipe/")
        self.page.press("Delete prefix")
        self.page.see("1,204 keys will be deleted", "dialog")
        self.page.see_exactly(["wipe/mail"], "dialog .banner pre")
        add_jobs(self.cluster, "wipe/deep/new", 1)
        self.page.press("Delete keys", within="//dialog")
        self.page.see("Deleted 1,204 keys", "#toasts")
        self.page.see_exactly(["deep/", "{mail}.queue/"], KEYS)
        self.assertEqual([self.counts(queue)["ready"] for queue in ("wipe/mail", "wipe/deep/new")], [1500, 1])

    def test_a_stuck_queue_is_found_and_its_jobs_are_shown_as_text(self) -> None:
        queue = "shop/<b>é?#%41"
        for job in b"<img src=x>", b"\xff\x1b", b"long\n" * 2000, b"next":
            call(self.cluster, "POST", f"/v1/queues/{quote(queue)}", job)
        call(self.cluster, "POST", f"/v1/queues/{quote(queue)}?delay=1h", b"later")
        fail_next_job(self.cluster, queue, "<i>Refused</i>\n  at send()")
        call(self.cluster, "POST", f"/v1/take/{quote(queue)}?hold=1h", X_Worker="<u>web-1:17")
        self.visit("queues")
        self.page.fill("search", "shop/" + ENTER)
        for label, text in ("Queue", queue), ("Ready", "2"), ("Held", "1"), ("Delayed", "1"), ("Dead", "1"):
            self.column(label, [text])
        self.page.see(" s", "[data-label='Oldest job']")
        self.page.see_exactly(["Ready 2", "Held 1", "Delayed 1", "Dead 1"], ".legend span")
        self.page.press(queue)
        self.column("Job", ["long…", "next"])
        self.page.act("css selector", "summary", "click", {})
        self.page.see("The first 4.0 KiB of 9.8 KiB", "details")
        self.page.press("Held")
        for label, text in ("Job", r"\xff\x1b"), ("Worker", "<u>web-1:17"), ("Try", "1"), ("Hold left", "59 min"):
            self.column(label, [text])
        self.page.press("Delayed")
        self.column("Job", ["later"])
        self.page.press("Dead")
        self.column("Job", ["<img src=x>"])
        self.page.act("css selector", "summary", "click", {})
        self.page.see_exactly(["<i>Refused</i>\n  at send()"], "[data-label=Error] pre")
        self.assertEqual(self.page.texts("h1 b, td :is(img, i, u)"), [])
        self.resize(320, 568)
        patiently(lambda: self.assertFalse(self.page.run(OVERFLOW)[0]))
        self.assertEqual(self.counts(queue)["ready"], 2)

    def test_pause_resume_revive_and_drop(self) -> None:
        add_jobs(self.cluster, "act", 29)
        ids = [fail_next_job(self.cluster, "act", "no") for _ in range(29)]
        self.visit("queues/dead?queue=act")
        for verb, state in ("Pause", "Paused"), ("Resume", "Active"):
            self.page.press(verb)
            self.page.confirm(verb)
            self.page.see(state, "#queue-state")
            self.assertEqual("paused" in self.counts("act"), verb == "Pause")
        self.page.press("Next")
        ids.reverse()
        self.column("ID", ids[25:])
        self.page.press(f"Revive {ids[25]}")
        self.page.confirm("Revive")
        self.page.press(f"Drop {ids[26]}")
        self.page.confirm("Drop")
        self.page.press(f"Drop {ids[27]}")
        call(self.cluster, "DELETE", f"/v1/dead/act?id={ids[27]}")
        self.page.confirm("Drop")
        self.page.see("already revived or dropped", "#toasts")
        self.column("ID", ids[28:])
        self.page.press("Drop all")
        self.page.press("Cancel", within="//dialog")
        self.page.press("Revive all")
        self.page.confirm("Revive")
        self.page.see("Revived 26 jobs", "#toasts")
        fail_next_job(self.cluster, "act", "again")
        self.page.press("Previous")
        self.page.press("Drop all")
        self.page.confirm("Drop")
        self.page.see("There are no dead jobs.")
        self.assertEqual([self.counts("act")[state] for state in ("ready", "dead")], [26, 0])

    def test_a_search_shows_the_matching_queues_or_none(self) -> None:
        for queue in "media/transcode", "media/hd/Transcode", "media/thumbnails":
            add_job(self.cluster, queue)
        self.visit("queues")
        both = ["media/hd/Transcode", "media/transcode"]
        for search, found in ("transcode", both), ("media/thu", ["media/thumbnails"]), ("media/trans", both), ("media/hd/", both[:1]):
            self.page.fill("search", search + ENTER)
            self.column("Queue", found)
        self.page.fill("search", "media/transcoder" + ENTER)
        self.page.see("No queue matching media/transcoder has jobs.")
        self.assertEqual(self.page.texts("main a"), [])
        self.visit("queues?queue=media/trans")
        self.page.see_exactly(["Empty"], "#queue-state .badge")

    def test_the_late_one_of_300_queues_stands_out_and_back_keeps_the_position(self) -> None:
        cluster = self.own_cluster({"s": ["a"]}, "a")
        cluster.start("a")
        cluster.wait_ready("a")
        adds = [{"op": "add_job", "queue": f"fleet/{number:03}", "value": ""} for number in range(300)]
        call(cluster, "POST", "/v1/batch", json.dumps({"operations": adds}).encode())
        for number, age_s in (250, 3600), (260, 7200), (270, 10800):
            old_job = f"fleet/{{{number}}}.queue/ready/{int(time.time() - age_s) * 10**6:016}-{'0' * 24}"
            call(cluster, "PUT", f"/v1/kv/{quote(old_job)}", b"")
        call(cluster, "PUT", "/v1/paused/fleet/260")
        for _ in range(2):
            call(cluster, "POST", "/v1/take/fleet/270?hold=1h&wait=10s")
        add_jobs(cluster, "fleet/123", 5)
        self.resize(1280, 720)
        self.page.open(f"http://{cluster.hosts['a']}:8080/ui/#/queues")
        self.page.see("300 queues", "[aria-label=Queues] header")
        self.page.see("1 late", "[aria-label=Queues] header")
        self.assertEqual(self.page.texts("[data-label=Queue]")[:3], ["fleet/250", "fleet/260", "fleet/000"])
        self.assertEqual(self.page.texts("[data-label=State]")[:3], ["Late", "Paused", "Active"])
        for column, first in ("Oldest job", "fleet/270"), ("Ready", "fleet/123"), ("Queue", "fleet/000"):
            self.page.press(f"Sort by {column}")
            self.page.see_exactly([first], "tbody tr:first-child [data-label=Queue]")
        row = "[data-id='fleet/200']"
        self.page.scroll_to(row)
        top = self.page.top_of(row)
        self.assertEqual(self.page.top_of("th"), 0)
        self.page.press("fleet/200")
        self.page.see("Next jobs")
        self.assertEqual(self.page.top_of("body"), 0)
        self.page.back()
        patiently(lambda: self.assertEqual(self.page.top_of(row), top))
        for width in 800, 320:
            self.resize(width, 568)
            patiently(lambda: self.assertFalse(self.page.run(OVERFLOW)[0]))
        self.page.press("Sort by State")
        self.page.see_exactly(["fleet/250"], "tbody tr:first-child [data-label=Queue]")

    def test_a_command_for_all_dead_jobs_changes_only_those_that_it_counted(self) -> None:
        for verb, ready in ("Drop", 0), ("Revive", 2):
            queue = f"counted/{verb}"
            add_jobs(self.cluster, queue, 6)
            for _ in range(2):
                fail_next_job(self.cluster, queue, "early")
            self.visit(f"queues/dead?queue={queue}")
            self.column("Error", ["early"] * 2)
            self.page.press(f"{verb} all")
            self.page.see("2 dead jobs will be", "dialog")
            for _ in range(4):
                fail_next_job(self.cluster, queue, "late")
            self.page.confirm(verb)
            self.column("Error", ["late"] * 4)
            self.assertEqual(self.counts(queue)["ready"], ready)

    def test_the_newest_of_500_dead_jobs_is_first_and_its_traceback_stays_open(self) -> None:
        queue = "long/" + "w" * 55
        add_jobs(self.cluster, queue, 500)
        ids = [fail_next_job(self.cluster, queue, f"\r\n  \nError {number}\n  at send()") for number in range(500)]
        self.visit(f"queues/dead?queue={queue}")
        self.column("Error", [f"Error {number}…" for number in range(499, 474, -1)])
        self.page.act("css selector", f"[data-id='{ids[-2]}'] summary", "click", {})
        call(self.cluster, "POST", f"/v1/dead/{queue}?id={ids[-1]}")
        self.column("ID", ids[-2:-27:-1])
        self.page.see("Error 498\n  at send()", "details[open]")
        self.assertEqual(len(self.page.texts("details[open] summary:focus")), 1)
        self.find(ids[7], "Dead")
        self.page.see("Error 7", "#one-job")
        self.page.press(f"Drop {ids[7]}")
        self.page.see(queue, "dialog h2")
        self.assertFalse(self.page.run(OVERFLOWING_DIALOG))
        self.page.confirm("Drop")
        self.page.see("This queue has no job with this ID", "#one-job")

    def test_a_job_is_found_by_its_id_and_started_or_cancelled(self) -> None:
        job = add_job(self.cluster, "byid")
        receipt = call(self.cluster, "POST", "/v1/take/byid?wait=10s").headers["X-Receipt"]
        call(self.cluster, "POST", f"/v1/receipts/{receipt}?delay=1h", X_Job_Error=quote("<b>Refusé"))
        self.visit("queues/delayed?queue=byid")
        self.column("Last error", ["<b>Refusé"])
        self.page.fill("job", "17" + ENTER)
        self.page.see("This is not a job's ID", "#one-job")
        self.find(f" {job} ", "Delayed")
        self.column("Last error", ["<b>Refusé"] * 2)
        self.page.press(f"Start {job}")
        self.page.confirm("Start")
        self.page.see_exactly(["Ready"], "#one-job .badge")
        self.page.see("There are no delayed jobs.")

        self.page.press(f"Cancel {job}")
        receipt = call(self.cluster, "POST", "/v1/take/byid?wait=10s&hold=1h").headers["X-Receipt"]
        self.page.press("Cancel job")
        self.page.see("worker", "dialog .banner")
        self.page.press("Close", within="//dialog")
        self.page.see_exactly(["Held"], "#one-job .badge")
        self.assertEqual(self.page.texts("#one-job td button"), [])
        self.resize(320, 568)
        patiently(lambda: self.assertFalse(self.page.run(OVERFLOW)[0]))

        call(self.cluster, "POST", f"/v1/receipts/{receipt}?delay=0s")
        self.page.press("Refresh")
        self.page.press(f"Cancel {job}")
        self.page.press("Keep job")
        self.page.see_exactly([], "dialog")
        self.assertEqual(self.counts("byid")["ready"], 1)
        self.page.press(f"Cancel {job}")
        self.page.confirm("Cancel job")
        self.page.see("This queue has no job with this ID", "#one-job")
        self.assertEqual(self.counts("byid")["ready"], 0)

    def test_a_job_that_was_finished_meanwhile_is_not_called_cancelled(self) -> None:
        job = add_job(self.cluster, "finished")
        self.visit("queues?queue=finished")
        self.page.press(f"Cancel {job}")
        receipt = call(self.cluster, "POST", "/v1/take/finished?wait=10s").headers["X-Receipt"]
        call(self.cluster, "DELETE", f"/v1/receipts/{receipt}")
        self.page.press("Cancel job")
        self.page.see("The job was not cancelled", "dialog")
        self.page.press("Close", within="//dialog")

    def test_capped_counts_and_an_incomplete_list_are_marked(self) -> None:
        for _ in range(3):
            add_jobs(self.cluster, "many/jobs", 3400)
        call(self.cluster, "PUT", "/v1/paused/many/jobs")
        self.visit("queues?prefix=many/")
        self.column("Ready", ["10,000+"])
        self.column("State", ["Paused\nCounts capped"])
        self.page.see("At least", ".legend")
        self.addCleanup(self.page.tell, "refresh", {})
        self.page.run(CUT_LIST)
        self.page.see("This list may lack queues. Too many folders.")
        self.page.fill("search", "many/others" + ENTER)
        self.page.see("No queue was found so far.")

    def test_a_name_that_a_proxy_rewrites_reaches_no_other_queue(self) -> None:
        add_jobs(self.cluster, "path/a/b", 1)
        for name in "path/a//b", "path/a/x/../b", "/path/a/b":
            self.visit(f"queues?queue={name}")
            self.page.see(name, "h1")
            self.page.see("A browser cannot send this name safely")
            self.assertNotRegex(self.page.texts("main")[0], "job 0|Retrying")
        self.visit("queues?prefix={path}/")
        self.page.see("No queue can be in this folder")
        self.assertNotIn("Retrying", self.page.texts("main")[0])

    def test_a_monitor_sees_only_counts_and_a_reader_gets_no_buttons(self) -> None:
        cluster = self.secure_node()
        for queue in "shop/mail", "other":
            add_jobs(cluster, queue, 1)
            fail_next_job(cluster, queue, "a secret")
        self.sign_in_as(cluster, "watcher", "role=monitor", "queues")
        self.column("Queue", ["other", "shop/mail"])
        self.column("Dead", ["1", "1"])
        self.assertEqual(self.page.texts("td a"), [])
        self.page.open(f"https://{cluster.hosts['a']}:8080/ui/#/queues/dead?queue=shop/mail")
        self.page.see("You have no grant for the jobs of this queue")
        self.sign_out()
        self.sign_in_as(cluster, "reader", "read=shop/", "queues")
        self.column("Queue", ["shop/mail"])
        self.page.fill("search", "other" + ENTER)
        self.page.see("Your grants cover no queue matching other that has jobs.")
        self.page.back()
        self.page.press("shop/mail")
        self.page.see("There are no ready jobs.")
        self.page.press("Queues", within="//h1")
        self.page.press("1")
        self.column("Error", ["a secret"])
        self.assertEqual(self.page.texts("main button:not(form *)"), [])
        self.find(self.page.texts("[data-label=ID]")[0], "Dead")
        self.assertEqual(self.page.texts("main button:not(form *)"), ["Refresh"])
        call(cluster, "POST", f"/v1/users/reader/grant?write={quote('shop/{mail}.queue/')}")
        self.page.press("Revive all")
        self.page.confirm("Revive")
        self.page.see("There are no dead jobs.")
        cluster.kill("a")
        self.page.see("What you see is out of date", "main")
        self.page.see("There are no dead jobs.", ".stale")
