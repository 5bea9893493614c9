//! `init --from-cluster` describes a cluster with hand-made settings, and `apply` restarts nothing.

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use super::refusal::Baseline;
use super::{TestContext, adopted, converged};
use crate::lab::config::NAME;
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

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let made = make_cluster(test).await;
    made.context("cannot install the cluster")?;
    let path = test.lab.dir().join("adopted.yaml").display().to_string();
    adopt(test, &path).await?;

    let hosts = test.lab.hosts.clone();
    let before = try_join_all(hosts.iter().map(engine)).await?;
    test.moment("before-apply").await?;
    let launchpad = test.launchpad()?.clone();
    let launchpad = launchpad.env("HOST_HTTP_PROXY_PASSWORD", PASSWORD);
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    for (host, (starts, files)) in hosts.iter().zip(before) {
        let after = engine(host).await?;
        let name = host.name;
        test.check_equal(
            &format!("the starts of the engine of {name}"),
            after.0,
            starts,
        );
        test.check_equal(
            &format!("the files of the engine of {name}"),
            after.1,
            files,
        );
    }
    let plan = launchpad.run(&["plan", "-c", &path]).await?;
    test.check_equal("the exit status of a plan after the apply", plan.code, 0);
    converged::check(test, MKE_VERSIONS[0]).await.map(drop)
}

async fn make_cluster(test: &mut TestContext) -> Result<()> {
    adopted::install(test).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    let manager = test.lab.host("m1")?.clone();
    manager.update_node("w1", "--label-add zone=east").await?;
    let settings = SETTINGS.replace("PASSWORD", PASSWORD);
    test.lab.host("w1")?.sh(&settings).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    cluster::wait_named(&manager).await
}

/// Runs `init --from-cluster`, checks the configuration written to `path`, and checks that no host has changed.
async fn adopt(test: &mut TestContext, path: &str) -> Result<()> {
    let before = Baseline::of(&test.lab.hosts).await?;
    let manager = format!("{USER}@{}", test.lab.host("m1")?.ip);
    let key = test.lab.key().display().to_string();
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
    let run = test.launchpad()?.run(&words).await?.expect(0)?;
    before.check_unchanged(test, "during `init`").await?;
    let file = std::fs::read_to_string(path).context("cannot read the configuration")?;
    for part in [
        "max-size: 10m",
        "max-size: 50m",
        "cost=$$HOME",
        "zone: east",
        "ann:${HOST_HTTP_PROXY_PASSWORD}@",
    ] {
        test.check(file.contains(part), || {
            format!("the configuration lacks `{part}`:\n{file}")
        });
    }
    test.check(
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
