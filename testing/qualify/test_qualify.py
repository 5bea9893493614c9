"""Tests qualify.py against `launchpad fleet up`. `./dev qualify --self-test` runs this."""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

LAUNCHPAD = os.environ["LAUNCHPAD"]
QUALIFY = Path(__file__).with_name("qualify.py")
PASSWORD = "correct-$horse-42"
TIMEOUT = 600

CONFIG = """apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata: {name: production}
spec:
  hosts:
    - {role: manager, name: m1, ssh: {address: 10.0.0.11, user: ops}}
    - {role: worker, name: w1, winRM: {address: 10.0.0.21, user: ops, password: "${PASSWORD}"}}
    - {role: msr, name: r1, ssh: {address: 10.0.0.31, user: ops}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, adminUsername: admin, adminPassword: "${PASSWORD}"}
  msr: {version: 2.9.28}
"""


class Qualify(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name)
        self.environment = {"HOME": directory.name, "LAUNCHPAD": LAUNCHPAD, "PASSWORD": PASSWORD}
        (self.home / "in.yaml").write_text(CONFIG)
        words = [LAUNCHPAD, "fleet", "up", "in.yaml", "--directory", "f", "--time", "scaled=30"]
        fleet = subprocess.Popen(
            words, cwd=self.home, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
        self.addCleanup(fleet.wait, 60)
        self.addCleanup(fleet.terminate)
        deadline = time.monotonic() + 60
        while not ((self.home / "f/control").exists() and (self.home / "f/launchpad.yaml").exists()):
            self.assertTrue(fleet.poll() is None and time.monotonic() < deadline, "the fleet has not started")
            time.sleep(0.05)
        described = self.launchpad("describe", "config", "f/launchpad.yaml", "--json", "--show-secrets")
        self.config = json.loads(described)

    def start(self, words, answer=""):
        return subprocess.run(
            words,
            cwd=self.home,
            env=self.environment,
            input=answer,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )

    def launchpad(self, *words):
        ran = self.start([LAUNCHPAD, *words])
        self.assertEqual(ran.returncode, 0, ran.stderr)
        return ran.stdout

    def on(self, host, script):
        return self.launchpad("fleet", "exec", "--directory", "f", host, "--", "sh", "-c", script)

    def qualify(self, *flags, answer="yes\n", edit=lambda spec: None):
        config = json.loads(json.dumps(self.config))
        edit(config["spec"])
        (self.home / "c.yaml").write_text(json.dumps(config))
        return self.start([sys.executable, "-B", QUALIFY, "c.yaml", "--out", "out", *flags], answer)

    def assert_refused(self, reason, *flags, **how):
        ran = self.qualify(*flags, **how)
        self.assertEqual(ran.returncode, 2, ran.stderr)
        self.assertIn(reason, ran.stderr)
        self.assertFalse((self.home / "out").exists())
        self.on("m1", "test ! -e /var/lib/launchpad")
        return ran

    def rows(self):
        lines = (self.home / "out/report/report.md").read_text().splitlines()
        cells = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("| ")]
        return {row[0]: row[1:] for row in cells[1:]}

    def test_takes_hosts_through_every_step_and_leaves_them_spare(self):
        boot = self.on("m1", "cat /proc/sys/kernel/random/boot_id")

        ran = self.qualify("--upgrade-mke", "3.8.12")

        self.assertEqual(ran.returncode, 0, ran.stderr)
        rows = self.rows()
        self.assertEqual([row[0] for row in rows.values()], ["passed"] * 10)
        self.assertEqual([rows[step][2] for step in ("install", "upgrade", "restore")], ["3.8.8", "3.8.12", "3.8.12"])
        self.assertNotEqual(self.on("m1", "cat /proc/sys/kernel/random/boot_id"), boot)
        files = [path for path in (self.home / "out").rglob("*") if path.is_file()]
        self.assertEqual({path.name for path in files}, {"report.md", "answers.json", "answers-after-upgrade.json"})
        self.assertFalse([path for path in files if "horse-42" in path.read_text()])
        self.assertFalse((self.home / ".mirantis-launchpad/cluster/production").exists())
        (self.home / "out").rename(self.home / "first")
        self.assert_refused("not confirmed", answer="")

    def test_stops_at_the_first_failure_and_prints_commands_that_work(self):
        self.environment["DSN"] = "wombat-444"
        settings = {"DSN": "db://${DSN}"}

        ran = self.qualify("--upgrade-channel=stable-26.9", edit=lambda spec: spec["hosts"][0].update(environment=settings))

        self.assertEqual(ran.returncode, 1, ran.stderr)
        rows = self.rows()
        self.assertIn("failed", rows["upgrade"][0])
        self.assertEqual([rows[step][0] for step in ("roll --reboot", "backup")], ["passed", "not run"])
        self.assertIn("missing-channel", (self.home / "out/report/report.md").read_text())
        self.assertNotIn("wombat", ran.stderr + (self.home / "out/private/launchpad.yaml").read_text())
        self.assertEqual((self.home / "out/private/variables.sh").stat().st_mode & 0o077, 0)
        self.on("m1", "docker node ls && grep db://wombat-444 /etc/environment")
        variables, _, _, reset = ran.stdout.splitlines()[-4:]
        pasted = self.start(["/bin/sh", "-ec", f"{variables}\n{reset} --force"])
        self.assertEqual(pasted.returncode, 0, pasted.stderr)

    def test_refuses_before_any_change(self):
        ran = self.assert_refused("not confirmed", answer="no\n")
        for host in self.config["spec"]["hosts"]:
            self.assertIn((host.get("ssh") or host["winRM"])["address"], ran.stderr)

        hooks = {"all": {"hooks": {"reset": {"after": ["true"]}}}}
        local = {"role": "worker", "localhost": {"enabled": True}}
        self.assert_refused("protect", edit=lambda spec: spec["cluster"].update(protect=True))
        self.assert_refused("has hooks", edit=lambda spec: spec.update(hostDefaults=hooks))
        self.assert_refused("is `localhost`", edit=lambda spec: spec["hosts"].append(local))

        for version in ("banana", "3.8.7"):
            self.assert_refused("not a version after 3.8.8", "--upgrade-mke", version)
        self.assert_refused("not valid with the versions", "--upgrade-msr", "3.x")

        rootless = "/home/ops/.local/share/docker/volumes"
        for path in ("/var/lib/docker/volumes", "/var/lib/kubelet/pods", "/data/volumes", rootless):
            self.on("r1", f"mkdir -p {path}")
            settings = {"data-root": "/data"}
            self.assert_refused("r1 has data", edit=lambda spec, s=settings: spec["hosts"][2].update(mcrConfig=s))
            self.on("r1", f"rmdir {path} {Path(path).parent}")

        data = r"C:\ProgramData\docker\windowsfilter\layer"
        self.launchpad("upload", "-c", "f/launchpad.yaml", "-t", "w1", "in.yaml", data)
        self.assert_refused("files of launchpad: w1")

        self.on("r1", "rm /etc/sudoers.d/ops")
        self.assertNotIn("{", self.assert_refused("cannot read these hosts as root: r1").stderr.splitlines()[-2])

    def test_hints_of_a_refusal_name_the_file(self):
        self.on("r1", "rm /etc/sudoers.d/ops")

        ran = self.assert_refused("cannot read these hosts")

        hint = re.search(r"run `launchpad (validate .*)`", ran.stderr)[1]
        pasted = self.start([LAUNCHPAD, *hint.split()])
        self.assertIn("`hostKey` is deprecated", pasted.stderr)


if __name__ == "__main__":
    unittest.main()
