//! MSR with three replicas on three systems: installed, upgraded, one host lost and replaced, removed.

use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::TestContext;
use super::interrupted::wait_for;
use crate::lab::config::ADMIN_PASSWORD;
use crate::lab::services::MSR_VERSIONS;
use crate::lab::{Config, Flavour, Host};
use crate::progress::seconds;

/// The MSR hosts added to the initial Ubuntu worker.
const OTHERS: [(&str, Flavour); 2] = [("w2", Flavour::Rocky), ("w3", Flavour::Sles)];

/// The host that replaces the lost one.
const NEW: &str = "w4";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    for (name, flavour) in OTHERS {
        test.lab.add_hosts(&[name.parse()?], flavour).await?;
    }
    apply(test, MSR_VERSIONS[0], "a fresh apply").await?;
    test.moment("after-apply").await?;
    check(test, MSR_VERSIONS[0]).await?;
    let config = config(test, MSR_VERSIONS[0]);
    let path = test.save(&config)?;
    // A plan with pending changes would exit with 3.
    let plan = test.launchpad()?.run(&["plan", "-c", &path]).await?;
    plan.expect(0)?;

    apply(test, MSR_VERSIONS[1], "the MSR upgrade").await?;
    check(test, MSR_VERSIONS[1]).await?;

    let lost = test.lab.host(OTHERS[1].0)?.clone();
    test.lab.lose(&lost).await?;
    // Until MSR notices the loss, the plan keeps the replica for the join of its replacement.
    let has_noticed = format!("{} | grep 'not reachable'", status_command());
    wait_for(test.lab.host(OTHERS[0].0)?, &has_noticed).await?;
    let new = [NEW.parse()?];
    test.lab.add_hosts(&new, Flavour::Bare).await?;
    apply(test, MSR_VERSIONS[1], "the replacement of a lost host").await?;
    check(test, MSR_VERSIONS[1]).await?;

    let config = self::config(test, MSR_VERSIONS[1]);
    let path = test.save(&config)?;
    let launchpad = test.launchpad()?;
    launchpad
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    for host in registries(test) {
        let left = host.sh("ls /var/lib/docker/volumes | grep ^dtr- || true");
        let left = left.await?.stdout;
        test.check(left.is_empty(), || {
            format!("a reset left on {}: {left}", host.name)
        });
    }
    Ok(())
}

fn registries(test: &TestContext) -> Vec<Host> {
    let hosts = test.lab.hosts.iter();
    hosts
        .filter(|host| !host.name.is_manager())
        .cloned()
        .collect()
}

/// Returns a configuration for the running hosts, in which every worker has the role `msr`.
pub(super) fn config(test: &TestContext, version: &str) -> Config {
    let config = test.lab.config();
    let config = registries(test).iter().fold(config, |config, host| {
        config.with_host(host, "role", json!("msr"))
    });
    config
        .with("/spec/cluster", json!({ "prune": true }))
        .with("/spec/msr", json!({ "version": version }))
}

async fn apply(test: &mut TestContext, version: &str, what: &str) -> Result<()> {
    let path = test.save(&config(test, version))?;
    let started = Instant::now();
    let launchpad = test.launchpad()?;
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    test.say(format!("{what} took {}", seconds(started.elapsed())));
    Ok(())
}

fn status_command() -> String {
    format!("curl -ks -u admin:{ADMIN_PASSWORD} https://127.0.0.1/api/v0/meta/cluster_status")
}

/// Checks that every replica runs `version`, and reports all replicas as healthy.
async fn check(test: &mut TestContext, version: &str) -> Result<()> {
    let hosts = registries(test);
    for host in &hosts {
        let label = "{{index .Config.Labels \"com.docker.dtr.version\"}}";
        let script = format!(
            "{}; echo
            docker inspect --format '{label}' $(docker ps -q --filter name=dtr-rethinkdb)",
            status_command()
        );
        let said = host.sh(&script).await?.stdout;
        let mut lines = said.lines();
        let status: Value = serde_json::from_str(lines.next().unwrap_or_default())
            .with_context(|| format!("the replica on {} says {said}", host.name))?;
        let health = status["replica_health"].as_object();
        let well = health.map_or(0, |all| all.values().filter(|one| *one == "OK").count());
        test.check_equal(
            &format!("the replicas that the one on {} finds well", host.name),
            well,
            hosts.len(),
        );
        test.check_equal(
            &format!("the version of the replica on {}", host.name),
            lines.next().unwrap_or_default().to_owned(),
            version.to_owned(),
        );
    }
    Ok(())
}
