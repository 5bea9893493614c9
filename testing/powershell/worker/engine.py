"""Connects the engine of the stand-in host to the simulated one: its pipe, `docker.exe`, and its service.

The host runs this file as `engine.py FLEET docker ARGUMENT…` and `engine.py FLEET hook EVENT`.
"""

import json
import os
import socketserver
import sys
from collections.abc import Callable
from pathlib import Path

from fleet import DOCKER, WORKER, Fleet


class Pipe(socketserver.ThreadingUnixStreamServer):
    """The engine's pipe. `on_join` is called before the response to a successful join."""

    daemon_threads = True

    def __init__(self, path: Path, fleet: Fleet, on_join: Callable[[], None]) -> None:
        super().__init__(str(path), Request)
        self.fleet, self.on_join = fleet, on_join


class Request(socketserver.StreamRequestHandler):
    server: Pipe

    def handle(self) -> None:
        method, target, _ = self.rfile.readline().decode().split()
        length = 0
        while line := self.rfile.readline().strip().lower():
            if line.startswith(b"content-length:"):
                length = int(line.partition(b":")[2])
        answer = self.server.fleet.control_engine("request", method, target, stdin=self.rfile.read(length))
        status, _, body = answer.partition("\n")
        if (target, status) == ("/swarm/join", "200"):
            self.server.on_join()
        self.wfile.write(f"HTTP/1.0 {status} \r\nContent-Type: application/json\r\n\r\n{body}".encode())


def simulated_path(path: str) -> str:
    return "/" + path.replace("\\", "/")


def docker(fleet: Fleet, root: Path, words: list[str]) -> None:
    """Replaces this process with the docker command of the simulated host."""
    config = os.environ.get("DOCKER_CONFIG")
    with (root / "docker.jsonl").open("a") as log:
        print(json.dumps({"words": words, "config": config}), file=log)
    # `fleet exec` always reads its input, which otherwise belongs to the script.
    if words[0] not in ("load", "login"):
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    command = fleet.command(WORKER, DOCKER, *(["--config", simulated_path(config)] if config else []), *words)
    os.execv(command[0], command)


def hook(fleet: Fleet, root: Path, event: str) -> None:
    """Starts or stops the simulated engine with the service, in the installed version and with the host's settings."""
    if event == "start":
        settings = root / "c/ProgramData/docker/config/daemon.json"
        fleet.control_engine("start", (root / "version").read_text(), stdin=settings.read_bytes() if settings.exists() else b"{}")
    elif event == "stop":
        fleet.control_engine("stop")


def main() -> None:
    directory, program, *words = sys.argv[1:]
    fleet, root = Fleet(Path(directory)), Path(os.environ["WINDOWS_ROOT"])
    if program == "docker":
        docker(fleet, root, words)
    else:
        hook(fleet, root, words[0])


if __name__ == "__main__":
    main()
