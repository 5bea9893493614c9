//! Tests `--multi-hop`: upgrades through intermediate releases.

use std::time::Duration;

use fleet::build::HostSpec;
use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::harness::shared::shared;
use crate::site::{assert_has, settle};
use crate::{Given, Ran, bare, run, run_words, sent};

const OLD: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata: {name: toy}
spec:
  hosts:
  - {name: m1, role: manager, ssh: {address: 10.77.1.1, user: lab}}
  - {name: w1, role: worker, ssh: {address: 10.77.1.11, user: lab}}
  - {name: r1, role: msr, ssh: {address: 10.77.1.21, user: lab}}
  mcr: {channel: stable-20.10}
  mke:
    version: 3.6.11
    adminUsername: admin
    adminPassword: ${PASSWORD}
    installFlags: [--san=10.77.1.1]
  msr: {version: 2.9.28}
";

const MANAGER: HostId = HostId(0);
const WORKER: HostId = HostId(1);

/// Returns the configuration with the newest releases.
fn newest() -> String {
    OLD.replace("stable-20.10", "stable-29.8.0")
        .replace("3.6.11", "3.9.7")
        .replace("2.9.28", "2.10.0")
}

/// Returns the cluster of [`OLD`] and a spare host, without the channel of the second hop.
async fn without_channel() -> Fleet {
    shared((), async || {
        let fleet = bare();
        for (name, last) in [("r1", 21), ("w2", 12)] {
            let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
            "lab".clone_into(&mut spec.login);
            fleet.add_host(&spec).unwrap();
        }
        fleet.add_engine_repository(config::REPO_URL, "stable-29.8.0");
        fleet.add_registry("registry.mirantis.com");
        let ran = run(&fleet, OLD, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        fleet
    })
}

async fn installed() -> Fleet {
    let fleet = without_channel().await;
    fleet.add_engine_repository(config::REPO_URL, "stable-23.0");
    fleet
}

/// Runs `apply --multi-hop`, and asserts that it fails with `reason` before any change.
async fn assert_refused(fleet: &Fleet, config: &str, reason: &str) {
    fleet.forget_counts();
    let ran = run(fleet, config, "apply --multi-hop").await;
    assert_eq!((ran.status, sent(fleet).1), (1, 0), "{}", ran.stderr);
    assert_has(&ran.stderr, reason);
}

async fn mke_version(fleet: &Fleet) -> String {
    let ran = run(fleet, OLD, "describe mke --output json").await;
    let status: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    status["version"].as_str().unwrap().to_owned()
}

/// Runs `apply --multi-hop`, and calls `disturb` when the first hop has upgraded the worker.
async fn disturbed(fleet: &Fleet, config: &str, disturb: impl AsyncFnOnce()) -> Ran {
    let is_upgraded = "docker ps --format '{{.Image}}' | grep -q 3.7.25";
    let disturb = async {
        while fleet.run_script(WORKER, is_upgraded).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        disturb().await;
        std::future::pending().await
    };
    tokio::select! {
        ran = run(fleet, config, "apply --multi-hop") => ran,
        ran = disturb => ran,
    }
}

#[tokio::test(start_paused = true)]
async fn plan_shows_every_hop_and_changes_nothing() {
    let fleet = installed().await;
    fleet.forget_counts();

    let text = run(&fleet, &newest(), "plan --multi-hop").await;
    let json = run(
        &fleet,
        &newest(),
        "apply --multi-hop --dry-run --output json",
    )
    .await;

    let headings = text.stdout.lines().filter(|line| !line.starts_with("    "));
    assert_snapshot!(headings.collect::<Vec<_>>().join("\n"));
    assert_eq!(text.status, 3, "{}", text.stderr);
    assert_eq!((json.status, sent(&fleet).1), (3, 0), "{}", json.stderr);
    let plan: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!(plan["hops"][2], "MSR 2.9.28 → 2.10.0");
    let mut steps = plan["steps"].as_array().unwrap().iter();
    assert_eq!(
        steps.find(|step| step["phase"] == "upgrade-msr").unwrap()["hop"],
        3
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn one_question_covers_all_hops_and_each_has_a_backup() {
    let fleet = installed().await;
    let given = Given {
        answer: Some("y"),
        ..Given::default()
    };

    let ran = run_words(&fleet, &newest(), &["apply", "--multi-hop"], given).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(ran.asked.matches("[y/N]").count(), 1, "{}", ran.asked);
    assert_has(&ran.asked, "Upgrade 4 of 4");
    let backups = ran
        .stderr
        .lines()
        .filter_map(|line| line.strip_prefix("The backup of MKE "));
    let releases: Vec<&str> = backups.filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(releases, ["3.6.11", "3.7.25", "3.8.17", "3.8.17"]);
    fleet.forget_counts();
    let again = run(&fleet, &newest(), "apply --multi-hop").await;
    assert_eq!((again.status, sent(&fleet).1), (0, 0), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn hooks_and_other_changes_run_once() {
    let fleet = installed().await;
    let version = "docker version --format {{.Server.Version}} >>/tmp/hooks";
    let more = format!(
        "role: worker, mcrConfig: {{debug: true}}, hooks: {{apply: {{before: [\"{version}\"], after: [\"{version}\"]}}}},"
    );

    let config = newest().replace("role: worker,", &more);
    let ran = run(&fleet, &config, "apply --multi-hop --no-backup").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let hooks = fleet.host(WORKER, |host| host.files.text("/tmp/hooks"));
    assert_eq!(hooks.unwrap_or_default(), "20.10.24\n29.8.0\n");
    assert!(!ran.stderr.contains("Back up"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn labels_are_planned_only_for_the_first_hop() {
    let fleet = installed().await;
    let config = newest().replace("role: worker,", "role: worker, labels: {zone: a},");

    let plan = run(&fleet, &config, "plan --multi-hop --output json").await;
    let ran = run(&fleet, &config, "apply --multi-hop --no-backup").await;

    let plan: serde_json::Value = serde_json::from_str(&plan.stdout).unwrap();
    let steps = plan["steps"].as_array().unwrap().iter();
    let labels = steps.filter(|step| step["phase"] == "label-nodes");
    assert_eq!(labels.map(|step| &step["hop"]).collect::<Vec<_>>(), [1]);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let has_label = "docker node inspect --format '{{.Spec.Labels.zone}}' w1 | grep -qx a";
    assert_eq!(fleet.run_script(MANAGER, has_label).await, 0);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn saved_plan_covers_all_hops() {
    let fleet = installed().await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plan.json").display().to_string();
    let saved = run(&fleet, &newest(), &format!("plan --multi-hop --out {file}")).await;
    let line = format!("apply --multi-hop --plan {file}");

    let other = run(&fleet, &newest().replace("3.9.7", "3.9.6"), &line).await;
    let version = mke_version(&fleet).await;
    let ran = run(&fleet, &newest(), &line).await;

    assert_eq!(
        (saved.status, other.status, version.as_str()),
        (3, 1, "3.6.11")
    );
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(mke_version(&fleet).await, "3.9.7");
}

#[tokio::test(start_paused = true)]
async fn missing_packages_or_images_of_a_later_hop_are_found_first() {
    let fleet = without_channel().await;
    let reason = "upgrade 2 (engines to stable-23.0, MKE 3.7.25 → 3.8.17): the channel `stable-23.0` has no packages";
    assert_refused(&fleet, &newest(), reason).await;

    fleet.add_engine_repository(config::REPO_URL, "stable-23.0");
    fleet.world(|world| {
        world
            .engines
            .registries
            .registry("registry.mirantis.com")
            .has_all_of_mke = false
    });
    assert_refused(
        &fleet,
        &newest(),
        "needs `registry.mirantis.com/msr/dtr:2.10.0`",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn changes_that_cannot_be_combined_are_refused() {
    let fleet = installed().await;
    let worker = "  - {name: w1, role: worker, ssh: {address: 10.77.1.11, user: lab}}\n";
    let two = format!(
        "{worker}{}",
        worker.replace("w1", "w2").replace(".11", ".12")
    );
    let manual = "    upgradeFlags: [--manual-worker-upgrade]\n  msr:";

    for (old, new, reason) in [
        (worker, two.as_str(), "does not add this host"),
        (worker, "", "has no host for `w1`"),
        ("  msr:", manual, "`--manual-worker-upgrade` prevents that"),
        ("stable-29.8.0", "stable", "requires an engine version"),
        (
            "role: worker,",
            "role: worker, mcrupgradeskip: true,",
            "too old for MKE 3.8.17",
        ),
    ] {
        assert_refused(&fleet, &newest().replace(old, new), reason).await;
    }
    for flag in ["--only w1", "--bundle site.tar", "--repair-msr"] {
        let ran = run(&fleet, &newest(), &format!("apply --multi-hop {flag}")).await;
        assert_eq!(ran.status, 2, "{}", ran.stderr);
        assert_has(&ran.stderr, "cannot be used with");
    }
}

#[tokio::test(start_paused = true)]
async fn workers_that_would_miss_a_hop_are_refused() {
    let fleet = installed().await;
    let pause = "docker node update --availability pause w1";
    assert_eq!(fleet.run_script(MANAGER, pause).await, 0);
    assert_refused(&fleet, &newest(), "the next upgrade requires: w1").await;

    fleet.power_off(WORKER);
    settle().await;
    let ran = run(&fleet, &newest(), "apply --multi-hop --allow-unreachable 1").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_has(
        &ran.stderr,
        "the next upgrade requires all hosts; missing: w1",
    );
}

#[tokio::test(start_paused = true)]
async fn hop_with_an_unannounced_step_does_not_start() {
    let fleet = installed().await;
    let config = newest().replace("role: worker,", "role: worker, environment: {A: b},");
    let edit = async || assert_eq!(fleet.run_script(WORKER, ": >/etc/environment").await, 0);

    let ran = disturbed(&fleet, &config, edit).await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_has(&ran.stderr, "refusing to start upgrade 2");
    assert_has(&ran.stderr, "the plan did not announce this step: w1");
    assert_eq!(mke_version(&fleet).await, "3.7.25");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn hop_does_not_start_on_an_unhealthy_cluster() {
    let fleet = installed().await;
    let break_api = async || {
        let answer = ApiResponse {
            status: 500,
            text: "unhealthy".to_owned(),
        };
        let fault = Fault::ApiAnswers("/_ping".to_owned(), answer, None);
        fleet.schedule_fault(MANAGER, Trigger::At(fleet.elapsed()), fault);
    };

    let ran = disturbed(&fleet, &newest(), break_api).await;
    let again = run(&fleet, &newest(), "apply --multi-hop").await;

    for ran in [ran, again] {
        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert_has(
            &ran.stderr,
            "for a healthy cluster; last seen: m1: MKE does not answer",
        );
        assert!(!ran.stderr.contains("phase: Upgrade MCR"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn stopped_engine_is_started_before_the_hops_are_planned() {
    let fleet = installed().await;
    let stop = "systemctl stop docker.socket docker";
    assert_eq!(fleet.run_script(WORKER, stop).await, 0);

    let ran = run(&fleet, &newest(), "apply --multi-hop").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "Then plan again");
    assert_has(&ran.stderr, "Upgrade 4 of 4");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn rehearsal_of_all_hops_passes() {
    let home = tempfile::tempdir().unwrap();
    let before = home.path().join("before.yaml");
    std::fs::write(&before, OLD).unwrap();
    let line = format!("rehearse --multi-hop --from {}", before.display());

    let ran = run(&bare(), &newest(), &line).await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
    assert_has(&ran.stdout, "Upgrade MSR (upgrade 3)");
}

#[tokio::test(start_paused = true)]
async fn refused_order_of_upgrades_names_the_flag() {
    let fleet = installed().await;
    let config = newest().replace("3.9.7", "3.8.17");

    let ran = run(&fleet, &config, "plan").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_has(
        &ran.stderr,
        "pass `--multi-hop`, or leave `spec.mcr.channel`",
    );
    assert_has(&ran.stderr, "pass `--multi-hop`, or upgrade MSR");
}

#[tokio::test(start_paused = true)]
async fn flag_does_not_prevent_a_first_install() {
    let ran = run(&bare(), crate::CONFIG, "apply --multi-hop").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(!ran.stderr.contains("Upgrade 1"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn msr_is_upgraded_one_minor_release_at_a_time() {
    let fleet = crate::msr::lifecycle::hosts();
    fleet.add_registry("registry.mirantis.com");
    let config = |version| crate::msr::lifecycle::CONFIG.replace("2.9.28", version);
    assert_eq!(run(&fleet, &config("2.8.13"), "apply").await.status, 0);

    let ran = run(&fleet, &config("2.10.0"), "apply --multi-hop").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "Upgrade 2 of 2: MSR 2.9.30 → 2.10.0");
}

#[tokio::test(start_paused = true)]
async fn backup_from_before_an_upgrade_of_msr_is_not_relied_on() {
    let mut site = crate::site::Site::installed(&["m1", "r1"], &[]).await;
    site.msr = "2.9.28";
    let upgraded = site.expect("apply", 0).await;
    site.mke = "3.8.12";

    let plan = crate::run_in(upgraded.home, &site.fleet, &site.config(), "plan").await;

    assert_has(&plan.stdout, "back up the metadata of MSR 2.9.28");
}

#[tokio::test(start_paused = true)]
async fn hint_for_an_outdated_plan_keeps_the_flags() {
    let fleet = installed().await;
    let save = "plan --multi-hop --out p.json --concurrency 2";
    let plan = run(&fleet, &newest(), save).await;
    let changed = newest().replace("role: worker,", "role: worker, mcrConfig: {debug: true},");

    let ran = crate::run_in(
        plan.home,
        &fleet,
        &changed,
        "apply --multi-hop --plan p.json --backup-dir b --concurrency 2",
    )
    .await;

    assert_has(
        &ran.stderr,
        "launchpad plan --out p.json --backup-dir b --multi-hop --concurrency 2",
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_setting_waits_for_the_hop_whose_engine_knows_it() {
    let fleet = installed().await;
    let keys = "role: worker, mcrConfig: {min-api-version: '1.24'},";

    let ran = crate::run(
        &fleet,
        &newest().replace("role: worker,", keys),
        "apply --multi-hop --no-backup",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let worker = fleet.world(|world| world.host_at("10.77.1.11")).unwrap();
    let has_it = "docker version | grep 'minimum version 1.24' && dockerd --version | grep 29.8";
    assert_eq!(fleet.run_script(worker, has_it).await, 0);
}
