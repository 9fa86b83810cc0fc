"""HAProxy or nginx, running: a context."""

import http.client
from pathlib import Path

from servers import Server

ONE_SERVER = """daemon off; pid nginx.pid; error_log stderr; events {}
http {
    access_log off; client_body_temp_path body; proxy_temp_path proxy;
    fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    server { listen %s; %s }
}"""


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


def nginx_with(folder: Path, address: str, locations: str) -> Proxy:
    """An nginx that has only these locations, and otherwise its defaults. Its files go into `folder`."""
    configuration = folder / "nginx.conf"
    configuration.write_text(ONE_SERVER % (address.partition("/")[0], locations), encoding="utf-8")
    return Proxy(folder / "nginx", address, "nginx", "-p", ".", "-c", str(configuration))
