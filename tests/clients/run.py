#!/usr/bin/python3
"""scripts/test --clients: HTTP clients as people use them, against clusters of three nodes. README.md says what they do.

    run.py FOLDER [OPTION of unittest]...          FOLDER: with distrikvd and distrikv

All of it runs in a network of its own, from which nothing else can be reached."""

import contextlib
import http.client
import http.server
import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterator, NamedTuple, Optional
from urllib.parse import quote

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "system"), str(HERE.parent / "bench"), str(HERE.parent / "conformance"), str(HERE.parents[1] / "gateway/python")]

import nodes  # noqa: E402
from browser import COOKIE, EVENTS, FETCH, FORM, IMAGE, NEW_LINES, TEXT, Browser  # noqa: E402
from dashboard import Dashboard  # noqa: E402
from dashboard_outages import DashboardOutages  # noqa: E402
from dashboard_queues import DashboardQueues  # noqa: E402
from manual_site import ManualSite  # noqa: E402
from own_network import LAN, enter_own_network  # noqa: E402
from path_prefix import PathPrefix  # noqa: E402
from proxy import Proxy  # noqa: E402
from stream_client import GET, OK, PUT, Refused, Stream  # noqa: E402
from typescript_page import TypeScriptPage  # noqa: E402

NAMES = ("node-1", "node-2", "node-3")
RING = {"shard-1": ("node-1", "node-2"), "shard-2": ("node-2", "node-3"), "shard-3": ("node-3", "node-1")}
PAGE = "127.0.0.1:8000"  # which may write
HAPROXY, NGINX = "127.0.0.1:8002", "127.0.0.1:8003"
SILENCE_SECONDS = 60  # of a client; then it has failed
TAKE_OVER_SECONDS = 30
LARGE = "0123456789abcdef" * 70_000  # so large that curl asks first whether it may send it


class Kind(NamedTuple):
    command: tuple[str, ...]
    streams: bool = True
    follows: bool = True  # redirects, with method and body
    door: str = ""  # a proxy's address, in place of all nodes'


PYTHON = "/usr/bin/python3"
CLIENTS = {
    "curl": Kind((PYTHON, "curl.py", "--location")),
    "curl_http1_0": Kind((PYTHON, "curl.py", "--location", "--http1.0"), streams=False),
    "curl_http2": Kind((PYTHON, "curl.py", "--location", "--http2")),
    "urllib": Kind((PYTHON, "with_urllib.py"), follows=False),
    "requests": Kind((PYTHON, "with_requests.py")),
    "node_fetch": Kind(("node", "node.mjs", "fetch")),
    "node_http": Kind(("node", "node.mjs", "http"), follows=False),
    "go": Kind(("client",)),
    "chromium": Kind((PYTHON, "browser.py", f"http://{PAGE}/"), streams=False, follows=False),
    "haproxy": Kind((PYTHON, "curl.py"), follows=False, door=HAPROXY),
    "nginx": Kind((PYTHON, "curl.py"), follows=False, door=NGINX),
}


class Failed(Exception):
    """What a client got in place of an answer."""


class Client:
    """One of the programs here, running: a context."""

    def __init__(self, kind: Kind):
        command = [str(FOLDER / part) if part == "client" else part for part in kind.command]
        self.process = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", *command], cwd=HERE, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.communicate()

    def tell(self, **request: Any) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(json.dumps(request) + "\n")
        self.process.stdin.flush()

    def next(self) -> dict[str, Any]:
        """What it prints next."""
        assert self.process.stdout is not None
        patience = threading.Timer(SILENCE_SECONDS, self.process.kill)
        patience.start()
        line = self.process.stdout.readline()
        patience.cancel()
        if not line:
            raise AssertionError("the client has ended, or said nothing for too long")
        found: dict[str, Any] = json.loads(line)
        if "error" in found:
            raise Failed(found["error"])
        return found

    def ask(self, method: str, url: str, body: Optional[str] = None, stream: bool = False, **headers: str) -> tuple[int, str]:
        self.tell(method=method, url=url, body=body, stream=stream,
                  headers={name.replace("_", "-"): value for name, value in headers.items()})
        answer = self.next()
        return answer["status"], answer["body"]

    def events(self, url: str, **headers: str) -> Iterator[tuple[str, dict[str, Any]]]:
        self.tell(watch=url, headers=headers)
        name, since = "", time.monotonic()
        while time.monotonic() - since < SILENCE_SECONDS:  # a stream without events has lines too, which keep it open
            line = self.next()["line"]
            if line.startswith("event: "):
                name = line[7:]
            elif line.startswith("data: "):
                yield name, json.loads(line[6:])
                since = time.monotonic()
        raise AssertionError(f"no event for {SILENCE_SECONDS} s")


class Page(http.server.BaseHTTPRequestHandler):
    """An empty one, of a site that is not the cluster's."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>A page</title>")

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def page_at(address: str) -> Iterator[None]:
    host, port = address.split(":")
    with http.server.ThreadingHTTPServer((host, int(port)), Page) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


class OnACluster(unittest.TestCase):
    """Each test is done by all clients at once."""

    network = ""
    options: tuple[str, ...] = ()
    kinds: dict[str, Kind] = {}
    cluster: nodes.Cluster
    clients: dict[str, Client]
    running: contextlib.ExitStack

    @classmethod
    def setUpClass(cls) -> None:
        cls.running = contextlib.ExitStack()
        cls.addClassCleanup(cls.running.close)
        cls.start()
        cls.clients = {name: cls.running.enter_context(Client(kind)) for name, kind in cls.kinds.items()}

    @classmethod
    def start(cls) -> None:
        """What the clients ask."""
        folder = FOLDER / cls.__name__
        folder.mkdir()
        cls.cluster = cls.running.enter_context(contextlib.closing(nodes.Cluster(folder, RING, NAMES, network=f"{cls.network}.")))
        cls.cluster.options = list(cls.options)
        cls.cluster.start(*NAMES)
        cls.cluster.wait_ready(*NAMES)
        cls.cluster.wait_for_successors(*NAMES)

    def together(self, step: Callable[[str, Client, list[str]], None], but: str = "") -> None:
        """step(name, client, doors): the addresses at which it asks, which are those of all nodes but one."""
        doors = [f"{host}:8080" for name, host in self.cluster.hosts.items() if name != but]
        with ThreadPoolExecutor(len(self.clients)) as threads:
            done = {name: threads.submit(step, name, client, [self.kinds[name].door] if self.kinds[name].door else doors)
                    for name, client in self.clients.items()}
        for name, outcome in done.items():
            with self.subTest(name):
                outcome.result()

    def paths(self, prefix: str) -> dict[str, str]:
        """A key's path for each shard."""
        asked = http.client.HTTPConnection(f"{self.cluster.hosts[NAMES[0]]}:8080", timeout=SILENCE_SECONDS)
        found: dict[str, str] = {}
        number = 0
        while len(found) < len(RING):
            path = "/v1/kv/" + quote(f"{prefix}{number}")
            asked.request("HEAD", f"{path}?forward=false")
            with asked.getresponse() as answer:
                found.setdefault(answer.headers["X-Shard"], path)
            number += 1
        asked.close()
        return found

    def test_reads_and_writes(self) -> None:
        """Each shard's key through each node; what one has written, the next one reads."""
        def step(name: str, client: Client, doors: list[str]) -> None:
            paths = self.paths(f"{name}/Zürich +%2f?&/").values()
            for door, other in zip(doors, doors[1:] + doors[:1]):
                for path in paths:
                    value = f"Köln, by {door}\n"
                    self.assertEqual(client.ask("PUT", f"http://{door}{path}", value), (201, ""))
                    self.assertEqual(client.ask("GET", f"http://{other}{path}"), (200, value))
                    self.assertEqual(client.ask("DELETE", f"http://{door}{path}"), (204, ""))
                    self.assertEqual(client.ask("GET", f"http://{other}{path}")[0], 404)
                query = "?key=" + path.removeprefix("/v1/kv/")
                self.assertEqual(client.ask("GET", f"http://{door}/set{query}&value=a+b"), (200, "OK"))
                self.assertEqual(client.ask("GET", f"http://{other}/get{query}"), (200, "a b"))
                self.assertEqual(client.ask("GET", f"http://{door}/delete{query}"), (200, "OK"))
        self.together(step)

    def test_large_values(self) -> None:
        self.together(lambda name, client, doors: self.write(client, doors[0], f"{name}/large", [LARGE], stream=False))

    def test_streams(self) -> None:
        def step(name: str, client: Client, doors: list[str]) -> None:
            if self.kinds[name].streams:
                self.write(client, doors[0], f"{name}/stream", ["short", LARGE], stream=True)
        self.together(step)

    def write(self, client: Client, door: str, prefix: str, values: list[str], stream: bool) -> None:
        url = f"http://{door}{self.paths(prefix)['shard-2']}"  # of which the first node has no copy
        for value in values:
            status, problem = client.ask("PUT", url, value, stream)
            self.assertIn(status, (200, 201), problem)
            status, found = client.ask("GET", url)
            self.assertEqual((status, len(found)), (200, len(value)))
            self.assertTrue(found == value)

    def test_watches(self) -> None:
        def step(name: str, client: Client, doors: list[str]) -> None:
            paths = self.paths(f"{name}/watched/").values()
            with Client(self.kinds[name]) as watcher:
                events = watcher.events(f"http://{doors[-1]}/v1/watch?prefix={name}/watched/&open=ready")
                self.assertEqual(next(events)[0], "ready")
                for path in paths:
                    key = path.removeprefix("/v1/kv/")
                    client.ask("PUT", f"http://{doors[0]}{path}", "Köln")
                    event, data = next(events)
                    self.assertEqual((event, data["key"], data["value"]), ("put", key, "Köln"))
                    client.ask("DELETE", f"http://{doors[0]}{path}")
                    event, data = next(events)
                    self.assertEqual((event, data["key"]), ("delete", key))
        self.together(step)

    def test_writes_through_a_failover(self) -> None:
        """Clients write while a primary dies, and send again what was not acknowledged. Then all of it is there, once."""
        shards = self.cluster.http(NAMES[0], "GET", "/v1/topology").json()["shards"]
        [primary] = (shard["primary"] for shard in shards if shard["name"] == "shard-1")
        paths = {name: self.paths(f"{name}/failover/")["shard-1"] for name in self.clients}
        killer = threading.Timer(1, self.cluster.kill, [primary])

        def step(name: str, client: Client, doors: list[str]) -> None:
            path = paths[name]
            written, after = 0, 0
            while after < 5:
                written += 1
                after += not killer.is_alive()
                self.write_once(client, doors, "PUT", f"{path}/{written}", str(written), f"put {written}")
                count = self.write_once(client, doors, "POST", f"{path}/incr", None, f"increment {written}")
                self.assertEqual(count, str(written))
            for number in range(1, written + 1):
                self.assertEqual(client.ask("GET", f"http://{doors[0]}{path}/{number}"), (200, str(number)))

        killer.start()
        try:
            self.together(step, but=primary)
        finally:
            killer.join()
            self.cluster.start(primary)
            self.cluster.wait_ready(primary)
            self.cluster.wait_for_successors(*NAMES)

    def write_once(self, client: Client, doors: list[str], method: str, path: str, body: Optional[str], name: str) -> str:
        """Until it is acknowledged, at one node after the other."""
        end = time.monotonic() + TAKE_OVER_SECONDS
        while True:
            doors.append(doors.pop(0))
            try:
                status, text = client.ask(method, f"http://{doors[0]}{path}", body, Idempotency_Key=name)
            except Failed as problem:
                status, text = 0, str(problem)
            if status in (200, 201):
                return text
            self.assertIn(status, (0, 502, 503, 504), text)
            self.assertLess(time.monotonic(), end, f"{status} {text}")
            time.sleep(0.1)

    def test_pages_of_other_sites(self) -> None:
        """They change nothing, whatever they try. On loopback addresses Chromium says of each request which site asks; on
        others, over plain HTTP, it says nothing of an image."""
        path = self.paths("mine/")["shard-1"]
        page = f"{self.network}.9:8000"
        with page_at(page), Browser() as browser:
            for door in (f"{host}:8080" for host in self.cluster.hosts.values()):
                browser.open(f"http://{door}/set?key={path.removeprefix('/v1/kv/')}&value=mine")
                self.assertEqual(browser.click("button"), self.network == LAN)
                browser.wait_for_text("OK")
                browser.open(f"http://{page}/")
                query = f"?key={path.removeprefix('/v1/kv/')}&value=theirs&forward=true"
                for url in (f"http://{door}/set{query}", f"http://{door}/delete{query}"):
                    self.assertEqual(browser.run(IMAGE, url), "error")
                for method, url in (("PUT", path), ("DELETE", path), ("POST", f"/set{query}"), ("GET", f"/set{query}")):
                    self.assertIn("error", browser.run(FETCH, method, f"http://{door}{url}", {}, None))
                self.assertEqual(self.cluster.http("node-1", "GET", f"{path}?forward=true").body, b"mine")


class Forwarding(OnACluster):
    network = "127.1.1"
    options = ("--forward", "--allow-origin", f"http://{PAGE}")
    kinds = CLIENTS

    @classmethod
    def start(cls) -> None:
        super().start()
        for proxy in (Proxy(FOLDER / "haproxy", HAPROXY, "haproxy", "-f", str(HERE / "haproxy.cfg")),
                      Proxy(FOLDER / "nginx", NGINX, "nginx", "-p", ".", "-c", str(HERE / "nginx.conf"))):
            cls.running.enter_context(proxy)
        cls.running.enter_context(page_at(PAGE))

    @contextlib.contextmanager
    def without_errors(self, *addresses: str) -> Iterator[None]:
        """Meanwhile, uses a file of each shard at each address, as a tool without retries does."""
        paths = [path.replace("/kv/", "/files/") for path in self.paths("restart/").values()]
        done = threading.Event()

        def use(address: str) -> None:
            while not done.wait(0.02):
                for path, method in itertools.product(paths, ("POST", "GET")):
                    reply = nodes.request(address, method, path, b"value" if method == "POST" else None)
                    self.assertIn(reply.status, (200, 201), f"{method} at {address}: {reply.body!r}")

        with ThreadPoolExecutor(len(addresses)) as threads:
            users = [threads.submit(use, address) for address in addresses]
            try:
                yield
            finally:
                done.set()
        for user in users:
            user.result()

    def test_a_rolling_restart_causes_no_error(self) -> None:
        self.cluster.wait_healthy()
        with self.without_errors(HAPROXY, NGINX):
            for name in NAMES:
                with self.without_errors(*(f"{host}:8080" for other, host in self.cluster.hosts.items() if other != name)):
                    self.assertEqual(self.cluster.stop(name), 0)
                    self.cluster.start(name)
                    self.cluster.wait_ready(name)
                    self.cluster.wait_healthy()

    def test_a_browser_reads_through_the_proxies_under_any_name(self) -> None:
        headers = {"Host": "kv.example", "User-Agent": "Mozilla/5.0"}
        addresses = HAPROXY, NGINX, f"{self.cluster.hosts[NAMES[0]]}:8080"
        self.assertEqual([nodes.request(address, "GET", "/v1/kv", headers=headers).status for address in addresses], [200, 200, 403])

    def test_the_proxies_pass_the_stream_but_not_another_site(self) -> None:
        for proxy in HAPROXY, NGINX:
            host, port = proxy.split(":")
            with Stream(host, int(port)) as stream:
                self.assertEqual(stream.call([PUT, b"stream", proxy.encode()]).code, OK)
                self.assertEqual(stream.call([GET, b"stream"]).value, proxy.encode())
            with self.assertRaisesRegex(Refused, "403"):
                Stream(host, int(port), headers={"Origin": "https://elsewhere.example"})

    def test_the_proxies_avoid_a_killed_node(self) -> None:
        self.addCleanup(self.cluster.wait_healthy)
        self.addCleanup(self.cluster.start, NAMES[0])
        self.cluster.kill(NAMES[0])
        self.assertEqual({nodes.request(proxy, "GET", "/healthz").status for proxy in (HAPROXY, NGINX) * 6}, {200})


class Redirecting(OnACluster):
    network = LAN
    kinds = {name: kind for name, kind in CLIENTS.items() if kind.follows}


class Secure(unittest.TestCase):
    """HTTPS and tokens, with the credentials that `distrikv credentials` makes."""

    kinds = ("curl", "curl_http2", "urllib", "requests", "node_fetch", "chromium")
    cluster: nodes.Cluster
    urls: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        running = contextlib.ExitStack()
        cls.addClassCleanup(running.close)
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        cls.cluster = running.enter_context(contextlib.closing(nodes.Cluster(folder, RING, NAMES, secure=True)))
        cls.cluster.options = ["--allow-origin", "*"]
        cls.cluster.start(*NAMES)
        cls.cluster.wait_ready(*NAMES)
        cls.urls = [f"https://{host}:8080" for host in cls.cluster.hosts.values()]
        trust = dict.fromkeys(("CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"),
                              str(cls.cluster.credentials_folder / "ca.pem"))
        running.enter_context(unittest.mock.patch.dict(os.environ, trust))
        running.enter_context(page_at(PAGE))

    def add_user(self, name: str) -> str:
        """Returns the Authorization header of a user who may write keys under "NAME/", once all nodes know it."""
        added = self.cluster.http(NAMES[0], "POST", f"/v1/users/{name}?write={name}/")
        self.assertEqual(added.status, 201, added.body)
        for node in NAMES:
            nodes.eventually(lambda: self.cluster.http(node, "GET", f"/v1/users/{name}").status == 200, f"{node} knows {name}")
        return f"Bearer {added.json()['token']}"

    def test_keys_and_watches(self) -> None:
        for name in self.kinds:
            with self.subTest(name), Client(CLIENTS[name]) as client, Client(CLIENTS[name]) as watcher:
                user = name.replace("_", "-")
                token = self.add_user(user)
                self.check_keys(client, user, token, CLIENTS[name].streams)
                events = watcher.events(f"{self.urls[2]}/v1/watch?prefix={user}/&open=ready", Authorization=token)
                self.assertEqual(next(events)[0], "ready")
                client.ask("PUT", f"{self.urls[0]}/v1/kv/{user}/watched", "Köln", Authorization=token)
                self.assertEqual(next(events)[1]["value"], "Köln")
                self.assertEqual(self.cluster.http(NAMES[0], "DELETE", f"/v1/users/{user}").status, 200)
                event, data = next(events)
                self.assertEqual((event, data["error"]["code"]), ("error", "unauthenticated"))
                self.assertEqual(client.ask("GET", f"{self.urls[2]}/v1/kv/{user}/a", Authorization=token)[0], 401)

    def check_keys(self, client: Client, user: str, token: str, streams: bool) -> None:
        """One key through every node, so two of them forward."""
        for url, other, value in zip(self.urls, self.urls[1:] + self.urls[:1], ("Köln", LARGE, LARGE + "!")):
            stream = streams and url == self.urls[2]
            self.assertIn(client.ask("PUT", f"{url}/v1/kv/{user}/a", value, stream, Authorization=token)[0], (200, 201))
            self.assertTrue(client.ask("GET", f"{other}/v1/kv/{user}/a", Authorization=token) == (200, value))
        self.assertEqual(client.ask("GET", f"{url}/v1/kv?prefix={user}/&count", Authorization=token), (200, '{"count":1}\n'))
        self.assertEqual(client.ask("PUT", f"{url}/v1/kv/other", LARGE, Authorization=token)[0], 403)
        self.assertEqual(client.ask("PUT", f"{url}/v1/kv/{user}/a", LARGE)[0], 401)
        self.assertEqual(client.ask("GET", f"{url}/readyz"), (200, "ready\n"))
        self.assertEqual(client.ask("GET", f"{url.replace('https', 'http')}/readyz")[0], 400)

    def test_a_remembered_password_serves_no_other_site_and_no_stored_page(self) -> None:
        path, token = "/v1/files/site/page", self.add_user("site").removeprefix("Bearer ")
        page = b"<p>stored</p><script>document.body.innerText = 'ran'</script>"
        self.cluster.http(NAMES[0], "PUT", path, page, {"Content-Type": "text/html"})
        with Browser() as browser:
            for url in (self.urls[0].replace("://", f"://ada:{token}@"), self.urls[0]):
                browser.open(url + path)
                browser.wait_for_text("stored")
            browser.open(f"http://{PAGE}/")
            browser.run(FORM, self.urls[0] + path)
            browser.click("button")
            nodes.eventually(lambda: "a browser cannot write" in browser.run(TEXT), "the form is refused")
        self.assertEqual(self.cluster.http(NAMES[0], "GET", path).body, page)

    def test_only_the_page_that_asked_can_use_the_watch_cookie(self) -> None:
        """The other page is on the same site, so the browser sends the cookie for it too."""
        url, other = f"{self.urls[0]}/v1/watch?prefix=page/&open=ready", "127.0.0.1:8001"
        with page_at(other), Browser() as browser:
            browser.open(f"http://{PAGE}/")
            self.assertEqual(browser.run(COOKIE, url, {"Authorization": self.add_user("page")}), 204)
            for page, event in ((other, "error"), (PAGE, "ready")):
                browser.open(f"http://{page}/")
                browser.run(EVENTS, url, True)
                self.assertEqual(browser.run(NEW_LINES)[0], f"event: {event}")


def load_tests(loader: unittest.TestLoader, *_: object) -> unittest.TestSuite:
    """Not OnACluster itself."""
    cases = Forwarding, Redirecting, Secure, Dashboard, DashboardOutages, DashboardQueues, PathPrefix, ManualSite, TypeScriptPage
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, cases))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    enter_own_network()
    PROGRAMS = nodes.PROGRAMS = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as folder:
        FOLDER = Path(folder)
        subprocess.run(["go", "build", "-o", FOLDER / "client", "client.go"], cwd=HERE, check=True,
                       env={**os.environ, "CGO_ENABLED": "0"})
        unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=2)
