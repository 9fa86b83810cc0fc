"""Web applications that use a cluster: starting them, and visiting them through a failover."""

import http.cookies
import os
import pathlib
import signal
import socket
import sys
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from nodes import Cluster, Command, Response, eventually, launch, request
from system_test import SystemTest

APPLICATIONS = pathlib.Path(__file__).resolve().with_name("applications")
CONCURRENT_REQUESTS = 8
T = TypeVar("T")
Result = TypeVar("Result")


class Visitor:
    """Keeps cookies, as a browser does."""

    def __init__(self, address: str, name: str = "") -> None:
        self.address, self.name = address, name
        self.cookies = http.cookies.SimpleCookie()

    def send(self, method: str, target: str) -> Response:
        cookies = "; ".join(f"{name}={cookie.value}" for name, cookie in self.cookies.items())
        response = request(self.address, method, target, headers={"Cookie": cookies})
        for header in response.headers.get_all("Set-Cookie", []):
            self.cookies.load(header)
        return response

    def text(self, method: str, target: str) -> str:
        response = self.send(method, target)
        assert response.status == 200, f"{method} {target}: {response.status} {response.body!r}"
        return response.body.decode()


class WebServerTest(SystemTest):
    """Each test has three nodes, and an address for the application. One node leads both shards, so its death affects every key."""

    def setUp(self) -> None:
        self.nodes: Cluster = self.cluster({"s1": ["a", "b", "c"], "s2": ["a", "c", "b"]})
        self.endpoints = ",".join(map(self.nodes.rpc, self.nodes.first_nodes))
        self.host, self.port = f"{self.nodes.network}200", 8000
        self.address = f"{self.host}:{self.port}"

    def serve(self, command: Command, folder: pathlib.Path, **environment: str) -> Callable[[], None]:
        """Starts the application, and waits until it listens. Returns a function that kills it with its workers."""
        log = self.nodes.folder / "application.log"
        process = launch(command, log, cwd=folder, env={**os.environ, **environment}, start_new_session=True)

        def kill() -> None:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
                print("---- application", *log.read_text().splitlines()[-60:], sep="\n", file=sys.stderr)

        def listens() -> bool:
            self.assertIsNone(process.poll(), log.read_text())
            with socket.create_connection((self.host, self.port)):
                return True

        self.addCleanup(kill)
        eventually(listens, "the application listens")
        return kill

    def through_a_failover(self, visit: Callable[[T], Result], items: Iterable[T]) -> list[Result]:
        """Makes the visits concurrently, each once. After a third of them, the primary gets kill -9."""
        listed = list(items)
        self.nodes.wait_healthy()

        def run(index: int) -> Result:
            if index == len(listed) // 3:
                self.nodes.kill_primary("s1")
            return visit(listed[index])

        with ThreadPoolExecutor(CONCURRENT_REQUESTS) as pool:
            return list(pool.map(run, range(len(listed))))

    def check_counter(self) -> None:
        """For an application whose POST /visits increments a new counter."""
        counts = self.through_a_failover(lambda _: int(Visitor(self.address).text("POST", "/visits")), range(150))
        self.assertEqual(sorted(counts), list(range(1, 151)))

    def check_logins(self, start: Callable[[], Callable[[], None]]) -> list[Visitor]:
        """For an application with POST /login/NAME and GET /me. Kills a primary, and then all nodes and the application."""
        visitors = [Visitor(self.address, f"user{number}") for number in range(60)]
        names = [visitor.name for visitor in visitors]

        def log_in(visitor: Visitor) -> str:
            visitor.text("POST", f"/login/{visitor.name}")
            return visitor.text("GET", "/me")

        kill = start()
        self.assertEqual(self.through_a_failover(log_in, visitors), names)
        kill()
        self.nodes.kill(*self.nodes.running())
        self.start_nodes()
        start()
        self.assertEqual([visitor.text("GET", "/me") for visitor in visitors], names)
        self.assertEqual(Visitor(self.address).text("GET", "/me"), "")
        return visitors

    def start_nodes(self) -> None:
        self.nodes.start(*self.nodes.first_nodes)
        self.nodes.wait_ready(*self.nodes.first_nodes)
