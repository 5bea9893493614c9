"""The vendor's web servers: the installer, and the packages of each channel."""

import http.server
from pathlib import Path

# The same versions as in the repository of the simulated manager.
ENGINES = {"stable-23.0": "23.0.17", "stable-25.0": "25.0.14"}


def pages() -> dict[str, bytes]:
    found = {"/get.mirantis.com/install.ps1": (Path(__file__).parents[1] / "install.ps1").read_bytes()}
    # Hosts test whether they reach the registry. The simulated engine pulls from that of the fleet.
    found["/registry.example.net/v2/"] = b"{}"
    for channel, version in ENGINES.items():
        directory = f"/repos.mirantis.com/win/static/{channel}/x86_64"
        found[f"{directory}/index.json"] = f'["docker-{version}.zip", "containerd-1.7.28.zip"]'.encode()
        found[f"{directory}/docker-{version}.zip"] = f"docker {version}".encode()
        found[f"{directory}/containerd-1.7.28.zip"] = b"containerd 1.7.28"
    return found


class Vendor(http.server.ThreadingHTTPServer):
    """Serves `https://HOST/PATH` as `/HOST/PATH`, and records the requests."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.pages = pages()
        self.requests: list[str] = []
        self.url = f"http://127.0.0.1:{self.server_address[1]}"


class Request(http.server.BaseHTTPRequestHandler):
    server: Vendor

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        page = self.server.pages.get(self.path)
        self.wfile.write(b"HTTP/1.0 404 Not Found\r\n\r\n" if page is None else b"HTTP/1.0 200 OK\r\n\r\n" + page)
