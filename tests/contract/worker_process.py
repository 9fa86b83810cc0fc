"""A running worker of any language, and what it has reported. The chaos test uses it too."""

import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from typing import Any

import go_door
import libraries
import typescript_door
from nodes import PATIENCE_S, PROGRAMS, ROOT, Command, report_crash

WORKERS = pathlib.Path(__file__).resolve().with_name("workers")
# Each language, and why it cannot run here.
LANGUAGES = {"threads": None, "asyncio": None, "go": go_door.ABSENCE, "ts": typescript_door.ABSENCE, "ts-node": typescript_door.ABSENCE,
             "cli": None}
CLI_OPTIONS = {"tries": "--tries=%d", "hold_ms": "--hold=%dms", "pause_ms": "--pause=%dms", "time_limit_ms": "--time-limit=%dms",
               "grace_ms": "--grace-period=%dms", "timeout_ms": "--timeout=%dms"}


@dataclasses.dataclass(frozen=True)
class Event:
    event: str
    job: str
    try_number: int = 0
    cancelled: bool = False
    size: int = 0
    content_type: str = ""
    text: str = ""  # of an error
    tenant: str = ""  # in the handler's context at its start


def program_of(language: str, checkout: pathlib.Path = ROOT) -> Command:
    """Builds it if necessary."""
    if language == "cli":  # the command learns the worker's process id from this shell
        return ["sh", "-c", 'export WORKER_PID=$$; exec "$0" "$@"', PROGRAMS / "distrikv"]
    if language == "go":
        return libraries.go(checkout, WORKERS / "worker.go")
    if language in typescript_door.MODULES:
        return ["node", "--no-warnings", WORKERS / "worker.mjs", typescript_door.compiled(checkout) / typescript_door.MODULES[language]]
    return ["env", f"PYTHONPATH={checkout}/gateway/python", sys.executable, "-B", WORKERS / "worker.py", language]


def cli_arguments(settings: Mapping[str, Any]) -> Command:
    return [*(f"--node={node}" for node in settings["rpc"]), *([f"--credentials={settings['credentials']}"] if settings["credentials"] else []),
            "queue", "work", settings["queue"], "--snooze-exit=75", "--permanent-exit=65", *settings.get("arguments", []),
            *(option % settings[name] for name, option in CLI_OPTIONS.items() if name in settings), "--", WORKERS / "command.sh"]


class WorkerProcess:
    """It runs in `folder`, which has the gates and its output. README.md lists the settings."""

    def __init__(self, language: str, folder: pathlib.Path, hosts: Sequence[str], credentials: pathlib.Path | None = None,
                 checkout: pathlib.Path = ROOT, **settings: Any) -> None:
        own = pathlib.Path(tempfile.mkdtemp(prefix=f"{language}-", dir=folder))
        login = json.loads(credentials.read_text()) if credentials else {"token": ""}
        settings |= {"rpc": [f"{host}:7001" for host in hosts], "urls": [f"{'https' if credentials else 'http'}://{host}:8080" for host in hosts],
                     "credentials": str(credentials or ""), "token": login["token"]}
        environment = os.environ | {"WORKER_URLS": " ".join(settings["urls"]), "WORKER_TOKEN": login["token"], "TMPDIR": str(own)}
        if credentials:
            (own / "ca.pem").write_text(login["ca"])
            environment |= dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "CURL_CA_BUNDLE"), str(own / "ca.pem"))
        command = [*program_of(language, checkout), *(cli_arguments(settings) if language == "cli" else [json.dumps(settings)])]
        self.language, self.hosts, self._events, self._log = language, hosts, own / "events.jsonl", own / "stderr"
        with open(self._events, "ab") as events, open(self._log, "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=events, stderr=log, cwd=folder, env=environment)

    def close(self) -> None:
        self.process.kill()
        report_crash("the worker", self.process.wait())

    def events(self, event: str = "", job: str = "") -> list[Event]:
        """All so far, or those of one kind or job."""
        events = (Event(**json.loads(line)) for line in self._events.read_bytes().split(b"\n")[:-1])
        return [one for one in events if event in ("", one.event) and job in ("", one.job)]

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def reports(self) -> list[str]:
        """What an operator would see: the errors that the callback got, and the lines of the default log."""
        return [error.text for error in self.events("error")] + self.log().splitlines()

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def exit_code(self) -> int:
        return self.process.wait(PATIENCE_S)

    def stop(self) -> int:
        self.process.terminate()
        return self.exit_code()
