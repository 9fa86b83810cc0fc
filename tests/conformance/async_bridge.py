"""Lets synchronous tests drive an AsyncClient, whose event loop runs on a thread of its own."""

import asyncio
import threading
import types
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

import distrikv


class AsyncBridge:
    """Has the methods of distrikv.Client."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        self._client = distrikv.AsyncClient(*arguments, **options)
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._wait(self._client.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def transact(self, function: Callable[[Any], Any], **options: Any) -> Any:
        """The function is synchronous, and runs on a third thread."""
        async def call(txn: distrikv.AsyncTransaction) -> Any:
            reads = {name: lambda what, read=getattr(txn, name): self._wait(read(what)) for name in ("get", "get_many", "scan")}
            return await asyncio.to_thread(function, types.SimpleNamespace(put=txn.put, delete=txn.delete, add=txn.add, **reads))
        return self._wait(self._client.transact(call, **options))

    def lease(self, ttl: float) -> Any:
        lease = self._wait(self._client.lease(ttl))
        return types.SimpleNamespace(id=lease.id, alive=lease.alive, revoke=lambda: self._wait(lease.revoke()))

    def lock(self, *arguments: Any, **options: Any) -> Any:
        lock = self._wait(self._client.lock(*arguments, **options))
        return types.SimpleNamespace(token=lock.token, check=lock.check, held=lock.held, release=lambda: self._wait(lock.release()),
                                     update=lambda value: self._wait(lock.update(value)),
                                     on_lost=lambda callback: self._loop.call_soon_threadsafe(lock.on_lost, callback))

    def __getattr__(self, name: str) -> Any:
        def method(*arguments: Any, **options: Any) -> Any:
            result = getattr(self._client, name)(*arguments, **options)
            return self._iterate(result) if isinstance(result, AsyncIterator) else self._wait(result)
        return method

    def _iterate(self, items: AsyncIterator[Any]) -> Iterator[Any]:
        while (item := self._wait(anext(items, None))) is not None:
            yield item

    def _wait(self, awaitable: Awaitable[Any]) -> Any:
        async def result() -> Any:
            return await awaitable
        return asyncio.run_coroutine_threadsafe(result(), self._loop).result()
