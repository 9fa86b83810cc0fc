"""Servers that are measured, each with a folder of its own.

A server is a context: started and ready inside, ended by its pid and its folder removed after. setpriv has
the kernel end it as well should this program be killed."""

import functools
import http.client
import json
import os
import platform
import resource
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from typing import Callable, Self, Sequence

sys.path.append(str(Path(__file__).resolve().parents[1] / "system"))

from idle import watch_others
from nodes import init_folder, launch, poll, reserve_network

READY_SECONDS = 60
STOP_SECONDS = 60
STEP_SECONDS = 0.1  # of the course that a load reports; Course::kStep
TICKS = os.sysconf("SC_CLK_TCK")
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Failed(Exception):
    """A measurement could not be made; the text says why."""


def machine() -> dict:
    model = next((line.split(":", 1)[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "")
    return {"processors": os.cpu_count(), "model": model, "kernel": platform.release()}


def run(command: list[str]) -> str:
    """Runs a program to its end; what it printed."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"{Path(command[0]).name} {command[1]} exited with {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def fetch(url: str) -> bytes:
    """Ignores proxy settings. OSError: no reply, or an error status."""
    with DIRECT.open(url, timeout=2) as reply:
        return reply.read()


def cpu_seconds_of(pid: int) -> float:
    """By the id that clock_getcpuclockid(3) returns on Linux. Unlike /proc, that clock does not round to ticks."""
    return time.clock_gettime(~pid << 3 | 2)


def raise_file_limit() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def append_command(programs: Path, folder: Path, batch: int, seconds: float) -> list[str]:
    """Measures bare appends with fdatasync in a new subfolder "appended"."""
    (folder / "appended").mkdir(exist_ok=True)
    return [str(programs / "distrikv-bench"), "append", "--folder", str(folder / "appended"), "--batch", str(batch),
            "--seconds", str(seconds)]


class Load:
    """A program that measures while something else is done: a context, ended with it. Its standard input ends when it is
    first asked whether it has ended."""

    def __init__(self, command: list[str], read: Callable[[str], dict] = json.loads):
        self.command, self.read = command, read
        self.found: dict | None = None  # what it printed, once it has ended well
        self.problem = ""

    def __enter__(self):
        self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self.command], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        return self

    def has_ended(self, seconds: float) -> bool:
        """Within so long."""
        try:
            out, error = self.process.communicate(timeout=seconds)
        except subprocess.TimeoutExpired:
            return False
        if self.process.returncode == 0:
            self.found = self.read(out)
        else:
            self.problem = error.strip()
        return True

    def finish(self) -> dict:
        """Waits for its end, and returns what it printed."""
        while not self.has_ended(1):
            pass
        if not self.found:
            raise Failed(f"the load program failed: {self.problem}")
        return self.found

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


class Meter:
    """The resources used from its construction until finish(). `server` is anything with a folder and cpu_seconds()."""

    def __init__(self, server):
        self.server = server
        self.others = watch_others()
        self.client = self.client_seconds()
        self.written = self.written_bytes()
        self.cpu = server.cpu_seconds()

    @staticmethod
    def client_seconds() -> float:
        """Of this process and of its children that have ended."""
        return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))

    def written_bytes(self) -> int | None:
        """To the disk that the folder is on, by anybody; None when that is no block device. /proc/PID/io cannot be
        used: with large folios it counts up to 64 KiB for a page of 4 KiB (LMDB: ten times what the disk saw)."""
        device = self.server.folder.stat().st_dev
        try:
            fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        except OSError:
            return None
        return int(fields[6]) * 512  # sectors written

    def finish(self, found: dict) -> dict:
        """The figures of one round, from what a load program reported. A CPU share of 1 is one core."""
        client = self.client_seconds() - self.client
        server = self.server.cpu_seconds() - self.cpu
        ops, seconds = found["ops"], found["seconds"]
        if not ops:
            raise Failed("no operation finished; use more --seconds")
        return {"ops_per_second": ops / seconds, "seconds": seconds, "p50_ms": found["p50_ms"], "p99_ms": found["p99_ms"],
                "server_cpu": server / seconds, "server_cpu_us": 1e6 * server / ops,
                "client_cpu": found.get("cpu_seconds", client) / seconds, "checkpoints": found.get("checkpoints"),
                "disk_bytes_per_op": None if self.written is None else (self.written_bytes() - self.written) / ops,
                "others_share": sum(self.others())}


def measure_command(server, command: list[str]) -> dict:
    """Runs distrikv-bench under a Meter."""
    meter = Meter(server)
    return meter.finish(json.loads(run(command)))


class Server:
    """The process, and what it has used so far."""

    environment: dict[str, str] = {}  # variables for this server alone

    def __init__(self, folder: Path):
        self.folder = folder
        self.process: subprocess.Popen | None = None

    def __enter__(self):
        self.folder.mkdir(parents=True)
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def start(self):
        self.launch()
        self.wait_until_ready()

    def launch(self):
        env = ["env", *map("=".join, self.environment.items())] if self.environment else []
        self.process = launch(["setpriv", "--pdeathsig", "KILL", *env, *self.command()], self.folder / "log", cwd=self.folder,
                              start_new_session=True)

    def kill(self):
        """As a crash: kill -9. Returns when it has ended. Its children end too: one of Redis would go on rewriting its file."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    def wait_until_ready(self, seconds: float = READY_SECONDS):
        if not poll(lambda: self.is_ready() or self.process.poll() is not None, seconds) or self.process.poll() is not None:
            raise Failed(f"{self.name} did not start: {self.last_words()}")

    def last_words(self) -> str:
        return " | ".join((self.folder / "log").read_text(errors="replace").splitlines()[-5:])

    def memory_bytes(self) -> int:
        """Resident, without mapped files."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return 1024 * next(int(line.split()[1]) for line in status.splitlines() if line.startswith("RssAnon:"))

    def cpu_seconds(self) -> float:
        """User and system time, that of children which have ended (Redis rewrites its file in one) included."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return cpu_seconds_of(self.process.pid) + (int(fields[13]) + int(fields[14])) / TICKS


class Group:
    """A context: servers that start at once, because none is ready without the others."""

    def __init__(self, folder: Path, members: Sequence[Server], timeout_seconds: float = READY_SECONDS):
        self.folder, self.members, self.timeout_seconds = folder, members, timeout_seconds
        self.ready_seconds = 0.0  # from the first start until all were ready

    def __enter__(self) -> Self:
        with ExitStack() as on_failure:
            on_failure.push(self)
            self.start()
            on_failure.pop_all()
        return self

    def start(self) -> None:
        for member in self.members:
            member.folder.mkdir(parents=True)
        begin = time.monotonic()
        for member in self.members:
            member.launch()
        for member in self.members:
            member.wait_until_ready(self.timeout_seconds)
        self.ready_seconds = time.monotonic() - begin

    def __exit__(self, *_: object) -> None:
        """Kills the servers, since their data is deleted and a graceful stop would wait for handovers."""
        for member in self.members:
            if member.process is not None:
                member.kill()
        for member in self.members:
            member.__exit__()

    def cpu_seconds(self) -> float:
        return sum(member.cpu_seconds() for member in self.members)


@functools.cache
def reservation() -> tuple[str, socket.socket]:
    return reserve_network()


def own_network() -> str:
    """The first three numbers of loopback addresses that no other run or test uses."""
    return reservation()[0].removesuffix(".")


PORTS = {"http": 8080, "rpc": 7001, "events": 7002, "peer": 7003, "watch": 7004}


class Node(Server):
    """A distrikvd."""

    def __init__(self, folder: Path, programs: Path, name: str, host: str, ports: dict[str, int] | None = None):
        super().__init__(folder)
        self.programs, self.name, self.host = programs, name, host
        self.ports = ports or PORTS
        self.endpoint = f"{host}:{self.ports['rpc']}"

    def topology(self) -> str:
        """The text of the file."""
        raise NotImplementedError

    def table(self) -> str:
        """Its own in that file."""
        ports = "".join(f"{name} = {port}\n" for name, port in self.ports.items())
        return f'[[node]]\nname = "{self.name}"\nhost = "{self.host}"\n{ports}'

    def command(self):
        (self.folder / "topology.toml").write_text(self.topology())
        return [str(self.programs / "distrikvd"), "--topology", "topology.toml", "--node", self.name, "--data", "data"]

    def launch(self):
        words = self.command()
        if "--topology" in words and not (self.folder / "data").exists():
            init_folder(words[words.index("--topology") - 1], self.folder / "data")
        super().launch()

    def ask(self, path: str) -> bytes:
        """What it answers over HTTP. OSError: nothing, or no success."""
        return fetch(f"http://{self.host}:{self.ports['http']}{path}")

    def is_ready(self):
        try:
            return bool(self.ask("/readyz"))
        except (OSError, http.client.HTTPException):
            return False

    def fill(self, keys: int) -> None:
        run(self.bench("fill", "--keys", keys))

    def bench(self, command: str, *options) -> list[str]:
        """A measurement on it, as a command line."""
        return [str(self.programs / "distrikv-bench"), command, "--endpoint", self.endpoint, *map(str, options)]


def http_address(node: Node) -> str:
    return f"{node.host}:{node.ports['http']}"
