"""What happened in a run, and which promises were broken. All threads of a run write here."""

import collections
import datetime
import pathlib
import threading
import traceback
from collections.abc import Callable

MAX_SHOWN = 3  # violations of one kind; journal.log has all
TOTALS = ("operations", "transactions", "leases", "revocations", "locked updates", "fenced out", "waits", "scans", "events", "gaps",
          "stream calls from Node", "stream calls from Go", "revoked streams",
          "abandoned calls", "interrupted calls", "jobs", "retaken jobs", "dead jobs", "certain pauses", "snoozes", "revivals",
          "cancelled jobs", "started jobs", "jobs in loops", "disturbed loops",
          "drills", "rolled-back folders", "rolled-back migrations", "rolled-back seats", "conflicts", "files set aside",
          "commands", "faults", "damaged files", "takeovers", "progress checks", "missing volumes", "forced promotions", "restores",
          "listed changes", "rollbacks", "undone records", "deaths", "replacements",
          "flood requests", "quota changes", "quota refusals", "cache writes", "orders", "large orders", "compression commands",
          "visits", "failed visits")
UNAIDED = "unaided"
UNAIDED_TOTALS = ("upgraded nodes", "wiped disks", "outages", "nodes away", "shards read", "shards written")
EXCEPTIONS = NOT_IN_SYNC, UNBEGUN_EPOCH, FULL_COPY, DAMAGED_COPY = (
    "core no longer in sync", "crash during a failover", "full copy stays in sync", "damaged copy kept")


def describe_unaided(counts: collections.Counter[str]) -> str:
    return (", ".join(f"{counts[what]} {what}" for what in UNAIDED_TOTALS)
            + "\n  exceptions: " + ", ".join(f"{what} {counts[what]}" for what in EXCEPTIONS))


class Journal:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self._file = open(folder / "journal.log", "w", encoding="utf-8", buffering=1)
        self._lock = threading.Lock()
        self.counts: collections.Counter[str] = collections.Counter()
        self.results: list[str] = []  # further lines of the summary
        self.violations: dict[str, list[str]] = {}

    def note(self, text: str) -> None:
        """The time has the format of the nodes' logs, so `sort` merges them."""
        now = datetime.datetime.now().astimezone().isoformat(timespec="milliseconds")
        with self._lock:
            print(now, text, file=self._file)

    def count(self, what: str, amount: int = 1) -> None:
        with self._lock:
            self.counts[what] += amount

    def violation(self, kind: str, text: str) -> None:
        self.note(f"VIOLATION {kind}: {text}")
        self.violations.setdefault(kind, []).append(text)

    def guard(self, work: Callable[[], object]) -> None:
        """An exception in `work` fails the run."""
        try:
            work()
        except Exception:
            self.violation("aborted", traceback.format_exc(limit=-4))

    def spawn(self, work: Callable[[], object]) -> threading.Thread:
        thread = threading.Thread(target=self.guard, args=(work,), daemon=True)
        thread.start()
        return thread

    def repeat(self, step: Callable[[], object], pause_s: float, stop: threading.Event) -> threading.Thread:
        def work() -> None:
            while not stop.wait(pause_s):
                step()
        return self.spawn(work)

    def summary(self) -> str:
        totals = ", ".join(f"{self.counts[what]} {what}" for what in TOTALS if self.counts[what])
        lines = [f"{'FAILED' if self.violations else 'clean'} ({totals})", *(f"  {line}" for line in self.results)]
        if self.counts[UNAIDED]:
            lines.append(f"  unaided: {describe_unaided(self.counts)}")
        for kind, texts in self.violations.items():
            lines += [f"  {kind}: {text}" for text in texts[:MAX_SHOWN]]
            if len(texts) > MAX_SHOWN:
                lines.append(f"  {kind}: {len(texts) - MAX_SHOWN} more")
        return "\n".join(lines)
