//! Tests clusters with a Windows worker.

use fleet::fault::{Fault, Trigger};
use fleet::{HostId, Starts};

use crate::harness::trace::block_on_simulated;
use crate::loops::good::{changes_on_reapply, good, installed};
use crate::loops::layout::{Layout, WITH_WINDOWS, add_settings};
use crate::site::{Site, settle};

const WORKER: HostId = HostId(3);

fn worker(cluster: &Site) -> Starts {
    cluster.fleet.starts().swap_remove(WORKER.0)
}

fn engine(cluster: &Site) -> Option<String> {
    let windows = cluster.fleet.host(WORKER, |host| host.windows.clone());
    windows.unwrap().engine
}

#[test]
fn an_install_reboots_the_worker_once_and_converges() {
    block_on_simulated(async {
        let cluster = Layout::with(WITH_WINDOWS).build();
        let before = cluster.fleet.starts();

        good(&cluster, &["apply"]).await;
        settle().await;

        let after = cluster.fleet.starts();
        let is_rebooted = before
            .iter()
            .zip(&after)
            .map(|(before, after)| before.boot_id != after.boot_id);
        assert_eq!(
            is_rebooted.collect::<Vec<bool>>(),
            [false, false, false, true]
        );
        assert_eq!(engine(&cluster).as_deref(), Some("25.0.14"));
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}

#[test]
fn install_and_reset_work_over_winrm() {
    block_on_simulated(async {
        let mut cluster = Layout::with(WITH_WINDOWS).build();
        cluster.uses_win_rm = true;

        good(&cluster, &["apply"]).await;
        settle().await;

        assert_eq!(engine(&cluster).as_deref(), Some("25.0.14"));
        assert_eq!(changes_on_reapply(&cluster).await, 0);
        good(&cluster, &["reset", "--force"]).await;
        assert_eq!(engine(&cluster), None);
    });
}

#[test]
fn applies_settings_and_proxies_with_one_engine_restart() {
    block_on_simulated(async {
        let mut cluster = installed(WITH_WINDOWS).await;
        let before = worker(&cluster);
        add_settings(&mut cluster, true);

        good(&cluster, &["apply"]).await;
        settle().await;

        let after = worker(&cluster);
        assert_eq!(before.boot_id, after.boot_id);
        assert_ne!(before.engine, after.engine);
        let (settings, proxy) = cluster.fleet.host(WORKER, |host| {
            let windows = host.windows.clone().unwrap();
            let settings = host.files.text("/C:/ProgramData/docker/config/daemon.json");
            (settings, windows.environment.get("HTTP_PROXY").cloned())
        });
        assert!(settings.unwrap().contains("\"debug\": true"));
        assert_eq!(proxy.as_deref(), Some("http://10.0.0.9:3128"));
        assert_eq!(changes_on_reapply(&cluster).await, 0);
        assert_eq!(worker(&cluster), after);
    });
}

#[test]
fn engines_and_mke_are_upgraded() {
    block_on_simulated(async {
        let mut cluster = installed(WITH_WINDOWS).await;
        let before = worker(&cluster);
        cluster.channel = crate::site::CHANNELS[1];

        good(&cluster, &["apply"]).await;

        assert_eq!(engine(&cluster).as_deref(), Some("26.1.5"));
        assert_eq!(worker(&cluster).boot_id, before.boot_id);
        cluster.mke = "3.8.12";
        good(&cluster, &["apply"]).await;
        settle().await;
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}

#[test]
fn reset_removes_all_files_and_a_reinstall_needs_no_reboot() {
    block_on_simulated(async {
        let cluster = installed(WITH_WINDOWS).await;

        good(&cluster, &["reset", "--force"]).await;
        settle().await;

        let left = cluster.fleet.host(WORKER, |host| {
            let paths = [
                "/C:/Program Files/launchpad",
                "/C:/Program Files/Docker",
                "/C:/ProgramData/docker",
            ];
            paths.map(|path| host.files.exists(path))
        });
        assert_eq!(left, [false; 3]);
        assert_eq!(engine(&cluster), None);
        let before = worker(&cluster);
        good(&cluster, &["apply"]).await;
        assert_eq!(worker(&cluster).boot_id, before.boot_id);
    });
}

#[test]
fn an_engine_that_was_killed_is_started_by_the_next_run() {
    block_on_simulated(async {
        let cluster = installed(WITH_WINDOWS).await;
        let now = cluster.fleet.elapsed();
        cluster
            .fleet
            .schedule_fault(WORKER, Trigger::At(now), Fault::KillEngine);
        settle().await;
        assert_eq!(worker(&cluster).engine, None);

        good(&cluster, &["apply"]).await;

        assert!(worker(&cluster).engine.is_some());
        assert_eq!(changes_on_reapply(&cluster).await, 0);
    });
}
