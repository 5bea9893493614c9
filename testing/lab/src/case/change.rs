//! A configuration change touches only the affected hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::{TestContext, converged};
use crate::https::TrustedCa;
use crate::lab::cluster::{self, HealthWatch};
use crate::lab::config::literal;
use crate::lab::inventory::{Compare, IgnoreRule, Inventory, VOLATILE, ignored, listed};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Flavour, Host};

/// The worker whose environment changes.
const WORKER: &str = "w1";
/// The host that joins.
const NEW: &str = "w3";

/// A variable that must also reach the engine's environment, and one that only login sessions need.
const PROXY: (&str, &str) = ("NO_PROXY", "10.77.0.0/16,*.lab");
const NOTE: (&str, &str) = ("LAB_NOTE", "two words * and $HOME");

/// Inventory entries that change when other nodes do.
const OF_OTHERS: &[IgnoreRule] = &[
    ignored("node", "*", "managers see every node of the cluster"),
    ignored(
        "rule",
        "*",
        "the engine's networks follow the nodes of the cluster",
    ),
];

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let plain = test.lab.config();
    let manager = quiet_manager(test).await?;
    let worker = test.lab.host(WORKER)?.clone();
    let ca = cluster::ca(&manager, MKE_VERSIONS[0]).await?;

    test.lab.add_hosts(&[NEW.parse()?], Flavour::Bare).await?;
    let grown = test.lab.config();
    let changed = grown
        .clone()
        .with_host(&manager, "mcrConfig", json!({ "debug": true }))
        .with_host(&worker, "labels", json!({ "site.zone": "east" }))
        .with_host(
            &worker,
            "environment",
            json!({ PROXY.0: PROXY.1, NOTE.0: literal(NOTE.1) }),
        );
    test.check(plain != grown && grown != changed, || {
        "the configurations are equal".to_owned()
    });
    let by_hand = "--label-add site.rack=7";
    manager.update_node(WORKER, by_hand).await?;
    test.moment("before-change").await?;
    let touched = [manager.clone(), worker.clone()];
    apply(test, &changed, &touched, &ca).await?;
    test.moment("after-change").await?;
    check_changed(test, &manager, &worker).await?;
    check_labels(test, &manager, &["site.rack=7", "site.zone=east"]).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;

    apply(test, &grown, &touched, &ca).await?;
    check_taken_back(test, &manager, &worker).await?;
    check_labels(test, &manager, &["site.rack=7"]).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    Ok(())
}

/// Returns a manager that does not lead the swarm, so that its restart starts no election.
async fn quiet_manager(test: &TestContext) -> Result<Host> {
    let managers = test.lab.managers();
    let nodes = cluster::nodes(managers[0]).await?;
    let is_leader = |host: &Host| {
        nodes
            .iter()
            .any(|node| node.is_leader && node.hostname == host.name.to_string())
    };
    let quiet = managers.into_iter().rev().find(|host| !is_leader(host));
    Ok(quiet.context("every manager leads the swarm")?.clone())
}

/// Applies `config`, and checks that the engines of `touched` restart once and the other hosts are unaffected.
async fn apply(
    test: &mut TestContext,
    config: &Config,
    touched: &[Host],
    ca: &TrustedCa,
) -> Result<()> {
    let is_touched = |host: &Host| touched.iter().any(|one| one.name == host.name);
    let hosts: Vec<Host> = test
        .lab
        .hosts
        .iter()
        .filter(|host| host.name.to_string() != NEW)
        .cloned()
        .collect();
    let others: Vec<Host> = hosts
        .iter()
        .filter(|host| !is_touched(host))
        .cloned()
        .collect();
    let before = inventories(&others).await?;
    let starts = engine_starts(&hosts).await?;
    let managers: Vec<Host> = others
        .iter()
        .filter(|host| host.name.is_manager())
        .cloned()
        .collect();
    let health = HealthWatch::start(&managers, ca);

    let path = test.save(config)?;
    let run = test.launchpad()?.run(&["apply", "-c", &path]).await;
    let health = health.stop().await?;
    run?.expect(0)?;
    test.moment("before-comparing").await?;

    for watched in health {
        test.check(watched.bad.is_empty() && watched.good > 0, || {
            format!(
                "the API of {} answered {} times and failed: {:?}",
                watched.host, watched.good, watched.bad
            )
        });
    }
    let after = inventories(&others).await?;
    for host in &others {
        let name = host.name.to_string();
        let allowed = [VOLATILE, OF_OTHERS];
        let differences = before[&name].differences(&after[&name], Compare::Writes, &allowed);
        test.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("{name} was not to be touched:\n{list}")
        });
    }
    let added = engine_starts(&hosts).await?;
    for host in &hosts {
        let name = host.name.to_string();
        let wanted = usize::from(is_touched(host));
        let restarts = added[&name] - starts[&name];
        test.check_equal(&format!("engine starts on {name}"), restarts, wanted);
    }
    Ok(())
}

async fn inventories(hosts: &[Host]) -> Result<BTreeMap<String, Inventory>> {
    try_join_all(
        hosts
            .iter()
            .map(|host| async { Ok((host.name.to_string(), host.inventory().await?)) }),
    )
    .await
    .map(|pairs| pairs.into_iter().collect())
}

async fn engine_starts(hosts: &[Host]) -> Result<BTreeMap<String, usize>> {
    try_join_all(
        hosts
            .iter()
            .map(|host| async { Ok((host.name.to_string(), host.engine_starts().await?)) }),
    )
    .await
    .map(|pairs| pairs.into_iter().collect())
}

async fn check_changed(test: &mut TestContext, manager: &Host, worker: &Host) -> Result<()> {
    let debug = manager
        .exec(["docker", "info", "--format", "{{.Debug}}"])
        .run()
        .await?;
    test.check_equal("the engine's debug mode", debug.text(), "true");
    let login = worker.ssh(&["env"]).run().await?.stdout;
    for (name, value) in [PROXY, NOTE] {
        let line = format!("{name}={value}");
        test.check(login.lines().any(|found| found == line), || {
            format!("a new login on {} does not see `{line}`", worker.name)
        });
    }
    let engine = engine_environment(worker).await?;
    let line = format!("{}={}", PROXY.0, PROXY.1);
    test.check(engine.lines().any(|found| found == line), || {
        format!("the engine of {} runs without `{line}`", worker.name)
    });
    Ok(())
}

/// Compares the labels of the worker's node that begin with `site.`.
async fn check_labels(test: &mut TestContext, manager: &Host, wanted: &[&str]) -> Result<()> {
    let format = "{{range $key, $value := .Spec.Labels}}{{$key}}={{$value}} {{end}}";
    let inspect = ["docker", "node", "inspect", "--format", format, WORKER];
    let all = manager.exec(inspect).run().await?.stdout;
    let labels = all.split(' ').filter(|label| label.starts_with("site."));
    let labels: Vec<&str> = labels.collect();
    test.check_equal("the labels of the worker", labels.as_slice(), wanted);
    Ok(())
}

async fn check_taken_back(test: &mut TestContext, manager: &Host, worker: &Host) -> Result<()> {
    let debug = manager
        .exec(["docker", "info", "--format", "{{.Debug}}"])
        .run()
        .await?;
    test.check_equal(
        "the engine's debug mode after its key is gone",
        debug.text(),
        "false",
    );
    let file = manager
        .exec(["cat", "/etc/docker/daemon.json"])
        .finish()
        .await?
        .stdout;
    test.check(!file.contains("debug"), || {
        format!("daemon.json still has the key: {file}")
    });
    let login = worker.ssh(&["env"]).run().await?.stdout;
    let engine = engine_environment(worker).await?;
    for (name, _) in [PROXY, NOTE] {
        let start = format!("{name}=");
        let is_left = |text: &str| text.lines().any(|line| line.starts_with(&start));
        test.check(!is_left(&login), || {
            format!("a new login still sees {name}")
        });
        test.check(!is_left(&engine), || format!("the engine still has {name}"));
    }
    Ok(())
}

/// Returns the environment of the running `dockerd` process.
async fn engine_environment(host: &Host) -> Result<String> {
    let script =
        r#"tr '\0' '\n' <"/proc/$(systemctl show docker.service --value -p MainPID)/environ""#;
    let environment = host
        .exec(["sh", "-c", script])
        .within(Duration::from_secs(20))
        .run()
        .await?;
    Ok(environment.stdout)
}
