//! Tests that `undo` ends the faults of simulated hosts.

use fleet::scenario::Scenario;

use crate::site::{Site, settle};

async fn inject(site: &Site, host: &str, event: &str) {
    let text = format!("events: [{{host: {host}, do: {event}}}]");
    Scenario::parse(&text).unwrap().apply(&site.fleet).unwrap();
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn cluster_is_healthy_again_after_each_fault_is_undone() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    for faults in [
        &["power-off"][..],
        &["power-off, for: 1h"],
        &["freeze"],
        &["freeze", "power-off"],
        &["fill-disk", "fill-disk"],
        &["unplug"],
        &["hang-engine"],
        &["break-engine"],
        &["access, trouble: filtered"],
        &["api-answers, path: /_ping"],
    ] {
        for fault in faults {
            inject(&site, "m2", fault).await;
        }
        inject(&site, "m1", "undo").await;
        site.expect("status", 1).await;

        inject(&site, "m2", "undo").await;
        settle().await;

        site.expect("status", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn undo_resets_the_clock_the_locks_and_the_installer() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    for fault in [
        "skew-clock, seconds: 9000",
        "lock-packages, for: 9h",
        "second-operator, for: 9h",
        "bootstrapper-fails",
    ] {
        inject(&site, "m1", fault).await;
    }

    inject(&site, "m1", "undo").await;

    (site.channel, site.mke) = ("stable-26.1", "3.8.12");
    site.expect("apply", 0).await;
}
