"""The dashboard's Queues tab, and how its Keys tab protects a queue."""

import json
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


class DashboardQueues(DashboardCase):
    def counts(self, queue: str) -> Any:
        return call(self.cluster, "GET", f"/v1/queues/{quote(queue)}").json()

    def column(self, label: str, texts: list[str]) -> None:
        self.page.see_exactly(texts, f"[data-label='{label}']")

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
        self.page.fill("folder", "shop" + ENTER)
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
        self.page.fill("folder", "many/jobs" + ENTER)
        self.page.see("No queue was found so far.")
        self.assertNotIn("Did you mean", self.page.texts("main")[0])

    def test_a_name_that_a_proxy_rewrites_reaches_no_other_queue(self) -> None:
        add_jobs(self.cluster, "path/a/b", 1)
        for name in "path/a//b", "path/a/x/../b", "/path/a/b":
            self.visit(f"queues?queue={name}")
            self.page.see(name, "h1")
            self.page.see("A browser cannot send this name safely")
            self.assertNotRegex(self.page.texts("main")[0], "job 0|Retrying")
        self.visit("queues?prefix={path}")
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
        self.page.fill("folder", "shop/mail" + ENTER)
        self.page.see("Your grants cover no queue in the folder shop/mail/ that has jobs.")
        self.page.press("shop/mail")
        self.page.see("There are no ready jobs.")
        self.page.press("Queues", within="//h1")
        self.page.press("1")
        self.column("Error", ["a secret"])
        self.assertEqual(self.page.texts("main button:not(form *)"), [])
        call(cluster, "POST", f"/v1/users/reader/grant?write={quote('shop/{mail}.queue/')}")
        self.page.press("Revive all")
        self.page.confirm("Revive")
        self.page.see("There are no dead jobs.")
        cluster.kill("a")
        self.page.see("What you see is out of date", "main")
        self.page.see("There are no dead jobs.", ".stale")
