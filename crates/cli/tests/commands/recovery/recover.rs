//! Tests `recover` on swarms that have lost the majority of their managers.

use std::time::Duration;

use fleet::fault::CommandFault;
use fleet::scenario::Scenario;
use insta::assert_snapshot;
use serde_json::Value;
use tokio::sync::mpsc::unbounded_channel;

use crate::recovery::restore::{Backup, fail_pings};
use crate::site::{Site, assert_has, settle};
use crate::{Given, run_words, sent};

pub(crate) const CREATE: &str = "echo a | docker config create app - && echo b | docker secret create app - && \
    docker service create --detach --name app alpine sleep 100000";
pub(crate) const HAS_ALL: &str =
    "docker config inspect app && docker secret inspect app && docker service inspect app";
pub(crate) const ALL_READY: &str =
    "docker node ls --format '{{.Status}}' >/tmp/states && ! grep -vx Ready /tmp/states";
pub(crate) const WORKERS: [&str; 8] = ["w1", "w2", "w3", "w4", "w5", "w6", "w7", "w8"];
const RECOVER: &str = "recover --lost m2,m3 --yes";

async fn lose(site: &Site, names: &[&str]) {
    for name in names {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
}

/// Returns a site with workloads, of whose three managers only `m1` is left.
async fn with_one_survivor() -> Site {
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &["m4", "m5"]).await;
    site.on("m1", CREATE).await;
    lose(&site, &["m2", "m3"]).await;
    site
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn recover_and_apply_restore_three_managers_and_keep_the_workloads() {
    let mut site = with_one_survivor().await;

    let plan = site.expect("recover --lost m2,m3 --dry-run", 3).await;
    assert_eq!(sent(&site.fleet).1, 0);
    let strict = format!("{RECOVER} --fail-on-warning --skip-check LP-C0084,host-lost");
    let ran = site.expect(&strict, 0).await;
    site.hosts = [("m1", ""), ("m4", ""), ("m5", ""), ("w1", "")].into();
    site.expect("apply", 0).await;

    assert_snapshot!(plan.transcript());
    assert_has(&ran.stderr, "since the backup, which is 0 min old");
    assert!(!ran.stderr.contains("[other-run]"), "{}", ran.stderr);
    site.assert_nodes("m1 m4 m5 w1").await;
    site.on("m5", HAS_ALL).await;
}

/// Returns a site like [`with_one_survivor`], but with many workers and without MKE, whose restore
/// would give the workers time to reconnect.
async fn with_many_workers() -> Site {
    let site = Site::installed(&[&["m1", "m2", "m3"], &WORKERS[..]].concat(), &[]).await;
    let remove = "docker service rm $(docker service ls -q); docker rm -f $(docker ps -aq)";
    site.on("m1", remove).await;
    lose(&site, &["m2", "m3"]).await;
    site
}

#[tokio::test(start_paused = true)]
async fn waits_until_the_workers_have_found_the_survivor() {
    let site = with_many_workers().await;

    site.expect(RECOVER, 0).await;

    site.on("m1", ALL_READY).await;
}

#[tokio::test(start_paused = true)]
async fn waits_for_the_services_that_can_return_and_names_the_others() {
    let site = crate::plain_swarm::installed(&["m1", "m2", "m3"], &[]).await;
    let create = "docker service create --quiet --health-cmd true --health-interval 40s";
    for flags in [
        "--name web --replicas 3",
        "--name agent --mode global",
        "--name db --constraint node.hostname==m2",
    ] {
        site.on("m1", &format!("{create} {flags} nginx")).await;
    }
    lose(&site, &["m2", "m3"]).await;
    let started = site.fleet.elapsed();

    let ran = site.expect(RECOVER, 0).await;

    let on_survivor = "docker ps --filter name=web --format '{{.Status}}' | grep -c '(healthy)'";
    site.on("m1", &format!("test $({on_survivor}) = 3")).await;
    assert_has(&ran.stderr, "no node to run on: db (0/1) [");
    assert!(site.fleet.elapsed() - started < Duration::from_secs(200));
}

#[tokio::test(start_paused = true)]
async fn a_lost_host_that_stays_silent_is_given_up_within_seconds() {
    let site = crate::plain_swarm::installed(&["m1", "m2", "m3"], &[]).await;
    lose(&site, &["m2", "m3"]).await;

    let ran = site.expect("recover --lost m2,m3 --dry-run", 3).await;

    assert_eq!(ran.stderr.matches("the host does not answer").count(), 2);
    assert!(!ran.stderr.contains("took longer"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn names_a_worker_that_does_not_reconnect_and_ignores_one_that_is_off() {
    let site = with_many_workers().await;
    lose(&site, &["w1"]).await;
    let events = "events: [{do: part, host: w2, from: m1}]";
    Scenario::parse(events).unwrap().apply(&site.fleet).unwrap();

    let ran = site.expect(RECOVER, 0).await;

    assert_has(&ran.stderr, "workers have not reconnected: w2\n");
}

#[tokio::test(start_paused = true)]
async fn plan_counts_the_managers_of_the_swarm_and_points_to_recover() {
    let mut site = with_one_survivor().await;

    let listed = site.expect_refusal("plan", "1 of 3 managers").await;
    site.hosts.retain(|name, _| ["m1", "w1"].contains(name));
    let removed = site.expect_refusal("apply", "1 of 3 managers").await;

    assert_has(&listed.stderr, "`launchpad recover --lost m2,m3`");
    assert_has(&removed.stderr, "recover --lost 10.77.1.2,10.77.1.3`");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn names_that_are_not_in_the_configuration_must_match_in_number() {
    let mut site = with_one_survivor().await;
    site.hosts.retain(|name, _| ["m1", "w1"].contains(name));

    for (lost, reason) in [
        ("m2", "does not match the swarm"),
        ("m2,m3,m4", "does not match the swarm"),
        ("m2,w1", "`w1` in `--lost` is not a manager"),
        ("m1,m2,m3", "names every manager"),
    ] {
        let command = format!("recover --yes --lost {lost}");
        site.expect_refusal(&command, reason).await;
    }
    let ran = site.expect(RECOVER, 0).await;

    assert_has(&ran.stderr, "`m2,m3` means 10.77.1.2, 10.77.1.3");
}

#[tokio::test(start_paused = true)]
async fn a_lost_manager_is_recognised_by_its_configured_swarm_address() {
    let mut site = with_one_survivor().await;
    site.hosts.insert("m2", "swarmAddress: 10.77.1.2");
    site.edits
        .push(("address: 10.77.1.2,", "address: 10.77.1.102,"));

    let ran = site.expect("recover --lost m2,m3 --dry-run", 3).await;

    assert_has(&ran.stdout, "the manager node `m2`");
    assert!(!ran.stderr.contains("assuming"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn needs_confirmation() {
    let site = with_one_survivor().await;
    let declines = Given {
        answer: Some("n"),
        ..Given::default()
    };

    let unattended = site.expect("recover --lost m2,m3", 2).await;
    let declined = site.expect_with(declines, "recover --lost m2,m3", 1).await;

    assert_has(&unattended.stderr, "`--yes`");
    assert_has(&declined.asked, "the manager node `m2`");
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn an_earlier_recovery_does_not_hide_the_later_loss_of_one_manager() {
    let mut site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    site.hosts = [("m1", ""), ("m4", ""), ("m5", ""), ("w1", "")].into();
    site.expect("apply", 0).await;
    lose(&site, &["m5"]).await;

    site.expect_refusal("recover --lost m5 --yes", "needs no recovery")
        .await;
    site.hosts.remove("m5");
    site.expect_refusal("recover --lost 10.77.1.5 --yes", "needs no recovery")
        .await;
}

#[tokio::test(start_paused = true)]
async fn refuses_if_a_stopped_manager_completes_the_majority() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.expect_refusal(RECOVER, "needs no recovery").await;
    site.on("m2", "systemctl stop docker.socket docker.service")
        .await;
    lose(&site, &["m3"]).await;

    site.expect_refusal(RECOVER, "2 of 3 managers still have their state (m1, m2)")
        .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn recovers_from_the_survivor_with_the_newest_state() {
    let site = Site::installed(&["m1", "m2", "m3", "m4", "m5", "w1"], &[]).await;
    lose(&site, &["m1"]).await;
    site.on("m2", CREATE).await;
    lose(&site, &["m3", "m4", "m5", "w1"]).await;
    site.fleet.power_on(site.id("m1")).await;
    settle().await;

    let plan = site.expect("recover --lost m3,m4,m5 --dry-run", 3).await;
    site.expect("recover --lost m3,m4,m5 --yes", 0).await;

    assert_snapshot!(plan.transcript());
    site.assert_nodes("m1 m2 w1").await;
    site.on("m1", HAS_ALL).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn old_managers_that_elect_their_own_leader_never_join_as_they_are() {
    let site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    site.on("m1", "echo c | docker config create newer -").await;
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;
    site.on("m2", "docker node ls && ! docker config inspect newer")
        .await;

    let refused = site.refused("apply").await;
    site.expect_refusal("recover --lost m1 --yes", "was recovered from")
        .await;
    let rejoined = site.expect(RECOVER, 0).await;
    site.expect("apply", 0).await;

    assert_snapshot!(refused.transcript());
    assert_has(&rejoined.stderr, "next: run `launchpad apply`");
    site.assert_nodes("m1 m2 m3 w1").await;
    site.on("m2", "docker config inspect newer").await;
}

#[tokio::test(start_paused = true)]
async fn waits_until_mke_has_replaced_its_old_containers_on_rejoined_managers() {
    let site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    let controller = "docker inspect --format '{{.Id}}' ucp-controller";
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;
    site.on("m3", &format!("{controller} >/tmp/old")).await;

    site.expect(RECOVER, 0).await;

    let is_new = format!("{controller} >/tmp/new && ! cmp /tmp/old /tmp/new");
    site.on("m3", &is_new).await;
    site.on("m3", "curl -fk https://127.0.0.1/_ping").await;
}

#[tokio::test(start_paused = true)]
async fn finishes_a_recovery_that_was_interrupted_after_the_swarm_was_forced() {
    let site = with_one_survivor().await;
    site.on("m1", "docker swarm init --force-new-cluster").await;

    site.expect(RECOVER, 0).await;
    site.expect("recover --lost m2,m3 --dry-run", 0).await;

    site.assert_nodes("m1 w1").await;
}

/// Forces a new swarm on `m1` without launchpad, and configures the pruning of `m2` and `m3`.
async fn forced_by_hand(mut site: Site) -> Site {
    site.on("m1", "docker swarm init --force-new-cluster").await;
    settle().await;
    site.hosts.retain(|name, _| !["m2", "m3"].contains(name));
    site.cluster = "prune: true";
    site
}

/// Returns the `recover` command that `output` names, with `--yes`.
fn advised_recovery(output: &str) -> String {
    let (_, hint) = output.split_once("`launchpad recover").unwrap();
    format!("recover{} --yes", hint.split_once('`').unwrap().0)
}

#[tokio::test(start_paused = true)]
async fn apply_and_roll_name_the_command_that_finishes_a_swarm_forced_by_hand() {
    let site = forced_by_hand(with_one_survivor().await).await;

    let apply = site.expect("apply", 1).await.stderr;
    site.expect_refusal("roll --reboot --yes", "[unfinished-recovery]")
        .await;

    site.expect(&advised_recovery(&apply), 0).await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_refusal_after_a_swarm_was_forced_by_hand_can_be_skipped() {
    const SKIP: &str = "--skip-check unfinished-recovery";
    let site = forced_by_hand(with_one_survivor().await).await;

    site.expect_refusal("apply", SKIP).await;
    site.expect_refusal("roll --reboot --yes", SKIP).await;

    for command in ["plan", "roll --reboot --dry-run"] {
        let ran = site.expect(&format!("{command} {SKIP}"), 3).await;
        assert_has(&ran.stderr, "`--skip-check` names this check");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_run_that_skips_the_refusal_leaves_the_recovery_to_finish() {
    let site = Site::installed(&["m1", "m2", "m3"], &["m4", "m5"]).await;
    lose(&site, &["m2", "m3"]).await;
    let mut site = forced_by_hand(site).await;
    site.hosts.extend([("m4", ""), ("m5", "")]);

    let ran = site
        .expect("apply --yes --skip-check unfinished-recovery", 1)
        .await;

    assert_has(&ran.stderr, "hint: see `launchpad status`");
    assert_has(&site.expect("status", 1).await.stdout, "launchpad recover");
    let refusal = site.expect("plan", 1).await.stderr;
    site.expect(&advised_recovery(&refusal), 0).await;
    site.expect("apply", 0).await;
    site.assert_nodes("m1 m4 m5").await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn old_managers_are_recognised_after_a_swarm_was_forced_by_hand() {
    let site = with_one_survivor().await;
    site.on("m1", "docker swarm init --force-new-cluster").await;
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;

    site.expect_refusal("apply", "[former-manager]").await;
    assert_eq!(site.executor("backup", "back up MKE").await, "m1");
    site.expect(RECOVER, 0).await;

    site.assert_nodes("m1 m2 m3 w1").await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn pruning_records_the_old_managers_of_a_swarm_that_was_forced_by_hand() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    lose(&site, &["m2", "m3"]).await;
    site.on("m1", "docker swarm init --force-new-cluster").await;
    settle().await;
    let all = std::mem::replace(&mut site.hosts, [("m1", "")].into());
    site.cluster = "prune: true";
    let status = site.expect("status", 1).await;
    let restore = format!("restore {} --yes", backup.file.display());
    site.expect(&restore, 0).await;

    site.hosts = all;
    site.fleet.power_on(site.id("m2")).await;
    site.fleet.power_on(site.id("m3")).await;
    settle().await;

    site.expect_refusal("apply", "[former-manager]").await;
    assert_has(&status.stdout, "launchpad recover");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn restores_the_newest_good_backup_and_never_removes_mke_without_one() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = format!("--backup-dir {}", backup.directory.path().display());
    tokio::time::sleep(Duration::from_secs(3 * 3600)).await;
    let newer = site.expect(&format!("backup {directory}"), 0).await;
    std::fs::write(newer.stdout.trim(), "damaged").unwrap();
    let fail = r#"case "$*" in *' backup '*) exit 1 ;; esac"#;
    crate::assumptions::beliefs::wrap(&site, "m1", "docker", fail).await;
    lose(&site, &["m2", "m3"]).await;

    let unsaved = site.expect(&format!("{RECOVER} {directory}"), 1).await;
    let waived = format!("{RECOVER} --no-backup");
    let without = site.expect(&waived, 1).await;
    site.expect("recover --lost m2,m3 --dry-run", 3).await;
    site.on("m1", "docker service inspect ucp-agent").await;
    let with = site.expect(&format!("{waived} {directory}"), 0).await;

    assert_has(&unsaved.stderr, "with `--no-backup`");
    assert_has(&without.stderr, "MKE was not changed");
    assert_has(&with.stderr, "since the backup, which is 3 hours old");
    site.on("m1", "curl -fk https://127.0.0.1/_ping").await;
}

#[tokio::test(start_paused = true)]
async fn a_worker_reveals_the_stale_copy_while_the_survivor_is_down() {
    let mut site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    lose(&site, &["m1"]).await;
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;
    site.expect_refusal("recover --lost m1 --yes", "stale copy")
        .await;
    site.expect_refusal("backup", "stale copy").await;
    site.hosts.remove("m1");
    site.cluster = "prune: true";

    site.expect_refusal("apply", "stale copy").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_backup_is_never_made_on_a_former_manager() {
    let site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    fail_pings(&site, "m1", None).await;

    let plan = site.expect("backup --swarm --dry-run", 3).await;

    assert_eq!(site.executor("backup --swarm", "back up MKE").await, "m1");
    assert_has(&plan.stdout, "m1: copy the state");
}

#[tokio::test(start_paused = true)]
async fn leaves_an_mke_that_has_been_healthy_since_the_recovery() {
    let site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    fail_pings(&site, "m1", None).await;

    let ran = site.expect(RECOVER, 0).await;

    assert_eq!(sent(&site.fleet).1, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "MKE is not healthy");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_failed_query_does_not_end_the_wait_for_mke() {
    let site = with_one_survivor().await;
    site.expect(RECOVER, 0).await;
    let pending = "docker node update --label-add com.mirantis.launchpad.recovering=true m1";
    site.on("m1", pending).await;
    fail_pings(&site, "m1", Some(Duration::from_secs(240))).await;
    let (status, said) = (1, "cannot fork".to_owned());
    site.fleet
        .schedule_command_fault(site.id("m1"), 8, CommandFault::Fail { status, said });

    let ran = site.expect(RECOVER, 0).await;
    site.expect("recover --lost m2,m3 --dry-run", 0).await;

    assert!(!ran.stderr.contains("but MKE is still"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn notifies_once_with_the_outcome_of_the_whole_command() {
    const NOTIFY: &str = "echo told: $LAUNCHPAD_STATUS $LAUNCHPAD_MESSAGE";
    let words: Vec<&str> = RECOVER.split(' ').chain(["--notify", NOTIFY]).collect();
    let (restorable, broken) = (with_one_survivor().await, with_one_survivor().await);
    let fail = r#"case "$*" in *' backup '*) exit 1 ;; esac"#;
    crate::assumptions::beliefs::wrap(&broken, "m1", "docker", fail).await;

    for (site, outcome, reason) in [
        (restorable, "told: 0 launchpad recover on toy: done", ""),
        (
            broken,
            "told: 1 launchpad recover on toy: failed",
            "cannot back up MKE",
        ),
    ] {
        let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

        let told = ran.stderr.lines().filter(|line| line.starts_with("told:"));
        let told: Vec<&str> = told.collect();
        assert_eq!(told.len(), 1, "{}", ran.stderr);
        assert_has(told[0], outcome);
        assert_has(told[0], reason);
    }
}

#[tokio::test(start_paused = true)]
async fn json_covers_the_recovery_the_backup_and_the_restore() {
    let site = with_one_survivor().await;

    let ran = site.expect(&format!("{RECOVER} --output json"), 0).await;

    let result: Value = serde_json::from_str(&ran.stdout).unwrap();
    let earlier = result["earlier_plans"].as_array().unwrap();
    let phases = earlier.iter().map(|plan| &plan["steps"][0]["phase"]);
    assert_eq!(
        Vec::from_iter(phases),
        ["force-new-swarm", "back-up-current-mke"]
    );
    assert_eq!(result["command"], "recover");
    assert_eq!(result["result"], "done");
    assert_eq!(result["backups"].as_array().unwrap().len(), 1);
    let plans = earlier.iter().chain([&result["plan"]]);
    let steps = plans.map(|plan| plan["steps"].as_array().unwrap().len());
    assert_eq!(result["steps_done"], steps.sum::<usize>());
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_interrupted_wait_is_not_reported_as_done() {
    let site = with_one_survivor().await;
    let (send, signals) = unbounded_channel();
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    let press = async {
        // MKE stays unhealthy, so its wait lasts for five minutes.
        tokio::time::sleep(Duration::from_secs(280)).await;
        send.send(2).unwrap();
    };

    let (ran, ()) = tokio::join!(site.expect_with(given, RECOVER, 130), press);

    assert_has(&ran.stderr, "the wait for MKE was interrupted");
    assert!(
        !ran.stderr.contains("Check whether MKE returns: done"),
        "{}",
        ran.stderr
    );
    site.expect(RECOVER, 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn one_timeout_covers_the_recovery_and_the_restore() {
    let site = with_one_survivor().await;
    let whole = with_one_survivor()
        .await
        .expect(&format!("{RECOVER} --output json"), 0)
        .await;
    let whole: Value = serde_json::from_str(&whole.stdout).unwrap();
    // Each stage alone would end within this limit.
    let limit = whole["duration_ms"].as_u64().unwrap() / 1000 - 60;

    let directory = tempfile::tempdir().unwrap();
    let recover = format!("{RECOVER} --backup-dir {}", directory.path().display());

    let ran = site
        .expect(&format!("{recover} --timeout {limit}s"), 1)
        .await;

    assert_has(&ran.stderr, "Check whether MKE returns: done");
    site.expect(&recover, 0).await;
}
