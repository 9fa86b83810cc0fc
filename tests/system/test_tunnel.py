"""Commands through a tunnel to one node, as with `kubectl port-forward`."""

import subprocess

from nodes import PATIENCE_S, eventually, request
from system_test import SystemTest


class Tunnel(SystemTest):
    def test_the_error_names_the_unreachable_address_and_the_way_out(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        cluster.kill("a", "b")
        tunnel = f"{cluster.network}100"
        cluster.options = ["--listen", tunnel]
        cluster.start("a")
        eventually(lambda: request(f"{tunnel}:8080", "GET", "/v1/topology").status == 200, "a answers")
        for command in ["get", "k"], ["set", "k", "v"], ["export"]:
            result = subprocess.run([cluster.programs / "distrikv", f"--node={tunnel}:7001", "--timeout=2s", *command],
                                    capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            self.assertEqual(result.returncode, 3)
            self.assertRegex(result.stderr, f"no connection to {cluster.network}[23]:7001; only {tunnel}:7001 .*use HTTP")
