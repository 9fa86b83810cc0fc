"""The clients of tests/conformance, adapted to a cluster that changes and fails."""

import asyncio
import http.client
import math
import os
import pathlib
import random
import subprocess
from collections.abc import Awaitable, Callable
from typing import Any

import cpp_transaction
import distrikv
import doors
import go_door
import typescript_door
import zmq
from async_bridge import AsyncBridge
from doors import Answer
from nodes import NO_ANSWER, Response, connect, eventually, log_in, request

TIMEOUT_S = 2.0
CODES = {**doors.NAMES, 2: "moved", 5: "wrong_version", 6: "overloaded", 7: "unavailable", 8: "unknown_outcome",
         9: "disk_full", 10: "io_error", 11: "corrupt", 13: "internal", 18: "unauthenticated", 19: "forbidden"}
TRANSIENT = ("overloaded", "unavailable", "unknown_outcome", "disk_full")
doors.NAMES.update(CODES)
cpp_transaction.ERRORS.update(overloaded=distrikv.Overloaded, disk_full=distrikv.DiskFull)
Hosts = Callable[[], list[str]]


class Failed(Exception):
    """A whole call ended with this error code."""

    def __init__(self, code: str, message: object = "") -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


def unless_error(answer: dict[str, Any]) -> dict[str, Any]:
    if "error" in answer:
        raise Failed(answer["error"]["code"], answer["error"]["message"])
    return answer


def curl(host: str, method: str, target: str, body: bytes | None = None, headers: dict[str, str] | None = None,
         wait_s: float = 0, credentials: pathlib.Path | None = None) -> Response:
    """One request on a connection of its own. Raises Failed for all errors."""
    try:
        response = request(f"{host}:8080", method, target, body, headers, TIMEOUT_S + wait_s, credentials)
    except NO_ANSWER as error:
        raise Failed("unknown_outcome", error) from error
    if response.status == 307:  # two nodes may redirect to each other for a moment
        raise Failed("unavailable")
    if response.status >= 400:
        unless_error(response.json())
    return response


class Http(doors.Http):
    """Sends each request to a random node, and keeps its connections open."""

    def __init__(self, hosts: Hosts, choice: random.Random) -> None:
        super().__init__("")
        self._hosts, self._choice = hosts, choice
        self._connections: dict[str, http.client.HTTPConnection] = {}

    def _ask(self, *request: Any) -> http.client.HTTPResponse:
        self.endpoint = f"{self._choice.choice(self._hosts())}:8080"
        try:
            return super()._ask(*request)
        except RuntimeError as circle:  # two nodes may redirect to each other for a moment
            raise Failed("unavailable", circle) from circle

    def _ask_once(self, endpoint: str, method: str, target: str, body: bytes | None,
                  headers: dict[str, str] | None) -> http.client.HTTPResponse:
        connection = self._connections[endpoint] = self._connections.get(endpoint) or connect(endpoint, TIMEOUT_S)
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            response.content = response.read()
            return response
        except NO_ANSWER as error:
            connection.close()
            raise Failed("unavailable" if isinstance(error, ConnectionRefusedError) else "unknown_outcome", error) from error

    def _pages(self, method: str, options: dict[str, Any]) -> list[dict[str, Any]]:
        return [unless_error(page) for page in super()._pages(method, options)]

    def content_type(self, key: bytes) -> str:
        response = self._ask("GET", f"/v1/kv/{key.decode()}")
        if response.status >= 429:
            raise Failed("unavailable")
        return response.headers["Content-Type"]


class Forward(Http, doors.Forward):
    name = "forward"


class Impatient:
    """A client whose operations and batches are abandoned after `patience_s`, while that is set."""

    patience_s: float | None = None


class CancellingBridge(AsyncBridge):
    def __init__(self, owner: Impatient, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._owner = owner

    def _wait(self, awaitable: Awaitable[Any]) -> Any:
        async def limited() -> Any:
            try:
                return await asyncio.wait_for(awaitable, self._owner.patience_s)
            except TimeoutError as error:
                if isinstance(error, distrikv.DistriKVError):
                    raise
                raise Failed("unknown_outcome", "cancelled") from error
        return super()._wait(limited())


class Asyncio(doors.Asyncio, Impatient):
    def client_type(self, *arguments: Any, **options: Any) -> CancellingBridge:
        return CancellingBridge(self, *arguments, **options)


class Rpc(doors.Rpc):
    def prepare(self, socket: zmq.Socket) -> None:
        if path := os.environ.get("DISTRIKV_CREDENTIALS"):
            log_in(socket, pathlib.Path(path))


class Cpp(doors.Cpp):
    def _ask(self, line: str) -> str:
        answer = super()._ask(line)
        assert answer, f"the {self.name} client exited with {self.process.wait()}"
        return answer

    def _ask_range(self, what: str, options: dict[str, Any]) -> dict[str, Any]:
        return unless_error(super()._ask_range(what, options))


class ImpatientDriver(Cpp, Impatient):
    splits_batches = False  # it sends the operations of a batch that is not atomic as concurrent calls

    def _ask(self, line: str) -> str:
        line = f'{{"concurrent": true, {line[1:]}' if self.splits_batches else line
        return super()._ask(f'{{"patience_us": {math.ceil(self.patience_s * 1e6)}, {line[1:]}' if self.patience_s else line)


class TypeScript(ImpatientDriver, typescript_door.TypeScript):
    def __init__(self, hosts: Hosts, name: str, token: str = "") -> None:
        super().__init__(lambda: [f"{host}:8080" for host in hosts()], 2 * TIMEOUT_S, name, token=token)  # an attempt gets only a quarter


def typescript(hosts: Hosts, choice: int) -> list[TypeScript]:
    """A new client, of `distrikv/node` if `choice` is odd. None where Node is absent."""
    return [] if typescript_door.ABSENCE else [TypeScript(hosts, "ts-node" if choice % 2 else "ts")]


class Go(ImpatientDriver, go_door.Go):
    def __init__(self, hosts: Hosts, token: str = "") -> None:
        super().__init__(lambda: [f"{host}:8080" for host in hosts()], 2 * TIMEOUT_S, token=token)


def go(hosts: Hosts) -> list[Go]:
    """A new client, or none where Go is absent."""
    return [] if go_door.ABSENCE else [Go(hosts)]


class CommandLine(doors.CommandLine, Impatient):
    def __init__(self, hosts: Hosts, programs: pathlib.Path) -> None:
        super().__init__("", str(programs / "distrikv"))
        self._hosts = hosts

    def _run(self, command: str, arguments: list[bytes], stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        self.endpoint, *others = (f"{host}:7001" for host in self._hosts())
        options = [f"--timeout={max(0.001, self.patience_s or TIMEOUT_S):.3f}", *(f"--node={other}" for other in others)]
        done = super()._run(command, [*map(str.encode, options), *arguments], stdin)
        assert done.returncode >= 0, f"distrikv {command} crashed with {done.returncode}: {done.stderr!r}"
        if done.returncode and command in ("scan", "count", "del-all", "export", "import"):
            # Only an admin's export can fall back on a backup when an outage stalls its watch.
            is_outage = done.returncode == 3 or b"(it does not advance), and a temporary backup needs the role admin" in done.stderr
            raise Failed("unknown_outcome" if is_outage else "bad_request", done.stderr.decode())
        return done

    def one(self, operation: dict[str, Any]) -> Answer:
        if operation.get("condition"):  # only `batch` prints the version that failed the condition
            return self.batch([operation], False)[0]
        return super().one(operation)

    def export(self, prefix: bytes) -> bytes:
        return self._run("export", [prefix]).stdout

    def load(self, lines: bytes) -> None:
        self._run("import", [], lines)


def call(function: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    """Calls a method of any client. Raises Failed for all errors."""
    try:
        return function(*arguments, **options)
    except distrikv.DistriKVError as error:
        raise Failed(CODES[error.code], error) from error


def attempt(step: Callable[[], Any]) -> list[Any]:
    """Its result, or nothing after an error that a fault explains."""
    try:
        return [call(step)]
    except Failed as failure:
        if failure.code not in TRANSIENT:
            raise
        return []


def until_done(step: Callable[[], Any], what: str = "a request succeeds") -> Any:
    return eventually(lambda: attempt(step), what)[0]
