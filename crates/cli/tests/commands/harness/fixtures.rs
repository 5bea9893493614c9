//! The cluster that most tests use: one manager and one worker.

use std::time::Duration;

use fleet::Fleet;
use fleet::build::HostSpec;
use fleet::traffic::Kind;

use super::ran::{Given, run, run_words};
use super::shared::shared;

/// An arbitrary start time for the simulated clock.
pub(crate) const EPOCH: Duration = Duration::from_secs(1_795_000_000);
pub(crate) const PASSWORD: &str = "s3cret-of-admin";

pub(crate) const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.77.1.1, user: lab}
  - role: worker
    ssh: {address: 10.77.1.11, user: lab}
  mcr: {channel: stable-20.10}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: ${PASSWORD}
    installFlags: [--san=10.77.1.1, --san=10.77.1.2, --force-minimums]
";

/// Returns a bare manager and a bare worker.
pub(crate) fn bare() -> Fleet {
    bare_of(fleet::profile::DEFAULT)
}

/// Returns a bare manager and a bare worker with the given OS profile.
pub(crate) fn bare_of(profile: &str) -> Fleet {
    let fleet = empty_fleet();
    for (name, last) in [("m1", 1), ("w1", 11)] {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        profile.clone_into(&mut spec.profile);
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-20.10");
    fleet.add_registry("docker.io");
    fleet
}

/// Returns a cluster installed from `CONFIG`, with its command counters reset.
pub(crate) async fn installed() -> Fleet {
    shared((), async || install(bare()).await)
}

/// Like [`installed`], after [`shrink_images`].
pub(crate) async fn installed_with_small_images() -> Fleet {
    shared((), async || {
        let fleet = bare();
        shrink_images(&fleet);
        install(fleet).await
    })
}

async fn install(fleet: Fleet) -> Fleet {
    let ran = run(&fleet, CONFIG, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.forget_counts();
    fleet
}

/// Returns a fleet without hosts.
pub(crate) fn empty_fleet() -> Fleet {
    fleet_with_seed(1)
}

/// Returns a fleet without hosts. The seed selects ids and delays.
pub(crate) fn fleet_with_seed(seed: u64) -> Fleet {
    let fleet = hosts::fleet(seed, EPOCH);
    fleet.allow_checkpoints();
    fleet
}

/// Limits the layers of MKE's and MSR's images to 1 MB. Saving and hashing them at their real size
/// takes many seconds.
pub(crate) fn shrink_images(fleet: &Fleet) {
    fleet.world(|world| world.engines.registries.registry("docker.io").largest_layer = 1_000_000);
}

/// Runs a script as root on all hosts, and returns its stdout.
pub(crate) async fn on_all(hosts: &Fleet, script: &str) -> String {
    let words = [
        "exec",
        "--all",
        "--parallel=2",
        "--sudo",
        "sh",
        "-c",
        script,
    ];
    let ran = run_words(hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{script}: {}{}", ran.stdout, ran.stderr);
    ran.stdout
}

/// Returns the total number of commands sent to hosts, and the number of mutating commands.
pub(crate) fn sent(fleet: &Fleet) -> (usize, usize) {
    let sent = fleet.sent();
    let changes = sent.iter().filter(|one| one.kind == Kind::Change).count();
    (sent.len(), changes)
}
