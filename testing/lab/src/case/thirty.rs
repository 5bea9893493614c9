//! The lifecycle of a 30-host cluster: install without retries, no-op `apply`, a new setting on every host, reset.

use std::collections::BTreeMap;

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use super::{Scene, again, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::talk::seconds;

pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    let config = scene.lab.config().with("/spec/mcr/prune", json!(true));
    let path = scene.save(&config)?;
    launchpad(scene, "a fresh apply", &["apply", "-c", &path]).await?;
    scene.moment("after-apply").await?;
    converged::check(scene, MKE_VERSIONS[0]).await?;
    again::check(scene, &path).await?;

    let mut changed = config.clone();
    for host in &scene.lab.hosts {
        let settings = json!({ "log-opts": { "max-size": "10m" } });
        changed = changed.with_host(host, "mcrConfig", settings);
    }
    let path = scene.save(&changed)?;
    let before = engine_starts(scene).await?;
    launchpad(scene, "a change of every engine", &["apply", "-c", &path]).await?;
    scene.moment("after-change").await?;
    for (name, starts) in engine_starts(scene).await? {
        let restarts = starts - before[&name];
        scene.check_equal(&format!("engine starts on {name}"), restarts, 1);
    }
    converged::check(scene, MKE_VERSIONS[0]).await?;

    launchpad(scene, "a reset", &["reset", "--force", "-c", &path]).await?;
    for host in scene.lab.hosts.clone() {
        let left = "ls -d /var/lib/docker /var/lib/containerd /etc/docker 2>/dev/null || true";
        let left = host.sh(left).await?.stdout;
        scene.check(left.is_empty(), || {
            format!("a reset left on {}: {left}", host.name)
        });
    }
    converged::check_clean(scene, "after a reset").await
}

async fn launchpad(scene: &Scene, what: &str, args: &[&str]) -> Result<()> {
    let ran = scene.launchpad()?.run(args).await?.expect(0)?;
    let (took, hosts) = (seconds(ran.took), scene.lab.hosts.len());
    scene.say(format!("{what} took {took} on {hosts} hosts"));
    Ok(())
}

async fn engine_starts(scene: &Scene) -> Result<BTreeMap<String, usize>> {
    let hosts = scene.lab.hosts.iter();
    let counts = hosts.map(|host| async {
        let name = host.name.to_string();
        Ok::<_, anyhow::Error>((name, host.engine_starts().await?))
    });
    Ok(try_join_all(counts).await?.into_iter().collect())
}
