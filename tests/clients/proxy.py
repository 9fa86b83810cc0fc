"""HAProxy or nginx, running: a context."""

import http.client
from pathlib import Path

from servers import Server


class Proxy(Server):
    """It is ready once `address`, with any path prefix, leads to a ready node."""

    def __init__(self, folder: Path, address: str, *command: str):
        super().__init__(folder)
        self.name, self.address, self.words = command[0], address, command

    def command(self) -> list[str]:
        return list(self.words)

    def is_ready(self) -> bool:
        endpoint, slash, prefix = self.address.partition("/")
        asked = http.client.HTTPConnection(endpoint, timeout=2)
        try:
            asked.request("GET", f"{slash}{prefix}/readyz")
            return asked.getresponse().status == 200
        except OSError:
            return False
        finally:
            asked.close()
