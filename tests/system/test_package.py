"""What scripts/package builds, and the command of its systemd unit. Nothing is installed."""

import gzip
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile

from manual import Page
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually
from system_test import SystemTest

NOBODY = 65534
RUNTIME = ("libstdc++.so.6", "libgcc_s.so.1")


def output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True, timeout=5 * PATIENCE_S)


class Package(SystemTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.folder.chmod(0o755)
        output("env", f"DISTRIKV_BIN={PROGRAMS}", ROOT / "scripts/package", "--fast", "--out", cls.folder)
        [deb], [cls.wheel] = cls.folder.glob("*.deb"), cls.folder.glob("*.whl")
        cls.tree = cls.folder / "tree"
        output("dpkg-deb", "--raw-extract", deb, cls.tree)
        cls.portable = cls.folder / "portable copy"
        cls.portable.mkdir()
        output("tar", "--extract", "--strip-components=1", "--directory", cls.portable, "--file", *cls.folder.glob("*.tar.gz"))

    def read(self, path: str) -> str:
        content = (self.tree / path).read_bytes()
        return (gzip.decompress(content) if path.endswith(".gz") else content).decode()

    def test_it_declares_its_libraries_and_its_configuration(self) -> None:
        for package in ("libzmq5", "liblmdb0", r"libsimdjson\d+", "adduser"):
            self.assertRegex(self.read("DEBIAN/control"), rf"(?m)^Depends:.* {package}\b")
        self.assertEqual(self.read("DEBIAN/conffiles"), "/etc/distrikv/backup.env\n/etc/distrikv/distrikvd.toml\n")
        for shipped in (ROOT / "scripts/prometheus").iterdir():
            self.assertEqual(self.read(f"usr/share/distrikv/{shipped.name}"), shipped.read_text())
        self.assertIn("distrikvd", self.read("usr/share/bash-completion/completions/distrikvd"))

    def test_the_package_and_the_portable_tarball_have_completion_for_bash_and_zsh(self) -> None:
        for path in (self.tree / "usr/share/bash-completion/completions/distrikv", self.portable / "distrikv.bash",
                     self.tree / "usr/share/zsh/vendor-completions/_distrikv", self.portable / "zsh/_distrikv"):
            self.assertEqual(path.read_bytes(), (ROOT / "gateway/cli/distrikv.bash").read_bytes(), path)

    def test_an_upgrade_restarts_the_service_and_a_removal_stops_it_but_keeps_the_data(self) -> None:
        self.assertIn("try-restart 'distrikv.service'", self.read("DEBIAN/postinst"))
        self.assertIn("stop distrikv.service", self.read("DEBIAN/prerm"))
        self.assertFalse((self.tree / "var").exists())
        self.assertNotIn("/var/lib", self.read("DEBIAN/prerm") + self.read("DEBIAN/postrm"))

    def test_the_backup_units_are_valid_and_disabled(self) -> None:
        names = ("distrikv-backup.service", "distrikv-copy-backup.service", "distrikv-copy-backup.timer")
        self.assertLessEqual({*names, "backup.env"}, set(os.listdir(self.portable / "examples")))
        self.assertIn("Usage: distrikv-copy-backup", output(self.portable / "bin/distrikv-copy-backup", "--help"))
        script = self.read("DEBIAN/postinst")
        self.assertIn("try-restart 'distrikv-backup.service'", script)
        self.assertNotRegex(script, r"deb-systemd-invoke (?!try-restart)|restart 'distrikv-copy-backup")
        for name in names[0], names[2]:
            self.assertIn(f"if deb-systemd-helper debian-installed '{name}'", script, "only an upgrade may enable it again")
        if not shutil.which("systemd-analyze"):
            self.skipTest("needs systemd-analyze")
        units = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in names:
            (units / name).write_text(next(self.tree.rglob(name)).read_text().replace("=/usr/bin/", f"={self.tree}/usr/bin/"))
        checked = subprocess.run(["systemd-analyze", "verify", "--man=no", *units.iterdir()], capture_output=True, text=True, check=False)
        self.assertEqual((checked.returncode, re.findall(".*distrikv.*", checked.stderr)), (0, []), checked.stderr)

    def test_the_man_pages_have_the_options_of_help(self) -> None:
        for page, (program, *command) in (("man8/distrikvd.8", ["distrikvd"]), ("man1/distrikv.1", ["distrikv", "node", "move"])):
            options = set(re.findall(r"--[a-z-]+", output(PROGRAMS / program, *command, "--help")))
            self.assertLessEqual(options, set(re.findall(r"--[a-z-]+", self.read(f"usr/share/man/{page}.gz").replace("\\-", "-"))))

    def test_the_links_of_the_installed_manual_lead_to_installed_files(self) -> None:
        pages = (self.tree / "usr/share/doc/distrikv").rglob("*.md")
        self.assertEqual([f"{page.name}: {link}" for page in pages for link in Page(page).broken_links()], [])
        self.assertIn("data folder (`gateway/server/node/README.md` in the sources)",
                      self.read("usr/share/doc/distrikv/docs/configuration.md"))

    def test_the_package_and_the_portable_tarball_have_the_site(self) -> None:
        for site in (self.tree / "usr/share/doc/distrikv/html", self.portable / "html"):
            self.assertIn("<html", (site / "index.html").read_text())
            self.assertEqual(list(site.rglob("*.gz")), [])

    def test_the_programs_load_the_compilers_runtime_from_their_own_package(self) -> None:
        for programs, libraries in (self.tree / "usr/bin", self.tree / "usr/lib/distrikv"), (self.portable / "bin", self.portable / "lib"):
            for program in programs / "distrikvd", programs / "distrikv":
                listing = output("ldd", "--function-relocs", program)
                self.assertNotRegex(listing, "not found|undefined symbol")
                found = dict(re.findall(r"(\S+) => (.*) \(0x", listing))
                for name in RUNTIME:
                    self.assertEqual(pathlib.Path(found[name]).resolve(), libraries.resolve() / name)
        self.assertNotRegex(self.read("DEBIAN/control"), r"libstdc\+\+|libgcc")
        self.assertEqual({"shlibs", "triggers"} & set(os.listdir(self.tree / "DEBIAN")), set(), "the runtime is private")
        for notice in self.read("usr/share/doc/distrikv/copyright"), (self.portable / "licenses/gcc-runtime").read_text():
            self.assertRegex(notice, r"(?s)runtime libraries of GCC \d+\.\d.*GCC RUNTIME LIBRARY EXCEPTION")
        self.assertTrue((self.portable / "licenses/common-licenses/GPL-3").is_file())

    def test_the_programs_and_the_runtime_have_no_path_of_the_build_machine(self) -> None:
        [runtime] = re.findall(r"libstdc\+\+\S+ => (\S+)", output("ldd", PROGRAMS / "distrikvd"))
        paths = [f"{ROOT}/", f"{PROGRAMS}/", f"{pathlib.Path(runtime).resolve().parents[1]}/lib/gcc", f"{pathlib.Path(runtime).parent}\0"]
        files = [file for name in ("distrikvd", "distrikv", *RUNTIME) for top in (self.tree / "usr", self.portable)
                 for folder in ("bin", "lib", "lib/distrikv") if (file := top / folder / name).is_file()]
        self.assertEqual(len(files), 8)
        for file in files:
            self.assertRegex(output("patchelf", "--print-rpath", file), r"^\$ORIGIN[^:]*$", file)
            content = file.read_bytes()
            self.assertEqual([path for path in paths if path.encode() in content], [], file)

    def test_the_portable_programs_take_only_glibc_from_the_system(self) -> None:
        found = re.findall(r"(\S+) => (.*)", output("ldd", self.portable / "bin/distrikvd", self.portable / "bin/distrikv"))
        outside = {name.partition(".so")[0] for name, path in found if not path.startswith(str(self.portable))}
        self.assertLessEqual(outside, {"libc", "libdl", "libm", "libpthread", "libresolv"})
        self.assertRegex((self.portable / "README").read_text(), r"glibc 2\.\d+ or newer")
        self.assertTrue((self.portable / "clients" / self.wheel.name).is_file())
        self.assertIn("nginx.conf", os.listdir(self.portable / "examples"))
        self.assertLessEqual({"libzmq5", "liblmdb0", "cppzmq-dev", "libjs-chart.js", "liburing-dev"},
                             set(os.listdir(self.portable / "licenses")))
        self.assertIn("liburing", self.read("usr/share/doc/distrikv/copyright"))

    def test_an_ordinary_user_runs_the_readme_with_the_portable_tarball(self) -> None:
        if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--pid", "--fork", "true"], check=False).returncode != 0:
            self.skipTest("namespaces need root")
        for path in self.portable, *self.portable.iterdir():
            os.chown(path, NOBODY, NOBODY)
        examples = [example for example in Page(ROOT / "README.md").examples() if example.command.startswith("curl")]
        self.assertTrue(examples)
        script = "\n".join([f"scripts/run-multi --timeout {PATIENCE_S} >&2",
                            *(f"{example.command}; printf '\\0'" for example in examples), "scripts/stop >&2",
                            "mkdir moved; mv .run bin lib scripts topology moved", f"moved/scripts/run-multi --timeout {PATIENCE_S} >&2",
                            "moved/scripts/remove-all >&2", "mv moved/* ."])
        # The nodes end with the namespace's first process.
        answers = output("unshare", "--net", "--pid", "--mount-proc", "--kill-child", f"--wd={self.portable}", "sh", "-ec",
                         f"ip link set lo up; exec setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups "
                         'env --ignore-environment PATH=/usr/bin:/bin bash -ec "$0"', script)
        for example, answer in zip(examples, answers.split("\0")[:-1], strict=True):
            self.assertTrue(example.accepts(answer), f"{example.command}: {answer}")

    def test_the_wheel_works_without_the_sources(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        program = (f"import distrikv; client = distrikv.Client('{cluster.rpc('a')}', timeout={PATIENCE_S}); "
                   "client.put('k', 'v'); print(distrikv.__file__, client.get('k'))")
        self.assertEqual(output("env", f"PYTHONPATH={self.wheel}", sys.executable, "-c", program),
                         f"{self.wheel}/distrikv/__init__.py b'v'\n")

    def test_the_npm_tarball_has_the_code_its_types_and_the_license(self) -> None:
        [tarball] = self.folder.glob("*.tgz")
        self.assertLessEqual({f"package/{name}" for name in ("package.json", "LICENSE", "dist/index.js", "dist/index.d.ts")},
                             set(output("tar", "--list", "--file", tarball).split()))

    def test_the_command_of_the_unit_serves_a_one_node_store(self) -> None:
        if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
            self.skipTest("namespaces need root")
        unit = dict(re.findall(r"(?m)^(\w+)=(.*)", next(self.tree.rglob("distrikv.service")).read_text()))
        self.assertEqual((unit["Type"], unit["User"]), ("notify", "distrikv"))
        state = self.folder / "state" / unit["StateDirectory"]
        state.mkdir(parents=True)
        os.chown(state, NOBODY, NOBODY)
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(str(self.folder / "notify"))
        (self.folder / "notify").chmod(0o666)
        systemd.settimeout(PATIENCE_S)
        node = self.cluster({}, [], start=False).launch(
            "node",
            ["unshare", "--net", "--mount", "sh", "-ec",
             f"ip link set lo up; mount -n --bind state /var/lib; mount -n --bind tree/etc /etc; "
             f"exec setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups tree{unit['ExecStart']}"],
            cwd=self.folder, env={"PATH": os.environ["PATH"], "NOTIFY_SOCKET": str(self.folder / "notify")})
        while not systemd.recv(4096).startswith(b"READY=1"):
            pass
        inside = ["nsenter", f"--net=/proc/{node.pid}/ns/net", "env", "--ignore-environment"]
        eventually(lambda: subprocess.run([*inside, self.tree / "usr/bin/distrikv", "set", "city", "Delhi"], check=False).returncode == 0,
                   "the CLI finds the store by default")
        self.assertEqual(output(*inside, "curl", "-sS", "http://127.0.0.1:8080/v1/kv/city"), "Delhi")
        node.terminate()
        self.assertEqual(node.wait(PATIENCE_S), 0)
        self.assertTrue((state / "shard-main").is_dir())


class Sandbox(SystemTest):
    def system_calls(self, names: list[str]) -> set[str]:
        """Expands systemd's @groups."""
        calls = {name for name in names if not name.startswith("@")}
        if groups := set(names) - calls:
            calls |= self.system_calls(re.findall(r"(?m)^ +([@\w-]+)$", output("systemd-analyze", "syscall-filter", *groups)))
        return calls

    def setUp(self) -> None:
        if not shutil.which("systemd-analyze"):
            self.skipTest("needs systemd-analyze")
        self.unit = (ROOT / "scripts/debian/distrikv.service").read_text()
        self.allowed: set[str] = set()
        for denies, names in re.findall(r"(?m)^SystemCallFilter=(~?)(.*)", self.unit):
            (self.allowed.difference_update if denies else self.allowed.update)(self.system_calls(names.split()))

    def test_the_unit_allows_every_system_call_that_the_node_links(self) -> None:
        # This covers the paths that no test run takes.
        program = PROGRAMS / "distrikvd"
        libraries = re.findall(r"=> (\S+/lib(?:lmdb|zmq)\S+)", output("ldd", program))
        imported = set(re.findall(r"(?m) U (\w+?)(?:64)?(?:@|$)", output("nm", "-D", program, *libraries)))
        self.assertIn("mincore", imported)
        only_in_libc = {"gethostname", "getpagesize", "syscall"}  # system calls on other architectures
        self.assertEqual((imported & self.system_calls(["@known"])) - only_in_libc - self.allowed, set())

    def test_the_unit_allows_the_system_calls_files_and_sockets_of_a_secure_node(self) -> None:
        self.require_strace()
        cluster = self.cluster({"s": ["a", "b"]}, ["a"], start=False, secure=True)
        cluster.options = ["--idle-after", "0.1", "--scrub-interval", "1s"]
        cluster.launcher = lambda node: ["strace", "-D", "-f", "-o", str(cluster.folder / "trace")] if node == "a" else []
        cluster.start("a", "b")
        cluster.wait_healthy()
        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/key", b"value").status < 300, "a key is stored")
        eventually(lambda: cluster.metric("a", "distrikv_checkpoints_total"), "the store has the key")
        self.succeeds(cluster.cli("compact"))
        self.succeeds(cluster.cli("verify"))
        eventually(lambda: cluster.metric("a", "distrikv_last_scrub_timestamp_seconds"), "a scrub has ended")
        self.assertEqual(cluster.stop("a"), 0)
        trace = (cluster.folder / "trace").read_text(errors="replace")
        used = set(re.findall(r"(?m)^\d+ +(\w+)\(", trace))
        self.assertLessEqual({"fdatasync", "mincore"}, used)
        self.assertEqual(used - self.allowed, set())
        self.assertNotIn("PROT_WRITE|PROT_EXEC", trace, "MemoryDenyWriteExecute")
        written = re.findall(r'openat\(AT_FDCWD, "([^"]+)", O_(?:WRONLY|RDWR)', trace)
        self.assertEqual([path for path in written if not path.startswith((str(cluster.data("a")), "/proc/self/"))], [], "ProtectSystem")
        [families] = re.findall(r"(?m)^RestrictAddressFamilies=(.*)", self.unit)
        self.assertLessEqual(set(re.findall(r" socket\((AF_\w+)", trace)), set(families.split()))


class AlertRules(SystemTest):
    def test_a_node_reports_every_metric_of_the_rules(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        eventually(lambda: cluster.http("a", "PUT", "/v1/quotas/cache/?size=1GiB").status == 200, "the quota is in force")
        self.succeeds(cluster.cli("user", "add", "guest", "--expires", "1d", "--out", str(cluster.folder / "guest.json")))
        self.succeeds(cluster.cli("queue", "add", "mail", "job"))
        cluster.cli("queue", "work", "mail", "--tries", "1", "--until-empty", "--", "false")  # leaves a dead job
        metrics = "".join(cluster.http("a", "GET", path).body.decode() for path in ("/metrics", "/metrics/queues"))
        used = set(re.findall(r"\bdistrikv_\w+", (ROOT / "scripts/prometheus/alerts.yml").read_text()))
        # These need a backup, a lock, or a replica.
        without_samples = {"distrikv_backup_age_seconds", "distrikv_locked_keys", "distrikv_replica_wait_duration_seconds_bucket"}
        self.assertEqual(used - set(re.findall(r"(?m)^\w+", metrics)), without_samples)
