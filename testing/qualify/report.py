"""Writes the two files that a volunteer shares: a page for readers, and the evidence."""

from __future__ import annotations

import json
from collections import Counter
from dataclasses import asdict
from pathlib import Path

from state import PASSED, State, replace

# These limits keep the report on one page.
MAX_FINDINGS, MAX_FINDING_LENGTH = 8, 280


def write(directory: Path, state: State) -> None:
    attempts = [asdict(attempt) for attempt in state.attempts]
    answers = {"hosts": state.hosts, "skipped_checks": state.skipped_checks, "attempts": attempts}
    replace(directory / "answers.json", json.dumps(answers, indent=1) + "\n")
    replace(directory / "report.md", page(state))


def page(state: State) -> str:
    versions = " and ".join(dict.fromkeys(attempt.launchpad for attempt in state.attempts))
    hosts = ", ".join(f"{count} x {kind}" for kind, count in Counter(state.hosts).items())
    skipped = f"Skipped checks: {', '.join(state.skipped_checks)}" if state.skipped_checks else ""
    parts = [
        f"# Qualification of {versions}",
        f"Hosts: {hosts}",
        skipped,
        table(state),
        verdicts(state),
        findings(state),
    ]
    return "\n\n".join(filter(None, parts)) + "\n"


def table(state: State) -> str:
    lines = ["| step | result | engines | MKE | MSR | duration |", "|---|---|---|---|---|---|"]
    for step in state.steps:
        cells = ["not run", "", "", "", ""]
        if attempts := state.attempts_at(step):
            last = attempts[-1]
            result = last.result if last.result == PASSED else f"**{last.result}**"
            result += f" (attempt {len(attempts)})" if len(attempts) > 1 else ""
            cells = [result, *(last.versions.get(key, "") for key in ("mcr", "mke", "msr")), f"{last.seconds} s"]
        lines.append(f"| {' | '.join([step, *cells])} |")
    return "\n".join(lines)


def verdicts(state: State) -> str:
    checks = [attempt.evidence["verdicts"] for attempt in state.attempts if "verdicts" in attempt.evidence]
    if not checks:
        return ""
    counts = Counter(one["result"] for one in checks[-1]["assumptions"])
    commands: dict[str, list[str]] = {}
    for one in checks[-1]["commands"]:
        commands.setdefault(one["result"], []).append(one["id"])
    lines = [f"- assumptions: {', '.join(f'{result} {count}' for result, count in counts.items())}"]
    lines += [f"- {result}: {', '.join(ids)}" for result, ids in commands.items()]
    return "\n".join(["## Last `check cluster`", "", *lines])


def findings(state: State) -> str:
    # The first finding of each attempt comes first, so that one attempt with many cannot hide the others.
    ranked = [(rank, one.step, text) for one in reversed(state.attempts) for rank, text in enumerate(one.findings)]
    steps = {text: step for _, step, text in sorted(ranked, key=lambda finding: finding[0])}
    shown = sorted(list(steps)[:MAX_FINDINGS], key=lambda text: state.steps.index(steps[text]))
    lines = [f"- {steps[text]}: {shorten(text)}" for text in shown]
    if len(steps) > len(shown):
        lines.append(f"- {len(steps) - len(shown)} more in `answers.json`")
    return "\n".join(["## Findings", "", *lines]) if lines else ""


def shorten(text: str) -> str:
    line = " ".join("".join(char if char.isprintable() else " " for char in text).split())
    return line if len(line) <= MAX_FINDING_LENGTH else f"{line[:MAX_FINDING_LENGTH]}..."
