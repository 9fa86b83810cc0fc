"""The gate, --full and the measuring script, with ctest and a small table of planted tests."""

import os
import signal
import subprocess
import textwrap

from checkout import CheckoutTest
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually

MODULE = '''
import os, pathlib, signal, time, unittest
from nodes import eventually
from system_test import SystemTest

RUNS = pathlib.Path(os.environ["RUNS"])

class Planted(SystemTest):
    def setUp(self):
        with RUNS.open("a") as file:
            print(self.id(), file=file)
        self.run_number = RUNS.read_text().split().count(self.id())
'''
PASSES = "pass"
FAILS_ONCE = 'eventually(lambda: self.run_number - 1, "the node is ready", timeout_s=0)'
ALWAYS_FAILS = 'eventually(lambda: False, "the node is ready", timeout_s=0)'
LOSES_A_WRITE_ONCE = '''
cluster = self.cluster({"s1": ["a"]}, ["a"])
self.succeeds(cluster.cli("set", "city", "Delhi"))
if self.run_number == 1:
    cluster.kill("a")
    cluster.wipe("a")
    cluster.init("a")
    cluster.start("a")
    cluster.wait_ready("a")
answer = cluster.cli("get", "city")
self.assertIn("Delhi", answer.stdout)
'''
CRASHES_ONCE = '''
cluster = self.cluster({"s1": ["a"]}, ["a"])
if self.run_number == 1:
    cluster.processes["a"].send_signal(signal.SIGSEGV)
    cluster.processes["a"].wait()
    cluster.start("a")
''' + FAILS_ONCE


class PlantedTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.runs = self.checkout.parent / "runs"
        self.runs.touch()
        self.table = self.checkout / "tests/tiers/tiers.txt"
        self.table.write_text("budget core 100\nbudget slice 100\n")
        self.write("tests/tiers/slice.txt", "1\n")
        self.write("tests/scripted.cmake", "")
        self.plant("quick", "plain", PASSES)

    def write(self, name, text):
        (self.checkout / name).parent.mkdir(parents=True, exist_ok=True)
        (self.checkout / name).write_text(text)

    def add_test(self, name, tiers, stage, command):
        labels = "e2e;programs" if stage == "system" else stage
        paths = f"{ROOT}/tests/system:{self.checkout}/tests/system"
        (self.checkout / "build/release").mkdir(parents=True, exist_ok=True)
        with (self.checkout / "build/release/CTestTestfile.cmake").open("a") as file:
            file.write(f'add_test([[{name}]] {command})\nset_tests_properties([[{name}]] PROPERTIES LABELS "{labels}" TIMEOUT 120\n'
                       f'  ENVIRONMENT "RUNS={self.runs};PYTHONPATH={paths};DKV_PROGRAMS={PROGRAMS};PYTHONDONTWRITEBYTECODE=1")\n')
        with self.table.open("a") as file:
            file.writelines(f"{tier} {stage} 1 50 {name}\n" for tier in tiers.split())

    def plant(self, module, tier, *bodies, stage="system"):
        cases = (f"\n    def test_{number}(self):\n{textwrap.indent(body, 8 * ' ')}\n" for number, body in enumerate(bodies))
        self.write(f"tests/system/{module}.py", MODULE + "".join(cases))
        self.add_test(module, tier, stage, f"/usr/bin/python3 -m unittest -v {module}")

    def plant_client(self, name, tier):
        with (self.checkout / "tests/scripted.cmake").open("a") as file:
            file.write(f'add_test({name} sh -c "echo {name} >>{self.runs}")\nset_tests_properties({name} PROPERTIES LABELS clients)\n')
        with self.table.open("a") as file:
            file.write(f"{tier} clients 1 5 {name}\n" if tier else "")

    def ran(self):
        """The cases that have run since the last call of `expect`, as module.number."""
        return sorted(name.replace("Planted.test_", "") for name in self.runs.read_text().split())

    def expect(self, code, *command):
        self.runs.write_text("")
        done = self.run_script(*command)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class Tiers(PlantedTest):
    def test_a_fault_in_a_slice_fails_that_slice_and_the_full_run(self):
        self.plant("slow", "core", PASSES)
        self.plant("first", "1", PASSES)
        self.plant("second", "2", ALWAYS_FAILS)
        self.plant("rest", "full", PASSES)
        self.assertRegex(self.expect(0, ".ci/run"), r"core: \d+\.\d minutes\n  slice 1: \d+\.\d minutes\n(?s:.*)\n3 passed, 0 failed\n$")
        self.assertEqual(self.ran(), ["first.0", "quick.0", "slow.0"])
        self.write("tests/tiers/slice.txt", "2\r\n")
        self.assertRegex(self.expect(1, ".ci/run"), r"\n2 passed, 1 failed\n$")
        self.assertEqual(self.ran(), ["quick.0", "second.0", "second.0", "slow.0"])
        self.expect(1, "scripts/test", "--full", "--stage", "system")
        self.assertEqual(self.ran(), ["first.0", "quick.0", "rest.0", "second.0", "slow.0"])

    def test_each_option_has_its_tiers(self):
        for module, tier in ("slow", "core"), ("first", "1"), ("second", "2"), ("rest", "full"), ("new", ""):
            self.plant(module, tier, PASSES)
        for options, modules in (("", "new quick"), ("--long", "first second slow"), ("--ci", "first new quick second slow"),
                                 ("--tier 2 --tier full", "rest second"), ("--gate --match sec", "second"), ("--long --match quick", "quick")):
            with self.subTest(options):
                self.expect(0, "scripts/test", *options.split())
                self.assertEqual(self.ran(), [f"{module}.0" for module in modules.split()])

    def test_a_test_of_two_tiers_runs_once_with_the_most_seeds(self):
        self.add_test("Seeds.Pass/a b", "plain 2", "sim", 'sh -c [[echo "${DKV_SIM_SEEDS:-all}" >>"$RUNS"]]')
        for options, seeds in ("", "12"), ("--tier core", "12"), ("--tier core --tier 2", "100"), ("--long", "100"), ("--full", "all"):
            with self.subTest(options):
                self.expect(0, "scripts/test", "--stage", "sim", *options.split())
                self.assertEqual(self.ran(), [seeds])

    def test_mistakes_are_refused(self):
        self.plant("first", "1", PASSES)
        self.assertIn("The tiers are: plain core 1 full", self.expect(2, ".ci/run", "--tier", "9"))
        self.assertIn("--continue needs --full", self.expect(2, ".ci/run", "--continue"))
        self.plant_client("old", "1")
        self.assertIn("no test was selected", self.expect(1, ".ci/run", "--match", "nothing"))
        self.assertIn("cannot list the tests", self.expect(1, ".ci/run", "--match", "(quick"))
        self.write("tests/tiers/slice.txt", "2\n")
        self.assertIn("names no slice", self.expect(1, ".ci/run"))
        self.write("tests/tiers/slice.txt", "1\n")
        self.table.write_text(self.table.read_text() + "1 system first\n")
        self.assertIn("tiers.txt:6: expected", self.expect(1, ".ci/run"))

    def test_measuring_gives_a_new_test_its_row(self):
        self.plant("first", "1", PASSES)
        self.plant("new", "", PASSES)
        self.assertIn("new is in no tier", self.expect(1, "tests/tiers/check.py"))
        self.expect(0, "tests/tiers/measure.py", "--new")
        self.assertEqual(self.ran(), ["new.0"])
        self.assertRegex(self.table.read_text(), r"(?m)^\w+ +system +1 +\d+\.\d  new$")
        self.assertEqual(self.table.read_text().count(" 50.0 "), 2)
        self.expect(0, "tests/tiers/measure.py", "--match", "first")
        self.assertEqual((self.ran(), self.table.read_text().count(" 50.0 ")), (["first.0"], 1))
        self.expect(0, "tests/tiers/measure.py")
        self.assertEqual((self.ran(), self.table.read_text().count(" 50.0 ")), (["first.0", "new.0", "quick.0"], 0))

    def test_a_new_test_runs_in_the_first_tier_of_its_stage(self):
        self.plant_client("old", "1")
        self.plant_client("new", "")
        self.expect(0, "scripts/test", "--clients")
        self.assertEqual(self.ran(), ["new", "old"])
        self.expect(0, "tests/tiers/measure.py", "--new")
        self.assertRegex(self.table.read_text(), r"(?m)^1 +clients .* new$")

    def test_a_second_run_waits_for_the_first(self):
        self.plant("held", "1", 'eventually(lambda: "go" in RUNS.read_text(), "it may go on")\nself.fail()')
        log = self.checkout.parent / "second.log"
        options = {"cwd": self.checkout, "env": self.environment, "stderr": subprocess.DEVNULL, "text": True}
        with subprocess.Popen(["scripts/test", "--tier", "1"], stdout=subprocess.PIPE, **options) as first, log.open("w") as output:
            eventually(lambda: "held.0" in self.ran(), "the first run has begun")
            with subprocess.Popen(["scripts/test"], stdout=output, **options) as second:
                eventually(lambda: "Waiting for another" in log.read_text(), "the second run waits")
                self.runs.write_text("go\n")
                self.assertEqual((first.communicate()[0].splitlines()[-1], second.wait()), ("0 passed, 1 failed", 0))


class Reruns(PlantedTest):
    def test_a_rare_failure_is_reported_and_passes_the_gate(self):
        self.plant("rare", "1", FAILS_ONCE, PASSES)
        summary = self.expect(0, ".ci/run").partition("Summary")[2]
        self.assertEqual(self.ran(), ["quick.0", *4 * ["rare.0"], "rare.1"])
        self.assertRegex(summary, r"1 rare failure.*\n  rare: rare.Planted.test_0 \(first log: (?s:.*)the node is ready(?s:.*)\n3 passed, 0 failed\n$")
        self.expect(0, "scripts/test")
        [log] = self.checkout.glob("build/test-logs/rare/*")
        self.assertIn("timed out waiting until the node is ready", log.read_text())

    def test_only_the_gate_runs_a_test_again(self):
        self.plant("rare", "1", FAILS_ONCE)
        for options in "--tier 1", "--ci", "--full --stage system":
            self.expect(1, "scripts/test", *options.split())
            self.assertEqual(self.ran().count("rare.0"), 1, options)

    def test_every_rerun_must_pass(self):
        for module, body in ("fails", FAILS_ONCE.replace("- 1", "% 3 - 1")), ("skips", f"{FAILS_ONCE}\nself.skipTest('no root')"):
            self.plant(module, "1", body)
            self.assertIn("It failed again", self.expect(1, ".ci/run", "--match", module))

    def test_the_third_rare_failure_fails_the_gate(self):
        self.plant("early", "core", FAILS_ONCE)
        self.plant("late", "1", FAILS_ONCE)
        self.plant("twice", "2", FAILS_ONCE, FAILS_ONCE)
        self.assertIn("2 rare failures:", self.expect(0, ".ci/run"))
        self.write("tests/tiers/slice.txt", "2\n")
        self.assertIn("3 rare failures fail the gate", self.expect(1, ".ci/run"))

    def test_final_failures_are_not_run_again(self):
        self.plant("loss", "1", LOSES_A_WRITE_ONCE)
        self.plant("crash", "1", CRASHES_ONCE)
        self.plant("race", "1", f'print("WARNING: ThreadSanitizer: data race")\n{FAILS_ONCE}')
        self.plant("nodeless", "1", FAILS_ONCE, stage="unit")
        self.add_test("chaos", "1", "e2e", 'sh -c [[echo chaos >>"$RUNS"; echo "0 of 1 seeds are clean"; exit 1]]')
        output = self.expect(1, ".ci/run")
        self.assertEqual(self.ran(), ["chaos", "crash.0", "loss.0", "nodeless.0", "quick.0", "race.0"])
        for line in "loss (possibly a lost write)", "crash (a crash)", "race (a sanitizer's report)", "chaos (a checker's verdict":
            self.assertIn(f"Not run again: {line}", output)


class Continuing(PlantedTest):
    FULL = "scripts/test", "--full", "--stage", "system"
    HANGS_ONCE = "if self.run_number == 1: time.sleep(100)"

    def interrupt(self, log_text=""):
        """Commits the checkout, starts a full run, and kills it when the test `hangs` has begun."""
        self.write(".gitignore", "/build\n/presets\n")
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm a", shell=True, cwd=self.checkout, check=True)
        log = self.checkout / "build/test-logs/system-slice-2.log"
        with subprocess.Popen(self.FULL, cwd=self.checkout, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              start_new_session=True) as run:
            try:
                eventually(lambda: "hangs.0" in self.ran() and log_text in log.read_text(), "the run has reached slice 2")
            finally:
                os.killpg(run.pid, signal.SIGKILL)
                run.wait(PATIENCE_S)

    def test_it_skips_the_finished_steps(self):
        self.plant("first", "1", PASSES, PASSES)
        self.plant("hangs", "2", self.HANGS_ONCE)
        self.plant("rest", "full", PASSES)
        self.interrupt()
        done = self.run_script(*self.FULL, "--continue")
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (0, "5 passed, 0 failed"), done.stdout)
        self.assertEqual(self.ran(), ["first.0", "first.1", "hangs.0", "hangs.0", "quick.0", "rest.0"])

    def test_it_forgets_no_failure(self):
        self.plant("first", "1", FAILS_ONCE)
        self.plant("second", "2", FAILS_ONCE)
        self.plant("hangs", "2", self.HANGS_ONCE)
        self.interrupt("FAILED (failures=1)")
        for _ in range(2):
            done = self.run_script(*self.FULL, "--continue")
            self.assertRegex(done.stdout, r"FAIL: test_0 \(first(?s:.*)FAIL: test_0 \(second(?s:.*) passed, 2 failed\n$")
            self.assertEqual(done.returncode, 1)

    def test_it_needs_the_same_sources_and_options(self):
        self.plant("hangs", "2", self.HANGS_ONCE)
        self.assertIn("no run to continue", self.expect(1, *self.FULL, "--continue"))
        self.interrupt()
        self.assertIn("other options: --full --stage system", self.expect(1, "scripts/test", "--full", "--continue"))
        for file in "new.cpp", "tests/tiers/slice.txt":
            self.write(file, "2\n")
            self.assertIn("the sources have changed", self.expect(1, *self.FULL, "--continue"))
            (self.checkout / "new.cpp").unlink(missing_ok=True)
