"""Python's Client, with a thread for each call, or its AsyncClient. ../README.md has the protocol.

    driver.py threads|asyncio SETTINGS
"""

import asyncio
import json
import os
import sys
import threading
from typing import Any

import distrikv
import interface

Call = dict[str, Any]
SETTINGS = json.loads(sys.argv[2])
IS_EXTENDED = SETTINGS.get("interface", False)
ERRORS = Exception if IS_EXTENDED else (distrikv.DistriKVError, TimeoutError)
locks: dict[str, Any] = {}
output = threading.Lock()


def connect(kind: type) -> Any:
    if IS_EXTENDED:
        return interface.Extension(kind)
    return kind(SETTINGS["rpc"], SETTINGS["timeout_ms"] / 1000 or None, exactly_once=True, credentials=SETTINGS["credentials"])


def report(call: Call, result: Any) -> None:
    value = getattr(result, "value", result)
    line = {"error": repr(result)} if isinstance(result, Exception) else {"value": value.decode() if isinstance(value, bytes) else ""}
    details = interface.details(result) if IS_EXTENDED else {}
    with output:
        os.write(1, f"{json.dumps({'id': call['id'], **line, **details})}\n".encode())


def begin(client: Any, call: Call, timeout_s: float | None) -> Any:
    key = call["key"]
    if IS_EXTENDED and call["verb"] in interface.VERBS:
        return client.begin(call)
    return {"get": lambda: client.get(key), "get_replica": lambda: client.get(key, True), "increment": lambda: client.increment(key),
            "put": lambda: client.put(key, call["data"], lease=call["lease"] or None),
            "wait": lambda: client.wait(key), "lock": lambda: client.lock(key, ttl=SETTINGS["ttl_ms"] / 1000, timeout=timeout_s),
            "release": lambda: locks.pop(key).release()}[call["verb"]]()


def keep(call: Call, result: Any) -> Any:
    if call["verb"] == "lock":
        locks[call["key"]] = result
    return result


def look(call: Call) -> bytes:
    return b"held" if call["verb"] == "held" and locks[call["key"]].held() else b""


def run_in_thread(client: distrikv.Client, call: Call) -> None:
    try:
        if call["verb"] in ("held", "ping"):
            report(call, look(call))
        elif call["verb"] == "watch":
            with client.watch(call["key"], initial=True) as events:
                report(call, next(event for event in events if event.kind == "put"))
        else:
            report(call, keep(call, begin(client, call, call["deadline_ms"] / 1000 or None)))
    except ERRORS as error:
        report(call, error)


async def outcome(client: distrikv.AsyncClient, call: Call) -> Any:
    if call["verb"] in ("held", "ping"):
        return look(call)
    if call["verb"] == "watch":
        async with client.watch(call["key"], initial=True) as events:
            return await anext(event async for event in events if event.kind == "put")
    return keep(call, await begin(client, call, None))


async def run_in_task(client: distrikv.AsyncClient, call: Call) -> None:
    try:
        async with asyncio.timeout(call["deadline_ms"] / 1000 or None):
            report(call, await outcome(client, call))
    except ERRORS as error:
        report(call, error)


def serve_with_threads() -> None:
    client = connect(distrikv.Client)
    for line in sys.stdin:
        for call in json.loads(line):
            threading.Thread(target=run_in_thread, args=(client, call)).start()


async def serve_with_tasks() -> None:
    client = connect(distrikv.AsyncClient)
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for call in json.loads(line):
                tasks.create_task(run_in_task(client, call))


if sys.argv[1] == "threads":
    serve_with_threads()
else:
    asyncio.run(serve_with_tasks())
