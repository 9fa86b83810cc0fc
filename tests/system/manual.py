"""Reads the manual's Markdown pages: their examples, links and repository paths."""

import dataclasses
import pathlib
import re
from collections.abc import Iterator

from nodes import ROOT

SOURCE_FOLDERS = ("actors", "gateway", "messages", "scripts", "tests", "topology")
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
SAVED_FILE = re.compile(r"Save this as `([\w.-]+)`:\n\n```\w*\n(.*?)^```$", re.MULTILINE | re.DOTALL)
REPOSITORY_PATH = re.compile(rf"(?<![\w/.-])(?:{'|'.join(SOURCE_FOLDERS)})/[\w/.*-]*[\w*]")


@dataclasses.dataclass(frozen=True)
class Example:
    command: str
    output: str

    def accepts(self, actual: str) -> bool:
        """`...` in the expected output matches any text. All runs of white space are equal."""
        parts = (re.escape(" ".join(part.split())) for part in self.output.split("..."))
        return re.fullmatch(".*".join(parts), " ".join(actual.split())) is not None


def exists(path: str) -> bool:
    """The path may contain `*`, and may name a module without its suffix."""
    return any(ROOT.glob(path)) or any(ROOT.glob(path + ".*"))


class Page:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.text = path.read_text(encoding="utf-8")
        self._prose = FENCE.sub("", self.text)

    def blocks(self, language: str) -> list[str]:
        return [body for kind, body in FENCE.findall(self.text) if kind == language]

    def files(self) -> dict[str, str]:
        """The text of each block that follows "Save this as `NAME`:", by name."""
        return dict(SAVED_FILE.findall(self.text))

    def examples(self) -> Iterator[Example]:
        """In a `console` block, `$ ` starts a command, and a trailing backslash, `|`, `[` or comma continues it."""
        for block in self.blocks("console"):
            for entry in re.split(r"(?m)^\$ ", block)[1:]:
                yield Example(*re.split(r"(?<![\\|\[,])\n", entry, maxsplit=1))

    def anchors(self) -> set[str]:
        headings = re.findall(r"(?m)^#+ (.*)", self._prose)
        return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}

    def broken_links(self) -> Iterator[str]:
        """Links to other sites are not checked."""
        for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", self._prose):
            file, _, anchor = link.partition("#")
            target = self.path.parent / file if file else self.path
            if not target.exists() or (anchor and anchor not in Page(target).anchors()):
                yield link

    def missing_paths(self) -> list[str]:
        """Checks paths from the repository's root, in backticks and in `sh` blocks."""
        code = "\n".join([*re.findall(r"`([^`]+)`", self._prose), *self.blocks("sh")])
        return [path for path in REPOSITORY_PATH.findall(code) if not exists(path)]


def source_files(pattern: str) -> list[pathlib.Path]:
    below = (path for folder in SOURCE_FOLDERS for path in (ROOT / folder).rglob(pattern))
    return [*ROOT.glob(pattern), *(path for path in below if "node_modules" not in path.parts)]
