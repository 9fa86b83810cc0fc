"""The counts of one client in a comparison, and the margins within which it must match the best release."""

import collections
import itertools
import re
from collections.abc import Iterable, Mapping, Sequence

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
        self.further_clients = 0  # each may open a connection for its probes, which 0.5.0 sends less often

    def add(self, name: str, count: int, chances: int) -> None:
        self.counts[name] += count
        self.chances[name] += chances

    def add_all(self, other: "Score") -> None:
        self.counts.update(other.counts)
        self.chances.update(other.chances)
        self.further_clients += other.further_clients

    def is_worse(self, name: str, releases: Mapping[str, "Score"], contradicting: Sequence[str] = ()) -> bool:
        """Compares with the best release. The mean of those that contradict each other stands for them."""
        sign = -1 if name in FEWER_IS_BETTER else 1
        counts = [score.counts[name] for release, score in releases.items() if release not in contradicting]
        if contradicting:
            counts.append(sum(releases[release].counts[name] for release in contradicting) // len(contradicting))
        target = max(counts, key=lambda count: sign * count)
        spare = self.further_clients if name == "connections" else 0
        return sign * (target - self.counts[name]) > margin(name, target, self.chances[name]) + spare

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
