"""Lists the parts of a cluster. Commands, variables and annotations are left out, because they may hold secrets."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from configuration import flag, reveal
from launchpad import Launchpad, Stop, describe_error, reason

MANAGERS, LINUX = ["--role", "manager"], ["--os", "linux"]

CONSTRAINTS = """ids=$(docker service ls --quiet) || exit
[ -z "$ids" ] || docker service inspect --format '{{.Spec.Name}} {{json .Spec.TaskTemplate.Placement}}' $ids"""

# A task's directory can outlive its process.
TASKS = """for task in /run/containerd/io.containerd.runtime.*/*/*; do
  [ -d "$task" ] || continue
  state=ended
  if pid=$(cat "$task/init.pid" 2>/dev/null) && [ -e "/proc/${pid:-none}" ]; then state=running; fi
  echo "${task#/run/containerd/*/} $state"
done"""

# The hosts and the command of each list.
LISTS = {
    "services": (MANAGERS, ["docker", "service", "ls", "--format", "{{.Name}} {{.Mode}} {{.Replicas}} {{.Image}}"]),
    "service_placements": (MANAGERS, ["sh", "-c", CONSTRAINTS]),
    "secret_names": (MANAGERS, ["docker", "secret", "ls", "--format", "{{.Name}}"]),
    "config_names": (MANAGERS, ["docker", "config", "ls", "--format", "{{.Name}}"]),
    "containers": ([], ["docker", "ps", "--all", "--format", "{{.Names}} {{.Image}} {{.Status}}"]),
    "volumes": ([], ["docker", "volume", "ls", "--quiet"]),
    "containerd_tasks": (LINUX, ["sh", "-c", TASKS]),
}


def take(launchpad: Launchpad) -> dict[str, Any]:
    """Returns all lists. One that cannot be read has the reason in `unknown`."""
    lost: dict[str, Any] = {}
    found = {name: or_unknown(partial(on_hosts, launchpad, lost, *query)) for name, query in LISTS.items()}
    if not flag(launchpad.spec["mke"], "installFlags", "--swarm-only"):
        managers = [host for host, lines in found["services"].items() if isinstance(lines, list)]
        found["kubernetes"] = or_unknown(lambda: kubernetes(launchpad, managers))
    return found


def or_unknown(read: Callable[[], Any]) -> Any:
    """Keeps an unexpected answer from ending the qualification."""
    try:
        return read()
    except (Stop, OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        return {"unknown": describe_error(error)}


def on_hosts(launchpad: Launchpad, lost: dict[str, Any], selection: list[str], command: list[str]) -> dict[str, Any]:
    """Returns the lines of each host. Hosts that do not answer are added to `lost`, and not awaited again."""
    found = dict(lost)
    for one in launchpad.each_host("exec", *selection, *(f"--target=!{host}" for host in lost), command=command):
        found[one["host"]] = one["stdout"].splitlines() if one["status"] == 0 else {"unknown": reason(one)}
        if one["state"] in ("unreachable", "timed-out"):
            lost[one["host"]] = found[one["host"]]
    return found


def kubernetes(launchpad: Launchpad, managers: list[str]) -> dict[str, Any]:
    if not managers:
        raise Stop("no manager answers")
    mke = launchpad.spec["mke"]
    controller = flag(mke, "installFlags", "--controller-port") or "443"
    server = flag(mke, "installFlags", "--kube-apiserver-port") or "6443"
    send = partial(request, launchpad, managers[0])
    login = {"username": reveal(launchpad, mke["adminUsername"]), "password": reveal(launchpad, mke["adminPassword"])}
    answer = send(controller, "/auth/login", header="Content-Type: application/json", data=json.dumps(login))
    header = f"Authorization: Bearer {json.loads(answer)['auth_token']}"

    def items(summarize: Callable[[Any], Any], *paths: str) -> list[Any]:
        problems = []
        for port in (controller, server):
            for path in paths:
                try:
                    return [summarize(item) for item in json.loads(send(port, path, header=header))["items"] or []]
                except (Stop, ValueError) as error:
                    problems.append(str(error))
        raise Stop("; ".join(problems))

    budgets = [f"/apis/policy/{version}/poddisruptionbudgets" for version in ("v1", "v1beta1")]
    try:
        return {
            "pods": or_unknown(lambda: items(pod, "/api/v1/pods")),
            "budgets": or_unknown(lambda: items(budget, *budgets)),
        }
    finally:
        # `check cluster` reports a logout that fails.
        with suppress(Stop):
            send(controller, "/id/logout", header=header, request="POST")


def request(launchpad: Launchpad, manager: str, port: str, path: str, **options: str) -> str:
    """Sends a request on the manager itself, which may be behind a bastion. curl reads `options` from its input."""
    url = f"https://127.0.0.1:{port}{path}"
    command = ["curl", "-fksS", "--noproxy", "*", "-m", "30", "--config", "-", url]
    lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in options.items())
    [answer] = launchpad.each_host("exec", "--target", manager, "--stdin", command=command, stdin=lines)
    if answer["status"] != 0:
        raise Stop(f"{manager}: {url}: {reason(answer)}")
    return str(answer["stdout"])


def pod(item: Any) -> dict[str, Any]:
    metadata, spec, status = item["metadata"], item["spec"], item.get("status", {})
    return {
        **pick(metadata, "namespace", "name", "labels"),
        **pick(spec, "nodeName", "nodeSelector", "tolerations", "priorityClassName"),
        **pick(status, "phase"),
        "conditions": {one["type"]: one["status"] for one in status.get("conditions", [])},
        "owners": [f"{one['kind']}/{one['name']}" for one in metadata.get("ownerReferences", [])],
        "images": [one.get("image") for one in spec.get("containers", [])],
        "volumes": {one["name"]: " ".join(key for key in one if key != "name") for one in spec.get("volumes", [])},
    }


def budget(item: Any) -> dict[str, Any]:
    return {
        **pick(item["metadata"], "namespace", "name"),
        **pick(item["spec"], "minAvailable", "maxUnavailable", "selector"),
        **pick(item.get("status", {}), "expectedPods", "currentHealthy", "disruptionsAllowed"),
    }


def pick(value: Any, *keys: str) -> dict[str, Any]:
    return {key: value[key] for key in keys if key in value}
