"""A node under Valgrind's callgrind, which counts the instructions of all its threads for whole requests."""

import os
import re
import signal
from pathlib import Path

from counted_clients import CLIENTS, Clients
from engine_servers import Ours
from servers import Failed, run

ROUNDS = 10  # of a sample; in each, every client sends one request
SAMPLES = 7


class CountedNode(Ours):
    def command(self) -> list[str]:
        # Under Valgrind every request would be slow enough for the log.
        return ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=profile",
                *super().command(), "--slow-request", "60s", "--idle-after", "0"]

    def count(self, clients: Clients, method: str, samples: int = SAMPLES) -> tuple[int, Path]:
        """Returns the instructions per request, and the profile of CLIENTS * ROUNDS requests. Closes the clients.

        Timers add to a sample, and more on a busy machine. So the smallest sample counts."""
        with clients:
            self.control("instrumentation", "on")
            for warm_up in ("PUT", method, method):
                self.round(clients, warm_up)
            return min(self.sample(clients, method, self.folder / f"{type(clients).__name__}-{method}-{number}") for number in range(samples))

    def sample(self, clients: Clients, method: str, profile: Path) -> tuple[int, Path]:
        self.control("zero")
        for _ in range(ROUNDS):
            self.round(clients, method)
        self.control("dump")
        next(self.folder.glob("profile.*")).rename(profile)
        total = re.search(r"^totals: (\d+)", profile.read_text(errors="replace"), re.MULTILINE)
        if total is None:
            raise Failed("callgrind wrote no total")
        return round(int(total[1]) / (CLIENTS * ROUNDS)), profile

    def round(self, clients: Clients, method: str) -> None:
        """The node is stopped while the clients send, so that it always finds their requests together."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            clients.send(method)
        finally:
            self.process.send_signal(signal.SIGCONT)
        clients.receive(method)

    def control(self, *command: str) -> None:
        run(["vgdb", f"--pid={self.process.pid}", *command])
