#!/usr/bin/env python3
"""Takes spare hosts through the life of a cluster with launchpad's ordinary commands. See README.md."""

from __future__ import annotations

import argparse
import copy
import json
import os
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

FAILED, REFUSED, INTERRUPTED = 1, 2, 130

# MKE starts some containers a minute after others, so only a failure of `check cluster` that lasts counts.
SETTLE_SECONDS, POLL_SECONDS = 120, 10

# The passphrase of real backups.
DROPPED_VARIABLES = ("MKE_BACKUP_PASSPHRASE",)

# What `reset` deletes or replaces on a Linux host, and the data of engines that it does not know.
ENGINE_PATHS = (
    "/etc/docker/daemon.json",
    "/var/lib/containerd",
    "/var/lib/containers/storage",
    "/var/lib/cri-dockerd",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/var/snap/docker",
)

# Prints the arguments and the data of rootless engines, if they exist, except empty directories.
FIND_PATHS = """for path in "$@" /home/*/.local/share/docker /home/*/.local/share/containers; do
  if [ -d "$path" ]; then
    names=$(ls -A "$path/") || exit
    case $names in '' | lost+found) continue ;; esac
  fi
  [ ! -e "$path" ] || echo "$path"
done"""


class Stop(Exception):
    """A reason not to continue, as a phrase."""


class Launchpad:
    """Runs launchpad with a configuration that stays in memory."""

    def __init__(self, binary: str, path: str) -> None:
        self.binary = binary
        self.path = path
        self.config: Any = None
        self.variables: dict[str, str] = {}
        self.was_interrupted = False

    def hide(self, secret: str) -> str:
        """Returns a variable for a secret. launchpad masks the values of variables in all its output."""
        name = f"QUALIFY_SECRET_{len(self.variables) + 1}"
        self.variables[name] = secret
        return f"${{{name}}}"

    def unmask(self, masked: Any, plain: Any) -> Any:
        """Returns a value of the configuration, with variables in place of what `describe config` masks."""
        if isinstance(masked, dict):
            return {key: self.unmask(masked[key], value) for key, value in plain.items()}
        if isinstance(masked, list):
            return [self.unmask(one, plain[index]) for index, one in enumerate(masked)]
        if masked == plain or not isinstance(plain, str):
            return plain
        parts = masked.split("[REDACTED]")
        found = re.fullmatch("(.*)".join(map(re.escape, parts)), plain, re.DOTALL)
        parts, values = (parts, found.groups()) if found else (["", ""], (plain,))
        variables = [self.hide(value.replace("$$", "$")) for value in values]
        return "".join(part + variables[index] for index, part in enumerate(parts[:-1])) + parts[-1]

    def with_path(self, text: str) -> str:
        """Makes the hints in a text name the file instead of standard input, so that they can be pasted."""
        return re.sub(r"--config -(?=[\s`]|$)", lambda _: f"--config {shlex.quote(self.path)}", text)

    def run(self, *words: str, quiet: bool = False) -> tuple[int, str]:
        """Returns the exit status and standard output. With `quiet`, messages are shown only after a failure."""
        environment = {name: value for name, value in os.environ.items() if name not in DROPPED_VARIABLES}

        def note_interrupt(*_: object) -> None:
            # launchpad gets Ctrl-C, too, and must be able to finish its step.
            self.was_interrupted = True

        before = signal.signal(signal.SIGINT, note_interrupt)
        try:
            ran = subprocess.run(
                [self.binary, *words],
                input=json.dumps(self.config, ensure_ascii=False),
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE if quiet else None,
                encoding="utf-8",
                env=environment | self.variables,
                check=False,
            )
        finally:
            signal.signal(signal.SIGINT, before)
        if quiet and ran.returncode not in (0, 3):
            sys.stderr.write(self.with_path(ran.stderr))
        if self.was_interrupted:
            raise KeyboardInterrupt
        return ran.returncode, ran.stdout

    def ask(self, *words: str) -> Any:
        """Returns the JSON output of a command that must succeed."""
        status, output = self.run(*words, "--json", "--config", "-", quiet=True)
        if status != 0:
            raise Stop(f"`launchpad {' '.join(words)}` exited with {status}")
        return json.loads(output)

    def on_hosts(self, selection: list[str], *command: str) -> dict[str, str]:
        """Runs a command as root, and returns the output of each host. All must answer."""
        flags = ["--all", "--parallel", "--sudo", "--json", "--timeout", "2m", "--config", "-"]
        status, output = self.run("exec", *selection, *flags, "--", *command, quiet=True)
        answers = [json.loads(line) for line in output.splitlines()]
        unread = [f"{one['host']} ({self.with_path(reason(one))})" for one in answers if one["status"] != 0]
        if status != 0 or unread or not answers:
            raise Stop(f"cannot read these hosts as root: {', '.join(unread) or 'see above'}")
        return {one["host"]: one["stdout"] for one in answers}


def reason(answer: Any) -> str:
    """Describes why `exec` has failed on a host."""
    error = answer["error"]
    if not error:
        return str(answer["stderr"].strip())
    text = ": ".join([error["message"], *error.get("causes", [])])
    return f"{text}; {error['hint']}" if error.get("hint") else text


def load(binary: str, path: str) -> Launchpad:
    """Loads the effective configuration, with `hostDefaults` merged into the hosts."""
    launchpad = Launchpad(binary, path)

    def describe(*flags: str) -> Any:
        status, output = launchpad.run("describe", "config", "--json", *flags, "--config", path, quiet=True)
        if status != 0:
            raise Stop(f"cannot load `{path}`")
        return json.loads(output)

    launchpad.config = launchpad.unmask(describe(), describe("--show-secrets"))
    return launchpad


def check_config(spec: Any) -> None:
    if spec["cluster"]["protect"]:
        raise Stop("the configuration has `spec.cluster.protect`, so it is not for spare hosts")
    for index, host in enumerate(spec["hosts"]):
        if "localhost" in host:
            raise Stop(f"`spec.hosts[{index}]` is `localhost`, which would be rebooted and reset")
        if "hooks" in host:
            raise Stop(f"`spec.hosts[{index}]` has hooks, which may act on other systems: remove them")


def check_upgrades(launchpad: Launchpad, upgrades: dict[tuple[str, str], str]) -> None:
    """Refuses versions that would fail only after the install."""
    upgraded = copy.deepcopy(launchpad)
    for (block, key), new in upgrades.items():
        old, upgraded.config["spec"][block][key] = launchpad.config["spec"][block][key], new
        before, after = ([int(number) for number in re.findall(r"\d+", text)] for text in (old, new))
        if key == "version" and after <= before:
            raise Stop(f"`--upgrade-{block} {new}` is not a version after {old}")
    if upgraded.run("validate", "--config", "-", quiet=True)[0] != 0:
        raise Stop("the configuration is not valid with the versions of the upgrade")


def make_own(launchpad: Launchpad, name: str) -> None:
    """Separates the cluster from any other one that the configuration describes."""
    spec = launchpad.config["spec"]
    launchpad.config["metadata"]["name"] = name
    spec.pop("backup", None)
    # The hosts have no data before the run, and are spare again after it.
    spec["mcr"]["prune"] = True
    spec["update"]["maxFailures"] = 0
    spec["mke"].setdefault("adminUsername", "admin")
    spec["mke"].setdefault("adminPassword", launchpad.hide(secrets.token_hex(16)))


def check_hosts(launchpad: Launchpad) -> list[Any]:
    """Refuses hosts that may hold anything of value. Returns the rows of `describe hosts`."""
    hosts = launchpad.config["spec"]["hosts"]
    if len(launchpad.on_hosts([], "hostname")) != len(hosts):
        raise Stop("not every host has answered")
    roots = {host["mcrConfig"]["data-root"] for host in hosts if "data-root" in host.get("mcrConfig", {})}
    # A host that sees this file is this machine, whatever its address is.
    with tempfile.NamedTemporaryFile(prefix="launchpad-qualify-") as marker:
        found = launchpad.on_hosts(
            ["--os", "linux"], "sh", "-c", FIND_PATHS, "sh", marker.name, *ENGINE_PATHS, *sorted(roots)
        )
    for host, paths in found.items():
        if marker.name in paths:
            raise Stop(f"{host} is this machine, which would be rebooted and reset")
        if paths:
            raise Stop(f"{host} has data of a container engine: {', '.join(paths.splitlines())}")
    # This also covers Windows, and engines whose data is elsewhere.
    status, output = launchpad.run("reset", "--dry-run", "--json", "--config", "-", quiet=True)
    if status == 3:
        used = sorted({step["host"] for step in json.loads(output)["steps"]})
        raise Stop(f"these hosts have an engine, its data, or files of launchpad: {', '.join(used)}")
    if status != 0:
        raise Stop("cannot tell whether the hosts are unused")
    return list(launchpad.ask("describe", "hosts"))


class Qualification:
    """The steps, and the report on them."""

    def __init__(self, launchpad: Launchpad, directory: Path, hosts: list[Any]) -> None:
        self.launchpad = launchpad
        self.hosts = hosts
        self.report = directory / "report"
        self.private = directory / "private"
        self.config_file = self.private / "launchpad.yaml"
        launchpad.path = str(self.config_file)
        self.variables_file = self.private / "variables.sh"
        self.backup_flags = ("--backup-dir", str(self.private / "backups"))
        self.backup_file = ""
        self.rows: list[str] = []
        self.details: list[str] = []
        self.report.mkdir(parents=True)
        self.private.mkdir(mode=0o700)
        exports = [f"export {name}={shlex.quote(value)}\n" for name, value in launchpad.variables.items()]
        self.variables_file.touch(mode=0o600)
        self.variables_file.write_text("".join(exports), encoding="utf-8")

    def steps(self, upgrades: dict[tuple[str, str], str]) -> list[tuple[str, Callable[[], None]]]:
        upgrade: list[tuple[str, Callable[[], None]]] = [
            ("upgrade", lambda: self.upgrade(upgrades)),
            ("check cluster after the upgrade", lambda: self.check_cluster("answers-after-upgrade.json")),
        ]
        return [
            ("install", self.apply),
            ("check cluster", lambda: self.check_cluster("answers.json")),
            ("empty plan", self.empty_plan),
            ("changed setting", self.change_setting),
            ("roll --reboot", lambda: self.change("roll", "--reboot", "--yes")),
            *(upgrade if upgrades else []),
            ("backup", self.back_up),
            ("restore", self.restore),
            ("reset", lambda: self.change("reset", "--force")),
        ]

    def command(self, *words: str, retry_seconds: int = 0) -> Any:
        """Runs a command that must succeed, with the configuration in a file that hints can name."""
        self.config_file.touch(mode=0o600)
        self.config_file.write_text(json.dumps(self.launchpad.config, indent=2, ensure_ascii=False), encoding="utf-8")
        deadline = time.monotonic() + retry_seconds
        while True:
            status, output = self.launchpad.run(*words, "--json", "--config", str(self.config_file))
            if status == 0 or time.monotonic() >= deadline:
                break
            print(f"==> qualify: trying again in {POLL_SECONDS} s", file=sys.stderr, flush=True)
            time.sleep(POLL_SECONDS)
        result = json.loads(output) if output.strip() else {}
        if status != 0:
            # A run lists its failures, and a plan its steps.
            found = result.get("failures") or [f"{one['host']}: {one['what']}" for one in result.get("steps", [])]
            self.details.append(f"## Failure\n\n```json\n{json.dumps(found or result, indent=2)}\n```")
            raise Stop(f"`launchpad {words[0]}` exited with {status}")
        return result

    def change(self, *words: str) -> None:
        if self.command(*words)["steps_done"] == 0:
            raise Stop(f"`launchpad {words[0]}` has changed nothing")

    def apply(self) -> None:
        self.change("apply", "--yes", *self.backup_flags)

    def check_cluster(self, name: str) -> None:
        verdicts = self.command("check", "cluster", "--out", str(self.report / name), retry_seconds=SETTLE_SECONDS)
        self.details.append(f"## `check cluster` ({name})\n\n```json\n{json.dumps(verdicts, indent=1)}\n```")

    def empty_plan(self) -> None:
        self.command("plan")

    def change_setting(self) -> None:
        for host in self.launchpad.config["spec"]["hosts"]:
            host.setdefault("mcrConfig", {}).setdefault("labels", []).append("launchpad.qualify=changed")
        self.apply()

    def upgrade(self, upgrades: dict[tuple[str, str], str]) -> None:
        for (block, key), value in upgrades.items():
            self.launchpad.config["spec"][block][key] = value
        self.apply()

    def back_up(self) -> None:
        self.backup_file = self.command("backup", *self.backup_flags)["backups"][0]

    def restore(self) -> None:
        has_msr = any(host["role"] == "msr" for host in self.hosts)
        self.change("restore", self.backup_file, "--yes", *self.backup_flags, *(["--msr"] if has_msr else []))

    def versions(self) -> str:
        """Returns the cells with the versions that the hosts report."""

        def ask(report: str, read: Callable[[Any], str | None]) -> str:
            try:
                return read(self.launchpad.ask("describe", report)) or "-"
            except Stop:
                return "unknown"

        engines = ask("hosts", lambda rows: ", ".join(sorted({row["engine"] or "unknown" for row in rows})))
        has_msr = "msr" in self.launchpad.config["spec"]
        msr = ask("msr", lambda row: row["version"]) if has_msr else "-"
        return f"{engines} | {ask('mke', lambda row: row['version'])} | {msr}"

    def run(self, upgrades: dict[tuple[str, str], str]) -> int:
        steps = self.steps(upgrades)
        self.rows = [f"| {name} | not run | | | | |" for name, _ in steps]
        for index, (name, step) in enumerate(steps):
            print(f"\n==> qualify, step {index + 1} of {len(steps)}: {name}", file=sys.stderr, flush=True)
            started, status, result, versions = time.monotonic(), 0, "passed", "| |"
            try:
                step()
            except Stop as error:
                status, result = FAILED, f"**failed**: {error}"
            except KeyboardInterrupt:
                status, result = INTERRUPTED, "**interrupted**"
            seconds = time.monotonic() - started
            try:
                versions = self.versions() if status != INTERRUPTED else versions
            except KeyboardInterrupt:
                status = INTERRUPTED
            self.rows[index] = f"| {name} | {result} | {versions} | {seconds:.0f} s |"
            self.write_report()
            if status != 0:
                return status
        return 0

    def table(self) -> str:
        return "\n".join(["| step | result | engines | MKE | MSR | duration |", "|---|---|---|---|---|---|", *self.rows])

    def write_report(self) -> None:
        version = subprocess.run([self.launchpad.binary, "--version"], capture_output=True, text=True, check=False)
        hosts = "\n".join(f"- {host['role']}: {host['os']}" for host in self.hosts)
        parts = [f"# Qualification of {version.stdout.strip()}", hosts, self.table(), *self.details]
        (self.report / "report.md").write_text("\n\n".join(parts) + "\n", encoding="utf-8")


def is_confirmed() -> bool:
    print("Type `yes` if nothing on these hosts is needed: ", end="", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip() == "yes"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev qualify", description=__doc__)
    parser.add_argument("config", help="a launchpad.yaml with spare hosts")
    parser.add_argument("--upgrade-mke", metavar="VERSION", help="also upgrade MKE to this version")
    parser.add_argument("--upgrade-msr", metavar="VERSION", help="also upgrade MSR to this version")
    parser.add_argument("--upgrade-channel", metavar="CHANNEL", help="also upgrade the engines to this channel")
    parser.add_argument("--out", metavar="DIR", type=Path, help="a new directory [default: the name of the cluster]")
    parser.add_argument("--yes", action="store_true", help="do not ask")
    return parser.parse_args()


def qualify(arguments: argparse.Namespace) -> int:
    binary = os.environ.get("LAUNCHPAD", "launchpad")
    name = f"qualify-{time.strftime('%Y%m%d')}-{secrets.token_hex(3)}"
    directory = (arguments.out or Path(name)).absolute()
    if directory.exists():
        raise Stop(f"`{directory}` exists: pass a new directory to `--out`")
    launchpad = load(binary, arguments.config)
    check_config(launchpad.config["spec"])
    if arguments.upgrade_msr and "msr" not in launchpad.config["spec"]:
        raise Stop("`--upgrade-msr` needs `spec.msr`")
    wanted = {
        ("mke", "version"): arguments.upgrade_mke,
        ("msr", "version"): arguments.upgrade_msr,
        ("mcr", "channel"): arguments.upgrade_channel,
    }
    upgrades = {key: value for key, value in wanted.items() if value}
    make_own(launchpad, name)
    check_upgrades(launchpad, upgrades)
    hosts = check_hosts(launchpad)

    print(f"These hosts become the cluster `{name}`, are rebooted, and are reset with all engine data:", file=sys.stderr)
    for host in hosts:
        print(f"  {host['role']:8} {host['address']:24} {host['hostname']:24} {host['os']}", file=sys.stderr)
    if not arguments.yes and not is_confirmed():
        raise Stop("not confirmed")

    qualification = Qualification(launchpad, directory, hosts)
    status = qualification.run(upgrades)
    print(f"\n{qualification.table()}\n\nAttach the files in {qualification.report} to your report.")
    if status == 0:
        shutil.rmtree(qualification.private)
    else:
        flag = ["--config", str(qualification.config_file)]
        print(f"The hosts are left for inspection. {qualification.private} holds secrets: do not attach it.")
        print(f"  . {shlex.quote(str(qualification.variables_file))}")
        for words in (["status", *qualification.backup_flags], ["support-bundle"], ["reset"]):
            print(f"  {shlex.join([binary, *words, *flag])}")
    return status


def main() -> int:
    try:
        return qualify(parse_arguments())
    except Stop as error:
        print(f"error: {error}\nNo host was changed.", file=sys.stderr)
        return REFUSED
    except OSError as error:
        print(f"error: {error}", file=sys.stderr)
        return FAILED
    except KeyboardInterrupt:
        return INTERRUPTED


if __name__ == "__main__":
    sys.exit(main())
