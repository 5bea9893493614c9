"""Runs launchpad, and reads its output."""

from __future__ import annotations

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

# The exit statuses of wrong usage, and of a plan that has changes.
USAGE, PENDING = 2, 3

# The passphrase of real backups.
DROPPED_VARIABLES = ("MKE_BACKUP_PASSPHRASE",)


class Stop(Exception):
    """A reason not to continue, as a phrase."""


@dataclass
class Finished:
    status: int
    stdout: str
    stderr: str

    def json(self) -> Any:
        """Returns the output of `--json`, which is empty if launchpad has crashed."""
        return json.loads(self.stdout) if self.stdout.strip() else {}


@dataclass
class Launchpad:
    binary: str
    path: str
    config: Any = None
    variables: dict[str, str] = field(default_factory=dict)
    skipped_checks: list[str] = field(default_factory=list)
    # Until the file at `path` has `config`, launchpad reads it from standard input.
    is_saved: bool = False

    @property
    def spec(self) -> Any:
        return self.config["spec"]

    @property
    def skip_flags(self) -> list[str]:
        return [f"--skip-check={check}" for check in self.skipped_checks]

    def execute(self, *words: str, stdin: str = "", is_shown: bool = False) -> Finished:
        """Runs launchpad with exactly these arguments. With `is_shown`, its messages go to the terminal."""
        environment = {name: value for name, value in os.environ.items() if name not in DROPPED_VARIABLES}
        signals = []
        with subprocess.Popen(
            [self.binary, *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=None if is_shown else subprocess.PIPE,
            encoding="utf-8",
            errors="replace",
            env=environment | self.variables,
        ) as process:

            def note_signal(number: int, _frame: object) -> None:
                # launchpad must be able to finish its step. It gets Ctrl-C from the terminal.
                signals.append(number)
                if number == signal.SIGTERM:
                    process.terminate()

            handlers = {number: signal.signal(number, note_signal) for number in (signal.SIGINT, signal.SIGTERM)}
            try:
                stdout, stderr = process.communicate(stdin)
            finally:
                for number, handler in handlers.items():
                    signal.signal(number, handler)
        finished = Finished(process.returncode, stdout, self.with_path(stderr or ""))
        if signals:
            raise Interrupted(finished)
        return finished

    def run(self, *words: str, command: Sequence[str] = (), stdin: str = "", is_shown: bool = False) -> Finished:
        """Runs a command with the configuration and `--json`. `stdin` requires a saved configuration."""
        path, stdin = (self.path, stdin) if self.is_saved else ("-", json.dumps(self.config, ensure_ascii=False))
        rest = ["--", *command] if command else []
        return self.execute(*words, "--json", "--config", path, *rest, stdin=stdin, is_shown=is_shown)

    def require(self, problem: str, *words: str) -> Any:
        """Returns the output of a command that only reads. If it fails, shows its messages, and stops."""
        ran = self.run(*words)
        if ran.status not in (0, PENDING):
            say(ran.stderr.rstrip())
            raise Stop(f"{problem}; see above")
        return ran.json()

    def each_host(self, *words: str, command: Sequence[str] = (), stdin: str = "") -> list[Any]:
        """Runs `exec` or `download` as root, and returns the answer of each selected host."""
        ran = self.run(*words, "--all", "--parallel", "--sudo", "--timeout", "2m", command=command, stdin=stdin)
        if ran.status != 0 and not ran.stdout.startswith('{"'):
            raise Stop(f"`launchpad {words[0]}` exited with {ran.status}: {ran.stderr.strip()}")
        return json_lines(ran.stdout)

    def on_hosts(self, selection: Sequence[str], *command: str) -> dict[str, str]:
        """Runs a command as root, and returns the output of each host. All must answer."""
        answers = self.each_host("exec", *selection, command=command)
        unread = [f"\n  {one['host']}: {self.with_path(reason(one))}" for one in answers if one["status"] != 0]
        if unread or not answers:
            raise Stop(f"cannot read these hosts as root:{''.join(unread)}")
        return {one["host"]: one["stdout"] for one in answers}

    def with_path(self, text: str) -> str:
        """Makes the hints in a text name the file instead of standard input, so that they can be pasted."""
        return re.sub(r"--config -(?=[\s`]|$)", lambda _: f"--config {shlex.quote(self.path)}", text)


class Interrupted(KeyboardInterrupt):
    """A signal has ended a command."""

    def __init__(self, finished: Finished) -> None:
        self.finished = finished


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def json_lines(text: str) -> list[Any]:
    # `splitlines` would also split at the Unicode separators inside a string.
    return [json.loads(line) for line in text.split("\n") if line.strip()]


def reason(answer: Any) -> str:
    """Describes why `exec` has failed on a host."""
    error = answer["error"]
    if not error:
        return str(answer["stderr"].strip() or f"exit status {answer['status']}")
    text = ": ".join([error["message"], *error.get("causes", [])])
    return f"{text}; {error['hint']}" if error.get("hint") else text


def describe_error(error: Exception) -> str:
    """Describes an exception. For a bug of this program, that includes its place."""
    if isinstance(error, (Stop, OSError)):
        return str(error)
    place, frame = "", error.__traceback__
    while frame:
        directory, name = os.path.split(frame.tb_frame.f_code.co_filename)
        if directory == os.path.dirname(__file__):
            place = f" in {name}:{frame.tb_lineno}"
        frame = frame.tb_next
    return f"unexpected {type(error).__name__}{place}: {error}; report this as a bug of qualify"
