"""scripts/chaos --gaps: the logs are short, and shards come and go while watches are away. Clients that read their keys again
at each gap must end each round with the store's records."""

import contextlib
import pathlib
import random
import threading
import time
from collections.abc import Callable

import distrikv
from commands import Commands
from faults import Faults
from journal import Journal
from machines import SMALL_LIMITS, Machines
from nodes import PATIENCE_S, eventually, poll
from rereader import HttpRereader, PortRereader, Records

NODES = ["n1", "n2", "n3"]
PREFIX = "copy/"
HTTP_CLIENTS = 4
MAX_SHARDS = 4
KEYS_PER_STEP = 40
FILLER = "v" * 400_000
FILLERS_PER_TRIM = 15
CONVERGE_S = 30
PORT_SILENCE_S = 0.3


class Rounds:
    def __init__(self, cluster: Machines, choice: random.Random) -> None:
        self._cluster, self._choice, self._journal = cluster, choice, cluster.journal
        self._faults = Faults(cluster, Commands(cluster), choice, None)
        self._client = distrikv.Client([cluster.rpc(node) for node in NODES], PATIENCE_S, exactly_once=True)
        self._shards = ["s1", "s2"]
        self._keys: list[str] = []
        self._last_number = len(self._shards)  # of keys and shards
        self._watches = [HttpRereader(PREFIX, self._read) for _ in range(HTTP_CLIENTS)]
        self._port = PortRereader(cluster.hosts[choice.choice(NODES)], PREFIX, self._read)
        eventually(lambda: self._write() or self._port.follow(PORT_SILENCE_S), "the subscriber gets an event")
        self._check()

    def _read(self) -> Records:
        return {item.key: item.value for item in self._client.scan(PREFIX)}

    def _name(self, start: str) -> str:
        self._last_number += 1
        return f"{start}{self._last_number}"

    def _write(self) -> None:
        """Adds keys, and overwrites or deletes older ones. A deleted key never returns, so nothing hides a stale put."""
        self._choice.shuffle(self._keys)
        half = len(self._keys) // 2
        deleted, self._keys = self._keys[:half], self._keys[half:] + [self._name(PREFIX) for _ in range(KEYS_PER_STEP)]
        puts = [distrikv.put(key, self._name("v")) for key in self._keys[half // 2:]]
        self._client.execute([*map(distrikv.delete, deleted), *puts])
        self._journal.count("operations", len(deleted) + len(puts))

    def _change_shards(self) -> None:
        if len(self._shards) == 1 or (len(self._shards) < MAX_SHARDS and self._choice.random() < 0.6):
            self._shards.append(self._name("s"))
            line = ["add", self._shards[-1], *self._choice.sample(NODES, 2)]
        else:
            line = ["remove", self._shards.pop(self._choice.randrange(len(self._shards)))]
        self._journal.note(f"distrikv shard {' '.join(line)}")
        self._journal.count("commands")
        done = self._cluster.cli("shard", *line)
        assert done.returncode == 0, f"distrikv shard {line}: {done.stdout}{done.stderr}"

    def _trim_a_log(self) -> None:
        key = self._name("filler/")
        for _ in range(FILLERS_PER_TRIM):
            self._client.put(key, FILLER)
        self._client.delete(key)

    def _follow_all(self, follow: Callable[[HttpRereader, str], object]) -> list[threading.Thread]:
        hosts = [self._cluster.hosts[self._choice.choice(NODES)] for _ in self._watches]
        return [self._journal.spawn(lambda watch=watch, host=host: follow(watch, host)) for watch, host in zip(self._watches, hosts)]

    def _check(self) -> None:
        expected = self._read()

        def converge(name: str, follow: Callable[[], bool], copy: Callable[[], Records]) -> None:
            if not poll(lambda: follow() and copy() == expected, CONVERGE_S):
                wrong = sorted({key for key, _ in copy().items() ^ expected.items()})
                self._journal.violation("stale copy", f"{name}: {len(wrong)} keys differ from the store: {wrong[:3]}")

        threads = self._follow_all(lambda watch, host: converge("http", lambda: watch.follow(host, "quiet"), lambda: watch.copy))
        converge("watch port", lambda: self._port.follow(PORT_SILENCE_S), lambda: self._port.copy)
        for thread in threads:
            thread.join()

    def play(self) -> None:
        """The HTTP clients return during a fault, and leave again at their first gap or put."""
        self._write()
        for _ in range(self._choice.randint(1, 3)):
            self._change_shards()
            self._write()
        for _ in range(self._choice.randint(1, 2)):
            self._trim_a_log()
        fault = self._choice.choice([self._faults.freeze, self._faults.cut_link, self._faults.partition])
        node, until = self._choice.choice(NODES), self._choice.choice(["gap", "put"])
        self._journal.note(f"fault: {fault.__name__} {node}")
        self._journal.count("faults")
        with contextlib.contextmanager(fault)(node):
            threads = self._follow_all(lambda watch, host: watch.follow(host, until, "quiet"))
            time.sleep(self._choice.uniform(0.2, 2))
        for thread in threads:
            thread.join()
        self._check()
        self._cluster.wait_healthy()

    def count(self) -> None:
        kinds = [kind for watch in self._watches for kind in watch.kinds]
        self._journal.count("gaps", kinds.count("gap") + self._port.gaps)
        self._journal.count("events", kinds.count("put") + kinds.count("delete"))


def gaps(folder: pathlib.Path, _tools: pathlib.Path, seed: int, journal: Journal, _secure: bool, seconds: float) -> None:
    cluster = Machines(folder, {"s1": NODES[:2], "s2": NODES[1:]}, NODES, journal, seed)
    cluster.options = [*SMALL_LIMITS, "--memtable-log", "2MiB", "--log-retain", "0"]
    cluster.start(*NODES)
    cluster.wait_healthy()
    cluster.look(timeout_s=10)
    rounds, end = Rounds(cluster, random.Random(f"{seed} gaps")), time.monotonic() + seconds
    try:
        while time.monotonic() < end and not journal.violations:
            rounds.play()
    finally:
        rounds.count()
        cluster.check_exits()
