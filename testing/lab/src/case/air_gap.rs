//! A site without internet: a bundle is made on hosts that have it, and a cluster is installed and upgraded from
//! nothing else.

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::{Scene, converged};
use crate::lab::services::{MKE_VERSIONS, REPOSITORIES};
use crate::lab::{Config, Flavour, Host};
use crate::paths::write;
use crate::recipe::host::USER;
use crate::recipe::packages::NEW_CHANNEL;
use crate::talk::seconds;

/// The host of the cluster that runs Rocky Linux.
const ROCKY: &str = "w2";

/// The hosts with internet access, for Ubuntu and for Rocky Linux; they are not part of the cluster.
const CONNECTED: [(&str, Flavour); 2] = [("w9", Flavour::Engine), ("w8", Flavour::Rocky)];

/// The services that stand for the internet.
const OUTSIDE: &str = "10.77.255.0/24";

/// Installs a cluster, then upgrades its engines and MKE.
pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    let (cluster, config) = install(scene).await?;
    scene.moment("after-install").await?;
    check(scene, &cluster, MKE_VERSIONS[0]).await?;
    let newer = config
        .with("/spec/mcr/channel", json!(NEW_CHANNEL))
        .with("/spec/mke/version", json!(MKE_VERSIONS[1]));
    apply(scene, &newer, "upgraded").await?;
    scene.moment("after-upgrade").await?;
    check(scene, &cluster, MKE_VERSIONS[1]).await
}

/// Closes the network of the cluster, and installs it; returns its hosts and its configuration.
async fn install(scene: &mut Scene) -> Result<(Vec<Host>, Config)> {
    let rocky = [ROCKY.parse()?];
    scene.lab.add_hosts(&rocky, Flavour::Rocky).await?;
    let cluster = scene.lab.hosts.clone();
    for (name, flavour) in CONNECTED {
        scene.lab.add_hosts(&[name.parse()?], flavour).await?;
    }
    let key = scene.lab.key();
    let ssh_config = format!("Host *\n  IdentityFile {}\n", key.display());
    write(&scene.lab.home().join(".ssh/config"), ssh_config)?;
    // Nobody answers, as in most closed networks: a run that asks has to wait. The first rule counts what asks for
    // packages. Engines ask registries by themselves: a swarm looks there for newer images of its services.
    let close = format!(
        "iptables -A OUTPUT -d {REPOSITORIES} -j DROP && iptables -A OUTPUT -d {OUTSIDE} -j DROP"
    );
    try_join_all(cluster.iter().map(|host| host.sh(&close))).await?;
    let config = scene.lab.signed(Config::of(&cluster, &key));
    apply(scene, &config, "installed").await?;
    Ok((cluster, config))
}

/// Writes a bundle for a configuration on the connected hosts, and applies both.
async fn apply(scene: &mut Scene, config: &Config, done: &str) -> Result<()> {
    let path = scene.save(config)?;
    let bundle = scene.lab.dir().join("bundle.tar");
    let file = bundle.display().to_string();
    let mut arguments = vec!["bundle", "-c", &path, "--out", &file];
    let mut from = Vec::new();
    for (name, _) in CONNECTED {
        from.push(format!("{USER}@{}", scene.lab.host(name)?.ip));
    }
    for target in &from {
        arguments.extend(["--from", target]);
    }
    let bundled = scene.launchpad()?.run(&arguments).await?.expect(0)?;
    let size = std::fs::metadata(&bundle).context("there is no bundle")?;
    let applied = ["apply", "--bundle", &file, "--no-backup", "-c", &path];
    let applied = scene.launchpad()?.run(&applied).await?.expect(0)?;
    scene.say(format!(
        "a bundle of {} MB was written in {}; the cluster was {done} from it in {}",
        size.len() / 1_000_000,
        seconds(bundled.took),
        seconds(applied.took),
    ));
    Ok(())
}

/// Checks the cluster, and that no host has a package repository of the product or has asked for one.
async fn check(scene: &mut Scene, cluster: &[Host], version: &str) -> Result<()> {
    converged::check_hosts(scene, cluster, "", version).await?;
    converged::check_repositories(scene, cluster, 0).await?;
    for host in cluster {
        let script =
            format!("iptables -nvxL OUTPUT | awk '$9 == \"{REPOSITORIES}\" {{ print $1 }}'");
        let packets = host.sh(&script).await?;
        let what = format!("packets of {} to package repositories", host.name);
        scene.check_equal(&what, packets.text(), "0");
    }
    Ok(())
}
