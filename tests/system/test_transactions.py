"""Transactions through HTTP and the CLI, on real nodes."""

import json

from chart_machines import key_of_each
from nodes import eventually
from system_test import SystemTest

APART = {"s1": ["a"], "s2": ["b"], "s3": ["c"]}


def get(key):
    return {"op": "get", "key": key}


def put(key, value, **fields):
    return {"op": "put", "key": key, "value": value, **fields}


def add(key, by, **fields):
    return {"op": "increment", "key": key, "by": by, **fields}


def check(key, **fields):
    return {"op": "check", "key": key, **fields}


def body_of(operations, atomic=True):
    return json.dumps({"atomic": atomic, "operations": operations})


class TransactionTest(SystemTest):
    def start(self, shards=APART, keepers=("a",), **options):
        self.nodes = self.cluster(shards, keepers, **options)
        self.nodes.wait_healthy()

    def keys(self, stem):
        """A key of each shard, in the order of the shards."""
        return key_of_each(self.nodes.http("a", "GET", "/v1/topology").json()["shards"], stem)

    def send(self, *operations, node="a", atomic=True, once=None, headers=None, credentials=None):
        headers = {**({"Idempotency-Key": once} if once else {}), **(headers or {})}
        return self.nodes.http(node, "POST", "/v1/batch", body_of(operations, atomic).encode(), headers, credentials)

    def expect(self, status, *operations, **options):
        """Returns the results."""
        reply = self.send(*operations, **options)
        self.assertEqual(reply.status, status, reply.body[:2000])
        return reply.json().get("results")

    def values(self, *keys):
        """By single reads, which do not depend on transactions."""
        replies = [self.nodes.http("a", "GET", f"/v1/kv/{key}") for key in keys]
        self.assertLessEqual({reply.status for reply in replies}, {200, 404}, replies)
        return [reply.body.decode() if reply.status == 200 else None for reply in replies]


class Api(TransactionTest):
    def test_batches_across_shards(self):
        """The rules share a cluster, because its start takes longer than all of them."""
        self.start()
        for name in dir(self):
            if name.startswith("rule_"):
                with self.subTest(name):
                    getattr(self, name)(*self.keys(f"{name}/"))

    def rule_a_touch_counts_as_a_write_of_its_value(self, *keys):
        for key in keys:
            self.nodes.http("a", "PUT", f"/v1/kv/{key}", bytes(2 << 20))
        results = self.expect(413, *({"op": "touch", "key": key, "ttl": "1h"} for key in keys))
        self.assertIn("a touch writes its key's whole value", str(results))

    def rule_all_operations_happen_and_see_the_earlier_ones(self, x, y, z):
        for node, value in zip("abc", "123"):
            results = self.expect(200, put(y, value), add(y, 10), get(y), put(x, value), get(z), node=node)
            self.assertEqual([result.get("value") for result in results], [None, f"1{value}", f"1{value}", None, None])
            self.assertEqual(results[4]["status"], 404)
            self.assertEqual(self.values(x, y), [value, f"1{value}"])
            for key, result in (y, results[1]), (x, results[3]):
                self.assertEqual(self.nodes.http("a", "GET", f"/v1/kv/{key}").headers["ETag"], result["etag"])

    def rule_a_failed_operation_is_named_and_nothing_is_written(self, x, y, z):
        tag = self.expect(200, put(z, "open"))[0]["etag"]
        for status, failing in ((412, check(z, if_value="closed")), (412, check(z, if_none_match="*")),
                                (412, check(z, if_match='"1-999999"')), (412, check(z + "-", if_value="")),
                                (412, put(z, "v", if_value_b64="/w==")), (412, add(z + "-", -1, min=0)),
                                (412, add(z + "-", 2, max=1)), (409, add(z, 1))):
            results = self.expect(status, put(x, "1"), failing, put(y, "1"))
            self.assertEqual([results[0]["error"]["code"], results[1]["status"], results[2]["error"]["code"]],
                             ["aborted", status, "aborted"])
        self.assertEqual(self.values(x, y, z, z + "-"), [None, None, "open", None])
        self.expect(200, put(x, "1"), check(z, if_value_b64="b3Blbg=="), check(z, if_match=tag), add(y, 1, min=1, max=1))
        self.assertEqual(self.nodes.http("a", "GET", f"/v1/kv/{z}").headers["ETag"], tag)

    def rule_checks_and_values_work_in_an_ordinary_batch(self, x, y, z):
        results = self.expect(200, put(x, "1"), put(x, "2", if_value="1"), {"op": "delete", "key": x, "if_value": "1"},
                              add(z, 5, max=4), atomic=False)
        results += self.expect(200, check(x, if_value="2"), check(y, if_match="*"), atomic=False)
        self.assertEqual([result["status"] for result in results], [201, 200, 412, 412, 200, 412])

    def rule_a_repeat_gets_the_first_outcome(self, x, y, z):
        transfer = [check(z, if_none_match="*"), add(x, -10), add(y, 10)]
        first = self.expect(200, *transfer, once="pay")
        self.expect(200, put(z, "now it exists"))
        for node in "bc":
            self.assertEqual(self.expect(200, *transfer, once="pay", node=node), first)
        self.expect(422, transfer[0], add(x, -10, min=-99), add(y, 10), once="pay")
        self.expect(412, *transfer, once="refused")
        self.expect(200, {"op": "delete", "key": z})
        self.expect(412, *transfer, once="refused")
        self.expect(400, add(x, 1), get(y), once="with a get")
        self.assertEqual(self.values(x, y), ["-10", "10"])

    def rule_the_etag_of_a_prefix_changes_with_any_of_its_keys(self, x, y, z):
        prefix = x.rpartition("/")[0] + "/"
        read = {"op": "get", "prefix": prefix}
        self.assertEqual(self.expect(200, read)[0]["items"], [])
        for change in put(x, "1"), put(z, "2", ttl="1h", content_type="a/b"), put(y, "3"), put(y, "3"), {"op": "delete", "key": x}:
            unchanged = {"op": "check", "prefix": prefix, "if_match": self.expect(200, read, node="b")[0]["etag"]}
            self.expect(200, unchanged, change)
            self.assertEqual(self.expect(412, unchanged, put("phantom", "seen"))[0]["status"], 412)
        self.assertEqual(self.values("phantom"), [None])
        items, scanned = self.expect(200, read)[0]["items"], self.nodes.http("a", "GET", f"/v1/kv?prefix={prefix}").json()["items"]
        self.assertEqual({item["key"]: (item["value"], item.get("content_type"), "ttl_ms" in item) for item in items},
                         {y: ("3", None, False), z: ("2", "a/b", True)})
        self.assertEqual([(item["key"], item["etag"]) for item in items], [(item["key"], item["etag"]) for item in scanned])

    def rule_too_much_is_413(self, x, y, z):
        large = "v" * (3 << 20)
        self.expect(413, put(x, large), put(y, large))
        self.expect(200, put(x, large), put(y, large), atomic=False)
        self.expect(413, get(x), get(y), put(z, "1"))
        read = {"op": "get", "prefix": "many/"}
        self.expect(200, *(put(f"many/{number}", "") for number in range(1000)))
        self.assertEqual(len(self.expect(200, read)[0]["items"]), 1000)
        self.expect(200, put("many/more", ""))
        self.expect(413, read, put(z, "1"))
        self.assertEqual(self.values(z), [None])

    def rule_bad_input_names_its_cause(self, x, y, _):
        read = {"op": "get", "prefix": "p"}
        for cause, atomic, operation in (
                ("condition", True, check(x)), ("only one", True, check(x, if_value="1", if_match="*")),
                ("'if_value'", True, check(x, if_value=1)), ("'if_value_b64'", True, check(x, if_value_b64="?")),
                ("'if_value'", True, {**get(x), "if_value": "1"}), ("'min'", True, add(x, 1, min="0")),
                ("'max'", True, add(x, 1, max=1 << 63)), ("min", True, add(x, 1, min=2, max=1)),
                ("'min'", True, put(x, "1", min=0)), ("TTL", True, add(x, 1, ttl="soon")), ("atomic", False, read),
                ("'key' and 'prefix'", True, {**read, "key": x}), ("'prefix'", True, {"op": "delete", "prefix": "p"}),
                ("'if_match'", True, {"op": "check", "prefix": "p"}),
                ("'if_match'", True, {"op": "check", "prefix": "p", "if_match": "*"})):
            reply = self.send(operation, put(y, "1"), atomic=atomic)
            self.assertEqual(reply.status, 400, operation)
            self.assertIn(cause, reply.body.decode(), operation)
        reply = self.send(put(y, "1"), read)
        self.assertEqual((reply.status, b"prefix" in reply.body), (400, True), reply.body)
        self.assertEqual(self.values(x, y), [None, None])

    def rule_a_missing_key_does_not_fail_a_touch(self, x, y, _):
        results = self.expect(200, put(x, "1"), {"op": "touch", "key": y, "ttl": "1h"})
        self.assertEqual(([one["status"] for one in results], self.values(x, y)), ([201, 404], ["1", None]))

    def rule_an_error_of_the_whole_batch_is_in_every_result(self, x, y, _):
        self.expect(200, put(x, "1"), put(y, "1"), once=x)
        results = self.expect(422, put(x, "2"), put(y, "2"), once=x)
        self.assertEqual([one["error"]["code"] for one in results], ["reused", "reused"])

    def rule_a_check_beside_a_write_needs_an_atomic_batch(self, x, y, _):
        fence = check(x, if_match="*")
        for write in put(y, "1"), add(y, 1), {"op": "add_job", "queue": "fenced", "value": "1"}:
            reply = self.send(fence, write, atomic=False)
            self.assertEqual((reply.status, b"set 'atomic' to true" in reply.body), (400, True), reply.body)
        run = self.nodes.cli("batch", text=body_of([put(y, "1"), fence], atomic=False))
        self.assertEqual((run.returncode, "set 'atomic' to true" in run.stderr), (2, True), run.stderr)
        self.assertEqual([one["status"] for one in self.expect(200, fence, get(y), atomic=False)], [412, 404])

    def rule_a_repeated_field_is_refused(self, x, y, _):
        guard, write = json.dumps(check(x, if_match="*")), json.dumps(put(y, "1"))
        for name, body in (("operations", f'{{"operations": [{guard}], "atomic": true, "operations": [{write}]}}'),
                           ("atomic", f'{{"atomic": true, "operations": [{guard}, {write}], "\\u0061tomic" : false}}'),
                           ("key", f'{{"operations": [{guard}, {{"key": "\\\\", {write[1:]}]}}')):
            reply, run = self.nodes.http("a", "POST", "/v1/batch", body.encode()), self.nodes.cli("batch", text=body)
            self.assertEqual((reply.status, run.returncode), (400, 2), body)
            for error in reply.body.decode(), run.stderr:
                self.assertIn(f"the field '{name}' is given twice", error)
        self.assertEqual(self.values(y), [None])
        self.assertIn(self.nodes.http("a", "POST", "/v1/batch", body_of([get(y)]).encode() + b"\0}}:").status, (200, 400))
        lookalikes = ["key", '", "key": "}', '\\"{"op":1,"op":2}\\', ""]
        self.expect(200, *(put(f"{y}/{number}", value) for number, value in enumerate(lookalikes)))

    def rule_an_increment_has_bounds_and_a_ttl_only_when_it_is_new(self, x, y, _):
        for query, status in (("by=3&max=2", 412), ("by=2&max=2&ttl=1h", 200), ("by=-3&min=0", 412), ("by=-1&min=1&ttl=9d", 200),
                              ("min=a", 400), ("max=", 400), ("min=2&max=1", 400)):
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/kv/{y}/incr?{query}&forward=true").status, status, query)
        for key, tags in (x, {"If-None-Match": '"1-1", "1-2"'}), (y, {"If-None-Match": '"0-1"'}), (y, {"If-None-Match": '"999-1"'}):
            reply = self.nodes.http("a", "POST", f"/v1/kv/{key}/incr?max=0&forward=true", headers=tags)
            self.assertEqual((reply.status, b"max" in reply.body), (412, True), reply.body)
        new, old = self.expect(200, add(x, 1, ttl="1h"), add(y, 1, ttl="9d"), get(x), get(y))[2:]
        self.assertEqual([(one["value"], 0 < one["ttl_ms"] <= 3_600_000) for one in (new, old)], [("1", True), ("2", True)])

    def rule_ttls_and_content_types_reach_every_shard(self, x, y, z):
        self.expect(200, put(x, "1", content_type="a/x"), put(y, "2", content_type="a/y", ttl="1h"), put(z, "3", ttl="50ms"))
        self.expect(200, put(x, "4"), {"op": "touch", "key": y, "ttl": "9d"})
        eventually(lambda: self.values(z) == [None], "the key expires")
        first, second, _ = self.expect(200, get(x), get(y), check(z, if_none_match="*"))
        self.assertEqual((first.get("content_type"), second["content_type"], second["ttl_ms"] > 3_600_000), (None, "a/y", True))

    def rule_watches_and_scans_show_committed_writes_only(self, x, y, z):
        events = self.watch(self.nodes)
        self.assertEqual(next(events)["event"], "open")
        self.expect(412, put(x, "no"), put(y, "no"), check(z, if_match="*"))
        results = self.expect(200, put(x, "yes"), put(y, "yes"), put(z, "yes"))
        written = [{"key": key, "value": "yes", "etag": result["etag"]} for key, result in zip((x, y, z), results)]
        self.assertCountEqual([json.loads(next(events)["data"]) for _ in written], written)
        self.assertCountEqual(self.nodes.http("a", "GET", f"/v1/kv?start={x.rpartition('/')[0]}").json()["items"], written)

    def rule_the_cli_takes_the_same_operations(self, x, y, _):
        self.assertEqual(self.succeeds(self.nodes.cli("incr", x, "5", "--max", "5", "--ttl", "1h")), "5\n")
        self.assertRegex(self.succeeds(self.nodes.cli("ttl", x)), r"^\d+ms")
        for options, code in (["--max=5"], 1), (["--min=7"], 1), (["--min=2", "--max=1"], 2), (["--min=few"], 2):
            self.assertEqual(self.nodes.cli("incr", x, *options).returncode, code, options)
        batch = body_of([{"op": "get", "prefix": x}, check(x, if_value="5"), add(x, -5, min=0), add(y, 5)])
        self.assertEqual(json.loads(self.succeeds(self.nodes.cli("batch", text=batch)))["results"][0]["items"][0]["value"], "5")
        self.assertEqual(self.nodes.cli("batch", text=batch).returncode, 1)
        self.assertEqual(self.values(x, y), ["0", "5"])

    def rule_status_and_metrics_count_commits(self, x, y, _):
        def counts():
            shards = json.loads(self.succeeds(self.nodes.cli("status", "--json")))["shards"]
            return (self.nodes.metric("b", "distrikv_transaction_commits_total"), shards[1]["transactions"]["commits"],
                    self.nodes.http("b", "GET", "/v1/status").json()["members"][0]["transactions"]["commits"])
        before = counts()
        self.expect(200, put(y, "the home"), put(x, "1"))
        self.assertEqual(counts(), tuple(count + 1 for count in before))
        self.assertRegex(self.succeeds(self.nodes.cli("status")), r"Transactions across shards: \d+ committed, \d+ restarted")


class Grants(TransactionTest):
    def test_each_operation_needs_its_grant(self):
        self.start({"s1": ["a"], "s2": ["b"]}, secure=True)
        login = self.nodes.folder / "app.json"
        self.succeeds(self.nodes.cli("user", "add", "app", "--write=own/", "--read=shared/", f"--out={login}"))
        (x, y), (_, shared), (_, secret) = map(self.keys, ("own/", "shared/", "secret/"))
        self.expect(200, put(shared, "1"), put(secret, "1"))
        allowed = [{"op": "get", "prefix": "shared/"}, check(shared, if_value="1"), add(x, 1), add(y, 1)]
        self.expect(200, *allowed, credentials=login)
        self.succeeds(self.nodes.cli("batch", text=body_of(allowed), credentials=login))
        for forbidden in (put(shared, "2"), check(secret, if_value="1"), {"op": "get", "prefix": "shared"}, {"op": "get", "prefix": ""},
                          {"op": "check", "prefix": "secret/", "if_match": '"0-0"'}):
            self.expect(403, forbidden, add(x, 1), credentials=login)
            refused = self.nodes.cli("batch", text=body_of([forbidden, add(x, 1)]), credentials=login)
            self.assertEqual((refused.returncode, "grant" in refused.stdout + refused.stderr), (2, True), refused)
        self.assertEqual(self.values(x, y, shared), ["2", "2", "1"])


class Transport(TransactionTest):
    def test_large_parts_reach_shards_on_the_same_and_on_another_node(self):
        self.start({"s1": ["a"], "s2": ["a"], "s3": ["b"]})
        home, near, far = self.keys("large")
        large = "v" * ((4 << 20) - 1024)
        for key in (near, far):
            self.expect(200, put(home, "1"), put(key, large), once=key)
            self.assertEqual(self.expect(200, get(home), get(key))[1]["value"], large)
        written = self.expect(200, *(add(f"many/{number}", 1) for number in range(4096)), once="many")
        read = self.expect(200, *(get(f"many/{number}") for number in range(4096)))
        self.assertEqual([result["etag"] for result in read], [result["etag"] for result in written])
