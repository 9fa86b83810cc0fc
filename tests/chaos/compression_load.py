"""A user who overwrites values that compress and others that do not, while an operator turns compression on and off, and compacts."""

import itertools
import random
import threading

import distrikv
from clients import CODES, TIMEOUT_S, TRANSIENT, Hosts, attempt, curl, until_done
from commands import Commands
from nodes import PATIENCE_S, eventually
from orders import SAVED_METRIC, order, token

ORDERS = "orders/"
# The keys with the tag give one shard enough values for a dictionary, however the slots are spread.
JSON_KEYS = [f"{ORDERS}{tag}{number}" for tag, count in (("{tag}", 200), ("", 600)) for number in range(count)]
# Tokens do not compress, and sort first. Digests compress best without the dictionary, and sort last.
TOKENS, DIGESTS = f"{ORDERS}-token/", f"{ORDERS}~digest/"
KEYS = JSON_KEYS + [f"{prefix}{number}" for prefix, count in ((TOKENS, 600), (DIGESTS, 100)) for number in range(count)]
SIZES = (100, 300, 1000, 3000, 6000)
# The last two are replicated in pieces.
LARGE_SIZES = {f"{ORDERS}large/{size}": size for size in (65_536, 540_000, 800_000)}
MAX_LARGE_WRITES = 30  # the backups keep them all
BATCH, PAUSE_S, LARGE_PAUSE_S, SWITCH_PAUSE_S = 8, 0.2, 1.5, 2


def value_of(key: str, serial: int) -> bytes:
    """It begins with its serial number."""
    if key.startswith(TOKENS):
        return f"{serial} {token(f'{key} {serial}')}".encode()
    if key.startswith(DIGESTS):
        return f"{serial} {random.Random(f'{key} {serial}').randbytes(250).hex().upper()}".encode()
    return f"{serial} {order(f'{key} {serial}', LARGE_SIZES.get(key) or SIZES[serial % len(SIZES)])}"[:LARGE_SIZES.get(key)].encode()


def intact_serial(key: str, value: bytes) -> int | None:
    """None unless value_of() has made the value."""
    word = value.partition(b" ")[0]
    return int(word) if word.isdigit() and value == value_of(key, int(word)) else None


class CompressionLoad:
    """Stores its values on construction, and works from start() until stop(). Each key has one writer."""

    def __init__(self, hosts: Hosts, commands: Commands, choice: random.Random) -> None:
        self._hosts, self._commands, self._choice, self._journal = hosts, commands, choice, commands.journal
        self._serials, self._large_writes, self._stop = itertools.count(), itertools.count(), threading.Event()
        self._settings = itertools.cycle(["off", "on"])
        self._client = distrikv.Client([f"{host}:7001" for host in hosts()], TIMEOUT_S)
        self._acknowledged: dict[str, int] = {}
        self._unknown: set[int] = set()  # these writes may take effect at any time
        self._savings = [0]
        self._threads: list[threading.Thread] = []
        self._succeed("compression on")
        for keys in *(KEYS[first::BATCH] for first in range(BATCH)), *([key] for key in LARGE_SIZES):
            eventually(lambda: self._write([key for key in keys if key not in self._acknowledged]), "the orders are stored")
        commands.run("compact", 10)

    def start(self) -> None:
        self._threads = [self._journal.repeat(lambda: self._overwrite(self._choice.sample(KEYS, BATCH)), PAUSE_S, self._stop),
                         self._journal.repeat(self._overwrite_large, LARGE_PAUSE_S, self._stop),
                         self._journal.repeat(self._switch, SWITCH_PAUSE_S, self._stop),
                         self._journal.repeat(lambda: self._savings.append(self._saved_bytes()), 2 * SWITCH_PAUSE_S, self._stop)]

    def _succeed(self, line: str) -> None:
        eventually(lambda: self._commands.run(line, 30), f"distrikv {line} succeeds")

    def _write(self, keys: list[str]) -> bool:
        """Returns whether all were acknowledged."""
        serials = {key: next(self._serials) for key in keys}
        self._unknown.update(serials.values())
        for results in attempt(lambda: self._client.execute([distrikv.put(key, value_of(key, serials[key])) for key in keys])):
            for key, result in zip(keys, results):
                assert result.ok or CODES[result.code] in TRANSIENT, f"a put of {key} returned {result}"
                if result.ok:
                    self._acknowledged[key] = serials[key]
                    self._unknown.remove(serials[key])
                    self._journal.count("large orders" if LARGE_SIZES.get(key, 0) > 512 << 10 else "orders")
        return self._unknown.isdisjoint(serials.values())

    def _check(self, key: str, value: bytes | None) -> None:
        serial = intact_serial(key, value or b"")
        if serial != self._acknowledged[key] and serial not in self._unknown:
            self._journal.violation("compression", f"{key} should have write {self._acknowledged[key]}, but has {value and value[:60]!r}")

    def _overwrite(self, keys: list[str]) -> None:
        """Reads first, so that no write hides the loss of an earlier one."""
        for values in attempt(lambda: self._client.get_many(keys)):
            for key, value in zip(keys, values):
                self._check(key, value)
            self._write(keys)

    def _overwrite_large(self) -> None:
        if next(self._large_writes) < MAX_LARGE_WRITES:
            self._overwrite([self._choice.choice(list(LARGE_SIZES))])

    def _saved_bytes(self) -> int:
        """Of the nodes that answer."""
        pages = [reply.body.decode() for host in self._hosts() for reply in attempt(lambda: curl(host, "GET", "/metrics"))]
        return sum(int(line.split()[-1]) for page in pages for line in page.splitlines() if line.startswith(SAVED_METRIC))

    def _switch(self) -> None:
        """Also while the other operators pause, which may be for most of a short seed."""
        if self._commands.cluster.taken_over:
            return
        setting = next(self._settings)
        if self._commands.run(f"compression {setting}", 4, lambda after: after.get("compression", False) == (setting == "on")):
            self._journal.count("compression commands")
        command = self._choice.choice(["compact", "compact", "compression"])
        self._commands.unless_paused(lambda: self._commands.run(f"{command} --timeout 1", self._choice.choice([0.2, 4])))

    def stop(self) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def finish(self) -> None:
        """After stop(), on a healed cluster. Leaves the values compressed."""
        self._succeed("compression on")
        self._succeed("compact")
        least_bytes = sum(len(value_of(key, self._acknowledged[key])) for key in JSON_KEYS) // 2
        saved_bytes = eventually(lambda: saved if (saved := self._saved_bytes()) > least_bytes else 0, "the JSON values are compressed")
        self._journal.results.append(f"compression saved up to {max(self._savings) >> 10} KiB under faults, and {saved_bytes >> 10} KiB in the end")
        with distrikv.Client([f"{host}:7001" for host in self._hosts()], PATIENCE_S) as client:
            found = until_done(lambda: {item.key.decode(): item.value for item in client.scan(ORDERS)})
        for key in self._acknowledged:
            self._check(key, found.get(key))
