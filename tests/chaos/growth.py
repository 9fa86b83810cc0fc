"""A client that makes the data grow steadily, and checks in the end that all of it is there."""

import contextlib
import random
import threading

from machines import Machines
from nodes import NO_ANSWER, request

VALUE_BYTES = 120_000
PAUSE_S = 0.05
TIMEOUT_S = 2


def value_of(number: int) -> bytes:
    return random.Random(number).randbytes(VALUE_BYTES)


class Growth:
    def __init__(self, cluster: Machines, total_bytes: int, choice: random.Random) -> None:
        self._cluster, self._choice = cluster, choice
        self._count, self._written = total_bytes // VALUE_BYTES, 0
        self._complete = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """It may be called again."""
        self._thread = self._thread or self._cluster.journal.repeat(self._write, PAUSE_S, self._complete)

    def is_complete(self) -> bool:
        return self._complete.is_set()

    def _write(self) -> None:
        host = self._cluster.hosts[self._choice.choice(self._cluster.running())]
        with contextlib.suppress(*NO_ANSWER):
            response = request(f"{host}:8080", "PUT", f"/v1/kv/growth/{self._written}", value_of(self._written), timeout_s=TIMEOUT_S)
            self._written += response.status < 300
        if self._written == self._count:
            self._complete.set()

    def check(self) -> None:
        node = self._cluster.running()[0]
        for number in range(self._written):
            response = self._cluster.http(node, "GET", f"/v1/kv/growth/{number}")
            assert response.body == value_of(number), f"growth/{number} is lost or wrong: {response.status}"
