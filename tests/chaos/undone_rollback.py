"""Kills a rollback halfway, then its `distrikv undo` too, and expects exactly the earlier state from a second undo."""

import json
import pathlib
import random
from collections.abc import Callable
from typing import Any

from journal import Journal
from killed_rollback import EXTRA_KEYS, WHOLE_ROLLBACK, kill_after_saving
from nodes import Cluster

LASTING_TTL_MS = 1_800_000  # longer than the check
MOST_DELETES = 500
LONGEST_KILL_DELAY_S = 0.03
Records = dict[str, dict[str, Any]]


class UndoneRollback:
    """`target` holds keys of the backup, and has no other client. `run` returns the output of a command there."""

    def __init__(self, target: Cluster, backup: pathlib.Path, run: Callable[..., str]) -> None:
        self._target, self._backup, self._run = target, backup, run

    def check(self, choice: random.Random, journal: Journal) -> None:
        mistakes = self._make_mistakes(choice)
        before, undo = self._records(), self._target.folder / "rollback-undo.jsonl"
        kill_after_saving(self._target, ["restore", str(self._backup), *WHOLE_ROLLBACK], undo,
                          choice.randint(EXTRA_KEYS, mistakes), choice.uniform(0, LONGEST_KILL_DELAY_S))
        changed = self._differences(before)
        kill_after_saving(self._target, ["undo", str(undo)], self._target.folder / "redo.jsonl",
                          choice.randint(2, 2 + len(changed)), choice.uniform(0, LONGEST_KILL_DELAY_S))
        journal.note(f"the killed rollback had changed {len(changed)} keys; its killed undo has left {len(self._differences(before))}")
        self._run("undo", str(undo), "--yes")
        if wrong := self._differences(before):
            journal.violation("undo", f"after distrikv undo {undo}, {len(wrong)} keys are not as before, such as {wrong[0]}")
        journal.count("undone records", len(changed))

    def _make_mistakes(self, choice: random.Random) -> int:
        """Overwrites, deletes and adds keys, and returns how many. No key is left that could expire during the check."""
        records = self._records()
        keys = [key for key, record in records.items() if record.get("ttl_ms", LASTING_TTL_MS) < LASTING_TTL_MS or choice.random() < 0.7]
        deleted = choice.sample(keys, min(len(keys) // 2, MOST_DELETES))
        keys += [f"mistake/extra/{number}" for number in range(EXTRA_KEYS)]
        extras = [{}, {"content_type": "text/x-mistake"}, {"ttl_ms": 2 * LASTING_TTL_MS}]
        file = self._target.folder / "mistakes.json"
        file.write_text(json.dumps([{"key": key, "value": "x" * choice.randrange(200), **choice.choice(extras)} for key in keys]),
                        encoding="utf-8")
        self._run("import", str(file))
        done = self._target.cli("--timeout=60", "batch", text=json.dumps({"operations": [{"op": "delete", "key": key} for key in deleted]}))
        assert done.returncode == 0, done.stdout + done.stderr
        return len(keys)

    def _records(self) -> Records:
        return {one["key"]: one for one in map(json.loads, self._run("export").splitlines())}

    def _differences(self, before: Records) -> list[str]:
        def is_same(old: dict[str, Any], new: dict[str, Any]) -> bool:
            return (all(old.get(field) == new.get(field) for field in ("value", "content_type")) and
                    ("ttl_ms" in old) == ("ttl_ms" in new) and new.get("ttl_ms", 0) <= old.get("ttl_ms", 0))

        now = self._records()
        return sorted(key for key in before.keys() | now.keys() if not is_same(before.get(key, {}), now.get(key, {})))
