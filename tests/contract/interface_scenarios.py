"""The interface that the libraries for Python, Go and TypeScript share: the hook, connecting, errors and JSON."""

import codecs
import json
import pathlib
import re
import secrets
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from application import Call
from call_record import CallRecord
from interface_test import GRANTS, PATIENT_MS, PYTHON, READ_CREDENTIALS, TYPESCRIPT, InterfaceTest, token_in
from nodes import eventually, freeze
from queue_fault_test import QUEUE, THREE_COPIES, WAITING_METRIC
from relay import Loss
from worker_process import program_of
from worker_test import LONG_MS

VALUE = "Zq7xVw3KpL9mTb2R"  # it must appear in no record or error
CALLERS = 20
IMPATIENT_MS = 500
EARLY_HINTS = b"HTTP/1.1 103 Early Hints\r\nLink: </style.css>; rel=preload\r\n\r\n"
JSON_VALUES = [None, False, 0, "", [], {}, -1.5, 2**53 - 1, 'é😀\u2028<&>"\\\n\0', {"cart": [{"tea": 2, "gift": None}], "ключ": True}]


def batch(*operations: tuple[str, ...]) -> str:
    """A key with a value is a put, and one without is an increment."""
    return json.dumps(operations)


def secrets_of(*receipts: str) -> list[str]:
    """A receipt includes its job's id, which is no secret."""
    return [part for receipt in receipts for part in re.split("[0-9a-f]{24}", receipt)]


class HookTest(InterfaceTest):
    def record_of(self, call: Call) -> CallRecord:
        """The call must have succeeded, with one record whose fields agree."""
        call.result()
        self.assertEqual(len(call.records), 1, call)
        [record] = call.records
        self.assertTrue(record.attempts >= 1 and record.duration_ms > 0 and not record.error, call)
        self.assertRegex(record.node, rf"^(https?://)?({self.any_host()}):(7001|8080)$")
        self.assertRegex(record.retry_cause, rf"^(https?://)?({self.any_host()}):(7001|8080): \S" if record.attempts > 1 else "^$", call)
        return record

    def any_host(self) -> str:
        return "|".join(map(re.escape, self.hosts()))


class Hook(HookTest):
    def check_operations(self, hook: str) -> None:
        self.use_shared_cluster()
        self.start_client(hook=hook)
        a, b, lock, queue = (self.prefix + name for name in ("a", "b", "lock", "mail"))
        table = [  # the call's verb, key and data; the record's operation and key
            ("put", a, VALUE, "put", a), ("get", a, "", "get", a), ("touch", a, "", "touch", a), ("wait", a, "", "wait", a),
            ("increment", b, "", "increment", b), ("get_many", f"{b} {a}", "", "batch", b),
            ("batch", "", batch((a, VALUE), (b,)), "batch", a), ("atomic_batch", "", batch((b,), (a, VALUE)), "atomic_batch", b),
            ("scan", self.prefix, "", "scan", self.prefix), ("count", self.prefix, "", "count", self.prefix),
            ("put_json", a, json.dumps(VALUE), "put", a), ("get_json", a, "", "get", a),
            ("delete", a, "", "delete", a), ("delete", a, "", "delete", a), ("get_json", a, "", "get", a),
            ("delete_all", self.prefix, "", "delete_all", self.prefix),
            ("lock", lock, "", "lock", lock), ("release", lock, "", "unlock", lock),
            ("lease", "", str(LONG_MS), "lease", ""), ("revoke", "", "", "lease", ""),
            ("queue_add", queue, VALUE, "queue_add", queue), ("queue_status", queue, "", "queue", queue),
            ("queue_take", queue, "", "queue_take", queue), ("queue_finish", queue, "", "queue_finish", queue),
            ("queue_add", queue, VALUE, "queue_add", queue), ("queue_take", queue, "", "queue_take", queue),
            ("queue_set_aside", queue, "", "queue", queue)]
        calls = []
        for verb, key, data, *expected in table:
            began = time.monotonic()
            calls.append(call := self.call(verb, key, data))
            with self.subTest(verb):
                record = self.record_of(call)
                self.assertEqual([record.operation, record.key], expected)
                self.assertLessEqual(record.duration_ms, (time.monotonic() - began) * 1000)
        self.assertIn(1, [record.attempts for call in calls for record in call.records])
        self.assertEqual(self.call("background").result(), "[]", "a part of a call was reported too")
        self.assert_hidden(calls, VALUE, token_in(self.credentials), *secrets_of(*(call.value for call in calls if call.verb == "queue_take")))

    def test_each_call_has_one_record_with_its_operation_and_key(self) -> None:
        self.check_operations("record")

    def test_the_tracing_channel_has_the_same_records(self) -> None:
        self.only(*TYPESCRIPT)
        self.check_operations("channel")

    def test_concurrent_calls_are_reported_in_their_own_contexts(self) -> None:
        self.use_shared_cluster()
        self.start_client(hook="record")
        for verb in "put", "get", "increment":  # the first wave also connects
            for call in self.call_all(Call(verb, f"{self.prefix}{number}") for number in range(CALLERS)):
                self.assertEqual((self.record_of(call).operation, call.records[0].key), (verb, call.key))
        for call in self.call_all(Call("queue_add", f"{self.prefix}mail") for _ in range(CALLERS)):  # they may share a batch
            self.assertEqual(self.record_of(call).operation, "queue_add")

    def test_pages_and_renewals_are_calls_but_a_watch_is_none(self) -> None:
        self.use_shared_cluster()
        self.start_client(hook="record")
        for part in range(3):
            self.put(*(f"{self.prefix}{part}/{number}" for number in range(700)))
        scan = self.call("scan", self.prefix)
        self.assertEqual((scan.result(), {(one.operation, one.key) for one in scan.records}), ("2100", {("scan", self.prefix)}))
        self.assertGreater(len(scan.records), 1)
        for verb in "count", "delete_all":
            self.assertEqual(self.record_of(self.call(verb, self.prefix)).operation, verb)
        self.put(self.prefix)
        watch = self.call("watch", self.prefix)
        self.assertEqual((watch.result(), watch.records, self.call("background").result()), ("1", [], "[]"))
        self.call("lease", data="2000").result()
        self.assertEqual(set(eventually(lambda: json.loads(self.call("background").result()), "a renewal is reported")), {"lease"})

    def test_a_transaction_shows_as_its_read_and_its_commit(self) -> None:
        self.use_shared_cluster()
        self.start_client(hook="record")
        self.put(key := f"{self.prefix}stock")
        call = self.call("transact", key)
        self.assertEqual((call.error, [(one.operation, one.key) for one in call.records]), (None, [("atomic_batch", key)] * 2))

    def test_a_record_has_the_callers_error_but_a_missing_key_is_none(self) -> None:
        self.use_shared_cluster()
        self.start_client(hook="record")
        self.store(text := f"{self.prefix}text", VALUE.encode())
        calls = [self.call("increment", text), self.call("get_json", text), self.call("put", "public/a", VALUE),
                 self.call("atomic_batch", data=batch((f"{self.prefix}a", VALUE), (text,)))]
        for call in calls:
            self.assertEqual([one.error for one in call.records], [self.failure(call).text], call)
        self.assert_hidden(calls, VALUE, token_in(self.credentials))
        for verb in "get", "touch":
            self.assertEqual([one.error for one in self.call(verb, f"{self.prefix}missing").records], [""], verb)

    def test_a_failing_hook_fails_no_call_and_leaves_a_trace(self) -> None:
        self.use_shared_cluster()
        for hook in ("throw", "reject") if self.language in TYPESCRIPT else ("throw",):
            self.log_file.truncate(0)
            self.start_client(hook=hook)
            self.call("put", key := self.prefix + hook, VALUE).result()
            eventually(lambda: "the hook is broken" in self.log(), "the hook's failure is logged")
            self.failure(self.call("increment", key), "notacounter")
            self.assertEqual(self.call("get", key).result(), VALUE)

    def test_a_hook_may_call_its_client(self) -> None:
        self.use_shared_cluster()
        self.start_client(hook="call", max_calls=1)
        keys = [f"{self.prefix}{number}" for number in range(CALLERS)]
        for call in self.call_all(Call("put", key) for key in keys):
            call.result()
        expected = {key + end: "1" for key in keys for end in ("", "/seen")}
        eventually(lambda: self.stored(self.prefix) == expected, "the hook has counted each put")


class Faults(HookTest):
    def test_increments_count_once_through_a_killed_primary_and_say_why_they_were_slow(self) -> None:
        self.start_nodes(THREE_COPIES)
        self.start_client(hook="record")
        keys = [f"count/{number}" for number in range(CALLERS)]

        def wave() -> list[CallRecord]:
            return [self.record_of(call) for call in self.call_all(Call("increment", key) for key in keys)]

        waves = [wave()]
        self.nodes.wait_for_successors(*self.nodes.hosts)
        with ThreadPoolExecutor() as pool:
            killing = pool.submit(self.nodes.kill_primary, "s1")
            while not killing.done():
                waves.append(wave())
        waves.append(wave())
        self.assertEqual([int(self.load(key).body) for key in keys], [len(waves)] * CALLERS, "each increment counts once")
        self.assertNotIn(self.address(self.nodes.hosts[killing.result()]), {record.node for record in waves[-1]})
        self.assertTrue(any(record.retry_cause for records in waves[1:] for record in records), waves[-1][0])

    def check_cause(self, after_freeze: Callable[[str], None]) -> None:
        """Reads that any node can serve meet a frozen replica."""
        self.start_nodes(THREE_COPIES)
        self.nodes.wait_for_successors(*self.nodes.hosts)
        victim = "b" if self.nodes.primary("s1") == "c" else "c"
        address = self.address(self.nodes.hosts[victim])

        def reads() -> Iterable[Call]:
            return (Call("get_replica", self.key) for _ in range(CALLERS))

        self.start_client(hook="record", timeout_ms=8000)
        eventually(lambda: address in {one.node for call in self.call_all(reads()) for one in call.records if not one.error}, "the replica serves a read")
        self.nodes.freeze(victim)
        calls = self.program.start_all(reads())
        self.call("ping")
        after_freeze(victim)
        records = list(map(self.record_of, calls))
        self.assertNotIn(address, {record.node for record in records})
        self.assertTrue(any(record.retry_cause.startswith(f"{address}: ") for record in records), records)

    def test_the_retry_cause_names_a_frozen_node(self) -> None:
        self.check_cause(lambda _: None)

    def test_the_retry_cause_names_a_killed_node(self) -> None:
        def kill(node: str) -> None:
            self.let_pass(0.3)  # a client that knows of the death makes no attempt there
            self.nodes.kill(node)

        self.check_cause(kill)

    def test_a_lost_reply_is_a_retry_whose_cause_holds_no_secret(self) -> None:
        self.start_node(relayed=True)
        self.start_client(hook="record")
        relay, losses = self.relays["a"], []
        self.add(VALUE)
        receipt = self.call("queue_take", QUEUE).result()
        relay.inspect = lambda message: losses.pop() if losses and re.search(rb"lost|mail|/v1/receipts/", message) else None
        calls = []
        for verb, key, loss in (("increment", "shop/lost/count", Loss.REPLY), ("put", "shop/lost/text", Loss.REPLY),
                                ("queue_finish", QUEUE, Loss.REQUEST), ("queue_add", QUEUE, Loss.REPLY)):
            self.call("queue_status", QUEUE).result()  # an HTTP library may silently repeat a request on a reused connection
            losses.append(loss)
            calls.append(self.call(verb, key, VALUE))
            self.assertGreater(self.record_of(calls[-1]).attempts, 1, calls[-1])
        self.assertEqual((self.stored("shop/lost/"), self.counts()), ({"shop/lost/count": "1", "shop/lost/text": VALUE}, {"ready": 1}))
        self.assert_hidden(calls, VALUE, *secrets_of(receipt))
        relay.reply_delay_s = lambda _: 0.2
        self.assertGreater(self.record_of(self.call("get", self.key)).duration_ms, 100, "the duration has another unit")

    def test_a_batch_is_not_resent_if_its_get_would_see_its_write(self) -> None:
        self.start_node(relayed=True)
        self.start_client()
        seen: list[bytes] = []

        def lose_the_first_reply(message: bytes) -> Loss | None:
            seen.extend([message] if b"shop/lost/" in message else [])
            return Loss.REPLY if seen == [message] else None

        self.relays["a"].inspect = lose_the_first_reply
        for read, sends in ("shop/lost/a", 1), ("shop/lost/other", 2):
            self.call("get", self.key).result()
            seen.clear()
            self.call("batch", data=batch((read, "?"), ("shop/lost/a", VALUE)))
            self.assertEqual(sum(VALUE.encode() in message for message in seen), sends, read)

    def test_the_error_of_a_finish_holds_no_receipt(self) -> None:
        self.start_node()
        self.start_client(hook="record", timeout_ms=4 * IMPATIENT_MS)
        self.add(VALUE)
        self.expect(204, self.use(first := self.call("queue_take", QUEUE).result(), "delay=0s"))
        self.expect(200, self.try_take())
        lost = self.call("queue_finish", QUEUE)
        self.add(VALUE)
        second = self.call("queue_take", QUEUE).result()
        self.nodes.kill("a")
        calls = [lost, self.call("queue_finish", QUEUE)]
        for call in calls:
            self.assertRegex(self.failure(call).text, f'^queue_finish "{QUEUE}": ')
        self.assert_hidden(calls, VALUE, *secrets_of(first, second))

    def test_interim_responses_are_skipped(self) -> None:
        self.start_node(relayed=True)
        self.relays["a"].interim_response = 2 * EARLY_HINTS
        self.start_client()
        self.add("job")
        for verb in "queue_take", "queue_finish", "queue_status":
            self.call(verb, QUEUE).result()
        self.assertEqual((self.counts(), self.claims()), ({}, 1))
        self.assertEqual([self.call(verb, self.key).result() for verb in ("get", "watch")], ["1", "1"])

    def test_a_transaction_with_a_pending_read_never_commits_in_part(self) -> None:
        self.start_node()
        self.start_client()
        verbs = "transact_carelessly", "transact_carelessly_and_pause"
        self.put(*(f"{verb}/stock" for verb in verbs))
        self.call("get", self.key).result()
        self.nodes.freeze("a")
        calls = self.program.start_all(Call(verb, f"{verb}/stock", data=f"{verb}/order") for verb in verbs)
        self.let_pass(0.7)
        self.nodes.thaw("a")
        for call in calls:
            with self.subTest(call.verb):
                expected = {call.key: "0", call.data: "1"} if call.succeeds() else {call.key: "1"}
                self.assertEqual(self.stored(f"{call.verb}/"), expected, call)


class Connecting(InterfaceTest):
    def setUp(self) -> None:
        super().setUp()
        self.nodes_variable = "DISTRIKV_NODES" if self.language in PYTHON else "DISTRIKV_URL"

    def assert_works(self) -> None:
        """On both ports, and on the stream if the library has one."""
        for verb in "put", "get", "queue_status":
            self.call(verb, f"{self.prefix}a").result()
        if self.language in ("go", "ts-node"):
            eventually(lambda: self.call("get", f"{self.prefix}a").used_stream(), "the client uses a stream")

    def save(self, content: bytes) -> pathlib.Path:
        file = self.nodes.folder / f"{secrets.token_hex(3)}.json"
        file.write_bytes(content)
        return file

    def changed_credentials(self, **fields: Any) -> bytes:
        return json.dumps(json.loads(self.credentials.read_text()) | fields).encode()

    def test_the_credentials_file_is_enough(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        self.start_client()
        self.assert_works()
        self.failure(self.call("put", "public/a"), "forbidden")

    def test_the_environment_is_enough_and_may_list_several_nodes(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        nodes = f"{self.dead_address()},{', '.join(self.addresses())}"
        self.start_program({self.nodes_variable: nodes, "DISTRIKV_CREDENTIALS": str(self.credentials)})
        self.connect().result()
        self.assert_works()

    def test_the_programs_own_login_comes_before_that_of_the_environment(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        self.start_program(self.trust() | {self.nodes_variable: ",".join(self.addresses()), "DISTRIKV_CREDENTIALS": str(self.nodes.credentials)})
        for login in self.login(), *([] if self.language in PYTHON else [{"token": token_in(self.credentials)}]):
            self.first_use(**login).result()
            self.failure(self.call("put", "public/a"), "forbidden")

    def test_a_program_that_names_its_nodes_takes_no_token_from_the_environment(self) -> None:
        self.only("go", *TYPESCRIPT)
        self.use_shared_cluster()
        for file in self.credentials, self.nodes.folder / "missing.json":
            self.start_program(self.trust() | {"DISTRIKV_URL": self.dead_address(), "DISTRIKV_CREDENTIALS": str(file)})
            self.connect(nodes=self.addresses()).result()
            self.failure(self.call("put", f"{self.prefix}a"), "unauthenticated")

    def test_missing_nodes_and_two_logins_are_errors(self) -> None:
        self.only("go", *TYPESCRIPT)
        self.use_shared_cluster()
        self.start_program()
        self.assertRegex(self.failure(self.connect()).text, r"(?s)(?=.*[Nn]odes)(?=.*DISTRIKV_URL)")
        both = self.connect(nodes=self.addresses(), credentials=self.credentials, token=token_in(self.credentials))
        self.assertRegex(self.failure(both).text, "(?i)credentials")
        self.assert_hidden([both], token_in(self.credentials))

    def test_a_rotated_token_needs_no_restart(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.start_secure_node()
        self.start_client(hook="record")
        self.assert_works()
        old = self.save(self.credentials.read_bytes())
        self.command("user", "rotate", "shop", f"--out={self.credentials}")
        eventually(lambda: self.nodes.http("a", "GET", "/v1/kv/public/a", credentials=old).status == 401, "the old token is refused")
        calls = self.call_all(Call("increment", f"{self.prefix}count") for _ in range(CALLERS))
        self.assertEqual(([call for call in calls if call.error][:1], self.value(f"{self.prefix}count")), ([], str(CALLERS)))
        self.assert_works()
        calls.append(self.first_use(nodes=self.addresses(), credentials=old, hook="record"))
        self.failure(calls[-1], "unauthenticated")
        self.assert_hidden(calls, token_in(old), token_in(self.credentials))

    def test_a_write_in_doubt_is_not_repeated_as_another_user(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.start_secure_node(relayed=True)
        self.add_user("successor", *GRANTS)
        self.start_client()
        relay, key = self.relays["a"], f"{self.prefix}count"
        for _ in range(CALLERS):  # the next write needs no new connection
            self.call("increment", f"{self.prefix}first").result()
        relay.inspect = lambda _: Loss.REPLY
        call = self.program.start("increment", key)
        self.rounds(CALLERS, until=lambda: self.value(key) == "1")
        self.credentials.write_bytes((self.nodes.folder / "successor.json").read_bytes())
        self.assertEqual(self.ask("DELETE", "/v1/users/shop").status, 200)  # the command line would use the relay
        relay.inspect = lambda _: None
        if not call.succeeds():
            self.failure(call, "unknownoutcome")
        self.assertNotEqual(self.value(key), "2", "the write has run twice")
        self.assert_works()

    def test_a_rotated_ca_needs_no_restart(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.start_secure_node()
        self.start_client()
        self.assert_works()
        old = self.save(self.credentials.read_bytes())
        self.nodes.stop("a")  # an open connection would hide the new certificate
        for step in "add", "switch":
            self.nodes.manage_credentials("rotate", "ca", step)
        self.nodes.manage_credentials("refresh", str(self.credentials))
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        self.assert_works()
        self.assertRegex(self.failure(self.first_use(nodes=self.addresses(), credentials=old, timeout_ms=6 * IMPATIENT_MS)).text, "(?i)certificate")

    def test_a_file_may_be_saved_on_windows(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        self.start_client(credentials=self.save(codecs.BOM_UTF8 + self.credentials.read_bytes().replace(b"\n", b"\r\n")))
        self.assert_works()

    def test_a_bad_file_is_explained_without_its_token(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        self.start_program()
        token, text = token_in(self.credentials), self.changed_credentials().decode()
        contents = [
            (b"\n", "it is empty"), (text.encode("utf-16"), "it is UTF-16 or binary; save it as UTF-8"),
            (f"{text[:-1]},}}".encode(), "Line 1 has a syntax error"), (f'{{\n"token": {token}\n}}'.encode(), "expected a credentials file in JSON"),
            (f"{token}\n".encode(), "expected a credentials file in JSON"), (json.dumps(token).encode(), "expected a credentials file in JSON"),
            (self.changed_credentials(**{token: ""}), "the only fields are token, ca, server_keys and allow_open"),
            (self.changed_credentials(allow_open="yes"), 'the field "allow_open" has an invalid value'),
            (self.changed_credentials(token=f"Bearer {token}"), "a token must have 32 to 256 characters"),
            (self.changed_credentials(ca="ca.pem"), '"ca" holds no certificate in PEM format')]
        cases = [(str(file := self.save(content)), f"{re.escape(str(file))}: .*{message}") for content, message in contents]
        cases += [(str(self.nodes.folder / "missing.json"), r"(?i)missing\.json: .*no such file"), (str(self.nodes.folder), "(?i)directory"),
                  (token, "hidden: expected a path"), (text, "hidden: expected a path")]
        for path, pattern in cases:
            with self.subTest(pattern):
                call = self.first_use(nodes=self.addresses(), credentials=path)
                self.assertRegex(self.failure(call).text, pattern)
                self.assert_hidden([call], token)

    def test_an_open_node_needs_allow_open_and_gets_no_token(self) -> None:
        self.only(*READ_CREDENTIALS)
        self.use_shared_cluster()
        token, files = token_in(self.credentials), [self.save(self.changed_credentials(allow_open=allows)) for allows in (False, True)]
        self.secure = False
        self.start_node(relayed=True)
        sent: list[bytes] = []
        self.relays["a"].inspect = sent.append
        self.start_program()
        self.assertRegex(self.failure(self.first_use(nodes=self.addresses(), credentials=files[0])).text, "allow_open")
        self.first_use(nodes=self.addresses(), credentials=files[1]).result()
        self.assertEqual([message for message in sent if token.encode() in message], [])

    def test_a_token_in_a_nodes_address_is_hidden(self) -> None:
        self.use_shared_cluster()
        host, token = self.nodes.hosts["a"], "Kd8sPq2m/Xv5Lr9Tz+Wb3Nc7Hj4Fg6Ya="
        plain = token.replace("/", "_")  # a slash ends a URL's host
        nodes = [f"https://shop:{plain}@{host}:8080", f"https://shop:{token}@{host}:8080", f"https://{plain}@{host}", f"shop:{token}@{host}:7001"]
        self.start_program({self.nodes_variable: nodes[0]})
        for options in {}, *({"nodes": [node]} for node in nodes):
            with self.subTest(options):
                self.failure(call := self.first_use(**options, timeout_ms=IMPATIENT_MS))
                self.assert_hidden([call], token, plain)


class Errors(InterfaceTest):
    def setUp(self) -> None:
        super().setUp()
        self.use_shared_cluster()

    def assert_names(self, call: Call, kind: str, operation: str, key: str, index: int | None = None) -> None:
        """`operation` is a pattern."""
        failure = self.failure(call, kind)
        self.assertRegex(failure.text, f'^({operation}) "{re.escape(key)}": (?!\\w+ ")')
        self.assertEqual((failure.key, failure.index), (key, index), call)
        if self.language in TYPESCRIPT:
            self.assertRegex(failure.dump, r"at (async )?run \(.*driver\.mjs", "the stack lacks the caller")

    def test_an_error_names_the_operation_and_the_key(self) -> None:
        self.start_client()
        self.store(text := f"{self.prefix}text", VALUE.encode())
        self.assert_names(self.call("increment", text), "notacounter", "increment", text)
        for verb in "get", "put", "delete", "touch", "wait", "lock", "scan", "count", "delete_all", "queue_add", "queue_take":
            with self.subTest(verb):
                self.assert_names(self.call(verb, "other/a"), "forbidden", verb, "other/a")

    def test_concurrent_calls_name_their_own_keys(self) -> None:
        self.start_client()
        for call in self.call_all(Call("put", f"public/{number}") for number in range(CALLERS)):
            self.assert_names(call, "forbidden", "put", call.key)
        self.connect(nodes=[self.dead_address()], timeout_ms=IMPATIENT_MS, **self.login()).result()
        for call in self.call_all(Call("get", f"public/{number}") for number in range(CALLERS)):
            self.assert_names(call, "unavailable", "get", call.key)

    def test_a_batch_names_the_operation_that_failed(self) -> None:
        self.start_client()
        self.store(text := f"{self.prefix}text", VALUE.encode())
        call = self.call("atomic_batch", data=batch((f"{self.prefix}a", VALUE), (text,), (f"{self.prefix}b", VALUE)))
        self.assert_names(call, "notacounter", "atomic_batch|increment", text, 1)

    def test_a_forbidden_batch_names_the_operation_that_lacks_a_grant(self) -> None:
        self.start_client()
        call = self.call("atomic_batch", data=batch((f"{self.prefix}a", VALUE), ("public/a", VALUE), (f"{self.prefix}b", VALUE)))
        self.assert_names(call, "forbidden", "atomic_batch|put", "public/a", 1)
        self.assertEqual(self.stored(self.prefix), {})
        self.assertEqual(self.failure(self.call("get_many", f"{self.prefix}a other/a public/a"), "forbidden").key, "other/a")

    def test_long_and_binary_keys_are_safe_to_print(self) -> None:
        self.start_client(hook="record")
        long, escapes = f"other/{'x' * 450}", 'other/\x1b[2J\r\n\x7f\x9b"'
        for key in long, escapes:
            failure = self.failure(self.call("put", key), "forbidden")
            self.assertTrue(failure.text.startswith('put "other/') and failure.text.isprintable() and long not in failure.text, failure)
            self.assertEqual(failure.key, key)
        binary = self.prefix.encode() + b"\xff\xfe\0"
        self.call("increment_hex", binary.hex()).result()
        self.store(binary, b"text")
        failure = self.failure(call := self.call("increment_hex", binary.hex()), "notacounter")
        self.assertTrue(failure.text.startswith(f'increment "{self.prefix}') and failure.text.isprintable(), failure)
        self.assertEqual([one.key[:len(self.prefix)] for one in call.records], [self.prefix])

    def test_a_missing_id_or_prefix_does_not_mean_all(self) -> None:
        self.start_client()
        for verb in "queue_add", "queue_take", "queue_set_aside":
            self.call(verb, queue := f"{self.prefix}mail").result()
        for verb in "revive_nothing", "delete_dead_nothing", "delete_all_nothing":
            self.assertIn(self.failure(self.call(verb, queue)).kind, ("typeerror", "valueerror", "badrequest"), verb)
        self.assertEqual(self.ask("GET", f"/v1/queues/{queue}").json()["dead"], 1)


class Json(InterfaceTest):
    def setUp(self) -> None:
        super().setUp()
        self.use_shared_cluster()
        self.start_client()

    def put_values(self, folder: str) -> None:
        for number, value in enumerate(JSON_VALUES):
            self.call("put_json", key := f"{self.prefix}{folder}/{number}", json.dumps(value)).result()
            stored = self.load(key)
            self.assertEqual((repr(json.loads(stored.body.decode(), object_pairs_hook=sorted)), stored.headers["Content-Type"]),
                             (repr(json.loads(json.dumps(value), object_pairs_hook=sorted)), "application/json"))
            self.assertIn("X-Ttl-Ms", stored.headers, "the options of put apply")

    def get_values(self, folder: str) -> None:
        values = [json.loads(self.call("get_json", f"{self.prefix}{folder}/{number}").result()) for number in range(len(JSON_VALUES))]
        self.assertEqual(json.dumps(values, sort_keys=True), json.dumps(JSON_VALUES, sort_keys=True))

    def test_what_one_language_puts_another_gets(self) -> None:
        own = self.program
        self.put_values("own")
        self.start_program(language="asyncio" if self.language == "threads" else "threads")
        self.connect(nodes=[self.nodes.rpc("a")], credentials=self.credentials, timeout_ms=PATIENT_MS).result()
        self.get_values("own")
        self.put_values("other")
        self.program = own
        self.get_values("other")
        self.get_values("own")

    def test_null_is_not_a_missing_key_and_any_content_type_will_do(self) -> None:
        self.store(f"{self.prefix}null", b" null\r\n")
        self.assertEqual([self.call("get_json", self.prefix + key).result() for key in ("null", "missing")], ["null", "missing"])

    def test_invalid_json_names_the_key_and_quotes_nothing(self) -> None:
        texts = ["", VALUE, f'{{"card": {VALUE}}}', f'["{VALUE}",]', f'"{VALUE}" 1', f'"{VALUE}', "NaN", "[-Infinity]"]
        for number, value in enumerate([*(text.encode() for text in texts), f'"{VALUE}\xff"'.encode("latin-1"), f'"{VALUE}"'.encode("utf-16")]):
            with self.subTest(value):
                self.store(key := f"{self.prefix}{number}", value)
                failure = self.failure(call := self.call("get_json", key), "invalidjson")
                self.assertEqual((failure.text.partition(": ")[0], failure.key), (f'get "{key}"', key))
                self.assert_hidden([call], VALUE)
                self.assertNotIn(f"'{VALUE[0]}'", failure.dump, "parsers quote the first bad character")

    def test_a_value_that_json_cannot_hold_is_not_sent(self) -> None:
        self.connect(nodes=self.addresses(), hook="record", **self.login()).result()
        for kind in "nan", "infinity", "function", "nothing":
            with self.subTest(kind):
                self.failure(call := self.call("put_not_json", self.prefix + kind, kind))
                self.assertEqual([one for one in call.records if one.attempts], [])
        self.assertEqual(self.stored(self.prefix), {})


class JobsById(HookTest):
    def setUp(self) -> None:
        super().setUp()
        self.start_node(relayed=True)

    def by_id(self, verb: str, job_id: str) -> str:
        """The result, or the kind of the error."""
        call = self.call(f"queue_{verb}", QUEUE, job_id)
        self.assertEqual([(one.operation, one.key, bool(one.error)) for one in call.records], [("queue", QUEUE, not call.succeeds())], call)
        return call.result() if call.succeeds() else self.failure(call).kind

    def test_a_job_is_found_started_and_cancelled_unless_it_is_held(self) -> None:
        self.start_client(hook="record")
        job, error = self.add("mail", "delay=1h"), "1+1 ≠ 3, 100%41"

        def check(*expected: object) -> None:
            self.assertEqual(json.loads(self.by_id("find", job)), list(expected))

        check("delayed", "mail", 0, "")
        self.assertEqual([self.by_id("start", job) for _ in range(2)], ["changed"] * 2)
        check("ready", "mail", 0, "")
        self.call("queue_take", QUEUE).result()
        self.assertEqual([self.by_id(verb, job) for verb in ("cancel", "start")], ["jobheld"] * 2)
        check("held", "mail", 1, "")
        self.call("queue_give_back", QUEUE, f"{error}\r\n{'é' * 10_000}").result()
        check("delayed", "mail", 1, error)
        self.assertEqual(json.loads(self.call("queue_errors", QUEUE).result()), [error])
        self.assertEqual(self.by_id("start", job), "changed")
        for verb in "queue_take", "queue_set_aside":
            self.call(verb, QUEUE).result()
        self.assertEqual(self.by_id("start", job), "conditionfailed")
        for verb in "queue_find", "queue_cancel", "queue_start", "cancel_nothing":
            self.assertIn(self.failure(self.call(verb, QUEUE, "")).kind, ("typeerror", "badrequest"), verb)
        check("dead", "mail", 2, "failed")
        self.assertEqual([self.by_id(verb, job) for verb in ("cancel", "cancel", "start", "find")], ["changed", "missing", "missing", "missing"])
        self.assertEqual(self.counts(), {})

    def test_a_cancel_whose_reply_is_lost_is_unknown_and_a_resent_add_does_not_undo_it(self) -> None:
        self.start_client(hook="record")
        losses: list[Loss] = []
        self.relays["a"].inspect = lambda message: losses.pop() if losses and b" /v1/jobs/" in message else None
        for name, loss, expected in ("first", Loss.REQUEST, "changed"), ("second", Loss.REPLY, "unknownoutcome"):
            job = self.call("queue_add_once", QUEUE, name).result()
            self.assertIn("ready", self.by_id("find", job))  # an HTTP library may silently repeat a request on a reused connection
            losses.append(loss)
            self.assertEqual((self.by_id("cancel", job), losses), (expected, []))
            self.assertEqual(self.call("queue_add_once", QUEUE, name).result(), job)
            losses.append(loss)
            self.assertEqual((self.by_id("find", job), losses, self.counts()), ("missing", [], {}))

    def test_a_slow_search_is_not_repeated(self) -> None:
        self.start_client(hook="record", timeout_ms=12_000)
        job = self.add("mail")
        self.relays["a"].reply_delay_s = lambda message: 6.5 if b" /v1/jobs/" in message else 0  # other requests are repeated by then
        call = self.call("queue_cancel", QUEUE, job)
        self.assertEqual((call.result(), self.record_of(call).attempts), ("changed", 1))


class Workers(InterfaceTest):
    @classmethod
    def build(cls) -> None:
        program_of(cls.language, cls.checkout)

    def test_each_job_and_the_worker_have_the_context_of_work(self) -> None:
        self.start_secure_node()
        self.add_all(*(f"j{number} {steps}" for number in range(5) for steps in ("tenant=a", "sleep=1 tenant=b", "tenant=c permanent=no")))
        worker = self.worker(credentials=self.credentials, slots=2, has_token_function=True)
        self.settles(dead=5)
        self.assertEqual(([event.tenant for event in worker.events("start")], worker.stop()), (["work"] * 15, 0))

    def test_jobs_that_arrive_with_the_stop_run_or_go_back_uncounted(self) -> None:
        self.start_node()
        for number in range(3):
            worker = self.worker(slots=2, hold_ms=LONG_MS)
            self.until(lambda: self.nodes.metric("a", WAITING_METRIC), "a take waits")
            self.let_pass(0.4)  # a take that has just been sent is awaited anyway
            freeze(worker.process)
            worker.process.terminate()
            self.add_all(f"a{number}", f"b{number}")
            self.let_pass(0.1)
            worker.thaw()
            self.assertEqual((worker.exit_code(), self.counts().get("held"), set(self.tries("ready").values()) - {0}), (0, None, set()))
            self.assertCountEqual([*self.drain(), *(event.job for event in worker.events("start"))], [f"a{number}", f"b{number}"])


# The groups with the longest scenarios start first.
GROUPS = Faults, JobsById, Workers, Connecting, Hook, Errors, Json
