"""The producers and workers of job queues: starts them, pauses and kills them, and makes their final checks."""

import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import distrikv
import job_history
from clients import TIMEOUT_S, Failed, Hosts, curl, until_done
from job_history import BY_ID, HOLD_S, JOBS, TRIES, Call
from job_operator import JobOperator
from journal import Journal
from nodes import PATIENCE_S, eventually, poll

# Each queue has two workers, so that one can take the job of the other.
QUEUES = {f"{JOBS}mail": ("producer", "worker", "worker"), f"{JOBS}print": ("producer", "worker", "python")}
CALM_S = 2.0  # between two pauses or kills of a queue's producer, or of its workers
LONGEST_PAUSE_S = 2 * HOLD_S
REQUEST_S = 0.01  # a signal within this time may hit an open request
RESTART_S, OPERATOR_REST_S, CHANGE_REST_S = 0.3, 3.0, 0.5
UNKNOWN, REFUSED = (0, 504), (429, 503, 507)


def read_report(process: subprocess.Popen[bytes]) -> Any:
    if not (line := process.stdout.readline()).endswith(b"\n"):
        raise EOFError
    return json.loads(line)


def is_drained(host: str, queue: str) -> bool:
    try:
        counts = curl(host, "GET", f"/v1/queues/{queue}").json()
    except Failed:
        return False
    return counts["ready"] + counts["held"] + counts["delayed"] == 0


def final_state(hosts: Hosts, prefix: str) -> job_history.State:
    """A request with an unknown outcome may still arrive, and a scan is not atomic."""
    state, earlier = {}, None
    with distrikv.Client([f"{host}:7001" for host in hosts()], TIMEOUT_S) as client:
        while state != earlier:
            earlier, state = state, until_done(lambda: {item.key.decode(): item.value.decode() for item in client.scan(prefix)})
    return state


class JobLoad:
    """Works from its construction until finish(). job_client.py describes the processes' reports.

    `old_release` returns the folder of the last release while a node runs that. Processes that start meanwhile use its client."""

    def __init__(self, hosts: Hosts, seed: int, journal: Journal, old_release: Callable[[], pathlib.Path | None]) -> None:
        self._hosts, self._seed, self._journal, self._old_release = hosts, seed, journal, old_release
        self._is_upgrade = old_release() is not None
        if release := old_release():
            (journal.folder / "released").mkdir()
            (journal.folder / "released/distrikv").symlink_to(release / "python-distrikv")
        self._choice, self._numbers = random.Random(f"{seed} jobs"), itertools.count()
        self.history: list[Call] = []
        self._stop_producers, self._stop_workers = threading.Event(), threading.Event()
        # They alternate for the workers that hold a job, and for the open requests.
        self._signals = {outcome: itertools.cycle([signal.SIGSTOP, signal.SIGKILL]) for outcome in ("ok", "unknown")}
        self._calm_until = dict.fromkeys(itertools.product(QUEUES, (False, True)), time.monotonic() + CALM_S)
        self._hit: list[tuple[signal.Signals, Call]] = []  # the takes after which a worker got a signal
        self._running: set[subprocess.Popen[bytes]] = set()
        self._threads = [journal.repeat(functools.partial(self._run, role, queue), RESTART_S, self._stop_of(role))
                         for queue, roles in QUEUES.items() for role in roles]
        self._operators = [JobOperator(queue, hosts, random.Random(f"{seed} {queue}"), self.history, self._record) for queue in QUEUES]
        self._threads += [journal.repeat(one.step, OPERATOR_REST_S, self._stop_producers) for one in self._operators]
        self._threads += [journal.repeat(one.change_a_job, CHANGE_REST_S, self._stop_producers) for one in self._operators]

    def _stop_of(self, role: str) -> threading.Event:
        return self._stop_producers if role == "producer" else self._stop_workers

    def _run(self, role: str, queue: str) -> None:
        command = [sys.executable, "-B", pathlib.Path(__file__).with_name("job_client.py"), role, queue, f"{self._seed}.{next(self._numbers)}"]
        path = f"{self._journal.folder}/released:" if self._old_release() else ""
        with open(self._journal.folder / "jobs.err", "ab") as errors:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, bufsize=0,
                                       env=os.environ | {"PYTHONPATH": path + os.environ["PYTHONPATH"]})
        self._running.add(process)
        with process, contextlib.suppress(BrokenPipeError, EOFError):
            while not self._stop_of(role).is_set():
                self._serve_request(process, role, queue)
            process.kill()
        self._running.remove(process)
        if process.returncode != -signal.SIGKILL:
            self._journal.violation("crash", f"a {role} of {queue} exited with {process.returncode}: see {errors.name}")

    def _serve_request(self, process: subprocess.Popen[bytes], role: str, queue: str) -> None:
        calls = [Call(**fields, queue=queue, invoked=time.monotonic()) for fields in read_report(process)]
        self.history += calls
        hosts = self._hosts()
        process.stdin.write(f"{' '.join(self._choice.sample(hosts, len(hosts)))}\n".encode())
        if self._choice.random() < 0.03:
            time.sleep(self._choice.uniform(0, REQUEST_S))
            self._disturb(process, role, queue, calls[0])
        for call, answer in zip(calls, read_report(process), strict=True):
            self._record(call, answer)
        if (takes := [call for call in calls if call.kind == "take" and 0 < call.try_number < TRIES]) and self._choice.random() < 0.2:
            self._disturb(process, role, queue, takes[0])
        process.stdin.write(b"\n")

    def _record(self, call: Call, answer: dict[str, Any]) -> None:
        call.returned, status, error = time.monotonic(), answer.pop("status"), answer.pop("error", "")
        vars(call).update(answer)
        if status in (200, 201, 204):
            call.outcome = "ok"
        elif status in REFUSED or (status == 412 and call.try_number):
            call.outcome = "refused"
        elif call.kind in BY_ID and (status in (404, 409) or (status == 405 and self._is_upgrade)):  # 0.9.0 lacks these requests
            call.outcome = "missing" if status == 404 else "refused"
        elif status not in UNKNOWN and (status, call.kind) != (404, "revive"):  # an earlier attempt may have revived it
            self._journal.violation("job queue", f"{call} got {status}: {error}")

    def _disturb(self, process: subprocess.Popen[bytes], role: str, queue: str, call: Call) -> None:
        """A worker that has taken a job stays paused until another has it."""
        group = queue, role == "producer"
        if time.monotonic() < self._calm_until[group] or self._stop_producers.is_set():
            return
        self._calm_until[group] = time.monotonic() + LONGEST_PAUSE_S
        number = next(self._signals[call.outcome])
        self._journal.note(f"{number.name} for a {role} of {queue}, at {call}")
        process.send_signal(number)
        if call.outcome == "ok":
            self._hit.append((number, call))
        if number == signal.SIGKILL:
            process.wait()
        elif call.outcome == "ok":
            poll(lambda: self._was_retaken(call), LONGEST_PAUSE_S, interval_s=0.2)
        else:
            time.sleep(self._choice.uniform(0, HOLD_S))
        process.send_signal(signal.SIGCONT)
        self._calm_until[group] = time.monotonic() + CALM_S

    def _was_retaken(self, take: Call) -> bool:
        return any(call.job == take.job and call.claim > take.claim for call in self.history)

    def _stop(self) -> None:
        """The Python worker reports nothing while it waits."""
        self._stop_workers.set()
        while any(thread.is_alive() for thread in self._threads):
            for process in list(self._running):
                process.kill()
            time.sleep(0.05)

    def _are_drained(self) -> bool:
        """A pause with an unknown outcome may arrive late."""
        for operator in self._operators:
            operator.resume()
        return all(is_drained(self._choice.choice(self._hosts()), queue) for queue in QUEUES)

    def finish(self) -> None:
        """On a healed cluster. Both faults have had their effect, and the workers drain the queues."""
        eventually(lambda: len({number for number, take in self._hit if self._was_retaken(take)}) == 2,
                   "the jobs of a paused and of a killed worker are taken again", interval_s=0.5)
        self._stop_producers.set()
        drained = poll(self._are_drained, PATIENCE_S, interval_s=0.3)
        self._stop()
        state = final_state(self._hosts, JOBS)
        with open(self._journal.folder / "jobs.jsonl", "w", encoding="utf-8") as file:
            file.writelines(json.dumps(one) + "\n" for one in [*map(dataclasses.asdict, self.history), state])
        for problem in (*job_history.history_problems(self.history), *job_history.state_problems(self.history, state),
                        *([] if drained else ["the workers do not drain the queues"])):
            self._journal.violation("job queue", problem)
        self._journal.count("jobs", len({call.job for call in self.history if call.kind == "finish" and call.outcome == "ok"}))
        self._journal.count("retaken jobs", sum(self._was_retaken(take) for _, take in self._hit))
        self._journal.count("dead jobs", sum(".queue/dead/" in key for key in state))
        self._journal.count("certain pauses", len(list(job_history.certain_pauses(self.history))))
        for what, kind in ("snoozes", "snooze"), ("revivals", "revive"), ("cancelled jobs", "cancel"), ("started jobs", "start"):
            self._journal.count(what, sum((call.kind, call.outcome) == (kind, "ok") for call in self.history))
        assert self._journal.counts["jobs"], "no job was finished"

    def restore_problems(self, records: dict[bytes, dict[str, Any]], earliest: float, latest: float) -> list[str]:
        """The cut was taken between the two times."""
        state = {key.decode(): record["value"] for key, record in records.items() if key.startswith(JOBS.encode())}
        return job_history.state_problems(self.history, state, earliest, latest)
