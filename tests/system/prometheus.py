"""A real Prometheus that scrapes a test's cluster, with the configuration and the rules that are shipped."""

import contextlib
import http.client
import json
import re
import shutil
import subprocess
import unittest
import urllib.parse
from collections.abc import Sequence
from typing import Any

import yaml
from nodes import PATIENCE_S, ROOT, Cluster, Response, eventually, launch, poll

SHIPPED = ROOT / "scripts/prometheus"
JOB = "distrikv"
USER = "prometheus"
INTERVAL = "1s"  # of scrapes and of evaluations, and the timeout of a scrape
SECONDS = {"s": 1, "m": 60, "h": 3600}


def faster_rules(speedup: float) -> str:
    """Divides each `for` time, so that a cause still fires before its consequences. Ranges such as [5m] stay."""
    def shorten(match: re.Match[str]) -> str:
        return f"for: {round(int(match[1]) * SECONDS[match[2]] * 1000 / speedup)}ms"

    return re.sub(r"for: (\d+)([smh])$", shorten, (SHIPPED / "alerts.yml").read_text(encoding="utf-8"), flags=re.MULTILINE)


class Prometheus:
    """Follows the manual's steps. It needs a running secure cluster, and ends with `test`.

    With the default `speedup`, a rule's minute takes 2 s. The delays of the nodes' own conditions are not shortened.
    """

    def __init__(self, test: unittest.TestCase, cluster: Cluster, speedup: float = 30) -> None:
        if not shutil.which("prometheus"):
            test.skipTest("needs Prometheus: run scripts/install-dependencies --tests")
        self.cluster = cluster
        self.folder = cluster.folder / "prometheus"
        self.folder.mkdir()
        self.endpoint = f"{cluster.network}254:9090"
        self.renew_token("add", "--role", "monitor")
        shutil.copy(cluster.credentials_folder / "ca.pem", self.folder / "distrikv-ca.pem")
        (self.folder / "alerts.yml").write_text(faster_rules(speedup), encoding="utf-8")
        self._write_configuration(list(cluster.hosts))
        self.process = launch(["prometheus", f"--config.file={self.folder}/prometheus.yml", f"--storage.tsdb.path={self.folder}/data",
                               f"--web.listen-address={self.endpoint}", "--web.enable-lifecycle"], self.folder / "log")
        test.addCleanup(self.close)
        eventually(lambda: self._request("GET", "/-/ready").status == 200, "Prometheus is ready")
        eventually(lambda: self.scraped() >= set(cluster.running()), "Prometheus scrapes the running nodes")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def renew_token(self, command: str = "rotate", *options: str) -> None:
        """Runs `distrikv user COMMAND`, and gives Prometheus the new token."""
        file = self.folder / "prometheus.json"
        subprocess.run(self.cluster.command("user", command, USER, *options, "--out", str(file)), check=True, capture_output=True)
        (self.folder / "distrikv.token").write_text(json.loads(file.read_text(encoding="utf-8"))["token"] + "\n", encoding="utf-8")

    def set_targets(self, names: Sequence[str]) -> None:
        """After nodes have been added or removed. Prometheus takes up to 5 s to follow."""
        self._write_configuration(names)
        reply = self._request("POST", "/-/reload")
        assert reply.status == 200, reply.body

    def query(self, expression: str) -> list[tuple[dict[str, str], float]]:
        """The labels and the present value of each series."""
        reply = self._request("GET", "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        assert reply.status == 200, (expression, reply.body)
        return [(series["metric"], float(series["value"][1])) for series in reply.json()["data"]["result"]]

    def scraped(self) -> set[str]:
        """The nodes whose last scrape succeeded."""
        instances = {labels["instance"] for labels, _ in self.query(f'up{{job="{JOB}"}} == 1')}
        return {node for node, host in self.cluster.hosts.items() if f"{host}:8080" in instances}

    def alerts(self) -> list[dict[str, Any]]:
        """Those that fire, each with its `labels` and `annotations`."""
        return [alert for alert in self._request("GET", "/api/v1/alerts").json()["data"]["alerts"] if alert["state"] == "firing"]

    def firing(self) -> list[str]:
        """The sorted names of those alerts. A name is repeated for each shard or node."""
        return sorted(alert["labels"]["alertname"] for alert in self.alerts())

    def ever_fired(self) -> set[str]:
        return {labels["alertname"] for labels, _ in self.query('count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))')}

    def wait_for(self, *names: str) -> None:
        """Until exactly these alerts fire."""
        if not poll(lambda: self.firing() == sorted(names), PATIENCE_S, interval_s=0.2):
            raise AssertionError(f"{self.firing()} fire instead of {sorted(names)}")

    def _write_configuration(self, names: Sequence[str]) -> None:
        configuration = yaml.safe_load((SHIPPED / "prometheus.yml").read_text(encoding="utf-8"))
        configuration["global"].update(scrape_interval=INTERVAL, evaluation_interval=INTERVAL)
        nodes, queues = configuration["scrape_configs"]
        queues.update(scrape_interval=INTERVAL, scrape_timeout=INTERVAL)
        for job, scraped in (nodes, names), (queues, names[:2]):
            job["static_configs"] = [{"targets": [f"{self.cluster.hosts[node]}:8080" for node in scraped]}]
        (self.folder / "prometheus.yml").write_text(yaml.safe_dump(configuration), encoding="utf-8")

    def _request(self, method: str, target: str) -> Response:
        connection = http.client.HTTPConnection(self.endpoint, timeout=PATIENCE_S)
        with contextlib.closing(connection):
            connection.request(method, target)
            reply = connection.getresponse()
            return Response(reply.status, reply.headers, reply.read())
