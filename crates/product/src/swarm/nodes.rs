//! Updates, demotes and removes swarm nodes, with retries.

use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};
use serde_json::Value;

use crate::facts::Facts;
use crate::run::linux_host::LinuxHost;
use crate::run::retry::{retry, run_with_retry};
use crate::run::{ClusterDomain, Run};
use crate::swarm::node_changes::{Change, NodeQueue, read_nodes};

const REMOVE: &str = include_str!("scripts/remove_node.sh");

/// Timeout for a demoted manager to leave the raft group. The leader retries every 5 s.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(120);

/// Timeout for a node to report to the managers after its engine has started.
const READY_TIMEOUT: Duration = Duration::from_secs(300);

/// Applies a change to a node through the leader.
pub(crate) async fn change(
    cx: &Context<ClusterDomain>,
    id: HostId,
    node: &str,
    leader: &LinuxHost,
    change: &Change,
) -> Result<(), Failure> {
    let queue = cx.run.cache::<NodeQueue>();
    let attempt = || queue.change(leader, node, change);
    retry(cx, id, "change the node", attempt).await
}

/// Writes the node of a manager without changing it, and returns its new version. The raft log has
/// committed every earlier change of the swarm at that index.
pub(crate) async fn rewrite(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
) -> Result<u64, Failure> {
    let node = facts.node_id();
    let node = node.ok_or_else(|| Failure::new("the host reports no node id"))?;
    change(
        cx,
        manager,
        node,
        &cx.run.manager(manager)?,
        &Change::Rewrite,
    )
    .await?;
    let command = read_nodes([node], Duration::from_secs(60));
    let read = run_with_retry(cx, manager, "cannot read the node", command).await?;
    let answer = serde_json::from_str::<Value>(&read.stdout_text()).unwrap_or_default();
    let version = answer["Version"]["Index"].as_u64();
    version.ok_or_else(|| Failure::new("the manager does not report the version of its node"))
}

/// Waits until a demoted node has left the raft group, which happens some time after the leader
/// confirms the demotion.
pub(crate) async fn wait_for_demotion(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    node: &str,
) -> Result<(), Failure> {
    let what = "the demotion of the manager";
    cx.wait_until(leader, what, Polling::until(DEMOTION_TIMEOUT), || async {
        let command = read_nodes([node], Duration::from_secs(60));
        let read = run_with_retry(cx, leader, "cannot read the node", command).await?;
        Ok(demotion(&read.stdout_text()))
    })
    .await
}

/// Waits until the managers report a node as ready. Events are attributed to `id`.
pub(crate) async fn wait_until_ready(
    cx: &Context<ClusterDomain>,
    id: HostId,
    node: &str,
    leader: HostId,
) -> Result<(), Failure> {
    let what = "the node to be ready";
    let ready = cx.wait_until(id, what, Polling::until(READY_TIMEOUT), || async {
        let command = read_nodes([node], Duration::from_secs(60));
        let read = run_with_retry(cx, leader, "cannot read the node", command).await?;
        let answer = read.stdout_text();
        let node = serde_json::from_str::<Value>(&answer).unwrap_or_default();
        Ok(match node["Status"]["State"].as_str() {
            Some("ready") => Polled::Done(()),
            Some(state) => Polled::NotYet(format!("its state is `{state}`")),
            None => Polled::NotYet(format!("the leader answered: {}", answer.trim())),
        })
    });
    let hint = "see `docker info` on the host, and `docker node ls` on a manager";
    ready.await.map_err(|failure| failure.or_hint(hint))
}

/// Asks a manager once whether a node is down. Returns `None` if it does not answer.
pub(crate) async fn is_down(run: &Run, manager: HostId, node: &str) -> Option<bool> {
    let command = read_nodes([node], Duration::from_secs(30));
    let read = run.host(manager).ok()?.run(command).await.ok()?;
    let node: Value = serde_json::from_str(&read.stdout_text()).ok()?;
    Some(node["Status"]["State"].as_str()? == "down")
}

/// Determines from a manager's response whether a node has left the raft group.
fn demotion(answer: &str) -> Polled<()> {
    match serde_json::from_str::<Value>(answer) {
        Ok(node) if node.get("ManagerStatus").is_some() => {
            Polled::NotYet("it is still a manager".to_owned())
        }
        Ok(node) if node.get("ID").is_some() => Polled::Done(()),
        _ => Polled::NotYet(format!("the leader answered: {}", answer.trim())),
    }
}

/// Removes a node from the swarm. Succeeds if it was already removed.
pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    node: &str,
) -> Result<(), Failure> {
    let command = Command::script(REMOVE, Effect::Change)
        .arg(node)
        .title("remove a node from the swarm")
        .timeout(Duration::from_secs(60))
        .docker();
    let removed = run_with_retry(cx, leader, "cannot remove the node", command).await;
    removed.map(drop)
}

/// Returns the command with which an operator activates a node. Nodes choose their own names, so it is quoted.
pub(crate) fn activation(name: &str) -> String {
    rig::shell::show(["docker", "node", "update", "--availability", "active", name])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn activation_quotes_the_name_of_the_node() {
        assert!(activation("a b").ends_with(" active 'a b'"));
    }

    #[test]
    fn does_not_treat_an_error_response_as_a_completed_demotion() {
        for (answer, is_done) in [
            (r#"{"ID":"x"}"#, true),
            (r#"{"ID":"x","ManagerStatus":{}}"#, false),
            (r#"{"message":"The swarm does not have a leader."}"#, false),
            ("", false),
        ] {
            assert_eq!(
                matches!(demotion(answer), Polled::Done(())),
                is_done,
                "{answer}"
            );
        }
    }
}
