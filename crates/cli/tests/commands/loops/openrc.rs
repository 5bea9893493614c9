//! Tests clusters on hosts that use OpenRC.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};
use fleet::files::{Credentials, Follow};
use fleet::traffic::Kind;
use fleet::{Fleet, HostId};

use crate::harness::trace::block_on_simulated;
use crate::loops::good::{changes_on_reapply, good, installed};
use crate::loops::layout::{Layout, Machine, add_settings};
use crate::site::settle;

const ALL: [Machine; 4] = [Machine::OpenRc; 4];

fn hosts() -> impl Iterator<Item = HostId> {
    (0..ALL.len()).map(HostId)
}

/// Returns the modification time of the engine's PID file, or an empty string if it is missing.
fn engine_since(fleet: &Fleet, host: HostId) -> String {
    let root = Credentials::root();
    fleet.host(host, |host| {
        let found = host.files.stat("/run/docker.pid", Follow::Yes, &root);
        found.map_or(String::new(), |stat| format!("{:?}", stat.modified))
    })
}

fn has(fleet: &Fleet, host: HostId, path: &str) -> bool {
    let root = Credentials::root();
    fleet.host(host, |host| {
        host.files.stat(path, Follow::No, &root).is_ok()
    })
}

#[test]
fn install_converges_and_enables_the_engine_at_boot() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;

        assert_eq!(changes_on_reapply(&cluster).await, 0);
        for host in hosts() {
            assert!(has(&cluster.fleet, host, "/etc/runlevels/default/docker"));
            assert!(!has(&cluster.fleet, host, "/run/systemd/system"));
        }
    });
}

#[test]
fn mixed_openrc_and_systemd_cluster_converges() {
    block_on_simulated(async {
        let cluster = installed([
            Machine::Plain,
            Machine::OpenRc,
            Machine::Plain,
            Machine::OpenRc,
        ])
        .await;

        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}

#[test]
fn engines_restart_only_when_their_configuration_changes() {
    block_on_simulated(async {
        let mut cluster = installed(ALL).await;
        let before: Vec<String> = hosts()
            .map(|host| engine_since(&cluster.fleet, host))
            .collect();
        add_settings(&mut cluster, false);

        let ran = good(&cluster, &["apply"]).await;
        settle().await;

        let after: Vec<String> = hosts()
            .map(|host| engine_since(&cluster.fleet, host))
            .collect();
        for (host, (before, after)) in before.iter().zip(&after).enumerate() {
            assert!(
                !before.is_empty() && before != after,
                "{host}: {}",
                ran.printed
            );
        }
        assert_eq!(cluster.fleet.quorum().most_managers_down, 1);
        assert_eq!(changes_on_reapply(&cluster).await, 0);
        let last: Vec<String> = hosts()
            .map(|host| engine_since(&cluster.fleet, host))
            .collect();
        assert_eq!(last, after);
    });
}

#[test]
fn a_reset_leaves_no_service_behind() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;

        good(&cluster, &["reset", "--force"]).await;
        settle().await;

        for host in hosts() {
            for path in [
                "/etc/runlevels/default/docker",
                "/etc/init.d/docker",
                "/usr/bin/dockerd",
                "/run/docker.pid",
                "/run/docker-ssd.pid",
                "/var/log/docker.log",
                "/var/lib/docker",
            ] {
                assert!(!has(&cluster.fleet, host, path), "{host:?} {path}");
            }
        }
        good(&cluster, &["apply"]).await;
    });
}

#[test]
fn an_engine_that_was_killed_is_started_by_the_next_run() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;
        let now = cluster.fleet.elapsed();
        cluster
            .fleet
            .schedule_fault(HostId(3), Trigger::At(now), Fault::KillEngine);
        settle().await;
        let before = engine_since(&cluster.fleet, HostId(3));

        good(&cluster, &["apply"]).await;

        assert_ne!(engine_since(&cluster.fleet, HostId(3)), before);
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}

#[test]
fn engine_start_failure_shows_the_log_tail() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;
        let now = cluster.fleet.elapsed();
        let broken = Fault::BreakEngine(Some(Duration::from_secs(3600)));
        cluster
            .fleet
            .schedule_fault(HostId(3), Trigger::At(now), broken);
        tokio::time::sleep(Duration::from_secs(1)).await;
        let began = cluster.fleet.elapsed();

        let ran = cluster.run(&["apply"], None).await.unwrap();

        assert_eq!(ran.status, 1, "{}", ran.printed);
        let said = "failed to start daemon: broken by the scenario";
        assert!(ran.printed.contains(said), "{}", ran.printed);
        let took = cluster.fleet.elapsed() - began;
        assert!(took < Duration::from_secs(60), "{took:?}: {}", ran.printed);
    });
}

#[test]
fn cluster_recovers_after_a_reboot() {
    block_on_simulated(async {
        let cluster = installed(ALL).await;

        cluster.fleet.reboot(HostId(3)).await;
        settle().await;

        assert!(!engine_since(&cluster.fleet, HostId(3)).is_empty());
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}

#[test]
fn engine_proxy_settings_are_refused_with_a_hint() {
    block_on_simulated(async {
        let mut cluster = Layout::with(ALL).build();
        add_settings(&mut cluster, true);

        let ran = cluster.run(&["apply"], None).await.unwrap();

        assert_eq!(ran.status, 1, "{}", ran.printed);
        let sent = cluster.fleet.sent();
        assert!(!sent.iter().any(|one| one.kind == Kind::Change));
        assert!(
            ran.printed.contains("/etc/default/docker"),
            "{}",
            ran.printed
        );
    });
}
