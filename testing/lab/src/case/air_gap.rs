//! Installs and upgrades an air-gapped cluster, using only bundles built on hosts with internet access.

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::{TestContext, converged};
use crate::lab::services::{MKE_VERSIONS, REPOSITORIES};
use crate::lab::{Config, Flavour, Host};
use crate::paths::write;
use crate::progress::seconds;
use crate::recipe::host::USER;
use crate::recipe::packages::NEW_CHANNEL;

/// The host of the cluster that runs Rocky Linux.
const ROCKY: &str = "w2";

/// The hosts with internet access, for Ubuntu and for Rocky Linux; they are not part of the cluster.
const CONNECTED: [(&str, Flavour); 2] = [("w9", Flavour::Engine), ("w8", Flavour::Rocky)];

/// The subnet of the services that stand in for the internet.
const OUTSIDE: &str = "10.77.255.0/24";

/// Installs a cluster, then upgrades its engines and MKE.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let (cluster, config) = install(test).await?;
    test.moment("after-install").await?;
    check(test, &cluster, MKE_VERSIONS[0]).await?;
    let newer = config
        .with("/spec/mcr/channel", json!(NEW_CHANNEL))
        .with("/spec/mke/version", json!(MKE_VERSIONS[1]));
    apply(test, &newer, "upgraded").await?;
    test.moment("after-upgrade").await?;
    check(test, &cluster, MKE_VERSIONS[1]).await
}

/// Blocks the cluster's internet access and installs the cluster. Returns its hosts and its configuration.
async fn install(test: &mut TestContext) -> Result<(Vec<Host>, Config)> {
    let rocky = [ROCKY.parse()?];
    test.lab.add_hosts(&rocky, Flavour::Rocky).await?;
    let cluster = test.lab.hosts.clone();
    for (name, flavour) in CONNECTED {
        test.lab.add_hosts(&[name.parse()?], flavour).await?;
    }
    let key = test.lab.key();
    let ssh_config = format!("Host *\n  IdentityFile {}\n", key.display());
    write(&test.lab.home().join(".ssh/config"), ssh_config)?;
    // Drop packets, as most air-gapped networks do, so requests time out. The first rule counts packets to package
    // repositories. Registry traffic is expected: a swarm checks for newer images of its services on its own.
    let close = format!(
        "iptables -A OUTPUT -d {REPOSITORIES} -j DROP && iptables -A OUTPUT -d {OUTSIDE} -j DROP"
    );
    try_join_all(cluster.iter().map(|host| host.sh(&close))).await?;
    let config = test.lab.signed(Config::of(&cluster, &key));
    apply(test, &config, "installed").await?;
    Ok((cluster, config))
}

/// Builds a bundle for `config` on the connected hosts, and runs `apply --bundle`.
async fn apply(test: &mut TestContext, config: &Config, done: &str) -> Result<()> {
    let path = test.save(config)?;
    let bundle = test.lab.dir().join("bundle.tar");
    // `bundle` does not replace one with other packages.
    crate::cache::remove(&bundle)?;
    let file = bundle.display().to_string();
    let mut arguments = vec!["bundle", "-c", &path, "--out", &file];
    let mut from = Vec::new();
    for (name, _) in CONNECTED {
        from.push(format!("{USER}@{}", test.lab.host(name)?.ip));
    }
    for target in &from {
        arguments.extend(["--from", target]);
    }
    let bundled = test.launchpad()?.run(&arguments).await?.expect(0)?;
    let size = std::fs::metadata(&bundle).context("there is no bundle")?;
    let applied = ["apply", "--bundle", &file, "--no-backup", "-c", &path];
    let applied = test.launchpad()?.run(&applied).await?.expect(0)?;
    test.say(format!(
        "a bundle of {} MB was written in {}; the cluster was {done} from it in {}",
        size.len() / 1_000_000,
        seconds(bundled.took),
        seconds(applied.took),
    ));
    Ok(())
}

/// Checks the cluster, and that no host has a Mirantis repository configured or has contacted a package repository.
async fn check(test: &mut TestContext, cluster: &[Host], version: &str) -> Result<()> {
    converged::check_hosts(test, cluster, "", version).await?;
    converged::check_repositories(test, cluster, 0).await?;
    for host in cluster {
        let script =
            format!("iptables -nvxL OUTPUT | awk '$9 == \"{REPOSITORIES}\" {{ print $1 }}'");
        let packets = host.sh(&script).await?;
        let what = format!("packets of {} to package repositories", host.name);
        test.check_equal(&what, packets.text(), "0");
    }
    Ok(())
}
