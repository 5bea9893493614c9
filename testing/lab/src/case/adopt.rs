//! `init --from-cluster` describes a cluster with hand-made settings, and `apply` restarts nothing.

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use super::{Scene, adopted, converged};
use crate::lab::config::NAME;
use crate::lab::inventory::{BY_ITSELF, Compare, listed};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Host, cluster};
use crate::recipe::host::USER;

const PASSWORD: &str = "pr0xy-of-w1";

/// Settings of the worker, in a format that launchpad does not write. The registries of the lab use
/// HTTPS, so nothing connects to the proxy.
const SETTINGS: &str = r#"
    set -e
    mkdir -p /etc/systemd/system/docker.service.d
    cat >/etc/systemd/system/docker.service.d/http-proxy.conf <<'END'
# Ticket 17
[Service]
Environment="NO_PROXY=localhost,.lab" \
    "HTTP_PROXY=http://ann:PASSWORD@127.0.0.1:3128"
END
    echo '{ "log-opts": {"max-size": "50m"}, "labels": ["cost=$HOME"] }' >/etc/docker/daemon.json
    systemctl daemon-reload
    systemctl restart docker
"#;

pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    let made = make_cluster(scene).await;
    made.context("cannot install the cluster")?;
    let path = scene.lab.dir().join("adopted.yaml").display().to_string();
    adopt(scene, &path).await?;

    let hosts = scene.lab.hosts.clone();
    let before = try_join_all(hosts.iter().map(engine)).await?;
    scene.moment("before-apply").await?;
    let launchpad = scene.launchpad()?.clone();
    let launchpad = launchpad.env("HOST_HTTP_PROXY_PASSWORD", PASSWORD);
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    for (host, (starts, files)) in hosts.iter().zip(before) {
        let after = engine(host).await?;
        let name = host.name;
        scene.check_equal(
            &format!("the starts of the engine of {name}"),
            after.0,
            starts,
        );
        scene.check_equal(
            &format!("the files of the engine of {name}"),
            after.1,
            files,
        );
    }
    let plan = launchpad.run(&["plan", "-c", &path]).await?;
    scene.check_equal("the exit status of a plan after the apply", plan.code, 0);
    converged::check(scene, MKE_VERSIONS[0]).await.map(drop)
}

async fn make_cluster(scene: &mut Scene) -> Result<()> {
    adopted::install(scene).await?;
    converged::check(scene, MKE_VERSIONS[0]).await?;
    let manager = scene.lab.host("m1")?.clone();
    manager.update_node("w1", "--label-add zone=east").await?;
    let settings = SETTINGS.replace("PASSWORD", PASSWORD);
    scene.lab.host("w1")?.sh(&settings).await?;
    converged::check(scene, MKE_VERSIONS[0]).await?;
    cluster::wait_named(&manager).await
}

/// Runs `init --from-cluster`, checks the configuration written to `path`, and checks that no host has changed.
async fn adopt(scene: &mut Scene, path: &str) -> Result<()> {
    let hosts = scene.lab.hosts.clone();
    let before = try_join_all(hosts.iter().map(Host::inventory)).await?;
    let manager = format!("{USER}@{}", scene.lab.host("m1")?.ip);
    let key = scene.lab.key().display().to_string();
    let words = [
        "init",
        "--from-cluster",
        &manager,
        "--key",
        &key,
        "--name",
        NAME,
    ];
    let words = [&words[..], &["--output", path, "--force"]].concat();
    let run = scene.launchpad()?.run(&words).await?.expect(0)?;
    for (host, before) in hosts.iter().zip(before) {
        let after = host.inventory().await?;
        let differences = before.differences(&after, Compare::Writes, &[BY_ITSELF]);
        scene.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("`init` changed {}:\n{list}", host.name)
        });
    }
    let file = std::fs::read_to_string(path).context("cannot read the configuration")?;
    for part in [
        "max-size: 10m",
        "max-size: 50m",
        "cost=$$HOME",
        "zone: east",
        "ann:${HOST_HTTP_PROXY_PASSWORD}@",
    ] {
        scene.check(file.contains(part), || {
            format!("the configuration lacks `{part}`:\n{file}")
        });
    }
    scene.check(
        !file.contains(PASSWORD) && !run.text().contains(PASSWORD),
        || "`init` has written the password of the proxy".to_owned(),
    );
    Ok(())
}

/// Returns how often the engine of a host has started, and the checksums of its settings.
async fn engine(host: &Host) -> Result<(usize, String)> {
    let script = "find /etc/docker /etc/systemd/system -name daemon.json -o -name http-proxy.conf | \
                  sort | xargs sha256sum";
    Ok((host.engine_starts().await?, host.sh(script).await?.stdout))
}
