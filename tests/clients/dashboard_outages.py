"""The dashboard never shows an old or empty state as the present one, and a sign-out needs no node."""

import nodes
from dashboard_case import KEYS, OVERFLOW, DashboardCase
from dashboard_page import ENTER, patiently

CLIPPED_BUTTONS = """
const isClipped = button => button.getBoundingClientRect().right > button.closest(".card").getBoundingClientRect().right;
arguments[0]([...document.querySelectorAll("td button")].map(isClipped));
"""
REMAINS = """
const fields = [...document.querySelectorAll("input, textarea")].map(field => field.value);
arguments[0]({
  page: [document.documentElement.outerHTML, location.href, ...fields].join(),
  stored: [...Object.values(localStorage), ...Object.values(sessionStorage), document.cookie, history.state].join(""),
});
"""
STATUSES = """
const statuses = window.statuses = [], plainFetch = fetch;
window.fetch = async (url, options) => {
  const response = await plainFetch(url, options);
  statuses.push([url.pathname.split("/").at(-1), response.status]);
  return response;
};
arguments[0]();
"""


class DashboardOutages(DashboardCase):
    def two_shards(self, route: str) -> nodes.Cluster:
        """Node a serves the page. The key `b` is on s1 at a, and `c` on s2 at b."""
        cluster = self.own_cluster({"s1": ["a"], "s2": ["b"]}, "a")
        cluster.start("a", "b")
        cluster.wait_ready("a", "b")
        for key in "bc":
            nodes.eventually(lambda: cluster.http("a", "PUT", f"/v1/kv/{key}", b"old").status in (200, 201), "it is stored")
        self.page.open(f"http://{cluster.hosts['a']}:8080/ui/#/{route}")
        return cluster

    def two_secure_nodes(self) -> nodes.Cluster:
        """Node b serves the key `secret-key`, also while a is frozen."""
        cluster = self.own_cluster({"s1": ["b"], "s2": ["b", "a"]}, "b", secure=True)
        cluster.start("a", "b")
        cluster.wait_healthy()
        nodes.eventually(lambda: cluster.http("b", "PUT", "/v1/kv/secret-key", b"secret value").status in (200, 201), "it is stored")
        return cluster

    def sign_in_as_admin(self, cluster: nodes.Cluster) -> None:
        self.page.fill("token", (cluster.credentials_folder / "admin.token").read_text(encoding="utf-8").strip() + ENTER)
        self.page.see("admin", "#account")

    def open_the_secret(self, cluster: nodes.Cluster) -> None:
        self.page.open(f"https://{cluster.hosts['a']}:8080/ui/#/keys?key=secret-key")
        self.sign_in_as_admin(cluster)
        self.page.see_exactly(["secret value"], "textarea")

    def assert_signed_out(self) -> None:
        self.page.see_exactly(["Sign in"], "h1")
        remains = self.page.run(REMAINS)
        self.assertNotRegex(remains["page"], r"secret|>admin<|does not answer|<dialog|<canvas")
        self.assertEqual(remains["stored"], "")

    def test_a_sign_out_needs_no_node_and_asks_about_an_edit(self) -> None:
        cluster = self.two_secure_nodes()
        self.open_the_secret(cluster)
        self.page.press("Watch live")
        self.page.see("Watching", ".live")
        self.page.fill("value", "secret edit")
        cluster.freeze("a")
        self.page.press("Save")
        self.page.see("Node a does not answer", "#connection")
        self.page.press("Sign out")
        self.page.press("Cancel", within="//dialog")
        self.page.see_exactly(["secret edit"], "textarea")
        self.page.press("Sign out")
        self.page.confirm("Discard")
        self.assert_signed_out()
        cluster.thaw("a")
        self.page.fill("token", "wrong" + ENTER)
        self.page.see("The token is wrong")
        self.assert_signed_out()
        self.sign_in_as_admin(cluster)
        self.page.see("Throughput")

    def test_opening_another_node_signs_out_of_the_frozen_one(self) -> None:
        cluster = self.two_secure_nodes()
        self.open_the_secret(cluster)
        cluster.freeze("a")
        self.page.press("b", within="//*[@id='connection']")
        patiently(lambda: self.assertEqual(self.page.run("arguments[0](location.hostname);"), cluster.hosts["b"]))
        self.sign_in_as_admin(cluster)
        self.page.see_exactly(["secret value"], "textarea")
        self.sign_out()
        self.page.back()
        self.assertEqual(self.page.run("arguments[0](location.hostname);"), cluster.hosts["a"])
        self.assert_signed_out()

    def test_a_sign_out_reaches_other_tabs_also_one_that_shows_another_site(self) -> None:
        cluster = self.two_secure_nodes()
        for is_away in False, True:
            self.page.open("about:blank")
            self.open_the_secret(cluster)
            if is_away:
                self.visit("cluster")
            else:
                self.page.press("Delete")
            with self.page.new_tab():
                self.open_the_secret(cluster)
                cluster.freeze("a")
                self.sign_out()
            if is_away:
                self.page.back()
            self.assert_signed_out()
            cluster.thaw("a")

    def test_a_queue_on_a_frozen_shard_is_explained_in_its_own_words(self) -> None:
        cluster = self.own_cluster({"s1": ["a"], "s2": ["b"]}, "a")
        cluster.start("a", "b")
        cluster.wait_ready("a", "b")
        nodes.eventually(lambda: cluster.http("a", "POST", "/v1/queues/c", b"job").status == 201, "a job is added on s2")
        self.page.open(f"http://{cluster.hosts['a']}:8080/ui/#/queues?queue=c")
        self.page.press("Pause")
        cluster.freeze("b")
        self.page.press("Pause", within="//dialog")
        self.page.see("did not answer in time. The queue may or may not be paused. It is safe to try again.", "dialog")
        self.page.press("Close", within="//dialog")
        cluster.kill("b")
        self.page.press("Queues", within="//h1")
        self.page.see("s2 on node b does not answer", ".banner.warning")

    def test_an_open_key_causes_no_failed_requests(self) -> None:
        self.addCleanup(self.page.tell, "refresh", {})
        self.edit(b"quiet", b"v")
        for most_failures in 0, 1:  # one read finds that the key is gone
            self.page.run(STATUSES)
            nodes.eventually(lambda: sum(path == "kv" for path, _ in self.page.run("arguments[0](statuses);")) >= 3, "it refreshes thrice")
            self.assertLessEqual(sum(status >= 400 for _, status in self.page.run("arguments[0](statuses);")), most_failures)
            self.ask("DELETE", b"quiet")
        self.ask("PUT", b"quiet", b"again")
        self.page.see_exactly(["again"], "textarea")

    def test_a_dead_shard_is_named_and_is_no_empty_list(self) -> None:
        cluster = self.two_shards("keys?key=c")
        self.page.replace("old", "new")
        cluster.kill("b")
        self.page.see("What you see is out of date", ".editor")
        self.page.press("Save")
        self.page.see(f"Shard s2 is unavailable: no connection to node b at {cluster.rpc('b')}. Nothing was changed.", ".editor")
        self.page.press("New key")
        self.page.confirm("Discard")
        self.page.see_exactly(["New key"], ".editor h2")
        self.assertEqual(self.page.texts(".entries"), [f"No connection to node b at {cluster.rpc('b')}. Retry"])
        cluster.start("b")
        self.page.see_exactly(["b", "c"], KEYS)

    def test_a_frozen_or_dead_node_is_named_and_ends_a_save(self) -> None:
        cluster = self.two_shards("keys?key=b")
        self.page.replace("old", "new")
        cluster.freeze("a")
        self.page.press("Save")
        self.page.see_exactly(["Saving…"], ".editor .primary")
        self.page.see("Node a does not answer. What you see may be out of date", "#connection")
        self.page.see("Node a does not answer. The change may or may not have been made", ".editor")
        self.assertEqual(self.page.texts("textarea"), ["new"])
        cluster.thaw("a")
        self.page.see_exactly([""], "#connection")
        self.page.press("Cluster")
        self.page.confirm("Discard")
        self.page.see("Healthy", "#health")
        cluster.kill("a")
        self.page.see_exactly([], "#health")
        self.page.press("b", within="//*[@id='connection']")
        self.page.see("Seen from b")

    def test_the_open_key_and_the_list_follow_the_store(self) -> None:
        self.edit(b"brief", b"old", "ttl=90s")
        self.page.see("in 8", ".facts")
        shown = self.page.texts(".facts")
        patiently(lambda: self.assertNotEqual(self.page.texts(".facts"), shown))
        self.ask("PUT", b"brief", b"new")
        self.page.see_exactly(["new"], "textarea")
        self.page.see("brief", KEYS)
        self.ask("PUT", b"brief", b"last", "ttl=100ms")
        self.page.see("This key does not exist", ".editor")
        self.page.see_exactly([""], "textarea")
        patiently(lambda: self.assertNotIn("brief", self.page.texts(KEYS)))

    def test_a_change_elsewhere_is_announced_but_replaces_no_edit(self) -> None:
        self.edit(b"shared", b"old")
        self.page.fill("value", "mine")
        self.ask("PUT", b"shared", b"theirs")
        self.page.see("This key has changed since you opened it", ".editor")
        self.assertEqual(self.page.texts("textarea"), ["mine"])
        self.page.press("Delete")
        self.ask("DELETE", b"shared")
        self.page.confirm("Delete")
        self.page.see("Already deleted: shared", "#toasts")

    def test_a_quota_below_its_keys_is_full(self) -> None:
        self.ask("PUT", b"over/1", b"x" * (2 << 20))
        nodes.eventually(lambda: self.cluster.cli("quota", "set", "over/", "1MiB").returncode == 0, "the quota is set")
        self.visit("cluster/quotas")
        self.page.see_exactly(["Full"], "[data-id='over/'] [data-label=State]")

    def test_new_grants_apply_and_the_end_of_a_token_is_explained(self) -> None:
        cluster = self.secure_node()
        cluster.http("a", "PUT", "/v1/kv/cart/1", b"tea")
        self.resize(320, 568)
        self.sign_in_as(cluster, "shop", "read=other/", "keys?prefix=cart/")
        self.page.see("You have no grant")
        cluster.http("a", "POST", "/v1/users/shop/grant?write=cart/")
        self.page.press("1")
        self.page.see("Save", ".editor")
        self.assertFalse(self.page.run(OVERFLOW)[0])
        self.sign_out()
        self.sign_in_as(cluster, "guest", "read=cart/&expires=5s", "keys")
        self.page.see("The token of user guest expired at", ".login")

    def test_the_keys_fit_a_small_phone(self) -> None:
        self.resize(320, 568)
        key = "phone/" + "long" * 30
        self.edit(key.encode(), b"v", "ttl=1h")
        self.assertFalse(self.page.run(OVERFLOW)[0])
        self.visit("keys?prefix=phone/")
        self.page.see("long", KEYS)
        self.assertFalse(self.page.run(OVERFLOW)[0])

    def test_the_actions_stay_visible_in_an_outage(self) -> None:
        names = "frankfurt-1", "frankfurt-2", "frankfurt-3"
        cluster = self.own_cluster({"shard-1": list(names), "shard-2": list(reversed(names))}, names)
        cluster.start(*names)
        cluster.wait_ready(*names)
        cluster.kill(*names[1:])
        self.resize(1280, 720)
        self.page.open(f"http://{cluster.hosts[names[0]]}:8080/ui/#/cluster/shards")
        self.page.see("Unavailable", "[aria-label=Shards]")
        self.assertEqual(self.page.run(CLIPPED_BUTTONS), [False, False])
