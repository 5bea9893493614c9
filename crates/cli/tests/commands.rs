//! Runs whole commands in process through `cli::run`, with an injected `World` and simulated hosts.

#![cfg(feature = "fleet")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{Cursor, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cli::simulate::{self, Setting};
use cli::world::{Ask, Capture, Stream};
use fleet::build::HostSpec;
use fleet::host::Sshd;
use fleet::traffic::Kind;
use fleet::{Fleet, HostId};
use insta::assert_snapshot;
use secrecy::SecretString;
use tokio::sync::mpsc::UnboundedReceiver;

#[path = "commands/access.rs"]
mod access;
#[path = "commands/addresses.rs"]
mod addresses;
#[path = "commands/adoption.rs"]
mod adoption;
#[path = "commands/apply.rs"]
mod apply;
#[path = "commands/backup.rs"]
mod backup;
#[path = "commands/backup_files.rs"]
mod backup_files;
#[path = "commands/backup_proof.rs"]
mod backup_proof;
#[path = "commands/beliefs.rs"]
mod beliefs;
#[path = "commands/bundle.rs"]
mod bundle;
#[path = "commands/catalogue.rs"]
mod catalogue;
#[path = "commands/check.rs"]
mod check;
#[path = "commands/check_cluster.rs"]
mod check_cluster;
#[path = "commands/cleanups.rs"]
mod cleanups;
#[path = "commands/client_config.rs"]
mod client_config;
#[path = "commands/cluster_name.rs"]
mod cluster_name;
#[path = "commands/damaged.rs"]
mod damaged;
#[path = "commands/describe.rs"]
mod describe;
#[path = "commands/disks.rs"]
mod disks;
#[path = "commands/docs/mod.rs"]
mod docs;
#[path = "commands/drains.rs"]
mod drains;
#[path = "commands/engine_storage.rs"]
mod engine_storage;
#[path = "commands/exec.rs"]
mod exec;
#[path = "commands/failed_queries.rs"]
mod failed_queries;
#[path = "commands/files.rs"]
mod files;
#[path = "commands/flags.rs"]
mod flags;
#[path = "commands/hints.rs"]
mod hints;
#[path = "commands/images.rs"]
mod images;
#[path = "commands/inactive_workers.rs"]
mod inactive_workers;
#[path = "commands/init.rs"]
mod init;
#[path = "commands/install_settings.rs"]
mod install_settings;
#[path = "commands/kubernetes/mod.rs"]
mod kubernetes;
#[path = "commands/labels.rs"]
mod labels;
#[path = "commands/losses.rs"]
mod losses;
#[path = "commands/maintenance_hooks.rs"]
mod maintenance_hooks;
#[path = "commands/migrate.rs"]
mod migrate;
#[path = "commands/mke_certificates.rs"]
mod mke_certificates;
#[path = "commands/msr.rs"]
mod msr;
#[path = "commands/msr_data.rs"]
mod msr_data;
#[path = "commands/names.rs"]
mod names;
#[path = "commands/next_steps.rs"]
mod next_steps;
#[path = "commands/notify.rs"]
mod notify;
#[path = "commands/only.rs"]
mod only;
#[path = "commands/outages.rs"]
mod outages;
#[path = "commands/packages.rs"]
mod packages;
#[path = "commands/pinned.rs"]
mod pinned;
#[path = "commands/pipelines.rs"]
mod pipelines;
#[path = "commands/planted_secrets.rs"]
mod planted_secrets;
#[path = "commands/ports.rs"]
mod ports;
#[path = "commands/preconditions.rs"]
mod preconditions;
#[path = "commands/pruned.rs"]
mod pruned;
#[path = "commands/readiness.rs"]
mod readiness;
#[path = "commands/recover.rs"]
mod recover;
#[path = "commands/recover_evidence.rs"]
mod recover_evidence;
#[path = "commands/recovery_guide.rs"]
mod recovery_guide;
#[path = "commands/registries.rs"]
mod registries;
#[path = "commands/reset.rs"]
mod reset;
#[path = "commands/restarts.rs"]
mod restarts;
#[path = "commands/restore.rs"]
mod restore;
#[path = "commands/restore_msr.rs"]
mod restore_msr;
#[path = "commands/restore_removal.rs"]
mod restore_removal;
#[path = "commands/reviewed.rs"]
mod reviewed;
#[path = "commands/roles.rs"]
mod roles;
#[path = "commands/roll.rs"]
mod roll;
#[path = "commands/runs.rs"]
mod runs;
#[path = "commands/saved_facts.rs"]
mod saved_facts;
#[path = "commands/secret_files.rs"]
mod secret_files;
#[path = "commands/settings.rs"]
mod settings;
#[path = "commands/site.rs"]
mod site;
#[path = "commands/skip_check.rs"]
mod skip_check;
#[path = "commands/status.rs"]
mod status;
#[path = "commands/support_bundle.rs"]
mod support_bundle;
#[path = "commands/transcript.rs"]
mod transcript;
#[path = "commands/undo.rs"]
mod undo;
#[path = "commands/unread.rs"]
mod unread;
#[path = "commands/unusual.rs"]
mod unusual;
#[path = "commands/upgrade.rs"]
mod upgrade;
#[path = "commands/upgrade_mke.rs"]
mod upgrade_mke;
#[path = "commands/upgrade_recovery.rs"]
mod upgrade_recovery;
#[path = "commands/validate.rs"]
mod validate;
#[path = "commands/vendor.rs"]
mod vendor;
#[path = "commands/windows.rs"]
mod windows;
#[path = "commands/winrm.rs"]
mod winrm;
#[path = "commands/workloads.rs"]
mod workloads;

/// An arbitrary start time for the simulated clock.
const EPOCH: Duration = Duration::from_secs(1_795_000_000);
const PASSWORD: &str = "s3cret-of-admin";

const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.77.1.1, user: lab}
  - role: worker
    ssh: {address: 10.77.1.11, user: lab}
  mcr: {channel: stable-20.10}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: ${PASSWORD}
    installFlags: [--san=10.77.1.1, --san=10.77.1.2, --force-minimums]
";

/// Returns a bare manager and a bare worker.
fn bare() -> Fleet {
    bare_of(fleet::profile::DEFAULT)
}

/// Returns a bare manager and a bare worker with the given OS profile.
fn bare_of(profile: &str) -> Fleet {
    let fleet = empty_fleet();
    for (name, last) in [("m1", 1), ("w1", 11)] {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        profile.clone_into(&mut spec.profile);
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-20.10");
    fleet.add_registry("docker.io");
    fleet
}

/// Returns a cluster installed from `CONFIG`, with its command counters reset.
async fn installed() -> Fleet {
    let fleet = bare();
    let ran = run(&fleet, CONFIG, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.forget_counts();
    fleet
}

/// Returns a fleet without hosts.
fn empty_fleet() -> Fleet {
    hosts::fleet(1, EPOCH)
}

/// The exit status, output and home directory of a finished command.
struct Ran {
    /// The command line.
    line: String,
    status: u8,
    stdout: String,
    stderr: String,
    /// The prompts shown on the terminal.
    asked: String,
    home: tempfile::TempDir,
}

impl Ran {
    /// Returns the run log, which contains the details that the terminal output omits.
    fn log(&self) -> String {
        let files = self.files().into_iter();
        let logs = files.filter(|(path, _)| path.ends_with("launchpad.log"));
        logs.map(|(_, text)| text).collect()
    }

    fn files(&self) -> BTreeMap<PathBuf, String> {
        let mut found = BTreeMap::new();
        let mut open = vec![self.home.path().to_owned()];
        while let Some(directory) = open.pop() {
            for entry in std::fs::read_dir(directory).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    open.push(path);
                } else {
                    let bytes = std::fs::read(&path).unwrap();
                    found.insert(path, String::from_utf8_lossy(&bytes).into_owned());
                }
            }
        }
        found
    }
}

async fn run(fleet: &Fleet, config: &str, line: &str) -> Ran {
    let home = tempfile::tempdir().unwrap();
    run_in(home, fleet, config, line).await
}

async fn run_in(home: tempfile::TempDir, fleet: &Fleet, config: &str, line: &str) -> Ran {
    let given = Given {
        stdin: config.as_bytes().to_vec(),
        home: Some(home),
        ..Given::default()
    };
    let words: Vec<&str> = line.split(' ').collect();
    run_words(fleet, config, &words, given).await
}

/// The inputs of a command.
#[derive(Default)]
struct Given {
    stdin: Vec<u8>,
    signals: Option<UnboundedReceiver<i32>>,
    home: Option<tempfile::TempDir>,
    /// The reply to every prompt. `None` means that there is no terminal.
    answer: Option<&'static str>,
    /// A terminal with other replies than `answer`.
    ask: Option<Arc<dyn Ask>>,
    /// Environment variables in addition to the admin password.
    environment: BTreeMap<String, String>,
    /// The boot id of the machine that runs launchpad.
    boot_id: Option<String>,
}

/// A special reply that simulates end of input (Ctrl-D).
const END: &str = "\u{4}";

/// Gives the same reply to every prompt, and records the prompts.
struct FixedReply(&'static str, Capture);

impl Ask for FixedReply {
    fn secret(&self, _: &str) -> std::io::Result<Option<SecretString>> {
        Ok(Some(self.0.into()))
    }

    fn line(&self, question: &str) -> std::io::Result<Option<String>> {
        self.1.clone().write_all(question.as_bytes())?;
        Ok((self.0 != END).then(|| self.0.to_owned()))
    }
}

/// Runs a script as root on all hosts, and returns its stdout.
async fn on_all(hosts: &Fleet, script: &str) -> String {
    let words = [
        "exec",
        "--all",
        "--parallel=2",
        "--sudo",
        "sh",
        "-c",
        script,
    ];
    let ran = run_words(hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{script}: {}{}", ran.stdout, ran.stderr);
    ran.stdout
}

/// Runs a command with a real home directory and with rehearsal mode off. Fails the test if the
/// command violates an invariant.
async fn run_words(fleet: &Fleet, config: &str, words: &[&str], given: Given) -> Ran {
    let home = given.home.unwrap_or_else(|| tempfile::tempdir().unwrap());
    let (stdout, stderr) = (Capture::default(), Capture::default());
    let directory = home.path().join("work");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("launchpad.yaml"), config).unwrap();
    let password = [("PASSWORD".to_owned(), PASSWORD.to_owned())];
    let setting = Setting {
        environment: given.environment.into_iter().chain(password).collect(),
        home: Some(home.path().to_owned()),
        current_dir: directory,
        config: None,
        stdout: Stream::in_memory(stdout.clone()),
        stderr: Stream::in_memory(stderr.clone()),
        seed: 1,
        signals: given.signals,
    };
    let mut world = simulate::world(fleet, setting);
    world.stdin = Box::new(Cursor::new(given.stdin));
    world.policy = cli::world::RunPolicy::REAL;
    world.boot_id = given.boot_id;
    let asked = Capture::default();
    if let Some(answer) = given.answer {
        world.ask = Arc::new(FixedReply(answer, asked.clone()));
    }
    if let Some(ask) = given.ask {
        world.ask = ask;
    }
    let line = format!("launchpad {}", words.join(" "));
    let words = std::iter::once("launchpad").chain(words.iter().copied());
    let words: Vec<OsString> = words.map(Into::into).collect();
    // Help texts and completion scripts name commands, but suggest none.
    let is_help = words
        .iter()
        .any(|word| word == "help" || word == "completion");
    let judge = simulate::judge(fleet, &mut world);
    let status = cli::run(world, words).await;
    let violations = judge.verdict().await;
    assert!(violations.is_empty(), "{violations:#?}\n{}", stderr.text());
    let ran = Ran {
        line,
        status,
        stdout: stdout.text(),
        stderr: stderr.text(),
        asked: asked.text(),
        home,
    };
    if !is_help {
        hints::assert_valid(&ran);
    }
    ran
}

/// Returns the total number of commands sent to hosts, and the number of mutating commands.
fn sent(fleet: &Fleet) -> (usize, usize) {
    let sent = fleet.sent();
    let changes = sent.iter().filter(|one| one.kind == Kind::Change).count();
    (sent.len(), changes)
}

#[tokio::test(start_paused = true)]
async fn plan_for_bare_hosts_lists_steps_and_sends_only_queries() {
    let hosts = bare();

    let ran = run(&hosts, CONFIG, "plan").await;

    assert_snapshot!(ran.transcript());
    // Each host runs one fact-gathering script and one repository reachability check. The available
    // engine versions are listed only once, on one host.
    assert_eq!(sent(&hosts), (5, 0));
}

#[tokio::test(start_paused = true)]
async fn plan_supports_json_output() {
    let ran = run(&bare(), CONFIG, "plan --output json").await;

    let plan: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();

    assert!(plan.to_string().contains("install-mke"), "{plan}");
}

#[tokio::test(start_paused = true)]
async fn no_op_apply_sends_one_command_per_host() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (2, 0), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reset_dry_run_lists_removals() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "reset --dry-run").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_reset_changes_nothing() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "reset").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn all_configuration_errors_are_reported_before_connecting() {
    let hosts = bare();
    let config = CONFIG
        .replace("role: worker", "role: wroker")
        .replace("user: lab}\n  mcr", "user: lab, prot: 1}\n  mcr");

    for command in ["plan", "apply", "reset --force", "describe hosts"] {
        let ran = run(&hosts, &config, command).await;

        assert_eq!(ran.status, 2, "{command}");
        assert_snapshot!("configuration_errors", ran.stderr);
    }
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn unsupported_version_is_rejected_with_its_location() {
    let config = CONFIG.replace("3.8.8", "4.1.0");
    for command in ["plan", "apply"] {
        let hosts = bare();

        let ran = run(&hosts, &config, command).await;

        assert_eq!(ran.status, 2, "{command}");
        assert_snapshot!("unsupported_version", ran.stderr);
        assert_eq!(sent(&hosts), (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn describe_lists_other_hosts_if_one_is_down() {
    let hosts = installed().await;
    hosts.host(HostId(1), |host| host.sshd = Sshd::Down);

    let ran = run(&hosts, CONFIG, "describe hosts").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn describe_mke_prints_a_table_or_json() {
    let table = run(&installed().await, CONFIG, "describe mke").await;
    let json = run(&installed().await, CONFIG, "describe mke --output json").await;

    assert_snapshot!(table.transcript());
    let status: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!(status["state"], "installed");
}

#[tokio::test(start_paused = true)]
async fn describe_config_redacts_secrets_by_default() {
    let masked = run(&empty_fleet(), CONFIG, "describe config").await;
    let shown = run(&empty_fleet(), CONFIG, "describe config --disable-redact").await;

    assert_eq!((masked.status, shown.status), (0, 0));
    assert!(!masked.stdout.contains(PASSWORD), "{}", masked.stdout);
    assert!(shown.stdout.contains(PASSWORD), "{}", shown.stdout);
}

#[tokio::test(start_paused = true)]
async fn reads_the_configuration_from_stdin() {
    let ran = run(&installed().await, CONFIG, "plan -c -").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn missing_configuration_error_lists_the_paths_tried() {
    let ran = run(&empty_fleet(), CONFIG, "plan -c other.yaml").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn each_run_has_its_own_private_directory() {
    let first = run(&installed().await, CONFIG, "apply --debug").await;
    let Ran { home, .. } = first;
    let second = run_in(home, &installed().await, CONFIG, "apply --trace").await;

    let files = second.files();
    let named = |end: &str| files.keys().filter(|path| path.ends_with(end)).count();
    assert_eq!((named("launchpad.log"), named("events.jsonl")), (2, 2));
    let cluster = second.home.path().join(".mirantis-launchpad/cluster/toy");
    let log = std::fs::read_to_string(cluster.join("apply.log")).unwrap();
    let time = log.split(' ').next().unwrap();
    assert!(time.parse::<jiff::Timestamp>().is_ok(), "{time}");
    for path in files.keys().filter(|path| path.starts_with(&cluster)) {
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(path), 0o600, "{}", path.display());
        assert_eq!(mode(path.parent().unwrap()), 0o700, "{}", path.display());
    }
}

#[tokio::test(start_paused = true)]
async fn admin_password_does_not_leak_into_output_or_files() {
    for command in [
        "apply --dry-run --trace",
        "plan --trace",
        "describe hosts --trace",
    ] {
        let ran = run(&bare(), CONFIG, command).await;

        assert!(!ran.stdout.contains(PASSWORD), "{command}");
        assert!(!ran.stderr.contains(PASSWORD), "{command}: {}", ran.stderr);
        for (path, text) in ran.files() {
            assert!(!text.contains(PASSWORD), "{command}: {}", path.display());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn configured_secrets_do_not_leak_into_output_or_files() {
    let hosts = bare();
    hosts.add_proxy("proxy.lab");
    let host = "user: lab}
    environment: {HTTPS_PROXY: \"ann:pr%40xy-one@proxy.lab:3128\", DB_TOKEN: t0ken-two}
    mcrConfig: {proxies: {http-proxy: \"http://bob:pr0xy-three@proxy.lab\"}, log-driver: splunk,
      log-opts: {splunk-token: t0ken-four}}\n";
    let config = CONFIG.replace("user: lab}\n", host).replace(
        "{channel: stable-20.10}",
        "{channel: stable-25.0, repoURL: \"https://eve:rep0-five@repos.mirantis.com\"}",
    );
    let repository = "https://eve:rep0-five@repos.mirantis.com";
    hosts.add_engine_repository(repository, "stable-25.0");
    let secrets = [
        PASSWORD,
        "pr%40xy-one",
        "pr@xy-one",
        "t0ken-two",
        "pr0xy-three",
        "t0ken-four",
        "rep0-five",
    ];

    for command in [
        "plan --output json",
        "apply --trace",
        "reset --force --debug",
    ] {
        hosts.keep_command_lines();
        let ran = run(&hosts, &config, command).await;

        let lines = hosts.command_lines();
        assert!(!lines.is_empty(), "{command}");
        for line in lines.iter().map(|words| words.join(" ")) {
            let found = secrets.iter().find(|secret| line.contains(*secret));
            assert_eq!(found, None, "{command}: {line}");
        }
        let mut texts = ran.files();
        // The configuration file itself contains the secrets.
        texts.retain(|path, _| !path.ends_with("launchpad.yaml"));
        texts.insert("stdout".into(), ran.stdout);
        texts.insert("stderr".into(), ran.stderr);
        for (path, text) in texts {
            for secret in secrets {
                let found = text.lines().find(|line| line.contains(secret));
                assert_eq!(found, None, "{command}: {}", path.display());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn event_log_has_one_start_and_one_finish_event() {
    let ran = run(&installed().await, CONFIG, "apply").await;

    let files = ran.files();
    let (_, text) = files
        .iter()
        .find(|(path, _)| path.ends_with("events.jsonl"))
        .unwrap();
    let events: Vec<serde_json::Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let count = |kind: &str| {
        events
            .iter()
            .filter(|event| event.to_string().contains(kind))
            .count()
    };
    assert_eq!(
        (count("\"run-started\""), count("\"run-finished\"")),
        (1, 1),
        "{text}"
    );
    assert!(events[0].to_string().contains("\"run-started\""));
    assert!(
        events[events.len() - 1]
            .to_string()
            .contains("\"run-finished\"")
    );
}

#[tokio::test(start_paused = true)]
async fn version_completion_register_and_help_need_no_hosts() {
    let empty_fleet = empty_fleet();
    let version = run(&empty_fleet, "", "version").await;
    assert!(
        version.stdout.starts_with("version: "),
        "{}",
        version.stdout
    );
    for shell in ["bash", "zsh", "fish"] {
        let script = run(
            &empty_fleet,
            "",
            &format!("completion --shell /bin/{shell}"),
        )
        .await;
        assert!(script.stdout.contains("launchpad"), "{shell}");
    }
    assert_eq!(
        run(&empty_fleet, "", "completion --shell tcsh")
            .await
            .status,
        2
    );
    for words in ["register -a", "register -name N --company C -a yes"] {
        assert_eq!(run(&empty_fleet, "", words).await.status, 0, "{words}");
    }
    assert_eq!(run(&empty_fleet, "", "nonsense").await.status, 2);
    assert_eq!(run(&empty_fleet, "", "client-config").await.status, 2);
    let help = run(&empty_fleet, "", "help").await;
    assert_eq!((help.status, help.stderr.as_str()), (0, ""));
    assert!(help.stdout.contains("apply"), "{}", help.stdout);
}
