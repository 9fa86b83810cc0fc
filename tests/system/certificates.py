"""Makes certificates with OpenSSL, with any dates and flaws."""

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
