"""The door of a client library that uses HTTP, and runs in a process of its own."""

import json
import re
from collections.abc import Callable

from doors import Cpp

REQUESTS = re.compile(r'"requests":(\d+)')


class HttpDriver(Cpp):
    """driver.mjs describes what it adds to the lines of driver.cpp."""

    _endpoints: Callable[[], list[str]]  # they may change
    has_stream: bool  # the client should use one, where a node offers it
    # The lines with operations that a node has answered with a version, by whether they needed a plain request.
    stream_calls = plain_calls = 0

    def _ask(self, line: str) -> str:
        answer = super()._ask(f'{{"nodes": {json.dumps(self._endpoints())}, {line[1:]}')
        if (requests := REQUESTS.search(answer)) and '"etag"' in answer:
            self.stream_calls += requests[1] == "0"
            self.plain_calls += requests[1] != "0"
        return answer

    def transport_problem(self) -> str | None:
        """After many small calls to a healthy cluster."""
        is_right = self.stream_calls > self.plain_calls if self.has_stream else self.plain_calls > self.stream_calls == 0
        return None if is_right else f"{self.name} made {self.stream_calls} calls on a stream, and {self.plain_calls} as plain requests"

    def next_event(self, prefix: str) -> dict[str, str]:
        """Of a watch that the first call opens. Empty if none arrives for a moment."""
        return json.loads(self._ask(json.dumps({"next_event": prefix})))
