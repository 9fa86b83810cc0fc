"""Text tables: the first column is left-aligned, the others right-aligned."""

from rounds import SPREAD_NOTE, Figures, spread_text

LOAD_HEADINGS = ("op/s", "p50 ms", "p99 ms", "server CPU", "client CPU", "other CPU")
LOAD_NOTES = f"""\
{SPREAD_NOTE}
Server and client CPU: 100% is one core. A single-threaded client near 100% limits the result.
Other CPU: the share of the whole machine that everything else used, including time stolen by a hypervisor."""


def aligned(lines: list[tuple[str, ...]]) -> list[str]:
    """A line with a single cell is a title for the lines below it."""
    columns = max(map(len, lines))
    widths = [max(len(line[i]) for line in lines if 1 < len(line) > i) for i in range(columns)]
    text = []
    for line in lines:
        if len(line) == 1:
            text.append("\n" + line[0])
        else:
            cells = [line[0].ljust(widths[0]), *(cell.rjust(width) for cell, width in zip(line[1:], widths[1:]))]
            text.append("  ".join(cells).rstrip())
    return text


def load_cells(summary: Figures) -> tuple[str, ...]:
    """The cells under LOAD_HEADINGS, for a summary of the figures of servers.Meter."""
    return (spread_text(summary), f"{summary['p50_ms']:.3f}", f"{summary['p99_ms']:.3f}",
            *(f"{summary[share]:.0%}" for share in ("server_cpu", "client_cpu", "others_share")))
