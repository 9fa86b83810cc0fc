"""The calls of Client.submit(). They retry only while somebody waits for their results, or for a call behind them."""

import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from .blocking import BlockingNetwork
from .call import PATIENCE, Call
from .process import process_id
from .protocol import Result

T = TypeVar("T")


class Pending:
    """The operations of one Client.submit(). Any thread may use it."""

    def __init__(self, network: BlockingNetwork, call: Call, submitted: "dict[Pending, None]") -> None:
        self._network = network
        self._call = call
        self._submitted = submitted
        self._awaited_in = 0  # the process in which a thread is finishing the call
        submitted[self] = None
        network.guard_queue.set_retry(call, self._retry)

    def done(self) -> bool:
        """Processes the replies that have arrived, and returns whether all results are known."""
        return self._network.run(self._poll())

    def result(self) -> list[Result]:
        """Waits and retries as execute() does, and returns its results. The timeout runs from the submission."""
        return self._network.run(self._finish())

    async def _poll(self) -> bool:
        if not self._call.is_done:
            self._network.drain()
        return self._call.is_done and self._awaited_in != process_id()

    async def _finish(self) -> list[Result]:
        while self._awaited_in == process_id():
            await self._network.wait(self, time.monotonic() + PATIENCE)
        results = await self._alone(self._call.resume)
        self._submitted.pop(self, None)
        return results

    async def _retry(self) -> None:
        if self._awaited_in != process_id():
            await self._alone(self._call.retry)

    async def _alone(self, work: Callable[[], Awaitable[T]]) -> T:
        try:
            self._awaited_in = process_id()
            return await work()
        finally:
            self._awaited_in = 0
            self._network.wake(self)
