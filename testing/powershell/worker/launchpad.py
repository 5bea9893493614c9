"""Runs the launchpad binary."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

BINARY = Path(os.environ.get("LAUNCHPAD", Path(__file__).parents[3] / "target/debug/launchpad")).absolute()
# Timeouts only detect hangs.
TIMEOUT = 300


@dataclass
class Ran:
    """The result of a command."""

    status: int
    stdout: str
    stderr: str


class Launchpad:
    """A user with a home directory, a configuration, and no other environment."""

    def __init__(self, home: Path, hosts: list[dict]) -> None:
        self.home = home
        self.environment = {"HOME": str(home)}
        self.spec: dict = {
            "hosts": hosts,
            "mcr": {"channel": "stable-23.0"},
            "mke": {
                "version": "3.8.8",
                "imageRepo": "registry.example.net/mirantis",
                "adminUsername": "admin",
                "adminPassword": "simulated-password",
                "installFlags": ["--calico-vxlan=true"],
            },
        }

    def write_config(self) -> None:
        config = {"apiVersion": "launchpad.mirantis.com/mke/v1.6", "kind": "mke", "metadata": {"name": "life"}}
        (self.home / "launchpad.yaml").write_text(json.dumps({**config, "spec": self.spec}, indent=2))

    def run(self, *words: str, status: int | None = 0, stdin: bytes = b"") -> Ran:
        """Runs a command, and checks its exit status unless `status` is None."""
        self.write_config()
        done = subprocess.run(
            [BINARY, *words], input=stdin, capture_output=True, cwd=self.home, env=self.environment, timeout=TIMEOUT, check=False
        )
        ran = Ran(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))
        # pytest shows this if the test fails.
        print(f"$ launchpad {' '.join(words)}\n{ran.stdout}{ran.stderr}")
        assert status in (None, ran.status), f"`launchpad {words[0]}` exited with {ran.status}:\n{ran.stderr[-2000:]}"
        return ran
