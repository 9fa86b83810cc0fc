"""A headless Chromium: fetch() and EventSource of a page. browser.py URL"""

import base64
import http.client
import json
import subprocess
import sys
import time
from typing import Any, Iterator

from program import SECONDS, Answer, Request, serve

FETCH = """
const [method, url, headers, body] = arguments, done = arguments[arguments.length - 1];
fetch(url, {method, headers, body}).then(async got => done({status: got.status, body: await got.text()}))
    .catch(problem => done({error: String(problem)}));
"""
EVENTS = """
const [url, withCredentials, done] = arguments;
window.lines = [];
const events = new EventSource(url, {withCredentials});
for (const name of ["ready", "put", "delete", "error"])
  events.addEventListener(name, event => lines.push("event: " + name, "data: " + (event.data ?? "{}")));
done();
"""
COOKIE = """
const [url, headers, done] = arguments;
fetch(new URL("/v1/watch/cookie", url), {method: "POST", headers, credentials: "include"})
    .then(got => done(got.status), problem => done(String(problem)));
"""
NEW_LINES = """
const done = arguments[0], look = () => lines.length ? done(lines.splice(0)) : setTimeout(look, 10);
look();
"""


IMAGE = """
const image = new Image(), done = arguments[arguments.length - 1];
image.onload = image.onerror = event => done(event.type);
image.src = arguments[0];
"""
FORM = """
document.body.innerHTML = `<form method="post" enctype="text/plain" action="${arguments[0]}"><button name="a">Win</button></form>`;
arguments[1]();
"""
TEXT = "arguments[0](document.body.innerText);"


class Browser:
    """Chromium, as chromedriver has it do things (https://www.w3.org/TR/webdriver2/)."""

    def __init__(self) -> None:
        self.driver = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", "chromedriver", "--port=0"], stdout=subprocess.PIPE,
                                       stderr=subprocess.DEVNULL, text=True)
        assert self.driver.stdout is not None
        started = next(line for line in self.driver.stdout if "started successfully on port" in line)
        self.server = "127.0.0.1:" + started.split()[-1].rstrip(".")
        options = {"args": ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]}
        self.path = ""
        wanted = {"browserName": "chrome", "goog:chromeOptions": options, "timeouts": {"script": SECONDS * 1000},
                  "acceptInsecureCerts": True}  # chromedriver cannot add a CA
        self.path = "/" + self.tell("session", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, *_: object) -> None:
        self.driver.kill()  # Chromium itself ends with run.py's namespace
        self.driver.wait()
        assert self.driver.stdout is not None
        self.driver.stdout.close()

    def tell(self, command: str, argument: dict[str, Any]) -> Any:
        driver = http.client.HTTPConnection(self.server, timeout=2 * SECONDS)
        driver.request("POST", f"/session{self.path}/{command}" if self.path else "/session", json.dumps(argument))
        value = json.loads(driver.getresponse().read())["value"]
        driver.close()
        if isinstance(value, dict) and "stacktrace" in value:
            raise OSError(value["message"])
        return value

    def open(self, url: str) -> None:
        self.tell("url", {"url": url})

    def run(self, script: str, *arguments: Any) -> Any:
        """What the script gives to the function that is its last argument."""
        return self.tell("execute/async", {"script": script, "args": arguments})

    def devtools(self, command: str, **parameters: Any) -> Any:
        return self.tell("goog/cdp/execute", {"cmd": command, "params": parameters})

    def resize(self, width: int, height: int) -> None:
        """Sets the size of the page's area, in pixels."""
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def picture(self) -> bytes:
        """What is visible, as a PNG file."""
        return base64.b64decode(self.devtools("Page.captureScreenshot")["data"])

    def click(self, selector: str) -> bool:
        """False: the page has no such thing."""
        try:
            found = self.tell("element", {"using": "css selector", "value": selector})
        except OSError:
            return False
        self.tell(f"element/{next(iter(found.values()))}/click", {})
        return True

    def wait_for_text(self, text: str) -> None:
        """Looks from outside the page: a click may return before the next page has come, and a script ends with its page."""
        end = time.monotonic() + SECONDS
        while True:
            try:
                found = self.run(TEXT)
            except OSError as problem:
                found = problem
            if found == text:
                return
            if time.monotonic() > end:
                raise AssertionError(f"the page does not say {text!r}: {found!r}")
            time.sleep(0.02)


def main() -> None:
    browser = Browser()
    browser.open(sys.argv[1])

    def ask(request: Request) -> Answer:
        found = browser.run(FETCH, request.method, request.url, request.headers, request.body)
        if "error" in found:
            raise OSError(found["error"])
        return Answer(**found)

    def watch(url: str, headers: dict[str, str]) -> Iterator[str]:
        if headers and (status := browser.run(COOKIE, url, headers)) != 204:
            raise OSError(f"no watch cookie: {status}")
        browser.run(EVENTS, url, bool(headers))
        while True:
            yield from browser.run(NEW_LINES)

    serve(ask, watch)


if __name__ == "__main__":
    main()
