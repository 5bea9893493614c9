//! MSR with three replicas on three systems: installed, upgraded, one host lost and replaced, removed.

use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::Scene;
use crate::lab::services::MSR_VERSIONS;
use crate::lab::{Config, Flavour, Host};
use crate::talk::seconds;

/// The MSR hosts added to the initial Ubuntu worker.
const OTHERS: [(&str, Flavour); 2] = [("w2", Flavour::Rocky), ("w3", Flavour::Sles)];

/// The host that replaces the lost one.
const NEW: &str = "w4";

pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    for (name, flavour) in OTHERS {
        scene.lab.add_hosts(&[name.parse()?], flavour).await?;
    }
    apply(scene, MSR_VERSIONS[0], "a fresh apply").await?;
    scene.moment("after-apply").await?;
    check(scene, MSR_VERSIONS[0]).await?;
    let config = config(scene, MSR_VERSIONS[0]);
    let path = scene.save(&config)?;
    // A plan with pending changes would exit with 3.
    let plan = scene.launchpad()?.run(&["plan", "-c", &path]).await?;
    plan.expect(0)?;

    apply(scene, MSR_VERSIONS[1], "the upgrade of MSR").await?;
    check(scene, MSR_VERSIONS[1]).await?;

    let lost = scene.lab.host(OTHERS[1].0)?.clone();
    scene.lab.lose(&lost).await?;
    let new = [NEW.parse()?];
    scene.lab.add_hosts(&new, Flavour::Bare).await?;
    apply(scene, MSR_VERSIONS[1], "the replacement of a lost host").await?;
    check(scene, MSR_VERSIONS[1]).await?;

    let config = self::config(scene, MSR_VERSIONS[1]);
    let path = scene.save(&config)?;
    let launchpad = scene.launchpad()?;
    launchpad
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    for host in registries(scene) {
        let left = host.sh("ls /var/lib/docker/volumes | grep ^dtr- || true");
        let left = left.await?.stdout;
        scene.check(left.is_empty(), || {
            format!("a reset left on {}: {left}", host.name)
        });
    }
    Ok(())
}

fn registries(scene: &Scene) -> Vec<Host> {
    let hosts = scene.lab.hosts.iter();
    hosts
        .filter(|host| !host.name.is_manager())
        .cloned()
        .collect()
}

/// Returns a configuration for the running hosts, in which every worker has the role `msr`.
fn config(scene: &Scene, version: &str) -> Config {
    let config = scene.lab.config();
    let config = registries(scene).iter().fold(config, |config, host| {
        config.with_host(host, "role", json!("msr"))
    });
    config
        .with("/spec/cluster", json!({ "prune": true }))
        .with("/spec/msr", json!({ "version": version }))
}

async fn apply(scene: &mut Scene, version: &str, what: &str) -> Result<()> {
    let path = scene.save(&config(scene, version))?;
    let started = Instant::now();
    let launchpad = scene.launchpad()?;
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    scene.say(format!("{what} took {}", seconds(started.elapsed())));
    Ok(())
}

/// Checks that every replica runs `version`, and reports all replicas as healthy.
async fn check(scene: &mut Scene, version: &str) -> Result<()> {
    let hosts = registries(scene);
    for host in &hosts {
        let label = "{{index .Config.Labels \"com.docker.dtr.version\"}}";
        let script = format!(
            "curl -ks -u admin:{} https://127.0.0.1/api/v0/meta/cluster_status; echo
            docker inspect --format '{label}' $(docker ps -q --filter name=dtr-rethinkdb)",
            crate::lab::config::ADMIN_PASSWORD
        );
        let said = host.sh(&script).await?.stdout;
        let mut lines = said.lines();
        let status: Value = serde_json::from_str(lines.next().unwrap_or_default())
            .with_context(|| format!("the replica on {} says {said}", host.name))?;
        let health = status["replica_health"].as_object();
        let well = health.map_or(0, |all| all.values().filter(|one| *one == "OK").count());
        scene.check_equal(
            &format!("the replicas that the one on {} finds well", host.name),
            well,
            hosts.len(),
        );
        scene.check_equal(
            &format!("the version of the replica on {}", host.name),
            lines.next().unwrap_or_default().to_owned(),
            version.to_owned(),
        );
    }
    Ok(())
}
