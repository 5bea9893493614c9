"""Refuses hosts that may hold anything of value."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from configuration import own_label, reveal
from launchpad import PENDING, Launchpad, Stop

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

SETTINGS_FILES = {"linux": "/etc/docker/daemon.json", "windows": r"C:\ProgramData\docker\config\daemon.json"}

# The checks of launchpad that show that the hosts now serve another cluster.
FOREIGN_CHECKS = ("cluster-name", "other-swarm", "unlisted-node")


def require_spare(launchpad: Launchpad) -> None:
    require_answers(launchpad)
    require_no_data(launchpad, set())
    # This also covers Windows, and engines whose data is elsewhere.
    plan = launchpad.require("cannot tell whether the hosts are unused", "reset", "--dry-run")
    if plan["changes"]:
        used = sorted({step["host"] for step in plan["steps"]})
        raise Stop(f"these hosts have an engine, its data, or files of launchpad: {', '.join(used)}")


def require_own(launchpad: Launchpad, name: str, *, may_be_spare: bool) -> None:
    """Requires the hosts to belong to the cluster `name`. An unfinished install or reset also has spare ones."""
    everyone = require_answers(launchpad)
    own = labelled_hosts(launchpad, name)
    others = everyone - own
    if others and may_be_spare:
        plan = launchpad.run("reset", "--dry-run", *launchpad.skip_flags)
        if plan.status in (0, PENDING):
            # Other steps do not count, because the install writes files before the label.
            others &= {step["host"] for step in plan.json()["steps"] if step["disruption"] == "destroy"}
    if others:
        raise Stop(
            f"these hosts are not in the cluster of this qualification: {', '.join(sorted(others))}\n"
            f"Their `daemon.json` lacks the label `{own_label(name)}`. Start a new qualification on spare hosts."
        )
    require_no_data(launchpad, own)
    status = launchpad.run("status", "--timeout", "2m")
    if "problems" not in status.json():
        raise Stop(f"cannot read the status of the cluster: {status.stderr.strip()}")
    for finding in status.json()["problems"]:
        if finding["id"] in FOREIGN_CHECKS:
            raise Stop(f"this is no longer the cluster of this qualification: {finding['message']}")


def describe(launchpad: Launchpad) -> list[Any]:
    """Returns the rows of `describe hosts`, which also prints them for a damaged cluster."""
    ran = launchpad.run("describe", "hosts")
    rows = ran.json()
    if not isinstance(rows, list):
        raise Stop(f"cannot describe the hosts: {ran.stderr.strip()}")
    return rows


def require_answers(launchpad: Launchpad) -> set[str]:
    names = set(launchpad.on_hosts([], "hostname"))
    if len(names) != len(launchpad.spec["hosts"]):
        raise Stop("not every host has answered")
    return names


def require_no_data(launchpad: Launchpad, own: set[str]) -> None:
    hosts = launchpad.spec["hosts"]
    roots = {host["mcrConfig"]["data-root"] for host in hosts if "data-root" in host.get("mcrConfig", {})}
    paths = [*ENGINE_PATHS, *sorted(reveal(launchpad, root) for root in roots)]
    # A host that sees this file is this machine, whatever its address is.
    with tempfile.NamedTemporaryFile(prefix="launchpad-qualify-") as marker:
        found = launchpad.on_hosts(["--os", "linux"], "sh", "-c", FIND_PATHS, "sh", marker.name, *paths)
    for host, existing in found.items():
        if marker.name in existing:
            raise Stop(f"{host} is this machine, which would be rebooted and reset")
        if existing and host not in own:
            raise Stop(f"{host} has data of a container engine: {', '.join(existing.splitlines())}")


def labelled_hosts(launchpad: Launchpad, name: str) -> set[str]:
    """Reads the label from the settings, because the engine may be down or not yet installed."""
    label = f'"{own_label(name)}"'.encode()
    own = set()
    for system, path in SETTINGS_FILES.items():
        with tempfile.TemporaryDirectory(prefix="launchpad-qualify-") as directory:
            answers = launchpad.each_host("download", "--os", system, path, directory)
            own |= {
                one["host"] for one in answers if one["state"] == "done" and label in Path(one["path"]).read_bytes()
            }
    return own
