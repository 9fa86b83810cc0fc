"""A node under Valgrind's callgrind, which counts the instructions of all its threads for whole HTTP requests."""

import os
import re
import signal
import socket
from contextlib import ExitStack
from pathlib import Path

from engine_servers import Ours
from servers import Failed, run

CLIENTS = 32
ROUNDS = 10  # of a sample; in each, every client sends one request
SAMPLES = 7
VALUE = b"v" * 100
TIMEOUT_SECONDS = 60


class CountedNode(Ours):
    def command(self) -> list[str]:
        # Under Valgrind every request would be slow enough for the log.
        return ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=profile",
                *super().command(), "--slow-request", "60s"]

    def count(self, method: str) -> tuple[int, Path]:
        """Returns the instructions per request, and the profile of CLIENTS * ROUNDS requests.

        Timers add to a sample, and more on a busy machine. So the smallest sample counts."""
        with ExitStack() as stack:
            address = (self.host, self.ports["http"])
            clients = [stack.enter_context(socket.create_connection(address, TIMEOUT_SECONDS)) for _ in range(CLIENTS)]
            self.control("instrumentation", "on")
            for warm_up in ("PUT", method, method):
                self.round(clients, warm_up)
            return min(self.sample(clients, method, self.folder / f"{method}-{number}") for number in range(SAMPLES))

    def sample(self, clients: list[socket.socket], method: str, profile: Path) -> tuple[int, Path]:
        self.control("zero")
        for _ in range(ROUNDS):
            self.round(clients, method)
        self.control("dump")
        next(self.folder.glob("profile.*")).rename(profile)
        total = re.search(r"^totals: (\d+)", profile.read_text(errors="replace"), re.MULTILINE)
        if total is None:
            raise Failed("callgrind wrote no total")
        return round(int(total[1]) / (CLIENTS * ROUNDS)), profile

    def round(self, clients: list[socket.socket], method: str) -> None:
        """The node is stopped while the clients send, so that it always finds their requests together."""
        rest = b"Content-Length: %d\r\n\r\n%s" % (len(VALUE), VALUE) if method == "PUT" else b"\r\n"
        self.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            for number, client in enumerate(clients):
                client.sendall(f"{method} /v1/kv/key-{100_000 + number} HTTP/1.1\r\nHost: 127.0.0.1:8080\r\n".encode() + rest)
        finally:
            self.process.send_signal(signal.SIGCONT)
        end = b"\r\n\r\n" + (VALUE if method == "GET" else b"")
        for client in clients:
            answer = client.recv(4096)  # it was sent in one piece
            if not answer.startswith(b"HTTP/1.1 20") or not answer.endswith(end):
                raise Failed(f"a {method} failed: {answer!r}")

    def control(self, *command: str) -> None:
        run(["vgdb", f"--pid={self.process.pid}", *command])
