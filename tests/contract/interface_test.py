"""What the scenarios of the part `interface` share: a secure cluster, a user with few rights, and a program that connects when told."""

import atexit
import contextlib
import functools
import json
import os
import pathlib
import sys
import tempfile
import threading
import urllib.parse
import uuid
from collections.abc import Iterable, Mapping
from typing import Any

import libraries
from application import Application, Call
from failure import Failure
from nodes import Cluster, Command, Response
from scenarios import ScenarioTest
from worker_test import WorkerTest

PYTHON, TYPESCRIPT = ("threads", "asyncio"), ("ts", "ts-node")
READ_CREDENTIALS = (*PYTHON, "go", "ts-node")
GRANTS = "--write=shop/", "--read=public/"
PATIENT_MS = 30_000  # a client's timeout that outlasts a failover on a busy machine
TELLTALE = 8  # so many characters in a row give a secret away
_sharing = threading.Lock()


def driver_of(language: str, checkout: pathlib.Path) -> Command:
    if language == "go":
        return libraries.go(checkout, libraries.DRIVERS / "interface.go", libraries.DRIVERS / "driver.go")
    return next(library for library in libraries.LIBRARIES if library.title == language).command(checkout)


@functools.cache
def shared_cluster() -> Cluster:
    """It lasts until the run ends."""
    stack = contextlib.ExitStack()
    atexit.register(stack.close)
    nodes = Cluster(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())), {"s1": "a", "s2": "b"}, "a", secure=True)
    stack.callback(nodes.close)
    nodes.start(*nodes.first_nodes)
    nodes.wait_ready(*nodes.first_nodes)
    return nodes


def token_in(file: pathlib.Path) -> str:
    return str(json.loads(file.read_text())["token"])


class InterfaceTest(WorkerTest, ScenarioTest):
    """run.py makes a subclass for each language."""

    @classmethod
    def build(cls) -> None:
        driver_of(cls.language, cls.checkout)

    def setUp(self) -> None:
        super().setUp()
        self.prefix = f"shop/{uuid.uuid4().hex[:6]}/"
        self.log_file = self.enterContext(tempfile.NamedTemporaryFile("ab"))
        self.addCleanup(self.print_log)

    def use_shared_cluster(self) -> None:
        """The scenario must keep to `self.prefix`, and harm no node."""
        self.secure, self.relays = True, {}
        with _sharing:
            self.nodes = shared_cluster()
            if not self.credentials.exists():
                self.add_user("shop", *GRANTS)

    def start_secure_node(self, relayed: bool = False) -> None:
        self.secure = True
        self.start_node(relayed)
        self.add_user("shop", *GRANTS)

    @property
    def credentials(self) -> pathlib.Path:
        return self.nodes.folder / "shop.json"

    def address(self, host: str) -> str:
        return f"{host}:7001" if self.language in PYTHON else self._url(f"{host}:8080")

    def hosts(self) -> list[str]:
        return [relay.host for relay in self.relays.values()] or list(self.nodes.hosts.values())

    def addresses(self) -> list[str]:
        return list(map(self.address, self.hosts()))

    def dead_address(self) -> str:
        """Nothing listens there, and no other test can have it."""
        return self.address(f"{self.nodes.network}200")

    def trust(self) -> dict[str, str]:
        """The environment of a program that knows the cluster's CA without a credentials file."""
        return dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), str(self.nodes.credentials_folder / "ca.pem"))

    def start_program(self, environment: Mapping[str, str] | None = None, language: str = "") -> None:
        """It has no client yet. The methods below use the newest program."""
        settings = {"interface": True, "counts_requests": True, "ttl_ms": PATIENT_MS}
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("DISTRIKV_")}
        self.program = Application([*driver_of(language or self.language, self.checkout), json.dumps(settings)],
                                   inherited | dict(environment or {}), self.log_file)
        self.addCleanup(self.program.close)

    def connect(self, **options: Any) -> Call:
        return self.call("connect", data=json.dumps(options, default=str))

    def login(self) -> dict[str, Any]:
        if not self.secure:
            return {}
        return {"credentials": self.credentials} if self.language in READ_CREDENTIALS else {"token": token_in(self.credentials)}

    def start_client(self, **options: Any) -> None:
        """Starts a program, whose client has all nodes and the user's rights."""
        self.start_program(self.trust() if "token" in self.login() else {})
        self.connect(**{"nodes": self.addresses(), "timeout_ms": PATIENT_MS, **self.login(), **options}).result()

    def call_all(self, calls: Iterable[Call]) -> list[Call]:
        """They run concurrently. Returns when all have ended."""
        started = self.program.start_all(calls)
        for call in started:
            call.succeeds()
        return started

    def call(self, verb: str, key: str = "", data: str = "1") -> Call:
        return self.call_all([Call(verb, key, data=data)])[0]

    def first_use(self, **options: Any) -> Call:
        """Connects, and uses both of a node's ports. Returns the first call that fails, or else the last."""
        call = self.connect(**options)
        for verb in "put", "queue_status":
            call = self.call(verb, f"{self.prefix}first") if call.succeeds() else call
        return call

    def failure(self, call: Call, kind: str = "") -> Failure:
        self.assertFalse(call.succeeds(), call)
        assert call.failure is not None
        self.assertEqual(call.failure.kind, kind or call.failure.kind, call)
        return call.failure

    def store(self, key: str | bytes, value: bytes) -> None:
        self.assertIn(self.ask("PUT", f"/v1/kv/{urllib.parse.quote(key, safe='')}", value).status, (200, 201))

    def load(self, key: str) -> Response:
        return self.ask("GET", f"/v1/kv/{urllib.parse.quote(key)}")

    def log(self) -> str:
        """The standard error of all programs."""
        return pathlib.Path(self.log_file.name).read_text(errors="replace")

    def print_log(self) -> None:
        if self._problems() > self._problems_before:
            print(f"---- {self.id()}", self.log()[-1500:], sep="\n", file=sys.stderr)

    def assert_hidden(self, calls: Iterable[Call], *secrets: str) -> None:
        """No part of a secret is in these calls' errors and records, or in the log."""
        parts = {secret[start:start + TELLTALE] for secret in secrets for start in range(len(secret) - TELLTALE + 1)}
        texts = [self.log(), *(text for call in calls for one in (call.failure, *call.records) if one for text in (repr(one), one.dump))]
        self.assertEqual([text for text in texts if any(part in text for part in parts)][:1], [], "a secret is shown")
