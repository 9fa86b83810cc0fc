"""The manual's site in Chromium, opened from files."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from dashboard_page import ENTER, SELECT_ALL, DashboardPage, patiently
from nodes import ROOT

COLORS = "arguments[1](new Set([...document.querySelectorAll(arguments[0])].map(one => getComputedStyle(one).color)).size);"
RECORD_COPIES = "arguments[0](addEventListener('copy', () => window.copied = document.activeElement.value));"


class ManualSite(unittest.TestCase):
    page: DashboardPage
    site: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.site = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run([ROOT / "scripts/site", "--out", cls.site], stdout=subprocess.DEVNULL, check=True)
        cls.page = cls.enterClassContext(DashboardPage())
        cls.addClassCleanup(cls.page.open, "about:blank")

    def setUp(self) -> None:
        self.page.resize(1400, 800)

    def tearDown(self) -> None:
        """There is no network here, so any request to one is an error too."""
        self.assertEqual([entry for entry in self.page.tell("se/log", {"type": "browser"}) if entry["level"] == "SEVERE"], [])

    def visit(self, path: str) -> None:
        self.page.open(f"{self.site.as_uri()}/{path}")

    def click(self, selector: str) -> None:
        self.page.act("css selector", selector, "click", {})

    def search(self, keys: str) -> None:
        self.page.act("css selector", "#search-query", "value", {"text": SELECT_ALL + keys})

    def expect_location(self, path: str) -> None:
        patiently(lambda: self.assertEqual(self.page.run("arguments[0](location.href);"), f"{self.site.as_uri()}/{path}"))

    def test_a_search_finds_the_right_section_first(self) -> None:
        for words, location in ("ttl", "http.html#time-to-live"), ("Compare and swap", "http.html#conditions"):
            self.visit("sources/messages/index.html")
            self.search(words + ENTER)
            self.expect_location(location)
        self.search("--idle-after")
        self.page.see("--idle-after", "#search-results li:first-child mark")

    def test_a_search_may_be_a_question(self) -> None:
        self.visit("index.html")
        self.search("How do I restore a prefix?" + ENTER)
        self.expect_location("backup.html#bring-some-keys-back")

    def test_a_search_also_finds_special_cases_outside_the_manual(self) -> None:
        self.visit("index.html")
        self.search("uri_too_long" + ENTER)
        self.expect_location("sources/gateway/server/http/special-cases.html#errors")

    def test_code_is_colored_and_a_copy_has_only_the_commands(self) -> None:
        self.visit("python.html")
        self.assertGreater(self.page.run(COLORS, ".highlight span"), 3)
        self.visit("http.html#conditions")
        self.page.run(RECORD_COPIES)
        self.click("#conditions ~ .highlight button")
        section = (ROOT / "gateway/docs/http.md").read_text(encoding="utf-8").split("\n## Conditions\n")[1]
        commands = [line[2:] for line in section.split("```")[1].splitlines() if line.startswith("$ ")]
        self.assertEqual(self.page.run("arguments[0](window.copied);").strip().splitlines(), commands)

    def test_a_block_taller_than_the_window_can_be_copied(self) -> None:
        self.visit("tutorial.html#3-write-the-application")
        self.page.run(RECORD_COPIES)
        self.click("[id='3-write-the-application'] ~ .highlight button")
        self.assertIn("def report():", self.page.run("arguments[0](window.copied);"))

    def test_a_phone_has_a_menu_and_a_search(self) -> None:
        self.page.resize(375, 700)
        self.visit("index.html")
        self.click(".md-header [for=__drawer]")
        self.page.act("xpath", "//label[contains(@class, 'md-nav__link')][normalize-space()='Write an application']", "click", {})
        self.click(".md-nav a[href='python.html']")
        self.expect_location("python.html")
        self.click(".md-header__button[for=__search]")
        self.search("ttl")
        self.click("#search-results a")
        self.expect_location("http.html#time-to-live")

    def test_a_link_to_a_source_file_shows_it(self) -> None:
        self.visit("monitoring.html")
        self.page.press("alerts.yml")
        self.page.see("- alert: ", ".highlight")
