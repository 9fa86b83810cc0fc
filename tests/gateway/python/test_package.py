"""What `pip install ./gateway/python` makes of it."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from email.parser import Parser

import distrikv.client

FOLDER = pathlib.Path(__file__).resolve().parents[3] / "gateway/python"


class Package(unittest.TestCase):
    def test_says_its_license_without_a_form_that_setuptools_will_refuse(self) -> None:
        with tempfile.TemporaryDirectory() as work:
            copy = pathlib.Path(work) / "python"  # setuptools writes into the folder
            shutil.copytree(FOLDER, copy)
            made = subprocess.run(
                [sys.executable, "-c", "from setuptools import build_meta as b; b.prepare_metadata_for_build_wheel('.')"],
                cwd=copy, capture_output=True, text=True, check=False)
            self.assertEqual(made.returncode, 0, made.stderr)
            self.assertNotIn("Deprecat", made.stderr)
            metadata = Parser().parsestr((next(copy.glob("*.dist-info")) / "METADATA").read_text(encoding="utf-8"))
        self.assertEqual(metadata["License"], "MIT")
        # Refused from February 2027 on, which Debian's setuptools does not know.
        self.assertNotRegex((FOLDER / "pyproject.toml").read_text(encoding="utf-8"), r"(?m)^license *= *\{")

    def test_what_was_importable_from_the_client_module_still_is(self) -> None:
        names = """ABORTED Bytes Client Condition Corrupt DiskFull DistriKVError InternalError IoError Item MOVED Malformed
            NOT_FOUND OK Operation Overloaded Page Pending Record Refusal Result Scan Session Topology TopologyReply
            Unavailable UnknownOutcome Version WatchEvent delete error_of get if_exists if_missing if_version increment
            protocol put slot_of touch watch"""
        self.assertEqual([name for name in names.split() if not hasattr(distrikv.client, name)], [])

    def test_a_star_import_keeps_the_standard_queue(self) -> None:
        program = "from queue import Queue; from distrikv import *; from distrikv.client import *; import distrikv; Queue(1).put(distrikv.Queue)"
        subprocess.run([sys.executable, "-c", program], check=True)


if __name__ == "__main__":
    unittest.main()
