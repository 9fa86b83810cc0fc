"""Builds and runs the programs in applications/.

Those named calls.* take the arguments FORM ADDRESS,... A line of their input is a round: WORK CALLERS PREFIX KEYS VALUE_BYTES SECONDS.
The keys are the prefix and a number from 1000, and a value is its key padded with "v". Caller c calls at least once, on the keys c,
c + CALLERS and so on. The program then prints calls, seconds and cpu_seconds as JSON.
For the work "web", it starts a service instead, and prints its port.
"""

import json
import os
import shutil
import sys
from pathlib import Path

import redis
from client_loads import WEB, Calls
from engine_servers import HOST, version_of
from http_api import parse_wrk
from idle import watch_others
from rounds import RATE, Figures
from servers import Failed, Load, cpu_seconds_of, run

GATEWAY = Path(__file__).resolve().parents[2] / "gateway"
APPLICATIONS = Path(__file__).resolve().with_name("applications")
RELEASES = {"0.9.0": "0c52350"}
IOREDIS = "6.2.0"
WEB_PACKAGES = {"express": "5.3.0", "express-session": "1.19.0", "connect-redis": "11.0.0"}
REDIGO = Path("/usr/share/gocode/src/github.com/gomodule/redigo/redis")
CPU = "cpu_us"

Prepared = tuple[list[str], str]  # an application's command, and the versions that it uses


class Application(Load):
    """Stays up through all rounds, so that its connections and compiled code are warm."""

    def ask(self, *words: object) -> Figures:
        try:
            print(*words, file=self.process.stdin, flush=True)
            return json.loads(self.process.stdout.readline())
        except (BrokenPipeError, ValueError):
            raise self.failure() from None

    def failure(self, cause: object = "") -> Failed:
        self.process.kill()
        return Failed(f"{' '.join(self.command[-2:])} failed: {self.process.stderr.read().strip() or cause}")

    def measure(self, calls: Calls, seconds: float) -> Figures:
        others = watch_others()
        found = self.ask(*calls.words(), seconds)
        if calls.work == WEB:
            found = self.load_service(found["port"], calls, seconds)
        return {"calls": found["calls"], RATE: found["calls"] / found["seconds"], CPU: 1e6 * found["cpu_seconds"] / found["calls"],
                "others_share": sum(others())}

    def load_service(self, port: int, calls: Calls, seconds: float) -> Figures:
        """wrk runs for whole seconds."""
        cpu = cpu_seconds_of(self.process.pid)
        try:
            found = parse_wrk(run(["wrk", "-t", "1", "-c", str(calls.callers), "-d", f"{max(1, round(seconds))}s", "--timeout", "10s",
                                   "-s", str(APPLICATIONS / "calls_web.lua"), f"http://{HOST}:{port}/", "--", *calls.cookies()]))
        except Failed as problem:
            raise self.failure(problem) from None
        return {"calls": found["ops"], "seconds": found["seconds"], "cpu_seconds": cpu_seconds_of(self.process.pid) - cpu}


def unpack(release: str, library: str, folder: Path) -> Path:
    """Takes that folder of gateway/ from git."""
    folder.mkdir(parents=True)
    run(["git", "-C", str(GATEWAY.parent), "archive", f"--output={folder}/client.tar", f"{RELEASES[release]}:gateway/{library}"])
    shutil.unpack_archive(folder / "client.tar", folder)
    return folder


def copy_sources(pattern: str, folder: Path) -> None:
    for source in APPLICATIONS.glob(pattern):
        shutil.copy(source, folder)


def prepare_python(name: str, program: str = "calls.py") -> Prepared:
    if not redis.utils.HIREDIS_AVAILABLE:
        raise Failed("hiredis is missing: run scripts/install-dependencies --bench")
    return (["env", f"PYTHONPATH={GATEWAY / 'python'}", sys.executable, "-B", str(APPLICATIONS / program), name],
            f"Python {version_of(sys.executable)}, redis-py {redis.__version__} with hiredis")


def prepare_node(folder: Path, program: str, *packages: str, release: str | None = None) -> Prepared:
    if release:
        run([str(GATEWAY / "typescript/install-libraries")])
        with_tsc = f"PATH={GATEWAY}/typescript/node_modules/.bin:{os.environ['PATH']}"
        run(["env", with_tsc, "npm", "pack", "--pack-destination", str(folder), str(unpack(release, "typescript", folder / "client"))])
    else:
        run([str(GATEWAY.parent / "scripts/package"), "--npm", "--out", str(folder)])
    # Without --legacy-peer-deps, connect-redis would bring a second Redis client.
    run(["npm", "install", "--prefix", str(folder), "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", "--legacy-peer-deps",
         f"ioredis@{IOREDIS}", *packages, *map(str, folder.glob("*.tgz"))])
    copy_sources(f"{program}*.mjs", folder)
    return ["node", str(folder / f"{program}.mjs")], f"Node {version_of('node')}, ioredis {IOREDIS}"


def prepare_go(folder: Path, program: str, release: str | None = None) -> Prepared:
    client = unpack(release, "go", folder / "client") if release else GATEWAY / "go"
    copy_sources(f"{program}*.go", folder)
    (folder / "go.mod").write_text(f'module {program}\ngo 1.19\nrequire distrikv v0.0.0\nreplace distrikv => "{client}"\n')
    run(["env", f"--chdir={folder}", "go", "build", "-buildvcs=false"])
    return [str(folder / program)], f"Go {run(['go', 'env', 'GOVERSION']).strip().removeprefix('go')}"


def prepare_calls(library: str, folder: Path, programs: Path, release: str | None) -> Prepared:
    """Only Node and Go can have the client of a release."""
    folder.mkdir(parents=True)
    if library == "cpp":
        if not (programs / "distrikv-calls").is_file():
            raise Failed(f"there is no distrikv-calls in {programs}: run scripts/build --target distrikv-calls")
        return [str(programs / "distrikv-calls")], ""
    if library == "node":
        command, versions = prepare_node(folder, "calls", *map("@".join, WEB_PACKAGES.items()), release=release)
        return command, ", ".join([versions, *map(" ".join, WEB_PACKAGES.items())])
    if library in ("go", "go-no-deadline"):
        if not REDIGO.is_dir():
            raise Failed("redigo is missing: run scripts/install-dependencies --bench")
        shutil.copytree(REDIGO, folder / "redigo")  # Debian's is not a complete module
        command, versions = prepare_go(folder, "calls", release)
        return [*command, f"-deadlines={library == 'go'}"], versions
    return prepare_python(library)
