//! The life of a cluster with the containerd image store, before and after an upgrade to the newest engine and client.

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use super::interrupted::wait_for;
use super::{TestContext, converged};
use crate::lab::services::{MKE_VERSIONS, renew_repositories};
use crate::lab::wrappers::RELEASE;
use crate::lab::{Config, Host};
use crate::recipe::packages::{NEW_CHANNEL, current};
use crate::recipe::rpms::Engines;

/// Prints what an upgrade must keep.
const IDS: &str = "docker info --format '{{.Swarm.NodeID}} {{.Driver}}'
    docker image inspect --format '{{.Id}}' mirantis/ucp-agent:3.8.8";

const VERSIONS: &str = "docker version --format 'client {{.Client.Version}}\
    {{range .Server.Components}}, {{.Name}} {{.Version}}{{end}}'";

/// Saves MKE's images for workers, and one that no registry has.
const SAVE: &str = "cd /var/tmp && tar c /etc/hostname | docker import - lab/own:1 \
    && docker save --platform linux/amd64 -o all.tar lab/own:1 mirantis/ucp-agent:3.8.8 mirantis/ucp-proxy:3.8.8 \
    && chmod 644 all.tar && docker rmi lab/own:1";

/// Changes to the classic store without access to the registry, which leaves the node without images.
const CHANGE_STORE: &str = "set -e
    iptables -A OUTPUT -d 10.77.255.3 -p tcp -j REJECT --reject-with tcp-reset
    sed -i '/containerd-snapshotter/s/true/false/' /etc/docker/daemon.json
    systemctl restart docker";

/// Makes a backup larger than all buffers between launchpad and the installer.
const PADDING: &str = "--sim-padding 12000000";

/// Patterns for the commands that start MKE's tools.
const BACKUP: &str = r#"*"/ucp:3.8.8 backup"*"#;
const RESTORE: &str = r#"*"/ucp:3.8.8 restore"*"#;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let channel = offer(test).await?;
    let (manager, worker) = (test.lab.host("m1")?.clone(), test.lab.host("w1")?.clone());
    let config = test.lab.config().with("/spec/mcr/prune", json!(true));
    let config = with_store(with_store(config, &manager, true), &worker, true);

    let config = config.with("/spec/mcr/channel", json!(NEW_CHANNEL));
    apply(test, &config).await?;
    manager.add_tool_flags(BACKUP, PADDING).await?;
    let backup = test.expect(&config, &["backup"], 0).await?;
    let backup = backup.lines().find(|line| line.starts_with('/'));
    let backup = backup.context("`backup` has printed no path")?;
    restore(test, &config, &manager, backup).await?;

    let config = config.with("/spec/mcr/channel", json!(channel));
    upgrade(test, &config, &channel).await?;
    restore(test, &config, &manager, backup).await?;
    full_store(test, &config, &worker).await?;
    let config = archives(test, config, &manager, &worker).await?;

    test.expect(&config, &["reset", "--force"], 0).await?;
    for host in [manager, worker] {
        let left = "ls -d /var/lib/docker /var/lib/containerd /usr/bin/dockerd 2>/dev/null; :";
        let what = format!("left on {}", host.name);
        test.check_equal(&what, host.sh(left).await?.text(), "");
    }
    Ok(())
}

/// Adds the current engine to the vendor's repository, and returns the name of its channel.
pub(super) async fn offer(test: &TestContext) -> Result<String> {
    let mut images = test.lab.images.clone();
    let (packages, channel) = current::ensure(&test.lab.paths, &images).await?;
    images.stand_ins.as_mut().context("no stand-ins")?.packages = packages;
    renew_repositories(&images, Engines::Real).await?;
    Ok(channel)
}

fn with_store(config: Config, host: &Host, is_on: bool) -> Config {
    config.with_host(
        host,
        "mcrConfig/features/containerd-snapshotter",
        json!(is_on),
    )
}

async fn upgrade(test: &mut TestContext, config: &Config, channel: &str) -> Result<()> {
    let mut before = Vec::new();
    for host in &test.lab.hosts {
        before.push((host.clone(), host.sh(IDS).await?.stdout));
    }
    apply(test, config).await?;
    for (host, ids) in before {
        let what = format!("the node, the store and an image of {}", host.name);
        test.check(ids.contains(" overlayfs"), || format!("{what}: {ids}"));
        test.check_equal(&what, host.sh(IDS).await?.stdout, ids);
        let versions = host.sh(VERSIONS).await?;
        test.say(format!("{} has {}", host.name, versions.text()));
        test.check_contains(versions.text(), &format!("client {}.", current::CLIENT));
        test.check_contains(versions.text(), &channel.replace("stable-", "Engine "));
    }
    Ok(())
}

/// Restores with a failure, with signals before and after the end of the input, and undisturbed.
async fn restore(test: &mut TestContext, config: &Config, host: &Host, backup: &str) -> Result<()> {
    let command = ["restore", backup, "--yes"];
    host.add_tool_flags(RESTORE, "--sim-fail etcd-did-not-start")
        .await?;
    test.moment("before-restore").await?;
    let failed = test.expect(config, &command, 1).await?;
    test.check_contains(&failed, "the MKE installer failed: restore");
    test.check_contains(&failed, "etcd-did-not-start");

    for (point, signal, message, status) in [
        ("started", Signal::KILL, None, "137"),
        (
            "started",
            Signal::INT,
            Some("has not received the whole backup"),
            "137",
        ),
        (
            "stored",
            Signal::INT,
            Some("is still running: restore"),
            "0",
        ),
    ] {
        host.add_tool_flags(RESTORE, &format!("--sim-hold --sim-at {point}"))
            .await?;
        let mut running = test.start(config, &command)?;
        let is_held = "sleep 0.3; docker top ucp && docker logs ucp 2>&1 | grep Held";
        running.until(wait_for(host, is_held)).await?;
        running.signal(signal)?;
        let stopped = running.finish(Duration::from_secs(60)).await?;
        if let Some(message) = message {
            test.check_contains(&stopped.expect(130)?.text(), message);
        }
        let resume = format!(
            "docker volume create {RELEASE} >&2; docker wait ucp; docker volume rm -f {RELEASE} >&2"
        );
        let what = format!("the status of the installer after {signal:?} at `{point}`");
        test.check_equal(&what, host.sh(&resume).await?.text(), status);
    }
    host.remove_wrapper("docker").await?;
    let joined = test.expect(config, &command, 0).await?;
    test.check_contains(&joined, "an earlier run has started the restore");
    test.expect(config, &command, 0).await?;
    converged::check(test, MKE_VERSIONS[0]).await.map(drop)
}

/// Covers the store with a full file system for a moment.
async fn full_store(test: &mut TestContext, config: &Config, host: &Host) -> Result<()> {
    host.sh("mount -t tmpfs -o size=4k full /var/lib/containerd && echo >/var/lib/containerd/all")
        .await?;
    for command in [&["status"][..], &["roll", "--reboot", "--dry-run"]] {
        let refused = test.expect(config, command, 1).await?;
        test.check_contains(&refused, "/var/lib/containerd");
    }
    host.sh("umount /var/lib/containerd").await.map(drop)
}

/// Loads an archive of the store into the store, and again after the worker has lost its images.
async fn archives(
    test: &mut TestContext,
    config: Config,
    manager: &Host,
    worker: &Host,
) -> Result<Config> {
    let directory = test.lab.dir().join("store-images");
    let file = directory.join("all.tar");
    std::fs::create_dir_all(&directory).context("cannot create a directory for images")?;
    manager.sh(SAVE).await?;
    let (from, file) = (manager.ip.to_string(), file.display().to_string());
    let download = ["download", "--target", &from, "/var/tmp/all.tar", &file];
    test.expect(&config, &download, 0).await?;
    let config = config.with_host(worker, "imageDir", json!(directory));
    apply(test, &config).await?;
    worker.sh("docker image inspect lab/own:1").await?;
    let again = test.expect(&config, &["apply"], 0).await?;
    test.check_contains(&again, "nothing to change");

    worker.sh(CHANGE_STORE).await?;
    let config = with_store(config, worker, false);
    apply(test, &config).await?;
    worker.sh("docker image inspect lab/own:1").await?;
    Ok(config)
}

async fn apply(test: &mut TestContext, config: &Config) -> Result<()> {
    test.expect(config, &["apply", "--yes", "--no-backup"], 0)
        .await?;
    converged::check(test, MKE_VERSIONS[0]).await.map(drop)
}
