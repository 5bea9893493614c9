"""The stand-in Windows host of the parent directory: runs command lines, and shows the state of the host."""

import contextlib
import os
import shlex
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import IO

from fleet import WORKER, WORKER_ADDRESS, Fleet
from launchpad import BINARY, TIMEOUT

HERE = Path(__file__).absolute().parent
HOST = HERE.parent / "host"
# Exit statuses have 8 bits on Linux.
WIDE = {status % 256: status for status in (1641, 3010, 9009)}


class Windows:
    """A host without an engine."""

    def __init__(self, root: Path, cache: Path) -> None:
        self.root = root
        self.fleet: Fleet | None = None
        self.processes: set[subprocess.Popen] = set()
        self.environment = {
            "PATH": os.environ["PATH"],
            "PWSH": os.environ["PWSH"],
            "WINDOWS_ROOT": str(root),
            "WINDOWS_CACHE": str(cache),
            "WINDOWS_NAME": WORKER,
            "WINDOWS_ADDRESS": WORKER_ADDRESS,
        }
        subprocess.run([HOST, "create"], env=self.environment, timeout=TIMEOUT, check=True)

    def connect(self, fleet: Fleet, pipe: Path, web: str) -> None:
        """Gives the host the engine and the clock of a fleet, and a web server."""
        self.fleet = fleet
        self.environment |= {"LAUNCHPAD": str(BINARY), "WINDOWS_ENGINE": str(pipe), "WINDOWS_WEB": web}
        for name in ("docker", "hook"):
            line = shlex.join([sys.executable, "-BS", str(HERE / "engine.py"), str(fleet.directory), name])
            program = self.root / name
            program.write_text(f'#!/bin/sh\nexec {line} "$@"\n')
            program.chmod(0o700)
            self.environment[f"WINDOWS_{name.upper()}"] = str(program)

    def run(self, line: str, login: dict[str, str], read: Callable[[], bytes], write: Callable[[str, bytes], None]) -> int:
        """Runs a command line, and returns its status. `login` has the variables that depend on the listener."""
        clock = {"WINDOWS_CLOCK": str(self.fleet.clock_offset() if self.fleet else 0)}
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            [HOST, "login", line], stdin=pipe, stdout=pipe, stderr=pipe, env=self.environment | login | clock, start_new_session=True
        )
        self.processes.add(process)

        def feed(stdin: IO[bytes]) -> None:
            # A command can end before its input does.
            with contextlib.suppress(BrokenPipeError), stdin:
                while piece := read():
                    stdin.write(piece)
                    stdin.flush()

        def forward(name: str) -> None:
            with getattr(process, name) as stream:
                while piece := stream.read1():
                    write(name, piece)

        threading.Thread(target=feed, args=[process.stdin], daemon=True).start()
        errors = threading.Thread(target=forward, args=["stderr"], daemon=True)
        errors.start()
        forward("stdout")
        errors.join()
        status = process.wait()
        self.processes.discard(process)
        return WIDE.get(status, status if status >= 0 else 1)

    def close(self) -> None:
        """Kills the commands that still run."""
        for process in list(self.processes):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    def path(self, path: str) -> Path:
        """Returns the local path of a path below `C:\\`."""
        return self.root / "c" / path.removeprefix("C:\\").replace("\\", "/")

    def state(self, name: str) -> str:
        """Returns one of the state files that the README of the parent directory lists."""
        file = self.root / name
        return file.read_text() if file.exists() else ""

    def events(self) -> list[str]:
        """Returns all installs, starts, stops and reboots so far."""
        return [line.removeprefix("event ") for line in self.state("calls.log").splitlines() if line.startswith("event ")]

    def files(self) -> dict[str, int]:
        """Returns everything on the drive and all variables of the machine, with the time of the last change of each file."""
        found = [*self.root.glob("c/**/*"), *self.root.glob("machine/*")]
        return {str(one.relative_to(self.root)): 0 if one.is_dir() else one.lstat().st_mtime_ns for one in found}
