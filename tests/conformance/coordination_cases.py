"""The cases of leases, locks and waits. `keys.other` is the second party in each."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator

import distrikv
from distrikv.operations import LEASE_REVOKE, on_lease
from keys import SPREAD, Keys, expect, raises
from nodes import eventually

LONG = 600  # seconds: no lease expires, and no wait ends by itself


@contextlib.contextmanager
def soon(action: Callable[[], object]) -> Iterator[None]:
    """Runs it while the block most likely waits. The cases hold in either order."""
    timer = threading.Timer(0.05, action)
    timer.start()
    try:
        yield
    finally:
        timer.join()


def a_lease_holds_keys_on_any_shards(keys: Keys) -> None:
    with keys.other.lease(LONG) as lease:
        for name in SPREAD[:4]:
            expect(keys.leased("put", name, lease.id, value=b"v"), "ok", created=True)
        expect(keys.put(SPREAD[0], b"detached"), "ok")
        assert keys.get(SPREAD[1]).ttl_ms == 1000 * LONG
        assert keys.other.get_record(keys.prefix + SPREAD[1]).lease == lease.id
    eventually(lambda: keys.other.count(keys.prefix) == 1, "the keys of the lease are deleted")
    expect(keys.get(SPREAD[0]), "ok", b"detached")
    expect(keys.leased("put", b"late", lease.id, value=b"v"), "lease_ended")
    expect(keys.get(b"late"), "not_found")


def a_touch_and_a_batch_take_a_lease(keys: Keys) -> None:
    puts = [{"op": "put", "key": b"plain", "value": b"v"}, {"op": "put", "key": b"leased", "value": b"v"}]
    with keys.other.lease(LONG) as lease:
        puts[1]["lease"] = lease.id
        for answer in keys.batch(*puts, spread=True):
            expect(answer, "ok")
        expect(keys.batch({"op": "touch", "key": b"plain", "lease": lease.id}, atomic=False)[0], "ok")
    eventually(lambda: keys.other.count(keys.prefix) == 0, "the keys of the lease are deleted")
    assert [answer.code for answer in keys.batch(*puts, spread=True)] == ["aborted", "lease_ended"]
    expect(keys.get(b"plain"), "not_found")


def a_lease_is_alive_until_it_is_revoked(keys: Keys) -> None:
    with raises(distrikv.BadRequest):
        keys.library().lease(1)
    lease = keys.library().lease(LONG)
    expect(keys.leased("put", b"k", lease.id, value=b"v"), "ok")
    assert lease.alive() and keys.library().wait(keys.prefix + b"k", None, 0).lease == lease.id
    for _ in range(2):
        lease.revoke()
    assert not lease.alive()
    eventually(lambda: keys.get(b"k").code == "not_found", "the keys of the lease are deleted")


def a_wait_ends_with_a_change_or_its_timeout(keys: Keys) -> None:
    key = keys.prefix + b"k"
    assert keys.library().wait(key, None, 0.02) is None
    with soon(lambda: keys.other.put(key, "first")):
        first = keys.library().wait(key, None, LONG)
    assert first.value == b"first"
    assert keys.library().wait(key, first.version, 0.02).version == first.version
    assert keys.library().wait(key, (1, 0), LONG).version == first.version
    with soon(lambda: keys.other.delete(key)):
        assert keys.library().wait(key, first.version, None) is None


def a_wait_for_a_prefix_returns_all_of_it(keys: Keys) -> None:
    names = [keys.prefix + name for name in SPREAD]
    assert keys.library().wait_prefix(keys.prefix, None, 0.02) == ([], (0, 0))
    with soon(lambda: keys.other.execute_atomically([distrikv.put(name, "v") for name in names])):
        items, etag = keys.library().wait_prefix(keys.prefix, None, LONG)
    assert [(item.key, item.value) for item in items] == [(name, b"v") for name in names]
    assert keys.library().wait_prefix(keys.prefix, etag, 0).etag == etag
    with soon(lambda: keys.other.delete(names[0])):
        assert [item.key for item in keys.library().wait_prefix(keys.prefix, etag, None).items] == names[1:]


def a_lock_has_one_holder_and_a_rising_token(keys: Keys) -> None:
    key, door = keys.prefix + b"lock", keys.library()
    first = keys.other.lock(key, "other", LONG)
    for timeout in 0, 0.02:
        with raises(distrikv.LockTimeout):
            door.lock(key, b"late", LONG, timeout)
    with soon(first.release):
        lock = door.lock(key, b"me", LONG)
    assert lock.held() and lock.token > first.token
    expect(keys.get(b"lock"), "ok", b"me", version=lock.token)
    assert lock.release() and not lock.held()
    expect(keys.get(b"lock"), "not_found")


def a_lost_lock_writes_and_releases_nothing(keys: Keys) -> None:  # K1
    key, door = keys.prefix + b"lock", keys.library()
    lock = door.lock(key, b"me", LONG)
    door.fenced_put(lock, keys.prefix + b"guarded", b"held")
    keys.other.put(key, "successor")
    with raises(distrikv.ConditionFailed):
        door.fenced_put(lock, keys.prefix + b"guarded", b"lost")
    eventually(lambda: not lock.held(), "the lock is lost")
    assert not lock.release()
    expect(keys.get(b"guarded"), "ok", b"held")
    expect(keys.get(b"lock"), "ok", b"successor")


def a_holder_is_told_of_its_loss(keys: Keys) -> None:
    key, door, other = keys.prefix + b"lock", keys.library(), keys.other
    for take_away in (lambda: other.delete(key), lambda: other.put(key, "thief", keep_ttl=True),
                      lambda: other.execute([on_lease(LEASE_REVOKE, other.get_record(key).lease)])):
        lock = door.lock(key, b"me", LONG)
        lock.update(b"still me")
        was_told = door.notice_of_loss(lock)
        assert lock.held() and not was_told()
        take_away()
        eventually(was_told, "the holder is told")
        assert not lock.held() and not lock.release()


def a_leader_updates_its_value_and_keeps_the_lock(keys: Keys) -> None:
    key, door = keys.prefix + b"lock", keys.library()
    lock = door.lock(key, b"starting", LONG)
    token, lease, was_told = lock.token, keys.other.get_record(key).lease, door.notice_of_loss(lock)
    for value in b"loading", b"", b"ready":
        time.sleep(0.1)  # the holder most likely waits for a change of its key by now
        lock.update(value)
        door.fenced_put(lock, keys.prefix + b"guarded", value)
    record = keys.other.get_record(key)
    assert (record.value, record.lease, lock.token) == (b"ready", lease, token) and record.version > token
    with raises(distrikv.LockTimeout):
        keys.other.lock(key, "other", LONG, 0.3)
    assert lock.held() and not was_told() and lock.release()
    with keys.other.lock(key, "other", LONG, 0) as successor:
        assert successor.token > record.version


def a_lost_lock_updates_nothing(keys: Keys) -> None:
    key = keys.prefix + b"lock"
    lock = keys.library().lock(key, b"me", LONG)
    version = keys.other.put(key, "successor")
    with raises(distrikv.ConditionFailed):
        lock.update(b"late")
    assert not lock.held() and not lock.release()
    expect(keys.get(b"lock"), "ok", b"successor", version=version)


COORDINATION_CASES = [
    a_lease_holds_keys_on_any_shards, a_touch_and_a_batch_take_a_lease, a_lease_is_alive_until_it_is_revoked,
    a_wait_ends_with_a_change_or_its_timeout, a_wait_for_a_prefix_returns_all_of_it, a_lock_has_one_holder_and_a_rising_token,
    a_lost_lock_writes_and_releases_nothing, a_holder_is_told_of_its_loss, a_leader_updates_its_value_and_keeps_the_lock,
    a_lost_lock_updates_nothing]
