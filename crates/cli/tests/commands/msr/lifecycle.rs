//! Tests the MSR lifecycle, from installation to removal.

use std::time::Duration;

use fleet::build::HostSpec;
use fleet::{Fleet, HostId};
use insta::assert_snapshot;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use tokio::sync::mpsc::unbounded_channel;

use crate::harness::shared::shared;
use crate::site::{Site, assert_has};
use crate::{Given, PASSWORD, Ran, bare, run, run_words, sent};

pub(crate) const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata: {name: toy}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.77.1.1, user: lab}
  - role: worker
    ssh: {address: 10.77.1.11, user: lab}
  - role: msr
    ssh: {address: 10.77.1.21, user: lab}
  - role: msr
    ssh: {address: 10.77.1.22, user: lab}
  - role: msr
    ssh: {address: 10.77.1.23, user: lab}
  mcr: {channel: stable-25.0}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: ${PASSWORD}
    installFlags: [--san=10.77.1.1]
  msr:
    version: 2.9.28
    replicaIDs: sequential
    installFlags: [--replica-https-port=4443]
";

/// Returns bare hosts, including a spare host for MSR.
pub(crate) fn hosts() -> Fleet {
    let fleet = bare();
    for last in 21..=24 {
        let mut spec = HostSpec::new(&format!("r{last}"), [10, 77, 1, last].into());
        "lab".clone_into(&mut spec.login);
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    fleet
}

pub(crate) async fn installed() -> Fleet {
    shared((), async || {
        let fleet = hosts();
        fleet.keep_command_lines();
        let ran = run(&fleet, CONFIG, "apply").await;
        let has_it = |words: &Vec<String>| words.iter().any(|word| word.contains(PASSWORD));
        assert!(!fleet.command_lines().iter().any(has_it));
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert!(!ran.stderr.contains(PASSWORD), "{}", ran.stderr);
        fleet.forget_counts();
        fleet
    })
}

#[tokio::test(start_paused = true)]
async fn installer_flags_are_expanded_by_the_remote_shell() {
    let fleet = hosts();
    let more = "4443, '--ucp-ca \"$(curl -ks https://10.77.1.1/ca)\"'";

    let ran = run(&fleet, &CONFIG.replace("4443", more), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reattaches_to_a_running_install_after_an_interrupt() {
    let fleet = hosts();
    let (send, signals) = unbounded_channel();
    let watched = fleet.clone();
    let press = tokio::spawn(async move {
        let installs = "docker ps --quiet --filter name=^dtr$ | grep -q .";
        while watched.run_script(HostId(2), installs).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let _ = send.send(2);
        std::future::pending::<()>().await;
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let interrupted = run_words(&fleet, CONFIG, &["apply"], given).await;
    press.abort();
    let plan = run(&fleet, CONFIG, "plan").await;
    let ran = run(&fleet, CONFIG, "apply").await;

    assert_eq!(interrupted.status, 130, "{}", interrupted.stderr);
    let joins = "join the install of MSR 2.9.28";
    assert!(plan.stdout.contains(joins), "{}", plan.stdout);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
}

/// Returns the version, healthy replica count and total replica count from `describe msr`.
pub(crate) async fn status(fleet: &Fleet, config: &str) -> (String, u64, u64) {
    let ran = run(fleet, config, "describe msr --output json").await;
    let status: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    let number = |name: &str| status[name].as_u64().unwrap_or_default();
    let version = status["version"].as_str().unwrap_or_default();
    (
        version.to_owned(),
        number("replicas_healthy"),
        number("replicas"),
    )
}

#[tokio::test(start_paused = true)]
async fn replicas_are_installed_once() {
    let fleet = installed().await;

    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
    let labels = "docker ps -a --filter name=dtr-nginx --format '{{.Names}}' | grep -q 'dtr-nginx-000000000003$'";
    assert_eq!(fleet.run_script(HostId(4), labels).await, 0);
    fleet.forget_counts();
    let again = run(&fleet, CONFIG, "apply").await;
    assert_eq!((again.status, sent(&fleet).1), (0, 0), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn all_replicas_are_upgraded_in_one_step() {
    let fleet = installed().await;
    let newer = CONFIG.replace("2.9.28", "2.9.29");

    let plan = run(&fleet, &newer, "plan").await;
    assert_snapshot!(plan.transcript());
    let ran = run(&fleet, &newer, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(status(&fleet, &newer).await, ("2.9.29".to_owned(), 3, 3));
    let older = run(&fleet, CONFIG, "plan").await;
    assert_snapshot!(older.transcript());
}

#[tokio::test(start_paused = true)]
async fn lost_host_is_replaced() {
    let fleet = installed().await;
    fleet.power_off(HostId(4));
    let replaced = CONFIG.replace("10.77.1.23", "10.77.1.24");
    let replaced = replaced.replace("spec:\n", "spec:\n  cluster: {prune: true}\n");

    let ran = run(&fleet, &replaced, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(
        ran.log().contains("remove the lost replica 000000000003"),
        "{}",
        ran.log()
    );
    assert_eq!(status(&fleet, &replaced).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn pruning_a_host_removes_its_replica_first() {
    let fleet = installed().await;
    let fewer = CONFIG.replace(
        "  - role: msr\n    ssh: {address: 10.77.1.23, user: lab}\n",
        "",
    );

    let kept = run(&fleet, &fewer, "plan").await;
    assert!(
        kept.stderr
            .contains("replica 000000000003 is not on a host"),
        "{}",
        kept.stderr
    );
    let pruned = fewer.replace("spec:\n", "spec:\n  cluster: {prune: true}\n");
    let ran = run(&fleet, &pruned, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(status(&fleet, &pruned).await, ("2.9.28".to_owned(), 2, 2));
    let left = "docker ps -aq --filter name=dtr | grep -q .";
    assert_eq!(fleet.run_script(HostId(4), left).await, 1);
}

#[tokio::test(start_paused = true)]
async fn replica_engines_are_restarted_one_at_a_time() {
    let fleet = installed().await;
    let changed = CONFIG.replace("role: msr\n", "role: msr\n    mcrConfig: {debug: true}\n");

    let ran = run(&fleet, &changed, "apply --concurrency 5").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let log = ran.log();
    let waits = log.matches("until all replicas of MSR are healthy").count();
    assert_eq!(waits, 3, "{log}");
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn workers_with_a_replica_are_restarted_one_at_a_time() {
    let fleet = installed().await;
    let (before, _) = CONFIG.split_once("  msr:\n").unwrap();
    let changed = before.replace("kind: mke+msr", "kind: mke").replace(
        "role: msr\n",
        "role: worker\n    mcrConfig: {debug: true}\n",
    );

    let plan = run(&fleet, &changed, "plan").await;
    let ran = run(&fleet, &changed, "apply --concurrency 5").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("this host has an MSR replica"),
        "{}",
        ran.stderr
    );
    let title = "Restart engines on MSR hosts";
    assert!(plan.stdout.contains(title), "{}", plan.stdout);
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn a_healthy_registry_is_never_repaired() {
    let fleet = installed().await;
    let other_port = CONFIG.replace("4443", "4444");
    let other_password = CONFIG.replace("${PASSWORD}", "not-the-password");

    let ran = run(&fleet, &other_port, "apply --repair-msr").await;
    assert_snapshot!(ran.transcript());
    let ran = run(&fleet, &other_password, "apply --repair-msr").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn msr_is_not_upgraded_while_a_replica_is_down() {
    let fleet = installed().await;
    fleet.power_off(HostId(4));

    let upgraded = CONFIG.replace("2.9.28", "2.9.30");
    let ran = run(&fleet, &upgraded, "apply --allow-unreachable 1").await;

    assert_eq!((ran.status, sent(&fleet).1), (1, 0), "{}", ran.stderr);
    assert!(
        ran.stderr.contains("MSR cannot be upgraded"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn reset_removes_msr() {
    let fleet = installed().await;

    let ran = run(&fleet, CONFIG, "reset --force").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let ran = run(&fleet, CONFIG, "describe msr").await;
    assert_eq!(ran.stdout, "Not installed\n", "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reset_reports_replicas_that_it_could_not_remove() {
    let fleet = installed().await;
    let stop = "systemctl stop docker.socket docker";
    assert_eq!(fleet.run_script(HostId(4), stop).await, 0);

    let ran = run(
        &fleet,
        CONFIG,
        "reset --force --skip-check engine-leftovers",
    )
    .await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let told = "left on 10.77.1.23: containers and volumes of MKE and MSR";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_unsupported_combination_that_already_runs_is_only_a_warning() {
    let mut site = Site::bare(&["m1", "r1"], &["r2"]);
    site.mke = "3.8.12";
    site.fleet.add_registry("registry.mirantis.com");
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-29.8.0");
    site.expect("apply", 0).await;
    let upgrade = "sed -i s/stable-25.0/stable-29.8.0/ /etc/apt/sources.list.d/mirantis.sources && \
        apt-get update -q && apt-get install -y docker-ee docker-ee-cli containerd.io && sleep 120";
    for host in ["m1", "r1"] {
        site.on(host, upgrade).await;
    }
    site.channel = "stable-29.8.0";

    let unchanged = site.expect("plan", 0).await;
    site.hosts.insert("r2", "");

    assert_has(&unchanged.stderr, "does not run on MCR 29");
    site.expect_refusal("apply", "does not run on MCR 29").await;
}

#[tokio::test(start_paused = true)]
async fn unsupported_versions_are_rejected_before_any_change() {
    let fleet = hosts();
    for (from, to, said) in [
        (
            "stable-25.0",
            "stable-29.2",
            "MSR 2.9.28 does not run on MCR 29",
        ),
        ("2.9.28", "3.1.0", "cannot install MSR 3"),
    ] {
        let ran = run(&fleet, &CONFIG.replace(from, to), "apply").await;

        assert_ne!(ran.status, 0, "{to}");
        assert!(ran.stderr.contains(said), "{to}: {}", ran.stderr);
        assert_eq!(sent(&fleet).1, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn msr_quorum_loss_is_repaired_only_on_request() {
    let fleet = installed().await;
    fleet.power_off(HostId(3));
    fleet.power_off(HostId(4));
    let replaced = CONFIG.replace("10.77.1.22", "10.77.1.24");
    let replaced = replaced.replace(
        "  - role: msr\n    ssh: {address: 10.77.1.23, user: lab}\n",
        "",
    );

    let refused = run(&fleet, &replaced, "apply").await;
    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(
        refused.stderr.contains("--repair-msr"),
        "{}",
        refused.stderr
    );
    assert_eq!(sent(&fleet).1, 0);
    let ran = run(&fleet, &replaced, "apply --repair-msr").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(status(&fleet, &replaced).await, ("2.9.28".to_owned(), 2, 2));
}

#[tokio::test(start_paused = true)]
async fn pulls_all_images_from_a_private_registry() {
    const REGISTRY: &str = "registry.lab:5000";
    let fleet = hosts();
    fleet.add_registry(REGISTRY);
    fleet.keep_command_lines();
    let repository = format!("  msr:\n    imageRepo: {REGISTRY}/team/msr\n");
    let config = CONFIG.replace("  msr:\n", &repository);

    let ran = run(&fleet, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(status(&fleet, &config).await, ("2.9.28".to_owned(), 3, 3));
    let lines = fleet.command_lines();
    let pulls = lines.iter().filter_map(|words| match words.as_slice() {
        [.., pull, image] if pull == "pull" && image.contains("/dtr") => Some(image),
        _ => None,
    });
    let pulls: Vec<&String> = pulls.collect();
    assert!(pulls.len() >= 3 * 5, "{pulls:?}");
    let own = format!("{REGISTRY}/team/msr/dtr");
    let others = pulls.iter().filter(|image| !image.starts_with(&own));
    assert_eq!(others.count(), 0, "{pulls:?}");
}

#[tokio::test(start_paused = true)]
async fn wrong_installer_image_is_reported() {
    const REGISTRY: &str = "registry.lab:5000";
    let fleet = hosts();
    fleet.add_registry(REGISTRY);
    fleet.world(|world| {
        let mut images = fleet::engine::registry::small_images().into_iter();
        let greets = images.find(|(name, _)| name.contains("hello-world"));
        let registries = &mut world.engines.registries;
        registries.registry(REGISTRY).has_all_of_mke = false;
        registries.add(&format!("{REGISTRY}/dtr:2.9.28"), greets.unwrap().1);
    });
    let repository = format!("  msr:\n    imageRepo: {REGISTRY}\n");

    let ran = run(&fleet, &CONFIG.replace("  msr:\n", &repository), "apply").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn distinguishes_replicas_on_hosts_with_similar_names() {
    let fleet = bare();
    for (name, last) in [("r1", 21), ("r10", 22), ("r100", 23), ("r11", 24)] {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        "lab".clone_into(&mut spec.login);
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let random = CONFIG.replace("sequential", "random");
    let ran = run(&fleet, &random, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let names = "docker ps -a --format '{{.Names}}' | sed -n 's/^dtr-nginx-//p' | grep '[a-f]'";
    assert_eq!(
        fleet.run_script(HostId(3), names).await,
        0,
        "an id with letters"
    );
    fleet.power_off(HostId(2));
    let replaced = random
        .replace("10.77.1.21", "10.77.1.24")
        .replace("spec:\n", "spec:\n  cluster: {prune: true}\n");

    let ran = run(&fleet, &replaced, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let files = ran.files();
    let events = files
        .iter()
        .find(|(path, _)| path.ends_with("events.jsonl"));
    let is_removal = |line: &&str| {
        line.contains("\"step-finished\"") && line.contains("\"remove-msr-replicas\"")
    };
    let removals = events.unwrap().1.lines().filter(is_removal).count();
    assert_eq!(removals, 1, "{}", ran.stderr);
    assert_eq!(status(&fleet, &replaced).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn summary_after_a_second_signal_counts_completed_steps() {
    let fleet = hosts();
    let (send, signals) = unbounded_channel();
    let watched = fleet.clone();
    let press = tokio::spawn(async move {
        let installs = "docker ps --quiet --filter name=^dtr$ | grep -q .";
        while watched.run_script(HostId(2), installs).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        for _ in 0..2 {
            let _ = send.send(15);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        std::future::pending::<()>().await;
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let ran = run_words(&fleet, CONFIG, &["apply"], given).await;
    press.abort();

    assert_eq!(ran.status, 143, "{}", ran.stderr);
    let last = ran
        .stderr
        .lines()
        .find(|line| line.contains("Interrupted after"));
    let last = last.unwrap_or_else(|| panic!("{}", ran.stderr));
    assert!(last.ends_with(" done"), "{last}");
}

/// A CA certificate in PEM format, and its signer.
pub(crate) struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

pub(crate) fn authority(name: &str) -> Authority {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    let key = KeyPair::generate().unwrap();
    Authority {
        certificate: params.self_signed(&key).unwrap().pem(),
        issuer: Issuer::new(params, key),
    }
}

/// A server certificate and its key in PEM format.
pub(crate) struct Server {
    certificate: String,
    key: String,
}

impl Authority {
    pub(crate) fn issue(&self, name: &str, years: [i32; 2]) -> Server {
        self.issue_for(&[name, "10.77.1.1"], years)
    }

    pub(crate) fn issue_for(&self, names: &[&str], [from, until]: [i32; 2]) -> Server {
        let all: Vec<String> = names.iter().map(ToString::to_string).collect();
        let mut params = CertificateParams::new(all).unwrap();
        params.distinguished_name.push(DnType::CommonName, names[0]);
        params.not_before = rcgen::date_time_ymd(from, 1, 1);
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        let key = KeyPair::generate().unwrap();
        Server {
            certificate: params.signed_by(&key, &self.issuer).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }

    /// Returns the YAML keys that configure a certificate.
    pub(crate) fn keys(&self, server: &Server) -> String {
        format!(
            "    caCertData: {:?}\n    certData: {:?}\n    keyData: {:?}\n",
            self.certificate, server.certificate, server.key
        )
    }
}

#[tokio::test(start_paused = true)]
async fn a_setting_of_mke_that_blocks_the_installer_warns() {
    let site = crate::site::Site::bare(&["m1", "r1"], &[]);
    for is_allowed in [true, false] {
        let settings = format!(
            "mke: {{configData: 'scheduling_configuration.enable_admin_ucp_scheduling = {is_allowed}', "
        );

        let ran = run(
            &site.fleet,
            &site.config().replace("mke: {", &settings),
            "plan",
        )
        .await;

        assert_eq!(ran.status, 3, "{}", ran.stderr);
        assert_eq!(ran.stderr.contains("[msr-settings]"), !is_allowed);
    }
}

/// Counts the `reconfigure` runs of the MSR installer.
fn reconfigurations(fleet: &Fleet) -> usize {
    let lines = fleet.command_lines();
    let is_one = |words: &&Vec<String>| {
        let has = |wanted: &str| words.iter().any(|word| word == wanted);
        has("run") && has("reconfigure") && !has("--help")
    };
    lines.iter().filter(is_one).count()
}

/// Asserts that the private key did not leak into remote command lines, the run's output or its
/// files.
fn assert_key_not_leaked(fleet: &Fleet, ran: &Ran, server: &Server) {
    // Use the third line, because all keys start with the same lines.
    let secret = server.key.lines().nth(2).unwrap();
    let has_it = |words: &&Vec<String>| words.iter().any(|word| word.contains(secret));
    assert_eq!(fleet.command_lines().iter().find(has_it), None);
    assert!(!ran.stdout.contains(secret) && !ran.stderr.contains(secret));
    let files = ran.files().into_iter();
    for (path, text) in files.filter(|(path, _)| !path.ends_with("launchpad.yaml")) {
        assert!(!text.contains(secret), "{}", path.display());
    }
}

#[tokio::test(start_paused = true)]
async fn renewed_certificate_is_deployed_to_all_replicas_in_one_step() {
    let authority = authority("Lab CA");
    let old = authority.issue("registry.lab", [2020, 2090]);
    let new = authority.issue("registry.lab", [2021, 2091]);
    let expired = authority.issue("other.lab", [2001, 2002]);
    let with = |server: &Server| format!("{CONFIG}{}", authority.keys(server));
    let fleet = hosts();
    let served = |server: &Server| {
        (2..5).all(|host| {
            fleet.replica_certificate(HostId(host), 4443).as_ref() == Some(&server.certificate)
        })
    };
    let ran = run(&fleet, &with(&old), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(served(&old));
    fleet.keep_command_lines();

    let plan = run(&fleet, &with(&new), "plan").await;
    let ran = run(&fleet, &with(&new), "apply").await;

    for part in [
        "reconfigure MSR with the certificate `registry.lab`, valid until 2091-01-01",
        "MSR serves the certificate `registry.lab`, valid until 2090-01-01",
    ] {
        crate::site::assert_has(&plan.stdout, part);
    }
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(reconfigurations(&fleet), 1, "{}", ran.log());
    assert!(served(&new));
    assert_key_not_leaked(&fleet, &ran, &new);
    fleet.forget_counts();
    let again = run(&fleet, &with(&new), "apply").await;
    assert_eq!((again.status, sent(&fleet).1), (0, 0), "{}", again.stderr);

    let outdated = run(&fleet, &with(&old), "apply").await;
    let refused = run(&fleet, &with(&expired), "apply").await;

    assert_eq!(
        (outdated.status, sent(&fleet).1),
        (0, 0),
        "{}",
        outdated.stderr
    );
    let told = "MSR serves a newer certificate";
    assert!(outdated.stderr.contains(told), "{}", outdated.stderr);
    assert_eq!(
        (refused.status, sent(&fleet).1),
        (1, 0),
        "{}",
        refused.stderr
    );
    let told = "the certificate for MSR has expired: `other.lab`, valid until 2002-01-01";
    assert!(refused.stderr.contains(told), "{}", refused.stderr);
}

#[tokio::test(start_paused = true)]
async fn replicas_trust_the_new_mke_ca_before_mke_uses_it() {
    let with = |name: &str| {
        let authority = authority(name);
        let server = authority.issue("mke.lab", [2020, 2090]);
        let version = "    version: 3.8.8\n";
        CONFIG.replace(version, &format!("{version}{}", authority.keys(&server)))
    };
    let (first, second) = (with("First CA"), with("Second CA"));
    let fleet = hosts();
    let ran = run(&fleet, &first, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.keep_command_lines();

    let ran = run(&fleet, &second, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(reconfigurations(&fleet), 1, "{}", ran.log());
    assert_eq!(status(&fleet, &second).await, ("2.9.28".to_owned(), 3, 3));
    fleet.forget_counts();
    let again = run(&fleet, &second, "apply").await;
    assert_eq!((again.status, sent(&fleet).1), (0, 0), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn reattaches_to_a_running_reconfiguration_after_an_interrupt() {
    let authority = authority("Lab CA");
    let new = authority.issue("registry.lab", [2021, 2091]);
    let config = format!("{CONFIG}{}", authority.keys(&new));
    let fleet = installed().await;
    fleet.keep_command_lines();
    let (send, signals) = unbounded_channel();
    let watched = fleet.clone();
    let press = tokio::spawn(async move {
        let runs = "docker ps --quiet --filter name=^dtr$ | grep -q .";
        while watched.run_script(HostId(2), runs).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        tokio::time::sleep(Duration::from_secs(20)).await;
        let _ = send.send(2);
        std::future::pending::<()>().await;
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let interrupted = run_words(&fleet, &config, &["apply"], given).await;
    press.abort();
    let ran = run(&fleet, &config, "apply").await;

    assert_eq!(interrupted.status, 130, "{}", interrupted.stderr);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(reconfigurations(&fleet), 1, "{}", ran.log());
    let served = fleet.replica_certificate(HostId(4), 4443);
    assert_eq!(served, Some(new.certificate));
}

#[tokio::test(start_paused = true)]
async fn rejected_login_is_not_repeated() {
    let fleet = installed().await;
    let started = fleet.elapsed();

    let ran = run(
        &fleet,
        &CONFIG.replace("${PASSWORD}", "not-the-one"),
        "plan",
    )
    .await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(ran.stderr.contains("adminPassword"), "{}", ran.stderr);
    assert!(fleet.elapsed() - started < Duration::from_secs(10));
}
