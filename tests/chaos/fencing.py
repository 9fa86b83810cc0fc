"""A counter outside the store that a lock guards, and the lock's holders, which are paused and killed while they use it."""

import collections
import os
import pathlib
import random
import select
import signal
import subprocess
import sys
import threading
import time

import go_door
from clients import TIMEOUT_S, Hosts
from doors import Version, version_of
from journal import Journal
from nodes import PROGRAMS, eventually

LOCK = "live/coordination/lock"
LOCK_TTL_S, LOCK_WAIT_S = 2, 10
WORK_S, REST_S = 0.2, 0.3  # with five or six holders, some always wait
CALM_S = 2.0  # between two pauses or kills
LONGEST_PAUSE_S = 10
KINDS = ("curl", "python", "asyncio", "c++", "cli", *(() if go_door.ABSENCE else ("go",)))
COMMAND = 'echo "read $DISTRIKV_LOCK_TOKEN"; read -r n; [ "$n" = refused ] || { echo "write $DISTRIKV_LOCK_TOKEN $((n + 1))"; read -r n; }'
CLI_EXITS = (0, 3, 124, 125)  # done, unavailable, timed out, lost


class FencedCounter:
    """Refuses every token below the highest that it has seen. It cannot tell holders apart, so only the tokens protect it."""

    def __init__(self, journal: Journal) -> None:
        self._journal, self._lock = journal, threading.Lock()
        self._seen: set[Version] = set()
        self.fence: Version = (0, 0)
        self.value = 0

    def read(self, token: Version, fence_before: Version) -> int | None:
        """Once for each acquisition. `fence_before` is the fence at some time before that began."""
        with self._lock:
            if token in self._seen or token <= fence_before:
                self._journal.violation("lock", f"the token {token} is not new: {fence_before} was known before")
            self._seen.add(token)
            self.fence = max(self.fence, token)
            return self.value if token == self.fence else None

    def write(self, token: Version, value: int) -> bool:
        with self._lock:
            if token < self.fence:
                return False
            if value != self.value + 1:
                self._journal.violation("lock", f"lost update: the holder of {token} wrote {value} over {self.value}")
            self.value = value
            return True


class Holders:
    """One process of each kind, from construction until finish(). holder.py describes their questions."""

    def __init__(self, hosts: Hosts, tools: pathlib.Path, seed: int, journal: Journal) -> None:
        self._hosts, self._tools, self._journal = hosts, tools, journal
        self._counter, self._stop = FencedCounter(journal), threading.Event()
        self._choice = random.Random(f"{seed} holders")
        self._updates: collections.Counter[str] = collections.Counter()
        self._faults = 0
        self._calm_until = time.monotonic() + CALM_S
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        self._threads = [journal.repeat(lambda kind=kind: self._run(kind), REST_S, self._stop) for kind in KINDS]

    def finish(self) -> None:
        """On a healed cluster. Both faults have had their effect, and then each holder still gets the lock."""
        eventually(lambda: self._faults >= 2 and self._journal.counts["fenced out"], "a paused holder is fenced out, and another killed")
        self._calm_until, before = float("inf"), self._updates.copy()
        for kind in KINDS:
            eventually(lambda: self._updates[kind] > before[kind], f"the {kind} holder updates the counter again")
        self._stop.set()
        while any(thread.is_alive() for thread in self._threads):
            for process in list(self._running.values()):
                self._signal(process, signal.SIGKILL)
            time.sleep(0.05)

    @staticmethod
    def _signal(process: subprocess.Popen[bytes], number: int) -> None:
        """The command of `distrikv lock` has a process group of its own, and does not get it."""
        try:
            if process.returncode is None:
                os.killpg(process.pid, number)
        except ProcessLookupError:
            pass

    def _command(self, kind: str) -> list[str]:
        if kind != "cli":
            return [sys.executable, "-B", str(pathlib.Path(__file__).with_name("holder.py")), kind, str(self._tools / "conformance_driver")]
        return [str(PROGRAMS / "distrikv"), "lock", LOCK, f"--ttl={LOCK_TTL_S}s", f"--wait={LOCK_WAIT_S}s", f"--timeout={TIMEOUT_S}",
                *(f"--node={host}:7001" for host in self._hosts()), "--", "sh", "-c", COMMAND]

    def _run(self, kind: str) -> None:
        fence = self._counter.fence
        with open(self._journal.folder / f"holder-{kind}.err", "ab") as errors:
            process = self._running[kind] = subprocess.Popen(self._command(kind), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                             stderr=errors, bufsize=0, start_new_session=True)
        with process:
            self._serve(kind, process, fence)
        if process.returncode not in (-signal.SIGKILL, *(CLI_EXITS if kind == "cli" else ())):
            self._journal.violation("crash", f"the {kind} holder exited with {process.returncode}: see {errors.name}")

    def _serve(self, kind: str, process: subprocess.Popen[bytes], fence: Version) -> None:
        for line in process.stdout:
            question, *arguments = line.decode().split()
            token, answer = version_of(arguments[0]) if arguments else None, "refused"
            if question == "hosts":
                answer = " ".join(self._hosts())
            elif question == "trusts":
                self._journal.violation("lock", f"{kind} trusts {token}, although {self._counter.fence} has been given")
            elif question == "write" and self._counter.write(token, int(arguments[1])):
                answer = "ok"
                self._updates[kind] += 1
                self._journal.count("locked updates")
            elif question == "write":
                self._journal.count("fenced out")
            elif (value := self._counter.read(token, fence)) is not None:
                answer, fence = str(value), token
                self._disturb(kind, process, token)
            try:
                process.stdin.write(f"{answer}\n".encode())
            except BrokenPipeError:
                return
            self._signal(process, signal.SIGCONT)

    def _disturb(self, kind: str, process: subprocess.Popen[bytes], token: Version) -> None:
        """Between a holder's read and its write. A pause lasts until another holder has the lock."""
        time.sleep(WORK_S * self._choice.uniform(0.5, 1.5))
        if time.monotonic() < self._calm_until or self._choice.random() < 0.5:
            return
        self._faults += 1
        number = signal.SIGSTOP if self._faults % 2 else signal.SIGKILL
        self._journal.note(f"{number.name} for the {kind} holder of {token}")
        self._signal(process, number)
        # The output ends when the last process that shares it has ended.
        if number == signal.SIGKILL and not select.select([process.stdout], [], [], 20)[0]:
            self._journal.violation("lock", f"the {kind} holder was killed, and its command runs on")
        deadline = time.monotonic() + LONGEST_PAUSE_S
        self._calm_until = max(self._calm_until, deadline)
        while self._counter.fence == token and time.monotonic() < deadline:
            time.sleep(0.05)
        if self._calm_until == deadline:
            self._calm_until = time.monotonic() + CALM_S
