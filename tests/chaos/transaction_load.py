"""The clients that run transactions: starts them, and makes their final checks."""

import dataclasses
import functools
import json
import pathlib
import random
import threading
import time

import clients
import doors
import isolation
from history import Call
from journal import Journal
from nodes import eventually
from transactions import Teller
from transactors import Transactor

PAUSE_S = 0.02
FEWEST_COMMITS = 3  # of each workload through each client, during the faults
MOST_EXTRA_S = 120


def idle_problems(tellers: list[Teller]) -> list[str]:
    return [f"{teller.client.name} committed only {count} transactions on {workload}"
            for teller in tellers for workload, count in teller.commits.items() if count < FEWEST_COMMITS]


class TransactionLoad:
    """The clients work from start() until `stop`."""

    def __init__(self, hosts: clients.Hosts, tools: pathlib.Path, seed: int, journal: Journal, stop: threading.Event) -> None:
        self.journal, self._stop = journal, stop
        self.history: list[isolation.Transaction] = []
        self.final: isolation.State = {}
        first = f"{hosts()[0]}:7001"
        self.doors = [doors.Python(first, clients.TIMEOUT_S), doors.Asyncio(first, clients.TIMEOUT_S),
                      clients.Cpp(first, str(tools / "conformance_driver")), clients.Http(hosts, random.Random(f"{seed} http transactions")),
                      *clients.typescript(hosts, seed + 1), *clients.go(hosts)]
        self.tellers = [Teller(Transactor(door), random.Random(f"{seed} {door.name} teller"), self.history, journal) for door in self.doors]
        self._threads: list[threading.Thread] = []
        self._is_overtime = False
        for teller in self.tellers:
            eventually(lambda: teller.attempt(teller.read_without_transaction), f"the {teller.client.name} client is connected")

    def start(self) -> None:
        eventually(lambda: self.tellers[0].attempt(self.tellers[0].found_bank), "the bank is founded")
        self._threads = [self.journal.repeat(functools.partial(self._step, teller), PAUSE_S, self._stop) for teller in self.tellers]

    def _step(self, teller: Teller) -> None:
        """In overtime only the clients with too few commits work. The slowest would lose every conflict with the others."""
        if not self._is_overtime or idle_problems([teller]):
            teller.step()

    def await_progress(self) -> None:
        """While the faults go on. Some seeds keep a shard down for most of their time, and need longer."""
        self._is_overtime = True
        deadline = time.monotonic() + MOST_EXTRA_S
        while idle_problems(self.tellers) and time.monotonic() < deadline:
            time.sleep(0.5)
        self.journal.note(f"commits: { {teller.client.name: list(teller.commits.values()) for teller in self.tellers} }")
        for problem in idle_problems(self.tellers):
            self.journal.violation("too few transactions", problem)

    def finish(self, folder: pathlib.Path) -> None:
        """After `stop`, on a healed cluster."""
        for thread in self._threads:
            thread.join()
        for teller in self.tellers:
            for step in teller.steps:
                eventually(lambda: teller.attempt(step), f"{step.__name__} works with the {teller.client.name} client", 20)
        eventually(lambda: self.tellers[0].attempt(self._read_final), "no key is locked against a scan", 20)
        with open(folder / "transactions.jsonl", "w", encoding="utf-8") as file:
            file.writelines(json.dumps(one) + "\n" for one in [*map(dataclasses.asdict, self.history), self.final])
        for problem in isolation.final_problems(self.history, self.final):
            self.journal.violation("transactions", problem)

    def _read_final(self) -> None:
        """A transaction with an unknown outcome may still arrive, and a scan is not atomic."""
        earlier = None
        while self.final != earlier:
            earlier, self.final = self.final, self.tellers[0].client.scan(isolation.KEYS)

    def acknowledged_puts(self) -> list[Call]:
        """For the check of the watches."""
        return [Call(0, {"op": "put", "key": key.encode(), "value": value.encode()}, doors.Answer("ok"), one.invoked, one.returned)
                for one in self.history if one.has_committed for key, value in one.writes.items()]
