//! Tests clusters on Ubuntu 26.04, which uses uutils coreutils and sudo-rs.

use fleet::HostId;

use crate::harness::trace::block_on_simulated;
use crate::loops::good::{changes_on_reapply, good, installed};
use crate::loops::layout::{Machine, add_settings};
use crate::site::settle;

const ALL: [Machine; 4] = [Machine::Rust; 4];

#[test]
fn install_converges_and_reset_uninstalls_the_cluster() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;
        let first = HostId(0);
        let has = |path: &str| cluster.fleet.host(first, |host| host.files.exists(path));
        assert!(has("/usr/lib/cargo/bin/coreutils/install") && has("/usr/bin/docker"));

        assert_eq!(changes_on_reapply(&cluster).await, 0);
        good(&cluster, &["reset", "--force"]).await;
        settle().await;

        assert!(!has("/usr/bin/docker") && !has("/var/lib/launchpad/owned.json"));
    });
}

#[test]
fn mixed_gnu_and_uutils_cluster_applies_changes() {
    block_on_simulated(async {
        let mut cluster =
            installed([Machine::Plain, Machine::Rust, Machine::Rust, Machine::Plain]).await;
        add_settings(&mut cluster, true);

        good(&cluster, &["apply"]).await;
        settle().await;

        let changed = cluster
            .fleet
            .host(HostId(1), |host| host.files.text("/etc/docker/daemon.json"));
        assert!(changed.is_some_and(|text| text.contains("debug")));
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}
