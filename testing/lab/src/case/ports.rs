//! Firewalls between hosts: `check ports` and the first `apply` report the blocked ports, and leave no listener.

use std::time::Duration;

use anyhow::Result;

use super::refusal::{Before, Refusal, refused};
use super::{Scene, converged};
use crate::lab::services::MKE_VERSIONS;

/// Timeout for `check ports` if packets are dropped. It waits 4 s for each host.
const TESTED: Duration = Duration::from_secs(30);

/// Timeout for `apply`, which retries closed ports for 30 s.
const APPLIED: Duration = Duration::from_secs(120);

/// The iptables rule of each worker.
const CLOSE: &[(&str, &str)] = &[
    ("w1", "-p udp --dport 4789 -j DROP"),
    ("w2", "-p tcp --dport 7946 -j REJECT"),
];

pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    let path = scene.save(&scene.lab.config())?;
    let check = ["check", "ports", "-c", &path];
    scene.launchpad()?.run(&check).await?.expect(0)?;
    for (host, rule) in CLOSE {
        let host = scene.lab.host(host)?;
        host.sh(&format!("iptables -A INPUT {rule}")).await?;
    }
    let before = Before::of(&scene.lab.hosts).await?;
    let says = [
        "4789/udp is closed to 10.77.1.1 and 10.77.1.12: packets are dropped",
        "7946/tcp is closed to 10.77.1.1 and 10.77.1.11: packets are rejected",
    ];
    let mut refusal = Refusal {
        when: "with firewalls between the hosts",
        within: TESTED,
        says: &says,
        never_says: &["2377/tcp", "10250"],
    };
    refused(scene, &check, &refusal).await?;
    scene.moment("after-test").await?;
    before.check_unchanged(scene, refusal.when).await?;
    for host in scene.lab.hosts.clone() {
        let open = "ss -Hlntu | grep -cE ':(12376|7946|4789) ' || :";
        let open = host.sh(open).await?;
        let what = format!("ports left open on {}", host.name);
        scene.check_equal(&what, open.text(), "0");
    }
    refusal.within = APPLIED;
    refused(scene, &["apply", "-c", &path], &refusal).await?;
    for (host, rule) in CLOSE {
        let host = scene.lab.host(host)?.clone();
        let engine = host.sh("command -v dockerd || :").await?;
        scene.check(engine.text().is_empty(), || {
            format!(
                "an engine was installed on {} before its ports were tested",
                host.name
            )
        });
        host.sh(&format!("iptables -D INPUT {rule}")).await?;
    }
    let applied = scene.launchpad()?.run(&["apply", "-c", &path]).await?;
    applied.expect(0)?;
    converged::check(scene, MKE_VERSIONS[0]).await?;
    Ok(())
}
