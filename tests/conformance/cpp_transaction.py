"""Runs a Python function as a transaction of the C++ client. driver.cpp describes the lines that they exchange."""

import base64
from collections.abc import Callable
from typing import Any

import distrikv

ERRORS = {"aborted": distrikv.Conflict, "condition_failed": distrikv.ConditionFailed, "not_a_counter": distrikv.NotACounter,
          "bad_request": distrikv.BadRequest, "too_large": distrikv.TooLarge, "unavailable": distrikv.Unavailable,
          "unknown_outcome": distrikv.UnknownOutcome, "lease_ended": distrikv.LeaseEnded, "overloaded": distrikv.Overloaded}
Json = dict[str, Any]


def checked(answer: Json) -> Json:
    if "error" in answer:
        raise ERRORS.get(answer["error"]["code"], distrikv.InternalError)(answer["error"]["message"])
    return answer


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


class CppTransaction:
    """Has the methods of distrikv.Transaction, but add() takes a batch as JSON text."""

    def __init__(self, ask: Callable[[Json], Json]) -> None:
        self._ask = ask

    def run(self, function: Callable[["CppTransaction"], Any], timeout: float) -> Any:
        answer, result, raised = self._ask({"transact": round(timeout * 1000)}), None, None
        while "run" in answer:
            try:
                result, raised = function(self), None
            except Exception as error:
                raised = error
            answer = self._ask({"return": raised is None})
        if answer.get("error", {}).get("message") == "the function failed" and raised:
            raise raised
        checked(answer)
        return result

    def get(self, key: bytes) -> bytes | None:
        return self.get_many([key])[0]

    def get_many(self, keys: list[bytes]) -> list[bytes | None]:
        values = checked(self._ask({"get_many": list(map(encoded, keys))}))["values"]
        return [None if value is None else base64.b64decode(value) for value in values]

    def scan(self, prefix: bytes) -> dict[bytes, bytes]:
        records = checked(self._ask({"scan_prefix": encoded(prefix)}))["records"]
        return {base64.b64decode(key): base64.b64decode(value) for key, value in records}

    def put(self, key: bytes, value: bytes) -> None:
        checked(self._ask({"put": [encoded(key), encoded(value)]}))

    def delete(self, key: bytes) -> None:
        checked(self._ask({"remove": encoded(key)}))

    def add(self, batch: str) -> None:
        checked(self._ask({"add": batch}))
