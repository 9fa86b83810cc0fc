"""Which files lint.py gives to clang-tidy. A copy of it runs in a checkout with a few tiny sources."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from clang_tidy import PROGRAM, ROOT

CLANG_TIDY = shutil.which(PROGRAM)
FINDING = "double half(int number) { return 1.0 * (number / 2); }\n"
SOURCES = {
    "inner.hpp": "#pragma once\n#include <library.h>\n",
    "outer.hpp": '#pragma once\n#include "inner.hpp"\ntemplate <class T> double third(T number) { return 1.0 * (number / 3); }\n',
    "user.cpp": '#include "outer.hpp"\ndouble quarter(Number number) { return 1.0 * (number / 4); }\n',
    "alone.cpp": "static int one() { return 1; }\n",
}


@unittest.skipUnless(CLANG_TIDY, f"needs {PROGRAM}")
class Lint(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.folder / "library.h").write_text("using Number = double;\n")
        self.make_checkout("first")

    def make_checkout(self, name: str) -> None:
        self.checkout = self.folder / name
        shutil.copytree(ROOT / "tests/lint", self.checkout / "tests/lint", ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(ROOT / ".clang-tidy", self.checkout)
        for file, text in {**SOURCES, "tests/lint/older-files.txt": ""}.items():
            (self.checkout / file).write_text(text)
        self.configure()

    def configure(self, flags: str = "") -> None:
        build = self.checkout / "build/release"
        build.mkdir(parents=True, exist_ok=True)
        command = f"c++ -std=c++23 -I{self.checkout} -isystem {self.folder} -DFOLDER={build} {flags}"
        (build / "compile_commands.json").write_text(json.dumps([{"command": command}]))

    def append(self, file: str, text: str) -> None:
        with (self.checkout / file).open("a") as output:
            output.write(text)

    def wrap_clang_tidy(self, afterwards: str) -> None:
        wrapper = self.folder / PROGRAM
        wrapper.write_text(f'#!/bin/bash\n{CLANG_TIDY} "$@"\ncode=$?\n{afterwards}\nexit $code\n')
        wrapper.chmod(0o755)

    def assert_lint(self, *options: str, checks: int | None, code: int = 0) -> None:
        environment = {**os.environ, "XDG_CACHE_HOME": str(self.folder / "cache"), "PATH": f"{self.folder}:{os.environ['PATH']}"}
        done = subprocess.run([self.checkout / "tests/lint/lint.py", "cpp", *options], env=environment, capture_output=True, text=True, check=False)
        count = re.search(r"(\d+) to check", done.stdout)
        self.assertNotIn("Traceback", done.stderr)
        self.assertEqual((count and int(count[1]), done.returncode), (checks, code), done.stdout + done.stderr)

    def test_another_clone_checks_only_what_differs(self) -> None:
        self.assert_lint(checks=4)
        self.make_checkout("second")
        self.assert_lint(checks=0)
        self.append("inner.hpp", "// edited\n")
        self.assert_lint(checks=3)

    def test_a_library_can_cause_a_finding_in_an_unchanged_file(self) -> None:
        self.assert_lint(checks=4)
        (self.folder / "library.h").write_text("using Number = int;\n")
        self.assert_lint(checks=3, code=1)
        self.assert_lint("--advisory", checks=1, code=77)

    def test_a_source_can_cause_a_finding_in_a_header_that_passed(self) -> None:
        self.assert_lint(checks=4)
        self.append("user.cpp", "double rounded() { return third(1); }\n")
        self.assert_lint(checks=1, code=1)
        self.assert_lint(checks=1, code=1)

    def test_other_flags_checks_or_versions_check_everything(self) -> None:
        self.assert_lint(checks=4)
        self.configure("-DOTHER")
        self.assert_lint(checks=4)
        self.append(".clang-tidy", "FormatStyle: file\n")
        self.assert_lint(checks=4)
        self.wrap_clang_tidy("[[ $1 == --version ]] && echo version 99")
        self.assert_lint(checks=4)

    def test_a_name_clash_passes_and_an_error_does_not(self) -> None:
        self.append("clash.cpp", SOURCES["alone.cpp"])
        self.append("wrong.cpp", "int wrong() { return missing; }\n")
        self.assert_lint(checks=6, code=1)
        self.assert_lint(checks=1, code=1)

    def test_a_crash_proves_nothing(self) -> None:
        self.append("alone.cpp", FINDING)
        self.wrap_clang_tidy("((code)) && code=139")
        self.assert_lint(checks=4, code=1)
        self.assert_lint(checks=4, code=1)

    def test_a_file_that_was_edited_during_the_run_is_not_remembered(self) -> None:
        self.wrap_clang_tidy(f'[[ $* == *" -v "* || $1 == --version ]] || echo >>{self.checkout}/alone.cpp')
        self.assert_lint(checks=4)
        (self.checkout / "alone.cpp").write_text(SOURCES["alone.cpp"])
        self.assert_lint(checks=1)

    def test_only_unused_entries_expire(self) -> None:
        self.assert_lint(checks=4)
        cache = self.folder / "cache/distrikv/lint"
        for entry in cache.iterdir():
            os.utime(entry, (0, 0))
        (self.checkout / "alone.cpp").unlink()
        self.assert_lint(checks=0)
        self.assertEqual(len(list(cache.iterdir())), 3)

    def test_it_works_without_a_cache(self) -> None:
        (self.folder / "cache").touch()
        self.assert_lint(checks=4)

    def test_changed_files_are_relative_to_a_commit(self) -> None:
        def commit() -> None:
            for command in ["init"], ["add", "."], ["-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "--no-gpg-sign", "-m", "a"]:
                subprocess.run(["git", *command], cwd=self.checkout, capture_output=True, check=True)

        commit()
        self.append("alone.cpp", FINDING)
        commit()
        self.assert_lint("--changed", checks=None)
        self.append("user.cpp", "// edited\n")
        self.append("untracked.cpp", "// new\n")
        self.assert_lint("--changed", checks=2)
        self.assert_lint("--changed", "HEAD~", checks=1, code=1)
        self.assert_lint("--changed", "no-such-commit", checks=None, code=1)
