"""Hashes of C++ files together with everything that they include. They are equal in clones with different paths."""

import functools
import hashlib
import os
import pathlib
import re

INCLUDE = re.compile(rb'include(?:_next)?[ \t(]*([<"])([\w./+-]+)[>"]')


class Fingerprints:
    """Reads each file once. Running the preprocessor on each would take minutes, so this follows every include, whatever its
    condition, into every folder that has the name. It does not follow a name that comes from a macro."""

    def __init__(self, root: pathlib.Path, search_path: list[str], settings: str) -> None:
        self._root, self._search_path, self._settings = root, search_path, settings
        self._digests: dict[str, bytes] = {}
        self._includes: dict[str, set[str]] = {}
        self._exists = functools.cache(os.path.isfile)

    def inputs(self, file: str) -> set[str]:
        """The absolute paths of a file below the root, and of all its headers."""
        found: set[str] = set()
        latest = {str(self._root / file)}
        while latest:
            found |= latest
            latest = set().union(*map(self._read, latest)) - found
        return found

    def of(self, file: str) -> str:
        digests = sorted(self._digests[path] for path in self.inputs(file))
        return hashlib.sha256(b"".join([self._settings.encode(), file.encode(), *digests])).hexdigest()

    def _read(self, path: str) -> set[str]:
        """Records the file's digest, and returns the headers that it includes directly."""
        if path not in self._includes:
            text = pathlib.Path(path).read_bytes()
            self._digests[path] = hashlib.sha256(os.fsencode(path.removeprefix(f"{self._root}/")) + b"\0" + text).digest()
            folders = {b"<": self._search_path, b'"': [os.path.dirname(path), *self._search_path]}
            candidates = (f"{folder}/{name.decode()}" for quote, name in INCLUDE.findall(text) for folder in folders[quote])
            self._includes[path] = {os.path.normpath(header) for header in candidates if self._exists(header)}
        return self._includes[path]
