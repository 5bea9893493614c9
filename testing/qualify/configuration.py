"""Derives the configuration of a qualification from that of the user."""

from __future__ import annotations

import os
import re
import secrets
from pathlib import Path
from typing import Any

from launchpad import Launchpad, Stop, say
from redaction import REDACTED

# The keys that name local files, and the maps whose keys the user chooses.
PATH_KEY = re.compile(r".*Path|.*File|imageDir|src")
FREE_FORM = ("environment", "labels", "mcrConfig", "options")


def load(launchpad: Launchpad) -> None:
    """Loads the effective configuration, with `hostDefaults` merged into the hosts."""
    if not os.path.isfile(launchpad.path):
        raise Stop(f"`{launchpad.path}` is not a file: pass the path of a launchpad.yaml")

    def describe(*flags: str) -> Any:
        ran = launchpad.execute("describe", "config", "--json", *flags, "--config", launchpad.path)
        if ran.status != 0:
            say(ran.stderr.rstrip())
            raise Stop(f"cannot load `{launchpad.path}`; see above")
        return ran.json()

    launchpad.config = unmask(launchpad, describe(), describe("--show-secrets"))
    hide_substituted(launchpad)
    check(launchpad.spec)
    make_paths_absolute(launchpad, launchpad.spec)


def unmask(launchpad: Launchpad, masked: Any, plain: Any) -> Any:
    """Returns a value of the configuration, with variables in place of what `describe config` masks."""
    if isinstance(masked, dict):
        # Only `plain` has the contents of files, next to their paths.
        return {key: unmask(launchpad, value, plain[key]) for key, value in masked.items()}
    if isinstance(masked, list):
        return [unmask(launchpad, one, plain[index]) for index, one in enumerate(masked)]
    if masked == plain or not isinstance(plain, str):
        return plain
    parts = masked.split(REDACTED)
    found = re.fullmatch("(.*)".join(map(re.escape, parts)), plain, re.DOTALL)
    parts, values = (parts, found.groups()) if found else (["", ""], (plain,))
    variables = [hide(launchpad, value.replace("$$", "$")) for value in values]
    return "".join(part + variables[index] for index, part in enumerate(parts[:-1])) + parts[-1]


def hide(launchpad: Launchpad, secret: str) -> str:
    """Returns a variable for a secret. launchpad masks the values of variables in all its output."""
    known = (name for name, value in launchpad.variables.items() if value == secret)
    name = next(known, f"QUALIFY_SECRET_{len(launchpad.variables) + 1}")
    launchpad.variables[name] = secret
    return f"${{{name}}}"


def hide_substituted(launchpad: Launchpad) -> None:
    """Also treats the user's variables as secrets if they are only part of a masked value, as in `db://${DSN}`."""
    # Without its zero bytes, UTF-16 has the same names.
    for name in re.findall(rb"\$\{?(\w+)", Path(launchpad.path).read_bytes().replace(b"\0", b"")):
        value = os.environ.get(name.decode())
        if value and any(value in secret for secret in launchpad.variables.values()):
            hide(launchpad, value)


def reveal(launchpad: Launchpad, text: str) -> str:
    """Returns a value of the configuration as launchpad reads it."""
    return re.sub(r"\$\$|\$\{(\w+)\}", lambda found: launchpad.variables[found[1]] if found[1] else "$", text)


def make_paths_absolute(launchpad: Launchpad, part: Any) -> None:
    """Lets the printed commands work in any directory."""
    if isinstance(part, list):
        for item in part:
            make_paths_absolute(launchpad, item)
    elif isinstance(part, dict):
        for key, value in part.items():
            if PATH_KEY.fullmatch(key) and not reveal(launchpad, value).startswith(("/", "~", "%")):
                part[key] = os.path.join(os.getcwd().replace("$", "$$"), value)
            elif key not in FREE_FORM:
                make_paths_absolute(launchpad, value)


def check(spec: Any) -> None:
    problems = []
    if spec["cluster"]["protect"]:
        problems.append("`spec.cluster.protect` is set: remove it only if these hosts are spare")
    for index, host in enumerate(spec["hosts"]):
        if "localhost" in host:
            problems.append(f"`spec.hosts[{index}]` is `localhost`, which would be rebooted and reset: remove it")
        if "hooks" in host:
            problems.append(f"`spec.hosts[{index}]` has hooks, which may act on other systems: remove them")
    if problems:
        raise Stop("\n  ".join(["the configuration cannot be used for a qualification:", *problems]))


def make_own(launchpad: Launchpad, name: str) -> None:
    """Separates the cluster from any other one that the configuration describes."""
    spec = launchpad.spec
    launchpad.config["metadata"]["name"] = name
    add_engine_label(spec, own_label(name))
    spec.pop("backup", None)
    # The hosts have no data before the run, and are spare again after it.
    spec["mcr"]["prune"] = True
    spec["update"]["maxFailures"] = 0
    spec["mke"].setdefault("adminUsername", "admin")
    if "adminPassword" not in spec["mke"]:
        spec["mke"]["adminPassword"] = hide(launchpad, secrets.token_hex(16))


def own_label(name: str) -> str:
    """Returns the engine label that marks a host of the cluster, from before its engine's install until `reset`."""
    return f"launchpad.qualify.cluster={name}"


def add_engine_label(spec: Any, label: str) -> None:
    for host in spec["hosts"]:
        labels = host.setdefault("mcrConfig", {}).setdefault("labels", [])
        if label not in labels:
            labels.append(label)


def has_msr(spec: Any) -> bool:
    return any(host["role"] == "msr" for host in spec["hosts"])


def flag(block: Any, key: str, name: str) -> str | None:
    """Returns the first value of an installer's flag, or `None` if the flag is absent or `false`."""
    found = re.search(rf"(?:^|\s){name}(?:(?:=|\s+(?!-))(\S+)|\s|$)", " ".join(block.get(key, [])))
    value = (found[1] or "true").strip("'\"") if found else None
    return None if value == "false" else value


def shared_resources(spec: Any) -> list[str]:
    """Returns the flags with which MSR acts on other systems than the hosts."""
    if not has_msr(spec):
        return []
    mke = ("msr", "--ucp-url") if flag(spec["msr"], "installFlags", "--ucp-url") else ("mke", "--san")
    values = {name: flag(spec[block], "installFlags", name) for block, name in (mke, ("msr", "--nfs-storage-url"))}
    return [f"{name}={value}" for name, value in values.items() if value]
