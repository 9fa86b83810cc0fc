"""Finds the source of a failed assertion in Python or C++. A traceback has only its first line, and not where its values came from."""

import re

from table import ROOT

FUNCTION = {".py": r"\s*(async )?def ", ".cpp": r"\w.*\(", ".hpp": r"\w.*\("}
TEST = re.compile(r"\s*((async )?def test|TEST)")
ASSIGNED = re.compile(r"([\w, ()\[\]*&:<>.]+?)\s*(?:[-+|:]?=(?!=)|\.(?:append|add|update|extend|push_back|emplace|insert)\()|for (.+?) (?:in|:) | as (\w+)")
NAME = re.compile(r"[A-Za-z_]\w*")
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


def assertion_at(file: str, line: int) -> list[str]:
    """The statement, the earlier ones of its function that set its variables, and the function's heading unless that is a test's.
    It is empty for a file that is no test, such as a client library."""
    path = ROOT / re.sub(r"^(\.\./)+", "", file)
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
