"""The client libraries: how they differ, and how to build and start their drivers."""

import dataclasses
import functools
import os
import pathlib
import subprocess
import sys
from collections.abc import Callable

import go_door
import typescript_door
from nodes import PROGRAMS, ROOT, Command

DRIVERS = pathlib.Path(__file__).resolve().with_name("drivers")


@dataclasses.dataclass(frozen=True)
class Library:
    name: str
    command: Callable[[pathlib.Path], Command]  # takes the checkout that has the library
    backlog: int  # so many calls take all of its turns
    uses_http: bool = False
    cancels: bool = True  # a caller can end a single call
    absence: str | None = None  # why it cannot run here
    has_stream: bool = False
    disables_stream: bool = False

    @property
    def title(self) -> str:
        """Its name on the command line."""
        return f"{self.name}-no-stream" if self.disables_stream else self.name


def has_commit(commit: str) -> bool:
    return subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode == 0


@functools.cache
def checkout_of(commit: str) -> pathlib.Path:
    name = subprocess.check_output(["git", "-C", ROOT, "rev-parse", "--short", commit], text=True).strip()
    folder = ROOT / "build/contract" / name
    folder.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", name])
    subprocess.run(["flock", folder, "tar", "--extract", "--skip-old-files", "--directory", folder], input=archive, check=True)
    return folder


def python(mode: str, checkout: pathlib.Path) -> Command:
    return ["env", f"PYTHONPATH={checkout}/gateway/python", sys.executable, DRIVERS / "driver.py", mode]


def typescript(name: str, checkout: pathlib.Path) -> Command:
    package = typescript_door.compiled(checkout)
    # V8 would collect garbage 8 s after the start, so each version in a comparison would pause at another step.
    return ["node", "--no-warnings", "--no-memory-reducer", DRIVERS / "driver.mjs", package / typescript_door.MODULES[name]]


@functools.cache
def go(checkout: pathlib.Path, source: pathlib.Path = DRIVERS / "driver.go", *further: pathlib.Path) -> Command:
    driver = checkout / f"build/go/contract-{source.stem}"
    driver.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["flock", driver.with_name("lock"), "go", "build", "-o", driver, source, *further],
                   cwd=checkout / "gateway/go", env=os.environ | go_door.GO_SETTINGS, check=True)
    return [driver]


@functools.cache
def cpp(checkout: pathlib.Path) -> Command:
    if checkout == ROOT:
        return [PROGRAMS / "contract_driver"]
    build = checkout / "build/cpp"
    subprocess.run(["cmake", "-G", "Ninja", "-S", DRIVERS, "-B", build, f"-DCHECKOUT={checkout}", "--log-level=WARNING"], check=True)
    subprocess.run(["cmake", "--build", build, "--parallel", str(os.cpu_count())], check=True)
    return [build / "contract_driver"]


WITH_STREAM = (
    Library("go", go, 300, uses_http=True, absence=go_door.ABSENCE, has_stream=True),
    Library("ts-node", functools.partial(typescript, "ts-node"), 100, uses_http=True, absence=typescript_door.ABSENCE, has_stream=True),
)
LIBRARIES = (
    Library("threads", functools.partial(python, "threads"), 50, cancels=False),
    Library("asyncio", functools.partial(python, "asyncio"), 1050),
    Library("cpp", cpp, 50),  # the driver sets max_in_flight to this
    Library("ts", functools.partial(typescript, "ts"), 100, uses_http=True, absence=typescript_door.ABSENCE),
    *WITH_STREAM,
    *(dataclasses.replace(library, disables_stream=True) for library in WITH_STREAM),
)
