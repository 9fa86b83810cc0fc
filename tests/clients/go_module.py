#!/usr/bin/python3
"""The Go client, in a network of its own: go_module.py PROGRAMS [OPTION of unittest]...

It uses the Go in PATH, and conda-forge's in build/tools."""

import collections
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "conformance"), str(TESTS / "system"), str(TESTS.parent / "gateway/python")]

import distrikv  # noqa: E402
import go_door  # noqa: E402
import nodes  # noqa: E402
import run as conformance  # noqa: E402
from keys import SPREAD, expect  # noqa: E402
from manual import Page  # noqa: E402
from nodes import PATIENCE_S, ROOT, Cluster, eventually  # noqa: E402
from own_network import enter_own_network  # noqa: E402
from slow_link import SlowLink  # noqa: E402
from system_test import SystemTest  # noqa: E402

MODULE, MANUAL = ROOT / "gateway/go", Page(ROOT / "gateway/docs/go.md")
ONE_NODE = {"shards": {"s1": ["a"]}, "keepers": ["a"]}
GIT_CONFIG = """[user]
name = test
email = test@example.org
[protocol]
allow = never
[protocol "file"]
allow = always
[url "file://{server}/"]
insteadOf = https://git.example.com/you/
"""
SECURE_PROGRAM = """package main
import ("context"; "fmt"; "distrikv")
func main() {
    client, err := connect()
    if err != nil { panic(err) }
    fmt.Println(client.Increment(context.Background(), "n", 7))
}
"""
# It makes calls until one has been retried, and prints its log and its metrics.
OBSERVED_PROGRAM = """package main
import ("context"; "fmt"; "log"; "net/http/httptest"; "strings"; "distrikv"; "github.com/prometheus/client_golang/prometheus"
    "github.com/prometheus/client_golang/prometheus/promauto"; "github.com/prometheus/client_golang/prometheus/promhttp")
func main() {
    var logged strings.Builder
    log.SetOutput(&logged)
    for i := 0; i < 100 && logged.Len() == 0; i++ {
        client, err := connect()
        if err != nil { panic(err) }
        client.Increment(context.Background(), "n", 1)
        client.Close()
    }
    metrics := httptest.NewRecorder()
    promhttp.Handler().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
    fmt.Print(logged.String(), metrics.Body)
}
"""
DEBIAN_PACKAGES = pathlib.Path("/usr/share/gocode")


class SystemGo(SystemTest):
    settings: dict[str, str] = {}
    test_flags = "-race"

    def shell(self, script: str, folder: pathlib.Path, **variables: str) -> str:
        environment = {**os.environ, **go_door.GO_SETTINGS, "DKV_PROGRAMS": str(nodes.PROGRAMS), **self.settings, **variables}
        return self.succeeds(subprocess.run(["sh", "-ec", script], cwd=folder, env=environment, capture_output=True, text=True,
                                            timeout=10 * PATIENCE_S, check=False))

    def folder(self) -> pathlib.Path:
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_program(self, program: str, script: str, cluster: Cluster, **variables: str) -> list[str]:
        """Outside the checkout, with the manual's commands."""
        project = self.folder()
        (project / "main.go").write_text(program.replace("127.0.0.", cluster.network), encoding="utf-8")
        return self.shell(script.replace("/path/to/distri-kv", '"$CHECKOUT"'), project, CHECKOUT=str(ROOT), **variables).splitlines()

    def test_gofmt_and_vet_find_nothing(self) -> None:
        for folder in MODULE, go_door.SOURCES:
            self.assertEqual(self.shell("gofmt -l .; go vet .", folder), "")

    def test_the_modules_tests_and_examples(self) -> None:
        self.shell(f"go test -count=1 -parallel=32 {self.test_flags}", MODULE)

    def test_the_manuals_examples_run_from_a_git_url(self) -> None:
        """The later examples continue the first one. A comment after Println() is its output."""
        first, *later, _, _ = MANUAL.blocks("go")
        program, server = first.removesuffix("}\n") + "".join(later) + "}\n", self.folder()
        shutil.copytree(MODULE, server / "distri-kv.git/gateway/go")
        (server / "config").write_text(GIT_CONFIG.format(server=server), encoding="utf-8")
        git = {"GIT_CONFIG_GLOBAL": str(server / "config")}
        self.shell("git init --initial-branch=main; git add .; git commit -m module", server / "distri-kv.git", **git)
        printed = self.run_program(program, MANUAL.blocks("sh")[1], self.cluster(), GOMODCACHE=str(server / "cache"),
                                   GOFLAGS="-modcacherw", GOPROXY="direct", **git)
        self.assertEqual(printed, re.findall(r"fmt\.Println.* // (.*)", program))

    def test_the_manuals_secure_example_runs_from_a_checkout(self) -> None:
        cluster = self.cluster(**ONE_NODE, secure=True)
        script = 'cp "$FILE" shop.json\n' + MANUAL.blocks("sh")[0]
        printed = self.run_program(SECURE_PROGRAM + MANUAL.blocks("go")[-1], script, cluster, FILE=str(cluster.credentials))
        self.assertEqual(printed, ["7 <nil>"])

    def test_the_manuals_hook_fills_a_histogram_and_names_a_dead_node(self) -> None:
        """Debian's packages are not modules, so this builds with GOPATH."""
        cluster, packages = self.cluster(**ONE_NODE), self.folder()
        shutil.copytree(MODULE, packages / "src/distrikv")
        live, dead = (f"http://{cluster.hosts['a']}:{port}" for port in (8080, 8081))
        printed = self.run_program(OBSERVED_PROGRAM + MANUAL.blocks("go")[-2], "go run main.go", cluster, GO111MODULE="off",
                                   GOPATH=f"{packages}:{DEBIAN_PACKAGES}", DISTRIKV_URL=f"{dead},{live}")
        self.assertRegex(printed[0], f'increment "n" took .*: {dead}: .*connection refused$')
        count = cluster.http("a", "GET", "/v1/kv/n").body.decode()
        self.assertIn(f'distrikv_client_call_seconds_count{{failed="false",operation="increment"}} {count}', printed)

    def test_the_manuals_install_with_a_dot_passes_verification(self) -> None:
        program = MANUAL.blocks("go")[0].replace('"distrikv"', '"example.com/distrikv"')
        printed = self.run_program(program, MANUAL.blocks("sh")[2], self.cluster(**ONE_NODE))
        self.assertEqual(printed, ["all modules verified", "Delhi <nil>", "true"])


@unittest.skipUnless((ROOT / "build/tools/bin/go").exists(), "Go is not in build/tools")
class CurrentGo(SystemGo):
    settings = {"PATH": f"{ROOT}/build/tools/bin:{os.environ['PATH']}", "CGO_ENABLED": "0"}
    test_flags = ""  # the race detector would compile the standard library again


class RealNodes(SystemTest):
    """Under the race detector."""

    def door(self, cluster: Cluster, timeout: float, names: Callable[[], str] = lambda: "abc", stream: bool = True) -> go_door.Go:
        door = go_door.Go(lambda: [f"{cluster.hosts[name]}:8080" for name in names()], timeout, race=True, stream=stream)
        self.addCleanup(lambda: self.assertEqual(door.process.returncode, 0))
        return self.enterContext(contextlib.closing(door))

    def test_the_conformance_cases(self) -> None:
        cluster = self.cluster()
        other = self.enterContext(distrikv.Client(cluster.rpc("a"), PATIENCE_S))
        for stream in True, False:
            door = self.door(cluster, PATIENCE_S, stream=stream)
            outcomes = {case: conformance.run(case, door, other) for case in conformance.CASES}
            self.assertEqual([case.__name__ for case, outcome in outcomes.items() if outcome == "FAILED"], [], door.name)
            self.assertIsNone(door.transport_problem())

    def test_counters_a_watch_and_a_lock_survive_a_frozen_node(self) -> None:
        cluster, known = self.cluster(), "a"  # the watch and the lock begin there
        cluster.wait_healthy()
        door = self.door(cluster, 20, lambda: known)
        self.assertEqual(eventually(lambda: door.next_event("n/"), "the watch is open"), {"event": "open"})
        lock, known = door.lock(b"lock", b"", 600), "abc"
        writes = [(b"n/" + name, b"%d" % count) for count in (1, 2, 3) for name in SPREAD]
        for number, (key, value) in enumerate(writes):
            if number == len(SPREAD):
                cluster.freeze("a")
            expect(door.one({"op": "increment", "key": key, "by": 1}), "ok", value)
        events = [eventually(lambda: door.next_event("n/"), "the watch reports a write") for _ in writes]
        self.assertCountEqual([(event["key"].encode(), event["value"].encode()) for event in events], writes)
        self.assertTrue(lock.held())
        expect(door.one({"op": "delete", "key": b"lock"}), "ok")
        eventually(door.notice_of_loss(lock), "the holder notices its loss")

    def test_a_client_stays_in_its_cluster_when_another_takes_over_an_address(self) -> None:
        cluster = self.cluster({"s1": ["b", "a"]}, ["b"])
        door = self.door(cluster, PATIENCE_S, lambda: "ab")
        expect(door.one({"op": "put", "key": b"n", "value": b"0"}), "ok")
        cluster.stop("a")
        other = self.cluster(**ONE_NODE, network=cluster.network)
        for count in range(1, 5):
            expect(door.one({"op": "increment", "key": b"n", "by": 1}), "ok", b"%d" % count)
        self.assertEqual(other.http("a", "GET", "/v1/kv/n").status, 404)

    def test_a_client_refuses_a_cluster_from_the_same_file_until_its_own_returns(self) -> None:
        cluster, increment = self.cluster(**ONE_NODE), {"op": "increment", "key": b"n", "by": 1}
        door = self.door(cluster, 8, lambda: "a")
        expect(door.one(increment), "ok", b"1")
        cluster.stop("a")
        other = self.cluster(**ONE_NODE, network=cluster.network)
        expect(door.one(increment), "unavailable")
        other.kill("a")
        cluster.start("a")
        cluster.wait_ready("a")
        expect(door.one(increment), "ok", b"2")

    def test_a_transfer_that_outlasts_the_timeout_crosses_the_link_once(self) -> None:
        cluster, link = self.cluster(**ONE_NODE, start=False), self.enterContext(SlowLink(mbit_per_s=2))
        link.start_nodes(cluster)
        door, value = self.door(cluster, 8, lambda: "a"), b"v" * (2 << 20)
        expect(door.one({"op": "put", "key": b"large", "value": value}), "ok")
        self.assertTrue(door.one({"op": "get", "key": b"large"}).value == value)
        self.assertLess(max(link.to_nodes.bytes, link.from_nodes.bytes), 1.1 * len(value))


class Service(SystemTest):
    def test_a_leader_with_a_thousand_goroutines_keeps_its_lock_through_a_frozen_node(self) -> None:
        """The only copy of s2 freezes, so half of the callers give up again and again. The lock is in s1."""
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], secure=True)
        program = cluster.folder / "service"
        subprocess.run(["go", "build", "-o", program, TESTS / "clients/go_service.go"], cwd=MODULE, env=os.environ | go_door.GO_SETTINGS,
                       check=True)
        ca, token = ((cluster.credentials_folder / name).read_text() for name in ("ca.pem", "admin.token"))
        service = self.enterContext(subprocess.Popen([program, *(f"https://{host}:8080" for host in cluster.hosts.values())], bufsize=0,
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={"CA": ca, "TOKEN": token}))
        self.addCleanup(service.kill)

        def count(name: str) -> int:
            assert service.stdin and service.stdout
            service.stdin.write(b"\n")
            line = service.stdout.readline()
            self.assertTrue(line, "the service has ended")
            return int(json.loads(line)[name])

        def wait_for_answers(more: int) -> None:
            goal = count("answered") + more
            eventually(lambda: count("answered") >= goal, f"{more} more calls are answered", timeout_s=3 * PATIENCE_S)

        wait_for_answers(250)
        cluster.freeze("b")
        wait_for_answers(2250)  # at their pace, that outlasts the trust in one renewal
        cluster.thaw("b")
        wait_for_answers(500)
        self.assertLess(count("dials"), count("failed"), "each caller that gave up has cost a connection")
        service.communicate(timeout=PATIENCE_S)
        self.assertEqual(service.returncode, 0)


class ConcurrentCalls(SystemTest):
    """go_counters.go, under the race detector. It checks each sum itself."""

    program = go_door.BUILD / "counters-race"
    keys = [f"n/{number}" for number in range(40)]

    @classmethod
    def setUpClass(cls) -> None:
        subprocess.run(["go", "build", "-race", "-o", cls.program, TESTS / "clients/go_counters.go"], cwd=MODULE,
                       env=os.environ | go_door.GO_SETTINGS, check=True)

    def start(self, cluster: Cluster, names: str, keys: list[str], **credentials: str) -> None:
        urls = [f"{'https' if credentials else 'http'}://{cluster.hosts[name]}:8080" for name in names]
        self.counters = self.enterContext(subprocess.Popen([self.program, *urls], bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                           env={"KEYS": " ".join(keys), "GORACE": "halt_on_error=1", **credentials}))
        self.addCleanup(self.counters.kill)

    def counts(self) -> collections.Counter[str]:
        assert self.counters.stdin and self.counters.stdout
        self.assertIsNone(self.counters.poll(), "the program has ended")
        self.counters.stdin.write(b"\n")
        return collections.Counter(json.loads(self.counters.stdout.readline()))

    def wait_for_more(self, keys: list[str], form: str = "0 {}") -> None:
        before = self.counts()
        eventually(lambda: (more := self.counts() - before) and all(more[form.format(key)] >= 10 for key in keys), "each caller goes on")

    def test_increments_count_once_through_a_migration_and_two_failovers(self) -> None:
        cluster = self.cluster({"s1": ["a", "b", "c"]})
        self.start(cluster, "abc", self.keys)
        self.wait_for_more(self.keys)
        self.succeeds(cluster.cli("shard", "add", "s2", "b", "c", "a"))
        self.wait_for_more(self.keys)
        cluster.wait_for_successors(*cluster.running())
        cluster.freeze(frozen := cluster.primary("s1"))
        self.wait_for_more(self.keys)
        cluster.thaw(frozen)
        cluster.wait_healthy()
        cluster.kill_primary("s1")
        self.wait_for_more(self.keys)

    def test_a_frozen_or_dead_shard_delays_no_other(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        sound = [key for key in self.keys if cluster.http("a", "GET", f"/v1/kv/{key}").headers["X-Shard"] == "s1"]
        self.start(cluster, "a", self.keys)
        self.wait_for_more(self.keys)
        for fault, repair in (cluster.freeze, cluster.thaw), (cluster.kill, cluster.start):
            fault("b")
            self.wait_for_more(sound)
            repair("b")
            self.wait_for_more(self.keys)

    def test_a_forbidden_key_fails_only_its_own_users_call(self) -> None:
        cluster, tokens = self.cluster(**ONE_NODE, secure=True), []
        for user in "ada", "bob":
            file = cluster.folder / f"{user}.json"
            self.succeeds(cluster.cli("user", "add", user, "--write", f"{user}/", "--out", str(file)))
            tokens.append(json.loads(file.read_text())["token"])
        ada, bob = [f"ada/{key}" for key in self.keys], ["bob/n"]
        self.start(cluster, "a", ada + bob, CA=(cluster.credentials_folder / "ca.pem").read_text(), TOKENS=" ".join(tokens))
        expected = {"0 {}": ada, "0 {} forbidden": bob, "1 {}": bob, "1 {} forbidden": ada}
        for form, keys in expected.items():
            self.wait_for_more(keys, form)
        self.assertCountEqual(self.counts(), [form.format(key) for form, keys in expected.items() for key in keys])


class Workers(SystemTest):
    """go_worker.go, under the race detector. The module's own tests have the cases for one node."""

    program = go_door.BUILD / "worker-race"

    @classmethod
    def setUpClass(cls) -> None:
        subprocess.run(["go", "build", "-race", "-o", cls.program, TESTS / "clients/go_worker.go"], cwd=MODULE,
                       env=os.environ | go_door.GO_SETTINGS, check=True)

    def start(self, cluster: Cluster, queue: str, jobs: int, **credentials: str) -> subprocess.Popen[str]:
        urls = [f"{'https' if credentials else 'http'}://{host}:8080" for host in cluster.hosts.values()]
        worker = self.enterContext(subprocess.Popen([self.program, queue, str(jobs), *urls], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                    stderr=subprocess.PIPE, text=True, env=credentials))
        self.addCleanup(worker.kill)
        return worker

    def check_each_effect_happens_once(self, cluster: Cluster, worker: subprocess.Popen[str], jobs: int, node: str = "a") -> None:
        _, log = worker.communicate(timeout=3 * PATIENCE_S)
        self.assertEqual(worker.returncode, 0, log)
        items = cluster.http(node, "GET", "/v1/kv?prefix=done/&limit=1000").json()["items"]
        self.assertEqual({item["key"]: item["value"] for item in items}, {f"done/{number}": "1" for number in range(jobs)})

    def check_failure(self, worker: subprocess.Popen[str], message: str) -> None:
        _, log = worker.communicate(timeout=PATIENCE_S)
        self.assertEqual(worker.returncode, 1, log)
        self.assertIn(message, log)

    def check_fault(self, fault: Callable[[Cluster, str], None]) -> None:
        """It hits the primary of the queue's shard."""
        cluster = self.cluster({"s1": ["a", "b", "c"], "s2": ["b", "c", "a"]})
        cluster.wait_for_successors(*cluster.running())
        victim = cluster.primary(cluster.http("a", "PUT", "/v1/kv/%7Bmail%7D", b"").headers["X-Shard"])
        worker = self.start(cluster, "mail", 200)
        assert worker.stdout
        self.assertEqual(worker.stdout.readline(), "halfway\n")
        fault(cluster, victim)
        self.check_each_effect_happens_once(cluster, worker, 200, min(cluster.hosts.keys() - {victim}))

    def test_each_effect_happens_once_through_a_killed_primary(self) -> None:
        self.check_fault(Cluster.kill)

    def test_each_effect_happens_once_through_a_frozen_primary(self) -> None:
        self.check_fault(Cluster.freeze)

    def test_a_worker_needs_only_a_write_grant_on_its_queue(self) -> None:
        cluster, tokens = self.cluster(**ONE_NODE, secure=True), {}
        for user, grant in ("reader", "--read"), ("worker", "--write"):
            file = cluster.folder / f"{user}.json"
            self.succeeds(cluster.cli("user", "add", user, grant, "shop/{mail}.queue/", "--write", "done/", "--out", str(file)))
            tokens[user] = json.loads(file.read_text())["token"]
        ca = (cluster.credentials_folder / "ca.pem").read_text()
        self.check_each_effect_happens_once(cluster, self.start(cluster, "shop/mail", 4, CA=ca, TOKEN=tokens["worker"]), 4)
        self.assertEqual(cluster.http("a", "POST", "/v1/queues/shop/mail", b"4").status, 201)
        self.check_failure(self.start(cluster, "shop/mail", 0, CA=ca, TOKEN=tokens["reader"]), "no write grant")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    enter_own_network()
    nodes.PROGRAMS = pathlib.Path(sys.argv.pop(1)).resolve()
    unittest.main(verbosity=2)
