"""causes.py on the output of failed tests."""

import io
import unittest

from causes import causes


class CausesTest(unittest.TestCase):
    def test_a_python_failure_has_its_place_and_message(self):
        def fails():
            raise AssertionError("not ready")
        log = io.StringIO()
        unittest.TextTestRunner(log).run(unittest.TestSuite(unittest.FunctionTestCase(fails) for _ in range(2)))
        first, second = causes(f"a node's log\n{log.getvalue()}the next test\n")
        self.assertRegex(first, r'^FAIL: .*\n  File .*, in fails\nAssertionError: not ready$')
        self.assertEqual(first, second)

    def test_a_googletest_failure_ends_with_its_test(self):
        self.assertEqual(causes("[ RUN      ] A.B\na_test.cpp:7: Failure\nValue of: x\n[  FAILED  ] A.B\n"),
                         ["a_test.cpp:7: Failure\nValue of: x"])
