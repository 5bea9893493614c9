//! Tests that what would stop an upgrade late is found before any engine is replaced.

use fake_mke::quirk::Quirk;

use crate::site::{CHANNELS, Site, assert_has};

#[tokio::test(start_paused = true)]
async fn warns_of_force_minimums_that_only_the_install_has() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.edits.push(("[--san", "[--force-minimums, --san"));
    let unchanged = site.expect("plan", 0).await;
    site.mke = "3.8.12";

    let warned = site.expect("plan", 3).await;
    site.edits
        .push(("mke: {", "mke: {upgradeFlags: [--force-minimums], "));
    let corrected = site.expect("plan", 3).await;

    let has_warning =
        [unchanged, warned, corrected].map(|ran| ran.stderr.contains("[mke-upgrade-flags]"));
    assert_eq!(has_warning, [false, true, false]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_closed_port_of_a_worker_stops_the_run_before_the_engines() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet
        .set_firewall(site.id("w1"), crate::host::ports::wall("12376/tcp", true));
    (site.mke, site.channel) = ("3.8.12", CHANNELS[1]);

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "12376");
    assert_has(
        &ran.stderr,
        "`--skip-check closed-port`, and also add `--force-port-check`",
    );
    site.on("m1", "docker version | grep -F ' 25.0.'").await;
    site.channel = CHANNELS[0];
    let skipped = site.expect("apply --skip-check closed-port", 0).await;
    assert_has(&skipped.stderr, "unless you add `--force-port-check`");
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_is_already_down_in_mke_is_named_and_not_awaited_there() {
    const MESSAGE: &str = "Node not yet found in classic node inventory";
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.set_down_in_mke(site.id("w1"), Some(MESSAGE));

    let plan = site.expect("roll --reboot --only w1 --dry-run", 3).await;
    site.expect("roll --reboot --only w1 --yes", 0).await;

    assert_has(
        &plan.stdout,
        &format!("Unknown: w1: MKE reports the node as down: {MESSAGE}"),
    );
    site.mke = "3.8.12";
    assert_has(&site.expect("plan", 3).await.stderr, "[mke-node-ready]");
}

#[tokio::test(start_paused = true)]
async fn the_ports_of_the_upgrade_checks_are_warnings() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.set_firewall(
        site.id("w1"),
        crate::host::ports::wall("9091/tcp 9100/tcp", true),
    );

    let ran = site.expect("check ports", 0).await;

    assert_has(&ran.stdout, "9091/tcp and 9100/tcp are closed to m1");
    assert_has(&ran.stdout, "add `--force-port-check`");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn refused_ports_are_named_before_the_engines_and_get_no_skip() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet
        .set_firewall(site.id("w1"), crate::host::ports::wall("9100/tcp", false));
    site.fleet.set_quirk(Quirk::UpgradeNeedsMorePorts, true);
    site.mke = "3.8.12";
    site.channel = CHANNELS[1];

    let ran = site.expect("apply", 1).await;

    let (before, after) = ran.stderr.split_once("going out of service").unwrap();
    assert_has(before, "9100/tcp is closed to m1");
    assert_has(before, "[closed-port]");
    assert_has(after, "add `--force-port-check`");
    assert!(!after.contains("--skip-check"), "{after}");
    site.edits
        .push(("mke: {", "mke: {upgradeFlags: [--force-port-check=true], "));
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_of_an_upgrade_warns_of_a_small_host() {
    let mut site =
        Site::describe(1, &["m1"], &[]).provision(&CHANNELS, |_, spec| spec.memory_kib = 6 << 20);
    site.expect("apply", 0).await;
    site.mke = "3.8.12";

    for (flags, warns) in [
        ("mke: {upgradeFlags: [--force-minimums=false], ", true),
        ("mke: {upgradeFlags: [--force-minimums], ", false),
    ] {
        site.edits = vec![("mke: {", flags)];

        let plan = site.expect("plan", 3).await;

        assert_eq!(plan.stderr.contains("[memory]"), warns, "{}", plan.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn skipping_the_path_keeps_the_other_checks_of_an_upgrade() {
    let fleet = crate::installed().await;
    let config = crate::CONFIG.replace("3.8.8", "3.9.7");

    let ran = crate::run(&fleet, &config, "plan --skip-check mke-upgrade-path").await;

    assert_has(&ran.stderr, "[mke-upgrade-flags]");
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_did_not_start_offers_no_restore() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let backup = site.expect("backup", 0).await;
    site.fleet.set_quirk(Quirk::NoUpgradeChecks, true);
    site.fleet.set_quirk(Quirk::UpgradeNeedsMoreMemory, true);
    site.mke = "3.8.12";

    let ran = site.expect_after(backup, "apply", 1).await;

    assert_has(&ran.stderr, "did not start");
    assert!(!ran.stderr.contains("To go back"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_invalid_switch_stops_only_a_run_that_would_pass_it() {
    let mut site = Site::installed(&["m1"], &[]).await;
    for (flag, version, status, is_valid) in [
        ("--manual-worker-upgrade=no", "3.8.8", 0, false),
        ("--manual-worker-upgrade=no", "3.8.12", 1, false),
        ("--manual-worker-upgrade false", "3.8.12", 1, false),
        ("--force-port-check=", "3.8.12", 1, false),
        ("--force-port-check true", "3.8.12", 3, false),
        ("--force-port-check='F'", "3.8.12", 3, true),
        ("--force-port-check=`echo 1`", "3.8.12", 3, true),
    ] {
        site.mke = version;
        let flags = format!("mke: {{upgradeFlags: [{flag:?}], ");
        site.edits = vec![("mke: {", &*flags.leak())];

        let validated = site.expect("validate", 0).await;
        let plan = site.expect("plan", status).await;

        assert_eq!(
            validated.stderr.contains("not a valid switch"),
            !is_valid,
            "{flag}"
        );
        assert_eq!(
            plan.stderr.contains("installer-switch"),
            !is_valid && status != 0,
            "{flag}"
        );
    }
}
