"""The dashboard in Chromium, used as a person would: by labels, clicks and keys."""

import contextlib
import json
import time
from typing import Any, Callable, Iterator

from browser import Browser
from nodes import PATIENCE_S

ENTER, TAB, ESCAPE, DOWN, SELECT_ALL = "\ue007", "\ue004", "\ue00c", "\ue015", "\ue009a\ue000"
TEXTS = """
const [selector, done] = arguments;
done([...document.querySelectorAll(selector)].map(element => element.matches("input, textarea") ? element.value : element.innerText));
"""
HOLD_REPLY = """
const [path, done] = arguments, plainFetch = fetch;
window.releaseReply = undefined;
const holding = async (url, options) => {
  if (!url.pathname.endsWith(path)) return plainFetch(url, options);
  window.fetch = plainFetch;
  const response = await plainFetch(url, options), body = await response.arrayBuffer();
  await new Promise(resolve => window.releaseReply = resolve);
  return Object.assign(response, {arrayBuffer: async () => body});
};
// Not before the user acts, or it could catch one of the page's regular refreshes.
const armed = new AbortController(), arm = () => (window.fetch = holding, armed.abort());
for (const event of ["click", "popstate"]) addEventListener(event, arm, {capture: true, signal: armed.signal});
done();
"""


def patiently(attempt: Callable[[], Any]) -> Any:
    """Repeats until nothing fails: an element may be missing, disabled or replaced for a moment."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return attempt()
        except (OSError, AssertionError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


class DashboardPage(Browser):
    def texts(self, selector: str) -> list[Any]:
        """The visible text, or the value, of each match."""
        return self.run(TEXTS, selector)

    def see(self, text: str, selector: str = "body") -> None:
        def check() -> None:
            found = self.texts(selector)
            assert any(text in one for one in found), f"{selector} does not show {text!r}: {found}"
        patiently(check)

    def see_exactly(self, texts: list[str], selector: str) -> None:
        def check() -> None:
            found = self.texts(selector)
            assert found == texts, f"{selector} shows {found}, not {texts}"
        patiently(check)

    def act(self, using: str, value: str, command: str, argument: dict[str, Any]) -> None:
        def attempt() -> None:
            element = self.tell("element", {"using": using, "value": value})
            self.tell(f"element/{next(iter(element.values()))}/{command}", argument)
        patiently(attempt)

    def press(self, label: str, within: str = "") -> None:
        """Clicks a button or link. `within` is an XPath."""
        quoted = json.dumps(label, ensure_ascii=False).replace("\\\\", "\\")
        named = f"@aria-label={quoted} or normalize-space()={quoted} or span[1]={quoted}"
        self.act("xpath", f"{within}//*[self::button or self::a][not(@disabled)][{named}]", "click", {})

    def confirm(self, verb: str) -> None:
        """Returns once the dialog has done its work. Tries again after an error, as during an unplanned failover."""
        def check() -> None:
            if problems := self.texts("dialog .banner"):
                self.press(verb, within="//dialog")
            assert not self.texts("dialog"), f"the dialog stays open: {problems}"
        self.press(verb, within="//dialog")
        patiently(check)

    def fill(self, name: str, text: str) -> None:
        self.act("css selector", f"[name={name}]", "value", {"text": SELECT_ALL + text})

    def type(self, keys: str) -> None:
        """Into whatever has the focus."""
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.tell("actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})

    def replace(self, old: str, new: str) -> None:
        """Selects the first `old` in the value, and types over it."""
        self.see(old, "textarea")
        self.run("""const [old, done] = arguments, area = document.querySelector("textarea"), at = area.value.indexOf(old);
                    area.focus(); done(area.setSelectionRange(at, at + old.length));""", old)
        self.type(new)

    def hold_reply(self, path: str, cause: Callable[[], object]) -> None:
        """The node answers the request for `path` that `cause` leads to, but the page waits until release_reply()."""
        self.run(HOLD_REPLY, path)
        cause()
        self.run("const [done] = arguments, look = () => window.releaseReply ? done() : setTimeout(look, 10); look();")

    def release_reply(self) -> None:
        self.run("releaseReply(); setTimeout(arguments[0]);")

    def top_of(self, selector: str) -> int:
        """In pixels from the top of the window."""
        return round(self.run("arguments[1](document.querySelector(arguments[0])?.getBoundingClientRect().top ?? -1e9);", selector))

    def scroll_to(self, selector: str) -> None:
        self.run('arguments[1](document.querySelector(arguments[0]).scrollIntoView({block: "center"}));', selector)

    def back(self) -> None:
        self.tell("back", {})

    @contextlib.contextmanager
    def new_tab(self) -> Iterator[None]:
        """Acts in it for a while, and closes it."""
        first = self.devtools("Target.getTargetInfo")["targetInfo"]["targetId"]
        second = self.tell("window/new", {"type": "tab"})["handle"]
        self.tell("window", {"handle": second})
        try:
            yield
        finally:
            self.tell("window", {"handle": first})
            self.devtools("Target.closeTarget", targetId=second)

    def script_errors(self) -> list[str]:
        """Exceptions and CSP violations since the last call."""
        entries = self.tell("se/log", {"type": "browser"})
        return [entry["message"] for entry in entries if entry["level"] == "SEVERE" and entry.get("source") != "network"]
