"""The data folders that cases start from. Real nodes write them, and stop cleanly."""

import dataclasses
import itertools
import pathlib
import random
import shutil
import subprocess
import time

import distrikv
from file_damage import BLOCK, parts_of
from model import TTL_S, Model, Record
from nodes import PATIENCE_S, Cluster, eventually
from orders import SAVED_METRIC, order

SHARD = "s"
ROUNDS = 4  # each ends with a checkpoint, which leaves stale versions in free pages
SCRUB = ["--scrub-interval", "1s"]
JSON_SIZES = {"json": (40, 128, 300, 600, 1000, 2500), "large-json": (2100, 9000, 65_536, 65_536, 70_000)}


@dataclasses.dataclass(frozen=True)
class Shape:
    values: str  # small, large or mixed; or one of JSON_SIZES, with compression
    log: str  # checkpointed, or a tail that is only in the log
    copies: int

    def __str__(self) -> str:
        return f"{self.values}-{self.log}-{self.copies}"


def shapes_of(*values: str) -> list[Shape]:
    return [Shape(*fields) for fields in itertools.product(values, ("checkpointed", "tail"), (1, 2))]


SHAPES, COMPRESSED_SHAPES = shapes_of("small", "large", "mixed"), shapes_of(*JSON_SIZES)


def key_of(number: int) -> bytes:
    """13 bytes. The gaps are for misses and inserts."""
    return b"key/%09d" % (10 * number)


def random_record(values: str, choice: random.Random) -> Record:
    if values == "small" or choice.random() < 0.3:
        return Record(b"%d" % choice.randrange(100, 1000))  # also a counter
    if values in JSON_SIZES:
        value = order(choice.randbytes(8).hex(), choice.choice(JSON_SIZES[values]))
    else:
        size = choice.choice((2100, 4080, 5000, 9000, 70_000) if values == "large" else (0, 10, 40, 40, 300, 300, 2500))
        value = choice.randbytes(size // 2).hex()
    return Record(value.encode(), choice.choice((None, None, "text/css")), choice.choice((None, None, time.monotonic() + TTL_S)))


def put_of(key: bytes, record: Record, condition: distrikv.Condition | None = None) -> distrikv.Operation:
    return distrikv.put(key, record.value, content_type=record.content_type, ttl=record.expires_at and TTL_S, condition=condition)


class Template:
    """Data folders record their addresses. So a template keeps its loopback network, and runs one case at a time."""

    def __init__(self, shape: Shape, folder: pathlib.Path, programs: pathlib.Path, seed: int) -> None:
        self.shape, self.model = shape, Model()
        self.holders = ["a", "b"][:shape.copies]
        self.saved = folder / "template"
        self.cluster = Cluster(folder, {SHARD: self.holders}, "abc" if shape.copies > 1 else "a")
        self.cluster.programs = programs
        self.can_scrub = SCRUB[0] in subprocess.check_output([programs / "distrikvd", "--help"], text=True)
        self.options = ["--log-segment", "1MiB", "--log-retain", "0" if shape.log == "checkpointed" else "2MiB"]
        self._choice = random.Random(f"{seed} {shape}")

    def client(self, timeout_s: float = PATIENCE_S) -> distrikv.Client:
        return distrikv.Client([self.cluster.rpc(node) for node in self.holders], timeout_s, exactly_once=True,
                               credentials=self.cluster.credentials or "")

    def build(self) -> None:
        cluster = self.cluster
        text = cluster.topology_file.read_text(encoding="utf-8")
        compresses = self.shape.values in JSON_SIZES
        settings = 'failover = "fast"\n' + ("compression = true\n" if compresses else "")
        cluster.topology_file.write_text(text.replace("[cluster]\n", f"[cluster]\n{settings}"), encoding="utf-8")
        if (self.shape.values, self.shape.log) == ("mixed", "checkpointed"):
            cluster.secure()
        self._start("--idle-after", "0.1", *(SCRUB if self.can_scrub else []))
        eventually(lambda: cluster.cli("node", "zone", "a", "west").returncode == 0, "the topology has changed")
        if self.can_scrub and self.shape == Shape("large", "checkpointed", 2):
            self._cause_repair("b")
        for round_ in range(ROUNDS):
            self._write(share=0.05 if round_ else 1)
            eventually(lambda: all(copy["applied"] == copy["head"] for copy in self.copies()), "all is checkpointed")
        eventually(lambda: not compresses or all(cluster.metric(node, SAVED_METRIC) for node in self.holders), "values are compressed")
        eventually(lambda: not self.can_scrub or all("scrubbed_ms" in copy for copy in self.copies()), "all is scrubbed")
        if self.shape.log == "tail":
            self._stop()
            self._start("--idle-after", "0")
            for _ in range(ROUNDS):
                self._write(share=0.03)
        self._stop()
        for node in cluster.first_nodes:
            shutil.copytree(cluster.data(node), self.saved / node)
        self.built_ms = time.time() * 1000
        self.parts = {node: parts_of(self.saved / node) for node in self.holders}

    def reset(self) -> None:
        """Puts the saved folders back. No node may be running."""
        for node in self.cluster.first_nodes:
            self.cluster.wipe(node)
            shutil.copytree(self.saved / node, self.cluster.data(node))
            (self.cluster.folder / f"{node}.log").write_bytes(b"")

    def copies(self) -> list[dict]:
        """The status of each copy."""
        def copy_on(node: str) -> dict:
            return eventually(lambda: self.cluster.http(node, "GET", "/v1/status").json().get("members"), f"{node} answers")[0]
        return [copy_on(node) for node in self.holders]

    def _cause_repair(self, node: str) -> None:
        """So that the file `repairs` exists."""
        self.cluster.wait_healthy()
        self.cluster.kill(node)
        with open(self.cluster.data(node) / f"shard-{SHARD}/store/data.mdb", "r+b") as store:
            store.write(bytes(BLOCK))
        self.cluster.start(node)
        eventually(lambda: (self.cluster.data(node) / "repairs").exists(), "the copy is rebuilt")
        self.cluster.wait_healthy()

    def _start(self, *options: str) -> None:
        self.cluster.options = [*self.options, *options]
        self.cluster.start(*self.cluster.first_nodes)
        self.cluster.wait_healthy()

    def _stop(self) -> None:
        """Without a majority of the keepers, the stops cannot take a copy out of the in-sync set."""
        cluster = self.cluster
        cluster.wait_healthy()
        last = self.holders[-1]
        if self.shape.copies > 1:
            cluster.freeze("c")
            cluster.freeze(last)
            assert cluster.stop("a") == 0
            cluster.kill("c")
            cluster.thaw(last)
        assert cluster.stop(last) == 0

    def _write(self, share: float) -> None:
        """Overwrites or deletes that share of the keys, in runs, so that most pages stay as they are."""
        keys, choice = {"small": 3000, "large": 150, "mixed": 1200, "json": 1200, "large-json": 90}[self.shape.values], self._choice
        runs = choice.sample(range(0, keys, 3), int(share * keys / 3))
        changes = {key_of(first + i): None if share < 1 and choice.random() < 0.3 else random_record(self.shape.values, choice)
                   for first in sorted(runs) for i in range(3)}
        operations = [put_of(key, record) if record else distrikv.delete(key) for key, record in changes.items()]
        if self.shape.values != "small" and share == 1:
            expired = [key_of(number) + b"/expired" for number in range(0, keys, 10)]
            operations += [distrikv.put(key, "old", ttl=0.05) for key in expired]
            self.model.states.update(dict.fromkeys(expired, (None,)))
        with self.client() as client:
            results = client.execute(operations, session=self.model.session)
        assert all(result.code <= 1 for result in results), "a write to the template failed"
        for (key, record), result in zip(changes.items(), results):
            self.model.states[key] = (record and dataclasses.replace(record, version=result.version),)
