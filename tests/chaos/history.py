"""Every operation on a key with its answer. The linearizability checker and the watch checks read it."""

import json
import pathlib
import subprocess
from typing import Any, NamedTuple

import doors
from clients import CODES
from journal import Journal

NUMBERS = {name: number for number, name in CODES.items()}
LINEAR = b"live/linear/"  # keys without TTLs and replica reads, which the checker does not model
MAX_EXPLANATION = 3000


class Call(NamedTuple):
    client: int
    operation: dict[str, Any]
    answer: doors.Answer
    invoked: float
    returned: float

    def json(self) -> str:
        operation, answer = self.operation, self.answer
        return json.dumps({
            "client": self.client, "op": doors.CODES[operation["op"]], "key": operation["key"].decode(),
            "value": operation.get("value", b"").decode(), "by": operation.get("by", 0), "condition": operation.get("condition"),
            "code": NUMBERS[answer.code], "found": (answer.value or b"").decode(), "version": answer.version,
            "created": answer.created, "invoked": int(self.invoked * 1e9), "returned": int(self.returned * 1e9)})


class History(list[Call]):
    def linear(self) -> list[Call]:
        return [call for call in self if call.operation["key"].startswith(LINEAR)]

    def check(self, judge: pathlib.Path, folder: pathlib.Path, journal: Journal) -> None:
        lines = "".join(call.json() + "\n" for call in self.linear())
        (folder / "history.jsonl").write_text(lines, encoding="utf-8")
        judged = subprocess.run([judge], input=lines, capture_output=True, text=True, check=False)
        if judged.returncode:
            journal.violation("linearizability", (judged.stdout + judged.stderr)[:MAX_EXPLANATION])
