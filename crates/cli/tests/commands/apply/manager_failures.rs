//! Tests that failures of managers end a run soon, and that one more run is enough.

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;

use crate::site::{Site, assert_has, settle};
use crate::*;

/// Runs `apply`, and reboots the first manager while the installer is at `point`.
async fn reboot_at(hosts: &Fleet, config: &str, point: &str) -> Ran {
    let fault = [("UCP_SIM_AT", point), ("UCP_SIM_HOLD", "true")];
    hosts.set_bootstrapper_faults(fault.map(|(a, b)| (a.into(), b.into())).into());
    // With a longer boot, the run may give up on its lock before it sees the reboot.
    hosts.host(HostId(0), |host| host.boot_time = Duration::from_secs(10));
    let reboot = async {
        let is_held = "docker logs ucp 2>&1 | grep -q Held";
        while hosts.run_script(HostId(0), is_held).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        hosts.schedule_fault(HostId(0), Trigger::At(hosts.elapsed()), Fault::Reboot);
    };
    let (ran, ()) = tokio::join!(run(hosts, config, "apply"), reboot);
    assert_eq!(ran.status, 1, "{}", ran.stderr);
    settle().await;
    ran
}

#[tokio::test(start_paused = true)]
async fn one_run_installs_mke_after_a_power_loss() {
    for point in ["started", "stored", "deployed", "finished"] {
        let hosts = bare();
        let failed = reboot_at(&hosts, CONFIG, point).await;
        assert_has(&failed.stderr, "the host has rebooted");
        assert!(
            !failed.stderr.contains("is still running"),
            "{}",
            failed.stderr
        );

        let ran = run(&hosts, CONFIG, "apply").await;

        assert_eq!(ran.status, 0, "{point}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn cleanup_after_a_power_loss_is_in_the_plan() {
    let hosts = bare();
    reboot_at(&hosts, CONFIG, "stored").await;

    assert_snapshot!(run(&hosts, CONFIG, "plan").await.transcript());
}

#[tokio::test(start_paused = true)]
async fn one_run_upgrades_mke_after_a_power_loss() {
    for point in ["checked", "deployed"] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        site.mke = "3.8.12";
        reboot_at(&site.fleet, &site.config(), point).await;

        site.expect("apply", 0).await;
    }
}

/// Makes the health endpoint of a manager fail from now on.
fn break_api(site: &Site, name: &str) {
    let answer = ApiResponse {
        status: 500,
        text: "unhealthy".to_owned(),
    };
    let fault = Fault::ApiAnswers("/_ping".to_owned(), answer, None);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id(name), now, fault);
}

#[tokio::test(start_paused = true)]
async fn waits_for_an_unhealthy_manager_only_if_mke_is_starting() {
    let site = Site::installed(&["m1", "m2"], &[]).await;
    tokio::time::sleep(Duration::from_secs(3600)).await;
    break_api(&site, "m2");
    let apply = async || {
        settle().await;
        let started = site.fleet.elapsed();
        let ran = site.expect("apply", 1).await;
        (ran, (site.fleet.elapsed() - started).as_secs())
    };

    let (ran, seconds) = apply().await;
    assert!(seconds <= 45, "{seconds} s: {}", ran.stderr);

    site.on("m2", "docker restart ucp-controller").await;
    let (ran, seconds) = apply().await;
    assert!(seconds >= 600, "{seconds} s: {}", ran.stderr);
    assert_has(
        &ran.stderr,
        "`ucp-controller` started less than 10 minutes ago",
    );
}
