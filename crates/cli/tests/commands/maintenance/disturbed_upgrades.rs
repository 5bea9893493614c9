//! Tests engine upgrades that a reboot or a full disk disturbs.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};

use crate::engine::packages::downloads::INSTALL;
use crate::engine::turns::intercept;
use crate::site::{CHANNELS, Site, assert_has};

/// Injects a fault as soon as the package manager begins to install the engine, and then fails.
async fn fail_install_with(site: &Site, host: &str, fault: Fault) -> impl Future<Output = ()> {
    let script = "touch /root/began; sleep 3; exit 100";
    intercept(site, host, "apt-get", INSTALL, script).await;
    let (fleet, id) = (site.fleet.clone(), site.id(host));
    async move {
        while fleet.run_script(id, "test -e /root/began").await != 0 {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        fleet.schedule_fault(id, Trigger::At(fleet.elapsed()), fault);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reboot_is_not_blamed_on_another_run_after_a_retry() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.channel = CHANNELS[1];
    // The retry must read the new boot id before the next heartbeat.
    site.fleet.host(site.id("m1"), |host| {
        host.boot_time = Duration::from_millis(100)
    });
    let reboot = fail_install_with(&site, "m1", Fault::Reboot).await;

    let (ran, ()) = tokio::join!(site.expect("apply", 1), reboot);

    assert_has(&ran.stderr, "the host has rebooted");
}

#[tokio::test(start_paused = true)]
async fn a_worker_returns_to_service_if_a_full_disk_prevents_the_revert() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.channel = CHANNELS[1];
    let fill = fail_install_with(&site, "w1", Fault::FillDisk(None)).await;

    let (ran, ()) = tokio::join!(site.expect("apply", 1), fill);

    assert_has(&ran.stderr, "the package sources may name the new channel");
    site.on("m1", "docker node ls | grep 'w1 .*Ready *Active'")
        .await;
}
