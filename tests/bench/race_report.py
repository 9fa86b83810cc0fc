"""The output of scripts/race: a text table of every form, and a Markdown table and a picture of the fastest ones."""

from html import escape
from pathlib import Path

from contest import NOT_INSTALLED, OURS, fastest
from rounds import RATE, Figures, number_text, ratio_text, spread_text
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

SYSTEMS = {OURS: "distri-kv", "redis": "Redis", "valkey": "Valkey", "etcd": "etcd"}
OPERATIONS = {"set": "Durable SET", "get": "GET"}
PAGE, PICTURE = "gateway/docs/benchmarks.md", "tests/bench/race.svg"
BEGIN, END = "<!-- written by scripts/race --write -->", "<!-- until here -->"
BATCH_FORMS = ("pipeline", "MSET", "MGET", "Txn")
BUSY = 0.2  # a warning appears above this share


def operation_of(row: Figures) -> str:
    return row["name"].partition("-")[0]


def title_of(row: Figures) -> str:
    return f"{OPERATIONS[operation_of(row)]}, {row['title']}"


def details(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "distri-kv / this")]
    for row in report["rows"]:
        lines.append((title_of(row),))
        for system, found in row["systems"].items():
            if found != NOT_INSTALLED:
                lines += [(f"  {SYSTEMS[system]}, {form}", *load_cells(one), ratio_text(one["ratio"]) if "ratio" in one else "")
                          for form, one in found["forms"].items()]
    return "\n".join([*aligned(lines), "", LOAD_NOTES, "", conditions(report)])


def cell(found: Figures | str) -> str:
    if isinstance(found, str):
        return found
    return spread_text(fastest(found)) + (f", {found['fastest']}" if found["fastest"] in BATCH_FORMS else "")


def table(report: Figures) -> str:
    names = [SYSTEMS[system] for system in report["rows"][0]["systems"]]
    lines = [["Operations/s", *names], ["---", *["---:"] * len(names)],
             *([title_of(row), *map(cell, row["systems"].values())] for row in report["rows"])]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines) + "\n" + conditions(report)


def warning(report: Figures) -> list[str]:
    busy = max(fastest(found)["others_share"] for row in report["rows"] for found in row["systems"].values() if found != NOT_INSTALLED)
    return [f"Other programs or the hypervisor took up to {busy:.0%} of the CPU time, so these figures are unreliable."] if busy > BUSY else []


def conditions(report: Figures) -> str:
    machine = report["machine"]
    versions = ", ".join(f"{SYSTEMS[system]} {version}" for system, version in report["versions"].items())
    return "\n".join([
        f"Measured on {report['date']} with {versions}; {report['keys']:,} keys, rounds: {report['rounds']}.",
        f"Hardware: {machine['processors']} cores ({machine['model'] or 'unknown model'}), Linux {machine['kernel'].split('-')[0]}, "
        f"{machine['sync_ms']:.2g} ms for a small write and its sync.", *warning(report)])


# The picture: a column for each operation, in it a group for each work, in it a bar for each system.
WIDTH, MARGIN, COLUMN = 760, 20, 370
NAME, BAR, THICK = 62, 200, 14  # of a bar: where it begins, its length at most, its height
LINE, GROUP, TOP = 18, 88, 66
STYLE = """\
text { font: 12px sans-serif; fill: #1f2328 }
.head { font-size: 15px; font-weight: bold }
.quiet { fill: #59636e }
.range { stroke: #1f2328 }
.paper { fill: #ffffff; stroke: #d1d9e0 }
.ours { fill: #0969da } .redis, .valkey { fill: #a0a8b0 } .etcd { fill: #c4cad0 }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc }
  .quiet { fill: #9198a1 }
  .range { stroke: #f0f6fc }
  .paper { fill: #0d1117; stroke: #3d444d }
  .ours { fill: #4493f8 } .redis, .valkey { fill: #6e7681 } .etcd { fill: #4f565e }
}"""


def text(x: int, y: int, words: str, kind: str = "") -> str:
    return f'<text x="{x}" y="{y}"' + (f' class="{kind}"' if kind else "") + f">{escape(words)}</text>"


def bars(x: int, y: int, systems: Figures) -> list[str]:
    """A bar for each system's median, and a line from its slowest round to its fastest."""
    rates = {system: [one[RATE] for one in fastest(found)["rounds"]] for system, found in systems.items() if found != NOT_INSTALLED}
    scale = BAR / max(map(max, rates.values()))
    parts = []
    for place, (system, rounds) in enumerate(rates.items()):
        top, left, median = y + place * LINE, x + NAME, fastest(systems[system])[RATE]
        low, high = (left + round(scale * rate) for rate in (min(rounds), max(rounds)))
        parts += [text(x, top + 11, SYSTEMS[system]),
                  f'<rect x="{left}" y="{top}" width="{max(round(scale * median), 1)}" height="{THICK}" class="{system}"/>',
                  f'<path d="M{low} {top + THICK // 2}H{high}" class="range"/>',
                  text(high + 6, top + 11, number_text(median))]
    return parts


def picture(report: Figures) -> str:
    groups = len(report["rows"]) // len(OPERATIONS)
    notes = ["Bars are medians of each store's fastest form, lines the range of the rounds. Each group has its own scale.",
             *warning(report)]
    height = TOP + GROUP * groups - 8 + LINE * len(notes)
    title = "Operations per second on one machine: " + ", ".join(SYSTEMS[system] for system in report["versions"])
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
             'role="img" aria-labelledby="title">',
             f'<title id="title">{title}</title>', f"<style>\n{STYLE}\n</style>",
             f'<rect x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="6" class="paper"/>']
    for column, (operation, name) in enumerate(OPERATIONS.items()):
        x = MARGIN + column * COLUMN
        parts.append(text(x, 32, f"{name}s per second", "head"))
        for place, row in enumerate(row for row in report["rows"] if operation_of(row) == operation):
            y = TOP + place * GROUP
            parts += [text(x, y - 8, row["title"], "quiet"), *bars(x, y, row["systems"])]
    parts += [text(MARGIN, TOP + GROUP * groups - 4 + place * LINE, words, "quiet") for place, words in enumerate(notes)]
    return "\n".join([*parts, "</svg>", ""])


def around_table(root: Path) -> tuple[str, str]:
    """The page's text before the table and after it."""
    before, begin, rest = (root / PAGE).read_text(encoding="utf-8").partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise OSError(f"{root / PAGE} lacks the lines {BEGIN} and {END}")
    return before + begin, end + after


def write(report: Figures, root: Path) -> None:
    """Replaces the page's table and the picture in the source tree."""
    before, after = around_table(root)
    (root / PAGE).write_text(f"{before}\n{table(report)}\n{after}", encoding="utf-8")
    (root / PICTURE).write_text(picture(report), encoding="utf-8")
