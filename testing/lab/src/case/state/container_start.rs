//! Changes that keep containers from starting stop at the first of two empty workers, and undoing them repairs it.

use anyhow::{Context, Result};
use serde_json::json;

use super::site::{LEFTOVERS, hosts_where};
use crate::case::{TestContext, current_engine};
use crate::lab::Config;

const STARTS: &str = "docker run --rm busybox:1 true";

/// What a command breaks, the command, and the one that undoes it. Each can run twice.
const COMMANDS: [[&str; 3]; 2] = [
    [
        "a missing runc",
        "runc=$(command -v runc) || exit 0; mv $runc $runc.away",
        "for runc in $(find /usr/bin /usr/sbin -name runc.away); do mv $runc ${runc%.away}; done",
    ],
    [
        "a missing bridge",
        "ip link delete docker0 || :",
        "systemctl restart docker",
    ],
];

/// With Debian's engine 20.10.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    break_and_undo_all(test, &config).await
}

/// With the current engine and the containerd image store.
pub(crate) async fn run_current(test: &mut TestContext) -> Result<()> {
    let channel = current_engine::offer(test).await?;
    let store = "/spec/hostDefaults/all/mcrConfig/features/containerd-snapshotter";
    let config = test.lab.signed(test.lab.swarm_config());
    let config = config.with("/spec/mcr/channel", json!(channel));
    break_and_undo_all(test, &config.with(store, json!(true))).await
}

async fn break_and_undo_all(test: &mut TestContext, config: &Config) -> Result<()> {
    test.expect(config, &["apply"], 0).await?;

    let limit = json!({ "Name": "nofile", "Soft": 1_u64 << 32, "Hard": 1_u64 << 32 });
    let ulimit = json!({ "default-ulimits": { "nofile": limit } });
    // Nothing listens on this port of the worker.
    let address = json!({ "syslog-address": "tcp://127.0.0.1:5140" });
    let logging = json!({ "log-driver": "syslog", "log-opts": address });
    for (what, setting) in [
        ("an impossible ulimit", ulimit),
        ("a dead log server", logging),
    ] {
        let breaking = config
            .clone()
            .with("/spec/hostDefaults/worker/mcrConfig", setting);
        insist(test, &breaking, &["apply"]).await.context(what)?;
        undo(test, config, &["apply"]).await.context(what)?;
    }
    for [what, breaking, undoing] in COMMANDS {
        let roll = |script| {
            [
                "roll",
                "--yes",
                "--only=worker",
                "--sudo",
                "--",
                "sh",
                "-c",
                script,
            ]
        };
        insist(test, config, &roll(breaking)).await.context(what)?;
        undo(test, config, &roll(undoing)).await.context(what)?;
    }
    test.expect(config, &["plan"], 0).await.map(drop)
}

/// Runs a breaking command twice. Both runs must fail, and spare the second worker.
async fn insist(test: &mut TestContext, config: &Config, words: &[&str]) -> Result<()> {
    // A run waits this long for a log server, which may be a service that is moving.
    let words = [&words[..1], &["--drain-timeout=15s"], &words[1..]].concat();
    for _ in 0..2 {
        let text = test.expect(config, &words, 1).await?;
        test.check_contains(&text, "container-start");
        test.moment("run-failed").await?;
        let working = hosts_where(test, STARTS).await?;
        test.check_equal("the hosts that start containers", &*working, "m1 w2");
    }
    Ok(())
}

async fn undo(test: &mut TestContext, config: &Config, words: &[&str]) -> Result<()> {
    test.expect(config, words, 0).await?;

    let working = hosts_where(test, STARTS).await?;
    test.check_equal(
        "the hosts that work after the repair",
        &*working,
        "m1 w1 w2",
    );
    let littered = hosts_where(test, LEFTOVERS).await?;
    test.check_equal("the hosts with leftovers of the start test", &*littered, "");
    let specs = "docker node inspect --format '{{json .Spec}}' m1 w1 w2";
    let specs = test.lab.host("m1")?.sh(specs).await?.stdout;
    let marks = ["drain", "pause", "launchpad.downtime", "launchpad.runtime"];
    test.check(!marks.iter().any(|mark| specs.contains(mark)), || {
        format!("a node has not returned to service:\n{specs}")
    });
    Ok(())
}
