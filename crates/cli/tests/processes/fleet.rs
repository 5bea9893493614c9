//! End-to-end tests of `launchpad fleet`, which serves simulated hosts to other programs.

#[path = "../../../../sim/hosts/tests/listeners/address.rs"]
mod address;

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::binary;

/// Timeout for detecting a hang; longer than any operation in these tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A running fleet, which is killed on drop.
struct RunningFleet {
    home: TempDir,
    child: Child,
}

impl Drop for RunningFleet {
    fn drop(&mut self) {
        // The process may already have exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn launchpad(home: &TempDir) -> Command {
    let mut command = binary::launchpad(home.path());
    command.env("PATH", "/usr/bin:/bin");
    command
}

fn text(output: &[u8]) -> String {
    String::from_utf8_lossy(output).into_owned()
}

impl RunningFleet {
    fn start(words: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), words)
    }

    fn start_in(home: TempDir, words: &[&str]) -> Self {
        let mut command = launchpad(&home);
        let address = address::private_loopback().to_string();
        command.args(["fleet", "up", "--bind", &address, "--directory", "sim"]);
        command
            .args(words)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let child = command.spawn().unwrap();
        let mut up = Self { home, child };
        up.wait();
        up
    }

    /// Waits until the hosts are ready.
    fn wait(&mut self) {
        let end = Instant::now() + TIMEOUT;
        while !self.path("launchpad.yaml").exists() {
            assert!(Instant::now() < end, "it does not come up");
            assert_eq!(self.child.try_wait().unwrap(), None, "it has left");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join("sim").join(name)
    }

    fn fleet(&self, words: &[&str]) -> Output {
        let (verb, rest) = words.split_first().unwrap();
        let mut command = launchpad(&self.home);
        command
            .args(["fleet", verb, "--directory", "sim"])
            .args(rest);
        command.output().unwrap()
    }

    fn ssh(&self, words: &[&str]) -> Output {
        let mut command = Command::new("ssh");
        command.arg("-F").arg(self.path("ssh_config"));
        command
            .args(["-o", "BatchMode=yes", "-o", "ConnectTimeout=30"])
            .args(words);
        command.stdin(Stdio::null()).output().unwrap()
    }
}

#[test]
fn scripts_of_the_ci_guide_install_a_cluster_and_detect_no_drift() {
    let home = tempfile::tempdir().unwrap();
    let config =
        "{apiVersion: launchpad.mirantis.com/mke/v1.6, kind: mke, metadata: {name: ci}, spec: {
        hosts: [{role: manager, ssh: {address: 10.1.0.11, user: ops}}], mcr: {channel: stable-25.0},
        mke: {version: 3.8.17, adminUsername: admin, adminPassword: placeholder}}}";
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let up = RunningFleet::start_in(home, &["--time", "instant"]);
    let file = up.path("launchpad.yaml");
    let config = std::fs::read_to_string(&file).unwrap();
    std::fs::write(file, config.replace("placeholder", "${MKE_ADMIN_PASSWORD}")).unwrap();
    let guide = include_str!("../../../../docs/automation.md");
    let (pipeline, monitor) = guide.split_once("## Monitor the cluster").unwrap();
    let program = PathBuf::from(binary::BINARY);
    let run = |first: &str, part: &str| {
        let blocks = part.split("```sh\n").skip(1);
        let script: String = blocks.filter_map(|it| it.split("```").next()).collect();
        Command::new("sh")
            .args(["-ec", &format!("{first}\n{script}")])
            .env_clear()
            .env("HOME", up.home.path())
            .env(
                "PATH",
                format!("{}:/usr/bin:/bin", program.parent().unwrap().display()),
            )
            .current_dir(up.path(""))
            .output()
            .unwrap()
    };
    let pager = "export MKE_ADMIN_PASSWORD=placeholder
        echo 'echo \"$1\" >paged' >page.sh; chmod +x page.sh";

    let ran = run("", pipeline);
    let tolerant = run(pager, monitor);
    let has_paged = up.path("paged").exists();
    let strict = monitor.replace("launchpad status", "launchpad status --fail-on-warning");
    let monitored = run(pager, &strict);

    // The new cluster has no backup, which is a warning.
    assert_eq!((tolerant.status.code(), has_paged), (Some(0), false));
    assert_eq!(monitored.status.code(), Some(1));
    let paged = std::fs::read_to_string(up.path("paged")).unwrap();
    assert!(paged.contains("warning"), "{paged}");
    assert!(ran.status.success(), "{}", text(&ran.stderr));
    assert!(text(&ran.stdout).ends_with("the cluster matches the configuration\n"));
    let plan = std::fs::read_to_string(up.path("plan.txt")).unwrap();
    assert!(plan.contains("install MKE 3.8.17"), "{plan}");
}

#[test]
fn fleet_serves_ssh_accepts_control_commands_and_shuts_down() {
    let mut up = RunningFleet::start(&["--time", "instant"]);

    let named = up.ssh(&["m1", "hostname; whoami"]);
    assert_eq!(
        text(&named.stdout),
        "m1\nubuntu\n",
        "{}",
        text(&named.stderr)
    );

    let ran = up.fleet(&[
        "exec",
        "w2",
        "--",
        "sh",
        "-c",
        "id -un; hostname >&2; exit 4",
    ]);
    assert_eq!(
        (text(&ran.stdout), text(&ran.stderr)),
        ("root\n".into(), "w2\n".into())
    );
    assert_eq!(ran.status.code(), Some(4));

    let mut command = launchpad(&up.home);
    command.args([
        "fleet",
        "exec",
        "--directory",
        "sim",
        "w2",
        "--",
        "wc",
        "-c",
    ]);
    command.stdin(std::fs::File::open(up.path("launchpad.yaml")).unwrap());
    let read = command.output().unwrap();
    let size = std::fs::metadata(up.path("launchpad.yaml")).unwrap().len();
    assert_eq!(text(&read.stdout), format!("{size}\n"));

    let injected = up.fleet(&["inject", "w1", "access", "trouble=refused"]);
    assert!(injected.status.success(), "{}", text(&injected.stderr));
    let end = Instant::now() + TIMEOUT;
    while !text(&up.ssh(&["w1", "true"]).stderr).contains("Connection refused") {
        assert!(Instant::now() < end, "the fault is not noticed");
    }
    assert!(up.fleet(&["inject", "w1", "undo"]).status.success());
    while !up.ssh(&["w1", "true"]).status.success() {
        assert!(Instant::now() < end, "the fault is not undone");
    }
    let wrong = up.fleet(&["inject", "w1", "reboots"]);
    assert_eq!(wrong.status.code(), Some(2), "{}", text(&wrong.stderr));

    let told = up.fleet(&["inspect", "m1", "--output", "json"]);
    let told: serde_json::Value = serde_json::from_slice(&told.stdout).unwrap();
    assert_eq!(told["hosts"][0]["commands"], 1, "{told}");
    let table = up.fleet(&["inspect"]);
    assert!(
        text(&table.stdout).contains("w5"),
        "{}",
        text(&table.stdout)
    );

    assert!(up.fleet(&["down"]).status.success());
    assert_eq!(up.child.wait().unwrap().code(), Some(0));
    let gone = up.fleet(&["down"]);
    assert!(
        text(&gone.stderr).contains("no simulated cluster is running"),
        "{}",
        text(&gone.stderr)
    );
}

#[test]
fn printed_commands_can_be_pasted() {
    let home = tempfile::tempdir().unwrap();
    let printed = home.path().join("printed");
    let directory = "./sim 100% Köln's";
    let mut command = launchpad(&home);
    command
        .args([
            "fleet",
            "up",
            "--bind",
            "127.0.0.1",
            "--directory",
            directory,
        ])
        .stdout(std::fs::File::create(&printed).unwrap());
    let mut up = RunningFleet {
        child: command.spawn().unwrap(),
        home,
    };
    let end = Instant::now() + TIMEOUT;
    let is_whole = |text: &String| text.contains("fleet down");
    let read = || std::fs::read_to_string(&printed).unwrap();
    while !is_whole(&read()) {
        assert!(Instant::now() < end, "it does not come up");
        std::thread::sleep(Duration::from_millis(20));
    }
    let text = read();
    let line = |start: &str| {
        let mut lines = text.lines().map(str::trim);
        lines.find(|line| line.starts_with(start)).unwrap()
    };
    // The user may paste the command in a different directory.
    let paste = |line: String| {
        let program = PathBuf::from(binary::BINARY);
        let path = format!("{}:/usr/bin:/bin", program.parent().unwrap().display());
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", &line])
            .env("PATH", path)
            .current_dir("/");
        command.env("HOME", up.home.path()).output().unwrap()
    };

    let named = paste(format!("{} hostname", line("ssh ")));
    let planned = paste(format!("{} --dry-run", line("launchpad apply")));
    let closed = paste(line("launchpad fleet down").to_owned());

    assert_eq!(self::text(&named.stdout), "m1\n", "{named:?}");
    assert_eq!(planned.status.code(), Some(3), "{planned:?}");
    assert!(closed.status.success(), "{closed:?}");
    assert!(!text.contains("/./"), "{text}");
    assert_eq!(up.child.wait().unwrap().code(), Some(0));
}

#[test]
fn fleet_directory_is_private_and_exclusive() {
    let up = RunningFleet::start(&[]);
    let mode = |path: PathBuf| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;

    assert_eq!(mode(up.path("")), 0o700);
    for name in ["control", "id_ed25519", "launchpad.yaml", "ssh_config"] {
        assert_eq!(mode(up.path(name)), 0o600, "{name}");
    }
    let second = up.fleet(&["up"]);
    assert_eq!(second.status.code(), Some(2));
    assert!(
        text(&second.stderr).contains("is already running in"),
        "{}",
        text(&second.stderr)
    );
}

#[test]
fn low_open_file_limit_is_reported_at_startup() {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new("/bin/sh");
    command
        .args([
            "-c",
            "ulimit -n 15 && exec \"$0\" fleet up --bind 127.0.0.1",
        ])
        .arg(binary::BINARY)
        .env_clear()
        .env("HOME", home.path())
        .current_dir(home.path());

    let output = command.output().unwrap();

    let said = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("\nerror: cannot listen for "), "{said}");
    assert!(
        said.contains("hint: raise the limit of open files"),
        "{said}"
    );
}

#[test]
fn generated_configuration_reaches_all_hosts() {
    let up = RunningFleet::start(&["--time", "instant"]);

    let mut command = launchpad(&up.home);
    command.args([
        "exec",
        "--config",
        "sim/launchpad.yaml",
        "--all",
        "--",
        "hostname",
    ]);
    let ran = command.output().unwrap();

    let out = text(&ran.stdout);
    assert!(ran.status.success(), "{out}{}", text(&ran.stderr));
    for name in ["m1", "m2", "m3", "w1", "w2", "w3", "w4", "w5"] {
        assert!(
            out.lines().any(|line| line.ends_with(name)),
            "{name}: {out}"
        );
    }
}

#[test]
fn generated_host_keys_match_the_servers() {
    for algorithms in ["ssh-ed25519", "ecdsa-sha2-nistp256", "-ecdsa*"] {
        let home = tempfile::tempdir().unwrap();
        let scenario = format!("ssh: {{host-key-algorithms: [\"{algorithms}\"]}}\n");
        std::fs::write(home.path().join("keys.yaml"), scenario).unwrap();
        let up = RunningFleet::start_in(home, &["--time", "instant", "--scenario", "keys.yaml"]);

        let mut command = launchpad(&up.home);
        command.args(["exec", "--config", "sim/launchpad.yaml", "--all", "true"]);
        let ran = command.output().unwrap();

        assert_eq!(text(&ran.stderr), "", "{algorithms}");
        assert!(ran.status.success(), "{algorithms}");
    }
}

#[test]
fn installed_cluster_api_is_reachable_through_a_host() {
    let up = RunningFleet::start(&["--time", "instant", "--from", "installed"]);

    let node = up.ssh(&["m1", "sudo docker node ls --format '{{.Hostname}}' | wc -l"]);
    assert_eq!(text(&node.stdout), "8\n", "{}", text(&node.stderr));

    let mut command = launchpad(&up.home);
    command.args([
        "describe",
        "--config",
        "sim/launchpad.yaml",
        "mke",
        "--output",
        "json",
    ]);
    let told = command.output().unwrap();
    let mke = text(&told.stdout);
    assert!(mke.contains("3.8.8"), "{mke}{}", text(&told.stderr));
    // The reported URL must use the cluster's first SAN, which clients connect to.
    let config = std::fs::read_to_string(up.path("ssh_config")).unwrap();
    let mut words = config.split_whitespace();
    let address = words.find(|word| word.starts_with("127.")).unwrap();
    assert!(mke.contains(&format!("https://{address}/")), "{mke}");

    // The generated configuration matches the installed cluster, including the listener addresses.
    let mut command = launchpad(&up.home);
    let again = command.args(["apply", "--config", "sim/launchpad.yaml"]);
    let again = again.output().unwrap();
    let said = text(&again.stderr);
    assert!(again.status.success(), "{said}");
    assert!(said.contains("Plan: nothing to do"), "{said}");
    assert!(!said.contains("--san"), "{said}");
}

#[test]
fn cluster_is_adopted_with_the_login_of_an_alias_in_ssh_config() {
    let up = RunningFleet::start(&["--time", "instant", "--from", "installed"]);
    // Only the alias has a user and a key, and its address is not that of the swarm.
    let generated = std::fs::read_to_string(up.path("ssh_config")).unwrap();
    let mut blocks = generated.split("\nHost ");
    let manager = blocks.find(|block| block.starts_with("m1 ")).unwrap();
    let (_, settings) = manager.split_once('\n').unwrap();
    let key = up.path("id_ed25519");
    let ssh_config = format!(
        "Host prod\n{settings}\n  IdentityFile \"{}\"\n",
        key.display()
    );
    std::fs::create_dir_all(up.home.path().join(".ssh")).unwrap();
    std::fs::write(up.home.path().join(".ssh/config"), ssh_config).unwrap();

    let mut command = launchpad(&up.home);
    let init = command
        .args(["init", "--from-cluster", "prod"])
        .output()
        .unwrap();

    let (file, said) = (text(&init.stdout), text(&init.stderr));
    assert!(init.status.success(), "{said}");
    assert_eq!(said.matches("warning").count(), 1, "{said}");
    assert!(said.contains("the manager m1 is the `bastion`"), "{said}");
    assert_eq!(file.matches("- role: ").count(), 8, "{file}");
    assert!(file.contains("bastion:"), "{file}");
    std::fs::write(up.home.path().join("launchpad.yaml"), &file).unwrap();
    let plan = launchpad(&up.home).arg("plan").output().unwrap();
    assert!(plan.status.success(), "{file}{}", text(&plan.stderr));
}

#[test]
fn each_fleet_has_its_own_ansible_control_path() {
    let ways: Vec<String> = (0..2)
        .map(|_| {
            let up = RunningFleet::start(&["--time", "instant"]);
            let inventory = std::fs::read_to_string(up.path("inventory.yaml")).unwrap();
            let mut lines = inventory.lines().map(str::trim);
            let line = lines.find(|line| line.starts_with("ansible_control_path: "));
            line.unwrap_or_else(|| panic!("{inventory}")).to_owned()
        })
        .collect();

    assert_ne!(ways[0], ways[1]);
    assert!(ways[0].ends_with("-%%h-%%p\""), "{}", ways[0]);
}

/// Runs the shell commands in `before`, then runs `client-config` in the same shell.
fn client_config(up: &RunningFleet, before: &str) -> Output {
    let mut shell = Command::new("sh");
    let line = format!("{before}exec \"$0\" client-config --config sim/launchpad.yaml");
    shell.args(["-c", &line, binary::BINARY]);
    shell.env_clear().env("HOME", up.home.path());
    shell.env("PATH", "/usr/bin:/bin");
    shell.current_dir(up.home.path()).output().unwrap()
}

#[test]
fn full_disk_keeps_the_previous_client_bundle() {
    let up = RunningFleet::start(&["--time", "instant", "--from", "installed"]);
    let first = client_config(&up, "");
    assert!(first.status.success(), "{}", text(&first.stderr));
    let printed = text(&first.stdout);
    let directory = PathBuf::from(printed.lines().next().unwrap());
    let key = std::fs::read(directory.join("key.pem")).unwrap();

    // A file size limit of zero also breaks the run log, but that alone does not stop the run.
    let full = client_config(&up, "trap '' XFSZ; ulimit -f 0; ");

    let told = text(&full.stderr);
    assert_eq!(full.status.code(), Some(1), "{told}");
    assert!(told.contains("File too large"), "{told}");
    assert!(told.contains("cannot write"), "{told}");
    assert_eq!(std::fs::read(directory.join("key.pem")).unwrap(), key);
    let beside = std::fs::read_dir(directory.parent().unwrap()).unwrap();
    assert_eq!(beside.count(), 1, "something is left");
}

#[test]
fn bastions_accept_the_configured_users() {
    let home = tempfile::tempdir().unwrap();
    let config = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: jump}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.0.0.11, user: ops, bastion: {address: 203.0.113.5, user: guard}}
  - role: worker
    ssh: {address: 10.0.0.21, user: ops, bastion: {address: 203.0.113.5, user: porter}}
  - role: worker
    ssh: {address: 10.0.0.22, user: ops, bastion: {address: 10.0.0.21, user: guest}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, adminUsername: admin, adminPassword: s3cret}
";
    std::fs::write(home.path().join("jump.yaml"), config).unwrap();
    let up = RunningFleet::start_in(home, &["--time", "instant", "-c", "jump.yaml"]);

    let mut command = launchpad(&up.home);
    let ran = command
        .args(["exec", "-c", "sim/launchpad.yaml", "--all", "whoami"])
        .output()
        .unwrap();

    assert_eq!(
        text(&ran.stdout).matches("ops").count(),
        3,
        "{}",
        text(&ran.stderr)
    );
    // These hosts have their real addresses, so their keys must not be recorded.
    assert!(!up.home.path().join(".ssh/known_hosts").exists());
}

#[test]
fn unknown_fault_error_lists_the_valid_faults() {
    let up = RunningFleet::start(&["--time", "instant"]);

    let ran = up.fleet(&["inject", "m1", "power-on"]);

    let told = text(&ran.stderr);
    assert!(told.starts_with("error: unknown fault: "), "{told}");
    assert!(
        told.contains("`power-on`") && told.contains("`power-off`"),
        "{told}"
    );
    assert_eq!(ran.status.code(), Some(2));
}

#[test]
fn missing_key_file_affects_only_its_host() {
    let up = RunningFleet::start(&["--time", "instant"]);
    let config = std::fs::read_to_string(up.path("launchpad.yaml")).unwrap();
    let at = config.rfind("keyPath: ").unwrap();
    let broken = format!(
        "{}keyPath: /nowhere{}",
        &config[..at],
        config[at..].replacen("keyPath: ", "/", 1)
    );
    std::fs::write(up.path("broken.yaml"), broken).unwrap();
    let hosts = config.matches("keyPath: ").count();

    let ran = launchpad(&up.home)
        .args(["exec", "-c", "sim/broken.yaml", "--all", "whoami"])
        .output()
        .unwrap();

    assert_eq!(
        text(&ran.stdout).lines().count(),
        hosts - 1,
        "{}",
        text(&ran.stderr)
    );
    assert!(text(&ran.stderr).contains("cannot use the key file `/nowhere/"));
    assert_eq!(ran.status.code(), Some(255));
}

#[test]
fn signals_ignored_at_startup_stay_ignored() {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new("sh");
    command
        .args([
            "-c",
            "trap '' INT HUP; exec \"$0\" fleet up --directory sim --time instant",
        ])
        .arg(binary::BINARY)
        .env("HOME", home.path())
        .current_dir(home.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let child = command.spawn().unwrap();
    let mut up = RunningFleet { home, child };
    up.wait();
    let pid = up.child.id().to_string();
    let send = |signal: &str| {
        let status = Command::new("kill").args([signal, &pid]).status().unwrap();
        assert!(status.success());
    };

    send("-HUP");
    send("-INT");
    assert!(up.fleet(&["exec", "m1", "--", "true"]).status.success());

    send("-TERM");
    up.child.wait().unwrap();
}

#[test]
#[ignore = "slow"]
fn windows_hosts_are_reached_over_winrm_and_ssh() {
    let home = tempfile::tempdir().unwrap();
    let config = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: mixed}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.0.0.11, user: ubuntu}
  - role: worker
    winRM: {address: 10.0.0.31, user: Administrator, password: it's & secret, useHTTPS: true}
  mcr: {channel: stable-25.0}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: orange-juice
    installFlags: [--calico-vxlan=true, --force-minimums]
";
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let up = RunningFleet::start_in(home, &["--time", "instant"]);

    let mut command = launchpad(&up.home);
    command.args([
        "exec",
        "-c",
        "sim/launchpad.yaml",
        "-r",
        "worker",
        "hostname",
    ]);
    let over_winrm = command.output().unwrap();
    let over_ssh = up.ssh(&["w1", "hostname"]);

    for said in [over_winrm, over_ssh] {
        assert_eq!(text(&said.stdout).trim(), "w1", "{}", text(&said.stderr));
    }
    // The host reboots, and its engine then drops all connections when it joins the swarm.
    let mut command = launchpad(&up.home);
    command.args(["apply", "-c", "sim/launchpad.yaml"]);
    let applied = command.output().unwrap();
    assert!(applied.status.success(), "{}", text(&applied.stderr));
}

#[test]
#[ignore = "slow"]
fn serves_windows_over_ssh_and_the_next_release_of_msr() {
    let home = tempfile::tempdir().unwrap();
    let config = "{apiVersion: launchpad.mirantis.com/mke/v1.6, kind: mke+msr, metadata: {name: all}, spec: {
        hosts: [{role: manager, ssh: {address: 10.0.0.11, user: ops}}, {role: msr, ssh: {address: 10.0.0.31, user: ops}},
            {role: worker, name: win, ssh: {address: 10.0.0.21, user: ops}}],
        mcr: {channel: stable-25.0}, msr: {version: 2.9.28},
        mke: {version: 3.8.17, adminUsername: admin, adminPassword: placeholder, installFlags: [--san=mke.example.com]}}}";
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    std::fs::write(
        home.path().join("hosts.yaml"),
        "hosts: [{host: win, os: windows-2022}]",
    )
    .unwrap();
    let up = RunningFleet::start_in(
        home,
        &[
            "--time",
            "scaled=10",
            "--from",
            "installed",
            "--scenario",
            "hosts.yaml",
        ],
    );
    let file = up.path("launchpad.yaml");
    let config = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, config.replace("2.9.28", "2.10.0")).unwrap();

    let plan = launchpad(&up.home)
        .args(["plan", "-c"])
        .arg(file)
        .output()
        .unwrap();

    assert_eq!(plan.status.code(), Some(3), "{}", text(&plan.stderr));
    assert!(text(&plan.stdout).contains("upgrade MSR 2.9.28"));
}

#[test]
fn copy_finds_its_files_from_the_directory_of_the_fleet() {
    let home = tempfile::tempdir().unwrap();
    let config = "{apiVersion: launchpad.mirantis.com/mke/v1.6, kind: mke, spec: {
        hostDefaults: {all: {files: [{dst: /etc/ca.crt, src: ca.crt}, {dst: C:/ca.crt, src: ca.crt}]}},
        hosts: [{role: manager, ssh: {address: 10.0.0.11, user: ops}}],
        mcr: {channel: stable-25.0}, mke: {version: 3.8.17}}}";
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    std::fs::write(home.path().join("ca.crt"), "example").unwrap();
    let up = RunningFleet::start_in(home, &["--time", "instant"]);

    let plan = launchpad(&up.home)
        .arg("plan")
        .current_dir(up.path(""))
        .output()
        .unwrap();

    assert_eq!(plan.status.code(), Some(3), "{}", text(&plan.stderr));
    assert!(text(&plan.stdout).contains("/etc/ca.crt"));
}

#[test]
fn the_plan_says_that_the_default_san_is_an_alias_in_ssh_config() {
    let up = RunningFleet::start(&["--time", "instant"]);
    let home = up.home.path();
    let generated = std::fs::read_to_string(up.path("ssh_config")).unwrap();
    std::fs::create_dir_all(home.join(".ssh")).unwrap();
    std::fs::write(home.join(".ssh/config"), generated).unwrap();
    let config = "{apiVersion: launchpad.mirantis.com/mke/v1.6, kind: mke, spec: {
        hosts: [{role: manager, ssh: {address: m1}}], mcr: {channel: stable-25.0}, mke: {version: 3.8.17}}}";
    std::fs::write(home.join("launchpad.yaml"), config).unwrap();

    let plan = launchpad(&up.home).arg("plan").output().unwrap();

    let log = text(&plan.stderr);
    assert!(log.contains("that name is an alias for 127."), "{log}");
}

#[test]
fn a_plan_that_removes_the_key_of_its_login_is_refused() {
    let up = RunningFleet::start(&["--time", "instant"]);
    let config = std::fs::read_to_string(up.path("launchpad.yaml")).unwrap();
    let whoami = launchpad(&up.home)
        .args([
            "exec",
            "-c",
            "sim/launchpad.yaml",
            "--first",
            "--",
            "sh",
            "-c",
            "echo $HOME",
        ])
        .output()
        .unwrap();
    let home = text(&whoami.stdout);
    let home = home.split_whitespace().last().unwrap();
    let own = std::fs::read_to_string(up.path("id_ed25519.pub")).unwrap();

    for (keys, status) in [(format!("# {own}"), 1), (format!("no-pty {own}"), 3)] {
        let entry = format!("{{dst: {home}/.ssh/authorized_keys, data: {keys:?}}}");
        let defaults = format!("\nspec:\n  hostDefaults: {{all: {{files: [{entry}]}}}}\n");
        std::fs::write(up.path("keys.yaml"), config.replace("\nspec:\n", &defaults)).unwrap();

        let ran = launchpad(&up.home)
            .args(["plan", "-c", "sim/keys.yaml", "--skip-check", "clock-skew"])
            .output()
            .unwrap();

        let printed = text(&ran.stderr);
        assert_eq!(ran.status.code(), Some(status), "{printed}");
        assert_eq!(printed.contains("[login-key]"), status == 1, "{printed}");
    }
}
