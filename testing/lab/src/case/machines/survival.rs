//! The routing mesh and virtual addresses survive reboots, and the loss of managers.

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use super::{STATUS, mesh};
use crate::case::interrupted::wait_for;
use crate::case::swarm::recovery::{back_up, lose};
use crate::case::{TestContext, converged};
use crate::lab::{Flavour, Host, traffic};

pub(super) async fn reboot(test: &mut TestContext) -> Result<()> {
    let (config, hosts) = (test.lab.swarm_config(), test.lab.hosts.clone());
    let before = try_join_all(hosts.iter().map(Host::boot_id)).await?;
    test.moment("before-roll").await?;

    let addresses = traffic::addresses(&hosts, &[mesh::PORT]);
    let roll = test.expect(&config, &["roll", "--reboot", "--yes"], 0);
    let (rolled, traffic) = traffic::in_turn_during(&addresses, roll).await;

    test.say(format!("the client has seen {traffic:?}"));
    test.check_equal("the requests without an answer", traffic.unanswered, 0);
    rolled?;
    for (host, before) in hosts.iter().zip(before) {
        let is_new = host.boot_id().await? != before;
        test.check(is_new, || format!("{} has not rebooted", host.name));
    }
    check(test, "after the reboots").await
}

/// Replaces the only manager.
pub(super) async fn restore(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    let backup = back_up(test, &config).await?;
    mesh::check(test, "after the backup").await;

    lose(test, &["m1"]).await?;
    test.lab.forget_host_keys()?;
    let manager = ["m1".parse()?];
    test.lab.add_hosts(&manager, Flavour::Machine).await?;
    test.lab.hosts.sort_by_key(|host| host.name);
    test.expect(&config, &["restore", &backup, "--yes"], 0)
        .await?;
    test.moment("after-restore").await?;
    check(test, "after the restore").await
}

/// Makes a worker the second manager, so that its loss costs the quorum.
pub(super) async fn recover(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    let config = config.with_host(test.lab.host("w1")?, "role", json!("manager"));
    let manager = test.lab.host("m1")?;
    manager.update_node("w1", "--role manager").await?;
    wait_for(manager, "docker node ls | grep Reachable").await?;

    let lost = lose(test, &["w1"]).await?;
    wait_for(test.lab.host("m1")?, "! docker node ls").await?;
    let recover = ["recover", "--lost", &lost, "--yes"];
    test.expect(&config, &recover, 0).await?;
    test.moment("after-recover").await?;
    check(test, "after the recovery").await
}

async fn check(test: &mut TestContext, when: &str) -> Result<()> {
    mesh::check(test, when).await;
    let (hosts, manager) = (test.lab.hosts.clone(), test.lab.host("m1")?.clone());
    converged::check_members(test, &hosts, "", &manager).await?;
    let config = test.lab.swarm_config();
    test.expect(&config, STATUS, 0).await.map(drop)
}
