//! Tests how long commands wait for hosts that are down, after permanent errors, and for the lock of
//! a killed run.

use std::sync::Arc;
use std::time::Duration;

use cli::world::Capture;
use fleet::Fleet;
use fleet::access::AccessFault;
use fleet::fault::{Fault, Trigger};
use fleet::host::Power;
use product::run::lock::LocalProcess;

use super::{inject, three_managers};
use crate::harness::{run_unjudged, world};
use crate::site::{Site, assert_has};
use crate::{CONFIG, PASSWORD, bare, installed, run};

#[tokio::test(start_paused = true)]
async fn plan_gives_up_on_a_dead_worker_after_one_timeout() {
    let hosts = installed().await;
    inject(&hosts, 1, Fault::PowerOff(None)).await;
    let started = hosts.elapsed();

    let ran = run(&hosts, CONFIG, "plan").await;

    let took = hosts.elapsed() - started;
    assert!(took.as_secs() <= 15, "{took:?}");
    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let hint = "`--allow-unreachable 1`";
    assert!(ran.stderr.contains(hint), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn booting_hosts_are_awaited_if_the_command_needs_them() {
    for (command, host, status) in [("apply", 1, 0), ("plan", 0, 3)] {
        let hosts = bare();
        inject(&hosts, host, Fault::Unplug(Some(Duration::from_secs(40)))).await;

        let ran = run(&hosts, CONFIG, command).await;

        assert_eq!(ran.status, status, "{command}: {}", ran.stderr);
    }
}

/// Reboots `w1`, which comes back with `trouble`. Returns standard error and the time taken.
async fn reboot_into(site: &Site, trouble: Fault, status: u8) -> (String, Duration) {
    let (id, started) = (site.id("w1"), site.fleet.elapsed());
    let inject = async {
        for power_is_on in [true, false] {
            while site.fleet.host(id, |host| host.power == Power::On) == power_is_on {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        let now = Trigger::At(site.fleet.elapsed());
        site.fleet.schedule_fault(id, now, trouble);
    };
    let (ran, ()) = tokio::join!(site.expect("roll --yes --reboot --only w1", status), inject);
    (ran.stderr, site.fleet.elapsed() - started)
}

#[tokio::test(start_paused = true)]
async fn permanent_errors_end_the_wait_for_a_reboot_with_their_own_hint() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let brief = Fault::Access(AccessFault::LoginRefused, Some(Duration::from_secs(100)));
    reboot_into(&site, brief, 0).await;

    for (trouble, hint) in [
        (AccessFault::HostKeyChanged, "ssh-keygen -R"),
        (AccessFault::LoginRefused, "set its `keyPath`"),
        (AccessFault::ShellEnds, "ForceCommand"),
        (AccessFault::SudoPassword, "NOPASSWD"),
    ] {
        let (stderr, took) = reboot_into(&site, Fault::Access(trouble, None), 1).await;

        assert_has(&stderr, hint);
        assert!(took < Duration::from_mins(6), "{took:?}: {stderr}");
        site.fleet.clear_access_faults();
    }
}

#[tokio::test(start_paused = true)]
async fn missing_programs_end_a_wait_with_their_own_hint() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet
        .set_access_fault(site.id("m1"), AccessFault::NoForwarding, true);
    site.on("m1", "rm /usr/bin/socat").await;

    for (line, hint, seconds) in [
        ("roll --dry-run --reboot", "install `socat`", 15),
        (
            "roll --yes --only m1 --sudo -- rm /usr/bin/curl",
            "install the missing program",
            240,
        ),
    ] {
        let started = site.fleet.elapsed();

        let ran = site.expect(line, 1).await;

        let took = site.fleet.elapsed() - started;
        assert_has(&ran.stderr, hint);
        assert!(took.as_secs() < seconds, "{took:?}: {}", ran.stderr);
    }
}

/// A process with a number, on a machine where only process 1 has provably ended.
struct Process(u64);

impl LocalProcess for Process {
    fn id(&self) -> String {
        self.0.to_string()
    }

    fn has_ended(&self, other: &str) -> bool {
        other == "1"
    }
}

/// Runs `apply` as a process with its own run id. Returns the exit status and standard error.
async fn apply_as(process: u64, hosts: &Fleet, config: &str) -> (u8, String) {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let output = Capture::default();
    let mut world = world(hosts, process * 100, &Capture::default(), &output);
    world.environment = [("PASSWORD".to_owned(), PASSWORD.to_owned())].into();
    (world.home, world.current_dir) = (Some(home.path().into()), home.path().into());
    world.process = Some(Arc::new(Process(process)));
    let status = run_unjudged(world, &["apply"]).await;
    (status, output.text())
}

#[tokio::test(start_paused = true)]
async fn lock_of_a_killed_run_is_taken_at_once_only_if_its_process_has_ended() {
    for (process, waits) in [(1, false), (2, true)] {
        let (hosts, config) = three_managers().await;
        let change = |hook| {
            let worker = "  - role: worker\n";
            let hooks = format!("hooks: {{apply: {{before: [{hook}]}}}}");
            config.replace(
                worker,
                &format!("{worker}    environment: {{A: b}}\n    {hooks}\n"),
            )
        };
        let (slow, quick) = (change("sleep 20"), change("id"));
        let killed = apply_as(process, &hosts, &slow);
        let killed = tokio::time::timeout(Duration::from_secs(15), killed).await;
        assert_eq!(killed.ok(), None);
        let started = hosts.elapsed();

        let (status, stderr) = apply_as(3, &hosts, &quick).await;

        let took = hosts.elapsed() - started;
        assert_eq!(status, 0, "{stderr}");
        assert_eq!(took > Duration::from_secs(30), waits, "{took:?}: {stderr}");
    }
}
