"""Rounds of measurements: their order, their medians and their spread."""

import statistics
from typing import Any, Iterable, Iterator, Sequence, TypeVar

Figures = dict[str, Any]
Item = TypeVar("Item")

RATE = "ops_per_second"
SPREAD_NOTE = "Medians over the rounds, with the minimum and maximum in parentheses."


def in_turn(items: Iterable[Item], number: int) -> list[Item]:
    """The order for round `number`, from 1. Even rounds are reversed, so that drift does not always hit the same item."""
    return list(items)[::1 if number % 2 else -1]


def turns(items: Iterable[Item], rounds: int) -> Iterator[tuple[str, Item]]:
    """Every item in every round, with a label for progress messages."""
    listed = list(items)
    for number in range(1, rounds + 1):
        for item in in_turn(listed, number):
            yield f"[round {number} of {rounds}]", item


def median_of(values: list[Any]) -> Any:
    """None if a value is None. Of dictionaries, the median under each name, where a missing one counts as 0."""
    if None in values:
        return None
    if isinstance(values[0], dict):
        return {name: statistics.median(one.get(name, 0) for one in values) for each in values for name in each}
    return statistics.median(values)


def summarize(rounds: list[Figures]) -> Figures:
    """The median of each figure, and the rounds themselves under "rounds". A figure that a round lacks is None."""
    return {name: median_of([one[name] for one in rounds]) for name in rounds[0]} | {"rounds": rounds}


def ratio(summary: Figures, reference: Figures, figure: str = RATE) -> Figures:
    """The ratio of two medians, and the range of the ratios within a round."""
    each = [one[figure] / other[figure] for one, other in zip(summary["rounds"], reference["rounds"], strict=True)]
    return {"median": summary[figure] / reference[figure], "min": min(each), "max": max(each)}


def number_text(value: float) -> str:
    """Three significant digits; no measurement repeats more closely."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def range_text(values: Sequence[float]) -> str:
    median, low, high = map(number_text, (statistics.median(values), min(values), max(values)))
    return f"{median} ({low}-{high})" if len(values) > 1 else median


def spread_text(summary: Figures, figure: str = RATE, scale: float = 1) -> str:
    return range_text([one[figure] * scale for one in summary["rounds"]])


def ratio_text(found: Figures) -> str:
    spread = f" ({found['min']:.2f}-{found['max']:.2f})" if found["min"] != found["max"] else ""
    return f"{found['median']:.2f}{spread}"
