"""Valkey or Redis with two replicas, where a write is on three disks before its reply."""

from contextlib import ExitStack
from pathlib import Path

from cluster import NAMES
from engine_servers import HOST, REWRITE_SECONDS, Forms, Redis, Work
from servers import Failed, poll

REPLICAS = len(NAMES) - 1


class ReplicatedRedis:
    """A primary and its replicas, all with `appendfsync always`. Its owner stops the `servers`."""

    def __init__(self, kind: type[Redis], folder: Path, programs: Path):
        self.servers = [kind(folder / name, programs) for name in NAMES]
        self.primary = self.servers[0]

    def start(self) -> None:
        """One after the other, so that each finds a free port. Call await_replicas() next."""
        for server in self.servers:
            server.choose_ports()
            server.folder.mkdir(parents=True)
            server.start()
        self.primary.ask("CONFIG", "SET", "repl-diskless-sync-delay", "0")
        for replica in self.servers[1:]:
            replica.ask("REPLICAOF", HOST, str(self.primary.port))

    def await_replicas(self, seconds: float) -> None:
        """Until both have all that was written before."""
        def offsets() -> list[int]:
            lines = self.primary.ask("INFO", "replication").split()
            return [int(line.partition("offset=")[2].partition(",")[0]) for line in lines if "state=online" in line]

        written = int(self.primary.ask("ROLE").split()[1])
        if not poll(lambda: sum(offset >= written for offset in offsets()) == REPLICAS, seconds, interval_s=0.1):
            raise Failed(f"a replica of {self.primary.name} is not in sync after {seconds} s: {self.primary.last_words()}")

    def fill(self, keys: int, *options: object) -> None:
        with ExitStack() as replicas:
            for replica in self.servers[1:]:
                replicas.enter_context(replica.rewritten_afterwards())
            self.primary.fill(keys, *options)
            self.await_replicas(REWRITE_SECONDS)

    def forms(self, work: Work) -> Forms:
        """A replica sends its acknowledgement after its sync, so WAIT suffices. But it fills in the synced offset before.
        So WAITAOF needs the next acknowledgement, for which a lone client waits up to a second."""
        waits = ["WAIT", "WAITAOF"] if self.primary.has_waitaof() and work.callers > 1 else ["WAIT"]
        return {f"{form}, {wait}": (*options, f"--{wait.lower()}", REPLICAS)
                for form, options in Redis.forms(work).items() for wait in waits}
