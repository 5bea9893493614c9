//! The swarm remembers which node has the data of a real PostgreSQL.

use anyhow::{Context, Result};
use serde_json::json;

use super::site::{DATABASE, Site, api};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::swarm::recovery::back_up;
use crate::lab::Config;
use crate::lab::database::Database;
use crate::lab::updates::{install_initial_packages, offer};

/// As many as the swarm keeps tasks by default, so that its history no longer shows the home.
const DEPLOYMENTS: u32 = 5;

const IS_PENDING: &str = "sleep 0.5; docker service ps site_db --filter desired-state=running | \
    grep 'no suitable node'";

/// Lets an update and then a dead node move the database away from its data.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let changes = json!({ "environment": { "STOP_SECONDS": "0" } });
    let mut site = Site::deploy_with(test, Database::Postgres, "w1", changes).await?;
    // The other service of the stack must not be the reason for an error.
    for host in &test.lab.hosts {
        host.sh("mkdir -p /srv/reports").await?;
    }
    let default_history = "docker swarm update --task-history-limit 5";
    site.manager.sh(default_history).await?;
    site.writer.during(back_up(test, &config)).await?;
    test.expect(&config, &["status"], 0).await?;

    let updated = moved_by_update(test, &config, &mut site).await;
    updated.context("after an update")?;
    let died = moved_by_dead_node(test, &config, &mut site).await;
    died.context("after a dead node")
}

/// The client is silent while the database is away, because the return discards those rows.
async fn moved_by_update(test: &mut TestContext, config: &Config, site: &mut Site) -> Result<()> {
    // Otherwise, an update could choose the home by chance.
    site.manager
        .update_node("w1", "--availability pause")
        .await?;
    for release in 0..=DEPLOYMENTS {
        let node = site.deploy_release(release).await?;
        test.moment("moved").await?;
        site.check_home(test, "w1").await?;
        check_error(test, config, &node).await?;
    }
    site.manager
        .update_node("w1", "--availability active")
        .await?;

    move_to(test, config, "w1").await?;

    site.check_rows(test).await?;
    site.check_home(test, "w1").await?;
    site.check_nodes(test).await?;
    test.expect(config, &["status"], 0).await.map(drop)
}

async fn moved_by_dead_node(
    test: &mut TestContext,
    config: &Config,
    site: &mut Site,
) -> Result<()> {
    let (task, home) = (site.task().await?, site.home.clone());
    let id = site
        .manager
        .sh("docker node inspect --format '{{.ID}}' w1")
        .await?;
    test.lab.lose(&home).await?;
    let mut node = site.wait_for_other_task(&task).await?;
    check_error(test, config, &node).await?;

    let config = test
        .lab
        .swarm_config()
        .with("/spec/cluster/remove", json!([id.text()]));
    test.expect(&config, &["apply"], 0).await?;
    let nodes = site
        .manager
        .sh("docker node ls --format '{{.Hostname}}' | xargs")
        .await?;
    test.check_equal("the nodes", nodes.text(), "m1 w2");
    check_error(test, &config, &node).await?;
    for release in 1..=DEPLOYMENTS {
        node = site.deploy_release(release).await?;
        check_error(test, &config, &node).await?;
    }

    let task = site.task().await?;
    move_to(test, &config, &node).await?;

    site.check_home(test, &node).await?;
    test.check_equal("the task that was accepted", site.task().await?, task);
    test.expect(&config, &["status"], 0).await.map(drop)
}

/// Checks that `status` fails, and names the database's node and its home in this order.
async fn check_error(test: &mut TestContext, config: &Config, node: &str) -> Result<()> {
    let text = test.expect(config, &["status"], 1).await?;
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    test.check_contains(&text, &format!("runs on {node}, but its data is on w1"));
    Ok(())
}

async fn move_to(test: &TestContext, config: &Config, host: &str) -> Result<()> {
    let to = test.lab.host(host)?.ip.to_string();
    let words = ["move", DATABASE, "--to", &to, "--no-copy", "--yes"];
    test.expect(config, &words, 0).await.map(drop)
}

/// Takes a database with the home's constraint through an update, a patch, a rollback and a power cut.
pub(crate) async fn constraint(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    install_initial_packages(&test.lab).await?;
    move_to(test, &config, "w1").await?;
    let changes = json!({
        "environment": { "STOP_SECONDS": "0", "RELEASE": "1" },
        "deploy": { "placement": { "constraints": ["node.labels.launchpad.home.site_db == true"] } },
    });
    let mut site = Site::deploy_with(test, Database::Postgres, "w1", changes).await?;
    let (manager, home) = (site.manager.clone(), site.home.clone());
    let request = format!("GET /services/{DATABASE}");
    site.deploy_release(2).await?;
    site.accept_specs().await?;
    let before = api(&manager, &request, "").await?;

    offer(&test.lab, "kernel").await?;
    site.run(test, &config, &["patch", "--yes"]).await?;

    site.check(test, 2).await.context("after the patch")?;
    let after = api(&manager, &request, "").await?;
    test.check_equal(
        "the rollback target",
        &after["PreviousSpec"],
        &before["PreviousSpec"],
    );
    manager
        .sh("docker service rollback --quiet site_db")
        .await?;
    let release = home
        .sh("docker exec $(docker ps -qf name=site_db) sh -c 'echo $RELEASE'")
        .await?;
    test.check_equal("the release after the rollback", release.text(), "1");

    home.cut_power().await?;
    wait_for(&manager, IS_PENDING).await?;
    site.deploy_stack().await?;
    wait_for(&manager, IS_PENDING).await?;
    home.restore_power().await?;

    site.check_rows(test).await?;
    site.check_volume(test).await?;
    site.check_never_left(test, DATABASE).await
}
