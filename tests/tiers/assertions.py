"""Finds the source of a failed assertion in Python or C++. A traceback has only its first line, and not where its values came from."""

import functools
import itertools
import pathlib
import re

from table import ROOT

FUNCTION = {".py": r"\s*(async )?def ", ".cpp": r"\w.*\(", ".hpp": r"\w.*\("}
TEST = re.compile(r"\s*((async )?def test|TEST)")
ASSIGNED = re.compile(r"([\w, ()\[\]*&:<>.]+?)\s*(?:[-+|:]?=(?!=)|\.(?:append|add|update|extend|push_back|emplace|insert)\()|for (.+?) (?:in|:) | as (\w+)")
NAME = re.compile(r"[A-Za-z_]\w*")
DEFINITION = {".py": r"( *)(?:async )?def (\w+)\(", ".cpp": r"( *)(?!return|else|co_)\w[\w:<>,&* ]* [\w:]*?(\w+)\([^;]*(?:[,(]$|\{)"}
DEFINITION[".hpp"] = DEFINITION[".cpp"]
IMPORT = re.compile(r'^(?:from (\w+) import|import (\w+)$|#include "(?:.*/)?(\w+)\.hpp")', re.MULTILINE)
CALLED = re.compile(r"(\w+)\(")
# Every test uses these, and they hold no result.
FIXTURES = {"self", "cls", "cluster", "cluster_", "const", "auto", "std", "_"}


def statement_at(lines: list[str], index: int) -> str:
    """From that line until its brackets are closed."""
    depth = 0
    for end in range(index, len(lines)):
        code = re.sub(r"\"(\\.|[^\"\\])*\"|'(\\.|[^'\\])*'", "", lines[end])
        depth += sum(map(code.count, "([")) - sum(map(code.count, ")]"))
        following = lines[end + 1].lstrip() if end + 1 < len(lines) else ""
        if depth <= 0 and not code.endswith(("=", "\\")) and not following.startswith("<<"):
            break
    return "\n".join(lines[index:end + 1])


def names_in(code: str) -> set[str]:
    return set(NAME.findall(code)) - FIXTURES


def path_of(file: str) -> pathlib.Path:
    return ROOT / re.sub(r"^(\.\./)+", "", file)


def assertion_at(file: str, line: int) -> list[str]:
    """The statement, the earlier ones of its function that set its variables, and the function's heading unless that is a test's.
    It is empty for a file that is no test, such as a client library."""
    path = path_of(file)
    if "tests" not in path.parts or path.suffix not in FUNCTION or not path.is_file():
        return []
    lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
    if not 0 < line <= len(lines):
        return []
    found = [statement_at(lines, line - 1)]
    names = names_in(found[0])
    for index in reversed(range(line - 1)):
        text = lines[index]
        if re.match(FUNCTION[path.suffix], text):
            if TEST.match(text):
                break
            found.append(text)
            if not text.startswith(" " * 8):  # a nested function also uses the variables around it
                break
        elif any(names & names_in(" ".join(targets)) for targets in ASSIGNED.findall(text)):
            found.append(statement_at(lines, index))
            names |= names_in(found[-1])
    return found


@functools.cache
def functions_in(path: pathlib.Path) -> list[tuple[str, str]]:
    """The name and the source of each. A function ends with its indentation."""
    lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
    found = []
    for start, text in enumerate(lines):
        if heading := re.match(DEFINITION[path.suffix], text):
            body = itertools.takewhile(re.compile(heading[1] + " |$").match, lines[start + 1:])
            found.append((heading[2], "\n".join([text, *body])))
    return found


def functions_called_by(file: str, line: int) -> list[str]:
    """The sources of the functions that an assertion calls, also indirectly. They are in its file, or in one of the same folder that it imports."""
    pending = assertion_at(file, line)
    if not pending:
        return []
    path = path_of(file)
    stems = {path.stem, *map("".join, IMPORT.findall(path.read_text(encoding="utf-8", errors="replace")))}
    files = [path.with_name(stem + suffix) for stem in stems for suffix in DEFINITION]
    functions = [function for other in files if other.is_file() for function in functions_in(other)]
    found: list[str] = []
    while pending:
        names = set(CALLED.findall(pending.pop()))
        called = [source for name, source in functions if name in names and source not in found]
        found += called
        pending += called
    return found
