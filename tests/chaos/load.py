"""All clients of a run: starts them, and makes the final checks once the cluster has healed."""

import copy
import json
import pathlib
import random
import subprocess
import sys
import threading
import time
from collections.abc import Callable

import clients
import distrikv
import doors
import watchers
from async_bridge import AsyncBridge
from coordination_load import CoordinationLoad
from history import History
from job_load import JobLoad
from job_loops import JobLoops
from journal import Journal
from nodes import PATIENCE_S, PROGRAMS, eventually, request
from stream_calls import StreamCalls
from transaction_load import TransactionLoad
from workload import CONTENT_TYPE, EXPIRING, FIXED, LONG_TTL_S, Worker, get

BATCH = 1000
MAX_LAG_S = 1  # a watch that is further behind may get a gap when a shard is removed
CATCH_UP_S = 40  # for a watch to leave a silent node


def read_all_keys(reader: Worker) -> list[bytes]:
    """Adds a last read of each key to the history, so that a lost write shows. Returns the keys."""
    keys = sorted({call.operation["key"] for call in reader.history.linear()})
    for first in range(0, len(keys), BATCH):
        eventually(lambda: reader.attempt(lambda: reader.send(*map(get, keys[first:first + BATCH]))), "all keys are read")
    return keys


class Load:
    def __init__(self, hosts: clients.Hosts, tools: pathlib.Path, seed: int, journal: Journal,
                 admin: pathlib.Path | None = None) -> None:
        self.hosts, self.tools, self.seed, self.journal, self.admin = hosts, tools, seed, journal, admin
        self.coordination: CoordinationLoad | None = None
        self.jobs: JobLoad | None = None
        self.loops: JobLoops | None = None
        self._interrupted: subprocess.Popen[bytes] | None = None
        self.history = History()
        self._stop = threading.Event()
        self.fixed_at = self._store_fixed()
        self.watchers = [watchers.Watcher(name, events, journal) for name, events in (
            ("python", watchers.python_events(hosts, distrikv.Client)), ("asyncio", watchers.python_events(hosts, AsyncBridge)),
            ("cli", watchers.cli_events(hosts, PROGRAMS)), ("relay", watchers.relay_events(hosts, random.Random(f"{seed} relay"))))]
        self.watchers.append(watchers.Watcher("http", watchers.http_events(hosts, random.Random(f"{seed} watch"), self._stop), journal,
                                              falls_behind=True))
        self.watchers += [watchers.Watcher(client.name, watchers.driver_events(client), journal)
                          for client in (*clients.typescript(hosts, seed), *clients.go(hosts))]
        eventually(lambda: all(watcher.is_open for watcher in self.watchers), "all watches are open")
        self.watchers.append(watchers.Watcher("session", watchers.session_events(hosts, random.Random(f"{seed} session"), self._stop),
                                              journal, falls_behind=True))
        first = f"{hosts()[0]}:7001"
        kinds = [doors.Python(first, clients.TIMEOUT_S, exactly_once=False), clients.Cpp(first, str(tools / "conformance_driver")),
                 clients.Http(hosts, random.Random(f"{seed} http")), clients.Forward(hosts, random.Random(f"{seed} forward")),
                 clients.CommandLine(hosts, PROGRAMS), clients.Asyncio(first, clients.TIMEOUT_S, exactly_once=True),
                 *clients.typescript(hosts, 1), *(clients.typescript(hosts, 0) if seed % 2 == 0 else ()), *clients.go(hosts)]
        kinds.append(copy.copy(kinds[0]))  # a second thread on the same Python client
        kinds[-1].session = distrikv.Session()
        self.workers = [Worker(number, client, random.Random(f"{seed} client {number}"), self.history, journal, self.fixed_at)
                        for number, client in enumerate(kinds, 1)]
        for worker in self.workers:
            eventually(lambda: worker.attempt(worker.count), f"the {worker.client.name} client is connected")
        self._threads = [journal.repeat(worker.step, 0.1 if worker.client.name == "cli" else 0.02, self._stop)
                         for worker in self.workers]
        self.transactions = TransactionLoad(hosts, tools, seed, journal, self._stop)
        self._stream_calls = StreamCalls([*kinds, *self.transactions.doors], hosts, journal)

    def _store_fixed(self) -> tuple[float, float]:
        body = json.dumps({"operations": [
            {"op": "put", "key": key.decode(), "value": value.decode(), "ttl": f"{LONG_TTL_S}s", "content_type": CONTENT_TYPE}
            for key, value in FIXED.items()]}).encode()
        began = time.monotonic()
        eventually(lambda: request(f"{self.hosts()[0]}:8080", "POST", "/v1/batch", body).json().get("done"), "records are stored")
        return began, time.monotonic()

    def start_transactions(self) -> None:
        """And leases."""
        self.transactions.start()
        self.coordination = CoordinationLoad(self.hosts, self.tools, self.seed, self.journal, self.admin)
        self._start_interrupted()

    def start_jobs(self, old_release: Callable[[], pathlib.Path | None] = lambda: None) -> None:
        """`old_release` returns the folder of a release while some node runs that."""
        self.jobs = JobLoad(self.hosts, self.seed, self.journal, old_release)
        self.loops = JobLoops(self.hosts, self.seed, self.journal)

    def _start_interrupted(self) -> None:
        command = [sys.executable, "-B", "-X", "faulthandler", pathlib.Path(__file__).with_name("interrupted.py"), str(self.seed),
                   *(f"{host}:7001" for host in self.hosts())]
        with open(self.journal.folder / "interrupted.err", "wb") as errors:
            self._interrupted = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        self._interrupted.stdout.readline()  # it knows its cluster now, so another may take over an address

    def _finish_interrupted(self) -> None:
        if not self._interrupted:
            return
        output, code = self._interrupted.communicate(timeout=2 * PATIENCE_S)[0], self._interrupted.returncode
        if code:
            self.journal.violation("interrupted caller", f"exit {code}: {(self.journal.folder / 'interrupted.err').read_text()[-2000:]}")
        else:
            self.journal.count("interrupted calls", int(output))

    def await_progress(self) -> None:
        if self.transactions:
            self.transactions.await_progress()
        self._stream_calls.count()

    def finish(self, folder: pathlib.Path, allows_gaps: bool, allows_refused_deletes: bool) -> None:
        self._stop.set()
        coordination = self.journal.spawn(lambda: self.coordination and self.coordination.finish())
        interrupted = self.journal.spawn(self._finish_interrupted)
        jobs = self.journal.spawn(lambda: self.jobs and self.jobs.finish())
        loops = self.journal.spawn(lambda: self.loops and self.loops.finish())
        for thread in self._threads:
            thread.join()
        for worker in self.workers:
            for step in worker.steps:
                eventually(lambda: worker.attempt(step), f"{step.__name__} works with the {worker.client.name} client", 20)
        keys = read_all_keys(self.workers[0])
        self.history.check(self.tools / "chaos_judge", folder, self.journal)
        if self.transactions:
            self.transactions.finish(folder)
            self.history.extend(self.transactions.acknowledged_puts())
            keys += map(str.encode, self.transactions.final)
        self._stream_calls.check_healed()
        coordination.join()
        interrupted.join()
        self._check_watches(allows_gaps)
        self._check_replicas([*keys, *FIXED])
        jobs.join()
        loops.join()
        refused = [call for call in self.history if call.operation["op"] == "delete" and call.answer.code == "disk_full"]
        if refused and not allows_refused_deletes:
            self.journal.violation("full disk", f"a delete was refused although the reserve had room: {refused[0]}")

    def _check_watches(self, allows_gaps: bool) -> None:
        began = time.monotonic()
        for watcher in self.watchers:
            # On a busy machine a watch may be far behind. It has failed only once it is silent.
            while (missing := watcher.missing(self.history)) and time.monotonic() < max(began, watcher.last_event_at) + CATCH_UP_S:
                time.sleep(1)
            if missing:
                self.journal.violation("watch", f"{watcher.name}: {len(missing)} changes were not reported: {missing[:3]}")
            if watcher.gaps and not allows_gaps and not watcher.falls_behind and watcher.lag_before_gap(self.history) < MAX_LAG_S:
                self.journal.violation("watch", f"{watcher.name}: a gap without a cause")

    def _check_replicas(self, keys: list[bytes]) -> None:
        """Reads the keys from each copy directly."""
        client = distrikv.Client([f"{host}:7001" for host in self.hosts()], timeout=20)
        eventually(lambda: client.count(EXPIRING) == 0, "all keys with a short TTL have expired", 20)
        rpc = clients.Rpc("")

        def agrees(host: str, reads: list[distrikv.Operation]) -> bool:
            copies = rpc._ask(f"{host}:7001", distrikv.protocol.TYPE_OPERATIONS, reads, read=distrikv.protocol.REPLICA)
            held = [(read, copy) for read, copy in zip(reads, copies) if copy.code != distrikv.errors.MOVED]
            return all((copy.code, copy.value, copy.version) == (primary.code, primary.value, primary.version)
                       for (_, copy), primary in zip(held, client.execute([read for read, _ in held])))

        for first in range(0, len(keys), BATCH):
            reads = [distrikv.get(key) for key in keys[first:first + BATCH]]
            for host in self.hosts():
                eventually(lambda: agrees(host, reads), f"the replicas on {host} equal their primaries", 20)
