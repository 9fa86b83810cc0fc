"""A real Kubernetes control plane on loopback. Its ports are fixed, so the caller must be in a network of its own."""

import contextlib
import http.client
import json
import os
import secrets
import ssl
import subprocess
import threading
import time

from nodes import ROOT, eventually

PATH = f"{ROOT}/build/tools/bin:{os.environ['PATH']}"  # see scripts/install-dependencies
TOOLS = ("helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
PORT = 6443
CONTROLLERS = ("statefulset,job,cronjob,disruption,endpointslice,garbagecollector,serviceaccount,"
               "persistentvolume-binder,pvc-protection")
START_SECONDS = 120
IDLE_SECONDS = 30  # well before the API server closes a connection


class ControlPlane(contextlib.ExitStack):
    """etcd, the API server, the controllers and the scheduler. They end when this context does."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.kubeconfig = folder / "kubeconfig"
        self._token = secrets.token_hex(16)
        self._certificate = folder / "apiserver.crt"
        self._local = threading.local()
        self._processes = {}

    def start(self):
        key, tokens = self.folder / "accounts.key", self.folder / "tokens.csv"
        subprocess.run(["openssl", "ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", key], check=True)
        tokens.write_text(f"{self._token},admin,admin,system:masters\n")
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{PORT}",
                                                      "certificate-authority": str(self._certificate)}}],
            "users": [{"name": "test", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self._run("etcd", f"--data-dir={self.folder}/etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379",
                  "--advertise-client-urls=http://127.0.0.1:2379")
        self._run("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", f"--secure-port={PORT}",
                  "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--cert-dir={self.folder}",
                  f"--token-auth-file={tokens}", "--service-cluster-ip-range=10.96.0.0/24", "--service-account-issuer=test",
                  f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                  "--disable-admission-plugins=TaintNodesByCondition",  # no controller would remove its taint
                  "--feature-gates=PodTopologyLabelsAdmission=true", "--enable-priority-and-fairness=false")
        eventually(self._is_ready, "the API server is ready", START_SECONDS)
        common = (f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        self._run("kube-controller-manager", *common, f"--controllers={CONTROLLERS}")
        # By default, a pod waits five minutes if the scheduler misses that its claim was bound.
        self._run("kube-scheduler", *common, "--pod-max-in-unschedulable-pods-duration=1s")

    def _is_ready(self):
        for program, process in self._processes.items():
            if process.poll() is not None:
                raise AssertionError(f"{program} has exited:\n{(self.folder / f'{program}.log').read_text()[-2000:]}")
        return self._request("GET", "/readyz")[0] == 200

    def _run(self, program, *options):
        with (self.folder / f"{program}.log").open("w") as log:
            process = self.enter_context(subprocess.Popen([program, *options], env={"PATH": PATH}, stdout=log, stderr=log))
        self.callback(process.kill)
        self._processes[program] = process

    def _request(self, method, path, body=None):
        if not hasattr(self._local, "connection"):
            self._local.connection = http.client.HTTPSConnection(
                "127.0.0.1", PORT, timeout=30, context=ssl.create_default_context(cafile=self._certificate))
            self.callback(self._local.connection.close)
        elif time.monotonic() - self._local.used_at > IDLE_SECONDS:
            self._local.connection.close()  # the request reopens it
        self._local.used_at = time.monotonic()
        kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        try:
            self._local.connection.request(method, path, body and json.dumps(body),
                                           {"Authorization": f"Bearer {self._token}", "Content-Type": kind})
            response = self._local.connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException):
            self._local.connection.close()
            del self._local.connection
            raise

    def call(self, method, path, body=None):
        """Returns the API's object, or None if it is missing or another writer came first. Any thread may call this."""
        status, answer = self._request(method, path, body)
        if status in (404, 409):
            return None
        if status >= 300:
            raise AssertionError(f"{method} {path}: {status} {answer.decode()}")
        return json.loads(answer)

    def items(self, path):
        return self.call("GET", path)["items"]
