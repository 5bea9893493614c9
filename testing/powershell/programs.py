"""Stands in for dockerd.exe, tar.exe and taskkill.exe. The first argument selects the program."""

import contextlib
import json
import os
import signal
import sys
import tarfile
from pathlib import Path

ROOT = Path(os.environ["WINDOWS_ROOT"])
# The settings that tests use. The real engine has more.
SETTINGS = {
    "data-root", "debug", "dns", "experimental", "insecure-registries", "labels", "log-driver", "log-level", "log-opts",
    "max-concurrent-downloads", "mtu", "registry-mirrors",
}


def local(path: str) -> Path:
    """Returns the local path of a Windows path, whose names are case-insensitive."""
    at = ROOT / "c"
    for part in path[3:].split("\\"):
        at = next((one for one in at.glob("*") if one.name.lower() == part.lower()), at / part)
    return at


def dockerd(words: list[str]) -> str | None:
    version = (ROOT / "version").read_text()
    if words == ["--version"]:
        print(f"Docker version {version}, build 1a2b3c4")
        return None
    if int(version.split(".")[0]) < 23:
        return "Status: unknown flag: --validate"
    refusal = f"unable to configure the Docker daemon with file {words[-1]}"
    try:
        unknown = sorted(set(json.loads(local(words[-1]).read_text())) - SETTINGS)
    except ValueError as error:
        return f"{refusal}: {error}"
    if unknown:
        return f"{refusal}: the following directives don't match any configuration option: {', '.join(unknown)}"
    print("configuration OK", file=sys.stderr)
    return None


def tar(words: list[str]) -> str | None:
    mode, file, _, directory, *names = words
    try:
        with tarfile.open(local(file), "w" if mode == "-cf" else "r") as archive:
            for name in names:
                archive.add(local(f"{directory}\\{name}"), name)
            for member in archive if mode == "-xf" else ():
                if content := archive.extractfile(member):
                    local(f"{directory}\\{Path(member.name).name}").write_bytes(content.read())
    except (OSError, tarfile.TarError) as error:
        return f"tar.exe: {str(error).splitlines()[0]}"
    return None


def taskkill(words: list[str]) -> str | None:
    """Ends a process and its descendants. Only processes of this host can be found."""
    parents = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"WINDOWS_ROOT={ROOT}".encode() in (process / "environ").read_bytes().split(b"\0"):
                parents[int(process.name)] = int((process / "stat").read_text().rpartition(")")[2].split()[1])
    tree = [int(words[-1])]
    if tree[0] not in parents:
        return f'ERROR: The process "{tree[0]}" not found.'
    for parent in tree:
        tree.extend(child for child in parents if parents[child] == parent)
        with contextlib.suppress(ProcessLookupError):
            os.kill(parent, signal.SIGKILL)
    return None


sys.exit({"dockerd": dockerd, "tar": tar, "taskkill": taskkill}[sys.argv[1]](sys.argv[2:]))
