"""A client's credentials file, in the format of topology/access/README.md.

It is read again after a failed login, so that a long-lived client follows rotations of its token, the node keys and
the CA. No message quotes a secret.
"""

import dataclasses
import hashlib
import json
import os
import re
import ssl
import struct
import time
from typing import Any, Optional, Union

import zmq
import zmq.utils.z85

from .errors import Unauthenticated

CredentialsPath = Union[str, "os.PathLike[str]", None]

_MAX_FILE_BYTES = 1 << 20
_MAX_SERVER_KEYS = 4
_FIELD_TYPES = {"token": str, "ca": str, "server_keys": list, "allow_open": bool}
_GRACE = 1.0
_z85: Any = zmq.utils.z85  # not every version has type annotations


@dataclasses.dataclass(frozen=True)
class Credentials:
    """Keys are in Z85."""

    token: str = dataclasses.field(repr=False)
    secret_key: bytes = dataclasses.field(repr=False)
    public_key: bytes
    server_keys: tuple[bytes, ...]
    ca: str
    allow_open: bool


def _is_curve_key(key: Any) -> bool:
    try:
        return isinstance(key, str) and len(key) == 40 and bool(_z85.decode(key.encode()))
    except (KeyError, ValueError, struct.error):
        return False


def _parse(data: bytes) -> Union[Credentials, str]:
    """Returns what is wrong instead of raising it: a JSON error would carry the text, and so the token."""
    if len(data) > _MAX_FILE_BYTES:
        return "it is larger than 1 MiB"
    try:
        fields = json.loads(data.decode("utf-8-sig"))
    except (ValueError, RecursionError):
        fields = None
    if not isinstance(fields, dict):
        return "expected a credentials file in JSON and UTF-8, such as admin.json"
    for name, value in fields.items():
        if name not in _FIELD_TYPES:
            return "the only fields are token, ca, server_keys and allow_open"
        if not isinstance(value, _FIELD_TYPES[name]):
            return f'the field "{name}" has an invalid value'
    token, keys = fields.get("token", ""), fields.get("server_keys", [])
    if not re.fullmatch(r"[A-Za-z0-9._~+/=-]{32,256}", token):
        return "a token must have 32 to 256 characters: letters, digits and -._~+/="
    if not 1 <= len(keys) <= _MAX_SERVER_KEYS or not all(map(_is_curve_key, keys)):
        return "server_keys must list 1 to 4 public node keys"
    if not zmq.has("curve"):
        return "this libzmq was built without CURVE"
    secret_key = _z85.encode(hashlib.sha256(b"distrikv curve key:" + token.encode()).digest())
    return Credentials(token, secret_key, zmq.curve_public(secret_key), tuple(key.encode() for key in keys),
                       fields.get("ca", ""), fields.get("allow_open", False))


class CredentialsSource:
    """`path` None: $DISTRIKV_CREDENTIALS. Empty: no credentials. Raises Unauthenticated for a bad file."""

    def __init__(self, path: CredentialsPath) -> None:
        path = os.environ.get("DISTRIKV_CREDENTIALS", "") if path is None else os.fspath(path)
        self.path = path and os.path.abspath(path)  # the program may change its working directory
        self.current: Optional[Credentials] = None
        self._problem = ""  # of the last read
        self._tls: Optional[tuple[str, ssl.SSLContext]] = None  # with the CA that it trusts
        self.reload()
        if self._problem:
            raise Unauthenticated(self._problem)

    def reload(self) -> None:
        """Keeps the old credentials if the file is unreadable: somebody may be replacing it."""
        if not self.path:
            return
        try:
            with open(self.path, "rb") as file:
                read = _parse(file.read(_MAX_FILE_BYTES + 1))
        except OSError as error:
            read = error.strerror or "it cannot be read"
        if isinstance(read, str):
            self._problem = f"credentials: {self.path}: {read}"
        else:
            self.current, self._problem = read, ""

    @property
    def allows_open(self) -> bool:
        return self.current is None or self.current.allow_open

    def tls_context(self) -> ssl.SSLContext:
        """Verifies certificates and host names. Requires credentials. Raises Unauthenticated."""
        assert self.current is not None
        ca = self.current.ca
        if self._tls is None or self._tls[0] != ca:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.minimum_version = ssl.TLSVersion.TLSv1_2
            # As in curl, an intermediate CA can be the trusted one. Python 3.9 lacks the flag.
            context.verify_flags |= getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0)
            try:
                if ca:
                    context.load_verify_locations(cadata=ca.encode("ascii", "ignore").decode())
                else:
                    context.load_default_certs()
            except (ssl.SSLError, ValueError):
                raise Unauthenticated(f'credentials: {self.path}: "ca" holds no certificate in PEM format') from None
            self._tls = ca, context
        return self._tls[1]

    def why_secure_port_fails(self, endpoint: str) -> str:
        if self.current is None:
            return f"{endpoint} requires credentials; set DISTRIKV_CREDENTIALS to the path of a credentials file"
        return self._with_problem(f"the server key of {endpoint} is not in {self.path}")

    def why_open_port_fails(self, endpoint: str) -> str:
        return self._with_problem(
            f"{endpoint} is not secured; connect without credentials, or set allow_open in {self.path}")

    def why_login_fails(self, endpoint: str) -> str:
        if self.current is None:
            return self.why_secure_port_fails(endpoint)
        return self._with_problem(f"{endpoint} refused the token in {self.path}: it is wrong or revoked")

    def _with_problem(self, text: str) -> str:
        return f"{text} ({self._problem})" if self._problem else text


class LoginGrace:
    """How long a call retries refused logins. A node may not know a new user yet, and a credentials file may be
    replaced a moment after its token."""

    _first = _last = float("-inf")

    def is_over(self) -> bool:
        """Records a refusal, and returns whether the call should fail. After a long pause the grace starts again."""
        now = time.monotonic()
        if now > self._last + 2 * _GRACE:
            self._first = now
        self._last = now
        return now >= self._first + _GRACE
