//! `recover` refuses while the other managers still run, and if the swarm has autolock.

use std::time::Duration;

use anyhow::Result;

use super::TestContext;
use super::interrupted::wait_for;
use super::refusal::{ExpectedRefusal, refused};
use crate::lab::Host;

/// Includes the 30 s for which launchpad waits for an election.
const WITHIN: Duration = Duration::from_secs(120);

const KEYS: &str = "/run/lab/authorized_keys";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    test.install().await?;
    let config = test.save(&test.lab.config())?;
    let survivor = test.lab.host("m1")?.clone();
    let others = [test.lab.host("m2")?.clone(), test.lab.host("m3")?.clone()];
    let lost = format!("{},{}", others[0].ip, others[1].ip);
    let recover = ["recover", "--lost", &lost, "--yes", "-c", &config];

    while_others_run(test, &survivor, &others, &recover).await?;
    with_autolock(test, &survivor, &others, &recover).await?;
    after_failed_force(test, &survivor, &config).await
}

/// The other managers are cut off from the survivor and reject the login, but the worker reaches them.
async fn while_others_run(
    test: &mut TestContext,
    survivor: &Host,
    others: &[Host; 2],
    recover: &[&str],
) -> Result<()> {
    let rule = format!("INPUT -s {},{} -j DROP", others[0].ip, others[1].ip);
    survivor.sh(&format!("iptables -I {rule}")).await?;
    for host in others {
        host.sh(&format!("mv {KEYS} {KEYS}.off")).await?;
    }
    wait_for(survivor, "! docker node ls").await?;
    wait_for(&others[0], "docker node ls").await?;
    let worker = test.lab.host("w1")?.ip;
    let reached = |host: &Host| format!("`{}` is not lost: {worker} reached it", host.ip);
    let refusal = ExpectedRefusal {
        when: "while the other managers run",
        within: WITHIN,
        says: &[&reached(&others[0]), &reached(&others[1]), "fix the login"],
        never_says: &["autolock"],
    };
    refused(test, recover, &refusal).await?;

    // The survivor rejoins only if it was not forced.
    survivor.sh(&format!("iptables -D {rule}")).await?;
    let reachable = "docker node ls --format '{{.ManagerStatus}}' | grep -cE 'Leader|Reachable'";
    wait_for(survivor, &format!("test \"$({reachable})\" = 3")).await
}

async fn with_autolock(
    test: &mut TestContext,
    survivor: &Host,
    others: &[Host; 2],
    recover: &[&str],
) -> Result<()> {
    wait_for(survivor, "docker swarm update --autolock=true").await?;
    let key = "/var/lib/docker/swarm/certificates/swarm-node.key";
    wait_for(survivor, &format!("grep -q ENCRYPTED {key}")).await?;
    for host in others {
        test.lab.lose(host).await?;
    }
    wait_for(survivor, "! docker node ls").await?;
    let refusal = ExpectedRefusal {
        when: "with autolock",
        within: WITHIN,
        says: &["autolock enabled", "docker swarm unlock", "backup list"],
        never_says: &["is not lost", "no host could test"],
    };
    refused(test, recover, &refusal).await?;
    test.moment("after-autolock").await?;
    let what = "the swarm state of the survivor";
    test.check_equal(what, swarm_state(survivor).await?.as_str(), "active");
    Ok(())
}

/// Forces the swarm by hand, which fails and leaves the engine `inactive` with its raft files.
async fn after_failed_force(test: &mut TestContext, survivor: &Host, config: &str) -> Result<()> {
    if swarm_state(survivor).await? == "active" {
        survivor
            .sh("! docker swarm init --force-new-cluster")
            .await?;
    }
    let refusal = ExpectedRefusal {
        when: "after a failed `--force-new-cluster`",
        within: WITHIN,
        says: &["the state of a swarm manager", "systemctl restart docker"],
        never_says: &["swarm leave", "not in the swarm"],
    };
    refused(test, &["status", "-c", config], &refusal).await?;
    survivor.sh("systemctl restart docker").await?;
    let what = "the swarm state after the suggested restart";
    test.check_equal(what, swarm_state(survivor).await?.as_str(), "locked");
    Ok(())
}

async fn swarm_state(host: &Host) -> Result<String> {
    let state = host.sh("docker info --format '{{.Swarm.LocalNodeState}}'");
    Ok(state.await?.text().to_owned())
}
