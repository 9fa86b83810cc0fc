#!/usr/bin/python3
"""scripts/test --clients: real programs on /v1/files, set up by the lines of gateway/docs/tools.md.

    tools.py FOLDER [OPTION of unittest]...          FOLDER: with distrikvd and distrikv

All of it runs in a network of its own, from which nothing else can be reached."""

import contextlib
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "system"))

import nodes  # noqa: E402
from manual import FENCE  # noqa: E402
from own_network import enter_own_network  # noqa: E402

MANUAL = (nodes.ROOT / "gateway/docs/tools.md").read_text(encoding="utf-8")
CONDA = nodes.ROOT / "build/tools"  # see scripts/install-dependencies
PATH = f"{CONDA}/bin:{os.environ['PATH']}"
QUIET = {"CHECKPOINT_DISABLE": "1", "TF_CLI_ARGS": "-no-color", "TF_INPUT": "0", "TURBO_TELEMETRY_DISABLED": "1",
         "TURBO_NO_UPDATE_NOTIFIER": "1", "GIT_TERMINAL_PROMPT": "0", "LANG": "C.UTF-8"}
SCRIPT_SECONDS = 200
DISK_MIB, QUOTA_MIB, OBJECT_MIB = 96, 20, 2
TOO_LARGE = "head -c 17M /dev/urandom"
STATE = "/v1/files/terraform/prod"
GITLAB_METHODS = "export TF_HTTP_LOCK_METHOD=POST TF_HTTP_UNLOCK_METHOD=DELETE"
GITLAB_ADDRESSES = """sed -i '/lock_address/s|prod"|prod/lock"|' backend.tf; tf init -reconfigure"""
OTHER_AGENT = """sed -i '/retry_max/a headers = { "User-Agent" = "ci/1" }' backend.tf; tf init -reconfigure"""
OTHER_SETTINGS = """export TF_HTTP_LOCK_METHOD=PATCH TF_HTTP_UPDATE_METHOD=PATCH
sed -i '/lock_address/s|terraform/prod"|locks/other"|; / address/s|terraform/|ttl=7d/terraform/|' backend.tf; tf init -reconfigure"""
REFUSED = """refused() { if tf apply -auto-approve -var 'command=touch created' >"$1" 2>&1; then exit 1; fi; }"""
ZARR_CHANGES = """
array[:50] = 0
print(zarr.open_array(store, path="grid", mode="r")[:].sum())
print(group.create_array("grid", shape=(100, 100), chunks=(50, 50), dtype="i4", overwrite=True)[:].sum())
group.create_group("grid2").create_array("line", shape=(1,), dtype="i4")
del group["grid"]
print(*sorted(name for name, _ in zarr.open_group(store, mode="r").members(max_depth=None)))
"""
# The resource is built in, so no provider is downloaded.
RESOURCE = """
variable "command" { default = "true" }
resource "terraform_data" "step" {
  triggers_replace = var.command
  provisioner "local-exec" { command = var.command }
}
"""
GRADLE_TASKS = """
[small: 10, large: 17 << 20].each { name, size ->
    def file = layout.buildDirectory.file(name).get().asFile
    tasks.register(name) {
        inputs.property('size', size)
        outputs.file(file)
        outputs.cacheIf { true }
        doLast { file.bytes = new byte[size].tap { new Random(1).nextBytes(it) } }
    }
}
"""
BAZEL_RULE = """
def make(ctx):
    out = ctx.actions.declare_file(ctx.label.name + ".out")
    ctx.actions.run_shell(outputs = [out], command = ctx.attr.command + " >" + out.path)
    return DefaultInfo(files = depset([out]))
made = rule(make, attrs = {"command": attr.string()})
"""


class Recipes(unittest.TestCase):
    """Runs the manual's lines against `cluster`."""

    secure = False

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))  # daemons still write
        self.work = self.home / "work"
        self.work.mkdir()
        (self.home / ".run").symlink_to(self.cluster.folder)

    def require(self, *programs):
        for program in programs:
            if not shutil.which(program, path=PATH):
                self.skipTest(f"{program.removeprefix(f'{nodes.ROOT}/')} is not installed")

    def lines(self, heading):
        section = MANUAL.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        return "".join(body for kind, body in FENCE.findall(section)
                       if kind == "sh" and (self.secure or not body.startswith("# Secure cluster only")))

    def shell(self, *parts):
        """Returns the output of a script that must succeed. Ends what it leaves running."""
        script = "\n".join([self.lines("Set up"), "cd work", *parts])
        with tempfile.TemporaryFile() as output:
            with subprocess.Popen(["bash", "-ec", script], cwd=self.home, env={**QUIET, "PATH": PATH, "HOME": str(self.home)},
                                  stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True) as shell:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    shell.wait(SCRIPT_SECONDS)
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
            output.seek(0)
            text = output.read().decode(errors="replace")
        self.assertEqual(shell.returncode, 0, f"{script}\n{text}")
        return text

    def text_of(self, name):
        return (self.work / name).read_text(encoding="utf-8")

    def write(self, files):
        for name, text in files.items():
            (self.work / name).write_text(text, encoding="utf-8")

    def records(self, prefix):
        return self.cluster.http("a", "GET", f"/v1/kv?prefix={prefix}&keys_only=true").json()["items"]

    def assert_expiring(self, prefix):
        self.assertEqual({round(record["ttl_ms"] / 86_400_000) for record in self.records(prefix)}, {7})

    def terraform(self, program, *parts):
        self.require(program)
        self.addCleanup(self.cluster.http, "a", "DELETE", "/v1/kv?prefix=terraform/")
        self.write({"main.tf": RESOURCE})
        return self.shell(self.lines("Terraform and OpenTofu"), f"tf() {{ {program} \"$@\"; }}", "tf init", *parts)

    def stored_command(self):
        [resource] = self.cluster.http("a", "GET", STATE).json()["resources"]
        return resource["instances"][0]["attributes"]["triggers_replace"]["value"]

    def ccache_lines(self):
        self.require("ccache", "cc", "socat")
        return self.lines("ccache") + """
            until curl -so /dev/null "${CCACHE_REMOTE_STORAGE%|*}"; do sleep 0.1; done
            export CCACHE_REMOTE_STORAGE="$CCACHE_REMOTE_STORAGE|connect-timeout=60000|operation-timeout=60000"
            export CCACHE_SLOPPINESS=include_file_mtime,include_file_ctime"""

    def ccache(self, *parts):
        self.addCleanup(self.cluster.http, "a", "DELETE", "/v1/kv?prefix=ccache/")
        self.write({f"{n}.c": f"int f{n}(void) {{ return {n}; }}\n" for n in range(6)})
        return self.shell(self.ccache_lines(), """
            build() { for n; do ccache cc -c $n.c; done; }
            forget() { rm *.o; ccache --clear --zero-stats; }""", *parts, "ccache --print-stats")


class Tools(Recipes):
    """The manual's address is node a, which has no copy and so forwards every request."""

    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = nodes.Cluster(folder, {"s": ["b", "c"]}, ["a", "b", "c"], network="127.0.0.", secure=cls.secure)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start(*"abc")
        cls.cluster.wait_ready(*"abc")

    def check_locking(self, program, *settings):
        """One apply stalls. A second is refused, breaks the lock and succeeds. The first must not overwrite its state."""
        self.terraform(program, *settings, r"""
            cp -r . ../other
            mkfifo started resume
            tf apply -auto-approve -var 'command=echo >started; cat resume' >first 2>&1 &
            first=$!
            cat started
            curl -fsS --netrc-optional -o lock "$FILES/terraform/prod.lock%7Bterraform/prod%7D"
            (cd ../other
             if tf apply -auto-approve >../work/second 2>&1; then exit 1; fi
             tf force-unlock -force "$(grep -oP '"ID":"\K[^"]+' ../work/lock)"
             tf apply -auto-approve -var 'command=echo second')
            echo >resume
            if wait $first; then exit 1; fi""")
        holder = json.loads(self.text_of("lock"))
        self.assertIn(holder["ID"], self.text_of("second"))
        self.assertIn(holder["Who"], self.text_of("second"))
        self.assertIn("HTTP error: 412", self.text_of("first"))
        self.assertTrue((self.work / "errored.tfstate").exists())
        self.assertEqual(self.stored_command(), "echo second")
        self.assertEqual([record["key"] for record in self.records("terraform/")], ["terraform/prod"])

    def test_terraform(self):
        self.check_locking("terraform")

    def test_bazel(self):
        self.require("bazel", "keytool")
        self.write({"WORKSPACE": "", "rule.bzl": BAZEL_RULE, "BUILD": "load(':rule.bzl', 'made')\n"
                    f"made(name = 'small', command = 'echo 1')\nmade(name = 'large', command = '{TOO_LARGE}')\n"})
        output = self.shell(self.lines("Bazel"), """
            bazel() { command bazel --output_user_root="$HOME/bazel" "$@"; }
            bazel build :all; bazel clean; bazel build :all""")
        self.assertIn("1 remote cache hit", output)
        self.assert_expiring("bazel/")

    def test_turborepo(self):
        self.require("turbo", "npm")
        scripts = {"small": "echo 1 >small.out", "large": f"{TOO_LARGE} >large.out"}
        self.write({"package.json": json.dumps({"name": "app", "packageManager": "npm@10.0.0", "scripts": scripts}),
                    "package-lock.json": '{"lockfileVersion": 3, "packages": {}}', ".npmrc": "update-notifier=false\n",
                    "turbo.json": json.dumps({"tasks": {name: {"inputs": ["package.json"], "outputs": [f"{name}.out"]}
                                                        for name in scripts}})})
        output = self.shell(self.lines("Turborepo"), "for run in 1 2; do turbo run small large --cache=remote:rw; done")
        self.assertIn("1 cached, 2 total", output)
        self.assert_expiring("turbo/")

    def test_nix(self):
        self.require("nix")
        output = self.shell("""
            export NIX_STORE_DIR=~/store NIX_STATE_DIR=~/state NIX_LOG_DIR=~/log NIX_CONF_DIR=~/conf
            export NIX_CONFIG=$'substituters =\\nbuild-users-group ='
            echo built by Nix >file
            ln -s "$(nix-store --add file)" result""", self.lines("Nix"), """
            nix-store --delete "$(readlink result)"
            test ! -e result
            nix-store --realise "$(readlink result)" --option substituters "$FILES/nix"
            cat result""")
        self.assertIn("built by Nix", output)

    def test_git(self):
        self.require("git")
        output = self.shell("""
            git init -q source
            echo kept in git >source/file
            git -C source add file
            git -C source -c user.name=Ada -c user.email=ada@example.org commit -qm first
            git clone -q --bare source bare
            cd bare""", self.lines("git"), "cat ../app/file")
        self.assertIn("kept in git", output)

    def test_fsspec_and_zarr(self):
        self.require(f"{CONDA}/bin/python")
        self.write({"example.py": Path(__file__).with_name("zarr_store.py").read_text(encoding="utf-8") + ZARR_CHANGES})
        self.shell(self.lines("fsspec and zarr"), "python example.py >printed")
        self.assertEqual(self.text_of("printed").split(), ["b'234'", "7", "35000", "0", "grid2", "grid2/line"])

    def test_curl_resumes_only_the_same_version(self):
        report = random.Random(1).randbytes(2 << 20)
        (self.work / "report.pdf").write_bytes(report)
        upload, download = self.lines("curl").splitlines()
        resume = download.replace(*re.search("replace `(.*?)` with `(.*?)`", MANUAL).groups())
        set_etag = re.search("download, set `(.*?)`", MANUAL)[1]
        output = self.shell(upload, download, set_etag, "cmp report.pdf copy.pdf; printf begun >copy.pdf", resume, "cp copy.pdf resumed.pdf",
                            "printf begun >copy.pdf", upload, f"if {resume}; then exit 1; fi")
        self.assertTrue((self.work / "resumed.pdf").read_bytes() == b"begun" + report[5:])
        self.assertIn("error: 412", output)
        self.assertEqual(self.text_of("copy.pdf"), "begun")

    def test_rclone(self):
        self.require("rclone")
        self.cluster.http("a", "PUT", "/v1/kv/docs/report.pdf", b"a report")
        self.shell(self.lines("rclone"))
        self.assertEqual(self.text_of("downloads/report.pdf"), "a report")


class Secure(Tools):
    """On an open cluster, OpenTofu and ccache run only in the tests of a failover or of a wrong address."""

    secure = True

    def test_opentofu(self):
        self.check_locking("tofu")

    def test_opentofu_with_the_settings_of_gitlab(self):
        self.check_locking("tofu", GITLAB_METHODS, GITLAB_ADDRESSES)

    def test_opentofu_with_another_agent(self):
        self.check_locking("tofu", GITLAB_METHODS, OTHER_AGENT)

    def test_opentofu_with_other_addresses_and_methods(self):
        self.terraform("tofu", OTHER_SETTINGS, "tf apply -auto-approve -var 'command=echo saved'")
        self.assertEqual(self.stored_command(), "echo saved")
        self.assertEqual([record.get("ttl_ms") for record in self.records("terraform/")], [None])
        self.assertEqual(self.records("locks/other"), [])

    def test_opentofu_creates_nothing_if_it_could_not_save_the_state(self):
        user = self.home / "reader.json"
        self.assertEqual(self.cluster.cli("user", "add", "reader", "--write=locks/", "--read=terraform/", f"--out={user}").returncode, 0)
        nodes.eventually(lambda: self.cluster.http("a", "GET", STATE, credentials=user).status == 404, "the user is known")
        self.terraform("tofu", REFUSED, f"""
            TF_HTTP_LOCK_METHOD=UNLOCK refused unlock
            TF_HTTP_LOCK_METHOD=DELETE refused delete
            sed -i '/lock_address/s|terraform/prod"|locks/prod"|' backend.tf; tf init -reconfigure
            TF_HTTP_PASSWORD={json.loads(user.read_text(encoding="utf-8"))["token"]} refused grant""")
        for name, message in {"unlock": "code 412", "delete": "code 412", "grant": "invalid auth"}.items():
            self.assertIn(message, " ".join(self.text_of(name).split()))
        self.assertFalse((self.work / "created").exists())
        self.assertEqual(self.records("locks/prod") + self.records("terraform/"), [])

    def test_terraform_with_the_methods_of_gitlab(self):
        self.check_locking("terraform", GITLAB_METHODS)

    def test_ccache(self):
        self.assertIn("direct_cache_hit\t2\n", self.ccache("build 0 1; forget; build 0 1"))
        self.assert_expiring("ccache/")

    def test_gradle(self):
        # Not on an open cluster too, because it takes as long as all other tools together.
        self.require("gradle", "keytool")
        self.write({"build.gradle": GRADLE_TASKS, "settings.gradle": "buildCache.local.enabled = false\n",
                    "gradle.properties": "org.gradle.jvmargs=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC\n"})
        output = self.shell(self.lines("Gradle"), """
            export GRADLE_USER_HOME=~/.gradle
            for run in 1 2; do gradle --console=plain small large; rm -r build; done
            gradle --stop""")
        self.assertEqual((output.count(":small FROM-CACHE"), output.count(":large FROM-CACHE")), (1, 0), output)
        self.assertIn("status 413", output)
        self.assert_expiring("gradle/")


class Open(Tools):
    def kill_primary(self):
        """Returns a command that kills the shard's primary. The node restarts after the test."""
        self.cluster.wait_healthy()
        [shard] = self.cluster.http("a", "GET", "/v1/topology").json()["shards"]
        self.addCleanup(self.cluster.start, shard["primary"])
        self.addCleanup(self.cluster.kill, shard["primary"])
        return f"kill -KILL {self.cluster.processes[shard['primary']].pid}"

    def test_an_apply_keeps_its_lock_through_a_failover(self):
        kill = self.kill_primary()
        self.terraform("tofu" if shutil.which("tofu", path=PATH) else "terraform", f"tf apply -auto-approve -var 'command={kill}'")
        self.assertEqual(self.stored_command(), kill)
        self.assertEqual(len(self.records("terraform/")), 1)

    def test_opentofu_refuses_a_wrong_address_and_saves_a_state_with_a_long_key(self):
        name = "k" * 300
        self.terraform("tofu", REFUSED, f"""
            sed -i '/ address/s|/files/|/typo/|' backend.tf; tf init -reconfigure
            refused path
            sed -i '/ address/s|/typo/terraform/prod|/files/terraform/{name}|' backend.tf; tf init -reconfigure
            tf apply -auto-approve""")
        self.assertIn("code 400", " ".join(self.text_of("path").split()))
        self.assertFalse((self.work / "created").exists())
        self.assertEqual([record["key"] for record in self.records("terraform/")], [f"terraform/{name}"])

    def test_a_build_keeps_its_cache_through_a_failover(self):
        """Objects 2 and 3 are not cached if the failover outlasts a request's timeout."""
        output = self.ccache("build 0 1", self.kill_primary(), """
            build 2 3
            until curl -fsS -T 0.c "$FILES/ready"; do sleep 0.1; done
            build 4 5; forget; build 0 1 4 5""")
        self.assertIn("direct_cache_hit\t4\n", output)
        self.assert_expiring("ccache/")


class Shared(Recipes):
    """A build cache, a state and a lock share three nodes with small disks."""

    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = nodes.Cluster(folder, {"s1": "abc", "s2": "bca", "s3": "cab"}, "abc", network="127.0.0.")
        self.cluster.options = ["--memory", "1GiB"]
        # Linux divides the CPU among sessions, and the build has one. Without theirs, the nodes starve on a busy machine.
        self.cluster.launcher = lambda _: ["setsid"]
        for node in "abc":
            (folder / node).mkdir()
            subprocess.run(["mount", "-n", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "none", folder / node], check=True)
            self.addCleanup(subprocess.run, ["umount", "-n", folder / node], check=True)
        self.addCleanup(self.cluster.close)
        self.cluster.start(*"abc")
        self.addCleanup(self.print_warnings)
        self.cluster.wait_healthy()
        super().setUp()

    def print_warnings(self):
        for node in "abc":
            sys.stderr.writelines(f"{node}: {line}" for line in self.cluster.log(node).splitlines(True) if " info " not in line)

    def test_a_cache_writes_five_disks_while_opentofu_applies_and_a_leader_keeps_its_lock(self):
        per_disk = DISK_MIB // OBJECT_MIB
        self.write({"large.c": f"char data[{OBJECT_MIB} << 20] = {{1}};\nint number = NUMBER;\n"})
        output = self.terraform("tofu", self.ccache_lines(), f"""
            distrikv() {{ {nodes.PROGRAMS / "distrikv"} "$@"; }}
            distrikv quota set ccache/ {QUOTA_MIB}MiB --evict
            mkfifo leading
            distrikv lock leader -- sh -c 'echo >leading; until test -e resign; do sleep 0.5; done' &
            leader=$!
            cat leading
            export CCACHE_REMOTE_ONLY=1 CCACHE_NOCOMPRESS=1
            compile() {{ xargs -P4 -I@ sh -c 'ccache cc -DNUMBER=@ -c large.c -o @.o && rm @.o'; }}
            for disk in 1 2 3 4 5; do
              seq {per_disk} | sed "s/^/$disk/" | compile &
              tf apply -auto-approve -var "command=echo $disk"
              wait $!
            done
            echo 5{per_disk} | compile
            touch resign
            wait $leader
            ccache --print-stats >statistics""")
        statistics = dict(line.split("\t") for line in self.text_of("statistics").splitlines())
        expected = {"cache_miss": 5 * per_disk, "remote_storage_hit": 1, "remote_storage_error": 0, "remote_storage_timeout": 0}
        self.assertEqual({name: int(statistics[name]) for name in expected}, expected, self.cluster.cli("status").stdout)
        self.assertNotRegex(output, "(?i)error")
        self.assertEqual(self.stored_command(), "echo 5")
        nodes.eventually(lambda: self.cached_mib() <= QUOTA_MIB, "the cache fits its quota")
        self.assertGreater(self.cached_mib(), QUOTA_MIB / 2)
        self.cluster.wait_healthy()

    def cached_mib(self):
        return sum(item["size"] for item in self.cluster.http("a", "GET", "/v1/kv?prefix=ccache/&sizes=true&limit=1000").json()["items"]) / 2**20


def load_tests(loader, *_):
    """Not Tools itself."""
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, (Open, Secure, Shared)))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    enter_own_network()
    nodes.PROGRAMS = Path(sys.argv[1]).resolve()
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=2)
