"""What a qualification has done, and the directory that keeps it for `--continue`."""

from __future__ import annotations

import fcntl
import json
import os
import shlex
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from launchpad import Launchpad, Stop

# The results of an attempt. After the first two, the next step follows.
PASSED, WRONG, FAILED, INTERRUPTED = "passed", "wrong assumption", "failed", "interrupted"


@dataclass
class Attempt:
    """One execution of a step. All of it is shared."""

    step: str
    launchpad: str
    # This stays if the program is killed.
    result: str = INTERRUPTED
    seconds: int = 0
    versions: dict[str, str] = field(default_factory=dict)
    findings: list[str] = field(default_factory=list)
    evidence: dict[str, Any] = field(default_factory=dict)


@dataclass
class State:
    name: str
    steps: list[str]
    # The role and the system of each host.
    hosts: list[str]
    # The versions that the upgrade has yet to write to the configuration.
    targets: dict[str, str]
    upgrade_flags: list[str]
    skipped_checks: list[str]
    backup: str = ""
    attempts: list[Attempt] = field(default_factory=list)

    def attempts_at(self, step: str) -> list[Attempt]:
        return [attempt for attempt in self.attempts if attempt.step == step]

    def remaining(self) -> list[str]:
        done = {attempt.step for attempt in self.attempts if attempt.result in (PASSED, WRONG)}
        return [step for step in self.steps if step not in done]


class Directory:
    def __init__(self, path: Path) -> None:
        self.path = path.absolute()
        self.report = self.path / "report"
        self.private = self.path / "private"
        self.config = self.private / "launchpad.yaml"
        self.variables = self.private / "variables.sh"
        self.state = self.private / "state.json"
        self.backup_flags = ("--backup-dir", str(self.private / "backups"))

    def create(self) -> None:
        self.report.mkdir(parents=True)
        self.private.mkdir(mode=0o700)
        self.lock()

    def open(self) -> tuple[State, dict[str, str]]:
        """Returns the saved state and variables."""
        if not self.state.exists():
            raise Stop(f"`{self.path}` has no unfinished qualification")
        self.lock()
        try:
            saved = json.loads(self.state.read_bytes())
            saved["attempts"] = [Attempt(**one) for one in saved["attempts"]]
            words = shlex.split(self.variables.read_bytes().decode())
            return State(**saved), dict(word.split("=", 1) for word in words if word != "export")
        except (ValueError, LookupError, TypeError) as error:
            raise Stop(f"`state.json` or `variables.sh` in `{self.private}` is damaged: {error}") from error

    def lock(self) -> None:
        """Locks the directory until this process ends."""
        try:
            fcntl.flock(os.open(self.private / "lock", os.O_CREAT | os.O_WRONLY, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise Stop(f"the qualification in `{self.path}` is still running") from error

    def save(self, launchpad: Launchpad, state: State) -> None:
        """From now on, launchpad reads a file that its hints can name."""
        exports = [f"export {name}={shlex.quote(value)}\n" for name, value in launchpad.variables.items()]
        replace(self.variables, "".join(exports))
        replace(self.config, json.dumps(launchpad.config, indent=2, ensure_ascii=False) + "\n")
        replace(self.state, json.dumps(asdict(state)))
        launchpad.path, launchpad.is_saved = str(self.config), True


def replace(path: Path, text: str) -> None:
    """Writes a private file atomically."""
    new = path.with_suffix(".new")
    new.touch(mode=0o600)
    new.write_bytes(text.encode())
    new.replace(path)
