"""A user's program on a cluster that holds a release's data: released_client.py EXPECTED.json

It runs with whichever distrikv package PYTHONPATH names, a released one or today's, and any number of times on one
cluster. It compares every record, at each copy too, and then reads and writes. DISTRIKV_NODES names the nodes.
"""

import base64
import hashlib
import http.client
import json
import sys
import uuid
from typing import Dict, List
from urllib.parse import quote

import distrikv

NEW = b"new/"  # what is written here begins with it; no released record does


def digest(value: bytes) -> str:
    return hashlib.sha256(value).hexdigest()[:16]


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: {found!r}, expected {expected!r}")


def compare(where: str, found: Dict[bytes, str], expected: Dict[bytes, str]) -> None:
    lost = sorted(expected.keys() - found.keys())
    added = sorted(found.keys() - expected.keys())
    changed = sorted(key for key in expected.keys() & found.keys() if expected[key] != found[key])
    for what, keys in (("lost", lost), ("there again or never written", added), ("of another value", changed)):
        if keys:
            sys.exit(f"{where}: {len(keys)} of {len(expected)} released records are {what}: {keys[:5]}")


def copies_of(keys: List[bytes], node: distrikv.protocol.Node) -> Dict[bytes, str]:
    """Those that the node has a copy of, be it primary or replica."""
    connection = http.client.HTTPConnection(node.http, timeout=10)
    copies = {}
    for key in keys:
        connection.request("GET", f"/get?key={quote(key, safe='')}&read=replica")
        answer = connection.getresponse()
        value = answer.read()
        if answer.status == 200:
            copies[key] = digest(value)
        elif answer.status != 307:
            sys.exit(f"{node.name} answers {answer.status} for its copy of {key!r}: {value!r}")
    connection.close()
    return copies


def compare_records(client: distrikv.Client, expected: Dict[bytes, str]) -> None:
    compare("a scan", {item.key: digest(item.value) for item in client.scan() if not item.key.startswith(NEW)}, expected)
    results = client.execute([distrikv.get(key) for key in expected])
    compare("gets", {key: digest(result.value) for key, result in zip(expected, results) if result.ok}, expected)
    topology = client.topology()
    copies = {key: 0 for key in expected}
    for node in topology.nodes.values():
        held = copies_of(list(expected), node)
        compare(f"the copies on {node.name}", held, {key: expected[key] for key in held})
        for key in held:
            copies[key] += 1
    expect("copies of each record", set(copies.values()), {1 + len(shard.replicas) for shard in topology.shards.values()})


def read_and_write(client: distrikv.Client) -> None:
    tag = b"%s{%s}" % (NEW, uuid.uuid4().hex.encode())
    session = distrikv.Session()
    key, other, counter = tag + b"key", tag + b"other", tag + b"counter"
    first = client.put(key, b"\x00\xff", condition=distrikv.if_missing(), session=session)
    expect("a read of a replica in the write's session", client.get(key, from_replica=True, session=session), b"\x00\xff")
    watch = client.watch(tag)
    expect("a watch's beginning", next(watch).kind, "open")
    second = client.put(key, "2", condition=distrikv.if_version(first))
    event = next(watch)
    expect("a watched put", (event.kind, event.key, event.value, event.version), ("put", key, b"2", second))
    watch.close()
    results = client.execute_atomically([distrikv.increment(counter, 5), distrikv.put(other, "x"), distrikv.get(key)])
    expect("an atomic batch", [result.value for result in results], [b"5", b"", b"2"])
    expect("touch", client.touch(other, 600), True)
    expect("a scan of new keys", [item.key for item in client.scan(tag)], [counter, key, other])
    expect("delete", [client.delete(key), client.delete(key), client.get(key)], [True, False, None])


def check_promises(client: distrikv.Client) -> None:
    """What a run before this one was told holds in this one."""
    expect("an increment that counts once", client.increment(NEW + b"sold", once="order-17"), 1)
    lock = NEW + b"lock"
    try:
        client.put(lock, "mine", ttl=600, condition=distrikv.if_missing())
    except distrikv.ConditionFailed:
        pass
    left = client.get_record(lock)
    expect("a lock for ten minutes lives, and ends", left is not None and 300_000 < (left.ttl_ms or 0) <= 600_000, True)


def main() -> None:
    with open(sys.argv[1], encoding="utf-8") as file:
        released = json.load(file)
    expected = {base64.b64decode(key): value for key, value in released["records"].items()}
    with distrikv.Client(timeout=15.0, exactly_once=True) as client:
        compare_records(client, expected)
        expect("the version of the record `empty`", client.get_record("empty").version, tuple(released["version_of_empty"]))
        read_and_write(client)
        check_promises(client)


if __name__ == "__main__":
    main()
