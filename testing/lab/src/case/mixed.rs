//! A cluster of Ubuntu, Rocky Linux and SLES: install, no-op `apply`, engine upgrade and reset.

mod history;

use std::time::Instant;

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use super::{TestContext, again, converged};
use crate::lab::inventory::{AFTER_RESET, Compare, IgnoreRule, VOLATILE, ignored, listed};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Flavour, Name, cluster};
use crate::progress::seconds;
use crate::recipe::packages::{NEW_CHANNEL, OLD_CHANNEL};

/// The hosts added to the initial Ubuntu host.
const ROCKY: &[&str] = &["m2", "w2"];
const SLES: &[&str] = &["m3", "w1"];

/// Differences allowed on an RPM-based host after `apply` and `reset`.
const AFTER_RESET_RPM: &[IgnoreRule] = &[
    ignored(
        "file",
        "/var/lib/rpm/*",
        "the package database; its content is compared",
    ),
    ignored("file", "/var/lib/dnf/*", "the history of dnf"),
    ignored("file", "/var/lib/zypp*", "what zypper knows of packages"),
    ignored(
        "file",
        "/var/lib/YaST2*",
        "an anonymous id that zypper makes",
    ),
    ignored(
        "package",
        "gpg-pubkey",
        "dnf takes up the key of the distribution, which is the product's here, with its first package",
    ),
    ignored(
        "package",
        "iputils",
        "a tool that prepare-hosts installs and leaves",
    ),
];

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    for (names, flavour) in [(ROCKY, Flavour::Rocky), (SLES, Flavour::Sles)] {
        let names: Vec<Name> = names
            .iter()
            .map(|name| name.parse())
            .collect::<Result<_>>()?;
        test.lab.add_hosts(&names, flavour).await?;
    }
    let hosts = test.lab.hosts.clone();
    let before = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    let config = test.lab.config().with("/spec/mcr/prune", json!(true));
    let path = test.save(&config)?;
    history::before_install(test, &path).await?;
    let started = Instant::now();
    test.launchpad()?
        .run(&["apply", "-c", &path])
        .await?
        .expect(0)?;
    test.say(format!("a fresh apply took {}", seconds(started.elapsed())));
    test.moment("after-apply").await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_clean(test, "after an apply").await?;
    check_engines(test, OLD_CHANNEL).await?;
    again::check(test, &path).await?;

    cluster::wait_named(test.lab.managers()[0]).await?;
    let path = test.save(&config.with("/spec/mcr/channel", json!(NEW_CHANNEL)))?;
    history::upgrade(test, &path).await?;
    check_engines(test, NEW_CHANNEL).await?;

    history::before_reset(test, &path).await?;
    let started = Instant::now();
    test.launchpad()?
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    test.say(format!("a reset took {}", seconds(started.elapsed())));
    history::forget(test).await?;
    let after = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    for (host, (before, after)) in hosts.iter().zip(before.iter().zip(&after)) {
        let allowed = [VOLATILE, AFTER_RESET, AFTER_RESET_RPM];
        let differences = before.differences(after, Compare::Content, &allowed);
        test.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("a reset left on {}:\n{list}", host.name)
        });
    }
    converged::check_clean(test, "after a reset").await
}

/// Checks that every engine and client has the version of `channel`.
async fn check_engines(test: &mut TestContext, channel: &str) -> Result<()> {
    for host in test.lab.hosts.clone() {
        let version = host
            .sh("docker version --format '{{.Server.Version}} {{.Client.Version}}'")
            .await?;
        let found: Vec<&str> = version.stdout.split_whitespace().collect();
        let wanted = channel.trim_start_matches("stable-");
        let is_right = found.len() == 2 && found.iter().all(|version| version.starts_with(wanted));
        test.check(is_right, || {
            format!("the engine of {} is {found:?} and not {wanted}", host.name)
        });
    }
    Ok(())
}
