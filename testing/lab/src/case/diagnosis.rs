//! Diagnosis of faults with misleading symptoms: a closed port before a promotion, a partitioned manager,
//! and hosts with new addresses.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::TestContext;
use super::interrupted::wait_for;
use crate::lab::{Config, Host, cluster};

const NO_LEADER: &str = "docker info 2>&1 | grep 'not have a leader'";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    promote_with_closed_port(test).await?;
    partition_a_manager(test).await?;
    let config = readdress_a_worker(test).await?;
    readdress_a_needed_manager(test, config).await
}

async fn promote_with_closed_port(test: &mut TestContext) -> Result<()> {
    let worker = test.lab.host("w1")?.clone();
    worker
        .sh("iptables -I INPUT -p tcp --dport 2377 -j DROP")
        .await?;
    test.moment("port-closed").await?;
    let path = test.save(
        &test
            .lab
            .config()
            .with_host(&worker, "role", json!("manager")),
    )?;

    let run = test
        .launchpad()?
        .run(&["apply", "--change-roles", "-c", &path])
        .await?;

    let text = run.text();
    test.check(run.code == 1 && text.contains("2377/tcp is closed"), || {
        format!("the promotion was not refused:\n{text}")
    });
    let state = "docker node inspect --format '{{.Spec.Role}} {{.Status.State}}' w1";
    let state = test.lab.host("m1")?.sh(state).await?;
    anyhow::ensure!(state.text() == "worker ready", "w1 is `{}`", state.text());
    Ok(())
}

async fn partition_a_manager(test: &mut TestContext) -> Result<()> {
    let (first, victim) = (test.lab.host("m1")?.clone(), test.lab.host("m3")?.clone());
    let rule = format!("INPUT -s {},{} -j DROP", first.ip, test.lab.host("m2")?.ip);
    victim.sh(&format!("iptables -I {rule}")).await?;
    wait_for(&first, "sleep 1; docker node ls | grep 'm3 .*Unreachable'").await?;
    // Until m3 notices, it forwards queries to the leader, and its engine seems to hang.
    wait_for(&victim, NO_LEADER).await?;
    let path = test.save(&test.lab.config())?;

    let text = test
        .launchpad()?
        .run(&["plan", "-c", &path])
        .await?
        .expect(0)?
        .text();

    let named = format!("{}: the manager has no contact with the leader", victim.ip);
    test.check(
        text.contains(&named) && !text.contains("swarm has no leader"),
        || format!("`plan` does not name m3:\n{text}"),
    );
    victim.sh(&format!("iptables -D {rule}")).await?;
    wait_for(
        &victim,
        "sleep 1; docker node ls | grep 'm3 .*Ready .*Reachable'",
    )
    .await
}

/// Follows the hint of `status`, and returns the configuration with the new address.
async fn readdress_a_worker(test: &mut TestContext) -> Result<Config> {
    let config = readdress(test.lab.host("w2")?, test.lab.config(), 4).await?;
    let path = test.save(&config)?;

    let hint = hint_of_stale_address(test, &path).await?;
    let hint = hint.context("`status` does not warn of the stale address of w2")?;
    for command in hint
        .split('`')
        .filter_map(|text| text.strip_prefix("launchpad "))
    {
        let words = Vec::from_iter(command.split(' '));
        test.launchpad()?.run(&words).await?.expect(0)?;
    }

    let hint = hint_of_stale_address(test, &path).await?;
    test.check_equal("the hint after the repair", hint, None);
    cluster::wait_ready(test.lab.host("m1")?, test.lab.hosts.len()).await?;
    Ok(config)
}

async fn readdress_a_needed_manager(test: &mut TestContext, config: Config) -> Result<()> {
    test.lab
        .host("m3")?
        .sh("systemctl stop docker.socket docker")
        .await?;
    let path = test.save(&readdress(test.lab.host("m2")?, config, 1).await?)?;
    wait_for(test.lab.host("m2")?, NO_LEADER).await?;

    let hint = hint_of_stale_address(test, &path).await?;

    let hint = hint.context("`status` does not warn of the stale address of m2")?;
    let is_safe = hint.contains("quorum needs this manager") && !hint.contains("swarm leave");
    test.check(is_safe, || {
        format!("the hint gives up a manager of the majority: {hint}")
    });
    Ok(())
}

/// Changes the IP address of `host`. `index` is its position in `spec.hosts`.
async fn readdress(host: &Host, config: Config, index: usize) -> Result<Config> {
    let (old, [a, b, c, d]) = (host.ip, host.ip.octets());
    let new = format!("{a}.{b}.{c}.{}", d + 200);
    let change = format!(
        "route=$(ip route show default) && ip address del {old}/16 dev eth0 && ip address add {new}/16 dev eth0 && ip route add $route"
    );
    host.sh(&change).await?;
    Ok(config.with(&format!("/spec/hosts/{index}/ssh/address"), json!(new)))
}

async fn hint_of_stale_address(test: &TestContext, path: &str) -> Result<Option<String>> {
    let words = ["status", "--output=json", "--timeout=90s", "-c", path];
    let text = test.launchpad()?.run(&words).await?.text();
    let document = &text[text.find("{\n").context("`status` prints no JSON")?..];
    let status: Value = serde_json::from_str(document)?;
    let mut problems = status["problems"].as_array().into_iter().flatten();
    let stale = problems.find(|problem| problem["id"] == "node-address");
    Ok(stale
        .and_then(|problem| problem["hint"].as_str())
        .map(str::to_owned))
}
