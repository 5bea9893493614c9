"""Prints the licenses of the libraries that are in the binary, each text once."""

import json
import pathlib
import subprocess
import sys

target = sys.argv[1]
used = subprocess.run(
    ["cargo", "tree", "-p", "launchpad", "-e", "normal", "--target", target, "--prefix", "none", "--format", "{p}"],
    check=True, capture_output=True, text=True,
).stdout
used = {tuple(line.split()[:2]) for line in used.splitlines()}
metadata = json.loads(subprocess.run(
    ["cargo", "metadata", "--format-version", "1", "--locked"], check=True, capture_output=True, text=True,
).stdout)

names = {}
without = []
for package in metadata["packages"]:
    if (package["name"], f"v{package['version']}") not in used or not package["source"]:
        continue
    name = f"{package['name']} {package['version']} ({package['license'] or 'see below'})"
    folder = pathlib.Path(package["manifest_path"]).parent
    files = [
        path for path in sorted(folder.iterdir())
        if path.is_file() and path.name.upper().startswith(("LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"))
    ]
    for path in files:
        text = path.read_text(errors="replace").strip()
        names.setdefault(text, []).append(name)
    if not files:
        without.append(name)

print("launchpad contains these libraries.\n")
for text, users in sorted(names.items(), key=lambda entry: entry[1]):
    print("=" * 79, *users, "", text, "", sep="\n")
if without:
    print("=" * 79, "These say their license, and come without its text:", *without, sep="\n")
