"""The counts of one client in a comparison, and the margins within which it must match the release."""

import collections
import itertools
import re
from collections.abc import Iterable, Mapping

FEWER_IS_BETTER = "late overwrites", "connections", "new routes"
WITH_DEADLINE = re.compile(r"(.+) within (\d+) ms")


def within(series: str, deadline_ms: int) -> str:
    """The name of a count whose calls need only healthy shards. The calls of one series run at the same time, and differ only in their deadlines."""
    return f"{series} within {deadline_ms} ms"


def in_order(names: Iterable[str]) -> list[str]:
    return sorted(names, key=lambda name: re.sub(r"\d+", lambda number: number[0].zfill(12), name))


def margin(name: str, best: int, chances: int) -> float:
    """README.md states these."""
    if name == "new routes":
        return 0
    if name == "exits":
        return chances // 3
    if name == "connections":
        return best / 2 + 20 * chances
    return max(2, chances * (0.05 if name == "late overwrites" else 0.2))


class Score:
    def __init__(self) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        self.chances: collections.Counter[str] = collections.Counter()  # the calls, locks or rounds behind each count

    def add(self, name: str, count: int, chances: int) -> None:
        self.counts[name] += count
        self.chances[name] += chances

    def add_all(self, other: "Score") -> None:
        self.counts.update(other.counts)
        self.chances.update(other.chances)

    def is_worse(self, name: str, release: "Score") -> bool:
        sign = -1 if name in FEWER_IS_BETTER else 1
        target = release.counts[name]
        return sign * (target - self.counts[name]) > margin(name, target, self.chances[name])

    def drops(self) -> list[tuple[str, str]]:
        """The pairs of counts in which the longer deadline has fewer successes, beyond the margin."""
        series = {name: match[1] for name in in_order(self.chances) if (match := WITH_DEADLINE.fullmatch(name))}
        return [(shorter, longer) for shorter, longer in itertools.combinations(series, 2) if series[shorter] == series[longer]
                and self.counts[shorter] - self.counts[longer] > margin(longer, self.counts[shorter], self.chances[longer])]


def table(scores: Mapping[str, Score]) -> str:
    names = in_order({name for score in scores.values() for name in score.chances})
    rows = [["", *scores], *([name, *(f"{one.counts[name]}/{one.chances[name]}" for one in scores.values())] for name in names)]
    width = max(map(len, names))
    return "\n".join(f"{name:{width}}" + "".join(f"{cell:>12}" for cell in cells) for name, *cells in rows)
