"""The fingerprints of the files that passed clang-tidy, in the user's cache folder."""

import contextlib
import os
import pathlib
import time
from collections.abc import Iterable

KEPT_S = 30 * 24 * 3600  # since an entry's last use


class PassedFiles:
    """An entry is an empty file, so runs in several clones need no lock."""

    def __init__(self) -> None:
        self._folder = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "distrikv/lint")

    def __contains__(self, fingerprint: str) -> bool:
        return os.path.exists(self._folder / fingerprint)

    def remember(self, fingerprints: Iterable[str]) -> None:
        """Adds or renews these entries, and deletes unused ones. A cache that cannot be written only costs time."""
        try:
            self._folder.mkdir(parents=True, exist_ok=True)
            for fingerprint in fingerprints:
                (self._folder / fingerprint).touch()
            for entry in self._folder.iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if entry.stat().st_mtime < time.time() - KEPT_S:
                        entry.unlink()
        except OSError as error:
            print(f"Cannot update the lint cache: {error}")
