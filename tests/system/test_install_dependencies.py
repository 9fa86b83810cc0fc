"""scripts/install-dependencies on simulated systems. PATH holds stand-ins, or an apt that is confined to a temporary folder."""

import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import typing
import unittest

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "scripts"
STAND_INS = {
    "c++": 'echo "__clang__ ${GCC:-16}"',
    "cmake": 'echo "cmake version ${CMAKE:-4.4.0}"',
    "dpkg-query": 'cat "$SYSTEM/installed"',
    "apt-cache": '[[ $UNAVAILABLE =~ $3 ]] || echo "a package"',
    "sudo": '[[ $1 == --prompt ]] || exit 1; echo sudo >>"$SYSTEM/calls"; exec "${@:3}"',
    "apt-get": """[[ $1 != --simulate ]] || { [[ " $* " != *" $UNAVAILABLE "* ]]; exit; }
        while [[ $2 == -o ]]; do set -- "$1" "${@:4}"; done
        echo "$2" >>"$SYSTEM/calls"
        echo "output of $2"
        [[ $FAILING != *$2* ]] || exit 100
        [[ $2 == install ]] || exit 0
        [[ " $* " != *" $UNAVAILABLE "* ]] || exit 100
        printf 'installed %s \\n' "${@:5}" >>"$SYSTEM/installed" """,
}
CONDA = """echo "${0##*/}" >>"$SYSTEM/calls"
    [[ $FAILING != conda ]] || { echo "output of conda"; exit 1; }
    [[ $* =~ --prefix\\ ([^ ]+) ]] && mkdir -p "${BASH_REMATCH[1]}" """

# With Dir set, apt reads none of the machine's configuration, sources or hooks.
APT_CONFIG = """Dir "{root}";
Dir::State::status "{root}/var/lib/dpkg/status";
APT::Sandbox::User "root";
DPkg::Inhibit-Shutdown "false";
DPkg::Lock::Timeout "1";
DPkg::Options {{ "--root={root}"; "--log={root}/dpkg.log"; "--force-not-root"; "--force-unsafe-io"; }};
"""
LISTS_LOCK = "var/lib/apt/lists/lock"
FRONTEND_LOCK = "var/lib/dpkg/lock-frontend"
DATABASE_LOCK = "var/lib/dpkg/lock"
ARCHIVES_LOCK = "var/cache/apt/archives/lock"


class SimulatedSystem(unittest.TestCase):
    def setUp(self) -> None:
        self.system = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for tool in "bash cat cp dirname env flock mkdir mktemp readlink rm sed tail tr wc".split():
            (self.system / tool).symlink_to(shutil.which(tool))
        for name, body in STAND_INS.items():
            self.add_program(name, body)
        self.database = self.system / "installed"
        self.database.touch()
        self.scripts = shutil.copytree(SCRIPTS, self.system / "checkout/scripts")

    def add_conda(self, name: str = "micromamba") -> None:
        self.add_program(name, CONDA)
        self.add_program("npm")

    def add_program(self, name: str, body: str = "") -> None:
        (self.system / name).write_text(f"#!/usr/bin/env bash\n{body}\n")
        (self.system / name).chmod(0o755)

    def install(self, *options: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return self.run_script("install-dependencies", *options, **environment)

    def run_script(self, name: str, *options: str, **environment: str) -> subprocess.CompletedProcess[str]:
        (self.system / "calls").write_text("")
        return subprocess.run([self.scripts / name, *options], capture_output=True, text=True, check=False,
                              env={"PATH": str(self.system), "SYSTEM": str(self.system), "TMPDIR": str(self.system), **environment})

    def calls(self) -> list[str]:
        return (self.system / "calls").read_text().split()

    def installed(self) -> list[str]:
        return [line.split()[1] for line in self.database.read_text().splitlines() if line.startswith("installed ")]


class InstallDependencies(SimulatedSystem):
    def replace_entry(self, package: str, entry: str) -> None:
        self.assertIn(package, self.installed())
        self.database.write_text(self.database.read_text().replace(f"installed {package} \n", f"{entry}\n"))

    def test_installs_each_package_once_and_is_silent_afterwards(self) -> None:
        self.assertEqual(self.install("--tests", "--bench").returncode, 0)
        sudo = ["sudo"] if os.geteuid() else []
        self.assertEqual(self.calls(), [*sudo, "update", *sudo, "install"])
        self.assertLessEqual({"libzmq3-dev", "libgtest-dev", "python3", "wrk"}, set(self.installed()))
        self.assertCountEqual(self.installed(), set(self.installed()))
        again = self.install("--tests", "--bench")
        self.assertEqual((again.returncode, again.stdout, again.stderr, self.calls()), (0, "", "", []))

    def test_a_removed_package_is_installed_again(self) -> None:
        self.install()
        self.replace_entry("curl", "config-files curl \ninstalled curl-data ")
        self.assertIn(": curl\n", self.install().stdout)

    def test_a_package_that_another_provides_is_not_missing(self) -> None:
        self.install()
        self.replace_entry("pkg-config", "installed pkgconf other (= 1), pkg-config, third")
        self.assertEqual((self.install().returncode, self.calls()), (0, []))

    def test_an_unavailable_package_is_named_and_can_be_skipped(self) -> None:
        for package in ("libjs-chart.js", "cppzmq-dev"):
            self.database.write_text("")
            refused = self.install(UNAVAILABLE=package)
            self.assertEqual(refused.returncode, 1)
            self.assertEqual(refused.stdout, "")
            self.assertIn(f"cannot be built here, because its apt sources lack {package}. It can with micromamba",
                          refused.stderr.splitlines()[0])
            self.assertIn(f"DISTRIKV_SKIP_PACKAGES='{package}'", refused.stderr)
            self.assertEqual(self.install(UNAVAILABLE=package, DISTRIKV_SKIP_PACKAGES=package).returncode, 0)
            self.assertIn("curl", self.installed())

    def test_the_output_of_apt_goes_to_a_log_unless_it_fails(self) -> None:
        failed = self.install(FAILING="install")
        self.assertIn("output of install", failed.stderr)
        self.assertNotIn("output of update", failed.stderr)
        done = self.install()
        self.assertNotIn("output of", done.stdout + done.stderr)
        [log] = re.findall(r"log: (\S+)\)", done.stdout)
        self.assertEqual(pathlib.Path(log).read_text(), "output of update\noutput of install\n")

    def test_conda_is_not_used_where_apt_can_install_everything(self) -> None:
        self.add_conda()
        self.add_program("sudo", '[[ $1 != --prompt ]] || exec "${@:3}"')  # needs no password
        self.assertEqual((self.install().returncode, self.calls()), (0, ["update", "install"]))

    def test_conda_is_used_once_where_apt_lacks_a_package(self) -> None:
        self.add_conda()
        self.assertEqual(self.install(UNAVAILABLE="cppzmq-dev").returncode, 0)
        self.assertEqual((self.calls()[-1], self.installed()), ("micromamba", []))
        again = self.install()
        self.assertEqual((again.returncode, again.stdout, again.stderr, self.calls()), (0, "", "", []))

    def test_each_conda_is_used_without_apt_and_again_when_the_environment_file_changes(self) -> None:
        (self.system / "apt-get").unlink()
        for name in ("conda", "mamba", "micromamba"):
            self.add_conda(name)
            (self.scripts / "environment.yml").write_text(f"# for {name}\n")
            self.assertEqual((self.install().returncode, self.calls()), (0, [name]))

    def test_a_failure_of_conda_is_shown_and_does_not_count_as_an_installation(self) -> None:
        self.add_conda()
        failed = self.install("--conda", FAILING="conda")
        self.assertEqual(failed.returncode, 1)
        self.assertIn("output of conda", failed.stderr)
        self.assertEqual((self.install("--conda").returncode, self.calls()), (0, ["micromamba"]))

    def test_the_first_line_on_another_system_says_what_works_there(self) -> None:
        for system in ("darwin24", "linux-musl"):
            refused = self.install(OSTYPE=system)
            self.assertEqual((refused.returncode, refused.stdout, self.calls()), (1, "", []))
            self.assertRegex(refused.stderr, f"^error: .*needs Linux with glibc, not {system}.*container")

    def test_old_package_lists_are_used_if_the_update_fails(self) -> None:
        self.assertEqual(self.install(FAILING="update").returncode, 0)
        self.assertIn("curl", self.installed())

    def test_other_failures_do_not_blame_the_sources(self) -> None:
        for environment in ({"FAILING": "install"}, {"FAILING": "update install", "UNAVAILABLE": "curl"}):
            failed = self.install(**environment)
            self.assertEqual(failed.returncode, 1)
            self.assertIn("apt-get could not install", failed.stderr)

    @unittest.skipIf(os.geteuid() == 0, "needs a user other than root")
    def test_a_user_without_sudo_gets_the_command_for_root(self) -> None:
        (self.system / "sudo").unlink()
        refused = self.install()
        self.assertEqual((refused.returncode, self.calls()), (1, []))
        self.assertIn("apt-get install --no-install-recommends libc6-dev", refused.stderr)

    @unittest.skipIf(os.geteuid() == 0, "needs a user other than root")
    def test_a_user_with_conda_is_not_asked_for_a_password(self) -> None:
        self.add_conda()
        self.assertEqual((self.install().returncode, self.calls()), (0, ["micromamba"]))

    def test_without_apt_the_packages_are_listed_and_the_tools_checked(self) -> None:
        (self.system / "apt-get").unlink()
        for tool in ("clang++", "pkg-config", "curl"):
            self.add_program(tool)
        refused = self.install(CXX="clang++")
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "^error: .*ninja is missing.*micromamba")
        self.add_program("ninja")
        accepted = self.install(CXX="clang++")
        self.assertEqual(accepted.returncode, 0)
        self.assertIn("no apt", accepted.stderr)
        self.assertIn("liblmdb-dev", accepted.stderr)


class Toolchain(SimulatedSystem):
    def assert_refused(self, problem: str, **environment: str) -> None:
        refused = self.install("--tests", "--clients", **environment)
        self.assertEqual((refused.returncode, refused.stdout, self.calls()), (1, "", []))
        self.assertEqual(refused.stderr.splitlines()[0], f"error: distri-kv needs GCC 16 and CMake 4.4, or newer, but {problem}.")
        self.assertIn("micromamba, mamba or conda", refused.stderr)

    def test_older_tools_are_refused_before_anything_is_installed(self) -> None:
        self.assert_refused("c++ is GCC 15", GCC="15")
        self.assert_refused("cmake is version 4.3.9", CMAKE="4.3.9")
        self.assert_refused("c++ is GCC 9 and cmake is version 3.25.1", GCC="9", CMAKE="3.25.1")

    def test_missing_and_broken_tools_are_refused(self) -> None:
        self.add_program("c++", "exit 1")
        self.assert_refused("c++ does not work")
        (self.system / "cmake").unlink()
        self.assert_refused("g++-16 is missing and cmake is missing", CXX="g++-16")

    def test_newer_tools_clang_and_a_compiler_with_options_are_accepted(self) -> None:
        self.add_program("clang++", "echo 1 4")
        for environment in {"GCC": "17", "CMAKE": "4.10.0"}, {"CMAKE": "5.0.0-rc1"}, {"CXX": "clang++"}, {"CXX": "c++ -m64"}:
            self.assertEqual(self.install(**environment).returncode, 0, environment)

    def test_conda_replaces_older_tools_and_apt_installs_the_rest_in_the_same_run(self) -> None:
        self.add_conda()
        done = self.install("--tests", GCC="12")
        self.assertEqual((done.returncode, self.calls()[0]), (0, "micromamba"))
        self.assertIn("because c++ is GCC 12", done.stdout)
        self.assertIn("clang-tidy-22", self.installed())
        self.assertNotIn("libzmq3-dev", self.installed())
        again = self.install("--tests", GCC="12")
        self.assertEqual((again.returncode, again.stdout, again.stderr, self.calls()), (0, "", "", []))

    def test_older_tools_in_path_do_not_matter_to_a_configured_folder_or_to_packaging_alone(self) -> None:
        self.add_conda()
        self.assertEqual(self.install("--package", GCC="12").returncode, 0)
        record = self.scripts.parent / "build/release/CMakeFiles/4.4.0/CMakeCXXCompiler.cmake"
        record.parent.mkdir(parents=True)
        (record.parents[2] / "build.ninja").touch()
        for version, turns_to_conda in ("16.1.0", False), ("12.2.0", True):
            record.write_text(f'set(CMAKE_CXX_COMPILER_ID "GNU")\nset(CMAKE_CXX_COMPILER_VERSION "{version}")\n')
            self.assertEqual(self.install(GCC="12").returncode, 0)
            self.assertEqual((self.scripts.parent / "build/use-conda").exists(), turns_to_conda)

    def test_older_tools_in_path_do_not_matter_to_given_programs_or_to_a_folder_of_another_preset(self) -> None:
        self.add_conda()
        self.assertEqual(self.install("--bench", GCC="12", DISTRIKV_BIN="programs").returncode, 0)
        (self.scripts.parent / "build/dev").mkdir(parents=True)
        (self.scripts.parent / "build/dev/build.ninja").touch()
        self.assertEqual(self.install(GCC="12").returncode, 0)
        self.assertFalse((self.scripts.parent / "build/use-conda").exists())

    def test_a_build_refuses_older_tools_in_spite_of_given_programs(self) -> None:
        (self.system / "nproc").symlink_to(shutil.which("nproc"))
        refused = self.run_script("build", GCC="12", DISTRIKV_BIN="programs")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("but c++ is GCC 12", refused.stderr)

    def test_a_build_folder_is_deleted_only_if_an_older_gcc_made_it(self) -> None:
        for tool in "grep", "nproc", "touch":
            (self.system / tool).symlink_to(shutil.which(tool))
        self.add_program("cmake", "mkdir -p build/release; echo cmake version 4.4.0")
        record = self.scripts.parent / "build/release/CMakeFiles/3.25.1/CMakeCXXCompiler.cmake"
        for compiler, version, is_kept in ("GNU", "16.1.0", True), ("Clang", "14.0.6", True), ("GNU", "12.2.0", False):
            record.parent.mkdir(parents=True, exist_ok=True)
            record.write_text(f'set(CMAKE_CXX_COMPILER_ID "{compiler}")\nset(CMAKE_CXX_COMPILER_VERSION "{version}")\n')
            built = self.run_script("build")
            self.assertEqual((built.returncode, record.exists()), (0, is_kept), built.stderr)
            self.assertEqual("Deleting build/release, because it was made with a GCC before 16" in built.stdout, not is_kept)

    def test_package_refuses_older_tools_instead_of_using_the_libraries_of_conda(self) -> None:
        self.add_conda()
        self.add_program("date", "echo 0")
        refused = self.run_script("package", GCC="12")
        self.assertEqual((refused.returncode, self.calls()), (1, []))
        self.assertRegex(refused.stderr, r"(?s)but c\+\+ is GCC 12.*install-toolchain DIR")

    def test_install_toolchain_wraps_the_compiler_and_takes_only_an_empty_folder_or_its_own(self) -> None:
        for tool in "chmod", "ln", "ls":
            (self.system / tool).symlink_to(shutil.which(tool))
        self.add_program("uname", "echo aarch64")
        folder = self.system / "toolchain"
        self.assertIn("micromamba, mamba or conda is needed", self.run_script("install-toolchain", str(folder)).stderr)
        self.add_conda()
        for arguments in [], ["one", "two"], [f"{folder} 2"]:
            self.assertEqual(self.run_script("install-toolchain", *arguments).returncode, 2, arguments)
        self.assertIn("is not empty", self.run_script("install-toolchain", str(self.scripts)).stderr)
        self.assertIn("output of conda", self.run_script("install-toolchain", str(folder), FAILING="conda").stderr)
        for _ in range(2):
            self.assertEqual(self.run_script("install-toolchain", str(folder)).returncode, 0)
        (folder / "gcc/bin").mkdir()
        self.add_program("toolchain/gcc/bin/aarch64-conda-linux-gnu-g++", 'echo "$@"')
        self.assertEqual(subprocess.check_output([folder / "bin/c++", "a.cpp"], text=True),
                         "--sysroot=/ -idirafter /usr/include/aarch64-linux-gnu -B/usr/lib/aarch64-linux-gnu a.cpp\n")

    def test_the_scripts_require_the_versions_that_cmake_does(self) -> None:
        [(gcc, cmake)] = re.findall(r"gcc_version=(\S+) cmake_version=(\S+)", (SCRIPTS / "toolchain.sh").read_text())
        self.assertRegex((SCRIPTS / "environment.yml").read_text(), rf"(?s)gxx >={gcc}\n.*cmake >={cmake}\n")
        self.assertRegex((SCRIPTS.parent / "CMakeLists.txt").read_text(), rf"(?s)required\(VERSION {cmake}\).*VERSION_LESS {gcc}\)")


@unittest.skipUnless(shutil.which("apt-get"), "needs apt")
class AptLocks(SimulatedSystem):
    """The real apt-get and dpkg in a private root, for a German user who lacks two packages and has no package lists."""

    PACKAGES = ["redis-server", "wrk"]

    def setUp(self) -> None:
        super().setUp()
        self.install("--bench")
        skipped = set(self.installed()) - set(self.PACKAGES)
        for tool in ("apt-get", "apt-cache", "dpkg-query"):
            self.add_program(tool, f'exec {shutil.which(tool)} "$@"')
        self.add_program("sleep", "read -r || true")  # until the test closes the script's input
        self.add_program("systemctl", 'echo "${*:2}" >>"$SYSTEM/calls"')
        self.root = self.system / "root"
        for folder in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/lib/dpkg/updates",
                       "var/cache/apt/archives/partial", "var/log/apt", "repository"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "var/lib/dpkg/status").touch()
        (self.root / "apt.conf").write_text(APT_CONFIG.format(root=self.root))
        (self.root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{self.root}/repository ./\n")
        (self.root / "repository/Packages").write_text("\n".join(map(self.build_package, self.PACKAGES)))
        self.environment = {"APT_CONFIG": str(self.root / "apt.conf"), "DPKG_ADMINDIR": str(self.root / "var/lib/dpkg"),
                            "DISTRIKV_SKIP_PACKAGES": " ".join(skipped), "LC_ALL": "C.UTF-8", "LANGUAGE": "de"}

    def build_package(self, name: str) -> str:
        """Puts an empty package into the repository, and returns its entry for the index."""
        control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: empty\n"
        source, archive = self.root / name, self.root / f"repository/{name}.deb"
        (source / "DEBIAN").mkdir(parents=True)
        (source / "DEBIAN").chmod(0o755)
        (source / "DEBIAN/control").write_text(control)
        subprocess.run(["dpkg-deb", "-Znone", "--build", source, archive], check=True, capture_output=True)
        data = archive.read_bytes()
        return f"{control}Filename: ./{archive.name}\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n"

    def installed_by_dpkg(self) -> list[str]:
        return re.findall(r"Package: (\S+)\nStatus: install ok installed", (self.root / "var/lib/dpkg/status").read_text())

    def hold(self, lock: str) -> typing.TextIO:
        file = self.enterContext((self.root / lock).open("w"))
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return file

    def start(self) -> subprocess.Popen[str]:
        (self.system / "calls").write_text("")
        return self.enterContext(subprocess.Popen(
            [self.scripts / "install-dependencies", "--bench"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            text=True, env={"PATH": str(self.system), "SYSTEM": str(self.system), "TMPDIR": str(self.system), **self.environment}))

    def install_behind(self, lock: str, *installed_meanwhile: str) -> None:
        """Holds the lock until the script says that it waits. The script must then succeed."""
        with self.hold(lock):
            script = self.start()
            assert script.stdout
            notice = next((line for line in script.stdout if "Waiting" in line), "")
            self.assertRegex(notice, f"Waiting up to 5 minutes .*{lock}\\b")
            with (self.root / "var/lib/dpkg/status").open("a") as status:
                for name in installed_meanwhile:
                    control = (self.root / name / "DEBIAN/control").read_text()
                    status.write(control.replace("\n", "\nStatus: install ok installed\n", 1) + "\n")
        errors = script.communicate()[1]
        self.assertEqual((script.returncode, errors), (0, ""), errors)
        self.assertCountEqual(self.installed_by_dpkg(), self.PACKAGES)

    def test_waits_for_each_lock(self) -> None:
        for lock in (LISTS_LOCK, FRONTEND_LOCK, DATABASE_LOCK, ARCHIVES_LOCK):
            with self.subTest(lock):
                (self.root / "var/lib/dpkg/status").write_text("")
                self.install_behind(lock)
                self.assertEqual(self.calls()[-2:], ["disable", "redis-server"])
        for log in self.system.glob("distrikv-apt.*.log"):  # apt's own wait, which APT_CONFIG enables, would be silent
            self.assertNotIn("Waiting for cache lock", log.read_text())

    def test_a_service_that_the_other_process_installed_stays_enabled(self) -> None:
        self.install_behind(FRONTEND_LOCK, "redis-server")
        self.assertNotIn("disable", self.calls())

    def test_the_other_process_may_install_everything(self) -> None:
        self.install_behind(LISTS_LOCK, *self.PACKAGES)
        self.assertNotIn("disable", self.calls())

    def test_a_lock_that_stays_held_is_named_and_ends_the_script(self) -> None:
        self.hold(LISTS_LOCK)
        script = self.start()
        output, errors = script.communicate()
        self.assertEqual((script.returncode, output.count("Waiting")), (1, 1))
        self.assertRegex(errors, f"^error: apt is still locked after 5 minutes.*{LISTS_LOCK}.*process {os.getpid()}")
        self.assertNotIn("Installing", output)

    def test_a_lock_file_that_cannot_be_opened_fails_without_waiting(self) -> None:
        (self.root / FRONTEND_LOCK).mkdir()
        script = self.start()
        output, errors = script.communicate()
        self.assertEqual(script.returncode, 1)
        self.assertNotIn("Waiting", output)
        self.assertRegex(errors, f"(?s){FRONTEND_LOCK}.*apt-get could not install")
