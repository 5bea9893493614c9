//! A swarm of one node, installed by a launchpad that runs on that host as the login user.

use anyhow::Result;
use serde_json::json;

use super::{check_engine, stack};
use crate::case::{TestContext, converged};
use crate::command::Cmd;
use crate::lab::launchpad::DEADLINE;

/// The path of launchpad on the host.
const BINARY: &str = "/usr/local/bin/launchpad";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let host = test.lab.host("m1")?.clone();
    Cmd::new("docker")
        .args(["cp", "--follow-link"])
        .arg(test.launchpad()?.binary())
        .arg(format!("{}:{BINARY}", host.container()))
        .run()
        .await?;
    let hosts = json!([{ "role": "manager", "localhost": { "enabled": true } }]);
    let config = test.lab.swarm_config().with("/spec/hosts", hosts);
    let save = host.ssh(&["cat >launchpad.yaml"]);
    save.input(config.to_yaml()).run().await?;

    host.ssh(&[BINARY, "apply"]).within(DEADLINE).run().await?;
    test.moment("after-apply").await?;

    check_engine(test, &host, "docker.io").await?;
    converged::check_members(test, std::slice::from_ref(&host), "", &host).await?;
    stack::deploy(test).await?;
    // Both exit with 0 only if there is nothing to do.
    for command in ["plan", "status"] {
        host.ssh(&[BINARY, command]).run().await?;
    }
    Ok(())
}
