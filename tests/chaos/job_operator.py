"""An operator who pauses and resumes a queue, revives its dead jobs, and cancels and starts others."""

import random
import time
from collections.abc import Callable
from typing import Any

from clients import TIMEOUT_S, Hosts
from job_history import POISON, Call
from nodes import NO_ANSWER, Response, request

PAUSES_S = 0.3, 1.5
RECENT_CALLS, RECENT_JOBS = 100, 3  # older jobs are mostly finished


class JobOperator:
    """`record` completes a call from the status of its answer, and the error's text."""

    def __init__(self, queue: str, hosts: Hosts, choice: random.Random, history: list[Call],
                 record: Callable[[Call, dict[str, Any]], None]) -> None:
        self._queue, self._hosts, self._choice, self._history, self._record = queue, hosts, choice, history, record

    def _send(self, call: Call, method: str, route: str, query: str = "") -> Response | None:
        """Returns None unless it has succeeded."""
        call.queue, call.invoked = self._queue, time.monotonic()
        self._history.append(call)
        try:
            response = request(f"{self._choice.choice(self._hosts())}:8080", method, f"/v1/{route}/{self._queue}{query}", timeout_s=TIMEOUT_S)
        except NO_ANSWER as error:
            self._record(call, {"status": 503 if isinstance(error, ConnectionRefusedError) else 0})
            return None
        self._record(call, {"status": response.status, "error": response.body.decode()})
        return response if call.outcome == "ok" else None

    def resume(self) -> None:
        self._send(Call("resume"), "DELETE", "paused")

    def _revive(self) -> None:
        """Jobs that always fail stay dead."""
        if page := self._send(Call("list"), "GET", "dead", "?limit=1000"):
            for job in page.json()["items"]:
                if not job["value"].endswith(POISON):
                    self._send(Call("revive", job["value"], text=job.get("error", "")), "POST", "dead", f"?id={job['id']}")

    def change_a_job(self) -> None:
        """It races with the workers, which may be taking or finishing that job."""
        recent = list({call.id: call.job for call in self._history[-RECENT_CALLS:] if call.id and call.queue == self._queue}.items())
        if recent:
            job_id, job = self._choice.choice(recent[-RECENT_JOBS:])
            kind, method = self._choice.choice([("cancel", "DELETE"), ("start", "POST")])
            self._send(Call(kind, job), method, "jobs", f"?id={job_id}")

    def step(self) -> None:
        if self._send(Call("pause"), "PUT", "paused"):
            time.sleep(self._choice.choice(PAUSES_S))
        self.resume()
        self._revive()
