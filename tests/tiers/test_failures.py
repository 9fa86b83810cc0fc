"""Which failures the gate may run again. The Python failures are unittest's real output."""

import pathlib
import subprocess
import sys
import tempfile
import textwrap
import unittest

from failures import Failure, googletest_failures, unittest_failures, why_final

LOSS, CHECKER, CRASH = "possibly a lost write", "a checker's verdict", "a crash"
MODULE = '''
import types, unittest
class Unavailable(Exception): pass
def eventually(condition):
    if not condition():
        raise AssertionError("timed out")
def refuse(*_): raise Unavailable("no primary")
def primary(): return "b"
def sell(): return "1"
def status(): return "a problem"
def http(*_): return types.SimpleNamespace(status=503, body="")
client, down = {"city": "Pune"}, types.SimpleNamespace(get=refuse)
class Case(unittest.TestCase):
    def expect_intact(self, found):
        self.assertTrue(found)
    def sizes(self, node):
        return http(node, "GET", "/v1/kv?prefix=cache/").body
    def has_all(self, node):
        return bool(self.sizes(node))
    def test_loses_nothing(self):
'''


class Failures(unittest.TestCase):
    def write(self, name, text):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tests" / name
        path.parent.mkdir()
        path.write_text(text)
        return path

    def python(self, body):
        path = self.write("sample.py", MODULE + textwrap.indent(body, 8 * " "))
        output = subprocess.run([sys.executable, "-B", "-m", "unittest", "-v", "sample"], cwd=path.parent, capture_output=True, text=True, check=False).stderr
        failures = unittest_failures(output)
        self.assertEqual({failure.case for failure in failures}, {"sample.Case.test_loses_nothing"}, output)
        return why_final(output, failures)

    def cpp(self, body, message="  Actual: false", log="", end=" 1 FAILED TEST", before=""):
        """The last line of `body` that asserts has failed."""
        lines = [*before.splitlines(), "TEST(Suite, LosesNothing) {", *textwrap.indent(body, "  ").splitlines(), "}"]
        line = max(number for number, text in enumerate(lines, 1) if "EXPECT" in text)
        output = f"[ RUN      ] Suite.A\n{self.write('a_test.cpp', chr(10).join(lines))}:{line}: Failure\n{message}\n--- end of the log of a\n{log}\n[  FAILED  ] Suite.A\n{end}\n"
        return why_final(output, googletest_failures(output))

    def test_a_failure_that_involves_no_data_may_run_again(self):
        for body in ('client.get("city")\neventually(lambda: http("GET", "/readyz").status == 200)', 'self.assertEqual(primary(), "a")',
                     'self.assertIn("All is well", status())', 'with self.subTest(node="a"):\n    self.fail("not ready")',
                     'try:\n    refuse()\nfinally:\n    self.fail("not ready")'):
            self.assertIsNone(self.python(body), body)

    def test_a_store_that_did_not_answer_has_lost_nothing(self):
        for body in 'self.assertEqual(down.get("city"), "Delhi")', 'self.assertEqual(http("PUT", "/v1/kv/city").status, 201)':
            self.assertIsNone(self.python(body), body)

    def test_any_assertion_on_data_is_final(self):
        for body in ('self.assertEqual(client.get("city"), "Delhi")', 'eventually(lambda: client.get("town"))', 'self.assertEqual(sell(), "2")',
                     'first = client.get("town")\nsecond = first\nself.assertTrue(second)', 'self.assertTrue(\n    http("GET", "/v1/kv/city").body)',
                     'self.expect_intact(False)', 'client["town"]', 'self.assertIn(404, [200])', 'eventually(lambda: sell() == "2")',
                     'self.fail("go test:\\n--- FAIL: TestPut")', 'try:\n    self.assertTrue(client.get("town"))\nfinally:\n    refuse()',
                     'try:\n    refuse()\nfinally:\n    self.assertTrue(client.get("town"))',
                     'with self.subTest():\n    self.fail("not ready")\nself.assertIsNone(sell())'):
            self.assertEqual(self.python(body), LOSS, body)

    def test_a_search_in_a_result_is_a_comparison(self):
        for body in ('self.assertIn("2", sell())', 'self.assertNotIn("1", sell())', 'self.assertRegex(sell(), "2")',
                     'self.assertTrue("2" in sell())', 'eventually(lambda: sell() >= "2")', 'assert sell() != "1"'):
            self.assertEqual(self.python(body), LOSS, body)
        self.assertEqual(self.cpp('EXPECT_TRUE(listed.contains("pinned"));'), LOSS)

    def test_a_read_in_a_function_of_the_tests_is_final(self):
        for body in ('self.assertIn("cache/pinned", self.sizes(primary()))', 'self.assertTrue(self.has_all("a"))',
                     'node = self.sizes("a")\nself.assertTrue(node)', 'eventually(lambda: self.has_all("a"))'):
            self.assertEqual(self.python(body), LOSS, body)
        function = 'bool has_all(int node) {\n  return client.once(node, "GET", kv_path(k)).ok;\n}'
        self.assertEqual(self.cpp("EXPECT_TRUE(has_all(1));", before=function), LOSS)
        self.assertIsNone(self.cpp("EXPECT_TRUE(is_up(1));", before="bool is_up(int node) { return runs(node); }\n" + function))

    def test_a_function_of_an_imported_test_module_counts_too(self):
        path = self.write("test_a.py", "from test_b import Base\ndef test_a(self):\n    self.assertTrue(self.has_all())\n")
        path.with_name("test_b.py").write_text('class Base:\n    def has_all(self):\n        return self.client.scan()\n')
        self.assertEqual(Failure("", [(str(path), 3)], "False is not true").why_final(), LOSS)

    def test_googletest_failures_follow_the_same_rules(self):
        self.assertIsNone(self.cpp("const auto before = get(key);\nEXPECT_TRUE(cluster.start_and_wait(kCity));", log="lost the connection"))
        self.assertIsNone(self.cpp("EXPECT_EQ(primary(), heir);"))
        self.assertEqual(self.cpp('const Response got =\n    client.once(node, "GET", kv_path(k));\nEXPECT_EQ(got.status, 200);'), LOSS)
        self.assertEqual(self.cpp('EXPECT_FALSE(entry.is_missing)\n    << "was acknowledged";'), LOSS)
        self.assertEqual(self.cpp("const auto result = linear::check(all);\nEXPECT_TRUE(result.is_good());"), CHECKER)

    def test_a_crash_anywhere_in_the_output_is_final(self):
        for log in "a process crashed with signal 11", "distri-kv: assertion failed: x at a.cpp:3", "primary threw: bad_alloc; aborting":
            self.assertEqual(self.cpp("EXPECT_TRUE(is_ready);", log=log), CRASH)
        self.assertEqual(self.python("self.assertEqual(-11, 0)"), CRASH)
        self.assertIn("a crash or a hang", self.cpp("EXPECT_TRUE(is_ready);", end=""))

    def test_a_failure_of_a_program_that_the_test_ran_is_final(self):
        nested = 'Traceback (most recent call last):\n  File "<string>", line 1, in <module>\nAssertionError: 199 != 200'
        self.assertEqual(self.cpp("EXPECT_EQ(done.code, 0) << done.err;", nested), LOSS)
        self.assertEqual(self.python(f"self.fail({chr(10) + nested!r})"), LOSS)
        self.assertEqual(self.python('self.assertTrue(http("verify").body)'), CHECKER)
