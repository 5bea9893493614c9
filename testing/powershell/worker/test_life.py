"""The life of a Windows worker, once over each transport.

The tests of a transport share one cluster. They depend on their order: run the whole file.
"""

import base64
import contextlib
import json
import lzma
import random
import tarfile
import threading

import engine
import fleet
import image
import pytest
import ssh_listener
import winrm_listener
from fleet import CMD, DOCKER, MANAGER, WORKER, WORKER_ADDRESS
from launchpad import Launchpad
from vendor import ENGINES, Vendor

OWN = r"C:\Program Files\launchpad"
DATA = r"C:\ProgramData\docker"
REGISTRY, REGISTRY_USER, REGISTRY_PASSWORD = "registry.example.net", "robot$ci", "a'b\"c $HOME %PATH% &|\u00e9"
# What the tests of `exec`, `upload`, `download`, `roll` and hooks write.
USER_FILES = ("c/two words.txt", "c/rolled.txt", "c/new tools", "c/dump.bin", "c/hooks.txt")
IMAGES = {f"mirantis/ucp-{name}-win:3.8.8" for name in ("agent", "dsinfo", "hardware-info")}
IN_REGISTRY = {f"{REGISTRY}/{name}" for name in IMAGES}


class Site:
    """A simulated manager, a worker with real PowerShell, and the user who manages them."""

    def __init__(self, stack, transport, scratch, windows):
        self.windows = windows
        self.fleet = stack.enter_context(fleet.up(scratch / "fleet"))
        if transport == "winrm":
            connection, cut = stack.enter_context(winrm_listener.listen(windows))
        else:
            connection, cut = stack.enter_context(ssh_listener.listen(windows, scratch / "key", "cmd"))
        self.vendor = Vendor()
        # When an engine joins a swarm, it replaces the network interface, and connections break.
        for server in (self.vendor, engine.Pipe(scratch / "pipe", self.fleet, on_join=cut)):
            stack.enter_context(server)
            threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
            stack.callback(server.shutdown)
        windows.connect(self.fleet, scratch / "pipe", self.vendor.url)
        self.worker = {"name": WORKER, "role": "worker", "environment": {"SITE": "K\u00f6ln & east"}, **connection}
        (scratch / "home").mkdir()
        self.user = Launchpad(scratch / "home", [self.fleet.manager(), self.worker])
        self.user.environment |= {"REGISTRY_USERNAME": REGISTRY_USER, "REGISTRY_PASSWORD": REGISTRY_PASSWORD}
        self.bare = windows.files()
        self.install = None

    def docker(self, *words):
        """Runs docker on the worker's engine, without PowerShell."""
        return self.fleet.run(WORKER, DOCKER, *words)

    def docker_calls(self):
        """Returns the calls of docker.exe by scripts."""
        return [json.loads(line) for line in self.windows.state("docker.jsonl").splitlines()]

    def node(self):
        """Returns the worker's node, as the manager sees it."""
        return json.loads(self.fleet.run(MANAGER, "docker", "node", "inspect", WORKER))[0]

    def images(self):
        return set(self.docker("images", "--format", "{{.Repository}}:{{.Tag}}").split())

    def own_files(self):
        return sorted(one.name for one in self.windows.path(OWN).iterdir())

    def apply(self, *words):
        """Runs `apply`, and returns the installs, starts, stops and reboots that it caused on the worker."""
        before = len(self.windows.events())
        self.user.run("apply", *words)
        return self.windows.events()[before:]

    def bundle(self):
        """Returns the bundle of the cluster, and collects it from the installed hosts if necessary."""
        path = self.user.home / "bundle.tar"
        if not path.exists():
            # The simulated images have their real size, 840 MB, and would take minutes to transfer.
            self.fleet.run(WORKER, DOCKER, "load", stdin=image.archive(sorted(IN_REGISTRY | IMAGES), 20_000_000))
            self.user.run("bundle", "--from", MANAGER, "--from", WORKER, "--out", path.name)
        return path

    def reset(self):
        self.user.spec["mcr"]["prune"] = True
        self.user.run("reset", "--force")

    def assert_serves(self, version):
        node = self.node()
        assert (node["Status"]["State"], node["Spec"]["Availability"]) == ("ready", "active")
        assert node["Description"]["Engine"]["EngineVersion"] == self.windows.state("version") == version


@pytest.fixture(scope="class")
def site(request, scratch, windows):
    with contextlib.ExitStack() as stack:
        site = Site(stack, request.cls.transport, scratch, windows)
        yield site
        assert site.fleet.inspect()["notSimulated"] == []


@pytest.fixture
def cluster(site):
    """The site with an installed cluster."""
    if site.install is None:
        site.install = "failed"
        site.install = site.apply()
    if site.install == "failed":
        pytest.fail("the install has failed in an earlier test", pytrace=False)
    return site


def hook(name):
    """Returns a hook that records its name, and whether the engine was installed."""
    return rf'Add-Content C:\hooks.txt "{name} $([bool](Get-Service docker -ErrorAction Ignore))"'


class Life:
    def test_plan_reads_the_facts_and_changes_nothing(self, site):
        ran = site.user.run("plan", "--facts", "facts.json", status=3)

        facts = json.loads((site.user.home / "facts.json").read_text())["hosts"][1]
        assert (facts["os"], facts["processors"], facts["engine"]) == ("windows-10.0.20348", 4, None)
        assert "1 reboots" in ran.stdout
        assert site.windows.files() == site.bare

    def test_install_reboots_once_and_starts_the_engine(self, cluster):
        windows = cluster.windows

        assert cluster.install == ["install 23.0.17", "reboot", "start"]
        assert windows.state("feature") == "Enabled"
        assert windows.state("machine/SITE") == "K\u00f6ln & east"
        assert cluster.own_files() == ["install.ps1", "owned.json", "repository.txt"]

    def test_images_are_pulled_and_get_the_names_that_mke_expects(self, cluster):
        pulled = {call["words"][1] for call in cluster.docker_calls() if call["words"][0] == "pull"}

        assert pulled == IN_REGISTRY
        assert cluster.images() >= IN_REGISTRY | IMAGES

    def test_registry_login_serves_the_pulls_and_is_removed(self, cluster):
        calls = cluster.docker_calls()
        (directory,) = {call["config"] for call in calls if call["words"][0] in ("login", "pull")}

        # The simulated docker command has saved what it received.
        saved = json.loads(cluster.fleet.run(WORKER, CMD, "/c", "type", f'"{directory}\\config.json"'))
        assert base64.b64decode(saved["auths"][REGISTRY]["auth"]).decode() == f"{REGISTRY_USER}:{REGISTRY_PASSWORD}"
        assert f"acl {directory} " in cluster.windows.state("calls.log")
        assert not cluster.windows.path(directory).exists()
        assert "%PATH%" not in cluster.windows.state("calls.log")

    def test_worker_joins_and_is_labelled(self, cluster):
        node = cluster.node()

        cluster.assert_serves("23.0.17")
        assert node["ID"] == cluster.docker("info", "--format", "{{.Swarm.NodeID}}").strip()
        assert (node["Spec"]["Role"], node["Description"]["Platform"]["OS"]) == ("worker", "windows")
        assert node["Status"]["Addr"] == WORKER_ADDRESS
        assert node["Spec"]["Labels"]["com.mirantis.launchpad.managed"] == "true"

    def test_second_apply_has_nothing_to_do(self, cluster):
        before = cluster.windows.files(), cluster.windows.events()

        ran = cluster.user.run("apply")

        assert "nothing to change" in ran.stderr
        assert (cluster.windows.files(), cluster.windows.events()) == before

    def test_changed_setting_restarts_the_engine(self, cluster):
        cluster.worker["mcrConfig"] = {"labels": ["shelf=3"]}

        events = cluster.apply()

        assert events == ["stop", "start"]
        assert json.loads(cluster.windows.path(DATA + r"\config\daemon.json").read_text())["labels"] == ["shelf=3"]
        assert json.loads(cluster.docker("info", "--format", "{{json .Labels}}")) == ["shelf=3"]
        cluster.assert_serves("23.0.17")

    def test_new_channel_upgrades_the_engine_without_a_reboot(self, cluster):
        node = cluster.node()["ID"]
        cluster.user.spec["mcr"]["channel"] = "stable-25.0"

        events = cluster.apply()

        assert events == ["stop", "install 25.0.14", "start"]
        assert cluster.node()["ID"] == node
        cluster.assert_serves("25.0.14")

    def test_roll_runs_a_command_and_reboots_once(self, cluster):
        before = len(cluster.windows.events())
        version = cluster.windows.state("version")

        cluster.user.run("roll", "--only", WORKER, "--reboot", "--yes", "--", "Add-Content", r"C:\rolled.txt", "it's done")

        assert cluster.windows.events()[before:].count("reboot") == 1
        assert cluster.windows.path(r"C:\rolled.txt").read_text() == "it's done\n"
        cluster.assert_serves(version)

    def test_exec_runs_programs_and_cmdlets(self, cluster):
        def run(*words, **more):
            return cluster.user.run("exec", "-t", WORKER, "--", *words, **more)

        run("Set-Content", r"C:\two words.txt", "it's $K\u00f6ln")
        program = run("docker", "info", "--format", "{{json .OSType}} and more")
        missing = run("Get-Item", r"C:\none", status=1)

        assert cluster.windows.path(r"C:\two words.txt").read_text() == "it's $K\u00f6ln\n"
        assert program.stdout == '"windows" and more\n'
        assert "Cannot find path" in missing.stderr
        assert "CLIXML" not in missing.stderr

    def test_exec_passes_binary_input_to_a_program(self, cluster):
        name = "example.net/tool-win:1"

        cluster.user.run("exec", "-t", WORKER, "--stdin", "--", "docker", "load", stdin=image.archive([name], 200_000))

        assert name in cluster.images()

    def test_image_dir_is_loaded_once_into_the_joined_worker(self, cluster, monkeypatch):
        directory = cluster.user.home / "images"
        directory.mkdir()
        names = {"shop/iis:1", "shop/sql:1"}
        (directory / "iis.tar").write_bytes(image.archive(["shop/iis:1"], 300_000))
        (directory / "sql.tar.xz").write_bytes(lzma.compress(image.archive(["shop/sql:1"], 100_000)))
        (directory / "._iis.tar").write_bytes(b"metadata of macOS")
        monkeypatch.setitem(cluster.worker, "imageDir", str(directory))

        events = cluster.apply()

        assert (events, cluster.images() & names) == ([], names)
        # As the kubelet does with unused images.
        cluster.docker("rmi", *names)
        cluster.user.run("plan")

    def test_upload_writes_a_file_once(self, site):
        content = random.Random(1).randbytes(1_500_000)
        (site.user.home / "tool.bin").write_bytes(content)
        words = ["upload", "-t", WORKER, "tool.bin", "C:\\new tools\\"]

        site.user.run(*words)
        written = site.windows.files()
        again = site.user.run(*words)

        assert [one.read_bytes() == content for one in site.windows.path(r"C:\new tools").iterdir()] == [True]
        assert r"C:\new tools\tool.bin unchanged" in again.stdout
        assert site.windows.files() == written

    def test_download_copies_a_file(self, site):
        content = random.Random(2).randbytes(1_500_000)
        site.windows.path(r"C:\dump.bin").write_bytes(content)

        site.user.run("download", "-t", WORKER, r"C:\dump.bin", "copy.bin")

        assert (site.user.home / "copy.bin").read_bytes() == content

    def test_hooks_run_in_order_and_a_failure_stops_the_run(self, cluster, monkeypatch):
        log = cluster.windows.path(r"C:\hooks.txt")
        hooks = {"before": [hook("before")], "after": [hook("after"), "Write-Warning careful; exit 3", hook("too late")]}
        monkeypatch.setitem(cluster.worker, "hooks", {"apply": hooks})

        ran = cluster.user.run("apply", status=1)

        assert log.read_text().splitlines() == ["before True", "after True"]
        assert "exit status 3" in ran.stderr
        assert "careful" in ran.stderr

    def test_bundle_collects_packages_and_images_and_leaves_nothing(self, cluster):
        before = cluster.windows.files()

        with tarfile.open(cluster.bundle()) as bundle:
            names = bundle.getnames()

        assert len([name for name in names if "windows" in name]) == 2
        assert cluster.windows.files() == before

    def test_reset_with_prune_leaves_nothing(self, cluster, monkeypatch):
        windows = cluster.windows
        windows.path(r"C:\hooks.txt").write_text("")
        monkeypatch.setitem(cluster.worker, "hooks", {"reset": {"before": [hook("before")], "after": [hook("after")]}})

        cluster.reset()

        assert windows.events()[-2:] == ["stop", "uninstall"]
        assert windows.path(r"C:\hooks.txt").read_text().splitlines() == ["before True", "after False"]
        assert [name for name in windows.files() if name not in cluster.bare and not name.startswith(USER_FILES)] == []
        # The simulated engine keeps its data when it is uninstalled.
        cluster.fleet.control_engine("start", "25.0.14", stdin=b"{}")
        left = cluster.docker("info", "--format", "{{.Swarm.LocalNodeState}} {{.Containers}} {{.Images}}")
        volumes = cluster.docker("volume", "ls", "--quiet")
        cluster.fleet.control_engine("stop")
        assert (left, volumes) == ("inactive 0 0\n", "")

    def test_bundle_installs_a_worker_without_internet(self, cluster):
        bundle = cluster.bundle()
        if cluster.windows.state("version"):
            cluster.reset()
        requests, calls = len(cluster.vendor.requests), len(cluster.docker_calls())
        version = ENGINES[cluster.user.spec["mcr"]["channel"]]

        events = cluster.apply("--bundle", str(bundle))

        assert events == [f"install {version}", "start"]
        commands = {call["words"][0] for call in cluster.docker_calls()[calls:]}
        assert (cluster.vendor.requests[requests:], commands & {"load", "pull"}) == ([], {"load"})
        assert cluster.images() >= IMAGES
        assert cluster.own_files() == ["install.ps1", "owned.json"]
        cluster.assert_serves(version)


class TestOverWinRM(Life):
    transport = "winrm"


class TestOverSSH(Life):
    transport = "ssh"
