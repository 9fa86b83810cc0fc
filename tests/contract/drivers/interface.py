"""What driver.py adds for the part `interface`. With threads, these coroutines never suspend."""

import asyncio
import collections
import contextlib
import inspect
import json
import threading
import time
import traceback
from collections.abc import Awaitable, Callable
from typing import Any

import distrikv

HEAD_START_S = 0.1  # for a thread to begin its read
MISSING = object()
NOT_JSON = {"nan": float("nan"), "infinity": [float("inf")], "function": {"a": print}, "nothing": MISSING}
Verb = Callable[[Any, str, str], Any]
records: dict[object, list[dict[str, Any]]] = collections.defaultdict(list)  # by caller
kept: dict[str, Any] = {}  # leases and jobs
background: list[object] = []


def caller() -> object:
    with contextlib.suppress(RuntimeError):
        return asyncio.current_task()
    return threading.current_thread()


def dump_of(error: BaseException | None) -> str:
    if error is None:
        return ""
    return f"{error!r} {vars(error)} {''.join(traceback.format_exception(error))} {dump_of(error.__cause__ or error.__context__)}"


def details(result: Any) -> dict[str, Any]:
    """The further fields of a call's line."""
    fields: dict[str, Any] = {"records": records.pop(caller(), [])}
    if isinstance(result, Exception):
        key = getattr(result, "key", None) or ""
        fields["failure"] = {"kind": type(result).__name__.lower(), "text": str(result), "index": getattr(result, "operation", None),
                             "key": key.decode(errors="replace") if isinstance(key, bytes) else key, "dump": dump_of(result)}
    return fields


def record(info: Any) -> None:
    records[caller()].append({"operation": info.operation, "key": info.key, "duration_ms": info.duration * 1000, "attempts": info.attempts,
                              "node": info.node, "error": str(info.error or ""), "retry_cause": info.retry_cause,
                              "dump": f"{info!r} {dump_of(info.error)}"})


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


def without_loop(work: Awaitable[Any]) -> Any:
    try:
        work.__await__().send(None)
    except StopIteration as end:
        return end.value


def operations_of(data: str) -> list[Any]:
    """A key alone is incremented, and one with the value "?" is read."""
    return [distrikv.get(key) if value == ["?"] else distrikv.put(key, *value) if value else distrikv.increment(key) for key, *value in json.loads(data)]


async def scan(client: Any, prefix: str, _: str) -> bytes:
    entries = client.scan(prefix)
    return b"%d" % len([one async for one in entries] if client.is_async else list(entries))


async def lease(client: Any, name: str, ttl_ms: str) -> None:
    kept[name] = await done(client.lease(int(ttl_ms) / 1000))


async def take(client: Any, queue: str, _: str) -> bytes:
    kept[queue] = await done(client.queue(queue).take(wait=None))
    return str(kept[queue].receipt).encode()


async def find(client: Any, queue: str, job_id: str) -> bytes:
    job = await done(client.queue(queue).find(job_id))
    return json.dumps([job.state, job.value.decode(), job.tries, job.error or ""]).encode() if job else b"missing"


async def changed(result: Any) -> bytes:
    return b"changed" if await done(result) else b"missing"


async def add_once(client: Any, queue: str, name: str) -> bytes:
    return str(await done(client.queue(queue).add(name, once=name))).encode()


async def delayed_errors(client: Any, queue: str, _: str) -> bytes:
    jobs = client.queue(queue).jobs("delayed")
    return json.dumps([job.error for job in ([one async for one in jobs] if client.is_async else jobs)]).encode()


async def get_json(client: Any, key: str, _: str) -> bytes:
    value = await done(client.get_json(key, default=MISSING))
    return b"missing" if value is MISSING else json.dumps(value).encode()


async def lower(transaction: Any, key: str) -> None:
    transaction.put(key, str(int(await done(transaction.get(key))) - 1))


def transact(client: Any, function: Callable[[Any], Awaitable[None]]) -> Any:
    return client.transact(function if client.is_async else lambda transaction: without_loop(function(transaction)))


def transact_carelessly(client: Any, stock: str, order: str, pauses: bool) -> Any:
    async def lower_quietly(transaction: Any) -> None:
        with contextlib.suppress(Exception):
            await lower(transaction, stock)

    async def function(transaction: Any) -> None:
        transaction.put(order, "1")
        if client.is_async:
            background.append(asyncio.create_task(lower_quietly(transaction)))
            if pauses:
                await asyncio.sleep(0)
        else:
            threading.Thread(target=without_loop, args=(lower_quietly(transaction),)).start()
            time.sleep(HEAD_START_S)

    return transact(client, function)


VERBS: dict[str, Verb] = {
    "connect": lambda client, _, data: client.connect(**json.loads(data)),
    "background": lambda *_: json.dumps([one["operation"] for some in list(records.values()) for one in some]).encode(),
    "delete": lambda client, key, _: client.delete(key),
    "touch": lambda client, key, _: client.touch(key, 3600),
    "increment_hex": lambda client, key, _: client.increment(bytes.fromhex(key)),
    "get_many": lambda client, keys, _: client.get_many(keys.split()),
    "batch": lambda client, _, data: client.execute(operations_of(data)),
    "atomic_batch": lambda client, _, data: client.execute_atomically(operations_of(data)),
    "scan": scan,
    "count": lambda client, prefix, _: client.count(prefix),
    "delete_all": lambda client, prefix, _: client.delete_all(prefix),
    "lease": lease,
    "revoke": lambda _, name, __: kept[name].revoke(),
    "queue_add": lambda client, queue, data: client.queue(queue).add(data),
    "queue_take": take,
    "queue_finish": lambda _, queue, __: kept[queue].finish(),
    "queue_set_aside": lambda _, queue, __: kept[queue].set_aside("failed"),
    "queue_status": lambda client, queue, _: client.queue(queue).counts(),
    "queue_add_once": add_once,
    "queue_give_back": lambda _, queue, error: kept[queue].give_back(3600, error=error),
    "queue_errors": delayed_errors,
    "queue_find": find,
    "queue_cancel": lambda client, queue, job_id: changed(client.queue(queue).cancel(job_id)),
    "queue_start": lambda client, queue, job_id: changed(client.queue(queue).start(job_id)),
    "cancel_nothing": lambda client, queue, _: client.queue(queue).cancel(None),
    "revive_nothing": lambda client, queue, _: client.queue(queue).revive(None),
    "delete_dead_nothing": lambda client, queue, _: client.queue(queue).delete_dead(None),
    "delete_all_nothing": lambda client, *_: client.delete_all(None),
    "get_json": get_json,
    "put_json": lambda client, key, data: client.put_json(key, json.loads(data), ttl=3600),
    "put_not_json": lambda client, key, data: client.put_json(key, NOT_JSON[data]),
    "transact": lambda client, key, _: transact(client, lambda transaction: lower(transaction, key)),
    "transact_carelessly": lambda client, stock, order: transact_carelessly(client, stock, order, False),
    "transact_carelessly_and_pause": lambda client, stock, order: transact_carelessly(client, stock, order, True),
}


class Extension:
    """Stands for the client that the verb `connect` has created last."""

    def __init__(self, kind: type) -> None:
        self.is_async = kind is distrikv.AsyncClient
        self._kind = kind
        self._client: Any = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    def connect(self, nodes: list[str] | None = None, hook: str = "", timeout_ms: int = 0, credentials: str | None = None, **_: Any) -> None:
        hooks = {"record": record, "throw": self._throw, "call": self._count_put}
        self._client = self._kind(nodes, timeout_ms / 1000 or None, credentials=credentials, **({"on_call": hooks[hook]} if hook else {}))

    def begin(self, call: dict[str, Any]) -> Any:
        result = done(VERBS[call["verb"]](self, call["key"], call["data"]))
        return result if self.is_async else without_loop(result)

    def _throw(self, _: Any) -> None:
        raise ValueError("the hook is broken")

    def _count_put(self, info: Any) -> None:
        if info.operation == "put":
            result = self._client.increment(f"{info.key}/seen")
            background.append(asyncio.ensure_future(result) if self.is_async else result)
