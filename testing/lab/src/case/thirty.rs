//! The lifecycle of a 30-host cluster: install without retries, no-op `apply`, a new setting on every host, reset.

use std::collections::BTreeMap;

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use super::{TestContext, again, converged};
use crate::lab::services::MKE_VERSIONS;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.config().with("/spec/mcr/prune", json!(true));
    test.expect(&config, &["apply"], 0).await?;
    test.moment("after-apply").await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    let path = test.save(&config)?;
    again::check(test, &path).await?;

    let mut changed = config.clone();
    for host in &test.lab.hosts {
        let settings = json!({ "log-opts": { "max-size": "10m" } });
        changed = changed.with_host(host, "mcrConfig", settings);
    }
    let before = engine_starts(test).await?;
    test.expect(&changed, &["apply"], 0).await?;
    test.moment("after-change").await?;
    for (name, starts) in engine_starts(test).await? {
        let restarts = starts - before[&name];
        test.check_equal(&format!("engine starts on {name}"), restarts, 1);
    }
    converged::check(test, MKE_VERSIONS[0]).await?;

    test.expect(&changed, &["reset", "--force"], 0).await?;
    for host in test.lab.hosts.clone() {
        let left = "ls -d /var/lib/docker /var/lib/containerd /etc/docker 2>/dev/null || true";
        let left = host.sh(left).await?.stdout;
        test.check(left.is_empty(), || {
            format!("a reset left on {}: {left}", host.name)
        });
    }
    converged::check_clean(test, "after a reset").await
}

async fn engine_starts(test: &TestContext) -> Result<BTreeMap<String, usize>> {
    let hosts = test.lab.hosts.iter();
    let counts = hosts.map(|host| async {
        let name = host.name.to_string();
        Ok::<_, anyhow::Error>((name, host.engine_starts().await?))
    });
    Ok(try_join_all(counts).await?.into_iter().collect())
}
