"""Watches that last a whole run, and the comparison of their events with the history."""

import contextlib
import json
import math
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

import distrikv
from clients import Hosts
from doors import Version, version_of
from history import Call, History
from http_driver import HttpDriver
from journal import Journal
from nodes import NO_ANSWER, PATIENCE_S, connect, eventually, request
from workload import EXPIRING

PREFIX = "live/"


class Event(NamedTuple):
    kind: str
    key: bytes
    value: bytes
    version: Version | None
    message: str
    arrived: float = 0.0
    more: bool = False


def python_events(hosts: Hosts, client_type: type, prefix: str | list[str] = PREFIX, **options: bool) -> Iterator[Event]:
    """Its client knows only one node. During an upgrade it starts under faults, so that node may be down."""
    def begin() -> Iterator[distrikv.WatchEvent] | None:
        for host in reversed(hosts()):
            with contextlib.suppress(distrikv.Unavailable):
                return client_type([f"{host}:7001"]).watch(prefix, **options)
        return None

    for event in eventually(begin, "a node answers the watch's client"):
        yield Event(event.kind, event.key, event.value, event.version, event.message, more=getattr(event, "more", False))


def event_of(kind: str, data: dict[str, str]) -> Event:
    return Event(kind, data.get("key", "").encode(), data.get("value", "").encode(),
                 version_of(data.get("version") or data.get("etag")), data.get("message", ""), more="more" in data)


def cli_events(hosts: Hosts, programs: pathlib.Path) -> Iterator[Event]:
    """`distrikv watch` uses the C++ client's Watch."""
    process = subprocess.Popen([programs / "distrikv", "watch", PREFIX, "--json", "--node", f"{hosts()[0]}:7001"],
                               stdout=subprocess.PIPE)
    for line in process.stdout:
        assert b'"event"' in line, f"distrikv watch failed: {line + process.stdout.read()!r}"
        data = json.loads(line)
        yield event_of(data["event"], data)
    raise AssertionError(f"distrikv watch exited with {process.wait()}")


def driver_events(client: HttpDriver) -> Iterator[Event]:
    while True:
        if data := client.next_event(PREFIX):
            assert "event" in data, f"the {client.name} watch failed: {data}"
            yield event_of(data["event"], data)


def http_events(hosts: Hosts, choice: random.Random, hurry: threading.Event, query: str = f"prefix={PREFIX}",
                by_groups: bool = False) -> Iterator[Event]:
    """Disconnects every few seconds, pauses, and resumes at another node. With `by_groups`, it resumes before an unfinished group."""
    headers: dict[str, str] = {}
    while True:
        connection = connect(f"{choice.choice(hosts())}:8080", 3)
        leave_at, fields = time.monotonic() + choice.uniform(1, 5), {}
        held: list[Event] = []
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
                        held.append(event_of(fields["event"], json.loads(fields["data"])))
                    if held and not (by_groups and held[-1].more):
                        yield from held
                        held = []
                    if "id" in fields and not held:
                        headers["Last-Event-ID"] = fields["id"]
                    if time.monotonic() > leave_at:
                        hurry.wait(choice.choice([0, 1, 6]))
                        break
                    fields = {}
        except NO_ANSWER:
            pass
        connection.close()
        time.sleep(0.1)


def relay_events(hosts: Hosts, choice: random.Random) -> Iterator[Event]:
    """Ends its watch every few seconds, and begins another from the last token, which may be a heartbeat's."""
    client, place = distrikv.Client([f"{host}:7001" for host in hosts()], PATIENCE_S), ""
    while True:
        restart_at = time.monotonic() + choice.uniform(1, 5)
        with contextlib.suppress(distrikv.Unavailable):
            for event in client.watch(PREFIX, after=place, progress=True):
                if event.kind != "progress":
                    yield Event(event.kind, event.key, event.value, event.version, event.message)
                place = event.place
                if place and time.monotonic() > restart_at:
                    break


def session_events(hosts: Hosts, choice: random.Random, begin: threading.Event) -> Iterator[Event]:
    """Makes one write now. At `begin`, watches from its session, which names only one shard."""
    def write() -> str | None:
        answer = request(f"{hosts()[0]}:8080", "PUT", f"/v1/kv/{PREFIX}watch-session", b"", {"X-Session": "new"})
        return answer.headers["X-Session"] if answer.status in (200, 201) else None

    session = eventually(write, "a session has begun")

    def events() -> Iterator[Event]:
        begin.wait()
        yield from http_events(hosts, choice, begin, f"prefix={PREFIX}&after={session}")
    return events()


class Watcher:
    """`falls_behind`: it does so on purpose, and may get a gap in any run."""

    def __init__(self, name: str, events: Iterator[Event], journal: Journal, falls_behind: bool = False) -> None:
        self.name, self._journal, self.falls_behind = name, journal, falls_behind
        self.is_open = False
        self.last_event_at = 0.0
        self.gaps: list[float] = []  # when each arrived
        self.events: dict[bytes, list[Event]] = {}
        self.thread = journal.spawn(lambda: self._follow(events))

    def _follow(self, events: Iterator[Event]) -> None:
        for event in events:
            if event.kind == "open":
                self.is_open = True
            elif event.kind == "gap":
                self.gaps.append(time.monotonic())
                self._journal.count("gaps")
                self._journal.note(f"{self.name} watch: gap: {event.message}")
            else:
                self.last_event_at = time.monotonic()
                self._journal.count("events")
                earlier = self.events.setdefault(event.key, [])
                if earlier and (event.version <= earlier[-1].version or self._expired_twice(earlier[-1], event)):
                    self._journal.violation("watch order", f"{self.name}: {event} came after {earlier[-1]}")
                earlier.append(event._replace(arrived=self.last_event_at))

    @staticmethod
    def _expired_twice(first: Event, second: Event) -> bool:
        return first.key.startswith(EXPIRING) and first.kind == second.kind == "delete"

    def _has_gap(self, after: float, before: float = math.inf) -> bool:
        return any(after <= gap <= before for gap in self.gaps)

    def lag_before_gap(self, history: History) -> float:
        """How many seconds after its acknowledgement the last put before the first gap was reported."""
        reported = [(event.arrived, call.returned) for call in history if call.operation["op"] == "put" and call.answer.code == "ok"
                    for event in self.events.get(call.operation["key"], [])
                    if event.version == call.answer.version and event.arrived < self.gaps[0]]
        arrived, acknowledged = max(reported, default=(0.0, 0.0))
        return arrived - acknowledged

    def missing(self, history: History) -> list[str]:
        """The acknowledged changes for which it has reported neither an event nor a gap."""
        missing = []
        matched: set[Event] = set()
        # The latest first: a delete that fell into a gap must not take the event of a later one.
        for call in sorted(history, key=lambda call: call.invoked, reverse=True):
            key = call.operation["key"]
            if key.startswith(PREFIX.encode()):
                events = self.events.get(key, [])
                if change := self._missing_write(call, events, matched) or self._missing_delete(call, events):
                    missing.append(f"{change} of {key.decode()}, version {call.answer.version}")
        return missing

    def _missing_write(self, call: Call, events: list[Event], matched: set[Event]) -> str | None:
        """A value that was read counts too: a replica must show only what is committed."""
        operation, answer = call.operation, call.answer
        if answer.code != "ok":
            return None
        may_be_older = operation["op"] == "get" or "once" in operation
        needs_own_event = not may_be_older and answer.version is None  # else one delete would stand for all of its key
        kind, value = "delete" if operation["op"] == "delete" else "put", operation.get("value", answer.value)
        for event in events:
            if event.kind == kind and answer.version in (None, event.version) and value in (None, event.value):
                if not needs_own_event:
                    return None
                if event not in matched and event.arrived >= call.invoked:
                    matched.add(event)
                    return None
        # A gap comes too late once the key's next change has been reported.
        passed = next((event.arrived for event in events if answer.version and event.version > answer.version), math.inf)
        return None if self._has_gap(0 if may_be_older else call.invoked, passed) else operation["op"]

    def _missing_delete(self, call: Call, events: list[Event]) -> str | None:
        """Expiries and range deletes are not in the history. A short TTL or a later read shows them."""
        if not events or events[-1].kind != "put":
            return None
        if call.operation["key"].startswith(EXPIRING):
            return None if self._has_gap(call.invoked) else "expiry"
        is_gone = call.answer.code == "not_found" and not call.operation.get("replica") and call.invoked > events[-1].arrived
        return "delete" if is_gone and not self.gaps else None
