"""The commands for keys and their records, asked of a node that runs."""

import json
import os
import subprocess
import unittest

from one_node import PROGRAMS, OneNodeTest


class KeysTest(OneNodeTest):
    def version(self, *command):
        finished = self.distrikv("--json", *command)
        self.assertEqual(finished.returncode, 0, finished.stderr)
        return json.loads(finished.stdout)["version"]

    def test_touch_and_incr_take_conditions(self):
        for command in (["touch", "lock", "30s"], ["incr", "lock"]):
            with self.subTest(command=command):
                self.assertEqual(self.distrikv(*command, "--if-exists").returncode, 1)
                lost = self.version("set", "lock", "1")
                held = self.version("set", "lock", "2")
                self.assertEqual(self.distrikv(*command, "--if-version", lost).returncode, 1)
                self.assertEqual(self.version("get", "lock"), held)
                renewed = self.version(*command, "--if-version", held)
                self.assertEqual(self.version("get", "lock"), renewed)
                self.assertEqual(self.distrikv(*command, "--if-exists").returncode, 0)
                self.stored()
        self.assertEqual(self.distrikv("incr", "new", "--if-missing").stdout, b"1\n")
        self.assertEqual(self.distrikv("incr", "new", "--if-missing").returncode, 1)
        self.assertEqual(self.stored(), {"new": "1"})

    def test_a_leading_zero_does_not_make_a_number_octal(self):
        for amount, total in ("010", b"10\n"), ("09", b"19\n"), ("00", b"19\n"), ("-011", b"8\n"), ("0x10", b"24\n"):
            self.assertEqual(self.distrikv("incr", "--", "counter", amount).stdout, total, amount)
        self.assertEqual(self.stored(), {"counter": "24"})

    def test_an_empty_number_is_not_zero(self):
        for words in [""], ["--min", ""], ["--max", ""]:
            refused = self.distrikv("incr", "counter", *words)
            self.assertEqual(refused.returncode, 2, words)
            self.assertIn(b"the value is empty", refused.stderr)
        self.assertEqual(self.stored(), {})

    def test_counts_lists_and_deletes_what_is_under_a_prefix(self):
        for key in ("d/a", "d/a/1", "d/a/2", "d/b\n/1", "e", "f"):
            self.distrikv("set", key, "v")
        self.assertEqual(self.distrikv("count").stdout, b"6\n")
        self.assertEqual(self.distrikv("count", "d/", "--json").stdout, b'{\n  "count": 4\n}\n')
        self.assertEqual(self.distrikv("count", "--start", "d/b", "--end", "f").stdout, b"2\n")
        self.assertEqual(self.distrikv("scan", "d/", "--delimiter", "/").stdout, b"d/a\tv\nd/a/\n$'d/b\\n/'\n")
        listed = self.distrikv("scan", "d/", "--delimiter", "/", "--json", "--reverse").stdout.splitlines()
        self.assertEqual([json.loads(line).get("prefix") for line in listed], ["d/b\n/", "d/a/", None])
        self.assertEqual(self.distrikv("scan", "--delimiter", "").returncode, 2)
        self.assertEqual(self.distrikv("del-all", "d/a/").stdout, b"deleted 2 keys\n")
        for nothing in ([], [""], ["--start", ""]):
            refused = self.distrikv("del-all", *nothing)
            self.assertEqual((refused.returncode, refused.stdout), (2, b""))
            self.assertIn(b"every key", refused.stderr)
        self.assertEqual(self.distrikv("del-all", "--start", "e", "--end", "f").stdout, b"deleted 1 keys\n")
        self.assertEqual(self.distrikv("del-all", "--everything", "--json").stdout, b'{\n  "deleted": 3\n}\n')
        self.assertEqual(self.stored(), {})

    def test_an_unset_variable_does_not_widen_a_delete(self):
        for key in ("a", "m/1", "z"):
            self.distrikv("set", key, "v")
        for words in (["--start", "m", "--end", ""], ["--start", "", "--end", "n"], ["", "--end", "n"], ["", "--start", "m"],
                      ["m/", "--end", ""], ["m/", "--start", ""], ["", "--start", "a", "--end", "n"],
                      ["--start", "--end", "m"], ["--start", "--json"], ["--start", "-h"], ["--start", "--dry-run"]):
            refused = self.distrikv("del-all", *words)
            self.assertEqual(refused.returncode, 2, words)
            self.assertRegex(refused.stderr, b"is empty|is missing")
        self.assertIn(b"is empty", self.distrikv("failover", "s", "--to", "").stderr)
        self.assertEqual(self.distrikv("count", "--start=--end", "--end", "").stdout, b"3\n")
        for words in (["m/"], ["--start", "n"], ["--start", "", "--end", "b", "--everything"]):
            self.assertEqual(self.distrikv("del-all", *words).stdout, b"deleted 1 keys\n", words)

    def test_lines_for_people_cannot_be_forged(self):
        self.distrikv("set", "a", "x\nb\ty")
        self.distrikv("set", "b", "ordinary: \\n 'quoted' \"too\", Köln")
        scanned = self.distrikv("scan").stdout.decode()
        self.assertEqual(scanned, "a\t$'x\\nb\\ty'\nb\tordinary: \\n 'quoted' \"too\", Köln\n")
        self.assertEqual(self.distrikv("get", "a").stdout, b"x\nb\ty")
        watch = subprocess.Popen([os.path.join(PROGRAMS, "distrikv"), "--node", self.node, "watch", "--limit", "1"],
                                 stdout=subprocess.PIPE)
        while watch.poll() is None:  # it may not have begun yet
            self.distrikv("set", "a", "x\ndelete\ty")
        self.assertEqual(watch.communicate()[0], b"put\ta\t$'x\\ndelete\\ty'\n")
        self.stored()


if __name__ == "__main__":
    unittest.main()
