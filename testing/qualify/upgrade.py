"""Decides before the install whether, and how, launchpad can make the requested upgrade."""

from __future__ import annotations

import copy
import json
import re
import tempfile
from pathlib import Path
from typing import Any

from configuration import flag, has_msr
from launchpad import Launchpad, Stop, say

# The key that an upgrade changes in each block of `spec`.
KEYS = {"mcr": "channel", "mke": "version", "msr": "version"}

FORCE_MINIMUMS = "--force-minimums"


def plan(launchpad: Launchpad, targets: dict[str, str]) -> list[str]:
    """Returns the flags that `apply` needs for the upgrade. Refuses one that would fail after the install."""
    check(launchpad.spec, targets)
    before = miniature(launchpad.config)
    after = copy.deepcopy(before)
    set_versions(after["spec"], targets)
    say("==> qualify: rehearsing the upgrade on simulated hosts")
    with tempfile.TemporaryDirectory(prefix="launchpad-qualify-") as directory:
        path = Path(directory, "before.yaml")
        path.write_text(json.dumps(before, indent=1), encoding="utf-8")
        # The log of this rehearsal does not belong among the user's runs.
        simulated = Launchpad(launchpad.binary, launchpad.path, variables={**launchpad.variables, "HOME": directory})
        words = ["rehearse", "--config", "-", "--from", str(path), *launchpad.skip_flags]
        # `--multi-hop` refuses some upgrades that need only one hop.
        for flags in ([], ["--multi-hop"]):
            ran = simulated.execute(*words, *flags, stdin=json.dumps(after, indent=1))
            if ran.status == 0:
                return flags
    errors = [line for line in ran.stdout.splitlines() if line.startswith("ERROR")]
    say("\n".join(errors) or (ran.stderr + ran.stdout).rstrip())
    raise Stop(
        "the upgrade fails in a rehearsal; see above\n"
        "Set its channel with `--upgrade-channel`, and its versions with `--upgrade-mke` and `--upgrade-msr`."
    )


def set_versions(spec: Any, targets: dict[str, str]) -> None:
    for block, value in targets.items():
        spec[block][KEYS[block]] = value


def copy_force_minimums(mke: Any) -> None:
    """The vendor's upgrade checks the size of the hosts again, after all engines have been replaced."""
    if flag(mke, "installFlags", FORCE_MINIMUMS) and FORCE_MINIMUMS not in " ".join(mke.get("upgradeFlags", [])):
        mke.setdefault("upgradeFlags", []).append(FORCE_MINIMUMS)


def check(spec: Any, targets: dict[str, str]) -> None:
    if "msr" in targets and not has_msr(spec):
        raise Stop("`--upgrade-msr` needs a host with the role `msr`")
    if "mke" in targets and flag(spec["mke"], "upgradeFlags", "--manual-worker-upgrade"):
        raise Stop(
            "the upgrade would leave out the workers: remove `--manual-worker-upgrade` from `spec.mke.upgradeFlags`"
        )
    for block, new in targets.items():
        old = spec[block][KEYS[block]]
        before, after = ([int(number) for number in re.findall(r"\d+", text)] for text in (old, new))
        if block == "mcr" and len(targets) == 1 and (new == old or not after):
            raise Stop(f"`--upgrade-channel {new}` upgrades nothing: name a channel with a newer version than `{old}`")
        if block != "mcr" and after <= before:
            raise Stop(f"`--upgrade-{block} {new}` is not a version after {old}")


def miniature(config: Any) -> Any:
    """Returns only what decides the upgrade path, so that a setting that is not simulated causes no refusal."""
    spec = config["spec"]
    kinds = sorted({(host["role"], host["mcrupgradeskip"]) for host in spec["hosts"]})
    small: Any = {block: {key: spec[block][key]} for block, key in KEYS.items() if block in spec}
    small["hosts"] = [
        {
            "name": f"simulated-{number}",
            "role": role,
            "mcrupgradeskip": skip,
            "ssh": {"address": f"10.0.0.{10 + number}"},
        }
        for number, (role, skip) in enumerate(kinds, 1)
    ]
    small["update"] = {"mcr": spec["update"]["mcr"]}
    # The flag is not copied to the upgrade here, because it would also hide an engine that is too old.
    for key in ("installFlags", "upgradeFlags"):
        small["mke"][key] = [FORCE_MINIMUMS] if flag(spec["mke"], key, FORCE_MINIMUMS) else []
    small["mke"]["installFlags"].append("--san=10.0.0.11")
    small["mke"].update(adminUsername="admin", adminPassword=spec["mke"]["adminPassword"])
    return {**config, "spec": small}
