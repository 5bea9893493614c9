"""A running `launchpad fleet up` with the manager, and with the simulated host that lends the worker its engine."""

import contextlib
import json
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from launchpad import BINARY, TIMEOUT, Launchpad

MANAGER, WORKER, WORKER_ADDRESS = "m1", "win", "10.0.0.31"
DOCKER = "/C:/Program Files/Docker/docker.exe"
CMD = "/C:/Windows/System32/cmd.exe"


class Fleet:
    """Controls a fleet."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def command(self, host: str, *words: str) -> list[str]:
        """Returns the command line that runs a program on a simulated host."""
        return [str(BINARY), "fleet", "exec", "--directory", str(self.directory), host, "--", *words]

    def run(self, host: str, *words: str, stdin: bytes = b"") -> str:
        done = subprocess.run(self.command(host, *words), input=stdin, capture_output=True, timeout=TIMEOUT, check=False)
        if done.returncode:
            raise RuntimeError(f"{host}: {' '.join(words)}: {done.stderr.decode()}")
        return done.stdout.decode()

    def control_engine(self, *words: str, stdin: bytes = b"") -> str:
        """Runs sim/winland/src/engine_control.rs."""
        return self.run(WORKER, CMD, "/c", "engine-control", *words, stdin=stdin)

    def clock_offset(self) -> float:
        """Returns how many seconds the simulated clock is ahead: it skips all waits."""
        return float(self.run(MANAGER, "date", "+%s.%N")) - time.time()

    def manager(self) -> dict:
        """Returns the manager's entry in `spec.hosts`."""
        text = (self.directory / "ssh_config").read_text()
        values = dict(reversed(re.findall(r"^ +(HostName|Port|User) (\S+)$", text, re.MULTILINE)))
        ssh = {"address": values["HostName"], "port": int(values["Port"]), "user": values["User"]}
        return {"name": MANAGER, "role": "manager", "ssh": {**ssh, "keyPath": str(self.directory / "id_ed25519")}}

    def inspect(self) -> dict:
        words = [str(BINARY), "fleet", "inspect", "--directory", str(self.directory), "--output", "json"]
        return json.loads(subprocess.run(words, capture_output=True, timeout=TIMEOUT, check=True).stdout)


@contextlib.contextmanager
def up(directory: Path) -> Iterator[Fleet]:
    """Starts a fleet of bare hosts."""
    directory.mkdir()
    manager = {"name": MANAGER, "role": "manager", "ssh": {"address": "10.0.0.11", "user": "root"}}
    worker = {"name": WORKER, "role": "worker", "winRM": {"address": WORKER_ADDRESS}}
    user = Launchpad(directory, [manager, worker])
    user.write_config()
    words = [str(BINARY), "fleet", "up", "--time", "instant", "--directory", "up"]
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, cwd=directory, env=user.environment) as process:
        watchdog = threading.Timer(TIMEOUT, process.kill)
        watchdog.start()
        try:
            # The fleet prints its first line when it is ready.
            assert process.stdout and process.stdout.readline(), "`launchpad fleet up` failed"
            watchdog.cancel()
            yield Fleet(directory / "up")
        finally:
            watchdog.cancel()
            process.kill()
