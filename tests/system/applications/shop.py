"""The application of test_application_servers.py, for WSGI and ASGI. POST /NUMBER places an order.

As a program, it passes the orders to a multiprocessing pool: shop.py HOST PORT
"""

import asyncio
import contextlib
import functools
import json
import multiprocessing
import os
import socketserver
import sys
import time
import wsgiref.simple_server
from collections.abc import Callable
from typing import Any

import distrikv

client = distrikv.Client(timeout=50, exactly_once=True)
with client.lock("starting"):  # so that a server forks a client that has connections, and has had a background thread
    client.increment("starts")


def sell(transaction: distrikv.Transaction) -> int:
    stock, sold = map(int, transaction.get_many(["stock", "sold"]))
    transaction.put("stock", str(stock - 1))
    transaction.put("sold", str(sold + 1))
    return sold + 1


def write_invoice() -> int:
    with client.lock("invoicing", ttl=50) as lock:
        number = int(client.get("invoices")) + 1
        time.sleep(0.002)  # lets another greenlet ask for the lock
        client.execute_atomically([lock.check(), distrikv.put("invoices", str(number))])
    return number


def order(path: str) -> bytes:
    key = f"receipts{path}/"
    with contextlib.closing(client.watch(key)) as events:
        assert next(events).kind == "open"
        receipt = {"orders": client.increment("orders"), "sold": client.transact(sell), "invoices": write_invoice()}
        client.put(key, json.dumps({**receipt, "path": path, "process": os.getpid()}))
        event = next(event for event in events if event.kind != "open")
    assert event.kind == "put", event
    return event.value


def wsgi(environment: dict[str, Any], start_response: Any, handle: Callable[[str], bytes] = order) -> list[bytes]:
    body = handle(environment["PATH_INFO"])
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]


async def asgi(scope: dict[str, Any], _: Any, send: Any) -> None:
    body = await asyncio.to_thread(order, scope["path"])
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body})


class ThreadingServer(socketserver.ThreadingMixIn, wsgiref.simple_server.WSGIServer):
    request_queue_size = 64


if __name__ == "__main__":
    host, port = sys.argv[1:]
    with multiprocessing.get_context("fork").Pool(4, maxtasksperchild=10) as pool:
        application = functools.partial(wsgi, handle=lambda path: pool.apply(order, [path]))
        wsgiref.simple_server.make_server(host, int(port), application, ThreadingServer).serve_forever()
