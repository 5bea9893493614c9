#!/usr/bin/env python3
"""Takes spare hosts through the life of a cluster with launchpad's ordinary commands. See README.md."""

from __future__ import annotations

import argparse
import os
import secrets
import shlex
import shutil
import signal
import sys
import time
from pathlib import Path
from typing import Any

import configuration
import hosts
import report
import upgrade
from launchpad import USAGE, Launchpad, Stop, describe_error, say
from state import WRONG, Directory, State
from steps import STEPS, UPGRADE_STEPS, Qualification

FAILED, REFUSED, INTERRUPTED = 1, 2, 130


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    qualification = None
    try:
        qualification = resume(arguments) if arguments.resume else start(arguments)
        try:
            qualification.run()
        finally:
            conclude(qualification)
    except KeyboardInterrupt:
        return INTERRUPTED
    except Exception as error:  # noqa: BLE001 - a traceback does not say what has become of the hosts
        say(f"error: {describe_error(error)}" + ("" if qualification else "\nNo host was changed."))
        return FAILED if qualification else REFUSED
    state = qualification.state
    return FAILED if state.remaining() or any(attempt.result == WRONG for attempt in state.attempts) else 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev qualify", description=__doc__)
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("config", nargs="?", help="a launchpad.yaml with spare hosts")
    source.add_argument(
        "--continue", dest="resume", metavar="DIR", type=Path, help="continue at the step that has failed"
    )
    parser.add_argument("--upgrade-mke", metavar="VERSION", help="also upgrade MKE to this version")
    parser.add_argument("--upgrade-msr", metavar="VERSION", help="also upgrade MSR to this version")
    parser.add_argument("--upgrade-channel", metavar="CHANNEL", help="also upgrade the engines to this channel")
    parser.add_argument(
        "--skip-check", metavar="ID", action="append", default=[], help="pass this on to launchpad (repeatable)"
    )
    parser.add_argument("--out", metavar="DIR", type=Path, help="a new directory [default: the name of the cluster]")
    parser.add_argument("--yes", action="store_true", help="do not ask")
    arguments = parser.parse_args()
    wanted = {"mcr": arguments.upgrade_channel, "mke": arguments.upgrade_mke, "msr": arguments.upgrade_msr}
    arguments.targets = {block: value for block, value in wanted.items() if value}
    if arguments.resume and (arguments.targets or arguments.out):
        parser.error(
            "`--continue` takes only `--skip-check` and `--yes`; to correct a failed upgrade, edit DIR/private/launchpad.yaml"
        )
    return arguments


def start(arguments: argparse.Namespace) -> Qualification:
    """Prepares a new qualification. Changes no host."""
    name = f"qualify-{time.strftime('%Y%m%d')}-{secrets.token_hex(3)}"
    directory = Directory(arguments.out or Path(name))
    launchpad = Launchpad(find_binary(), arguments.config)
    if directory.path.exists():
        other = f", or run `{continue_command(launchpad, directory)}`" if directory.state.exists() else ""
        raise Stop(f"`{directory.path}` exists: pass a new directory to `--out`{other}")
    configuration.load(launchpad)
    configuration.make_own(launchpad, name)
    skip_checks(launchpad, arguments.skip_check)
    upgrade_flags = upgrade.plan(launchpad, arguments.targets) if arguments.targets else []
    say("==> qualify: checking the hosts")
    hosts.require_spare(launchpad)
    launchpad.require("launchpad would refuse the install", "plan", *launchpad.skip_flags)
    rows = hosts.describe(launchpad)
    confirm(launchpad, f"These hosts become the cluster `{name}`, are rebooted,", rows, is_confirmed=arguments.yes)

    steps = [step for step in STEPS if arguments.targets or step not in UPGRADE_STEPS]
    kinds = [f"{row['role']} ({row['os']})" for row in rows]
    state = State(name, steps, kinds, arguments.targets, upgrade_flags, launchpad.skipped_checks)
    # launchpad generates no key for an unattended backup outside its own directory.
    launchpad.variables["MKE_BACKUP_PASSPHRASE"] = secrets.token_hex(16)
    directory.create()
    directory.save(launchpad, state)
    return Qualification(launchpad, directory, state)


def resume(arguments: argparse.Namespace) -> Qualification:
    """Prepares the rest of a qualification, with any edits of its configuration. Changes no host."""
    directory = Directory(arguments.resume)
    state, variables = directory.open()
    launchpad = Launchpad(find_binary(), str(directory.config), variables=variables)
    configuration.load(launchpad)
    configuration.make_own(launchpad, state.name)
    skip_checks(launchpad, [*state.skipped_checks, *arguments.skip_check])
    state.skipped_checks = launchpad.skipped_checks
    if remaining := state.remaining():
        say("==> qualify: checking the hosts")
        hosts.require_own(launchpad, state.name, may_be_spare=remaining[0] in ("install", "reset"))
        fate = f"These hosts of `{state.name}` continue with the step `{remaining[0]}`,"
        confirm(launchpad, fate, hosts.describe(launchpad), is_confirmed=arguments.yes)
    return Qualification(launchpad, directory, state)


def find_binary() -> str:
    name = os.environ.get("LAUNCHPAD", "launchpad")
    path = shutil.which(name)
    if not path:
        raise Stop(f"cannot run `{name}`: set `LAUNCHPAD` to the path of launchpad")
    return os.path.abspath(path)


def skip_checks(launchpad: Launchpad, values: list[str]) -> None:
    launchpad.skipped_checks = sorted({check for value in values for check in value.split(",")})
    if values:
        # The ids are saved, so an invalid one would fail every later attempt.
        ran = launchpad.run("reset", "--dry-run", *launchpad.skip_flags)
        if ran.status == USAGE:
            raise Stop(ran.stderr.split("error: ", 1)[-1].split("\n\n")[0].strip())


def confirm(launchpad: Launchpad, fate: str, rows: list[Any], *, is_confirmed: bool) -> None:
    say(f"{fate} and are reset with all engine data:")
    for row in rows:
        say(f"  {row['role']:8} {row['address']:24} {row['hostname'] or 'unknown':24} {row['os']}")
    for flag in configuration.shared_resources(launchpad.spec):
        say(f"MSR will use `{flag}`, which must not belong to another cluster.")
    if not is_confirmed:
        print("Type `yes` if nothing on these hosts is needed: ", end="", file=sys.stderr, flush=True)
        if sys.stdin.readline().strip() != "yes":
            raise Stop("not confirmed: type `yes`, or pass `--yes`")


def conclude(qualification: Qualification) -> None:
    """Shows the report, and the next steps."""
    launchpad, directory, state = qualification.launchpad, qualification.directory, qualification.state
    remaining = state.remaining()
    if not remaining:
        shutil.rmtree(directory.private)
    print(
        f"\n{report.page(state)}\nAttach both files in {directory.report} to an issue. They show host names and addresses."
    )
    if not remaining:
        return

    def command(*words: str) -> str:
        return shlex.join([launchpad.binary, *words, "--config", str(directory.config)])

    print(f"""The hosts are left as they are. {directory.private} holds secrets: do not attach it.

To inspect the cluster (the commands in launchpad's hints also need the first line):
  . {shlex.quote(str(directory.variables))}
  {command("status", *directory.backup_flags)}
  {command("support-bundle")}
To continue with `{remaining[0]}`, fix the cause on the hosts or in that configuration, or add `--skip-check ID`:
  {continue_command(launchpad, directory)}
To give up, and erase the hosts:
  {command("reset", *launchpad.skip_flags)}""")


def continue_command(launchpad: Launchpad, directory: Directory) -> str:
    words = [str(Path(__file__).resolve().parents[2] / "dev"), "qualify", "--continue", str(directory.path)]
    return f"LAUNCHPAD={shlex.quote(launchpad.binary)} {shlex.join(words)}"


if __name__ == "__main__":
    sys.exit(main())
