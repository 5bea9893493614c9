"""Runs the steps of a qualification, and records what they show."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import events
import hosts
import inventory
import report
import upgrade
from configuration import add_engine_label, has_msr
from launchpad import (
    PENDING,
    Finished,
    Interrupted,
    Launchpad,
    Stop,
    describe_error,
    say,
)
from redaction import redact
from state import FAILED, PASSED, WRONG, Attempt, Directory, State

# MKE starts some containers a minute after others, so only a failure of `check cluster` that lasts counts.
SETTLE_SECONDS, POLL_SECONDS = 120, 10

# Waiting does not change these assumptions.
CONSTANT_ASSUMPTIONS = {"installer-help", "mke-logout"}

UPGRADE_STEPS = ("upgrade", "check cluster after the upgrade")

# The inventory is taken after these steps, and after a failure.
INVENTORY_STEPS = ("check cluster", "check cluster after the upgrade", "restore")


class Qualification:
    def __init__(self, launchpad: Launchpad, directory: Directory, state: State) -> None:
        self.launchpad = launchpad
        self.directory = directory
        self.state = state

    @property
    def attempt(self) -> Attempt:
        return self.state.attempts[-1]

    def run(self) -> None:
        """Runs the remaining steps, until one fails."""
        version = self.launchpad.execute("--version").stdout.strip()
        for step in self.state.remaining():
            say(f"\n==> qualify, step {self.state.steps.index(step) + 1} of {len(self.state.steps)}: {step}")
            self.state.attempts.append(Attempt(step, version))
            self.save()
            try:
                self.run_step(step)
                self.attempt.versions = self.versions()
                if step in INVENTORY_STEPS or self.attempt.result == FAILED:
                    say("==> qualify: taking the inventory")
                    self.record(inventory=inventory.take(self.launchpad))
            finally:
                self.save()
            if self.attempt.result == FAILED:
                return

    def run_step(self, step: str) -> None:
        started = time.monotonic()
        try:
            STEPS[step](self)
            self.attempt.result = WRONG if self.attempt.findings else PASSED
        except Exception as error:  # noqa: BLE001 - even a bug must leave a report, and a way to continue
            self.note(describe_error(error))
            self.attempt.result = FAILED
        finally:
            self.attempt.seconds = round(time.monotonic() - started)

    def check_cluster(self) -> None:
        path = self.directory.private / "answers.json"
        earlier = [one.evidence.get("verdicts", {}) for one in self.state.attempts if one.result == WRONG]
        lasting = CONSTANT_ASSUMPTIONS.union(*map(failing, earlier))
        deadline = time.monotonic() + SETTLE_SECONDS
        while True:
            path.unlink(missing_ok=True)
            ran = self.launchpad.run("check", "cluster", "--out", str(path), is_shown=True)
            wrong = failing(ran.json())
            if ran.status == 0 or (wrong and wrong.keys() <= lasting) or time.monotonic() >= deadline:
                break
            say(f"==> qualify: waiting for {', '.join(wrong) or 'the hosts'}; trying again in {POLL_SECONDS} s")
            time.sleep(POLL_SECONDS)
        if path.exists():
            self.record(verdicts=ran.json(), answers=json.loads(path.read_bytes()))
        if ran.status != 0 and not wrong:
            raise self.failure("check cluster", ran)
        for name, cause in wrong.items():
            self.note(f"`{name}` fails: {cause}")

    def empty_plan(self) -> None:
        ran = self.launchpad.run("plan", *self.launchpad.skip_flags, is_shown=True)
        if ran.status == PENDING:
            for step in ran.json()["steps"]:
                self.note(f"{step['host']}: the plan still has `{step['what']}`: {step['why']}")
        elif ran.status != 0:
            raise self.failure("plan", ran)

    def change_setting(self) -> None:
        add_engine_label(self.launchpad.spec, "launchpad.qualify=changed")
        self.apply()

    def roll(self) -> None:
        self.change("roll", "--reboot", "--yes")

    def upgrade(self) -> None:
        upgrade.set_versions(self.launchpad.spec, self.state.targets)
        # After a failure, the user can correct the versions in the file.
        self.state.targets = {}
        upgrade.copy_force_minimums(self.launchpad.spec["mke"])
        self.apply(*self.state.upgrade_flags)

    def back_up(self) -> None:
        self.state.backup = Path(self.command("backup", *self.directory.backup_flags)["backups"][0]).name

    def restore(self) -> None:
        msr = ["--msr"] if has_msr(self.launchpad.spec) else []
        self.change("restore", self.state.backup, "--yes", *self.directory.backup_flags, *msr)

    def reset(self) -> None:
        self.change("reset", "--force")

    def apply(self, *flags: str) -> None:
        self.change("apply", "--yes", *self.directory.backup_flags, *flags)

    def change(self, *words: str) -> None:
        result = self.command(*words, *self.launchpad.skip_flags)
        # After a failure, the user may have completed the step with the command of a hint.
        if result["steps_done"] == 0 and len(self.state.attempts_at(self.attempt.step)) == 1:
            self.note(f"`launchpad {words[0]}` has changed nothing")

    def command(self, *words: str) -> Any:
        """Runs a command that must succeed, and returns its result."""
        self.save()
        try:
            ran = self.launchpad.run(*words, is_shown=True)
        except Interrupted as interrupted:
            self.record_logs(interrupted.finished)
            raise
        self.record_logs(ran)
        if ran.status != 0:
            raise self.failure(words[0], ran)
        return ran.json()

    def failure(self, command: str, ran: Finished) -> Stop:
        failures = ran.json().get("failures") or []
        self.record(failures=failures)
        if not failures:
            return Stop(f"`launchpad {command}` exited with {ran.status}")
        first = failures[0]
        text = ": ".join(filter(None, [first.get("host"), first.get("phase"), first["message"], *first["causes"]]))
        check = f"[{first['id']}] " if first.get("id") else ""
        return Stop(check + text + (f" (and {len(failures) - 1} more)" if failures[1:] else ""))

    def versions(self) -> dict[str, str]:
        """Returns the versions that the hosts report."""

        def ask(product: str) -> str:
            ran = self.launchpad.run("describe", product)
            return str(ran.json().get("version") or ("-" if ran.status == 0 else "unknown"))

        try:
            engines = ", ".join(sorted({row["engine"] or "unknown" for row in hosts.describe(self.launchpad)}))
        except Stop:
            engines = "unknown"
        return {"mcr": engines, "mke": ask("mke"), "msr": ask("msr") if has_msr(self.launchpad.spec) else "-"}

    def record_logs(self, ran: Finished) -> None:
        if directory := ran.json().get("directory"):
            self.record(logs=inventory.or_unknown(lambda: events.read(Path(directory))))

    def record(self, **evidence: Any) -> None:
        self.attempt.evidence.update(redact(evidence, self.launchpad.variables.values()))

    def note(self, finding: str) -> None:
        self.attempt.findings.append(redact(finding, self.launchpad.variables.values()))
        say(f"==> qualify: recorded: {report.shorten(self.attempt.findings[-1])}")

    def save(self) -> None:
        self.directory.save(self.launchpad, self.state)
        report.write(self.directory.report, self.state)


STEPS: dict[str, Callable[[Qualification], None]] = {
    "install": Qualification.apply,
    "check cluster": Qualification.check_cluster,
    "empty plan": Qualification.empty_plan,
    "changed setting": Qualification.change_setting,
    "roll --reboot": Qualification.roll,
    "upgrade": Qualification.upgrade,
    "check cluster after the upgrade": Qualification.check_cluster,
    "backup": Qualification.back_up,
    "restore": Qualification.restore,
    "reset": Qualification.reset,
}


def failing(verdicts: Any) -> dict[str, str]:
    """Returns the reason of each assumption that fails."""
    return {one["id"]: one["reason"] for one in verdicts.get("assumptions", []) if one["result"] == "fails"}
