"""The dashboard never shows an old or empty state as the present one."""

import nodes
from dashboard_case import KEYS, OVERFLOW, DashboardCase
from dashboard_page import patiently

CLIPPED_BUTTONS = """
const isClipped = button => button.getBoundingClientRect().right > button.closest(".card").getBoundingClientRect().right;
arguments[0]([...document.querySelectorAll("td button")].map(isClipped));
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
