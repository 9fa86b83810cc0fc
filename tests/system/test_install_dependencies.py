"""scripts/install-dependencies on simulated systems. PATH holds only stand-ins, so nothing is ever installed."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts" / "install-dependencies"
STAND_INS = {
    "dpkg-query": 'cat "$SYSTEM/installed"',
    "apt-cache": '[[ $UNAVAILABLE =~ $3 ]] || echo "a package"',
    "sudo": 'echo sudo >>"$SYSTEM/calls"; exec "$@"',
    "apt-get": """echo "$2" >>"$SYSTEM/calls"
        [[ $FAILING != *$2* ]] || exit 100
        [[ $2 == install ]] || exit 0
        [[ " $* " != *" $UNAVAILABLE "* ]] || exit 100
        printf 'installed %s \\n' "${@:5}" >>"$SYSTEM/installed" """,
}


class InstallDependencies(unittest.TestCase):
    def setUp(self) -> None:
        self.system = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for tool in ("bash", "cat", "dirname", "env", "readlink", "sed", "tr"):
            (self.system / tool).symlink_to(shutil.which(tool))
        for name, body in STAND_INS.items():
            self.add_program(name, body)
        self.database = self.system / "installed"
        self.database.touch()

    def add_program(self, name: str, body: str = "") -> None:
        (self.system / name).write_text(f"#!/usr/bin/env bash\n{body}\n")
        (self.system / name).chmod(0o755)

    def install(self, *options: str, **environment: str) -> subprocess.CompletedProcess[str]:
        (self.system / "calls").write_text("")
        return subprocess.run([SCRIPT, *options], capture_output=True, text=True, check=False,
                              env={"PATH": str(self.system), "SYSTEM": str(self.system), **environment})

    def calls(self) -> list[str]:
        return (self.system / "calls").read_text().split()

    def installed(self) -> list[str]:
        return [line.split()[1] for line in self.database.read_text().splitlines() if line.startswith("installed ")]

    def replace_entry(self, package: str, entry: str) -> None:
        self.assertIn(package, self.installed())
        self.database.write_text(self.database.read_text().replace(f"installed {package} \n", f"{entry}\n"))

    def test_installs_each_package_once_and_is_silent_afterwards(self) -> None:
        self.assertEqual(self.install("--tests", "--bench").returncode, 0)
        sudo = ["sudo"] if os.geteuid() else []
        self.assertEqual(self.calls(), [*sudo, "update", *sudo, "install"])
        self.assertLessEqual({"g++", "libgtest-dev", "python3", "wrk"}, set(self.installed()))
        self.assertCountEqual(self.installed(), set(self.installed()))
        again = self.install("--tests", "--bench")
        self.assertEqual((again.returncode, again.stdout, again.stderr, self.calls()), (0, "", "", []))

    def test_a_removed_package_is_installed_again(self) -> None:
        self.install()
        self.replace_entry("cmake", "config-files cmake \ninstalled cmake-data ")
        self.assertIn(": cmake\n", self.install().stdout)

    def test_a_package_that_another_provides_is_not_missing(self) -> None:
        self.install()
        self.replace_entry("pkg-config", "installed pkgconf other (= 1), pkg-config, third")
        self.assertEqual((self.install().returncode, self.calls()), (0, []))

    def test_an_unavailable_package_is_named_and_can_be_skipped(self) -> None:
        for package in ("g++", "cppzmq-dev"):
            self.database.write_text("")
            refused = self.install(UNAVAILABLE=package)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(f"do not have: {package}\n", refused.stderr)
            self.assertIn(f"DISTRIKV_SKIP_PACKAGES='{package}'", refused.stderr)
            self.assertEqual(self.install(UNAVAILABLE=package, DISTRIKV_SKIP_PACKAGES=package).returncode, 0)
            self.assertIn("cmake", self.installed())

    def test_old_package_lists_are_used_if_the_update_fails(self) -> None:
        self.assertEqual(self.install(FAILING="update").returncode, 0)
        self.assertIn("cmake", self.installed())

    def test_other_failures_do_not_blame_the_sources(self) -> None:
        for environment in ({"FAILING": "install"}, {"FAILING": "update install", "UNAVAILABLE": "cmake"}):
            failed = self.install(**environment)
            self.assertEqual(failed.returncode, 1)
            self.assertIn("apt-get could not install", failed.stderr)

    @unittest.skipIf(os.geteuid() == 0, "needs a user other than root")
    def test_a_user_without_sudo_gets_the_command_for_root(self) -> None:
        (self.system / "sudo").unlink()
        refused = self.install()
        self.assertEqual((refused.returncode, self.calls()), (1, []))
        self.assertIn("apt-get install --no-install-recommends g++", refused.stderr)

    def test_without_apt_the_packages_are_listed_and_the_tools_checked(self) -> None:
        (self.system / "apt-get").unlink()
        for tool in ("clang++", "cmake", "pkg-config", "curl"):
            self.add_program(tool)
        refused = self.install(CXX="clang++")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("ninja is missing", refused.stderr)
        self.add_program("ninja")
        accepted = self.install(CXX="clang++")
        self.assertEqual(accepted.returncode, 0)
        self.assertIn("no apt", accepted.stderr)
        self.assertIn("liblmdb-dev", accepted.stderr)
