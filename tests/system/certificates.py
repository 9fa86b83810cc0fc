"""Makes certificates with OpenSSL, with any dates and flaws."""

import pathlib
import shutil
import subprocess
import time

DAY = 86400
EC = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
SIGNING = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
policy = policy
[policy]
commonName = supplied
"""


def certify(folder, issuer, extensions, begins=-DAY, ends=365 * DAY, digest="sha256", key=EC, name=None):
    """Writes cert.pem into `folder`, and key.pem unless it is there. `issuer` is such a folder, or None for a root.

    Times are seconds from now.
    """
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)

    def date(seconds):
        return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))

    folder.mkdir(exist_ok=True)
    for file, text in ("index", ""), ("config", SIGNING), ("extensions", extensions):
        (folder / file).write_text(text)
    own_key = ("-key", "key.pem") if (folder / "key.pem").exists() else ("-nodes", "-keyout", "key.pem", "-newkey", *key)
    openssl("req", "-new", "-subj", f"/CN={name or folder.name}", "-out", "request", *own_key)
    signer = ("-cert", issuer / "cert.pem", "-keyfile", issuer / "key.pem") if issuer else ("-selfsign", "-keyfile", "key.pem")
    openssl("ca", "-batch", "-notext", "-config", "config", "-extfile", "extensions", "-in", "request", "-out", "cert.pem",
            "-md", digest, "-startdate", date(begins), "-enddate", date(ends), *signer)
    return folder


def shorten(node_folder: pathlib.Path, credentials: pathlib.Path, ends: int) -> pathlib.Path:
    """Signs a certificate of `distrikv credentials` again, with the same name, key and hosts. Returns a new folder with it."""
    def shown(*options: str) -> str:
        return subprocess.run(["openssl", "x509", "-noout", "-in", node_folder / "cert.pem", *options], check=True, capture_output=True, text=True).stdout

    ca, ending = credentials.with_name("ca"), credentials.with_name("ending")
    for folder in ca, ending:
        folder.mkdir()
    shutil.copy(credentials / "ca.pem", ca / "cert.pem")
    shutil.copy(credentials / "ca.key", ca / "key.pem")
    shutil.copy(node_folder / "key.pem", ending)
    hosts = shown("-ext", "subjectAltName").splitlines()[1].replace("IP Address:", "IP:")
    return certify(ending, ca, f"subjectAltName={hosts}", ends=ends, name=shown("-subject", "-nameopt", "RFC2253").strip().removeprefix("subject=CN="))
