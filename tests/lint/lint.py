#!/usr/bin/python3
"""Lints the sources that are not in older-files.txt, which is beside this program. Prints what it finds, and fails then.

    lint.py cpp BUILD     clang-tidy by .clang-tidy; BUILD is a configured build folder
    lint.py format        clang-format by .clang-format; with --fix it rewrites the files
    lint.py python        flake8; mypy where it is no test
    lint.py shell         shellcheck
    lint.py javascript    tsc on gateway/ui and gateway/typescript: types, and unused or unreachable code

With --advisory as the last argument, findings give exit code 77, which ctest reports as a skipped test.
"""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
OLDER = pathlib.Path(__file__).with_name("older-files.txt")
SKIPPED = 77
SUFFIXES = {".cpp": "cpp", ".hpp": "cpp", ".py": "python", ".sh": "shell", ".js": "javascript"}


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
        folders[:] = [name for name in folders if name != "build" and (name == ".ci" or not name.startswith("."))]
        found += [path for name in files if (path := pathlib.Path(folder, name)).is_file() and language(path) == wanted]
    return sorted({str(path.relative_to(ROOT)) for path in found} - older)


def passes(*command: str) -> bool:
    return subprocess.run(command, cwd=ROOT, check=False).returncode == 0


def compile_flags(build: pathlib.Path) -> list[str]:
    """Where headers are, and all definitions, of all targets: a definition has one meaning in all of them."""
    flags: dict[str, None] = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        arguments = shlex.split(entry["command"])
        flags.update(dict.fromkeys(flag for flag in arguments if re.match("-D|-I|-std=", flag)))
        flags.update((f"-isystem{folder}", None) for flag, folder in zip(arguments, arguments[1:]) if flag == "-isystem")
    return list(flags)


def idle_checks(flags: list[str]) -> list[str]:
    """Checks that would visit every expression and cannot report anything. The first looks only at the main file, which
    has nothing but includes. The second looks at the argument of assert(), which NDEBUG removes."""
    return ["misc-unused-using-decls", *(["bugprone-assert-side-effect"] if "-DNDEBUG" in flags else [])]


def clang_tidy(files: list[str], flags: list[str]) -> subprocess.CompletedProcess[str]:
    """As one source: what they include takes longer to parse than they do."""
    with tempfile.NamedTemporaryFile("w", suffix=".cpp") as joined:
        joined.writelines(f'#define main main_{number}\n#include "{ROOT / file}"\n#undef main\n' for number, file in enumerate(files))
        joined.flush()
        lines = json.dumps([{"name": str(ROOT / file)} for file in files])
        checks = ",".join(f"-{check}" for check in idle_checks(flags))
        return subprocess.run(["clang-tidy", "--quiet", f"--config-file={ROOT}/.clang-tidy", f"--checks={checks}", f"--line-filter={lines}",
                               joined.name, "--", *flags, "-ferror-limit=0"], stdout=subprocess.PIPE, text=True, check=False)


def not_compiled(files: list[str], report: str) -> list[str]:
    """Those that have an error, or include a header that has one. Half of them where that does not part them."""
    wrong = set(re.findall(r"^(.+?):\d+:\d+: error: .*\[clang-diagnostic-error", report, re.MULTILINE))
    if not wrong or len(files) == 1:
        return []

    def has_error(file: str) -> bool:
        headers = re.findall(r'^#include "(.+?)"', (ROOT / file).read_text(encoding="utf-8"), re.MULTILINE)
        return any(str(ROOT / path) in wrong for path in (file, *headers))

    found = list(filter(has_error, files))
    return found if 0 < len(found) < len(files) else files[len(files) // 2:]


def tidy(files: list[str], flags: list[str]) -> bool:
    """Files that do not compile beside the others are linted apart. That doubles the time, so keep file-local names unique."""
    done = clang_tidy(files, flags)
    if apart := not_compiled(files, done.stdout):
        print("Linted apart, because of a name clash or an error:", *apart, flush=True)
        return all([tidy([file for file in files if file not in apart], flags), tidy(apart, flags)])
    print(done.stdout, end="")
    return done.returncode == 0


def main() -> bool:
    if sys.argv[1:2] == ["format"]:
        return passes("clang-format", *(["-i"] if "--fix" in sys.argv else ["--dry-run", "--Werror"]), *sources("cpp"))
    if len(sys.argv) < 2 or sys.argv[1] not in SUFFIXES.values():
        sys.exit(__doc__)
    files = sources(sys.argv[1])
    print(f"{len(files)} new files", flush=True)
    if not files:
        return True
    if sys.argv[1] == "cpp":
        return tidy(files, compile_flags(pathlib.Path(sys.argv[2])))
    if sys.argv[1] == "shell":
        return passes("shellcheck", *files)
    if sys.argv[1] == "javascript":
        return all([passes("tsc", "--noEmit", "--project", project) for project in ("gateway/ui", "gateway/typescript")])
    typed = [file for file in files if not file.startswith("tests/")]
    return all([
        passes("/usr/bin/python3", "-m", "flake8", "--isolated", "--select=F,E7,E9,W6", *files),
        not typed or passes("/usr/bin/python3", "-m", "mypy", "--strict", "--follow-imports=silent", "--ignore-missing-imports",
                            "--cache-dir=/dev/null", *typed)])


if __name__ == "__main__":
    advisory = sys.argv[-1] == "--advisory"
    if advisory:
        print("linter findings are errors only with scripts/test --strict")  # The first line is the reason for a skip.
    sys.exit(0 if main() else SKIPPED if advisory else 1)
