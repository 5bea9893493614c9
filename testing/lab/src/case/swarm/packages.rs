//! Engines from `spec.mcr.packages` with apt and dnf, and from a channel. Each is a swarm of one node.
//!
//! For `packages`, the lab's repository of MCR stands in for that of a third party, such as Docker's.

use anyhow::{Context, Result};
use serde_json::json;

use super::{check_converged, check_engine};
use crate::case::{TestContext, converged};
use crate::lab::{Config, Flavour};
use crate::recipe::packages::{NEW_CHANNEL, OLD_CHANNEL, one_deb, upstream_version, version_of};
use crate::recipe::repository::SUITE;

const REPOSITORY: &str = "https://repos.mirantis.com";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    // The repositories offer both engines, so only the version in `packages` selects the older one.
    let debs = test
        .lab
        .images
        .stand_ins()?
        .packages
        .of_channel(OLD_CHANNEL);
    let version = version_of(&one_deb(&debs, "docker-ee")?).await?;
    let upstream = upstream_version(&version);

    // The manual requires this for a repository with HTTPS.
    let trust =
        "apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q ca-certificates";
    test.lab.host("m1")?.sh(trust).await?;
    let config = with_apt(test, &version);
    install(test, &config, upstream).await.context("with apt")?;

    test.start_hosts(&["m1"], Flavour::Rocky).await?;
    let config = with_dnf(test, upstream);
    install(test, &config, upstream).await.context("with dnf")?;

    test.start_hosts(&["m1"], Flavour::Bare).await?;
    let config = test.lab.signed(test.lab.swarm_config());
    let config = config.with("/spec/mcr/channel", json!(OLD_CHANNEL));
    install(test, &config, upstream)
        .await
        .context("with a channel")?;
    let hosts = test.lab.hosts.clone();
    converged::check_repositories(test, &hosts, 1).await
}

fn with_apt(test: &TestContext, version: &str) -> Config {
    let key = "/etc/apt/keyrings/engine.asc";
    let source =
        format!("deb [signed-by={key}] {REPOSITORY}/ubuntu {SUITE} {OLD_CHANNEL} {NEW_CHANNEL}\n");
    let files = json!([
        { "dst": key, "src": test.lab.images.keys.repository_public(), "perm": "0644" },
        { "dst": "/etc/apt/sources.list.d/engine.list", "data": source, "perm": "0644" },
    ]);
    // apt does not choose an older version of a dependency by itself.
    let packages = json!([
        format!("docker-ee={version}"),
        format!("docker-ee-cli={version}"),
        "containerd.io"
    ]);
    let config = test.lab.swarm_config().with("/spec/hosts/0/files", files);
    config.with("/spec/mcr/packages", packages)
}

fn with_dnf(test: &TestContext, version: &str) -> Config {
    let sources = [OLD_CHANNEL, NEW_CHANNEL].map(|channel| {
        format!(
            "[{channel}]\nname={channel}\nbaseurl={REPOSITORY}/rocky/9/x86_64/{channel}\n\
             gpgcheck=1\ngpgkey={REPOSITORY}/rocky/gpg\n"
        )
    });
    let files = json!([{ "dst": "/etc/yum.repos.d/engine.repo", "data": sources.concat(), "perm": "0644" }]);
    let packages = json!([format!("docker-ee-{version}"), "containerd.io"]);
    let config = test.lab.swarm_config().with("/spec/hosts/0/files", files);
    config.with("/spec/mcr/packages", packages)
}

/// Applies `config`, and checks that the host then runs that version of the engine.
async fn install(test: &mut TestContext, config: &Config, version: &str) -> Result<()> {
    test.expect(config, &["apply"], 0).await?;
    test.moment("after-apply").await?;
    let host = test.lab.host("m1")?.clone();
    check_engine(test, &host, "docker-ee").await?;
    let running = host
        .sh("docker version --format '{{.Server.Version}}'")
        .await?;
    test.check_equal(
        "the version of the engine",
        upstream_version(running.text()),
        version,
    );
    check_converged(test, config).await
}
