"""Detects forks. Python's fork hooks are not enough, because servers such as uWSGI fork in C and do not run them."""

import os
from collections.abc import Callable
from typing import Generic, Optional, TypeVar

T = TypeVar("T")
_generation = 0  # above the bits of a pid, which a process can inherit from an ancestor that has exited


def _next_generation() -> None:
    global _generation
    _generation += 1 << 32


os.register_at_fork(after_in_child=_next_generation)


def process_id() -> int:
    """Differs from that of every process from which this one was forked."""
    return os.getpid() + _generation


class PerProcess(Generic[T]):
    """A value that each process makes for itself at first use. If threads race, all get the same one."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._values: dict[int, T] = {}

    def peek(self) -> Optional[T]:
        """None before the first get() of this process."""
        return self._values.get(process_id())

    def get(self) -> T:
        try:
            return self._values[process_id()]
        except KeyError:
            return self._values.setdefault(process_id(), self._make())
