"""The counts of one client in a comparison, and the margins within which it must match the better release."""

import collections
from collections.abc import Mapping, Sequence

FEWER_IS_BETTER = "late overwrites", "connections", "new routes"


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

    def is_worse(self, name: str, releases: Sequence["Score"], is_contradiction: bool = False) -> bool:
        """Compares with the better release. If the releases contradict each other, it compares with their mean."""
        sign = -1 if name in FEWER_IS_BETTER else 1
        counts = [release.counts[name] for release in releases]
        target = sum(counts) // len(counts) if is_contradiction else max(counts, key=lambda count: sign * count)
        return sign * (target - self.counts[name]) > margin(name, target, self.chances[name])


def table(scores: Mapping[str, Score]) -> str:
    names = sorted({name for score in scores.values() for name in score.chances})
    rows = [["", *scores], *([name, *(f"{one.counts[name]}/{one.chances[name]}" for one in scores.values())] for name in names)]
    return "\n".join(f"{name:32}" + "".join(f"{cell:>12}" for cell in cells) for name, *cells in rows)
