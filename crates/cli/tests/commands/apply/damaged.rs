//! Tests that a run either repairs a damaged cluster first or fails before making any change. The
//! harness checks the invariants of each run.

use insta::assert_snapshot;

use crate::site::{Site, settle};

const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];
const STOP: &str = "systemctl stop docker.socket docker.service";
const IS_UPGRADED: &str = "docker version --format '{{.Server.Version}}' | grep -q ^26";

/// Returns a site with three managers and a pending engine upgrade. `m3` is powered off and removed
/// from the configuration.
async fn with_lost_manager() -> Site {
    let mut site = Site::installed(&MANAGERS, &["m4"]).await;
    site.fleet.power_off(site.id("m3"));
    settle().await;
    site.hosts.remove("m3");
    site.channel = "stable-26.1";
    site
}

#[tokio::test(start_paused = true)]
async fn engines_are_not_restarted_while_a_manager_is_lost() {
    let mut site = with_lost_manager().await;

    let mut transcripts = Vec::new();
    for command in ["plan", "apply"] {
        let refused = site.refused(command).await;

        transcripts.push(refused.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
    // The quorum check also applies if the swarm shrinks to two managers during the run.
    site.cluster = "prune: true";
    site.expect_refusal("apply", "only 1 of 2 managers").await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_manager_is_replaced_before_engines_are_upgraded() {
    let mut site = with_lost_manager().await;
    site.hosts.insert("m4", "");
    site.cluster = "prune: true";
    // The new manager would need the new MKE release, which cannot be installed until the engines
    // are upgraded.
    site.mke = "3.8.12";
    site.expect_refusal("apply", "only 1 of 2 managers").await;
    site.mke = "3.8.8";

    site.expect("apply", 0).await;

    site.assert_nodes("m1 m2 m4").await;
    site.on("m1", IS_UPGRADED).await;
}

#[tokio::test(start_paused = true)]
async fn stopped_engine_is_started_before_its_upgrade_is_planned() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.on("m2", STOP).await;
    settle().await;
    site.channel = "stable-26.1";

    let plan = site.expect("plan", 3).await;
    let ran = site.expect("apply", 0).await;

    assert_snapshot!(plan.transcript());
    assert_snapshot!(ran.transcript());
    site.on("m2", IS_UPGRADED).await;
}

#[tokio::test(start_paused = true)]
async fn stopped_manager_is_started_before_a_hung_manager_is_restarted() {
    let site = Site::installed(&MANAGERS, &[]).await;
    site.make_leader("m3");
    site.on("m2", STOP).await;
    site.hang_engine("m1").await;

    let ran = site.expect("apply", 0).await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn hanging_manager_is_not_restarted_while_another_is_lost() {
    let site = with_lost_manager().await;
    site.make_leader("m1");
    site.hang_engine("m2").await;

    site.expect_refusal("apply", "only 1 of 3 managers").await;
}

#[tokio::test(start_paused = true)]
async fn a_hanging_manager_with_autolock_is_not_restarted() {
    let site = Site::installed(&MANAGERS, &[]).await;
    site.on("m1", "docker swarm update --autolock=true").await;
    site.hang_engine("m2").await;

    site.expect_refusal("apply", "autolock enabled").await;
}

#[tokio::test(start_paused = true)]
async fn hanging_replica_is_not_restarted_while_another_is_lost() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &[]).await;
    site.fleet.power_off(site.id("r3"));
    site.hosts.remove("r3");
    site.hang_engine("r2").await;

    let refused = site.refused("apply").await;

    assert_snapshot!(refused.transcript());
}

#[tokio::test(start_paused = true)]
async fn a_stopped_manager_that_is_configured_as_a_worker_is_reported() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.on("m3", STOP).await;
    settle().await;
    site.edits = vec![("m3, role: manager", "m3, role: worker")];

    let ran = site.expect("apply", 1).await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn health_check_ignores_nodes_that_are_being_removed() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.power_off(site.id("w1"));
    settle().await;
    site.hosts.remove("w1");
    (site.channel, site.cluster) = ("stable-26.1", "prune: true");
    site.edits = vec![("mke: {", "mke: {nodesHealthRetry: 3, ")];

    site.expect("apply", 0).await;

    site.assert_nodes("m1").await;
}

#[tokio::test(start_paused = true)]
async fn the_check_of_all_nodes_ignores_the_old_node_of_a_reinstalled_host() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.wipe("w1").await;
    settle().await;
    site.edits = vec![("mke: {", "mke: {nodesHealthRetry: 3, ")];

    let ran = site.expect("apply", 0).await;

    assert!(
        ran.stderr.contains("Check all nodes in MKE: done"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn msr_install_reports_which_password_setting_is_outdated() {
    let mut site = Site::installed(&["m1"], &["r1"]).await;
    site.hosts.insert("r1", "");
    site.edits = vec![("adminPassword: ", "adminPassword: old-")];

    let ran = site.expect("apply", 1).await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn managers_with_autolock_are_not_restarted() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.on("m1", "docker swarm update --autolock=true").await;
    site.channel = "stable-26.1";

    let refused = site.refused("apply").await;

    assert_snapshot!(refused.transcript());
    site.on("m1", "docker swarm update --autolock=false").await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_wiped_manager_joins_only_after_its_old_node_is_removed() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.wipe("m2").await;

    let refused = site.refused("apply").await;

    assert_snapshot!(refused.transcript());
    site.cluster = "prune: true";
    site.expect_refusal("apply --only m2", "without `--only`")
        .await;
    site.expect("apply", 0).await;

    site.assert_nodes("m1 m2 m3").await;
}

#[tokio::test(start_paused = true)]
async fn prunes_the_leader_and_another_manager_in_one_run() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.make_leader("m3");
    site.hosts.retain(|name, _| *name == "m1");
    site.cluster = "prune: true";

    site.expect("apply", 0).await;

    site.assert_nodes("m1").await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_replica_is_replaced_before_engines_are_upgraded() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &[]).await;
    site.wipe("r1").await;
    site.channel = "stable-26.1";
    let reason = "its old worker node `r1` is still in the swarm";
    site.expect_refusal("apply", reason).await;
    site.cluster = "prune: true";

    site.expect("apply", 0).await;

    let (_, healthy, all) = crate::msr::lifecycle::status(&site.fleet, &site.config()).await;
    assert_eq!((healthy, all), (3, 3));
    site.on("r2", IS_UPGRADED).await;
}

#[tokio::test(start_paused = true)]
async fn healthy_replica_is_removed_after_the_msr_upgrade() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &["r4"]).await;
    site.hosts.remove("r3");
    site.hosts.insert("r4", "");
    (site.msr, site.cluster) = ("2.9.28", "prune: true");

    site.expect("apply", 0).await;

    let status = crate::msr::lifecycle::status(&site.fleet, &site.config()).await;
    assert_eq!(status, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn recovers_msr_if_most_replica_engines_are_stopped() {
    let site = Site::installed(&["m1", "r1", "r2", "r3"], &[]).await;
    for host in ["r2", "r3"] {
        site.on(host, STOP).await;
    }
    settle().await;

    site.expect("apply", 0).await;

    let (_, healthy, all) = crate::msr::lifecycle::status(&site.fleet, &site.config()).await;
    assert_eq!((healthy, all), (3, 3));
}

#[tokio::test(start_paused = true)]
async fn replica_left_by_a_reset_is_not_mistaken_for_a_new_registry() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    site.on("r1", STOP).await;
    site.expect_refusal("reset --force", "`systemctl start docker`")
        .await;
    site.expect("reset --force --skip-check engine-leftovers", 1)
        .await;

    let stopped = site.expect("apply", 1).await;

    assert_snapshot!(stopped.transcript());
    let remove = "docker rm -f $(docker ps -aq --filter name=dtr-) && \
                  docker volume rm $(docker volume ls -q --filter name=dtr-)";
    site.on("r1", remove).await;
    site.expect("apply", 0).await;
}
