#!/usr/bin/python3
"""Runs the scenarios of the clients' contract. DKV_PROGRAMS names the folder with distrikvd, distrikv and contract_driver."""

import argparse
import fnmatch
import pathlib
import re
import resource
import sys
import unittest
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / folder) for folder in ("tests/system", "tests/conformance", "gateway/python")]

import call_scenarios  # noqa: E402
import interface_scenarios  # noqa: E402
import scenarios  # noqa: E402
import worker_scenarios  # noqa: E402
from comparison import Comparison, ComparisonOverHttp  # noqa: E402
from contest import Contest  # noqa: E402
from libraries import LIBRARIES, Library, checkout_of  # noqa: E402
from traffic import SlowTraffic, Traffic  # noqa: E402
from worker_process import LANGUAGES  # noqa: E402
from worker_test import SideBySide, WorkerTest  # noqa: E402

# The parts whose scenarios run side by side, and choose their own mode.
GROUPS = {"workers": worker_scenarios.GROUPS, "interface": interface_scenarios.GROUPS}
MODES = "plain", "secure"
IN_CI = {"plain": "dead_shard|flood|balancer|do_not_queue|deadline|ts_node.*forwarding", "secure": "silent_node|dials|proxy|interrupted|token"}
CALLS_IN_CI = {"plain": "fallback", "secure": "go_to_their_primary|every_node"}


def tests_of(library: Library, mode: str, checkout: pathlib.Path) -> Iterator[unittest.TestCase]:
    base = scenarios.HttpLibrary if library.uses_http else scenarios.AnyLibrary
    if library.uses_http and mode == "secure":
        base = scenarios.LibraryWithTokenFunction if library.name.startswith("ts") else scenarios.SecureHttpLibrary
    bases = {mode: base}
    if library.has_stream:
        bases[f"{mode}_calls"] = call_scenarios.SecureCalls if mode == "secure" else call_scenarios.OpenCalls
    if mode == "plain" and library.name != "cpp":  # a release's C++ client takes minutes to build
        bases["comparison"] = ComparisonOverHttp if library.uses_http else Comparison
    if mode == "plain" and library.uses_http:
        bases |= {"traffic": Traffic, "slow_traffic": SlowTraffic}
    attributes = {"__module__": library.title.replace("-", "_"), "library": library, "checkout": checkout, "secure": mode == "secure"}
    for name, base in bases.items():
        case = unittest.skipIf(library.absence, library.absence)(type(name, (base,), attributes))
        yield from unittest.defaultTestLoader.loadTestsFromTestCase(case)


def side_by_side_tests_of(part: str, language: str, checkout: pathlib.Path) -> Iterator[unittest.TestCase]:
    if part == "interface" and language == "cli":
        return
    attributes = {"__module__": language.replace("-", "_"), "language": language, "checkout": checkout}
    for group in GROUPS[part]:
        case = unittest.skipIf(LANGUAGES[language], LANGUAGES[language])(type(group.__name__, (group,), attributes))
        yield from unittest.defaultTestLoader.loadTestsFromTestCase(case)


def part_of(test: unittest.TestCase, mode: str) -> str:
    if isinstance(test, Contest):
        return type(test).__name__
    if isinstance(test, call_scenarios.Calls):
        return "ci" if re.search(CALLS_IN_CI[mode], test.id()) else "calls"
    return "ci" if re.search(IN_CI[mode], test.id()) else "rest"


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scenario", nargs="?", default="", help="a regular expression for the names of the tests")
    parser.add_argument("--client", action="append", choices=[*(library.title for library in LIBRARIES), "cli"], help="may be repeated")
    parser.add_argument("--mode", choices=MODES)
    parser.add_argument("--part", choices=("ci", "rest", "calls", "comparison", "traffic", "slow_traffic", *GROUPS),
                        help="the scenarios that CI runs, the others, those of routing and the stream, "
                             "a part of the comparison with released clients, the workers' rules, or the libraries' interface")
    parser.add_argument("--commit", help="take the clients from this commit, such as a release")
    parser.add_argument("-k", action="append", metavar="PATTERN", help="a pattern with * for a test's whole name, as in unittest; may be repeated")
    options = parser.parse_args()
    checkout = checkout_of(options.commit) if options.commit else ROOT
    tests = [test for library in LIBRARIES if not options.client or library.title in options.client
             for mode in MODES if options.mode in (None, mode)
             for test in tests_of(library, mode, checkout)
             if re.search(options.scenario, test.id()) and options.part in (None, part_of(test, mode))]
    if options.mode != "secure":
        tests += [test for part in GROUPS if options.part in (None, part)
                  for language in LANGUAGES if not options.client or language in options.client
                  for test in side_by_side_tests_of(part, language, checkout) if re.search(options.scenario, test.id())]
    if options.k:
        tests = [test for test in tests if any(fnmatch.fnmatchcase(test.id(), pattern) for pattern in options.k)]
    if not tests:
        parser.error("no test matches")
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))  # for the relays
    suite = unittest.TestSuite(test for test in tests if not isinstance(test, WorkerTest))
    suite.addTest(SideBySide(test for test in tests if isinstance(test, WorkerTest)))
    return unittest.TextTestRunner(verbosity=2).run(suite).wasSuccessful()


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
