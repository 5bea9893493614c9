//! Real engines that do not come from the packages of MCR are refused, and the printed commands remove them.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Flavour, Host, cluster};
use crate::recipe::packages::NEW_CHANNEL;

/// Moves the engine from its packages to the directory `$1`, and runs it as the service `$2` with its data in `$3`.
const UNPACKAGE: &str = r#"set -e
    mkdir -p "$1"
    cp $(dpkg -L docker-ee docker-ee-cli containerd.io | grep ^/usr/bin/) "$1"
    dpkg --purge docker-ee docker-ee-cli containerd.io
    rm -rf /run/containerd /run/docker.sock
    cat >"/etc/systemd/system/$2.service" <<END
[Service]
Type=notify
Environment=PATH=$1:/usr/sbin:/usr/bin
ExecStart=$1/dockerd --data-root=$3
Delegate=yes
KillMode=process
END
    systemctl daemon-reload
    systemctl start "$2""#;

/// Gives the installed packages the names of Docker's own.
const RENAME_PACKAGES: &str = r#"set -e
    cd /var/lib/dpkg
    sed -i s/docker-ee/docker-ce/g status
    for file in info/docker-ee*; do mv "$file" "info/docker-ce${file#info/docker-ee}"; done"#;

const ARCHIVE: [&str; 3] = ["/usr/local/bin", "docker", "/var/lib/docker"];
const OUTSIDE_PATH: [&str; 3] = ["/opt/engine", "own-engine", "/var/lib/docker"];

/// The paths of the snap. The snap itself cannot be installed without its store.
const SNAP: [&str; 3] = [
    "/snap/docker/current/bin",
    "snap.docker.dockerd",
    "/var/snap/docker/common/var-lib-docker",
];

const REMOVE_PACKAGE: &str = "apt-get remove docker-ce";
const REMOVE_PROGRAM: &str = "systemctl stop docker; rm /usr/local/bin/dockerd";
const FIND_PROGRAM: &str = "ss -lxp | grep docker.sock";
const NAMES_SNAP: &str = "the snap `docker`, not MCR";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let package = add_host(test, "w1").await?;
    package.sh(RENAME_PACKAGES).await?;
    let archive = add_unpackaged(test, "w2", ARCHIVE).await?;
    let unknown = add_unpackaged(test, "w3", OUTSIDE_PATH).await?;
    let snap = add_unpackaged(test, "w4", SNAP).await?;

    let baseline = Baseline::of(&test.lab.hosts[1..]).await?;
    let refusal = ExpectedRefusal {
        when: "with foreign engines",
        within: Duration::from_secs(120),
        says: &[REMOVE_PACKAGE, REMOVE_PROGRAM, FIND_PROGRAM, NAMES_SNAP],
        never_says: &[],
    };
    let path = test.save(&test.lab.config())?;
    refused(test, &["apply", "-c", &path], &refusal).await?;
    test.moment("after-refusal").await?;
    baseline.check_unchanged(test, refusal.when).await?;

    package.sh(&format!("yes | {REMOVE_PACKAGE}")).await?;
    archive.sh(REMOVE_PROGRAM).await?;
    let rest = "rm /etc/systemd/system/docker.service /usr/local/bin/*; systemctl daemon-reload";
    archive.sh(rest).await?;
    test.check_contains(unknown.sh(FIND_PROGRAM).await?.text(), "dockerd");
    unknown.sh("systemctl stop own-engine").await?;
    let refusal = ExpectedRefusal {
        when: "with only the snap left",
        says: &[NAMES_SNAP, "--skip-check foreign-engine"],
        never_says: &[REMOVE_PACKAGE, REMOVE_PROGRAM, FIND_PROGRAM],
        ..refusal
    };
    snap.sh("ln -s /snap/docker/current/bin/docker /usr/local/bin/")
        .await?;
    refused(test, &["apply", "-c", &path], &refusal).await?;

    keep_snap(test, &snap).await
}

/// Joins the snap with the override. It must then block only its own upgrade, and survive a reset.
async fn keep_snap(test: &mut TestContext, snap: &Host) -> Result<()> {
    let config = test.lab.config().with("/spec/mcr/prune", json!(true));
    let join = ["apply", "--skip-check", "foreign-engine"];
    test.expect(&config, &join, 0).await?;
    let manager = test.lab.host("m1")?;
    cluster::wait_ready(manager, test.lab.hosts.len()).await?;
    for name in ["w1", "w2", "w3"] {
        let host = test.lab.host(name)?.clone();
        converged::check_engine(test, &host, MKE_VERSIONS[0]).await?;
    }
    snap.sh("docker volume create own").await?;

    test.expect(&config, &["plan"], 0).await?;
    let status = test.expect(&config, &["status"], 0).await?;
    test.check_contains(&status, NAMES_SNAP);
    let newer = config.clone().with("/spec/mcr/channel", json!(NEW_CHANNEL));
    let upgrade = test.expect(&newer, &["plan"], 1).await?;
    test.check_contains(&upgrade, NAMES_SNAP);
    let reset = test.expect(&config, &["reset", "--force"], 0).await?;
    test.check_contains(&reset, "so the reset keeps it and its data");
    snap.sh("docker volume inspect own").await.map(drop)
}

async fn add_host(test: &mut TestContext, name: &str) -> Result<Host> {
    test.lab
        .add_hosts(&[name.parse()?], Flavour::Engine)
        .await?;
    let host = test.lab.host(name)?.clone();
    host.sh("systemctl start docker").await?;
    Ok(host)
}

async fn add_unpackaged(test: &mut TestContext, name: &str, layout: [&str; 3]) -> Result<Host> {
    let host = add_host(test, name).await?;
    let script = host.exec(["sh", "-c", UNPACKAGE, "sh"]);
    script.args(layout).run().await?;
    Ok(host)
}
