"""The calls of Client.submit(). They retry only while somebody waits for their results."""

import math

from .blocking import BlockingNetwork
from .call import Call
from .process import process_id
from .protocol import Result


class Pending:
    """The operations of one Client.submit(). Any thread may use it."""

    def __init__(self, network: BlockingNetwork, call: Call, submitted: "dict[Pending, None]") -> None:
        self._network = network
        self._call = call
        self._submitted = submitted
        self._awaited_in = 0  # the process in which a thread is finishing the call
        submitted[self] = None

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
            await self._network.wait(self, math.inf)
        try:
            self._awaited_in = process_id()
            results = await self._call.resume()
        finally:
            self._awaited_in = 0
            self._network.wake(self)
        self._submitted.pop(self, None)
        return results
