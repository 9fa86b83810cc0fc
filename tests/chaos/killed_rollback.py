"""Kills a rollback halfway, imports its undo file, and looks for every record that it had replaced."""

import json
import pathlib
import random
import time
from collections.abc import Callable

from journal import Journal
from nodes import Cluster, eventually, launch

EXTRA_KEYS = 1500  # more than one batch of deletes
CONTENT_TYPE = "text/x-mistake"
WHOLE_ROLLBACK = "--everything", "--exact", "--with-queues", "--resume-ttls"


def kill_after_saving(target: Cluster, arguments: list[str], undo: pathlib.Path, lines: int, delay_s: float = 0) -> None:
    """Kills a restore or an undo once its undo file has more than so many lines. Their writes are sent a moment later."""
    log = undo.with_suffix(".log")
    with launch(target.command(*arguments, "--yes", "--undo", str(undo)), log) as process:
        try:
            eventually(lambda: process.poll() is not None or undo.read_bytes().count(b"\n") > lines,
                       "the command has saved some records", interval_s=0.002)
            time.sleep(delay_s)
        finally:
            process.kill()
    assert process.returncode in (0, -9), log.read_text(encoding="utf-8")


class KilledRollback:
    """`target` holds keys of the backup, and has no other client. `run` returns the output of a command there."""

    def __init__(self, target: Cluster, backup: pathlib.Path, run: Callable[..., str]) -> None:
        self._target, self._backup, self._run = target, backup, run
        self._undo = target.folder / "undo.jsonl"

    def check(self, choice: random.Random, journal: Journal) -> None:
        mistakes = self._write_mistakes()
        kill_after_saving(self._target, ["restore", str(self._backup), *WHOLE_ROLLBACK], self._undo,
                          choice.randint(EXTRA_KEYS, (len(mistakes) + EXTRA_KEYS) // 2))
        replaced = self._lacking(mistakes)
        journal.note(f"the killed rollback had replaced {len(replaced)} of {len(mistakes)} records")
        self._run("import", str(self._undo))
        if lost := self._lacking(mistakes):
            journal.violation("undo", f"{self._undo} did not bring back {len(lost)} records, such as {lost[0]}")
        journal.count("undone records", len(replaced))

    def _write_mistakes(self) -> dict[str, str]:
        """Overwrites every key, and adds others."""
        keys = [json.loads(line)["key"] for line in self._run("export").splitlines()]
        keys += [f"mistake/{number}" for number in range(EXTRA_KEYS)]
        mistakes = {key: f"mistake {number}" for number, key in enumerate(keys)}
        file = self._target.folder / "mistakes.json"
        file.write_text(json.dumps([{"key": key, "value": value, "content_type": CONTENT_TYPE} for key, value in mistakes.items()]),
                        encoding="utf-8")
        self._run("import", str(file))
        return mistakes

    def _lacking(self, mistakes: dict[str, str]) -> list[str]:
        records = map(json.loads, self._run("export").splitlines())
        found = {one["key"]: one["value"] for one in records if one.get("content_type") == CONTENT_TYPE and "ttl_ms" not in one}
        return [key for key, value in mistakes.items() if found.get(key) != value]
