"""Stands in for a container runtime. The image is this machine's /usr, the programs under test and the Dockerfile's settings."""

import contextlib
import json
import os
import re
import shlex
import subprocess

import nodes

NETWORK = "10.244.0"
GATEWAY = f"{NETWORK}.1"
DOCKERFILE = (nodes.ROOT / "scripts/docker/Dockerfile").read_text()
IMAGE_PATH = "/image:/usr/sbin:/usr/bin:/sbin:/bin"
IMAGE_ENVIRONMENT = dict(pair.split("=") for pair in re.search(r"(?m)^ENV (.*)", DOCKERFILE)[1].split())
ENTRYPOINT = json.loads(re.search(r"(?m)^ENTRYPOINT (.*)", DOCKERFILE)[1])
# OUTER_PID is the process's id outside its namespace. It is printed once the root is complete.
MAKE_ROOT = """
read -r OUTER_PID _ </proc/self/stat; export OUTER_PID
mount -t tmpfs -o mode=755 root root; cd root
mkdir proc dev etc tmp
for top in usr bin sbin lib lib64; do
  if [ -L /$top ]; then cp -P /$top .; elif [ -d /$top ]; then mount --mkdir --bind -o ro /$top $top; fi
done
mount -t proc proc proc
for device in null urandom; do touch dev/$device; mount --bind /dev/$device dev/$device; done
cp /etc/ld.so.cache ../hosts ../resolv.conf etc; echo 'hosts: files dns' >etc/nsswitch.conf
"""


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def make_bridge():
    shell(f"ip link add name pods type bridge; ip address add {GATEWAY}/24 dev pods; ip link set pods up")


class Sandbox:
    """A pod's network and host name, which outlast restarts of its one container."""

    def __init__(self, folder, number, host, namespace):
        self.folder, self.address = folder, f"{NETWORK}.{number}"
        self.process = None
        (folder / "root").mkdir()
        short = host.partition(".")[0]
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {host} {short}\n")
        (folder / "resolv.conf").write_text(f"search {namespace}.svc.cluster.local svc.cluster.local cluster.local\n"
                                            f"nameserver {GATEWAY}\noptions ndots:5\n")
        self._holder = subprocess.Popen(["unshare", "--net", "--uts", "sh", "-c", f"hostname {short}; echo; exec sleep infinity"],
                                        stdout=subprocess.PIPE)
        with self._holder.stdout as started:
            started.readline()
        self._enter = ["nsenter", f"--target={self._holder.pid}", "--net", "--uts"]
        shell(f"ip link add name pod{number} type veth peer name eth0 netns {self._holder.pid}; ip link set pod{number} master pods up;"
              f"{shlex.join(self._enter)} sh -ec 'ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up'")

    def start(self, command, environment, mounts, security):
        """`mounts`: (source, target, read-only) each. `security`: the pod's and the container's security contexts in one."""
        confine = ["setpriv", f"--reuid={security['runAsUser']}", f"--regid={security['runAsGroup']}",
                   f"--groups={security['fsGroup']}", "--no-new-privs", "--bounding-set=-all", "env", "-i",
                   *(f"{name}={value}" for name, value in {"PATH": IMAGE_PATH, **IMAGE_ENVIRONMENT, **environment}.items())]
        script = MAKE_ROOT
        for source, target, read_only in [(nodes.PROGRAMS, "/image", True), *mounts]:
            script += shlex.join(["mount", "--mkdir", "--bind", "-o", "ro" if read_only else "rw", str(source), f".{target}"]) + "\n"
        if security.get("readOnlyRootFilesystem"):
            script += "mount -o remount,bind,ro .\n"
        script += shlex.join(["exec", "chroot", ".", "sh", "-c", 'echo "$OUTER_PID"; exec "$@" >&2', "sh", *confine, *command])
        with (self.folder / "log").open("a") as log:
            process = subprocess.Popen([*self._enter, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", script],
                                       cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        with process.stdout as started:
            self._pid = int(started.readline())
        inside = shlex.join(["nsenter", f"--target={self._pid}", "--net", "--uts", "--mount", "--pid", "--root", "--wd", *confine])
        (self.folder / "exec").write_text(f'exec {inside} "$@"\n')
        self.process = process

    def execute(self, command):
        return subprocess.Popen(["sh", self.folder / "exec", *command], stdin=subprocess.DEVNULL)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        if self.is_running():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, number)

    def close(self):
        for process in filter(None, (self.process, self._holder)):
            process.kill()
            process.wait()
