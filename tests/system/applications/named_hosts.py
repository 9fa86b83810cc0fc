"""An application of test_application_servers.py that calls host names at import. The first resolves at once, the second slowly."""

import os
import socket
import threading
import time
from typing import Any

import distrikv

HOST, PORT = os.environ["NODE"].split(":")
resolve = socket.getaddrinfo


def look_up(name: str, *arguments: Any, **options: Any) -> Any:
    time.sleep(0.7 if name == "slow.test" else 0)
    return resolve(HOST, *arguments, **options)


socket.getaddrinfo = look_up
client = distrikv.Client([f"fast.test:{PORT}", f"slow.test:{PORT}"], 50)
client.get("visits")
threads_at_fork = threading.active_count()
locks = []


def hold() -> bool:
    with client.lock("held", ttl=5) as lock:
        time.sleep(3.2)  # longer than it is trusted without a renewal
        return lock.held()


PAGES = {
    "/threads": lambda: threads_at_fork,
    "/status": lambda: client.status(f"slow.test:{PORT}")["node"],
    "/visits": lambda: client.increment("visits"),
    "/hold": hold,
    "/keep": lambda: locks.append(client.lock("kept", ttl=3)),
    "/loss": lambda: locks[0].loss,
}


def wsgi(environment: dict[str, Any], start_response: Any) -> list[bytes]:
    body = str(PAGES[environment["PATH_INFO"]]()).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]
