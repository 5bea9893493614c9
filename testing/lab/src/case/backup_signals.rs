//! Ctrl-C during each part of a backup: one signal lets a vendor's tool finish, and two leave nothing that blocks the next run.

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use super::interrupted::{INTERRUPTED, wait_for};
use super::{TestContext, converged, msr};
use crate::lab::launchpad::Running;
use crate::lab::services::{MKE_VERSIONS, MSR_VERSIONS};
use crate::lab::wrappers::RELEASE;
use crate::lab::{Config, Host};
use crate::recipe::packages::NEW_CHANNEL;

/// Timeout for launchpad to react to a signal, or to finish.
const END: Duration = Duration::from_secs(180);

/// Prints the id of a running backup tool.
const TOOL: &str = "docker ps --no-trunc | awk '/--sim-hold/ { print $1 }' | grep .";

/// Holds `tar` while this file exists.
const TAR_HOLD: &str = "/run/hold-tar";

/// A vendor's tool that makes one part of a backup.
struct Tool {
    product: &'static str,
    host: &'static str,
    /// A pattern for the arguments of `docker run`.
    command: &'static str,
    /// The flags that hold the fake tool.
    flags: &'static str,
    /// Whether the next backup must wait for a tool that is still running.
    is_exclusive: bool,
}

const TOOLS: [Tool; 2] = [
    Tool {
        product: "MKE",
        host: "m1",
        command: r#"*/ucp:*" backup"*"#,
        // The archive exceeds all buffers, so the tool would block if its output were no longer read.
        flags: "--sim-hold --sim-padding 12000000",
        is_exclusive: true,
    },
    Tool {
        product: "MSR",
        host: "w1",
        command: r#"*/dtr:*" backup"*"#,
        flags: "--sim-hold",
        is_exclusive: false,
    },
];

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = msr::config(test, MSR_VERSIONS[0]).with("/spec/mcr/channel", json!(NEW_CHANNEL));
    test.expect(&config, &["apply"], 0).await?;
    for tool in &TOOLS {
        interrupt_tool(test, &config, tool)
            .await
            .with_context(|| format!("the {} backup", tool.product))?;
    }
    interrupt_swarm_backup(test, &config)
        .await
        .context("the swarm backup")?;
    test.expect(&config, &["backup", "verify"], 0).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_clean(test, "after all interruptions").await
}

async fn interrupt_tool(test: &mut TestContext, config: &Config, tool: &Tool) -> Result<()> {
    let host = test.lab.host(tool.host)?.clone();
    let product = tool.product;
    host.add_tool_flags(tool.command, tool.flags).await?;

    let running = interrupt(test, config, &["backup"], &host, TOOL).await?;
    release(test, &host, "after one signal").await?;
    let text = running.finish(END).await?.expect(INTERRUPTED)?.text();
    test.check(!text.contains("discarded"), || {
        format!("one signal has discarded the {product} backup:\n{text}")
    });

    let running = interrupt(test, config, &["backup"], &host, TOOL).await?;
    let text = quit(running).await?;
    test.check_contains(&text, &format!("{product}'s backup tool keeps running"));
    test.moment("after-second-signal").await?;
    host.sh(TOOL).await.context("the tool has not survived")?;

    host.remove_wrapper("docker").await?;
    let mut next = test.start(config, &["backup"])?;
    if tool.is_exclusive {
        let is_waiting = wait_for(&host, "pgrep -f '^docker wait'");
        next.until(is_waiting).await?;
    }
    release(test, &host, "after two signals").await?;
    next.finish(END).await?.expect(0).map(drop)
}

/// Resumes the held tool, which must succeed.
async fn release(test: &mut TestContext, host: &Host, when: &str) -> Result<()> {
    // MSR's tool looks for the volume through MKE, so it is on the manager for both tools.
    let manager = test.lab.host("m1")?.clone();
    let id = host.sh(TOOL).await?;
    let id = id.text();
    manager
        .sh(&format!("docker volume create {RELEASE}"))
        .await?;
    // The container removes itself, so only the events keep its status.
    let script = format!(
        "docker wait {id} >&2
         docker events --since 10m --until $(($(date +%s) + 2)) --filter container={id} --filter event=die \
           --format '{{{{.Actor.Attributes.exitCode}}}}'"
    );
    let what = format!("the status of the backup tool on {} {when}", host.name);
    test.check_equal(&what, host.sh(&script).await?.text(), "0");
    manager
        .sh(&format!("docker volume rm {RELEASE}"))
        .await
        .map(drop)
}

async fn interrupt_swarm_backup(test: &mut TestContext, config: &Config) -> Result<()> {
    let host = test.lab.host("m1")?.clone();
    let hold = format!("touch {TAR_HOLD}; while [ -e {TAR_HOLD} ]; do sleep 0.1; done");
    host.wrap("tar", &format!(r#"*" swarm "*) {hold} ;;"#))
        .await?;
    let (is_held, release) = (format!("test -e {TAR_HOLD}"), format!("rm {TAR_HOLD}"));

    // The copy changes nothing, so one signal discards it.
    let mut running = test.start(config, &["backup"])?;
    running.until(wait_for(&host, &is_held)).await?;
    running.signal(Signal::INT)?;
    let text = running.finish(END).await?.expect(INTERRUPTED)?.text();
    test.check_contains(&text, "the partial data was discarded");
    host.sh(&release).await?;

    host.remove_wrapper("tar").await?;
    test.expect(config, &["backup"], 0).await.map(drop)
}

/// Starts a command, and sends the first signal as soon as `is_held` succeeds on `host`.
async fn interrupt(
    test: &TestContext,
    config: &Config,
    words: &[&str],
    host: &Host,
    is_held: &str,
) -> Result<Running> {
    let mut running = test.start(config, words)?;
    running.until(wait_for(host, is_held)).await?;
    running.signal(Signal::INT)?;
    // Two pending signals would arrive as one.
    running.until_output("press Ctrl-C again", END).await?;
    Ok(running)
}

/// Sends the second signal, and returns the output.
async fn quit(running: Running) -> Result<String> {
    running.signal(Signal::INT)?;
    Ok(running.finish(END).await?.expect(INTERRUPTED)?.text())
}
