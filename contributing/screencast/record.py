#!/usr/bin/env python3
"""Records a plan and a rolling upgrade on simulated hosts as docs/upgrade.svg.

The output is real; only the prompt, the typing and the pace are added.
Requires Linux, and the tools of requirements.txt on the PATH.
"""

from __future__ import annotations

import argparse
import errno
import fcntl
import json
import os
import re
import select
import shlex
import shutil
import signal
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory

DOCS = Path(__file__).resolve().parents[2] / "docs"
OLD_CHANNEL = "stable-23.0"
NEW_CHANNEL = "stable-25.0"
OPENING = "launchpad status"
# Each command with its exit status, the seconds that its output takes, and the seconds to read it.
SCENES = [
    (f"sed -i 's/{OLD_CHANNEL}/{NEW_CHANNEL}/' launchpad.yaml", 0, 0.0, 0.6),
    ("launchpad plan", 3, 0.6, 7.0),
    ("launchpad apply --yes", 0, 18.0, 5.0),
]
# The image then fits GitHub's README column without scaling.
COLUMNS = 96
ROWS = 27
MAX_BYTES = 300_000
TIMEOUT_SECONDS = 300
PROMPT = "\x1b[32m$\x1b[0m "

# Terminal output, and the seconds until the next frame.
Frame = tuple[str, float]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the launchpad binary to record")
    binary = parser.parse_args().binary.resolve()
    if not shutil.which(binary):
        parser.error(f"`{binary}` is not an executable file")
    if not shutil.which("termtosvg-ng"):
        parser.error("termtosvg-ng is not on the PATH; `./dev docs` installs it")
    # Exit through an exception, so that the cleanup runs.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    with TemporaryDirectory() as directory:
        home = Path(directory)
        (home / "launchpad").symlink_to(binary)
        render(record(home), DOCS / "upgrade.svg")


def record(home: Path) -> list[Frame]:
    tutorial = (DOCS / "tutorial.yaml").read_text()
    (home / "old.yaml").write_text(tutorial.replace(NEW_CHANNEL, OLD_CHANNEL))
    start = "launchpad fleet up old.yaml --directory fleet --from installed --seed 1 --time scaled=10"
    with spawn(start, home, home) as (_, terminal):
        read(terminal, until="launchpad fleet down")
        # Viewers that do not animate show only the first frame.
        frames = [(f"{PROMPT}{OPENING}\r\n{run(OPENING, 0, home)}{PROMPT}", 3.0)]
        for command, status, seconds, pause in SCENES:
            frames += [(key, 0.025) for key in command]
            frames.append(("\r\n", 0.2))
            frames += pace(run(command, status, home), seconds)
            frames.append((PROMPT, pause))
    return frames


def run(command: str, expected: int, home: Path) -> str:
    with spawn(command, home, home / "fleet") as (process, terminal):
        output = read(terminal)
        status = process.wait(TIMEOUT_SECONDS)
    if status != expected:
        sys.exit(f"{output}\nerror: `{command}` exited with {status} instead of {expected}")
    if home.name in output:
        sys.exit(f"{output}\nerror: `{command}` printed a local path")
    return output


@contextmanager
def spawn(command: str, home: Path, directory: Path) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Starts a command on a new terminal, and kills it at the end of the block."""
    terminal, child = os.openpty()
    fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("4H", ROWS, COLUMNS, 0, 0))
    process = subprocess.Popen(
        shlex.split(command),
        cwd=directory,
        env={"HOME": str(home), "PATH": f"{home}:{os.environ['PATH']}", "TERM": "xterm", "LANG": "C.UTF-8"},
        stdin=child,
        stdout=child,
        stderr=child,
    )
    try:
        os.close(child)
        yield process, terminal
    finally:
        process.kill()
        process.wait(TIMEOUT_SECONDS)
        os.close(terminal)


def read(terminal: int, until: str | None = None) -> str:
    """Reads until the given text appears or, by default, until the command exits."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    output = b""
    while until is None or until.encode() not in output:
        remaining = deadline - time.monotonic()
        if remaining <= 0 or not select.select([terminal], [], [], remaining)[0]:
            sys.exit(f"{output.decode()}\nerror: timed out after {TIMEOUT_SECONDS} s")
        try:
            output += os.read(terminal, 65536)
        except OSError as error:
            # Linux reports a closed terminal as EIO.
            if error.errno != errno.EIO:
                raise
            if until is not None:
                sys.exit(f"{output.decode()}\nerror: the command exited before it printed `{until}`")
            break
    return output.decode()


def pace(output: str, seconds: float) -> list[Frame]:
    """Spreads output over a fixed time, however long the command took."""
    # Each redraw of the live lines starts by moving the cursor up.
    redraws = re.split(r"(?=\r\x1b\[\d+A)", output)
    # Redraws that differ only in their timers become one frame.
    timer = re.compile(r" +(\d+m )?[\d.]+s\b")
    states = [list(group) for _, group in groupby(redraws, lambda text: timer.sub("", text))]
    # Brief states pass quickly, and the limit keeps long waits from taking all the time.
    weights = [min(len(state), 6) for state in states]
    return [("".join(state), seconds * weight / sum(weights)) for state, weight in zip(states, weights)]


def render(frames: list[Frame], destination: Path) -> None:
    # The format is asciicast v2.
    events: list[object] = [{"version": 2, "width": COLUMNS, "height": ROWS}]
    elapsed = 0.0
    for text, seconds in frames:
        events.append([elapsed, "o", text])
        elapsed += seconds
    last_pause_ms = round(frames[-1][1] * 1000)
    options = ["--template=window_frame", "--min-frame-duration=70", f"--loop-delay={last_pause_ms}"]
    # A rename is atomic only within one file system.
    with TemporaryDirectory(dir=destination.parent) as directory:
        cast = Path(directory, "recording.cast")
        image = Path(directory, "recording.svg")
        cast.write_text("".join(f"{json.dumps(event)}\n" for event in events))
        subprocess.run(["termtosvg-ng", "render", cast, image, *options], check=True, timeout=TIMEOUT_SECONDS)
        size = image.stat().st_size
        if size > MAX_BYTES:
            sys.exit(f"error: the recording has {size} bytes; the limit is {MAX_BYTES}")
        image.replace(destination)
    print(f"wrote {destination}: {elapsed:.0f} s, {size // 1000} kB")


if __name__ == "__main__":
    main()
