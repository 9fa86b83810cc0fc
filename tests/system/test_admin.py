"""The command line and HTTP give the same warnings for the same change."""

import dataclasses
import json
import unittest

from nodes import eventually
from system_test import SystemTest


@dataclasses.dataclass
class Change:
    command: str
    request: str
    codes: list[str]
    before: tuple[str, ...] = ()  # commands that prepare it
    after: tuple[str, ...] = ()  # commands that undo it


def of_user(rights, command, request, *codes):
    return Change(f"user {command}", request, list(codes), (f"user add ada {rights}",), ("user remove ada",))


def of_quota(prefix, options, query, *codes, before=(), after=()):
    return Change(f"quota set {prefix} {options}", f"PUT /v1/quotas/{prefix}?{query}", list(codes), before,
                  (f"quota remove {prefix}", *after))


USERS = [
    of_user("--read a/", "grant ada --write b/", "POST /v1/users/ada/grant?write=b/"),
    of_user("--role admin", "grant ada --role monitor", "POST /v1/users/ada/grant?role=monitor", "still_admin"),
    of_user("--write a/", "grant ada --read a/b/", "POST /v1/users/ada/grant?read=a/b/", "read_grant_is_writable"),
    of_user("--read a/", "revoke ada --prefix b/ --role admin --if-exists",
            "POST /v1/users/ada/revoke?prefix=b/&role=admin&if-exists=true", "no_such_grant", "no_such_role"),
    of_user("--role monitor", "revoke ada --all-prefixes", "POST /v1/users/ada/revoke?all-prefixes=true"),
    Change("user remove ada", "DELETE /v1/users/ada", [], ("user add ada",)),
]
QUOTAS = [
    of_quota("app/", "1G", "size=1G"),
    of_quota("app", "1G --evict", "size=1G&evict=true", "keys_disposable", "prefix_covers_more"),
    of_quota("app/*", "1G", "size=1G", "prefix_mistake"),
    of_quota("app/", "1G", "size=1G", "eviction_off", before=("quota set app/ 1G --evict",)),
    of_quota("full/", "1B", "size=1B", "quota_full", before=("set full/key value",)),
    of_quota("app/a/", "2G", "size=2G", "outer_quota_smaller", "outer_quota_evicts", before=("quota set app/ 1G --evict",),
             after=("quota remove app/",)),
    Change("quota remove app/", "DELETE /v1/quotas/app/", [], ("quota set app/ 1G",)),
]
LAYOUT = [
    Change("heal after 30m", "PUT /v1/heal?after=30m", []),
    Change("node remove typo --if-exists", "DELETE /v1/nodes/typo", ["nothing_removed"]),
    Change("shard remove typo --if-exists", "DELETE /v1/shards/typo", ["nothing_removed"]),
    Change("node move c --host 127.0.0.9 --dry-run", "PUT /v1/nodes/c?move=true&host=127.0.0.9&dry-run=true", ["node_still_running"]),
    Change("shard add cache c --volatile --dry-run", "PUT /v1/shards/cache?nodes=c&store=memory&dry-run=true", ["shard_gets_no_slots"]),
    Change("shard remove-copy s1 b --dry-run", "DELETE /v1/copies/s1/b?dry-run=true", ["last_replica"]),
]


class SameWarnings(SystemTest):
    def setUp(self):
        self.nodes = self.cluster({"s1": ["a", "b"]}, secure=True)
        self.nodes.wait_for_successors("a", "b", "c")

    def run_commands(self, commands):
        for command in commands:
            self.succeeds(self.nodes.cli(*command.split(), "--timeout=60"))

    def refusal(self, command: str) -> str:
        done = self.nodes.cli(*command.split(), "--timeout=60")
        self.assertEqual(done.returncode, 2, done.stdout + done.stderr)
        return str(done.stderr)

    def through_cli(self, change):
        done = self.nodes.cli(*change.command.split(), "--json", "--timeout=60")
        warnings = [(one["code"], one["message"]) for one in json.loads(self.succeeds(done)).get("warnings", [])]
        for code, message in warnings:
            if code != "nothing_removed":  # that one is the result
                self.assertIn(f"warning: {message}", done.stderr)
        return warnings

    def through_http(self, change):
        [answer] = eventually(lambda: [one for one in [self.nodes.http("a", *change.request.split())] if one.status < 500],
                              f"{change.request} is complete")
        self.assertEqual(answer.status, 200, answer.body)
        codes = [code for code in answer.headers.get("X-Warnings", "").split(", ") if code]
        return list(zip(codes, (line.removeprefix("warning: ") for line in answer.body.decode().splitlines()[1:]), strict=True))

    def compare(self, changes):
        for change in changes:
            with self.subTest(change.command):
                warnings = []
                for send in self.through_cli, self.through_http:
                    self.run_commands(change.before)
                    warnings.append(send(change))
                    self.run_commands(change.after)
                self.assertEqual(warnings[0], warnings[1])
                self.assertEqual([code for code, _ in warnings[0]], change.codes)

    def test_users(self):
        self.compare(USERS)
        self.nodes.kill("c")
        eventually(lambda: not self.nodes.http("a", "GET", "/v1/cluster").json()["nodes"][2]["reachable"], "a misses c")
        self.compare([Change("user grant admin --role admin", "POST /v1/users/admin/grant?role=admin", ["unconfirmed"])])

    def test_a_misspelled_revocation_fails_after_it_has_revoked_the_rest(self):
        self.run_commands(["user add ada --read a/ --read b/ --read cart/"])
        done = self.nodes.cli("user", "revoke", "ada", "--prefix=a/", "--prefix=crat/", "--timeout=60")
        self.assertEqual(done.returncode, 2)
        self.assertRegex(done.stderr, 'no grant that starts with "crat/".*--if-exists')
        answer = self.nodes.http("a", "POST", "/v1/users/ada/revoke?prefix=b/&prefix=crat/")
        self.assertEqual(answer.status, 404, answer.body)
        self.assertEqual([grant["prefix"] for grant in self.nodes.http("a", "GET", "/v1/users/ada").json()["grants"]], ["cart/"])
        self.run_commands(["user revoke ada --prefix=cart/"] * 2)

    def test_a_grant_only_adds_rights_and_a_revocation_of_writes_leaves_reads(self) -> None:
        def grants() -> dict[str, str]:
            return {grant["prefix"]: grant["access"] for grant in json.loads(self.succeeds(self.nodes.cli("user", "list", "--json")))["users"][0]["grants"]}

        for send in self.through_cli, self.through_http:
            with self.subTest(send.__name__):
                self.run_commands(["user add ada --read-all --write shop/ --write shop/own/ --write tax/"])
                [(code, _)] = send(Change("user grant ada --read shop/", "POST /v1/users/ada/grant?read=shop/", []))
                self.assertEqual((code, grants()["shop/"]), ("read_grant_is_writable", "write"))
                for _ in range(2):
                    self.assertEqual(send(Change("user revoke ada --write shop/", "POST /v1/users/ada/revoke?write=shop/", [])), [])
                    self.assertEqual(grants(), {"": "read", "shop/": "read", "shop/own/": "read", "tax/": "write"})
                self.assertIn("shorter prefix", self.refusal("user revoke ada --write tax/rates/"))
                self.assertIn('"txa/"', self.refusal("user revoke ada --write txa/"))
                send(Change("user revoke ada --write-all", "POST /v1/users/ada/revoke?write-all=true", []))
                self.assertEqual(list(grants().values()), ["read"] * 4)
                self.run_commands(["user remove ada"])

    def test_the_cli_fails_on_a_name_that_does_not_exist(self) -> None:
        for command in ("node remove typo", "node drain typo", "node undrain typo", "node zone typo z", "node move typo --host 127.0.0.9",
                        "node keepers a b typo", "shard remove typo", "shard weigh typo 2", "shard add-copy typo a", "shard add-copy s1 typo",
                        "shard remove-copy typo b", "shard remove-copy s1 typo", "failover typo", "failover s1 --to typo", "verify typo",
                        "verify s1 --repair typo", "compact --shard typo", "compact --on typo", "quota remove typo", "user remove typo",
                        "lease list --owner typo"):
            with self.subTest(command):
                self.assertIn("typo", self.refusal(command))
        self.run_commands(["lease list --owner admin", "user add ada", "lease list --owner ada", "lease list --owner (removed)"])

    def test_quotas(self):
        self.compare(QUOTAS)

    def test_layout(self):
        self.compare(LAYOUT)


if __name__ == "__main__":
    unittest.main()
