"""Stands in for the kubelets of all machines, and for a volume provisioner. It runs what the API server says, and reports back."""

import base64
import contextlib
import datetime
import http.client
import itertools
import os
import re
import signal
import ssl
import threading
import time
import traceback

from cluster_dns import SUFFIX, ClusterDns
from nodes import NO_ANSWER
from sandbox import ENTRYPOINT, GATEWAY, Sandbox, make_bridge

# The first zone has the most machines, so pods that ignore zones would crowd there.
MACHINES = {"a1": "a", "a2": "a", "a3": "a", "a4": "a", "b1": "b", "b2": "b", "c1": "c", "c2": "c"}
ZONE = "topology.kubernetes.io/zone"
POLL_SECONDS = 0.25
RESTART_SECONDS = 2  # a kubelet waits from 10 s to 5 min
UNVERIFIED = ssl._create_unverified_context()  # as in a kubelet's probes


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def share(path, group, mode):
    os.chown(path, 0, group)
    path.chmod(mode)


class Probe:
    def __init__(self, container, kind, address):
        self._spec, self._address = container.get(kind), address
        self._ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        self._due, self._failures = 0, 0
        self.has_passed = self._spec is None

    def has_failed(self):
        """Probes if it is time to."""
        if self._spec and time.monotonic() >= self._due:
            self._due = time.monotonic() + self._spec["periodSeconds"]
            self._failures = 0 if self._passes() else self._failures + 1
            self.has_passed |= self._failures == 0
        return bool(self._spec) and self._failures >= self._spec["failureThreshold"]

    def _passes(self):
        get = self._spec["httpGet"]
        target = (self._address, self._ports.get(get["port"], get["port"]))
        connection = (http.client.HTTPSConnection(*target, context=UNVERIFIED) if get["scheme"] == "HTTPS"
                      else http.client.HTTPConnection(*target))
        connection.timeout = self._spec["timeoutSeconds"]
        with contextlib.closing(connection), contextlib.suppress(*NO_ANSWER):
            connection.request("GET", get["path"], headers={"User-Agent": "kube-probe"})
            return 200 <= connection.getresponse().status < 400
        return False


class Pod:
    """One pod, from its first start until it is deleted."""

    def __init__(self, kubelet, manifest):
        self._kubelet, self._api = kubelet, kubelet.api
        self._metadata, self._spec = manifest["metadata"], manifest["spec"]
        [self._container] = self._spec["containers"]
        self._security = {**self._spec["securityContext"], **self._container["securityContext"]}
        self.name, namespace = self._metadata["name"], self._metadata["namespace"]
        self._namespace = f"/api/v1/namespaces/{namespace}"
        self._path = f"{self._namespace}/pods/{self.name}"
        self.folder = kubelet.folder / "pods" / self._metadata["uid"]
        self.folder.mkdir(parents=True)
        link = kubelet.folder / f"{namespace}.{self.name}"  # for the stand-in of kubectl exec
        link.unlink(missing_ok=True)
        link.symlink_to(self.folder)
        host = f"{self.name}.{self._spec['subdomain']}.{namespace}{SUFFIX}" if "subdomain" in self._spec else self.name
        self.sandbox = Sandbox(self.folder, next(kubelet.numbers), host, namespace)
        self.deleted = threading.Event()
        self.exit_codes = []
        self.pre_stop_exit_code = None
        self._reported = None

    def _goes_on(self, after_seconds=POLL_SECONDS):
        return not self.deleted.wait(after_seconds) and not self._kubelet.closing.is_set()

    def run(self):
        with contextlib.closing(self.sandbox):
            mounts = None
            while mounts is None and self._goes_on(0.1):
                mounts = self._mounts()
            while mounts is not None:
                self._run_container(mounts)
                if self._spec["restartPolicy"] == "Never" or not self._goes_on(RESTART_SECONDS):
                    break
        if not self._kubelet.closing.is_set():
            self._report("Succeeded" if self.exit_codes[-1:] == [0] else "Failed", False)
        while self._goes_on():
            pass
        self._api.call("DELETE", self._path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self._metadata["uid"]}})

    def update_secrets(self):
        for volume in self._spec.get("volumes", []):
            if "secret" in volume:
                self._write_secret(volume["secret"], self.folder / "volumes" / volume["name"])

    def _run_container(self, mounts):
        environment = {}

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda found: environment.get(found[1], found[0]), text)

        fields = {"metadata.name": self.name, f"metadata.labels['{ZONE}']": self._metadata.get("labels", {}).get(ZONE, "")}
        for entry in self._container.get("env", []):
            source = entry.get("valueFrom", {})
            if reference := source.get("configMapKeyRef"):
                found = self._api.call("GET", f"/api/v1/namespaces/{self._metadata['namespace']}/configmaps/{reference['name']}")
                environment[entry["name"]] = found["data"][reference["key"]]
            else:
                environment[entry["name"]] = fields[source["fieldRef"]["fieldPath"]] if source else expand(entry["value"])
        command = [*self._container.get("command", ENTRYPOINT), *self._container.get("args", [])]
        self.sandbox.start(list(map(expand, command)), environment, mounts, self._security)
        startup, liveness, readiness = (Probe(self._container, f"{kind}Probe", self.sandbox.address)
                                        for kind in ("startup", "liveness", "readiness"))
        self._report("Running", False)
        while self._goes_on() and self.sandbox.is_running() and not (liveness if startup.has_passed else startup).has_failed():
            self._report("Running", startup.has_passed and not readiness.has_failed() and readiness.has_passed)
        self._stop_container()
        self.exit_codes.append(self.sandbox.process.wait())
        if self._spec["restartPolicy"] != "Never":
            self._report("Running", False)

    def _stop_container(self):
        deadline = time.monotonic() + self._spec["terminationGracePeriodSeconds"]
        if self.sandbox.is_running() and not self._kubelet.closing.is_set():
            self._report("Running", False)
            if hook := self._container.get("lifecycle", {}).get("preStop"):
                self.pre_stop_exit_code = self.sandbox.execute(hook["exec"]["command"]).wait()
            self.sandbox.signal(signal.SIGTERM)
        while self.sandbox.is_running() and time.monotonic() < deadline and not self._kubelet.closing.wait(0.05):
            pass
        self.sandbox.signal(signal.SIGKILL)

    def _mounts(self):
        """Returns None while a Secret is missing."""
        sources = {}
        for volume in self._spec.get("volumes", []):
            source = self.folder / "volumes" / volume["name"]
            if claim := volume.get("persistentVolumeClaim"):
                claim = self._api.call("GET", f"{self._namespace}/persistentvolumeclaims/{claim['claimName']}")
                source = self._kubelet.folder / "volumes" / claim["spec"]["volumeName"]
                (source / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            source.mkdir(parents=True, exist_ok=True)
            share(source, self._security["fsGroup"], 0o2775)
            if "secret" in volume and not self._write_secret(volume["secret"], source):
                return None
            sources[volume["name"]] = source
        return [(sources[mount["name"]], mount["mountPath"], mount.get("readOnly")) for mount in self._container.get("volumeMounts", [])]

    def _write_secret(self, volume, folder):
        """With a kubelet's layout, owners and modes. A new version replaces all files at once."""
        secret = self._api.call("GET", f"{self._namespace}/secrets/{volume['secretName']}")
        if secret and not (files := folder / f"..{secret['metadata']['resourceVersion']}").exists():
            files.mkdir()
            for name, content in secret["data"].items():
                (files / name).write_bytes(base64.b64decode(content))
                share(files / name, self._security["fsGroup"], volume["defaultMode"] | 0o440)
                if not (folder / name).is_symlink():
                    (folder / name).symlink_to(f"..data/{name}")
            (folder / "..new").symlink_to(files.name)
            (folder / "..new").replace(folder / "..data")
            folder.chmod(0o3777)
        return secret is not None

    def _report(self, phase, ready):
        if self._reported == (phase, ready):
            return
        self._reported = (phase, ready)
        state = {"running": {}} if phase == "Running" else {"terminated": {"exitCode": (self.exit_codes or [137])[-1] % 256}}
        self._api.call("PATCH", f"{self._path}/status", {"metadata": {"uid": self._metadata["uid"]}, "status": {
            "phase": phase, "podIP": self.sandbox.address, "podIPs": [{"ip": self.sandbox.address}],
            "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now()}],
            "containerStatuses": [{"name": self._container["name"], "image": self._container["image"], "imageID": "", "ready": ready,
                                   "restartCount": len(self.exit_codes), "state": state}]}})


class Kubelet:
    """Every new pod gets an address that no pod has had."""

    def __init__(self, api, folder):
        self.api, self.folder = api, folder
        self.numbers = itertools.count(2)
        self.closing = threading.Event()
        self.pods = {}  # by uid, also the deleted ones
        self.failures = []  # of this stand-in
        self._threads = []
        make_bridge()
        for machine, zone in MACHINES.items():
            api.call("POST", "/api/v1/nodes", {"metadata": {"name": machine, "labels": {"kubernetes.io/hostname": machine, ZONE: zone}},
                                               "status": {"capacity": {"cpu": "16", "memory": "64Gi", "pods": "110"},
                                                          "conditions": [{"type": "Ready", "status": "True"}]}})
        self.dns = ClusterDns(GATEWAY, api)
        self._spawn(self._watch)
        self._spawn(self.dns.serve_forever)

    def close(self):
        self.closing.set()
        self.dns.shutdown()
        for thread in self._threads:
            thread.join()
        self.dns.server_close()

    def _spawn(self, work):
        def run():
            try:
                work()
            except Exception:
                self.failures.append(traceback.format_exc())

        self._threads.append(threading.Thread(target=run, daemon=True))
        self._threads[-1].start()

    def _watch(self):
        while not self.closing.wait(POLL_SECONDS):
            for claim in self.api.items("/api/v1/persistentvolumeclaims"):
                if "volumeName" not in claim["spec"]:
                    self._provision(claim)
            for manifest in self.api.items("/api/v1/pods?fieldSelector=spec.nodeName!="):
                uid = manifest["metadata"]["uid"]
                if uid not in self.pods:
                    self.pods[uid] = Pod(self, manifest)
                    self._spawn(self.pods[uid].run)
                if "deletionTimestamp" in manifest["metadata"]:
                    self.pods[uid].deleted.set()

    def _provision(self, claim):
        reference = {key: claim["metadata"][key] for key in ("name", "namespace", "uid")}
        self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": reference["uid"]}, "spec": {
            "claimRef": reference, "accessModes": claim["spec"]["accessModes"], "capacity": claim["spec"]["resources"]["requests"],
            "hostPath": {"path": str(self.folder / "volumes" / reference["uid"])}}})
