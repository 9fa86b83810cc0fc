"""The Go client as a door. It needs Go, but no network."""

import fcntl
import functools
import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable

from http_driver import HttpDriver

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES, BUILD = ROOT / "tests/conformance/go", ROOT / "build/go"
# The user's settings do not apply, and nothing is downloaded.
GO_SETTINGS = {"GOENV": "off", "GOWORK": "off", "GOPROXY": "off", "GOTOOLCHAIN": "local", "GOFLAGS": "-buildvcs=false", "GOROOT": ""}


def has_go() -> bool:
    command = ["go", "list", "-f", "{{context.ReleaseTags}}", "unsafe"]
    return bool(shutil.which("go")) and b"go1.19" in subprocess.run(command, capture_output=True, check=False).stdout


# A note for the report if the door cannot run here, else None.
ABSENCE = None if has_go() else "the Go client is left out: Go 1.19 or newer is not installed"


@functools.cache
def compiled(race: bool) -> pathlib.Path:
    """The driver. Tests that run at the same time compile it once."""
    BUILD.mkdir(parents=True, exist_ok=True)
    driver = BUILD / ("driver-race" if race else "driver")
    with open(BUILD / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["go", "build", f"-race={race}", "-o", driver], cwd=SOURCES, env=os.environ | GO_SETTINGS, check=True)
    return driver


class Go(HttpDriver):
    """With `race`, a data race ends the driver. A `token` replaces that of DISTRIKV_CREDENTIALS."""

    def __init__(self, endpoints: Callable[[], list[str]], timeout: float = 20.0, race: bool = False, stream: bool = True, token: str = "") -> None:
        self.name, self.has_stream = "go" if stream else "go-http", stream
        self._endpoints = endpoints
        self.process = subprocess.Popen([compiled(race), f"{timeout}s", "stream" if stream else "no-stream"], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, env=os.environ | {"DRIVER_TOKEN": token, "GORACE": "halt_on_error=1 atexit_sleep_ms=0"})
