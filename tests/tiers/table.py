"""Reads and writes tiers.txt, which gives each test its tier and its measured seconds."""

import dataclasses
import pathlib
import re
from collections.abc import Collection

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = ROOT / "tests/tiers/tiers.txt"
SLOTS = 6  # of a run on two cores
STAGES = ("lint", "system", "clients", "unit", "e2e", "sim", "tsan", "races", "fuzz", "asan", "bench", "helm", "compatibility")
STAGES_WITH_NODES = ("system", "clients", "e2e", "races", "bench", "helm", "compatibility")
ROW = re.compile(rf"(plain|core|[1-9]\d*|full)\s+({'|'.join(STAGES)})\s+([1-{SLOTS}])\s+(\d+(?:\.\d+)?|-)\s+(\S.*)")
BUDGET = re.compile(r"budget\s+(core|slice)\s+(\d+)")


@dataclasses.dataclass
class Row:
    tier: str
    stage: str
    slots: int
    seconds: float | None  # None if it has not been measured
    name: str  # one that ends with * stands for the tests that begin so and have no closer row

    @property
    def is_group(self) -> bool:
        return self.name.endswith("*")

    def __str__(self) -> str:
        seconds = "-" if self.seconds is None else f"{self.seconds:.1f}"
        return f"{self.tier:<6}{self.stage:<14}{self.slots} {seconds:>7}  {self.name}"


def row_name(test: str) -> str:
    """ctest's name for a test with a parameter ends with its bytes, which can differ in each build."""
    return test.partition("  # ")[0]


def tier_order(tier: str) -> tuple[int, int]:
    return (2, int(tier)) if tier.isdigit() else ({"plain": 0, "core": 1, "full": 3}[tier], 0)


def title(tier: str) -> str:
    return f"slice {tier}" if tier.isdigit() else tier


class Table:
    def __init__(self, path: pathlib.Path = TABLE) -> None:
        """Ends the program if a line is wrong."""
        self._path = path
        self._heading: list[str] = []
        self._budgets: dict[str, int] = {}
        self.rows: list[Row] = []
        for number, line in enumerate(map(str.strip, path.read_text(encoding="utf-8").splitlines()), 1):
            if row := ROW.fullmatch(line):
                self.rows.append(Row(row[1], row[2], int(row[3]), None if row[4] == "-" else float(row[4]), row[5]))
            elif budget := BUDGET.fullmatch(line):
                self._budgets[budget[1]] = int(budget[2])
                self._heading.append(line)
            elif line.startswith("#"):
                self._heading.append(line)
            elif line:
                raise SystemExit(f"{path}:{number}: expected a tier, a stage, 1 to {SLOTS} slots, seconds and a name, not: {line}")
        if len(self._budgets) != 2:
            raise SystemExit(f"{path}: it needs the lines 'budget core SECONDS' and 'budget slice SECONDS'.")

    def save(self) -> None:
        lines, tier = list(self._heading), ""
        for row in sorted(self.rows, key=lambda row: (tier_order(row.tier), STAGES.index(row.stage), row.name)):
            lines += [str(row)] if row.tier == tier else ["", str(row)]
            tier = row.tier
        self._path.write_text("\n".join(lines) + "\n", encoding="utf-8")

    def rows_of(self, stage: str, test: str) -> list[Row]:
        """The rows with the test's name, or else those of its smallest group. There is one for each tier that has the test."""
        rows, test = [row for row in self.rows if row.stage == stage], row_name(test)
        if own := [row for row in rows if row.name == test]:
            return own
        groups = [row for row in rows if row.is_group and test.startswith(row.name[:-1])]
        longest = max((len(row.name) for row in groups), default=0)
        return [row for row in groups if len(row.name) == longest]

    def tiers_of(self, stage: str) -> list[str]:
        """In order. A test without a row runs in the first one."""
        return sorted({row.tier for row in self.rows if row.stage == stage}, key=tier_order) or ["plain"]

    def slices(self) -> list[str]:
        return sorted({row.tier for row in self.rows if row.tier.isdigit()}, key=int)

    def budget(self, tier: str) -> int:
        return self._budgets["core" if tier == "core" else "slice"]

    def total(self, tier: str) -> float:
        """The seconds that the core or a slice takes on two cores. Stages follow each other, and none ends before its longest test."""
        tiers: Collection[str] = ("plain", "core") if tier == "core" else (tier,)
        total = 0.0
        for stage in STAGES:
            rows = [row for row in self.rows if row.tier in tiers and row.stage == stage]
            longest = max((row.seconds or 0 for row in rows if not row.is_group), default=0)
            total += max(longest, sum((row.seconds or 0) * row.slots for row in rows) / SLOTS)
        return total
