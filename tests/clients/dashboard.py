"""The dashboard in Chromium: its cluster, keys and leases."""

import json
from typing import Any

import nodes
from dashboard_case import KEYS, OVERFLOW, DashboardCase
from dashboard_page import DOWN, ENTER, ESCAPE, TAB, patiently

SAME_ORIGIN_PUT = """
const done = arguments[0];
fetch("../v1/kv/by-fetch?forward=true", {method: "PUT", body: "v"}).then(response => done(response.status));
"""
BARS = "arguments[1]([...document.querySelectorAll(`${arguments[0]} progress`)].map(bar => bar.position));"
FAKE_WATCH = """
const [heartbeatMs, done] = arguments;
window.plainFetch ??= fetch;
window.fetch = async (url, options) => {
  if (!url.pathname.endsWith("/watch")) return plainFetch(url, options);
  window.tokens = [...window.tokens ?? [], url.searchParams.get("after")];
  const start = stream => window.send = text => stream.enqueue(new TextEncoder().encode(text));
  return new Response(new ReadableStream({start}), {headers: {"X-Heartbeat-Ms": heartbeatMs}});
};
done();
"""
SHARDS_WITH_A_LOCK = """
const done = arguments[0];
Promise.all([import("./cluster/tables.js"), fetch("../v1/cluster").then(response => response.json())]).then(([tables, report]) => {
  report.shards[0].transactions.locked = [{home: "s2", keys: 3}];
  done(tables.shardsCard(report, false).textContent);
});
"""


class Dashboard(DashboardCase):
    def shard(self, name: str) -> Any:
        return next(shard for shard in self.cluster.http("a", "GET", "/v1/topology").json()["shards"] if shard["name"] == name)

    def save(self, key: bytes, expected: bytes, button: str = "Save") -> None:
        self.page.press(button)
        patiently(lambda: self.assertEqual(self.ask("GET", key).body, expected))
        self.page.see(self.ask("GET", key).headers["ETag"].strip('"'), ".facts")

    def test_an_edit_conflict_loses_nothing_and_a_save_keeps_ttl_and_type(self) -> None:
        self.ask("PUT", b"doc", b'{"id":12345678901234567890}', "ttl=1h", Content_Type="application/json")
        self.visit("keys?key=doc")
        self.page.see_exactly(['{\n  "id": 12345678901234567890\n}'], "textarea")
        self.page.fill("value", '{"by": "me"}')
        self.ask("PUT", b"doc", b'{"by":"them"}', "ttl=keep", Content_Type="application/json")
        self.page.press("Save")
        self.page.see("Someone else changed this key")
        self.page.see_exactly(['{"by":"them"}'], ".banner ins")
        self.assertEqual(self.ask("GET", b"doc").body, b'{"by":"them"}')
        self.page.press("Close")
        self.page.press("Cancel", within="//dialog")  # keeps the edit
        self.save(b"doc", b'{"by":"me"}', "Overwrite")
        self.page.fill("value", "[1]")
        self.save(b"doc", b"[1]")
        stored = self.ask("GET", b"doc").headers
        self.assertEqual(stored["Content-Type"], "application/json")
        self.assertLess(int(stored["X-TTL-Ms"]), 3_600_000)

    def test_an_edit_changes_no_other_byte(self) -> None:
        for number, value in enumerate((b'{"a":"old","n":[12345678901234567890,1.0,{}]}\n', b'{"a": "old", "b": ", :"}',
                                        b'{\r\n\t"a" : "old"\r\n}', b'{"a":"old", "b" :1}', b'\xef\xbb\xbf{"a":"old"}',
                                        b"\xef\xbb\xbfold\r\nline")):
            with self.subTest(value=value):
                self.edit(b"exact/%d" % number, value)
                self.page.replace("old", "new")
                if number == 1:
                    self.page.press("Text")
                self.save(b"exact/%d" % number, value.replace(b"old", b"new"))

    def test_a_conflict_shows_each_change_or_marks_what_it_omits(self) -> None:
        def long(word: bytes) -> bytes:
            return b"same " * 2000 + word + b" same" * 2000 + b"\n" + word + b"\n"
        cases = ((long(b"old"), long(b"new"), ["new ", "new\n"]), (b"\0" * 3000 + b"\xfe", b"\0" * 3000 + b"\xff", [r"\xff"]),
                 (b"a\n", b"a\r\n", ["a\\x0d\n"]), (b"a\n" * 20_000, b"b\n" * 20_000, None))
        for number, (opened, theirs, added) in enumerate(cases):
            self.edit(b"diff/%d" % number, opened)
            self.page.fill("ttl", "1h")  # without an edit, the page would show their value
            self.ask("PUT", b"diff/%d" % number, theirs)
            self.page.press("Save")
            if added:
                self.page.see_exactly(added, ".difference ins")
            else:
                self.page.see("more, not shown", ".difference ins")
            self.page.press("Discard my edit")

    def test_a_conflict_changes_only_the_fields_that_were_edited(self) -> None:
        self.edit(b"fields", b"old")
        self.page.fill("ttl", "1h")
        self.ask("PUT", b"fields", b"theirs", Content_Type="text/css")
        self.page.press("Save")
        self.page.see("text/css", ".banner")
        self.page.press("Overwrite")
        self.page.see_exactly(["theirs"], "textarea")
        stored = self.ask("GET", b"fields")
        self.assertEqual((stored.body, stored.headers["Content-Type"], "X-TTL-Ms" in stored.headers), (b"theirs", "text/css", True))

        self.page.press("New key")
        self.page.fill("key", "fields")
        self.page.fill("value", "mine")
        self.page.press("Create")
        self.page.see_exactly(["theirs"], ".difference del")
        self.save(b"fields", b"mine", "Overwrite")
        self.assertNotIn("X-TTL-Ms", self.ask("GET", b"fields").headers)

    def test_a_key_that_is_created_again_keeps_ttl_and_type(self) -> None:
        self.edit(b"again", b"old", "ttl=1h", Content_Type="text/css")
        self.page.fill("value", "new")
        self.ask("DELETE", b"again")
        self.page.press("Save")
        self.save(b"again", b"new", "Create it again")
        stored = self.ask("GET", b"again").headers
        self.assertEqual(stored["Content-Type"], "text/css")
        self.assertIn(int(stored["X-TTL-Ms"]), range(1, 3_600_001))

    def test_a_key_keeps_its_lease_unless_the_user_agrees_to_detach_it(self) -> None:
        lease = nodes.eventually(lambda: (reply := self.cluster.http("a", "POST", "/v1/leases?ttl=1h")).status == 201 and reply.body.decode(),
                                 "a lease is granted")
        self.edit(b"leased", b"old", f"lease={lease}")
        self.page.see(lease, ".facts")
        self.page.fill("value", "new")
        self.save(b"leased", b"new")
        self.page.fill("ttl", "forever")
        self.page.press("Save")
        self.page.see(lease, "dialog")
        self.page.press("Cancel")
        self.page.see_exactly([], "dialog")
        self.assertEqual(self.ask("GET", b"leased").headers["X-Lease"], lease)
        self.page.press("Save")
        self.page.confirm("Detach")
        self.page.see("never", ".facts")
        self.assertNotIn("X-Lease", self.ask("GET", b"leased").headers)

    def test_a_locked_state_names_its_holder_and_its_lock_is_no_folder(self) -> None:
        self.ask("PUT", b"tf/prod", b'{"serial": 1}')
        holder = b'{"ID": "7f3a", "Who": "ada@host", "Created": "2026-01-01T00:00:00Z"}'
        self.assertEqual(self.cluster.http("a", "LOCK", "/v1/files/tf/prod", holder).status, 200)
        self.visit("keys?prefix=tf/&key=tf/prod")
        self.page.see_exactly(["prod", "prod.lock{tf/prod}"], KEYS)
        self.page.see_exactly(["Locked", "Lock"], ".entries .tag")
        self.page.see("This key is locked by ada@host", ".editor")
        self.page.press("Show the lock")
        self.page.see("This is the lock of tf/prod", ".editor")
        self.page.press("Delete")
        self.page.confirm("Delete")
        self.page.press("prod")
        self.page.see_exactly([""], ".editor .lock[hidden]")

    def test_what_is_typed_during_a_save_stays(self) -> None:
        self.visit("keys?prefix=typed&key=")
        self.page.see_exactly(["New key"], ".editor h2")
        self.page.fill("value", "one")
        for button, path, saved, typed in (("Create", "/set", "one", "two"), ("Save", "/get", "two", "three")):
            self.page.hold_reply(path, lambda: self.page.press(button))
            self.page.fill("value", typed)
            self.page.release_reply()
            stored = self.ask("GET", b"typed")
            self.page.see(stored.headers["ETag"].strip('"'), ".facts")
            self.assertEqual((stored.body.decode(), self.page.texts("textarea:focus")), (saved, [typed]))
        self.visit("keys?key=another")
        self.page.press("Cancel", within="//dialog")
        self.save(b"typed", b"three")

    def test_a_late_reply_replaces_nothing_newer(self) -> None:
        self.edit(b"late", b"old")
        self.page.press("Close")
        self.page.press("Watch live")
        self.page.see("Watching", ".live")
        self.page.hold_reply("/get", lambda: self.visit("keys?key=late"))
        self.ask("PUT", b"late", b"new")
        self.page.see_exactly(["new"], "textarea")
        self.page.press("Watch live")
        self.page.fill("value", "mine")
        self.page.release_reply()
        self.save(b"late", b"mine")

    def test_delete_prefix_takes_the_typed_prefix(self) -> None:
        self.put_many({"build/kept": "v", "build/tmp/1": "v"})
        self.visit("keys?prefix=build/")
        self.page.see_exactly(["kept", "tmp/"], KEYS)
        self.page.fill("prefix", "build/tmp/")
        self.page.press("Delete prefix")
        self.page.see_exactly(["build/tmp/"], "dialog code")
        self.page.confirm("Delete keys")
        self.page.see_exactly(["kept"], KEYS)

    def test_odd_keys_stay_text_and_reach_the_right_record(self) -> None:
        shown = {b"odd/#?a&b+c": "#?a&b+c", b"odd/%41%": "%41%", b"odd/..": "..", b"odd/<img src=x>": "<img src=x>",
                 b"odd/\\x41": r"\x5cx41", b"odd/\xc3\xa9\xff\n": r"é\xff\x0a"}
        for number, key in enumerate(shown):
            self.ask("PUT", key, f"<b>{number}</b>\r\n".encode())
        self.visit("keys?prefix=odd/")
        self.page.see_exactly(list(shown.values()), KEYS)
        for number, name in enumerate(shown.values()):
            self.page.press(name)
            self.page.see_exactly([f"<b>{number}</b>\n"], "textarea")
        self.assertEqual(self.page.texts("main img, main b"), [])
        self.page.fill("value", "two\nlines")
        self.save(b"odd/\xc3\xa9\xff\n", b"two\r\nlines")

        self.page.press("New key")
        self.page.fill("key", r"odd/http://x/../\xfe")
        self.page.press("Hex")
        self.page.fill("value", "00 FF")
        self.save(b"odd/http://x/../\xfe", b"\x00\xff", "Create")
        self.page.see_exactly([r"odd/http://x/../\xfe"], ".editor h2")
        self.page.press("Delete")
        self.page.confirm("Delete")
        self.assertEqual(self.ask("GET", b"odd/http://x/../\xfe").status, 404)

    def test_paging_and_deleting_a_prefix(self) -> None:
        self.put_many({"apple": "kept", **{f"app/{number:03}": "v" for number in range(230)}})
        self.visit("keys?prefix=app/")
        for first in (0, 100):
            self.page.see_exactly([f"{number:03}" for number in range(first, first + 100)], KEYS)
            self.page.press("Next")
        self.page.see("201–230", ".list footer")
        self.page.press("Delete prefix")
        self.page.see("230 keys will be deleted", "dialog")
        self.page.type(ESCAPE)
        self.page.see_exactly([], "dialog")
        self.assertEqual(self.ask("GET", b"app/000").status, 200)
        self.page.press("Delete prefix")
        self.page.confirm("Delete keys")
        self.assertEqual(self.cluster.http("a", "GET", "/v1/kv?prefix=app&keys_only").json()["items"][0]["key"], "apple")

    def test_back_returns_to_the_page_of_keys_and_the_focus_stays_on_its_key(self) -> None:
        self.put_many({f"back/{number:03}/key": "v" for number in range(200)})
        self.visit("keys?prefix=back/")
        self.page.see("099/", KEYS)
        self.page.press("Next")
        self.page.see("170/", KEYS)
        self.page.scroll_to("[data-id='back/170/']")
        top = self.page.top_of("[data-id='back/170/']")
        self.page.press("170/")
        self.page.see_exactly(["key"], KEYS)
        self.page.back()
        patiently(lambda: self.assertEqual(self.page.top_of("[data-id='back/170/']"), top))
        self.page.run("arguments[0](document.querySelector(`[data-id='back/170/'] a`).focus());")
        self.ask("PUT", b"back/150+", b"")
        self.page.see("150+", KEYS)
        self.assertEqual(self.page.texts(".entries a:focus"), ["170/"])

    def test_colons_and_slashes_end_folders_and_values_show_their_sizes(self) -> None:
        self.put_many({**{f"mix/a:{number:03}": "v" for number in range(150)}, **{f"mix/b/{number:03}:x": "v" for number in range(150)},
                       "mix/c": "x" * 2048, "mix/d:e/f": "", "mix/d:g": ""})
        self.visit("keys?prefix=mix/")
        self.page.see_exactly(["a:", "b/", "c", "d:"], KEYS)
        self.page.see_exactly(["2.0 KiB"], ".entries .size")
        self.page.press("d:")
        self.page.see_exactly(["e/", "g"], KEYS)
        self.page.see_exactly(["0 B"], ".entries .size")
        self.page.see_exactly(["All keys", "mix/", "d:"], ".crumbs a")

    def test_usage_lists_the_largest_folders_first_with_their_quotas(self) -> None:
        self.put_many({"du/a:1": "x" * 1018, "du/b/1": "x" * 2042, "du/b/2/x": "x" * 1016, "du/c": ""})
        nodes.eventually(lambda: self.cluster.cli("quota", "set", "du/b/", "1MiB", "--evict").returncode == 0, "the quota is set")
        self.addCleanup(self.cluster.cli, "quota", "remove", "du/b/")
        self.visit("cluster/quotas")
        self.page.see("3.0 KiB of 1.0 MiB", "[aria-label=Quotas] [data-id='du/b/'] [data-label=Used]")
        self.assertEqual(self.page.run(BARS, "[data-id='du/b/']"), [3 / 1024])
        self.visit("keys?prefix=du/")
        self.page.see_exactly(["a:", "b/", "c"], KEYS)
        self.page.act("css selector", "[name=usage]", "click", {})
        self.addCleanup(self.page.act, "css selector", "[name=usage]", "click", {})
        self.page.see_exactly(["b/", "a:", "c"], KEYS)
        self.page.see_exactly(["2 keys", "3.0 KiB", "1 key", "1.0 KiB", "4 B"], ".entries .size")
        self.page.see_exactly(["Quota 1.0 MiB, evicts"], ".entries .tag")
        self.page.see("4 keys, 4.0 KiB in all", ".list footer")
        self.assertEqual(self.page.run(BARS, ".entries"), [3 / 1024, 1024 / 4100, 4 / 4100])
        self.page.press("b/")
        self.page.see_exactly(["1", "2/"], KEYS)
        self.page.see("Quota 1.0 MiB", ".list footer")

    def test_the_overview_with_a_warning_fits_one_screen(self) -> None:
        cluster = self.own_cluster({"s1": ["a", "b"], "s2": ["b", "c"], "s3": ["a"]}, "abc")
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.resize(1280, 720)
        for route in ("", "cluster", "cluster/unknown"):
            self.page.open(f"http://{cluster.hosts['a']}:8080/ui/#/{route}")
            self.page.see_exactly(["Overview"], ".tabs [aria-current]")
            self.page.see("only one copy", "#diagnosis .banner")
            self.page.see("Reads", ".charts")
            patiently(lambda: self.assertEqual(self.page.run(OVERFLOW), [False, False]))

    def test_no_tab_is_wider_than_a_phone(self) -> None:
        self.visit("cluster")
        self.resize(360, 640)
        for tab, text in ("Nodes", "keepers reachable"), ("Shards", "Slot ring"), ("Traffic", "Busiest keys"), ("Quotas", "no quotas"):
            self.page.press(tab)
            self.page.see(text, "main")
            self.assertNotIn("Throughput", self.page.texts("main")[0])
            self.assertFalse(self.page.run(OVERFLOW)[0], tab)

    def test_a_node_has_one_row_that_leads_to_its_threads(self) -> None:
        self.visit("cluster/nodes")
        for column, text in ("Disk", " free of "), ("Memory", "iB of "), ("CPU", "% of a core"), ("Busiest thread", "%"):
            self.page.see(text, f"[aria-label=Nodes] [data-id=c] [data-label='{column}']")
        self.assertEqual(self.page.texts("tbody tr td:first-child a"), ["a", "b", "c"])
        self.page.press("c")
        self.page.see("%", "[aria-label=Threads] [data-id=main] [data-label=Busy]")
        self.visit("cluster/nodes?node=gone")
        self.page.see("The cluster has no node gone")

    def test_large_requests_and_the_busiest_keys(self) -> None:
        self.visit("cluster/traffic")
        self.ask("PUT", b"<i>huge\n", b"x" * (2 << 20))
        self.page.see(r"<i>huge\x0a", "[aria-label='Slow and large requests'] [data-label=Key]")
        self.page.see("2.0 MiB", "[aria-label='Slow and large requests'] [data-label=Size]")
        self.page.press("Sample")

        def is_listed() -> None:
            self.ask("GET", b"<i>huge\n")
            self.assertIn(r"<i>huge\x0a", self.page.texts("[aria-label='Busiest keys'] [data-label=Key]"))
        patiently(is_listed)
        self.page.see("2.0 MiB", "[aria-label='Busiest keys'] [data-label='Largest value']")
        self.page.press("Sample")
        self.page.see_exactly([], "[aria-label='Busiest keys'] table")
        self.ask("DELETE", b"<i>huge\n")

    def test_watching_and_the_keyboard(self) -> None:
        self.visit("keys?prefix=live/")
        self.page.press("Watch live")
        self.page.see("Watching", ".live")
        self.put_many({"live/1": "one", "live/2": "two"})
        self.page.see("live/2", ".live")
        self.page.see_exactly(["1", "2"], KEYS)
        for _ in range(12):
            if not self.page.texts(".entries a:focus"):
                self.page.type(TAB)
        self.page.type(DOWN + ENTER)
        self.page.see_exactly(["two"], "textarea")
        self.ask("PUT", b"live/2", b"changed")
        self.page.see_exactly(["changed"], "textarea")
        self.page.press("Watch live")

    def test_a_watch_shows_what_it_cannot_reach_skips_no_event_and_leaves_a_silent_node(self) -> None:
        def send(text: str) -> None:
            patiently(lambda: self.page.run("arguments[1](send(arguments[0]));", text))

        self.visit("keys?prefix=fake/")
        self.addCleanup(self.page.tell, "refresh", {})
        self.page.run(FAKE_WATCH, 60_000)
        self.page.press("Watch live")
        send("event: open\ndata: {}\nid: first\n\n:\nunreachable: s2\n\n")
        self.page.see("Cannot reach s2", ".live")
        send(":\n\n")
        self.page.see("Watching", ".live")
        self.page.run(FAKE_WATCH, 10)
        send("event: put\ndata: {\nid: second\n\n")
        patiently(lambda: self.assertEqual(self.page.run("arguments[0](tokens.slice(0, 3));"), [None, "first", "first"]))

    def test_any_page_behind_the_proxy_can_write_to_its_own_origin(self) -> None:
        self.visit("keys")
        patiently(lambda: self.assertIn(self.page.run(SAME_ORIGIN_PUT), (200, 201)))

    def test_the_age_of_the_last_backup(self) -> None:
        self.visit("cluster")
        self.page.see("None", ".tile:last-child")
        nodes.eventually(lambda: self.cluster.cli("backup", str(self.folder / "backup")).returncode == 0, "a backup is complete")
        self.page.see(" ago", ".tile:last-child")

    def test_transactions_and_locked_keys(self) -> None:
        self.visit("cluster/shards")
        batch = json.dumps({"atomic": True, "operations": [{"op": "increment", "key": f"sum/{i}"} for i in range(20)]})

        def commits() -> int:
            return sum(shard["transactions"]["commits"] for shard in self.cluster.http("a", "GET", "/v1/cluster").json()["shards"])

        def check() -> None:
            # Other tests commit too, and a new primary counts from zero.
            if not commits():
                self.cluster.http("a", "POST", "/v1/batch", batch.encode())
            count = commits()
            self.assertGreater(count, 0)
            self.assertIn(f": {count} commit", self.page.texts("#transactions")[0])

        self.page.see("Transactions across shards", "#transactions")
        patiently(check)
        patiently(lambda: self.assertIn("3 keys locked by s2", self.page.run(SHARDS_WITH_A_LOCK)))

    def test_leases_are_listed_and_can_be_revoked(self) -> None:
        lease = nodes.eventually(lambda: (made := self.cluster.http("a", "POST", "/v1/leases?ttl=1h")).status == 201
                                 and made.body.decode(), "a lease is granted")
        self.addCleanup(self.cluster.http, "a", "DELETE", f"/v1/leases/{lease}")
        self.ask("PUT", b"held/<b>", b"me", f"lease={lease}")
        self.visit("leases")
        self.page.see("held/<b>", f"[data-id='{lease}']")
        self.page.press(f"Revoke {lease}")
        self.page.confirm("Revoke")
        self.page.see("Revoked", f"[data-id='{lease}']")
        self.assertEqual(self.cluster.http("a", "POST", f"/v1/leases/{lease}").status, 410)

    def test_failovers(self) -> None:
        self.visit("cluster/shards")
        self.page.see("Healthy", "#health")
        old = self.shard("s2")["primary"]
        new = {"b": "c", "c": "b"}[old]
        self.page.press("Fail over s2")
        self.page.confirm("Fail over")
        self.page.see(f"s2: {old} → {new}", "[aria-label='Recent failovers']")
        self.cluster.wait_healthy()

        self.cluster.kill(new)
        self.addCleanup(self.cluster.wait_healthy)
        self.addCleanup(self.cluster.start, new)
        self.page.see(f"s2: {new} → {old}", "[aria-label='Recent failovers']")
        self.page.press("Nodes")
        self.page.see("Unreachable", f"[aria-label=Nodes] [data-id={new}]")
        self.page.press("Overview")

        def problems() -> list[str]:
            findings = json.loads(self.cluster.cli("status", "--json", "--timeout", "1").stdout)["findings"]
            return [finding["what"] for finding in findings if finding["severity"] in ("critical", "problem")]
        patiently(lambda: self.assertEqual(self.page.texts("#diagnosis .bad b"), problems()))
        self.page.see("Impact", "#diagnosis [data-id=node_unreachable]")
        self.page.see(f"distrikvd --node {new}", "#diagnosis .bad code")
        self.page.see("Degraded", "#health")
        self.page.see("One more failure can stop writes", "#healing")
        self.page.press("Shards")
        self.page.see("0 nodes", "[aria-label=Shards] [data-id=s2]")

    def test_a_rebalance_can_be_paused(self) -> None:
        """At 1 MiB/s, it would take half a minute."""
        for part in range(4):
            self.put_many({f"large/{part}/{number}": "x" * 80_000 for number in range(100)})
        self.visit("cluster/shards")
        nodes.eventually(lambda: self.cluster.http("a", "POST", "/v1/rebalance?limit=1").status == 200, "moves are limited")

        def is_moving() -> bool:
            self.cluster.http("a", "PUT", "/v1/shards/s3?nodes=a&weight=30&fewer-copies=true")
            return bool(self.cluster.http("a", "GET", "/v1/topology").json()["moves"])
        nodes.eventually(is_moving, "slots move")
        self.page.see("records copied", "[aria-label=Rebalance]")
        self.page.press("Pause")
        self.page.confirm("Pause")
        self.page.press("Overview")
        self.page.see("Migration is paused", "#diagnosis")
        self.page.press("Shards")
        self.page.see("→ s3", "[aria-label=Rebalance]")
        self.assertEqual(self.cluster.http("a", "GET", "/v1/topology").json()["move_rate"], 0)
        self.page.press("Resume")
        self.page.confirm("Resume")
        self.page.see("No slots are moving")
        self.page.see("s3 94%", "[aria-label='Slot ring']")

    def test_two_dead_keepers_are_one_finding(self) -> None:
        cluster = self.own_cluster({"s1": [*"cab"], "s2": [*"abc"]}, "abc")
        cluster.start(*"abc")
        cluster.wait_healthy()
        cluster.kill("a", "b")
        self.page.open(f"http://{cluster.hosts['c']}:8080/ui/")
        self.page.see("6 findings", "#diagnosis [data-id=no_keeper_majority] summary")
        self.assertEqual([text.partition(" at ")[0] for text in self.page.texts("#diagnosis .bad b")], ["a and b are unreachable"])
        self.page.see("1 / 4", ".tiles")
        self.page.see("last known in sync", ".tiles")
        self.page.press("Shards")
        self.page.see("Unknown whether writes are lost", "[aria-label=Shards] [data-id=s2]")
        self.page.see("c: was in sync", "[aria-label=Shards] [data-id=s2]")
        self.page.press("Overview")
        self.page.see("It is unknown whether running nodes have the latest writes", "#diagnosis")
        self.page.act("css selector", "#diagnosis summary", "click", {})
        cluster.kill("c")
        self.page.see("No current data")
        self.page.see("Shard s2 is unavailable", "#diagnosis details[open]")

    def test_scrubs_and_damage_are_shown_with_the_remedy(self) -> None:
        cluster = self.own_cluster({"s": ["a"]}, "a")
        cluster.options = ["--scrub-interval", "1s", "--idle-after", "0.1"]
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"a value to damage").status, 201)
        self.page.open(f"http://{cluster.hosts['a']}:8080/ui/#/cluster/nodes?node=a")
        self.page.see(" s ago", "[data-label='Last scrub']")
        cluster.damage_value("a", b"a value to damage")
        cluster.start("a")
        self.page.see("Damaged", "[data-label='Last scrub']")
        self.page.see("s: damaged", "[data-label='Primary of']")
        self.page.press("Shards")
        self.page.see("Damaged", "[aria-label=Shards] [data-id=s]")
        self.page.press("Overview")
        self.page.see("distrikv salvage DATA_DIR --shard s", "#diagnosis .bad code")
        self.page.see("Critical", "#health")

    def test_login_on_a_secure_cluster(self) -> None:
        cluster = self.secure_node()
        token = nodes.eventually(lambda: (added := cluster.http("a", "POST", "/v1/users/shop?write=cart/")).status == 201
                                 and added.json()["token"], "the user is added")
        self.page.open(f"https://{cluster.hosts['a']}:8080/ui/")
        self.page.fill("token", "wrong" + ENTER)
        self.page.see("The token is wrong")
        self.page.fill("token", (cluster.credentials_folder / "admin.token").read_text(encoding="utf-8").strip() + ENTER)
        self.page.see("Healthy", "#health")
        self.page.press("Sign out")

        self.page.fill("token", f" {token} {ENTER}")
        self.page.see_exactly(["cart/"], KEYS)
        self.assertNotIn("Cluster", self.page.texts(".top")[0])
        self.page.press("cart/")
        self.page.press("Watch live")
        self.page.see("Watching", ".live")
        cluster.http("a", "PUT", "/v1/kv/cart/1", b"tea")
        self.page.see("cart/1", ".live")
        nodes.eventually(lambda: cluster.http("a", "DELETE", "/v1/users/shop").status in (200, 404), "the user is removed")
        self.page.see("You were signed out. The token is wrong, or was rotated or removed.", ".login")
