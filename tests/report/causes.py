"""Prints why each test failed, in a few lines: the assertion and its place, without the logs of the nodes.

    causes.py LOG...
"""

import pathlib
import re
import sys

UNITTEST = r"^(?:FAIL|ERROR): .*?(?=^={70}$|^-{70}\nRan |\Z)"
GOOGLETEST = r"^\S+:\d+: Failure$.*?(?=^\[ |\Z)"
MAX_CAUSES, MAX_LINES, MAX_WIDTH = 5, 14, 240


def causes(log: str) -> list[str]:
    found = []
    for text in re.findall(f"{UNITTEST}|{GOOGLETEST}", log, re.MULTILINE | re.DOTALL):
        text = re.sub(r'^(  File ".*\n)(?:    .*\n)+', r"\1", text, flags=re.MULTILINE)
        lines = [line[:MAX_WIDTH] for line in text.splitlines() if line.strip("-") and not line.startswith("Traceback")]
        found.append("\n".join(lines[:MAX_LINES]))
    return found


if __name__ == "__main__":
    logs = (pathlib.Path(name).read_text(encoding="utf-8", errors="replace") for name in sys.argv[1:])
    for cause in [cause for log in logs for cause in causes(log)][:MAX_CAUSES]:
        print(f"\n{cause}")
