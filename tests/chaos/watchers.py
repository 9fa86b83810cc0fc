"""Watches that last a whole run, and the comparison of their events with the history."""

import json
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

from clients import Hosts, TypeScript
from doors import Version, version_of
from history import History
from journal import Journal
from nodes import NO_ANSWER, connect
from workload import EXPIRING

PREFIX = "live/"


class Event(NamedTuple):
    kind: str
    key: bytes
    value: bytes
    version: Version | None
    message: str


def python_events(hosts: Hosts, client_type: type, prefix: str | list[str] = PREFIX, **options: bool) -> Iterator[Event]:
    for event in client_type([f"{hosts()[-1]}:7001"]).watch(prefix, **options):
        yield Event(event.kind, event.key, event.value, event.version, event.message)


def event_of(kind: str, data: dict[str, str]) -> Event:
    return Event(kind, data.get("key", "").encode(), data.get("value", "").encode(),
                 version_of(data.get("version") or data.get("etag")), data.get("message", ""))


def cli_events(hosts: Hosts, programs: pathlib.Path) -> Iterator[Event]:
    """`distrikv watch` uses the C++ client's Watch."""
    process = subprocess.Popen([programs / "distrikv", "watch", PREFIX, "--json", "--node", f"{hosts()[0]}:7001"],
                               stdout=subprocess.PIPE)
    for line in process.stdout:
        assert b'"event"' in line, f"distrikv watch failed: {line + process.stdout.read()!r}"
        data = json.loads(line)
        yield event_of(data["event"], data)
    raise AssertionError(f"distrikv watch exited with {process.wait()}")


def typescript_events(client: TypeScript) -> Iterator[Event]:
    while True:
        if data := client.next_event(PREFIX):
            assert "event" in data, f"the TypeScript watch failed: {data}"
            yield event_of(data["event"], data)


def http_events(hosts: Hosts, choice: random.Random, hurry: threading.Event, query: str = f"prefix={PREFIX}") -> Iterator[Event]:
    """Disconnects every few seconds, pauses, and resumes at another node."""
    headers: dict[str, str] = {}
    while True:
        connection = connect(f"{choice.choice(hosts())}:8080", 3)
        leave_at, fields = time.monotonic() + choice.uniform(1, 5), {}
        try:
            connection.request("GET", f"/v1/watch?{query}", headers=headers)
            with connection.getresponse() as response:
                assert response.status in (200, 503), f"a watch was refused: {response.read()!r}"
                for line in response:
                    if line != b"\n":
                        name, _, value = line.decode().rstrip("\n").partition(": ")
                        fields[name] = value
                        continue
                    if "event" in fields:
                        yield event_of(fields["event"], json.loads(fields["data"]))
                    if "id" in fields:
                        headers["Last-Event-ID"] = fields["id"]
                    if time.monotonic() > leave_at:
                        hurry.wait(choice.choice([0, 1, 6]))
                        break
                    fields = {}
        except NO_ANSWER:
            pass
        connection.close()
        time.sleep(0.1)


class Watcher:
    def __init__(self, name: str, events: Iterator[Event], journal: Journal) -> None:
        self.name, self._journal = name, journal
        self.is_open = False
        self.last_gap_at = self.last_event_at = 0.0
        self.events: dict[bytes, list[Event]] = {}
        journal.spawn(lambda: self._follow(events))

    def _follow(self, events: Iterator[Event]) -> None:
        for event in events:
            if event.kind == "open":
                self.is_open = True
            elif event.kind == "gap":
                self.last_gap_at = time.monotonic()
                self._journal.count("gaps")
                self._journal.note(f"{self.name} watch: gap: {event.message}")
            else:
                self.last_event_at = time.monotonic()
                self._journal.count("events")
                earlier = self.events.setdefault(event.key, [])
                if earlier and (event.version <= earlier[-1].version or self._expired_twice(earlier[-1], event)):
                    self._journal.violation("watch order", f"{self.name}: {event} came after {earlier[-1]}")
                earlier.append(event)

    @staticmethod
    def _expired_twice(first: Event, second: Event) -> bool:
        return first.key.startswith(EXPIRING) and first.kind == second.kind == "delete"

    def missing(self, history: History) -> list[str]:
        """The changes that it has not reported. A gap excuses all that came before it."""
        missing = []
        for _, operation, answer, invoked, _ in history:
            key, is_read = operation["key"], operation["op"] == "get"
            may_be_older = is_read or "once" in operation
            if answer.code != "ok" or not key.startswith(PREFIX.encode()) or invoked < self.last_gap_at or (
                    may_be_older and self.last_gap_at):
                continue
            # A value that was read counts too: a replica must show only what is committed.
            events, value = self.events.get(key, []), operation.get("value", answer.value)
            kind = "delete" if operation["op"] == "delete" else "put"
            if not any(event.kind == kind and answer.version in (None, event.version) and value in (None, event.value)
                       for event in events):
                missing.append(f"{operation['op']} of {key.decode()}, version {answer.version}")
            elif key.startswith(EXPIRING) and events[-1].kind != "delete":
                missing.append(f"expiry of {key.decode()}, version {answer.version}")
        return missing
