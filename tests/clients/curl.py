"""curl. What follows on the command line are options that each call gets."""

import subprocess
import sys
import tempfile
from typing import Iterator

from program import SECONDS, Answer, Request, serve

CURL = ["curl", "--silent", "--show-error", "--max-time", str(SECONDS), *sys.argv[1:]]


def ask(request: Request) -> Answer:
    with tempfile.NamedTemporaryFile() as body:
        command = [*CURL, "--output", body.name, "--write-out", "%{http_code}", "--request", request.method, request.url]
        for name, value in request.headers.items():
            command += ["--header", f"{name}: {value}"]
        if request.body is not None:
            command += ["--upload-file", "-"] if request.stream else ["--data-binary", "@-"]
        done = subprocess.run(command, input=request.content() or b"", stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              check=False)
        if done.returncode != 0:
            raise OSError(done.stderr.decode().strip())
        return Answer(int(done.stdout), body.read().decode())


def watch(url: str, headers: dict[str, str]) -> Iterator[str]:
    command = ["curl", "--silent", "--no-buffer", *sys.argv[1:], url]
    for name, value in headers.items():
        command += ["--header", f"{name}: {value}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        for line in process.stdout:
            yield line.rstrip("\n")


serve(ask, watch)
