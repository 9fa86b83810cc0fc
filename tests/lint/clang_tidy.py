"""Runs clang-tidy on the files that have not passed before with the same content, headers, options and version."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile

from fingerprints import Fingerprints
from passed_files import PassedFiles

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAM = "clang-tidy-22"  # Debian's default cannot parse the standard library of GCC 16


def compile_flags(build: pathlib.Path) -> list[str]:
    """Where headers are, and all definitions, of all targets: a definition has one meaning in all of them."""
    flags: dict[str, None] = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        arguments = shlex.split(entry["command"])
        flags.update(dict.fromkeys(flag for flag in arguments if re.match("-D|-I|-std=", flag)))
        flags.update((f"-isystem{folder}", None) for flag, folder in zip(arguments, arguments[1:]) if flag == "-isystem")
    # Otherwise clang takes the headers of the system's GCC, which may not be the build's.
    runtime = subprocess.check_output([arguments[0], "-print-libgcc-file-name"], text=True)
    return [*flags, f"--gcc-install-dir={pathlib.Path(runtime.strip()).resolve().parent}"]


def idle_checks(flags: list[str]) -> list[str]:
    """Checks that would visit every expression and cannot report anything. The first looks only at the main file, which
    has nothing but includes. The second looks at the argument of assert(), which NDEBUG removes."""
    return ["misc-unused-using-decls", *(["bugprone-assert-side-effect"] if "-DNDEBUG" in flags else [])]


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


class ClangTidy:
    def __init__(self, build: pathlib.Path, reported: list[str]) -> None:
        """Findings count in all `reported` files, because a changed source can cause one in the template of an unchanged header."""
        self._flags = compile_flags(build)
        self._reported = reported
        self._search_path = self._find_search_path()
        self._settings = self._describe_settings(build.resolve())
        self._fingerprints = Fingerprints(ROOT, self._search_path, self._settings)

    def check(self, files: list[str]) -> bool:
        """Prints the findings, and remembers the files that have none."""
        cache = PassedFiles()
        before = {file: self._fingerprints.of(file) for file in files}
        pending = [file for file in files if before[file] not in cache]
        print(f"{len(files) - len(pending)} passed before, {len(pending)} to check", flush=True)
        failed = self._failures(pending) if pending else set()
        now = Fingerprints(ROOT, self._search_path, self._settings)
        edited_meanwhile = {file for file in pending if not (ROOT / file).exists() or now.of(file) != before[file]}
        cache.remember(before[file] for file in before.keys() - failed - edited_meanwhile)
        return not failed

    def _find_search_path(self) -> list[str]:
        log = self._run([], "-v").stdout
        folders = re.search(r"<\.\.\.> search starts here:\n(.*?)^End of search list", log, re.DOTALL | re.MULTILINE)
        if not folders:
            raise SystemExit(f"clang-tidy did not list its include folders:\n{log}")
        return [os.path.realpath(line.strip()) for line in folders[1].splitlines()]

    def _describe_settings(self, build: pathlib.Path) -> str:
        """Everything but the sources that can change a result. This file counts, because it has clang-tidy's options."""
        version = re.findall(".*version.*", subprocess.check_output([PROGRAM, "--version"], text=True))
        flags = [flag.replace(str(build), "BUILD").replace(str(ROOT), "ROOT") for flag in self._flags]
        return repr([version, flags, (ROOT / ".clang-tidy").read_bytes(), pathlib.Path(__file__).read_bytes()])

    def _run(self, files: list[str], *flags: str) -> subprocess.CompletedProcess[str]:
        """Checks the files as one source, because their headers take longer to parse than they do."""
        with tempfile.NamedTemporaryFile("w", suffix=".cpp") as joined:
            joined.writelines(f'#define main main_{number}\n#include "{ROOT / file}"\n#undef main\n' for number, file in enumerate(files))
            joined.flush()
            # The filter matches the ends of paths. Whole paths could exceed the 128 KiB that Linux allows for one argument.
            lines = json.dumps([{"name": f"{ROOT.name}/{file}"} for file in self._reported], separators=(",", ":"))
            checks = ",".join(f"-{check}" for check in idle_checks(self._flags))
            return subprocess.run([PROGRAM, "--quiet", f"--config-file={ROOT}/.clang-tidy", f"--checks={checks}", f"--line-filter={lines}",
                                   joined.name, "--", *self._flags, *flags, "-ferror-limit=0"],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    def _failures(self, files: list[str]) -> set[str]:
        """Files that do not compile beside the others are linted apart. That doubles the time, so keep file-local names unique."""
        done = self._run(files)
        if apart := not_compiled(files, done.stdout):
            print("Linted apart, because of a name clash or an error:", *apart, flush=True)
            return self._failures([file for file in files if file not in apart]) | self._failures(apart)
        print(done.stdout, end="")
        if done.returncode == 0:
            return set()
        if done.returncode != 1 or "clang-diagnostic-error" in done.stdout:  # the analysis is incomplete
            return set(files)
        places = re.findall(rf"^({re.escape(str(ROOT))}/.+?):\d+:\d+: (?:error|note): ", done.stdout, re.MULTILINE)
        faulty = set(map(os.path.normpath, places))
        return {file for file in files if faulty & self._fingerprints.inputs(file)} or set(files)
