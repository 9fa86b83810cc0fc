"""One HTTP GET on asyncio streams, for watches. With HTTP/1.0 the body has no chunks and ends with the connection."""

import asyncio
import re
from collections.abc import Mapping
from typing import Optional

from .network import HTTP_READ_BYTES


class AsyncResponse:
    """Starts the request. Implements network.HttpResponse once wait_for_head() has returned."""

    def __init__(self, endpoint: str, target: str, headers: Mapping[str, str]) -> None:
        lines = [f"GET {target} HTTP/1.0", f"Host: {endpoint}", *(f"{name}: {text}" for name, text in headers.items())]
        for line in lines:
            if not line.isprintable():
                raise ValueError(f"invalid HTTP header {line!r}")
        self.status = 0
        self._loop = asyncio.get_running_loop()
        self._writer: Optional[asyncio.StreamWriter] = None
        self._silent_since: Optional[float] = None  # outlasts a cancelled read
        self._opening = asyncio.create_task(self._open(endpoint, "\r\n".join([*lines, "", ""]).encode()))

    async def wait_for_head(self, timeout: float) -> None:
        """Raises OSError. Any failure closes the connection."""
        try:
            # Not wait_for(), which can swallow a cancellation before Python 3.12.
            await asyncio.wait([self._opening], timeout=timeout)
            if not self._opening.done() or self._opening.cancelled():
                raise TimeoutError("timed out")
            self._opening.result()
        except BaseException:
            self.close()
            raise

    async def read(self, timeout: float) -> bytes:
        reader = self._opening.result()
        self._silent_since = self._silent_since or self._loop.time()
        timer = self._loop.call_at(self._silent_since + timeout, reader.set_exception, TimeoutError("timed out"))
        try:
            chunk = await reader.read(HTTP_READ_BYTES)
        finally:
            timer.cancel()
        self._silent_since = None
        return chunk

    def close(self) -> None:
        if self._loop.is_closed():
            return
        self._opening.cancel()
        if self._writer is not None:
            self._writer.close()

    async def _open(self, endpoint: str, request: bytes) -> asyncio.StreamReader:
        host, _, port = endpoint.rpartition(":")
        reader, self._writer = await asyncio.open_connection(host.strip("[]"), int(port))
        self._writer.write(request)
        try:
            status = re.match(rb"HTTP/1\.\d (\d{3})", await reader.readuntil(b"\r\n\r\n"))
        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            status = None
        if status is None:
            raise ConnectionError("no valid HTTP response")
        self.status = int(status[1])
        return reader
