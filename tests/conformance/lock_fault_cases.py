"""The cases of locks that need a fault. Each gets a cluster of one node, "a", and runs all client libraries side by side.

tests/system/test_lock_faults.py runs them."""

import contextlib
import multiprocessing.pool
import os
import pathlib
import subprocess
import time
import unittest.mock
from collections.abc import Iterator
from typing import Any

import distrikv
import doors
import go_door
from keys import raises
from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from typescript_door import ABSENCE, MODULES, TypeScript

LONG = 600  # seconds: no lease expires, and no renewal is due


@contextlib.contextmanager
def libraries(nodes: Cluster, timeout: float = PATIENCE_S) -> Iterator[list[Any]]:
    node = nodes.rpc("a")
    made = [doors.Python(node, timeout), doors.Asyncio(node, timeout), doors.Cpp(node, str(PROGRAMS / "conformance_driver"))]
    if not ABSENCE:
        made += [TypeScript(lambda: [f"{nodes.hosts['a']}:8080"], timeout, name) for name in MODULES]
    if not go_door.ABSENCE:
        made.append(go_door.Go(lambda: [f"{nodes.hosts['a']}:8080"], timeout))
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(door)) for door in made]


def administer(nodes: Cluster, *words: str) -> None:
    done = nodes.cli(*words)
    assert done.returncode == 0, done.stderr


def add_holder(nodes: Cluster) -> pathlib.Path:
    """Returns the credentials of a user of a secure cluster. Its second grant keeps its renewals working without the first."""
    credentials = nodes.folder / "ada.json"
    administer(nodes, "user", "add", "ada", "--write", "locks/", "--write", "other/", "--out", str(credentials))
    return credentials


def a_holder_that_is_refused_loses_its_lock(nodes: Cluster) -> None:
    with unittest.mock.patch.dict(os.environ, DISTRIKV_CREDENTIALS=str(add_holder(nodes))), libraries(nodes) as clients:
        locks = [door.lock(f"locks/{door.name}".encode(), b"", LONG) for door in clients]
        told = [door.notice_of_loss(lock) for door, lock in zip(clients, locks)]
        administer(nodes, "user", "revoke", "ada", "--prefix", "locks/")
        eventually(lambda: all(one() for one in told[:3]), "the holders are told")
        administer(nodes, "del-all", "locks/")  # over HTTP, a wait that has begun is not refused before its end
        eventually(lambda: all(one() for one in told), "all holders are told")
        assert not any(lock.held() for lock in locks)


def a_command_whose_holder_is_refused_is_ended(nodes: Cluster) -> None:
    words = nodes.command("lock", "locks/cli", f"--ttl={LONG}s", "--", "sh", "-c", "echo; exec cat", credentials=add_holder(nodes))
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "\n", holder.stderr.read()
        administer(nodes, "user", "revoke", "ada", "--prefix", "locks/")
        assert holder.wait(PATIENCE_S) == 125 and "refused its holder" in holder.stderr.read()


def a_lock_stays_lost_after_its_time_of_trust(nodes: Cluster) -> None:  # L3
    with libraries(nodes) as clients:
        locks = [door.lock(door.name.encode(), b"", 4) for door in clients]
        told = [door.notice_of_loss(lock) for door, lock in zip(clients, locks)]
        leases = [door.lease(4) for door in clients]
        nodes.freeze("a")
        try:
            eventually(lambda: all(one() for one in told) and not any(lease.alive() for lease in leases), "the trust ends")
        finally:
            nodes.thaw("a")
        eventually(lambda: all(lease.alive() for lease in leases), "renewals succeed again")
        for lock in locks:
            assert not lock.held()
            with raises(distrikv.LeaseEnded):
                lock.update(b"late")


def begin_outage(nodes: Cluster, clients: list[Any]) -> None:
    """Once every client has had an answer. Before that, its timeout would end a wait."""
    def is_answered(door: Any) -> bool:
        with contextlib.suppress(distrikv.Unavailable):
            return door.wait(b"missing", None, 0) is None
        return False

    eventually(lambda: all(map(is_answered, clients)), "every client has had an answer")
    nodes.kill("a")


def a_waiter_outlasts_an_outage_that_began_before_it(nodes: Cluster) -> None:
    with libraries(nodes, 1) as clients, libraries(nodes, 1) as hasty, multiprocessing.pool.ThreadPool(len(clients)) as pool:
        begin_outage(nodes, clients)
        waiters = [pool.apply_async(door.lock, (door.name.encode(), b"", LONG, PATIENCE_S)) for door in clients]
        for door in hasty:
            with raises(distrikv.Unavailable):
                door.lock(b"hasty", b"", LONG, 0)
        time.sleep(1)  # so each waiter's first attempt has failed too
        nodes.start("a")
        assert all(waiter.get(2 * PATIENCE_S).held() for waiter in waiters)


def a_wait_for_a_prefix_outlasts_an_outage_that_began_before_it(nodes: Cluster) -> None:
    assert nodes.http("a", "PUT", "/v1/kv/awaited/1", b"v").status == 201
    with libraries(nodes, 1) as clients, multiprocessing.pool.ThreadPool(len(clients)) as pool:
        begin_outage(nodes, clients)
        waiters = [pool.apply_async(door.wait_prefix, (b"awaited/", None, PATIENCE_S)) for door in clients]
        time.sleep(2)  # longer than the clients' timeout
        nodes.start("a")
        assert all(len(waiter.get(2 * PATIENCE_S).items) == 1 for waiter in waiters)
