//! Offers repositories with updates to the hosts.

use std::path::Path;

use anyhow::Result;
use futures_util::future::try_join_all;

use super::{Host, Lab};
use crate::command::Cmd;
use crate::recipe::updates::{self, Format};

/// Each host has its own copy of the repository, so that a fault can affect only one.
pub(crate) const REPOSITORY: &str = "/var/lib/lab-updates";

const INSTALL: &str = r#"
set -eu
repository="[updates]
name=updates
enabled=1
baseurl=file://$1
gpgcheck=1
gpgkey=file://$1/repodata/repomd.xml.key"
if command -v dpkg >/dev/null; then
    echo "deb copy:$1 updates main" >/etc/apt/sources.list.d/updates.list
    dpkg -i $(find "$1" -name '*.deb')
else
    rpm -i "$1"/*.rpm
    if [ -d /etc/zypp ]; then place=/etc/zypp/repos.d; else place=/etc/yum.repos.d; fi
    echo "$repository" >$place/updates.repo
fi
"#;

/// Adds the repository to all hosts, and installs the first version of each package. With apt, this also undoes updates.
pub(crate) async fn install_initial_packages(lab: &Lab) -> Result<()> {
    offer(lab, "initial").await?;
    let script = format!("set -- {REPOSITORY}\n{INSTALL}");
    try_join_all(lab.hosts.iter().map(|host| host.sh(&script)))
        .await
        .map(drop)
}

/// Replaces the repository of all hosts with the one called `name`.
pub(crate) async fn offer(lab: &Lab, name: &str) -> Result<()> {
    for host in &lab.hosts {
        let script = format!("rm -rf {REPOSITORY}; command -v dpkg || :");
        let has_dpkg = !host.sh(&script).await?.text().is_empty();
        let format = if has_dpkg { Format::Deb } else { Format::Rpm };
        let built = updates::ensure(&lab.paths, &lab.images.keys, format, lab.progress).await?;
        put(host, &built.join(name), REPOSITORY).await?;
    }
    Ok(())
}

/// Makes a suite of the apt repository in `dir` the only package source of all hosts.
pub(crate) async fn offer_only(lab: &Lab, dir: &Path, suite: &str) -> Result<()> {
    let script = format!(
        "rm -rf {REPOSITORY}; echo 'deb copy:{REPOSITORY} {suite} main' >/etc/apt/sources.list"
    );
    for host in &lab.hosts {
        host.sh(&script).await?;
        put(host, dir, REPOSITORY).await?;
    }
    Ok(())
}

/// Copies a directory of this machine to a path that does not exist on the host.
pub(crate) async fn put(host: &Host, dir: &Path, to: &str) -> Result<()> {
    let to = format!("{}:{to}", host.container());
    let copy = Cmd::new("docker").arg("cp").arg(dir).arg(to);
    copy.run().await.map(drop)
}
