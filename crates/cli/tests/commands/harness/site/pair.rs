//! Shorthands for the smallest [`Site`], a manager and a worker, for tests that edit the text of its file.

use fleet::Fleet;

use super::Site;
use super::hosts::shrink_images;
use crate::harness::ran::{Given, run, run_words};
use crate::harness::shared::shared;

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
    let site = Site::describe(1, &["m1", "w1"], &[]);
    site.provision(&["stable-20.10"], |_, spec| {
        profile.clone_into(&mut spec.profile)
    })
    .fleet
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
