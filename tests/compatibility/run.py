#!/usr/bin/python3
"""The newest release's own tests of public behaviour, against today's programs and client libraries: run.py [OPTION of unittest]...

DKV_PROGRAMS names the folder of the programs.
Each test here runs files of the release, after the edits of differences.toml."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
from collections.abc import Callable

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "system"))

from nodes import PROGRAMS, ROOT, Cluster  # noqa: E402
from system_test import SystemTest  # noqa: E402

LIBRARIES = ("gateway/python", "gateway/typescript", "gateway/go")
RELEASE = "0c52350"
OF_SHARED_BATCHES = ("batcher_test.go", "yield_test.go")  # the Go client no longer has them
# The release's tests import private modules of the Python client, which had no subpackages.
FLAT_MODULE_NAMES = """
import sys
for _name, _module in list(sys.modules.items()):
    if _name.startswith("distrikv.") and _name.count(".") == 2:
        globals()[_name.split(".")[2]] = sys.modules["distrikv." + _name.split(".")[2]] = _module
"""
DIFFERENCES = tomllib.loads((HERE / "differences.toml").read_text(encoding="utf-8"))
checkout = pathlib.Path()  # of the release, with today's libraries
unchanged = pathlib.Path()  # with its own libraries


def unpack_release() -> pathlib.Path:
    folder = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory())) / "checkout"
    (folder / "build").mkdir(parents=True)
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", RELEASE])
    subprocess.run(["tar", "--extract", "--directory", folder], input=archive, check=True)
    return folder


def setUpModule() -> None:
    global checkout, unchanged
    checkout, unchanged = unpack_release(), unpack_release()
    subprocess.run([ROOT / "gateway/typescript/install-libraries"], check=True)
    os.environ["PATH"] = f"{ROOT}/gateway/typescript/node_modules/.bin:{os.environ['PATH']}"  # where the release looks for tsc
    for library in LIBRARIES:
        shutil.rmtree(checkout / library)
        shutil.copytree(ROOT / library, checkout / library, symlinks=True, ignore=shutil.ignore_patterns("*_test.go"))
    with (checkout / "gateway/python/distrikv/__init__.py").open("a", encoding="utf-8") as package:
        package.write(FLAT_MODULE_NAMES)
    for test in unchanged.glob("gateway/go/*_test.go"):
        if test.name not in OF_SHARED_BATCHES:
            shutil.copy(test, checkout / "gateway/go")
    for folder in "build/tools", "build/released", "../shared":
        (checkout / folder).symlink_to(ROOT / folder)
    for edit in DIFFERENCES.get("intended", []) + DIFFERENCES.get("internal", []):
        file = checkout / edit["file"]
        text = file.read_text(encoding="utf-8")
        assert edit["old"] in text, f"differences.toml: {edit['file']} of release {RELEASE} does not contain {edit['old']!r}"
        file.write_text(text.replace(edit["old"], edit["new"]), encoding="utf-8")


class ReleaseTest(SystemTest):
    def passes(self, folder: str, *arguments: str | pathlib.Path, root: pathlib.Path | None = None, **variables: str) -> None:
        """Runs Python in a folder of the release's tests."""
        root = root or checkout
        environment = {**os.environ, "DKV_PROGRAMS": str(PROGRAMS), "PYTHONPATH": f"{root}/gateway/python:{root}/tests/system",
                       "DISTRIKV_NODES": "", "XDG_STATE_HOME": str(root.parent / "state"), **variables}
        done = subprocess.run([sys.executable, *arguments], cwd=root / "tests" / folder, env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, encoding="utf-8", errors="replace", check=False)
        lines = done.stdout.splitlines()
        if done.returncode != 0:
            self.fail("\n  ".join(["", *lines]))  # indented, or scripts/test would count the inner summary
        print(*(line for line in lines[-3:] if line.startswith(("Ran", "OK"))), end=" ", file=sys.stderr)


def with_modules(folder: str, names: str) -> Callable[[type[ReleaseTest]], type[ReleaseTest]]:
    """Adds a test for each file test_NAME.py."""
    def add(tests: type[ReleaseTest]) -> type[ReleaseTest]:
        for name in names.split():
            setattr(tests, f"test_{name}", lambda self, name=name: self.passes(folder, "-m", "unittest", "--buffer", f"test_{name}"))
        return tests
    return add


@with_modules("system", """abandoned_writes content_types direct_batches eviction files gzip lease_api local_copy openapi queue_above_quota
                           queue_api queue_lists queue_steps quotas reordered_retries requests transactions wait watches""")
class Api(ReleaseTest):
    def test_the_changelog_has_each_intended_difference(self) -> None:
        newer = " ".join((ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1].split())
        self.assertEqual([edit["changelog"] for edit in DIFFERENCES.get("intended", []) if edit["changelog"] not in newer], [])


@with_modules("gateway/cli", "cli import keys users")
@with_modules("system", """admin command_conventions dev export leased_keys lock_command new_shards node_options queue_command
                           quota_admin restore restore_deleted restore_safety status_wait undo undo_command""")
class Commands(ReleaseTest):
    pass


@with_modules("system", "client_locks django from_redis python_calls python_queue python_signals secure_clients transact")
@with_modules("clients", "runners")
class Libraries(ReleaseTest):
    def healthy_cluster(self) -> Cluster:
        cluster: Cluster = self.cluster({"s1": "ab", "s2": "bc", "s3": "ca", "s4": "ac"})
        cluster.wait_healthy()
        return cluster

    def test_conformance(self) -> None:
        cluster = self.healthy_cluster()
        self.passes("conformance", "run.py", "--http", f"{cluster.hosts['b']}:8080", "--rpc", cluster.rpc("a"), "--programs", PROGRAMS)

    def test_python(self) -> None:
        cluster = self.healthy_cluster()
        self.passes("gateway/python", "-m", "unittest", "discover", DISTRIKV_NODES=",".join(map(cluster.rpc, cluster.hosts)))

    def test_typescript(self) -> None:
        self.passes("clients/typescript", "run.py")

    def test_go(self) -> None:
        self.passes("clients", "go_module.py", PROGRAMS, "SystemGo", "RealNodes")

    def test_the_released_go_client_with_todays_nodes(self) -> None:
        self.passes("clients", "go_module.py", PROGRAMS, "RealNodes", root=unchanged)

    def test_frameworks(self) -> None:
        self.passes("clients", "frameworks.py")


class ThirdParty(ReleaseTest):
    def test_http_clients(self) -> None:
        self.passes("clients", "run.py", PROGRAMS, "Forwarding", "Redirecting", "Secure")

    def test_tools(self) -> None:
        self.passes("clients", "tools.py", PROGRAMS, "Open")


if __name__ == "__main__":
    unittest.main(verbosity=2)
