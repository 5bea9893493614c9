"""Extracts the installers' logs and the warnings from the events of a run, which launchpad has redacted."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from launchpad import json_lines

# launchpad reports the log of a detached installer as progress and warnings: `MKE install: ...`.
INSTALLER_MESSAGE = re.compile(r"(MKE|MSR) [a-z -]+: ")

# The titles of the commands that run an installer in the foreground. The answers already have the CA.
INSTALLER_COMMAND = re.compile(r"(ask|start) the (MKE|MSR) (?!.*dump-certs)")


def read(directory: Path) -> dict[str, Any]:
    titles: dict[int, str] = {}
    logs: dict[str, list[str]] = {}
    warnings = []
    for event in json_lines((directory / "events.jsonl").read_text(encoding="utf-8")):
        kind, host = event["event"], event.get("host") or "cluster"
        if kind == "command-started" and INSTALLER_COMMAND.match(event["command"]):
            titles[event["id"]] = event["command"]
        elif kind == "output-line" and event["id"] in titles:
            logs.setdefault(f"{host}: {titles[event['id']]}", []).append(event["line"])
        elif kind in ("progress", "warning") and INSTALLER_MESSAGE.match(event["message"]):
            operation, line = event["message"].split(": ", 1)
            logs.setdefault(f"{host}: {operation}", []).append(f"{event['at_ms'] // 1000} s: {line}")
        elif kind == "warning":
            warnings.append(f"{host}: {event['message']}")
    return {"installers": logs, "warnings": warnings}
