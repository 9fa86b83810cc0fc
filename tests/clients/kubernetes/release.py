"""What the tests share: one control plane for the whole run, and a namespace and a shell for each test."""

import functools
import itertools
import json
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import nodes
import yaml
from control_plane import PATH, TOOLS, ControlPlane
from kubelet import Kubelet
from manual import FENCE, Page

MANUAL = Page(nodes.ROOT / "gateway/docs/kubernetes.md")
TEMPLATE = "helm template kv scripts/helm --values values.yaml"
SCRIPT_SECONDS = 120
NAMESPACES = (f"shop{number}" for number in itertools.count(1))
# Only a real kubelet can serve `kubectl exec POD -- COMMAND`.
KUBECTL = """
kubectl() { if [[ $1 == exec && $3 == -- ]]; then sh "$PODS.$2/exec" "${@:4}"; else command kubectl "$@"; fi; }
"""


@functools.cache
def control_plane():
    folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    api = unittest.enterModuleContext(ControlPlane(folder))
    api.start()
    return api


@functools.cache
def kubelet():
    started = Kubelet(control_plane(), control_plane().folder)
    unittest.addModuleCleanup(started.close)
    return started


def manual(heading):
    """The `sh` blocks of a section."""
    section = MANUAL.text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [body for kind, body in FENCE.findall(section) if kind == "sh"]


class ShellTest(unittest.TestCase):
    """Has a folder with the chart and the manual's files."""

    def setUp(self):
        if missing := [tool for tool in TOOLS if not shutil.which(tool, path=PATH)]:
            self.skipTest(f"{missing[0]} is not installed")
        self.api = control_plane()
        self.namespace = next(NAMESPACES)
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "scripts").symlink_to(nodes.ROOT / "scripts")
        shutil.copy(self.api.kubeconfig, self.home)
        for name, text in MANUAL.files().items():
            (self.home / name).write_text(text)

    def start_shell(self, *lines):
        environment = {"PATH": f"{nodes.PROGRAMS}:{PATH}", "HOME": self.home, "KUBECONFIG": self.home / "kubeconfig",
                       "PODS": self.api.folder / self.namespace}
        script = KUBECTL + re.sub(r"\bshop\b", self.namespace, "\n".join(lines))
        return subprocess.Popen(["timeout", str(SCRIPT_SECONDS), "bash", "-eo", "pipefail", "-c", script], cwd=self.home, env=environment,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def attempt(self, *lines):
        shell = self.start_shell(*lines)
        output, errors = shell.communicate()
        return subprocess.CompletedProcess(lines, shell.returncode, output, errors)

    def shell(self, *lines):
        done = self.attempt(*lines)
        if done.returncode:
            self.fail("\n".join([*lines, f"exit code {done.returncode}", done.stdout, done.stderr, self.logs()]))
        return done.stdout

    def render(self, options):
        """The chart's objects by kind."""
        return {item["kind"]: item for item in yaml.safe_load_all(self.shell(f"{TEMPLATE} {options}")) if item}

    def logs(self):
        """The events tell why a pod has no log."""
        events = self.attempt("kubectl get pods,persistentvolumeclaims,events --namespace shop").stdout
        logs = sorted(self.api.folder.glob(f"{self.namespace}.*/log"))
        return events + "".join(f"\n== {log.parent.name}\n{log.read_text()[-1500:]}" for log in logs)


class ReleaseTest(ShellTest):
    """Also runs pods."""

    def setUp(self):
        if Path("/proc/self/uid_map").read_text().split()[2] == "1":
            self.skipTest("pods run as another user, which needs root")
        super().setUp()
        self.kubelet = kubelet()
        self.kubelet.failures.clear()
        self.addCleanup(self.remove_pods)
        with (self.home / "values.yaml").open("a") as values:
            values.write("minReadySeconds: 1\nshutdownDelaySeconds: 1\n")

    def remove_pods(self):
        self.kubelet.dns.late = False
        for path in ("/apis/apps/v1/namespaces/{}/statefulsets", "/apis/batch/v1/namespaces/{}/cronjobs",
                     "/apis/batch/v1/namespaces/{}/jobs", "/api/v1/namespaces/{}/pods"):
            self.api.call("DELETE", path.format(self.namespace))
        nodes.eventually(lambda: self.kubelet.failures or not self.manifests(), "the pods are gone")
        self.assertEqual(self.kubelet.failures, [])

    def manifests(self):
        return {pod["metadata"]["name"]: pod for pod in self.api.items(f"/api/v1/namespaces/{self.namespace}/pods")}

    def pods(self):
        """The pods of the nodes that the kubelet has taken, by name."""
        return {name: self.kubelet.pods[uid] for name, manifest in self.manifests().items()
                if "subdomain" in manifest["spec"] and (uid := manifest["metadata"]["uid"]) in self.kubelet.pods}

    def distrikv(self, arguments):
        return self.shell(f"kubectl exec kv-0 -- distrikv {arguments}")

    def wait_until_well(self, count=3):
        """Pods must be ready too, so that the Service leads to them."""
        service = f"kv.{self.namespace}.svc.cluster.local"
        last = "the pods are not ready"

        def is_well():
            nonlocal last
            if len(self.kubelet.dns.addresses(service)) == count:
                done = self.attempt("kubectl exec kv-0 -- distrikv status")
                last = done.stdout + done.stderr
            return f"All is well: {count} of {count} nodes" in last

        try:
            nodes.eventually(is_well, "all is well")
        except AssertionError:
            self.fail(last + self.logs())

    def start_application(self):
        """Starts the pod `app`, with the Secret of the manual's section "Connect" in /secret."""
        self.shell(*manual("Connect"))
        node = self.manifests()["kv-0"]["spec"]
        self.api.call("POST", f"/api/v1/namespaces/{self.namespace}/pods", {"metadata": {"name": "app"}, "spec": {
            "securityContext": node["securityContext"], "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False,
            "volumes": [{"name": "secret", "secret": {"secretName": "app-credentials", "defaultMode": 0o440}}],
            "containers": [{"name": "app", "image": "app", "command": ["sleep", "infinity"],
                            "securityContext": node["containers"][0]["securityContext"],
                            "env": [{"name": "DISTRIKV_NODES", "value": f"kv.{self.namespace}.svc.cluster.local:7001"},
                                    {"name": "DISTRIKV_CREDENTIALS", "value": "/secret/app.json"}],
                            "volumeMounts": [{"name": "secret", "mountPath": "/secret", "readOnly": True}]}]}})
        self.shell("kubectl wait pod/app --for condition=ready --timeout 1m")

    def curl(self, arguments):
        token = json.loads((self.home / "app.json").read_text())["token"]
        return self.shell(f"kubectl exec app -- curl -sS --fail-with-body --cacert /secret/ca.pem --oauth2-bearer {token} {arguments}")
