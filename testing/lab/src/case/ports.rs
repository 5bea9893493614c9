//! Firewalls between hosts: `check ports` and the first `apply` report the blocked ports, and leave no listener.

use std::time::Duration;

use anyhow::Result;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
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

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let path = test.save(&test.lab.config())?;
    let check = ["check", "ports", "-c", &path];
    test.launchpad()?.run(&check).await?.expect(0)?;
    for (host, rule) in CLOSE {
        let host = test.lab.host(host)?;
        host.sh(&format!("iptables -A INPUT {rule}")).await?;
    }
    let before = Baseline::of(&test.lab.hosts).await?;
    let says = [
        "4789/udp is closed to 10.77.1.1 and 10.77.1.12: packets are dropped",
        "7946/tcp is closed to 10.77.1.1 and 10.77.1.11: packets are rejected",
    ];
    let mut refusal = ExpectedRefusal {
        when: "with firewalls between the hosts",
        within: TESTED,
        says: &says,
        never_says: &["2377/tcp", "10250"],
    };
    refused(test, &check, &refusal).await?;
    test.moment("after-test").await?;
    before.check_unchanged(test, refusal.when).await?;
    for host in test.lab.hosts.clone() {
        let open = "ss -Hlntu | grep -cE ':(12376|7946|4789) ' || :";
        let open = host.sh(open).await?;
        let what = format!("ports left open on {}", host.name);
        test.check_equal(&what, open.text(), "0");
    }
    refusal.within = APPLIED;
    refused(test, &["apply", "-c", &path], &refusal).await?;
    for (host, rule) in CLOSE {
        let host = test.lab.host(host)?.clone();
        let engine = host.sh("command -v dockerd || :").await?;
        test.check(engine.text().is_empty(), || {
            format!(
                "an engine was installed on {} before its ports were tested",
                host.name
            )
        });
        host.sh(&format!("iptables -D INPUT {rule}")).await?;
    }
    let applied = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    applied.expect(0)?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    Ok(())
}
