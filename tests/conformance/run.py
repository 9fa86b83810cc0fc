"""The same cases through every door of a running cluster: each must be answered as the case says, and so all doors alike.

    run.py --http HOST:PORT --rpc HOST:PORT --programs FOLDER

PYTHONPATH must hold gateway/python and tests/system. Prints a table, case by door: the calls that it took; "-" where the door cannot say
what the case asks; FAILED. Exit codes: 0 all hold, 1 not.
"""

import argparse
import contextlib
import os
import sys
import time
import traceback
from typing import Any, Callable, List

import distrikv
from coordination_cases import COORDINATION_CASES
from doors import Answer, Asyncio, CommandLine, Cpp, Door, Forward, Http, Python, Rpc, Unfit
from keys import SPREAD, Keys, expect, raises
from typescript_door import ABSENCE, MODULES, TypeScript

BINARY = bytes(range(256))


def a_value_comes_back(keys: Keys) -> None:
    expect(keys.get(b"k"), "not_found")
    first = expect(keys.put(b"k", b"Delhi"), "ok", created=True)
    expect(keys.get(b"k"), "ok", b"Delhi", version=first.version)
    second = expect(keys.put(b"k", b"Mumbai"), "ok", created=False)
    assert second.version > first.version
    expect(keys.get(b"k"), "ok", b"Mumbai", version=second.version)
    expect(keys.delete(b"k"), "ok")
    expect(keys.delete(b"k"), "not_found")
    expect(keys.get(b"k"), "not_found")


def an_empty_value_is_one(keys: Keys) -> None:
    expect(keys.put(b"k", b""), "ok", created=True)
    expect(keys.get(b"k"), "ok", b"")


def any_bytes_are_a_value(keys: Keys) -> None:
    expect(keys.put(b"k", BINARY), "ok")
    expect(keys.get(b"k"), "ok", BINARY)


def any_bytes_but_nul_are_a_key(keys: Keys) -> None:
    name = BINARY[1:] + b"/../?#%&=+"
    expect(keys.put(name, b"v"), "ok")
    expect(keys.get(name), "ok", b"v")
    expect(keys.delete(name), "ok")


def nul_is_a_byte_of_a_key(keys: Keys) -> None:
    expect(keys.put(b"a\0b", b"v"), "ok")
    expect(keys.get(b"a\0b"), "ok", b"v")
    expect(keys.get(b"a"), "not_found")


def a_key_has_1_to_480_bytes(keys: Keys) -> None:
    longest = b"k" * (480 - len(keys.prefix))
    expect(keys.put(longest, b"v"), "ok")
    expect(keys.get(longest), "ok", b"v")
    for answer in (keys.put(longest + b"k", b"v"), keys.get(longest + b"k"), keys.delete(longest + b"k"),
                   keys.increment(longest + b"k")):
        expect(answer, "too_large")
    keys.prefix = b""
    for answer in (keys.put(b"", b"v"), keys.get(b""), keys.delete(b""), keys.increment(b"")):
        expect(answer, "bad_request")


def a_condition_is_a_version(keys: Keys) -> None:
    first = expect(keys.put(b"k", b"1"), "ok").version
    second = expect(keys.put(b"k", b"2", condition=first), "ok", created=False).version
    expect(keys.put(b"k", b"3", condition=first), "condition_failed", version=second)
    expect(keys.delete(b"k", condition=first), "condition_failed", version=second)
    expect(keys.get(b"k"), "ok", b"2", version=second)
    expect(keys.delete(b"k", condition=second), "ok")
    expect(keys.put(b"k", b"4", condition=second), "condition_failed", version="none")
    expect(keys.delete(b"k", condition=second), "condition_failed", version="none")
    expect(keys.get(b"k"), "not_found")


def a_condition_is_that_there_is_a_record_or_none(keys: Keys) -> None:
    expect(keys.put(b"k", b"1", condition="exists"), "condition_failed", version="none")
    expect(keys.delete(b"k", condition="exists"), "condition_failed", version="none")
    first = expect(keys.put(b"k", b"2", condition="missing"), "ok", created=True).version
    expect(keys.put(b"k", b"3", condition="missing"), "condition_failed", version=first)
    expect(keys.put(b"k", b"4", condition="exists"), "ok", created=False)
    expect(keys.get(b"k"), "ok", b"4")
    expect(keys.delete(b"k", condition="exists"), "ok")


def a_touch_takes_conditions(keys: Keys) -> None:
    expect(keys.touch(b"lock", 60, condition="exists"), "condition_failed", version="none")
    mine = expect(keys.put(b"lock", b"a", ttl=60), "ok").version
    mine = expect(keys.touch(b"lock", 120, condition=mine), "ok").version
    theirs = expect(keys.put(b"lock", b"b", ttl=60), "ok").version
    expect(keys.touch(b"lock", 3600, condition=mine), "condition_failed", version=theirs)
    assert expect(keys.get(b"lock"), "ok", b"b", version=theirs).ttl_ms <= 60_000
    expect(keys.touch(b"lock", "forever", condition="exists"), "ok")
    failed = keys.batch({"op": "touch", "key": b"lock", "ttl": 60, "condition": "exists"},
                        {"op": "put", "key": b"k", "value": b"v"})
    expect(failed[0], "condition_failed", version="none")
    expect(failed[1], "aborted")


def an_increment_takes_conditions(keys: Keys) -> None:
    expect(keys.increment(b"n", condition="exists"), "condition_failed", version="none")
    first = expect(keys.increment(b"n", 5, condition="missing"), "ok", b"5").version
    expect(keys.increment(b"n", 5, condition="missing"), "condition_failed", version=first)
    second = expect(keys.increment(b"n", condition=first), "ok", b"6").version
    expect(keys.increment(b"n", condition=first), "condition_failed", version=second)
    expect(keys.increment(b"n", condition="exists"), "ok", b"7")
    done = keys.batch({"op": "increment", "key": b"n", "by": 1, "condition": "missing"},
                      {"op": "increment", "key": b"n", "by": 1, "condition": "exists"})
    expect(done[0], "ok", b"1")
    expect(done[1], "ok", b"2")


def a_counter_counts(keys: Keys) -> None:
    expect(keys.increment(b"n"), "ok", b"1")
    expect(keys.increment(b"n", 41), "ok", b"42")
    counted = expect(keys.increment(b"n", -50), "ok", b"-8").version
    expect(keys.get(b"n"), "ok", b"-8", version=counted)
    expect(keys.put(b"n", b"9223372036854775806"), "ok")
    expect(keys.increment(b"n", 1), "ok", b"9223372036854775807")
    expect(keys.increment(b"n", 1), "not_a_counter")
    expect(keys.increment(b"n", -2 ** 63), "ok", b"-1")
    expect(keys.increment(b"n", 0), "ok", b"-1")


def what_is_no_number_stays(keys: Keys) -> None:
    for text in (b"", b"one", b"1.0", b" 1", b"+1", b"01", b"-0", b"9223372036854775808"):
        expect(keys.put(b"n", text), "ok")
        expect(keys.increment(b"n"), "not_a_counter")
        expect(keys.get(b"n"), "ok", text)


def a_record_lives_as_long_as_it_was_given(keys: Keys) -> None:
    hour = 3_600_000
    expect(keys.put(b"k", b"1", ttl=3600), "ok")
    left = expect(keys.get(b"k"), "ok", b"1").ttl_ms
    assert left is not None and hour - 600_000 < left <= hour, left
    expect(keys.put(b"k", b"2", ttl="keep"), "ok")
    expect(keys.increment(b"k", 3), "ok", b"5")
    left = expect(keys.get(b"k"), "ok", b"5").ttl_ms
    assert left is not None and hour - 600_000 < left <= hour, left
    expect(keys.touch(b"k", 7200), "ok")
    left = expect(keys.get(b"k"), "ok", b"5").ttl_ms
    assert left is not None and 2 * hour - 600_000 < left <= 2 * hour, left
    expect(keys.touch(b"k", "forever"), "ok")
    assert expect(keys.get(b"k"), "ok", b"5").ttl_ms is None
    expect(keys.put(b"k", b"6", ttl=3600), "ok")
    expect(keys.put(b"k", b"7"), "ok")
    assert expect(keys.get(b"k"), "ok", b"7").ttl_ms is None
    expect(keys.touch(b"never", 1), "not_found")


def a_record_whose_time_is_over_is_gone(keys: Keys) -> None:
    expect(keys.put(b"k", b"1", ttl=0.001), "ok")
    time.sleep(0.002)
    expect(keys.get(b"k"), "not_found")
    expect(keys.touch(b"k", 60), "not_found")
    expect(keys.put(b"k", b"2", condition="missing", ttl=3600), "ok", created=True)
    expect(keys.get(b"k"), "ok", b"2")
    done = keys.batch({"op": "put", "key": b"k", "value": b"1", "ttl": 60}, {"op": "get", "key": b"k"},
                      {"op": "touch", "key": b"k", "ttl": "forever"}, {"op": "get", "key": b"k"})
    for answer in done:
        expect(answer, "ok")
    assert done[1].ttl_ms is not None and done[3].ttl_ms is None, done


def an_atomic_batch_is_done_as_a_whole(keys: Keys) -> None:
    done = keys.batch({"op": "put", "key": b"n", "value": b"41"}, {"op": "increment", "key": b"n", "by": 1},
                      {"op": "get", "key": b"n"}, {"op": "put", "key": b"k", "value": BINARY},
                      {"op": "delete", "key": b"n"}, {"op": "get", "key": b"n"}, {"op": "delete", "key": b"n"})
    for answer, code, value in zip(done, ["ok"] * 5 + ["not_found"] * 2, [None, b"42", b"42"] + [None] * 4):
        expect(answer, code, value)
    expect(keys.tagged(b"k"), "ok", BINARY, version=done[3].version)
    expect(keys.tagged(b"n"), "not_found")


def an_atomic_batch_that_fails_leaves_nothing(keys: Keys) -> None:
    first = keys.batch({"op": "put", "key": b"k", "value": b"1"})[0].version
    failed = keys.batch({"op": "put", "key": b"a", "value": b"1"}, {"op": "delete", "key": b"k"},
                        {"op": "put", "key": b"k", "value": b"2", "condition": first},
                        {"op": "increment", "key": b"n", "by": 1})
    for answer, code in zip(failed, ["aborted", "aborted", "condition_failed", "aborted"]):
        expect(answer, code)
    expect(keys.tagged(b"a"), "not_found")
    expect(keys.tagged(b"n"), "not_found")
    expect(keys.tagged(b"k"), "ok", b"1", version=first)
    too_large = keys.batch({"op": "put", "key": b"a", "value": b"1"}, {"op": "get", "key": b"k" * 481})
    expect(too_large[0], "aborted")
    expect(too_large[1], "too_large")


def an_atomic_batch_is_of_any_keys(keys: Keys) -> None:
    adds = [{"op": "increment", "key": name, "by": 1} for name in SPREAD]
    for _ in range(2):
        done = keys.batch({"op": "check", "key": b"z", "condition": "missing"}, *adds, spread=True, once=keys.prefix.decode())
        assert [answer.value for answer in done[1:]] == [b"1"] * len(adds), done
    failed = keys.batch(*adds, {"op": "put", "key": b"z", "value": b"v", "condition": "exists"}, spread=True)
    assert [answer.code for answer in failed] == ["aborted"] * len(adds) + ["condition_failed"], failed
    for written, read in zip(done[1:], keys.batch(*({"op": "get", "key": name} for name in SPREAD), spread=True)):
        assert (read.value, read.version) == (b"1", written.version), (written, read)


def a_check_tests_a_condition_and_writes_nothing(keys: Keys) -> None:
    version = expect(keys.put(b"k", BINARY), "ok").version
    for condition, holds in ((version, True), ("exists", True), (BINARY, True), ((1, 2**40), False), ("missing", False),
                             (BINARY[1:], False), (b"", False)):
        done = keys.batch({"op": "check", "key": b"k", "condition": condition}, {"op": "increment", "key": b"n", "by": 1},
                          spread=True)
        assert [answer.code for answer in done] == (["ok", "ok"] if holds else ["condition_failed", "aborted"]), (condition, done)
    expect(keys.get(b"k"), "ok", BINARY, version=version)
    expect(keys.get(b"n"), "ok", b"3")


def a_condition_is_a_value(keys: Keys) -> None:
    def swap(old: bytes, new: bytes) -> Answer:
        return keys.batch({"op": "put", "key": b"k", "value": new, "condition": old}, atomic=False)[0]
    expect(swap(b"", b"1"), "condition_failed", version="none")
    expect(keys.put(b"k", b""), "ok")
    version = expect(swap(b"", b"1"), "ok").version
    expect(swap(b"", b"2"), "condition_failed", version=version)
    expect(keys.get(b"k"), "ok", b"1")


def a_counter_has_bounds_and_a_first_ttl(keys: Keys) -> None:
    expect(keys.increment(b"n", -1, min=0), "condition_failed")
    expect(keys.get(b"n"), "not_found")
    expect(keys.increment(b"n", 2, max=3, ttl=3600), "ok", b"2")
    expect(keys.increment(b"n", 2, max=3), "condition_failed")
    expect(keys.increment(b"n", 1, max=3, ttl=7200), "ok", b"3")
    expect(keys.increment(b"n", -8, min=-5, max=-5), "ok", b"-5")
    assert 3_000_000 < expect(keys.get(b"n"), "ok", b"-5").ttl_ms <= 3_600_000
    expect(keys.increment(b"n", min=1, max=0), "bad_request")


def a_prefix_has_an_etag_that_detects_phantoms(keys: Keys) -> None:
    def read() -> Answer:
        return expect(keys.batch({"op": "get", "key": b"p/", "prefix": True}, spread=True)[0], "ok")

    def write_if(seen: Answer, name: bytes) -> str:
        return keys.batch({"op": "check", "key": b"p/", "prefix": True, "condition": seen.version},
                          {"op": "put", "key": name, "value": BINARY}, spread=True)[0].code
    empty = read()
    assert empty.items == []
    assert [write_if(empty, b"p/a"), write_if(empty, b"p/b")] == ["ok", "condition_failed"]
    keys.batch(*({"op": "put", "key": b"p/" + name, "value": BINARY} for name in SPREAD), atomic=False)
    full = read()
    assert full.items == [(keys.prefix + b"p/" + name, BINARY) for name in SPREAD], full
    assert [write_if(full, b"p"), write_if(full, b"p/a"), write_if(full, b"p")] == ["ok", "ok", "condition_failed"]
    expect(keys.batch({"op": "get", "key": b"p/", "prefix": True}, atomic=False)[0], "bad_request")


def a_transaction_sees_its_own_writes(keys: Keys) -> None:
    a, b, c, d, e = (keys.prefix + name for name in SPREAD[:5])
    keys.batch(*({"op": "put", "key": name, "value": b"1"} for name in SPREAD[:3]), atomic=False)
    written = {b: b"3", c: b"", d: BINARY, e: b"-1"}

    def function(txn: Any) -> str:
        assert txn.get_many([a, d, a]) == [b"1", None, b"1"]
        txn.delete(a)
        txn.put(c, b"")
        txn.put(d, BINARY)
        keys.door.add(txn, {"op": "increment", "key": b, "by": 2})
        keys.door.add(txn, {"op": "increment", "key": e, "by": -1})
        assert txn.get_many([a, *written]) == [None, *written.values()]
        assert list(txn.scan(keys.prefix).items()) == list(written.items())
        expect(keys.get(b"a"), "ok", b"1")
        return "result"
    assert keys.transact(function) == "result"
    assert dict(keys.door.scan(prefix=keys.prefix)) == written


def a_transaction_never_sees_a_torn_state(keys: Keys) -> None:
    seen: List[Any] = []

    def function(txn: Any) -> None:
        first = txn.get(keys.prefix + b"a")
        if not seen:
            keys.batch(*({"op": "put", "key": name, "value": b"1"} for name in SPREAD), spread=True)
        for name in b"b", b"a":  # not even if it catches the conflict, and reads on
            try:
                seen.append((first, txn.get(keys.prefix + name)))
            except distrikv.Conflict:
                seen.append("conflict")
        keys.door.add(txn, {"op": "increment", "key": keys.prefix + b"runs", "by": 1})
    keys.transact(function)
    assert seen == ["conflict", "conflict", (b"1", b"1"), (b"1", b"1")], seen
    expect(keys.get(b"runs"), "ok", b"1")


def a_transaction_reruns_after_a_phantom(keys: Keys) -> None:
    def function(txn: Any) -> None:
        count = len(txn.scan(keys.prefix + b"p/"))
        if count < 3:
            keys.put(b"p/%d" % count, b"v")
        txn.put(keys.prefix + b"count", b"%d" % count)
    keys.transact(function)
    expect(keys.get(b"count"), "ok", b"3")


def a_transaction_that_fails_writes_nothing(keys: Keys) -> None:
    runs: List[str] = []

    def function(txn: Any, problem: str) -> None:
        runs.append(problem)
        txn.get(keys.prefix + b"read")
        txn.put(keys.prefix + b"written", b"v")
        if problem == "exception":
            raise KeyError
        if problem == "condition":
            keys.door.add(txn, {"op": "increment", "key": keys.prefix + b"n", "by": -1, "min": 0})
        if problem == "read":
            with contextlib.suppress(distrikv.TooLarge):
                txn.get(b"k" * 481)
        if problem == "conflict":
            keys.increment(b"read")
    errors = {"exception": KeyError, "condition": distrikv.ConditionFailed, "read": distrikv.TooLarge,
              "conflict": distrikv.Conflict}
    for problem, error in errors.items():
        with raises(error):
            keys.transact(lambda txn: function(txn, problem), timeout=0.05 if problem == "conflict" else 60)
    assert runs[:4] == list(errors), runs
    expect(keys.get(b"written"), "not_found")


def a_batch_is_of_any_keys(keys: Keys) -> None:
    names = [b"batch-%d" % i for i in range(40)]
    for answer in keys.batch(*({"op": "put", "key": name, "value": name} for name in names), atomic=False):
        expect(answer, "ok", created=True)
    read = keys.batch(*({"op": "get", "key": name} for name in [b"missing"] + names), atomic=False)
    expect(read[0], "not_found")
    for answer, name in zip(read[1:], names):
        expect(answer, "ok", name)
    mixed = keys.batch({"op": "put", "key": names[0], "value": b"v", "condition": "missing"},
                       {"op": "put", "key": names[1], "value": b"v"}, atomic=False)
    expect(mixed[0], "condition_failed", version=read[1].version)
    expect(mixed[1], "ok")


def a_scan_is_in_order(keys: Keys) -> None:
    names = sorted([b"scan-%d" % i for i in range(60)] + [b"scan-\xff\x01", b"scan-\0"])
    keys.batch(*({"op": "put", "key": name, "value": name[::-1]} for name in names), atomic=False)
    wanted = [(keys.prefix + name, name[::-1]) for name in names]

    def scan(**options: Any) -> list:
        keys.calls += 1
        return keys.door.scan(**options)
    assert scan(prefix=keys.prefix, limit=7) == wanted
    assert scan(prefix=keys.prefix, limit=7, reverse=True) == wanted[::-1]
    assert scan(prefix=keys.prefix + b"scan-1") == [pair for pair in wanted if b"scan-1" in pair[0]]
    start, end = keys.prefix + b"scan-3", keys.prefix + b"scan-5"
    assert scan(start=start, end=end, limit=3) == [pair for pair in wanted if start <= pair[0] < end]
    assert scan(prefix=keys.prefix + b"nothing") == []


def a_prefix_has_direct_children(keys: Keys) -> None:
    names = [b"t", b"t/", b"t//", b"t/a", b"t/a/", b"t/a/1", b"t/a/2", b"t/b--1", b"t/b--2", b"t/\xff/1", b"t0"]
    names += [b"t/many/%d" % i for i in range(60)]
    keys.batch(*({"op": "put", "key": name, "value": b"v"} for name in names), atomic=False)

    def children(prefix: bytes, delimiter: bytes, **options: Any) -> list:
        keys.calls += 1
        items = keys.door.scan(prefix=keys.prefix + prefix, delimiter=delimiter, **options)
        return [(key[len(keys.prefix):], value) for key, value in items]
    wanted = [(b"t/", b"v"), (b"t//", None), (b"t/a", b"v"), (b"t/a/", None), (b"t/b--1", b"v"), (b"t/b--2", b"v"),
              (b"t/many/", None), (b"t/\xff/", None)]
    assert children(b"t/", b"/", limit=3) == wanted, children(b"t/", b"/", limit=3)
    assert children(b"t/", b"/", limit=3, reverse=True) == wanted[::-1]
    assert children(b"t", b"/") == [(b"t", b"v"), (b"t/", None), (b"t0", b"v")]
    assert children(b"t/b", b"--") == [(b"t/b--", None)]
    assert len(children(b"t/", b"nowhere")) == 69
    assert children(b"t/x", b"/") == []


def all_keys_of_a_range_are_counted_and_deleted(keys: Keys) -> None:
    names = [b"c/%02d" % i for i in range(50)] + [b"c", b"c/\xff\xff", b"d"]
    keys.batch(*({"op": "put", "key": name, "value": b"v"} for name in names), atomic=False)
    prefix = keys.prefix + b"c/"
    keys.calls += 7
    assert keys.door.count(prefix=prefix) == 51
    assert keys.door.count(prefix=prefix, start=prefix + b"1", end=prefix + b"3") == 20
    assert keys.door.delete_all(prefix=prefix, start=prefix + b"1", end=prefix + b"3") == 20
    assert keys.door.delete_all(prefix=prefix) == 31
    assert keys.door.delete_all(prefix=prefix) == 0
    assert keys.door.count(prefix=keys.prefix) == 2
    assert keys.door.delete_all() == "bad_request", "every key, without a word"
    expect(keys.get(b"c"), "ok", b"v")


def a_range_delete_spares_queues(keys: Keys) -> None:
    shop = keys.prefix + b"shop/"
    mail = shop + b"{mail}.queue"
    ordinary = [b"a", b"a{mail}.queue/1", b"{mail}.queue", b"{mail}.queue0", b"{mail}/from", b"{}.queue/1", b"~"]
    of_queues = [b"eu/{sms}.queue/paused", *(b"{mail}.queue/x/%04d" % number for number in range(2100))]  # several pages
    keys.other.put_many({shop + name: b"" for name in ordinary + of_queues})

    def deletes(count: int, *spared: bytes, **options: Any) -> None:
        keys.calls += 1
        found = keys.door.delete_all(**options), keys.door.spared_queues
        assert found == (count, [(shop + name).decode() for name in spared]), f"{found} for {options}"

    deletes(len(ordinary), b"eu/sms", b"mail", prefix=shop)
    deletes(0, b"mail", prefix=shop + b"{mail}")
    deletes(0, b"mail", prefix=shop, start=mail + b"/x/1")
    deletes(100, prefix=shop, start=mail + b"/x/2", end=mail + b"0")
    deletes(1000, prefix=mail + b"/x/1")
    deletes(1, prefix=shop + b"eu/", with_queues=True)
    deletes(1000, prefix=mail)


def a_write_with_a_name_is_done_once(keys: Keys) -> None:
    first = expect(keys.once("increment", b"n", "one", by=5), "ok", b"5")
    again = expect(keys.once("increment", b"n", "one", by=5), "ok", b"5")
    assert again.version == first.version, (first, again)
    expect(keys.get(b"n"), "ok", b"5", version=first.version)
    expect(keys.once("increment", b"n", "two", by=5), "ok", b"10")
    expect(keys.once("increment", b"n", "one", by=6), "reused")
    expect(keys.increment(b"n", 5), "ok", b"15")
    expect(keys.once("increment", b"n", "one", by=5), "ok", b"5")
    expect(keys.get(b"n"), "ok", b"15")
    expect(keys.once("put", b"k", "three", value=b"1"), "ok", created=True)
    expect(keys.put(b"k", b"2"), "ok")
    expect(keys.once("put", b"k", "three", value=b"1"), "ok", created=True)
    expect(keys.get(b"k"), "ok", b"2")


def a_write_that_was_not_done_stays_so_by_its_name(keys: Keys) -> None:
    there = expect(keys.put(b"k", b"1"), "ok").version
    for _ in range(2):
        expect(keys.once("put", b"k", "one", value=b"2", condition="missing"), "condition_failed", version=there)
        expect(keys.delete(b"k"), "ok" if _ == 0 else "not_found")
        expect(keys.get(b"k"), "not_found")
    expect(keys.once("delete", b"k", "two"), "not_found")
    expect(keys.put(b"k", b"3"), "ok")
    expect(keys.once("delete", b"k", "two"), "not_found")
    expect(keys.get(b"k"), "ok", b"3")


def a_batch_with_a_name_is_done_once(keys: Keys) -> None:
    name = keys.prefix.decode()
    add = {"op": "increment", "key": b"n", "by": 1}
    for _ in range(2):
        done = keys.batch(add, {"op": "put", "key": b"k", "value": b"1"}, once=name + "one")
        expect(done[0], "ok", b"1")
        expect(done[1], "ok", created=True)
    expect(keys.tagged(b"n"), "ok", b"1")
    for answer in keys.batch(add, once=name + "one"):
        expect(answer, "reused")
    for answer in keys.batch(add, {"op": "get", "key": b"n"}, once=name + "two"):
        expect(answer, "bad_request")
    names = [b"each-%d" % i for i in range(20)]
    for _ in range(2):
        for answer in keys.batch(*({"op": "increment", "key": one, "by": 1} for one in names), atomic=False,
                                 once=name + "three"):
            expect(answer, "ok", b"1")


def a_session_sees_what_it_wrote_at_any_copy(keys: Keys) -> None:
    for i in range(8):
        value = b"%d" % i
        expect(keys._one("put", b"k", value=value, session=True), "ok")
        expect(keys._one("get", b"k", session=True, replica=True), "ok", value)
    expect(keys._one("delete", b"k", session=True), "ok")
    expect(keys._one("get", b"k", session=True, replica=True), "not_found")


def a_reserved_key_is_refused(keys: Keys) -> None:
    keys.prefix = b"\xff\xffdkv\xff"
    for answer in (keys.put(b"k", b"v"), keys.get(b"k"), keys.delete(b"k"), keys.increment(b"k")):
        expect(answer, "bad_request")
    keys.prefix = b"\xff\xffdkv"
    expect(keys.put(b"", b"v"), "ok")
    expect(keys.delete(b""), "ok")


def many_keys_are_written_and_read(keys: Keys) -> None:
    if not isinstance(keys.door, Python):
        raise Unfit("only the Python clients have get_many and put_many")
    client = keys.door.client
    items = {keys.prefix + b"%d" % i: b"%d" % i for i in range(1100)}
    versions = client.put_many(items, ttl=600)
    assert client.get_many([*items, keys.prefix + b"missing"]) == [*items.values(), None]
    assert (client.get(keys.prefix + b"7"), client.get(keys.prefix + b"missing")) == (b"7", None)
    answer = keys.get(b"7")
    assert answer.version == versions[keys.prefix + b"7"] and answer.ttl_ms, answer
    assert client.delete_all(keys.prefix) == len(items)


CASES: List[Callable[[Keys], None]] = [
    a_value_comes_back, an_empty_value_is_one, any_bytes_are_a_value, any_bytes_but_nul_are_a_key,
    nul_is_a_byte_of_a_key, a_key_has_1_to_480_bytes, a_condition_is_a_version,
    a_condition_is_that_there_is_a_record_or_none, a_touch_takes_conditions, an_increment_takes_conditions,
    a_counter_counts, what_is_no_number_stays,
    a_record_lives_as_long_as_it_was_given, a_record_whose_time_is_over_is_gone,
    an_atomic_batch_is_done_as_a_whole, an_atomic_batch_that_fails_leaves_nothing, an_atomic_batch_is_of_any_keys,
    a_check_tests_a_condition_and_writes_nothing, a_condition_is_a_value, a_counter_has_bounds_and_a_first_ttl,
    a_prefix_has_an_etag_that_detects_phantoms, a_transaction_sees_its_own_writes, a_transaction_never_sees_a_torn_state,
    a_transaction_reruns_after_a_phantom, a_transaction_that_fails_writes_nothing,
    a_batch_is_of_any_keys, a_scan_is_in_order, a_prefix_has_direct_children,
    all_keys_of_a_range_are_counted_and_deleted, a_range_delete_spares_queues, a_write_with_a_name_is_done_once,
    a_write_that_was_not_done_stays_so_by_its_name, a_batch_with_a_name_is_done_once,
    a_session_sees_what_it_wrote_at_any_copy, a_reserved_key_is_refused, many_keys_are_written_and_read,
    *COORDINATION_CASES]


def run(case: Callable[[Keys], None], door: Door, other: distrikv.Client) -> str:
    keys = Keys(door, other)
    try:
        case(keys)
    except Unfit:
        return "-"
    except Exception:  # of any kind: one door's failure hides no other's
        print(f"{case.__name__} through {door.name}:", file=sys.stderr)
        traceback.print_exc()
        return "FAILED"
    return str(keys.calls)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--http", required=True, metavar="HOST:PORT", help="a node's HTTP endpoint")
    parser.add_argument("--rpc", required=True, metavar="HOST:PORT", help="a node's rpc endpoint")
    parser.add_argument("--programs", required=True, metavar="FOLDER", help="where distrikv and conformance_driver are")
    arguments = parser.parse_args()
    doors = [Http(arguments.http), Forward(arguments.http), Rpc(arguments.rpc),
             Cpp(arguments.rpc, os.path.join(arguments.programs, "conformance_driver")), Python(arguments.rpc),
             Asyncio(arguments.rpc), CommandLine(arguments.rpc, os.path.join(arguments.programs, "distrikv"))]
    other = distrikv.Client(arguments.rpc, 20)
    drivers = []
    if ABSENCE:
        print(f"Note: {ABSENCE}")
    else:
        drivers += [TypeScript(lambda: [arguments.http], name=name) for name in MODULES]
        drivers.append(TypeScript(lambda: [arguments.http], name="ts-node", stream=False))
    doors += drivers
    failed = 0
    print(f"{'case':46}" + "".join(f"{door.name:>8}" for door in doors))
    for case in CASES:
        outcomes = [run(case, door, other) for door in doors]
        failed += outcomes.count("FAILED")
        print(f"{case.__name__.replace('_', ' '):46}" + "".join(f"{outcome:>8}" for outcome in outcomes), flush=True)
    for problem in filter(None, map(TypeScript.transport_problem, drivers)):
        print(problem, file=sys.stderr)
        failed += 1
    for door in [*doors, other]:
        door.close()
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
