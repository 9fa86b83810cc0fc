"""The tests of test_off_site.py with SeaweedFS's S3 and conda-forge's rclone."""

import json
import pathlib
import random
import unittest

import test_off_site as quick
from nodes import ROOT, eventually, launch

TOOLS = ROOT / "build/full-tools/bin"


@unittest.skipUnless((TOOLS / "weed").exists(), "needs scripts/install-dependencies --full, with micromamba")
class S3:
    rclone = TOOLS / "rclone"
    shows_partial_files = False

    def configure(self) -> None:
        if "ENDPOINT" not in self.environment:
            self.start_seaweedfs()
        self.succeeds(self.shell(quick.manual_block("config create")))
        eventually(lambda: self.shell("echo | rclone rcat --retries 1 --low-level-retries 1 bucket:probe/file").returncode == 0, "S3 stores files",
                   interval_s=1)

    def start_seaweedfs(self) -> None:
        host, folder = f"{self.nodes.network}100", self.home / "seaweedfs"
        folder.mkdir()
        # Its parts talk through sockets in /tmp that are named after their ports, so each run takes other ports.
        ports = dict(zip(("master", "volume", "filer", "s3"), random.sample(range(10_000, 20_000), 4)))
        for part, port in ports.items():
            self.addCleanup(pathlib.Path(f"/tmp/seaweedfs-{part}-grpc-{port + 10_000}.sock").unlink, missing_ok=True)
        self.environment |= {"ENDPOINT": f"http://{host}:{ports['s3']}", "KEY_ID": "backup", "SECRET_KEY": "secret"}
        user = {"name": "backup", "credentials": [{"accessKey": "backup", "secretKey": "secret"}], "actions": ["Admin", "Read", "Write", "List"]}
        (folder / "users.json").write_text(json.dumps({"identities": [user]}))
        server = launch([TOOLS / "weed", "server", f"-dir={folder}", f"-ip={host}", f"-ip.bind={host}", "-master.telemetry=false",
                         "-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=100MiB", f"-filer.localSocket={folder}/filer",
                         "-s3", "-s3.config=users.json", "-s3.port.iceberg=0", f"-s3.localSocket={folder}/s3",
                         *(f"-{part}.port={port}" for part, port in ports.items())],
                        folder / "log", cwd=folder, env={"HOME": str(folder), "TMPDIR": str(folder)})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)


class UnderLoad(S3, quick.UnderLoad):
    pass


class Pruning(S3, quick.Pruning):
    test_the_rsync_line_keeps_the_copy_of_an_emptied_folder = None  # it uses no bucket
