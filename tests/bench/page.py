"""The generated parts of gateway/docs/benchmarks.md, which --write replaces."""

import argparse
import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from rounds import Figures

PAGE = "gateway/docs/benchmarks.md"
END = "<!-- until here -->"
BUSY = 0.2  # a warning appears above this share
# The lines of conditions(): the first, the second if it is there, and of that the machine without its sync time.
CONDITIONS = re.compile(r"^(?P<measured>Measured on .*; rounds: .*\n)(?:(?P<machine>Hardware: .*, Linux [^,\n]*)(?:,.*)?\.\n)?", re.MULTILINE)


def add_write(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--write", type=Path, help=f"root of the source tree whose {PAGE} gets the results")


class Part:
    """The text between the line `<!-- written by WRITER -->` and END."""

    def __init__(self, writer: str):
        self.begin = f"<!-- written by {writer} -->"

    def around(self, root: Path) -> tuple[str, str]:
        """The page's text before the part and after it."""
        before, begin, rest = (root / PAGE).read_text(encoding="utf-8").partition(self.begin)
        _, end, after = rest.partition(END)
        if not end:
            raise OSError(f"{root / PAGE} lacks the lines {self.begin} and {END}")
        return before + begin, end + after

    def check(self, root: Path | None) -> None:
        """To fail before the measurements, not after them."""
        if root:
            self.around(root)

    def write(self, root: Path, *paragraphs: str) -> None:
        before, after = self.around(root)
        text = "\n\n".join(paragraphs)
        # If this part has the first results, the later ones must not inherit its new hardware.
        if (first := CONDITIONS.search((root / PAGE).read_text(encoding="utf-8"))) and (machine := first["machine"]):
            after = CONDITIONS.sub(lambda found: found[0] if found["machine"] else f"{found[0]}{machine}.\n", after)
        (root / PAGE).write_text(without_repeated_hardware(f"{before}\n{text}\n{after}"), encoding="utf-8")


def without_repeated_hardware(text: str) -> str:
    """The page names its hardware under the first results, and again only where it differs."""
    if not (first := CONDITIONS.search(text)):
        return text
    machine, end = first["machine"], first.end()
    return text[:end] + CONDITIONS.sub(lambda found: found["measured"] if found["machine"] == machine else found[0], text[end:])


def markdown(lines: Sequence[Sequence[str]]) -> str:
    """A table whose first line has the headings."""
    headings, *rows = lines
    return "\n".join(f"| {' | '.join(line)} |" for line in [headings, ["---", *["---:"] * (len(headings) - 1)], *rows])


def warning(summaries: Iterable[Figures]) -> list[str]:
    busy = max(summary["others_share"] for summary in summaries)
    return [f"Other programs or the hypervisor took up to {busy:.0%} of the CPU time, so these figures are unreliable."] if busy > BUSY else []


def conditions(report: Figures, subject: str, summaries: Iterable[Figures]) -> str:
    """`subject`: the versions and sizes that were measured."""
    machine = report["machine"]
    sync = f", {machine['sync_ms']:.2g} ms for a small write and its sync" if "sync_ms" in machine else ""
    return "\n".join([
        f"Measured on {report['date']} with {subject}; rounds: {report['rounds']} of {report['seconds']:g} s.",
        f"Hardware: {machine['processors']} cores ({machine['model'] or 'unknown model'}), Linux {machine['kernel'].split('-')[0]}{sync}.",
        *warning(summaries)])
