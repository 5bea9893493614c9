//! Engines that an administrator has set up: `live-restore` is refused, and adopting their swarm restarts nothing.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use super::{reset, stack};
use crate::case::refusal::{Baseline, ExpectedRefusal, refused};
use crate::case::{TestContext, again, converged};
use crate::lab::config::NAME;
use crate::lab::{Host, cluster};
use crate::recipe::host::USER;

/// Installs the engine and no more, so the hosts have no curl. The format of the settings is not launchpad's.
const INSTALL: &str = r#"set -e
    mkdir -p /etc/docker
    echo '{ "log-opts": {"max-size": "50m"} }' >/etc/docker/daemon.json
    apt-get update -q
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends ca-certificates docker.io"#;

/// Prints what a restart or a rewritten setting would change.
const RUNNING: &str = "set -e
    systemctl show docker.service -p MainPID
    stat -c '%i %y' /etc/docker/daemon.json
    docker inspect --format '{{.Name}} {{.State.StartedAt}}' $(docker ps -q) | sort";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    try_join_all(hosts.iter().map(|host| host.sh(INSTALL))).await?;
    let manager = test.lab.host("m1")?.clone();
    let worker = test.lab.host("w1")?.clone();
    refuse_live_restore(test, &worker).await?;
    make_swarm(test, &manager, &worker).await?;
    let before = try_join_all(hosts.iter().map(|host| host.sh(RUNNING))).await?;

    let path = write_config(test, &manager).await?;
    let launchpad = test.launchpad()?.clone();
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    test.moment("after-adoption").await?;

    for (host, before) in hosts.iter().zip(before) {
        let what = format!("the engine and the containers of {}", host.name);
        test.check_equal(&what, host.sh(RUNNING).await?.stdout, before.stdout);
    }
    stack::check(test).await;
    converged::check_members(test, &hosts, "", &manager).await?;
    again::check(test, &path).await?;
    launchpad.run(&["status", "-c", &path]).await?.expect(0)?;
    let config = test.lab.swarm_config();
    reset::check(test, &config).await
}

/// Checks that no host changes while the engine of `host` has `live-restore`, and then removes that setting.
async fn refuse_live_restore(test: &mut TestContext, host: &Host) -> Result<()> {
    let edit =
        |edit: &str| format!("sed -i '{edit}' /etc/docker/daemon.json && systemctl restart docker");
    host.sh(&edit(r#"s/^{/{ "live-restore": true,/"#)).await?;
    let before = Baseline::of(&test.lab.hosts).await?;
    let path = test.save(&test.lab.swarm_config())?;
    let when = "with `live-restore`";
    let refusal = ExpectedRefusal {
        when,
        within: Duration::from_secs(60),
        says: &[&host.ip.to_string(), "live-restore"],
        never_says: &["MKE", "MCR"],
    };
    refused(test, &["apply", "-c", &path], &refusal).await?;
    before.check_unchanged(test, when).await?;
    host.sh(&edit(r#"s/ "live-restore": true,//"#)).await?;
    Ok(())
}

/// Forms a swarm without launchpad, with a stack and standalone containers.
async fn make_swarm(test: &mut TestContext, manager: &Host, worker: &Host) -> Result<()> {
    let init =
        "docker swarm init --advertise-addr eth0 >/dev/null && docker swarm join-token -q worker";
    let token = manager.sh(init).await?;
    let join = format!("docker swarm join --token {} {}", token.text(), manager.ip);
    worker.sh(&join).await?;
    cluster::wait_ready(manager, 2).await?;
    stack::deploy(test).await?;
    let standalone = "docker run --detach --name standalone mirantis/busybox:1 sleep 86400";
    tokio::try_join!(manager.sh(standalone), worker.sh(standalone))?;
    Ok(())
}

/// Runs `init --from-cluster`, which must change no host, and returns the path of its file.
async fn write_config(test: &mut TestContext, manager: &Host) -> Result<String> {
    let before = Baseline::of(&test.lab.hosts).await?;
    let path = test.lab.dir().join("adopted.yaml").display().to_string();
    let login = format!("{USER}@{}", manager.ip);
    let key = test.lab.key().display().to_string();
    let source = ["init", "--from-cluster", &login, "--key", &key];
    let words = [&source[..], &["--name", NAME, "--output", &path, "--force"]].concat();
    test.launchpad()?.run(&words).await?.expect(0)?;
    before.check_unchanged(test, "during `init`").await?;
    let file = std::fs::read_to_string(&path).context("cannot read the configuration")?;
    test.check_contains(&file, "kind: swarm");
    test.check_contains(&file, "max-size: 50m");
    Ok(path)
}
