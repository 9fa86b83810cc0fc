"""A process that takes the lock again and again, and adds one to the counter each time: holder.py KIND DRIVER

It reaches the counter through its standard output and input, one line for each question and answer:

    hosts               the addresses of the nodes
    read TOKEN          the value, or "refused"
    write TOKEN VALUE   "ok" or "refused"
    trusts TOKEN        it was refused, and still believes that it holds the lock
"""

import contextlib
import functools
import random
import sys
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator

import clients
import doors
from clients import TIMEOUT_S, TRANSIENT, Failed, call, curl
from fencing import LOCK, LOCK_TTL_S, LOCK_WAIT_S, REST_S

TRUSTED_SHARE = 0.6  # of the TTL (L3)
Held = Iterator[tuple[str, Callable[[], bool]]]  # the token, and whether the lock is still held


def ask_parent(line: str) -> str:
    print(line, flush=True)
    return input()


@contextlib.contextmanager
def curl_lock() -> Held:
    """As a shell script does it: a background loop renews the lease."""
    hosts, stop = ask_parent("hosts").split(), threading.Event()
    renewed_at = time.monotonic()
    lease = curl(random.choice(hosts), "POST", f"/v1/leases?ttl={LOCK_TTL_S}s&key={urllib.parse.quote(LOCK, safe='')}").body.decode()

    def renew() -> None:
        nonlocal renewed_at
        while not stop.wait(LOCK_TTL_S / 5):
            sent_at = time.monotonic()
            with contextlib.suppress(Failed):
                curl(random.choice(hosts), "POST", f"/v1/leases/{lease}")
                renewed_at = sent_at

    threading.Thread(target=renew, daemon=True).start()
    try:
        etag = curl(random.choice(hosts), "PUT", f"/v1/kv/{LOCK}?lease={lease}&wait={LOCK_WAIT_S}s", b"curl", {"If-None-Match": "*"},
                    LOCK_WAIT_S).headers["ETag"]
        yield etag.strip('"'), lambda: time.monotonic() < renewed_at + TRUSTED_SHARE * LOCK_TTL_S
        curl(random.choice(hosts), "DELETE", f"/v1/kv/{LOCK}", None, {"If-Match": etag})
    finally:
        stop.set()
        curl(random.choice(hosts), "DELETE", f"/v1/leases/{lease}")


@contextlib.contextmanager
def library_lock(door: doors.Door) -> Held:
    lock = call(door.lock, LOCK.encode(), ttl=LOCK_TTL_S, timeout=LOCK_WAIT_S)
    with contextlib.suppress(Failed):  # after an unknown outcome too, held() must be right
        call(lock.update, b"updated")
    yield doors.etag(lock.token).strip('"'), lock.held
    call(lock.release)


def connected(connect: Callable[[str], doors.Door]) -> doors.Door:
    """A door has one seed, which may have moved away for good. After its first answer it knows all nodes."""
    while True:
        door = connect(f"{random.choice(ask_parent('hosts').split())}:7001")
        with contextlib.suppress(Failed):
            if call(door.one, {"op": "get", "key": LOCK.encode()}).code in ("ok", "not_found"):
                return door
        door.close()


def main(kind: str, driver: str) -> None:
    lock = curl_lock
    if kind == "go":
        lock = functools.partial(library_lock, clients.Go(lambda: ask_parent("hosts").split()))
    elif kind != "curl":
        connect = {"python": lambda node: doors.Python(node, TIMEOUT_S), "asyncio": lambda node: doors.Asyncio(node, TIMEOUT_S),
                   "c++": lambda node: clients.Cpp(node, driver)}[kind]
        lock = functools.partial(library_lock, connected(connect))
    while True:
        try:
            with lock() as (token, is_held):
                value = ask_parent(f"read {token}")
                if (value == "refused" or ask_parent(f"write {token} {int(value) + 1}") == "refused") and is_held():
                    ask_parent(f"trusts {token}")
        except Failed as failure:
            if failure.code not in (*TRANSIENT, "condition_failed", "lease_ended", "not_found"):
                raise
        time.sleep(REST_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
