//! A host that freezes during an `apply`, and a hung engine. Runs only on request, because the timeouts are long.

use std::time::Duration;

use anyhow::{Context, Result};

use super::interrupted::wait_for;
use super::{TestContext, converged};
use crate::lab::cluster;
use crate::lab::services::MKE_VERSIONS;

/// Timeout for the run to fail: a minute of missed keepalives, then a minute of reconnects (the last takes 30 s).
const NOTICED: Duration = Duration::from_secs(180);

/// How long a host may take to come back.
const BACK: Duration = Duration::from_secs(60);

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let path = test.save(&test.lab.config())?;
    freeze(test, &path).await?;
    apply(test, &path, "with the host thawed").await?;
    hang(test, &path).await?;
    converged::check_clean(test, "after all that was frozen").await
}

/// A host freezes while packages are installed on it.
async fn freeze(test: &mut TestContext, path: &str) -> Result<()> {
    let host = test.lab.host("w2")?.clone();
    let mut running = test.launchpad()?.start(&["apply", "-c", path])?;
    running
        .until(async {
            wait_for(&host, "pgrep -f '[d]pkg.*--unpack'").await?;
            host.pause().await
        })
        .await?;
    test.moment("frozen").await?;
    let run = running.finish(NOTICED).await;
    let thawed = host.unpause().await;
    let run = run?;
    let when = "with a host that freezes in the middle";
    test.check_equal(&format!("the exit status {when}"), run.code, 1);
    thawed?;
    let text = run.text();
    let address = format!("{}: ", host.ip);
    for words in [
        address.as_str(),
        "accepted the connection, but sent nothing",
        "repeat with:",
    ] {
        test.check(text.contains(words), || {
            format!("{when}, launchpad does not say `{words}`:\n{text}")
        });
    }
    // The other hosts have formed a swarm without the frozen one.
    let manager = test.lab.host("m1")?.clone();
    let nodes = cluster::nodes(&manager)
        .await
        .context("the others have made no swarm")?;
    let names: Vec<String> = nodes.into_iter().map(|node| node.hostname).collect();
    test.check_equal(
        "the nodes that have not frozen",
        names,
        vec!["m1".to_owned(), "w1".to_owned()],
    );
    host.wait_ssh(BACK).await
}

/// An engine accepts connections but never responds, so `apply` must restart it.
async fn hang(test: &mut TestContext, path: &str) -> Result<()> {
    let worker = test.lab.host("w1")?.clone();
    let before = worker.engine_starts().await?;
    worker.sh("kill -STOP $(pidof dockerd)").await?;
    apply(test, path, "with an engine that hangs").await?;
    let added = worker.engine_starts().await? - before;
    test.check_equal("engine starts on w1", added, 1);
    Ok(())
}

async fn apply(test: &mut TestContext, path: &str, when: &'static str) -> Result<()> {
    let run = test.launchpad()?.run(&["apply", "-c", path]).await?;
    run.expect(0).context(when)?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    Ok(())
}
