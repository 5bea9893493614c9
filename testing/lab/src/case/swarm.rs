//! `kind: swarm`: a minimal file turns bare Debian hosts into a working swarm. No fake takes part.

pub(super) mod address;
pub(super) mod adopt;
pub(super) mod canary;
pub(super) mod excuses;
pub(super) mod localhost;
pub(super) mod mounts;
pub(super) mod mtu;
pub(super) mod network;
pub(super) mod ordinary;
pub(super) mod packages;
pub(super) mod patch;
pub(super) mod recovery;
mod reset;
pub(super) mod resume;
pub(super) mod serving;
pub(super) mod smoke_test;
mod stack;

use anyhow::Result;
use serde_json::json;

use super::{TestContext, again, converged};
use crate::lab::config::NAME;
use crate::lab::{Config, Host};

/// Installs a swarm, and runs a stack on it.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["plan"], 3).await?;
    test.expect(&config, &["apply"], 0).await?;
    test.moment("after-apply").await?;
    stack::deploy(test).await?;
    for host in test.lab.hosts.clone() {
        check_engine(test, &host, "docker.io").await?;
    }
    check_converged(test, &config).await
}

/// Also changes a setting of the engines that launchpad has installed, and dissolves the swarm.
pub(crate) async fn run_and_reset(test: &mut TestContext) -> Result<()> {
    run(test).await?;
    let worker = test.lab.host("w1")?.clone();
    let config = test.lab.swarm_config();
    let config = config.with_host(&worker, "mcrConfig", json!({ "labels": ["zone=east"] }));
    test.expect(&config, &["apply"], 0).await?;
    let labels = worker.sh("docker info --format '{{.Labels}}'").await?;
    test.check_equal(
        "the labels of the engine of w1",
        labels.text(),
        "[zone=east]",
    );
    reset::check(test, &config).await
}

/// Runs `roll` with the words of `arguments`, which may end with a command, and returns its output.
async fn roll(test: &TestContext, config: &Config, arguments: &str, status: i32) -> Result<String> {
    let path = test.save(config)?;
    let mut words = vec!["roll", "--yes", "-c", &path];
    words.extend(arguments.split(' '));
    Ok(test.launchpad()?.run(&words).await?.expect(status)?.text())
}

/// Checks that the swarm matches `config`, that `plan` and `apply` find nothing to do, and that `status` is healthy.
async fn check_converged(test: &mut TestContext, config: &Config) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    converged::check_members(test, &hosts, "", &hosts[0]).await?;
    converged::check_name(test, Some(NAME)).await?;
    converged::check_clean(test, "after an apply").await?;
    let path = test.save(config)?;
    let commands = again::count_commands(test, &path).await?;
    let what = "the commands of an apply with nothing to do";
    test.check_equal(what, commands, vec![1; hosts.len()]);
    test.expect(config, &["status"], 0).await.map(drop)
}

/// Checks that the engine comes from `package`, and that it runs and starts with the host.
async fn check_engine(test: &mut TestContext, host: &Host, package: &str) -> Result<()> {
    let script = r"
        dockerd=$(command -v dockerd)
        if command -v dpkg-query >/dev/null; then
            dpkg-query -S $dockerd | cut -d: -f1
        else
            rpm -qf --qf '%{NAME}\n' $dockerd
        fi
        systemctl is-enabled docker.service
        systemctl is-active docker.service || :";
    let found = host.sh(script).await?;
    let what = format!("the engine of {}", host.name);
    test.check_equal(&what, found.text(), &format!("{package}\nenabled\nactive"));
    Ok(())
}
