"""The worker loops of all languages on one queue. They are killed, frozen and stopped, and the nodes suffer their own faults."""

import itertools
import json
import os
import pathlib
import random
import signal
import threading

import job_history
from clients import Failed, Hosts, curl
from job_history import HOLD_S, LOOP_EFFECTS, LOOP_QUEUE, LOOPS
from job_load import final_state, is_drained
from journal import Journal
from nodes import PATIENCE_S, eventually, freeze, poll
from worker_process import LANGUAGES, WorkerProcess, program_of

JOBS_AT_ONCE, ADD_PAUSE_S, CALM_S = 10, 2.0, 1.5  # more jobs than slots, so that every worker gets some
# The steps of each kind of job, and its weight. tests/contract/README.md explains them.
KINDS = {f"sleep=200 finish={LOOP_EFFECTS}NAME": 20, f"sleep={1000 * HOLD_S + 500} finish={LOOP_EFFECTS}NAME": 1, "sleep=200": 12,
         "pass=NAME open=NAME snooze=100": 3, "pass=NAME open=NAME fail=once": 3, "permanent=NAME": 1}
SETTINGS = {"queue": LOOP_QUEUE, "slots": 2, "hold_ms": 1000 * HOLD_S, "tries": 1000, "pause_ms": 100, "grace_ms": 500, "timeout_ms": 2000}


def credentials() -> pathlib.Path | None:
    return pathlib.Path(name) if (name := os.environ.get("DISTRIKV_CREDENTIALS")) else None


def trusted_ca() -> str:
    return json.loads(file.read_text())["ca"] if (file := credentials()) else ""


class JobLoops:
    """Works from its construction until finish()."""

    def __init__(self, hosts: Hosts, seed: int, journal: Journal) -> None:
        self._hosts, self._journal = hosts, journal
        self._choice, self._numbers, self._stop = random.Random(f"{seed} loops"), itertools.count(), threading.Event()
        self._folder = journal.folder / "loops"
        self._folder.mkdir()
        self._languages = [name for name in ("threads", "asyncio", "go", "ts-node" if seed % 2 else "ts", "cli") if not LANGUAGES[name]]
        for language in self._languages:
            program_of(language)
        self._signals = itertools.cycle([signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM])
        self._victims = itertools.cycle(self._choice.sample(self._languages, len(self._languages)))
        self._workers: list[WorkerProcess] = []
        self._running: dict[str, tuple[WorkerProcess, str]] = {}  # by language, with the CA that it trusts
        self._adds: dict[str, bool] = {}  # by the job's text: whether it was acknowledged
        self._threads = [journal.repeat(self._add, ADD_PAUSE_S, self._stop), journal.repeat(self._disturb, CALM_S, self._stop)]

    def _add(self) -> None:
        names = (f"j{next(self._numbers)}" for _ in range(JOBS_AT_ONCE))
        jobs = [f"NAME {self._choice.choices(list(KINDS), list(KINDS.values()))[0]}".replace("NAME", name) for name in names]
        self._adds |= dict.fromkeys(jobs, False)
        body = json.dumps({"atomic": True, "operations": [{"op": "add_job", "queue": LOOP_QUEUE, "value": job} for job in jobs]})
        try:
            self._adds |= dict.fromkeys(jobs, curl(self._choice.choice(self._hosts()), "POST", "/v1/batch", body.encode()).json()["done"])
        except Failed as failure:
            self._journal.note(f"jobs for the loops: {failure}")

    def _end(self, language: str) -> None:
        """Go and TypeScript read the CA only at their start."""
        worker, ca = self._running.pop(language)
        if worker.process.poll() is not None and ca == trusted_ca():
            self._journal.violation("worker loop", f"{language} exited with {worker.process.returncode}: {worker.log()[-500:]}")
        worker.close()

    def _supervise(self) -> None:
        for language in self._languages:
            if language in self._running and (self._running[language][0].process.poll() is not None or self._running[language][1] != trusted_ca()):
                self._end(language)
            if language not in self._running:
                ca, hosts = trusted_ca(), self._hosts()
                self._workers.append(WorkerProcess(language, self._folder, self._choice.sample(hosts, len(hosts)), credentials(), **SETTINGS))
                self._running[language] = self._workers[-1], ca

    def _disturb(self) -> None:
        """It aims at a worker that has just started a job."""
        self._supervise()
        language, number = next(self._victims), next(self._signals)
        worker = self._running[language][0]
        starts = len(worker.events("start"))
        if not poll(lambda: len(worker.events("start")) > starts, ADD_PAUSE_S) or worker.process.poll() is not None:
            return
        self._journal.note(f"{number.name} for the worker loop of {language}")
        self._journal.count("disturbed loops")
        if number == signal.SIGSTOP:
            freeze(worker.process)
            self._stop.wait(HOLD_S + 1)
            return worker.thaw()
        worker.process.send_signal(number)
        worker.exit_code()
        self._running.pop(language)[0].close()
        self._supervise()

    def finish(self) -> None:
        """On a healed cluster. Workers that have run through the faults must drain the queue, unless their nodes have moved."""
        self._stop.set()
        for thread in self._threads:
            thread.join()
        for language, (worker, _) in list(self._running.items()):
            if not set(worker.hosts) >= set(self._hosts()):
                self._end(language)
        self._supervise()
        earlier = {worker: len(worker.events("return")) for worker, _ in self._running.values()}

        def idle_languages() -> list[str]:
            return [worker.language for worker, count in earlier.items() if len(worker.events("return")) == count]

        if not poll(lambda: not idle_languages() or self._add(), PATIENCE_S, interval_s=1):
            self._journal.violation("worker loop", f"no job reaches {idle_languages()} on the healed cluster: see {self._folder}")
        eventually(lambda: is_drained(self._choice.choice(self._hosts()), LOOP_QUEUE), "the loops drain their queue", interval_s=0.3)
        for language in list(self._running):
            self._end(language)
        state = final_state(self._hosts, LOOPS)
        returned = {event.job for worker in self._workers for event in worker.events("return")}
        (self._folder / "end.json").write_text(json.dumps({"adds": self._adds, "state": state}))
        for problem in job_history.loop_problems(self._adds, returned, state):
            self._journal.violation("worker loop", problem)
        self._journal.count("jobs in loops", len(returned))
