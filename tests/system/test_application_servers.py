"""One Client at module level gives exact totals under each kind of application server, through a failover."""

import json
import sys

import distrikv
from nodes import PATIENCE_S, ROOT, eventually
from web_server import APPLICATIONS, Visitor, WebServerTest

ORDERS = 60
TOTALS = ("orders", "sold", "invoices")  # by a counter, by transactions, and under a lock


class ApplicationServers(WebServerTest):
    def check(self, *command: str, several_processes: bool) -> None:
        client = self.enterContext(distrikv.Client(self.endpoints, PATIENCE_S, exactly_once=True))
        client.put_many({"stock": str(ORDERS), **dict.fromkeys(TOTALS, "0")})
        self.serve(command, APPLICATIONS, DISTRIKV_NODES=self.endpoints, PYTHONPATH=str(ROOT / "gateway/python"))
        paths = [f"/{number}" for number in range(ORDERS)]
        receipts = self.through_a_failover(lambda path: json.loads(Visitor(self.address).text("POST", path)), paths)
        self.assertEqual([receipt["path"] for receipt in receipts], paths, "each watch reports its own receipt")
        for total in TOTALS:
            self.assertEqual(sorted(receipt[total] for receipt in receipts), list(range(1, ORDERS + 1)), total)
            self.assertEqual(int(client.get(total)), ORDERS, total)
        self.assertEqual(client.get_many(["stock", "invoicing"]), [b"0", None])
        self.assertEqual(len({receipt["process"] for receipt in receipts}) > 1, several_processes)

    def uwsgi(self, *options: str, module: str = "shop:wsgi") -> list[str]:
        return ["uwsgi_python3", "--http-socket", self.address, "--module", module, "--master", "--need-app", "--disable-logging", *options]

    def gunicorn(self, *options: str) -> list[str]:
        return [sys.executable, "-m", "gunicorn", "--bind", self.address, "--timeout=0", *options, "shop:wsgi"]

    def test_uwsgi_with_processes(self) -> None:
        self.check(*self.uwsgi("--processes=4"), several_processes=True)

    def test_uwsgi_with_processes_and_threads(self) -> None:
        self.check(*self.uwsgi("--processes=2", "--threads=4"), several_processes=True)

    def test_uwsgi_needs_no_option_for_host_names_or_for_a_lock_within_a_request(self) -> None:
        self.serve(self.uwsgi(module="named_hosts:wsgi"), APPLICATIONS, NODE=self.nodes.rpc("a"), PYTHONPATH=str(ROOT / "gateway/python"))
        visitor = Visitor(self.address)
        self.assertEqual([visitor.text("POST", path) for path in ("/threads", "/status", "/visits", "/hold", "/keep")],
                         ["1", "a", "1", "True", "None"])
        eventually(lambda: self.nodes.http("a", "GET", "/v1/kv/kept?forward=true").status == 404, "the lock expires between requests")
        self.assertIn("--enable-threads", visitor.text("GET", "/loss"))

    def test_gunicorn_with_processes(self) -> None:
        self.check(*self.gunicorn("--workers=4", "--preload"), several_processes=True)

    def test_gunicorn_with_threads(self) -> None:
        self.check(*self.gunicorn("--threads=8"), several_processes=False)

    def test_gunicorn_with_gevent(self) -> None:
        self.check(*self.gunicorn("--worker-class=gevent"), several_processes=False)

    def test_gunicorn_with_gevent_that_patches_after_the_import(self) -> None:
        self.check(*self.gunicorn("--worker-class=gevent", "--preload"), several_processes=False)

    def test_uvicorn(self) -> None:
        self.check(sys.executable, "-m", "uvicorn", f"--host={self.host}", f"--port={self.port}", "--lifespan=off", "--no-access-log",
                   "shop:asgi", several_processes=False)

    def test_multiprocessing(self) -> None:
        self.check(sys.executable, "shop.py", self.host, str(self.port), several_processes=True)
