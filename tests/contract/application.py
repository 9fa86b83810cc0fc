"""A running driver: one program with one client, whose calls run concurrently."""

import dataclasses
import itertools
import json
import subprocess
import threading
from collections.abc import Iterable, Mapping, Sequence
from typing import IO

from call_record import CallRecord
from failure import Failure
from nodes import PATIENCE_S, Command, report_crash


@dataclasses.dataclass(frozen=True)
class FurtherClient:
    """One more client in a program of Go or TypeScript. It connects at its first call."""

    urls: Sequence[str]
    max_calls: int = 0  # zero: the library's default
    skips_check: bool = False  # it does not read the topology
    token: str = ""  # empty: none


@dataclasses.dataclass
class Call:
    verb: str
    key: str = ""
    deadline_ms: int = 0  # zero: none
    token: str = ""  # empty: the client's
    data: str = "1"  # what a put writes
    lease: str = ""  # of a put
    client: int = 0  # from 1: one of the further clients
    ttl_ms: int = 0  # of a put. Zero: none
    hides_deadline: bool = False  # Go then cancels a context that has no deadline
    value: str = ""
    error: str | None = None
    requests: int = 0  # the plain requests for keys that a program of Go or TypeScript has begun during this call
    failure: Failure | None = None  # only in the part `interface`
    records: Sequence[CallRecord] = ()  # likewise: what the hook got in the caller's context, before the call returned
    ended: threading.Event = dataclasses.field(default_factory=threading.Event, repr=False)

    def succeeds(self) -> bool:
        """Waits for its end."""
        assert self.ended.wait(PATIENCE_S), f"it does not end: {self}"
        return self.error is None

    def result(self) -> str:
        assert self.succeeds(), self
        return self.value

    def used_stream(self) -> bool:
        """Whether a get, put or increment in Go or TypeScript succeeds without any plain request."""
        return self.succeeds() and self.requests == 0


class Application:
    def __init__(self, command: Command, environment: Mapping[str, str], log: IO[bytes] | None = None) -> None:
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment)
        self.stream_calls = 0  # see Call.used_stream
        self._ids = itertools.count()
        self._open: dict[int, Call] = {}
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def close(self) -> None:
        code, expected = self.process.poll(), (None, 0) if self.process.stdin.closed else (None,)
        with self.process:
            self.process.kill()
            self._reader.join()
        report_crash("the driver", code)
        assert code in expected, f"the driver has exited with {code}"

    def end_input(self) -> None:
        """The driver then exits, once its library lets it."""
        self.process.stdin.close()

    def start_all(self, calls: Iterable[Call]) -> list[Call]:
        """They begin in this order, in one turn of an event loop."""
        numbered = dict(zip(self._ids, calls))
        self._open.update(numbered)
        line = [{"id": number, "verb": call.verb, "key": call.key, "deadline_ms": call.deadline_ms, "token": call.token,
                 "data": call.data, "lease": call.lease, "client": call.client, "ttl_ms": call.ttl_ms, "hides_deadline": call.hides_deadline}
                for number, call in numbered.items()]
        self.process.stdin.write(f"{json.dumps(line)}\n".encode())
        self.process.stdin.flush()
        return list(numbered.values())

    def start(self, verb: str, key: str = "", deadline_ms: int = 0) -> Call:
        return self.start_all([Call(verb, key, deadline_ms)])[0]

    def run(self, verb: str, key: str = "") -> str:
        return self.start(verb, key).result()

    def _read(self) -> None:
        for line in self.process.stdout:
            if line.endswith(b"\n"):  # close() may cut the last one
                answer = json.loads(line)
                call = self._open.pop(answer["id"])
                call.value, call.error, call.requests = answer.get("value", ""), answer.get("error"), answer.get("requests", 0)
                call.failure = Failure(**answer["failure"]) if "failure" in answer else None
                call.records = [CallRecord(**record) for record in answer.get("records", ())]
                self.stream_calls += call.verb in ("get", "put", "increment") and call.error is None and answer.get("requests") == 0
                call.ended.set()
