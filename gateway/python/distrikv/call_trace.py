"""What the hook `on_call` learns about a call. A client without a hook creates none of this."""

import contextlib
import contextvars
import dataclasses
import logging
from collections.abc import Callable, Iterator
from typing import Optional, TypeVar

from .clock import monotonic
from .key_text import text_of

A = TypeVar("A")
T = TypeVar("T")


@dataclasses.dataclass(frozen=True)
class CallInfo:
    """A call that has ended. It holds no value, token or receipt."""

    operation: str  # such as "get", "put" or "batch"
    key: str  # or a batch's first key, the prefix, or the queue's name; empty if there is none
    duration: float  # in seconds, with all waits and retries
    attempts: int  # 1 without a retry; 0 if no node was tried
    node: str  # of the last attempt
    error: Optional[BaseException]  # what the caller gets
    retry_cause: str  # the node of the last attempt that was repeated, and what happened there; empty without a retry


Hook = Callable[[CallInfo], object]


class CallTrace:
    """Counts the attempts of one call. Its further requests, as to other shards, are attempts only after a failure."""

    def __init__(self, hook: Hook, operation: str, key: object) -> None:
        self._hook, self._operation, self._key = hook, operation, key
        self._began = monotonic()
        self._attempts = 0
        self._node = self._failure = self._retry_cause = ""

    @contextlib.contextmanager
    def as_current(self) -> Iterator[None]:
        token = current_trace.set(self)
        try:
            yield
        finally:
            with contextlib.suppress(ValueError):  # another thread ends the coroutine of a caller that has left
                current_trace.reset(token)

    def run(self, call: Callable[[A], T], argument: A) -> T:
        """Traces and reports a call that is no coroutine."""
        try:
            with self.as_current():
                result = call(argument)
        except BaseException as error:
            self.report(error)
            raise
        self.report(None)
        return result

    def note_attempt(self, node: str) -> None:
        if self._failure or not self._attempts:
            self._attempts += 1
            self._retry_cause, self._failure = self._failure, ""
        self._node = node

    def note_failure(self, node: str, problem: str) -> None:
        self._failure = f"{node}: {problem.removeprefix(f'{node}: ')}"

    def report(self, error: Optional[BaseException]) -> None:
        """Calls the application."""
        info = CallInfo(self._operation, text_of(self._key), monotonic() - self._began, self._attempts, self._node, error,
                        self._retry_cause)
        try:
            self._hook(info)
        except Exception:
            logging.getLogger("distrikv").exception("on_call has failed")


current_trace: contextvars.ContextVar[Optional[CallTrace]] = contextvars.ContextVar("distrikv.call", default=None)
