"""Resolves host names without blocking, so that libzmq gets only numeric addresses.

libzmq's own lookups run on its I/O thread, where one slow name would stall every connection. Here each lookup has a
daemon thread, at most one per name, and the whole process shares the answers.
"""

import ipaddress
import os
import re
import socket
import threading
import time
from typing import Optional

# How old an answer may be before an attempt to connect, or an open connection, starts another lookup.
_AGE_TO_CONNECT = 0.5
_AGE_WHILE_CONNECTED = 5.0
_SLOW_LOOKUP = 2.0
_MAX_NAMES = 4096
_NAME_AND_PORT = re.compile(r"(?![0-9.]*:)([\w.-]+):([0-9]+)")


def _rank(address: str) -> tuple[bool, int, str]:
    """The order in which a node chooses the address to listen on."""
    parsed = ipaddress.ip_address(address)
    return parsed.is_loopback, parsed.version, address


class _Name:
    """The answers for one host name. A lookup replaces whole attributes, so readers need no lock."""

    def __init__(self, name: str) -> None:
        self._name = name
        self.addresses: list[str] = []  # while DNS fails, the last known ones
        self.worked: Optional[str] = None
        self._error: Optional[str] = None
        self._changed_at = -_AGE_WHILE_CONNECTED  # when the last lookup started or ended
        self._running = threading.Lock()

    def problem(self) -> Optional[str]:
        is_slow = not self.addresses and time.monotonic() >= self._changed_at + _SLOW_LOOKUP
        error = self._error or ("no answer from DNS" if is_slow else None)
        return error and f"cannot resolve {self._name}: {error}"

    def refresh(self, max_age: float) -> None:
        if time.monotonic() < self._changed_at + max_age or not self._running.acquire(blocking=False):
            return
        self._changed_at = time.monotonic()
        try:
            threading.Thread(target=self._look_up, name=f"distrikv resolves {self._name}", daemon=True).start()
        except RuntimeError as error:
            self._error = str(error)
            self._running.release()

    def wait(self, until: float) -> None:
        if self._running.acquire(timeout=max(0.0, until - time.monotonic())):
            self._running.release()

    def _look_up(self) -> None:
        try:
            found = socket.getaddrinfo(self._name, None, type=socket.SOCK_STREAM)
            self.addresses, self._error = sorted({str(one[4][0]) for one in found}, key=_rank), None
        except (OSError, ValueError) as error:
            self._error = getattr(error, "strerror", None) or str(error)
            if getattr(error, "errno", None) == socket.EAI_NONAME:
                self.addresses = []
        finally:
            self._changed_at = time.monotonic()
            self._running.release()


_names: dict[str, _Name] = {}
os.register_at_fork(after_in_child=_names.clear)  # the child has none of the lookups' threads


def lookup_problem(endpoint: str) -> Optional[str]:
    """Why the endpoint's host name has no address, if that is known."""
    name = _names.get(endpoint.rpartition(":")[0])
    return None if name is None or name.addresses else name.problem()


class Destination:
    """Chooses the addresses for one connection. Anything but "name:port" is passed on unchanged."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.problem: Optional[str] = None  # why the last lookup failed, as of choose()
        self._name: Optional[_Name] = None
        self._address: Optional[str] = None
        self._failed: set[Optional[str]] = set()
        if match := _NAME_AND_PORT.fullmatch(endpoint):
            if len(_names) > _MAX_NAMES:
                _names.clear()
            self._name, self._port = _names.setdefault(match[1], _Name(match[1])), match[2]

    def choose(self) -> Optional[str]:
        """The numeric endpoint to try, or None if none is known. Never blocks."""
        if self._name is None:
            return self.endpoint
        self._name.refresh(_AGE_TO_CONNECT)
        self.problem, untried = self._name.problem(), self._untried()
        self._address = self._name.worked if self._name.worked in untried else next(iter(untried), None)
        if self._address is None:
            return None
        return f"[{self._address}]:{self._port}" if ":" in self._address else f"{self._address}:{self._port}"

    def wait(self, until: float) -> None:
        """Blocks until the running lookup ends, or until that time.monotonic() value."""
        if self._name is not None:
            self._name.wait(until)

    def note_success(self) -> None:
        if self._name is not None:
            self._name.worked = self._address

    def note_failure(self) -> bool:
        """Returns whether the name has another address."""
        self._failed.add(self._address)
        if self._untried():
            return True
        self._failed.clear()
        return False

    def has_moved(self) -> bool:
        """Whether the name now leads elsewhere than the last choice. Another node may have that address."""
        if self._name is None or self._address is None:
            return False
        self._name.refresh(_AGE_WHILE_CONNECTED)
        addresses = self._name.addresses
        return bool(addresses) and self._address not in addresses

    def _untried(self) -> list[str]:
        addresses = [] if self._name is None else self._name.addresses
        return [address for address in addresses if address not in self._failed]
