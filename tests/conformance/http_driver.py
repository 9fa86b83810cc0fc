"""The door of a client library that uses HTTP, and runs in a process of its own."""

import json
from collections.abc import Callable

from doors import Cpp


class HttpDriver(Cpp):
    """driver.mjs describes what it adds to the lines of driver.cpp."""

    _endpoints: Callable[[], list[str]]  # they may change

    def _ask(self, line: str) -> str:
        return super()._ask(f'{{"nodes": {json.dumps(self._endpoints())}, {line[1:]}')

    def next_event(self, prefix: str) -> dict[str, str]:
        """Of a watch that the first call opens. Empty if none arrives for a moment."""
        return json.loads(self._ask(json.dumps({"next_event": prefix})))
