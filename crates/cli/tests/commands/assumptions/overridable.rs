//! The contract "overridable": a wrong belief about the vendor's software costs the operator a flag.
//!
//! Each row names a function of [`surprises`], in which the simulation contradicts a belief, and the
//! overrides that the operator chooses among those that the errors print. The contract holds if `apply`
//! then ends without long waits, and a repeat changes nothing. A row without overrides must not stop.

mod operator;
mod surprises;

use fake_mke::quirk::Quirk;

use self::operator::{Breach, offers, operate};
use crate::site::{Site, assert_has};

macro_rules! rows {
    (#[$size:meta] $($surprise:ident: $overrides:expr;)*) => {$(
        #[tokio::test(start_paused = true)]
        #[$size]
        async fn $surprise() {
            assert_eq!(operate(surprises::$surprise().await, &$overrides).await, Ok(()));
        }
    )*};
}

// The sample for the slow tests.
rows! {
    #[ignore = "slow"]
    installer_needs_more_memory:       ["--force-minimums"];
    password_is_outdated:              ["spec.mke.adminPassword"];
    kubelets_renew_no_lease:           ["--skip-check kubelet-ready"];
}

rows! {
    #[ignore = "takes minutes"]
    // Engines.
    engine_knows_other_settings:       [];
    channel_has_a_higher_number:       [];
    engine_reports_another_version:    ["--skip-check engine-version"];

    // Installs and joins.
    repository_has_another_key:        ["spec.mcr.repoKeys"];
    index_is_elsewhere:                ["--skip-check missing-channel"];
    small_disk_suffices:               ["--skip-check disk-space"];
    odd_names_work:                    ["--skip-check host-name", "--skip-check localhost-name"];
    ports_are_not_needed:              ["--skip-check port-in-use", "--skip-check closed-port"];
    new_nodes_stay_down_in_mke:        [];

    // Before an upgrade.
    release_needs_two_hops:            ["--multi-hop"];
    release_needs_one_hop:             ["--skip-check mke-upgrade-path"];
    engine_29_works_with_old_releases: ["--skip-check engine-order", "--skip-check msr-compatibility"];
    registry_refuses_lookups:          ["--skip-check image-availability"];
    kubernetes_rejects_the_token:      [];
    kubernetes_does_not_answer:        ["--force-drain"];
    backup_is_not_on_stdout:           ["--no-backup"];
    alarm_of_etcd_is_harmless:         ["--skip-check etcd"];
    worker_may_miss_a_release:         ["--skip-check mke-workers"];

    // The upgrade of the managers.
    only_the_dry_run_fails:            ["--skip-check mke-upgrade-checks"];
    dry_run_takes_an_hour:             ["--skip-check mke-upgrade-checks"];
    installer_needs_more_ports:        ["--force-port-check"];
    ports_fail_without_a_dry_run:      ["--force-port-check"];
    both_refuse_a_port:                ["--force-port-check", "--skip-check closed-port"];
    each_manager_has_a_certificate:    [];

    // The upgrade of the workers.
    workers_cannot_be_held:            ["--manual-worker-upgrade=false"];
    hold_has_another_label:            ["--manual-worker-upgrade"];
    workers_run_two_agents:            ["--skip-check mke-worker-agent"];
    mke_lists_no_nodes:                ["--skip-check mke-node-ready"];
    workload_does_not_return:          ["--skip-check workload-down"];

    // MSR.
    msr_exits_with_1:                  ["--skip-check msr-installer-status"];
    new_msr_has_another_report:        ["--skip-check msr-health-answer"];
    running_msr_has_another_report:    ["--skip-check msr-health-answer"];
}

#[tokio::test(start_paused = true)]
#[ignore = "takes minutes"]
async fn a_majority_has_a_cure_but_no_override() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.mke = "3.8.12";
    for name in ["m2", "m3"] {
        surprises::answer(&site, name, "/_ping", 500, "").await;
    }

    let ran = site.expect_refusal("apply", "[safety-rule]").await;

    assert_eq!(offers(&ran), []);
    assert_has(&ran.stderr, "see `launchpad status` for a repair");
}

#[tokio::test(start_paused = true)]
#[ignore = "takes minutes"]
async fn an_unverified_server_has_a_cure_but_no_override() {
    let (mut site, certificates) = surprises::certificate_has_another_ca().await;

    let ran = site
        .expect_refusal("apply", "set `spec.mke.caCertData`")
        .await;
    site.edits
        .push(("mke: {", &*format!("mke: {{{certificates}, ").leak()));

    assert_eq!(offers(&ran), []);
    for version in ["3.8.8", "3.8.12"] {
        site.mke = version;
        assert_eq!(operate(site.clone(), &[]).await, Ok(()));
    }
}

/// The planted fault: the upgrade refuses what its dry run has refused, so the hinted skip is useless.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_override_that_does_not_help_breaks_the_contract() {
    let mut site = surprises::upgrade_with(Quirk::UpgradeChecksFail, &["m1"]).await;
    site.edits
        .push(("mke: {", "mke: {upgradeFlags: [--sim-fail=refused], "));

    let result = operate(site, &["--skip-check mke-upgrade-checks"]).await;

    assert_eq!(result, Err(Breach::DeadEnd { overrides: 1 }));
}
