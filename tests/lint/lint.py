#!/usr/bin/python3
"""Lints the sources that are not in older-files.txt, which is beside this program. Prints what it finds, and fails then.

    lint.py cpp           clang-tidy by .clang-tidy; it skips the files that passed before
    lint.py format        clang-format by .clang-format
    lint.py python        flake8; mypy where it is no test
    lint.py shell         shellcheck
    lint.py javascript    tsc on gateway/server/ui and gateway/typescript: types, and unused or unreachable code
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys

from clang_tidy import ROOT, ClangTidy

OLDER = pathlib.Path(__file__).with_name("older-files.txt")
TYPESCRIPT = "gateway/typescript"
SKIPPED = 77
SUFFIXES = {".cpp": "cpp", ".hpp": "cpp", ".py": "python", ".sh": "shell"}


def language(path: pathlib.Path) -> str | None:
    if path.suffix:
        return SUFFIXES.get(path.suffix)
    with path.open("rb") as file:
        program = re.match(rb"#!.*\b(python|sh|bash)", file.readline(100))
    return None if program is None else "python" if program[1] == b"python" else "shell"


def sources(wanted: str) -> list[str]:
    """Those of the language, as paths from the root, that are not exempt."""
    older = {line for line in OLDER.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")}
    if gone := sorted(path for path in older if not (ROOT / path).is_file()):
        sys.exit("\n".join(f"{OLDER.relative_to(ROOT)}: there is no {path}. Moved? Write its new name. Deleted? Delete the line."
                           for path in gone))
    found = []
    for folder, folders, files in os.walk(ROOT):
        folders[:] = [name for name in folders if name not in ("build", "node_modules") and (name == ".ci" or not name.startswith("."))]
        found += [path for name in files if (path := pathlib.Path(folder, name)).is_file() and language(path) == wanted]
    return sorted({str(path.relative_to(ROOT)) for path in found} - older)


def passes(*command: str) -> bool:
    return subprocess.run(command, cwd=ROOT, check=False).returncode == 0


def changed_since(commit: str) -> set[str]:
    """The files that differ from the commit, and those that git does not track yet."""
    def listed(*arguments: str) -> set[str]:
        done = subprocess.run(["git", *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"git cannot list the changes since {commit}.")
        return set(done.stdout.split("\0"))

    return listed("diff", "-z", "--name-only", "--relative", commit, "--") | listed("ls-files", "-z", "--others", "--exclude-standard")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("linter", choices=["cpp", "format", "python", "shell", "javascript"])
    parser.add_argument("build", nargs="?", type=pathlib.Path, default=ROOT / "build/release",
                        help="for cpp: a build folder that is configured with the tests (default: build/release)")
    parser.add_argument("--changed", nargs="?", const="HEAD", metavar="COMMIT", help="only the files that differ from COMMIT (default: HEAD)")
    parser.add_argument("--fix", action="store_true", help="for format: rewrite the files")
    parser.add_argument("--advisory", action="store_true", help="findings give exit code 77, which ctest reports as a skipped test")
    options = parser.parse_args()
    if options.linter == "cpp" and not (options.build / "compile_commands.json").is_file():
        parser.error(f"{options.build} is not configured: run cmake --preset release")
    return options


def lint(options: argparse.Namespace) -> bool:
    changed = changed_since(options.changed) if options.changed else None
    if options.linter == "javascript":  # tsc checks whole projects
        projects = [project for project in ("gateway/server/ui", TYPESCRIPT)
                    if changed is None or any(file.startswith(f"{project}/") for file in changed)]
        return not projects or passes(f"{TYPESCRIPT}/install-libraries") and all([
            passes(f"{TYPESCRIPT}/node_modules/.bin/tsc", "--noEmit", "--project", project) for project in projects])
    new_files = sources("cpp" if options.linter == "format" else options.linter)
    files = [file for file in new_files if changed is None or file in changed]
    print(f"{len(files)} new files", flush=True)
    if not files:
        return True
    if options.linter == "format":
        return passes("clang-format", *(["-i"] if options.fix else ["--dry-run", "--Werror"]), *files)
    if options.linter == "cpp":
        return ClangTidy(options.build, new_files).check(files)
    if options.linter == "shell":
        return passes("shellcheck", *files)
    typed = [file for file in files if not file.startswith("tests/")]
    return all([
        passes("/usr/bin/python3", "-m", "flake8", "--isolated", "--select=F,E7,E9,W6", *files),
        not typed or passes("/usr/bin/python3", "-m", "mypy", "--strict", "--follow-imports=silent", "--ignore-missing-imports",
                            "--cache-dir=/dev/null", *typed)])


if __name__ == "__main__":
    chosen = parse_options()
    if chosen.advisory:
        print("linter findings are errors only with scripts/test --strict")  # The first line is the reason for a skip.
    sys.exit(0 if lint(chosen) else SKIPPED if chosen.advisory else 1)
