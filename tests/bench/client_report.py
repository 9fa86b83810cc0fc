"""The results of scripts/bench clients: each row's ratios, and the table."""

from collections.abc import Iterator
from itertools import groupby

from client_plan import CLIENTS, LAYOUTS, LIBRARIES, RELEASED, Row
from client_programs import CPU
from page import conditions, markdown, warning
from rounds import RATE, Figures, number_text, ratio, ratio_text
from tables import aligned

NODE_CPU = "busiest_node_cpu_us"
BEST = {RATE: max, CPU: min, NODE_CPU: min}
HEADINGS = ("", "Calls/s", "Relative to the peer", "Application's CPU, µs", "Busiest node's CPU, µs", "Fastest peer")
NOTE = "Medians over the rounds. In parentheses: the range of the rounds' ratios, and each CPU time relative to the peer's best form."


def result_of(row: Row, ours: Figures, peers: dict[str, Figures], released: Figures | None) -> Figures:
    """Each figure is compared with the peer's form that is best at it. `released`: the same row with the released client."""
    best = {figure: pick(peers, key=lambda form: peers[form][figure]) for figure, pick in BEST.items() if peers}
    return {"library": row.library, **vars(row.calls), **vars(row.setup), "title": f"{LIBRARIES[row.library].title}: {row.calls}",
            "setup": str(row.setup), "ours": ours, "peers": peers, "best": best,
            "ratios": {figure: ratio(ours, peers[form], figure) for figure, form in best.items()},
            "to_released": ratio(ours, released) if released and row.setup.client != RELEASED else None}


def summaries(report: Figures) -> Iterator[Figures]:
    return (summary for row in report["rows"] for summary in (row["ours"], *row["peers"].values()))


def cells(row: Figures) -> tuple[str, ...]:
    ours, ratios = row["ours"], row["ratios"]
    cpu_times = (number_text(ours[figure]) + (f" ({ratios[figure]['median']:.2f})" if ratios else "") for figure in (CPU, NODE_CPU))
    return row["title"], number_text(ours[RATE]), ratio_text(ratios[RATE]) if ratios else "", *cpu_times, row["best"].get(RATE, "")


def lines(report: Figures) -> list[tuple[str, ...]]:
    """The rows of each setup follow a line with its title alone."""
    rows = sorted(report["rows"], key=lambda row: (list(LAYOUTS).index(row["layout"]), list(CLIENTS).index(row["client"])))
    has_released = any(row["to_released"] for row in rows)
    found: list[tuple[str, ...]] = [(*HEADINGS, *[f"Relative to {RELEASED}"] * has_released)]
    for setup, each in groupby(rows, key=lambda row: row["setup"]):
        found += [(setup,), *((*cells(row), *[ratio_text(row["to_released"]) if row["to_released"] else ""] * has_released) for row in each)]
    return found


def paragraphs(report: Figures) -> tuple[str, str]:
    """For the manual."""
    headings, *rows = lines(report)
    filled = [line if len(line) > 1 else (f"**{line[0]}**", *[""] * (len(headings) - 1)) for line in rows]
    return markdown([headings, *filled]), conditions(report, ", ".join(report["versions"]), summaries(report))


def table(report: Figures) -> str:
    return "\n".join([NOTE, ", ".join(report["versions"]), *warning(summaries(report)), "", *aligned(lines(report)), *report["failures"]])
