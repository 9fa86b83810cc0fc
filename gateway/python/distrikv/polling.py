"""Waits for replies without an event loop, through the `select` module, which gevent patches."""

import contextlib
import os
import select
import time
import weakref
from collections.abc import Callable, Iterable
from typing import Optional

from .connection import Connection
from .network import Network
from .process import process_id

_PIPE_BYTES = 4096
LONGEST_POLL = 3600.0  # the system's timeouts have a limit


def _close_pipe(process: int, *ends: int) -> None:
    if process == process_id():  # a forked child may have reused the numbers
        for end in ends:
            os.close(end)


class _Bell:
    """Interrupts a poll. It closes with its last reference, so no thread can write to a descriptor that was reused."""

    def __init__(self) -> None:
        self.descriptor, self._writer = ends = os.pipe()
        weakref.finalize(self, _close_pipe, process_id(), *ends).atexit = False
        for end in ends:
            os.set_blocking(end, False)

    def ring(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.write(self._writer, b"!")

    def clear(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.readv(self.descriptor, [bytearray(_PIPE_BYTES)])  # eventlet's read() would wait


def make_poll(bell: _Bell, descriptors: Iterable[int]) -> Callable[[float], list[tuple[int, int]]]:
    """The function takes milliseconds, and returns the readable descriptors, each with its events. It is not reentrant."""
    watched = [bell.descriptor, *descriptors]
    try:
        poller = select.poll()
    except AttributeError:  # eventlet removes it
        return lambda timeout_ms: [(one, 0) for one in select.select(watched, [], [], timeout_ms / 1000)[0]]
    for descriptor in watched:
        poller.register(descriptor, select.POLLIN)
    return poller.poll


def poll(bell: _Bell, descriptors: Iterable[int], timeout: float) -> list[tuple[int, int]]:
    return make_poll(bell, descriptors)(1000 * timeout)


class PollingNetwork(Network):
    """A subclass passes _poll_arguments() to poll(), and its result to _after_poll()."""

    def close(self) -> None:
        super().close()
        self._bell: Optional[_Bell] = None

    def on_readable(self, connection: Connection) -> None:
        self._unread.add(connection)
        self._poll_again()

    def _reset(self) -> None:
        super()._reset()
        self._bell = None
        self._polled: dict[int, Connection] = {}  # by descriptor; replaced at each change, because poll() may be reading it
        self._unread: set[Connection] = set()

    def _poll_again(self) -> None:
        """What to poll for has changed."""

    def _ensure_bell(self) -> _Bell:
        self._bell = self._bell or _Bell()
        return self._bell

    def _ring(self) -> None:
        if (bell := self._bell) is not None:
            bell.ring()

    def _start_dialing(self) -> None:
        self._poll_again()

    def _start_reading(self, connection: Connection) -> None:
        self._set_polled({**self._polled, connection.descriptor: connection})

    def _stop_reading(self, connection: Connection) -> None:
        self._set_polled({descriptor: one for descriptor, one in self._polled.items() if one is not connection})

    def _set_polled(self, polled: dict[int, Connection]) -> None:
        self._polled = polled
        self._poll_again()

    def _poll_arguments(self, until: float) -> tuple[_Bell, Iterable[int], float]:
        timeout = until - time.monotonic()
        if self._unread or timeout < 0:
            timeout = 0.0
        elif self._dialing:
            timeout = min(timeout, self._dial_pause())
        return self._bell or self._ensure_bell(), self._polled, timeout if timeout < LONGEST_POLL else LONGEST_POLL

    def _after_poll(self, events: Iterable[tuple[int, int]]) -> None:
        for descriptor, _ in events:
            if descriptor in self._polled:
                self._read(self._polled[descriptor])
            elif self._bell is not None:
                self._bell.clear()
        if self._dialing:
            self._advance_dialers()
        if self._unread:
            unread, self._unread = self._unread, set()
            for connection in unread:
                self._read(connection)
