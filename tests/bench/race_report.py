"""The output of scripts/race: text tables of every form, and Markdown tables and a picture of our APIs and each peer's fastest form."""

from html import escape
from itertools import zip_longest
from pathlib import Path

import page
from contest import NOT_INSTALLED, OURS, fastest
from engine_servers import APIS, SESSIONS, ZEROMQ
from rounds import RATE, Figures, number_text, ratio, ratio_text, spread_text
from slow_sync import DELAY_MS
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from threads import thread_lines

SYSTEMS = {OURS: "distri-kv", "redis": "Redis", "valkey": "Valkey", "kvrocks": "Kvrocks", "etcd": "etcd"}
API_NAMES = tuple(APIS.values())
CLUSTER, REPLICATED, DEFAULT, SLOW = "cluster", "replicated", "default", "slow"
GROUPS = {REPLICATED: "On three disks", "set": "Durable SET", "get": "GET", SESSIONS: "Sessions", CLUSTER: "Three nodes, durable SET",
          DEFAULT: "This disk", SLOW: f"{DELAY_MS} ms more per sync"}
PICTURE = "tests/bench/race.svg"
PART = page.Part("scripts/race --write")
BATCH_FORMS = ("pipeline", "MSET", "MGET", "Txn")

Lines = list[tuple[str, ...]]


def group_of(row: Figures) -> str:
    return row["name"].partition("-")[0]


def title_of(row: Figures) -> str:
    return f"{GROUPS[group_of(row)]}, {row['title']}"


def peers_of(report: Figures) -> list[str]:
    """Those that are installed."""
    return [system for system in report["versions"] if system != OURS]


def our_fastest(row: Figures, form: str) -> str:
    """The name of that form with the number of shards that suits it best."""
    forms = row["systems"][OURS]["forms"]
    return max((name for name in forms if name.startswith(form)), key=lambda name: forms[name][RATE])


def entrants(row: Figures) -> Figures:
    """The summary of the fastest form of each of our APIs, and of each peer that ran."""
    systems = row["systems"]
    return ({api: systems[OURS]["forms"][our_fastest(row, form)] for form, api in APIS.items()}
            | {system: fastest(found) for system, found in systems.items() if system != OURS and found != NOT_INSTALLED})


def summaries(report: Figures) -> list[Figures]:
    return [*(summary for row in report["rows"] for summary in entrants(row).values()),
            *report.get("latency", {}).get("systems", {}).values()]


def form_lines(report: Figures) -> Lines:
    lines: Lines = [("", *LOAD_HEADINGS, "our faster API / this")]
    for row in report["rows"]:
        lines.append((title_of(row),))
        for system, found in row["systems"].items():
            if found != NOT_INSTALLED:
                lines += [(f"  {SYSTEMS[system]}, {form.replace(ZEROMQ, APIS[ZEROMQ])}", *load_cells(one),
                           ratio_text(one["ratio"]) if "ratio" in one else "")
                          for form, one in found["forms"].items()]
    return lines


def our_cell(row: Figures, form: str) -> str:
    return spread_text(entrants(row)[APIS[form]]) + our_fastest(row, form).removeprefix(form)


def form_cell(form: str, summary: Figures) -> str:
    return spread_text(summary) + (f", {form}" if form in BATCH_FORMS or "WAIT" in form else "")


def peer_cell(found: Figures | None) -> str:
    return "" if found is None else form_cell(found["fastest"], fastest(found))


def rate_lines(report: Figures) -> Lines:
    peers = peers_of(report)
    return [("Operations/s", *(f"{SYSTEMS[OURS]}, {api}" for api in API_NAMES), *(SYSTEMS[peer] for peer in peers)),
            *((title_of(row), *(our_cell(row, form) for form in APIS), *(peer_cell(row["systems"].get(peer)) for peer in peers))
              for row in report["rows"])]


def ratio_lines(report: Figures) -> Lines:
    pairs = [*((api, peer) for peer in peers_of(report) for api in API_NAMES), API_NAMES]
    lines: Lines = [("Ratio of the medians", *(f"{api} / {SYSTEMS.get(other, other)}" for api, other in pairs))]
    for row in report["rows"]:
        found = entrants(row)
        lines.append((title_of(row), *(f"{ratio(found[api], found[other])['median']:.2f}" if other in found else "" for api, other in pairs)))
    return lines


def latency_lines(report: Figures) -> Lines:
    if not (latency := report.get("latency")):
        return []
    figures = {"p50 ms": "p50_ms", "p99 ms": "p99_ms", "p99.9 ms": "p999_ms", "Checkpoints or rewrites": "checkpoints"}
    return [(f"Durable SET, {latency['writes_per_second']:,} per second", *figures),
            *((SYSTEMS[system] + (", HTTP" if system == OURS else ""), *(spread_text(found, figure) for figure in figures.values()))
              for system, found in latency["systems"].items())]


def lone_write_lines(report: Figures) -> Lines:
    """The latency of one client on three nodes."""
    return [("One client's durable SET on three nodes", "p50 ms", "p99 ms"),
            *((SYSTEMS.get(name, f"{SYSTEMS[OURS]}, {name}"), spread_text(found, "p50_ms"), spread_text(found, "p99_ms"))
              for row in report["rows"] if row["name"] == f"{CLUSTER}-1" for name, found in entrants(row).items())]


def cpu_lines(report: Figures) -> Lines:
    """One client does not saturate the node."""
    return thread_lines([(f"{title_of(row)}, {api}", entrants(row)[api], not row["name"].endswith("-1"))
                         for row in report["rows"] if group_of(row) not in (CLUSTER, REPLICATED) for api in API_NAMES])


def conditions(report: Figures) -> str:
    versions = ", ".join(f"{SYSTEMS[system]} {version}" for system, version in report["versions"].items())
    keys = f"{report['keys']:,} keys, {report['json_keys']:,} with JSON, and {report['cluster_keys']:,} on three nodes"
    return page.conditions(report, f"{versions}; {keys}", summaries(report))


def details(report: Figures) -> str:
    tables = ["\n".join(aligned(lines))
              for lines in (form_lines(report), cpu_lines(report), ratio_lines(report), lone_write_lines(report), latency_lines(report))
              if len(lines) > 1]
    return "\n\n".join([*tables, LOAD_NOTES, conditions(report)])


# The picture has two columns of groups. A group is a row of the report, with a bar for each of its entrants.
WIDTH, MARGIN, COLUMN = 760, 20, 370
NAME, BAR, THICK = 112, 165, 14  # of a bar: where it begins, its length at most, its height
LINE, HEAD, GAP = 18, 26, 14  # heights: a bar or a line of text, a heading, the space below a group
STYLE = """\
text { font: 12px sans-serif; fill: #1f2328 }
.head { font-size: 15px; font-weight: bold }
.quiet { fill: #59636e }
.range { stroke: #1f2328 }
.paper { fill: #ffffff; stroke: #d1d9e0 }
.HTTP { fill: #0969da } .ZeroMQ { fill: #54aeff } .redis, .valkey { fill: #a0a8b0 } .kvrocks, .etcd { fill: #c4cad0 }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc }
  .quiet { fill: #9198a1 }
  .range { stroke: #f0f6fc }
  .paper { fill: #0d1117; stroke: #3d444d }
  .HTTP { fill: #1f6feb } .ZeroMQ { fill: #79c0ff } .redis, .valkey { fill: #6e7681 } .kvrocks, .etcd { fill: #4f565e }
}"""


def text(x: int, y: int, words: str, kind: str = "") -> str:
    return f'<text x="{x}" y="{y}"' + (f' class="{kind}"' if kind else "") + f">{escape(words)}</text>"


def bars(x: int, y: int, found: Figures) -> list[str]:
    """A bar for each entrant's median, and a line from its slowest round to its fastest."""
    rates = {name: [one[RATE] for one in summary["rounds"]] for name, summary in found.items()}
    scale = BAR / max(map(max, rates.values()))
    parts = []
    for place, (name, rounds) in enumerate(rates.items()):
        top, left, median = y + place * LINE, x + NAME, found[name][RATE]
        low, high = (left + round(scale * rate) for rate in (min(rounds), max(rounds)))
        parts += [text(x, top + 11, SYSTEMS.get(name, f"{SYSTEMS[OURS]}, {name}")),
                  f'<rect x="{left}" y="{top}" width="{max(round(scale * median), 1)}" height="{THICK}" class="{name}"/>',
                  f'<path d="M{low} {top + THICK // 2}H{high}" class="range"/>',
                  text(high + 6, top + 11, number_text(median))]
    return parts


def section(y: int, headings: tuple[str, ...], columns: list[list[Figures]]) -> tuple[list[str], int]:
    """Headings at `y`, and below them the rows of each column. Also returns where the next section begins."""
    parts = [text(MARGIN + column * COLUMN, y, heading, "head") for column, heading in enumerate(headings)]
    y += HEAD
    for rows in zip_longest(*columns):
        for column, row in enumerate(rows):
            x = MARGIN + column * COLUMN
            parts += [text(x, y, row["title"], "quiet"), *bars(x, y + 8, entrants(row))] if row else []
        y += LINE * (1 + max(len(entrants(row)) for row in rows if row)) + GAP
    return parts, y + GAP // 2


def picture(report: Figures) -> str:
    rows = {group: [row for row in report["rows"] if group_of(row) == group] for group in GROUPS}
    cluster, y = section(32, ("On three disks: operations per second", "Three nodes: durable SETs per second"),
                         [rows[REPLICATED], rows[CLUSTER]])
    single, y = section(y, ("One node: durable SETs per second", "One node: GETs per second"), [rows["set"], rows["get"]])
    sessions, y = section(y, ("One node: operations on sessions per second",), [rows[SESSIONS]])
    notes = ["Bars are medians, lines the range of the rounds. Other stores run their fastest form. Each group has its own scale.",
             *page.warning(summaries(report))]
    height = y - GAP // 2 + LINE * len(notes)
    title = "Operations per second on one machine: " + ", ".join(SYSTEMS[system] for system in report["versions"])
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
        'role="img" aria-labelledby="title">',
        f'<title id="title">{title}</title>', f"<style>\n{STYLE}\n</style>",
        f'<rect x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="6" class="paper"/>', *cluster, *single, *sessions,
        *(text(MARGIN, y - GAP // 2 + place * LINE, words, "quiet") for place, words in enumerate(notes)), "</svg>", ""])


def write(report: Figures, root: Path) -> None:
    """Replaces the page's tables and the picture in the source tree."""
    PART.write(root, page.markdown(rate_lines(report)), page.markdown(latency_lines(report)), conditions(report))
    (root / PICTURE).write_text(picture(report), encoding="utf-8")
