"""Includes point only downwards. gateway/README.md has the picture."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# From the top. A folder may include itself, and the folders of later rows.
LAYERS = [
    ["tests"],
    ["gateway/cli"],
    ["gateway/server", "gateway/recovery"],
    ["gateway/common"],
    ["gateway/client"],
    ["gateway/text", "actors"],
    ["topology"],
    ["messages"],
]
# The two programs share only what is below both.
APART = {("gateway/cli", "gateway/server")}
DEPTH = {folder: depth for depth, layer in enumerate(LAYERS) for folder in layer}


def folder_of(path):
    return next((folder for folder in DEPTH if path.startswith(f"{folder}/")), None)


def wrong_includes(path, text):
    own = folder_of(path)
    for quote, included in re.findall(r'(?m)^\s*#\s*include\s*(["<])([^">]+)', text):
        other = folder_of(included)
        if other is None and quote == "<":
            continue
        is_known = own is not None and other is not None and ".." not in included.split("/")
        if not is_known or (own != other and DEPTH[other] <= DEPTH[own]) or (own, other) in APART:
            yield f"{path} includes {included}"


class Includes(unittest.TestCase):
    def test_no_include_points_upwards_or_sideways(self):
        sources = [path for top in ("actors", "gateway", "messages", "topology") for path in (ROOT / top).rglob("*.[ch]pp")]
        self.assertTrue(sources)
        self.assertEqual([wrong for path in sources
                          for wrong in wrong_includes(str(path.relative_to(ROOT)), path.read_text(encoding="utf-8"))], [])

    def test_each_kind_of_wrong_include_is_found(self):
        for path, included in (("gateway/common/a.cpp", '"gateway/server/a.hpp"'), ("gateway/common/a.cpp", "<gateway/cli/a.hpp>"),
                               ("gateway/server/a.cpp", '"gateway/recovery/a.hpp"'), ("gateway/cli/a.cpp", '"gateway/server/a.hpp"'),
                               ("actors/a.cpp", '"messages/../gateway/text/a.hpp"'), ("gateway/new/a.cpp", '"messages/a.hpp"')):
            self.assertEqual(len(list(wrong_includes(path, f"#include {included}"))), 1, f"{path}, {included}")
        self.assertEqual(list(wrong_includes("gateway/cli/a.cpp", '#include <string>\n#include "gateway/recovery/a.hpp"')), [])
