"""count.py on a report that ctest really writes."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

from count import Count

FILES = {
    "CTestTestfile.cmake": f'''
add_test(passes true)
add_test(fails false)
add_test(leaks false)
add_test(module {sys.executable} -m unittest -v sample)
add_test(script sh -c "echo needs root; exit 3")
add_test(Suite.Rule sh -c "echo Running; echo a_test.cpp:7: Skipped; echo no disk; echo more; exit 3")
set_tests_properties(script Suite.Rule PROPERTIES SKIP_RETURN_CODE 3)
''',
    "sample.py": '''
import unittest
class Sample(unittest.TestCase):
    def test_passes(self): pass
    def test_skips(self): self.skipTest("it's missing")
''',
    "leaks.xml": '''<testsuites><testcase classname="A" name="B"/>
<testcase classname="A" name="C"><skipped message="a_test.cpp:9&#x0A;too slow"/></testcase></testsuites>'''}


class CountTest(unittest.TestCase):
    def test_every_skipped_test_has_its_reason(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            (folder / name).write_text(text, encoding="utf-8")
        subprocess.run(["ctest", "--output-junit", "report.xml"], cwd=folder, capture_output=True, check=False)
        count = Count()
        count.add_ctest(folder / "report.xml", folder)
        self.assertEqual(count, Count(3, 2, [("A.C", "too slow"), ("sample.Sample.test_skips", "it's missing"),
                                             ("script", "needs root"), ("Suite.Rule", "no disk")]))
