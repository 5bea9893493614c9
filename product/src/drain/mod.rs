//! Drains nodes in the swarm and in Kubernetes, and returns them to service.
//!
//! This file coordinates both orchestrators, and `kubernetes` makes the Kubernetes API calls. The
//! [`return_nodes`] phase recovers nodes that an interrupted run left drained. `checks` warns about
//! drains that are incomplete or cannot evict pods.
//! `swarm/node_changes.rs` updates the swarm node and its drain label.
//! `maintenance/rolling_upgrade.rs` defines the sequence: cordon, drain, upgrade, wait, return.

pub(crate) mod checks;
pub(crate) mod kubernetes;
pub mod return_nodes;

use std::time::Duration;

use config::DrainPolicy;
use phase::{Cleanup, Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};

use crate::drain::kubernetes::{Kubernetes, KubernetesError};
use crate::run::retry::run_with_retry;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// Prints the tasks that still run on a node.
const TASKS: &str = include_str!("scripts/read_running_tasks.sh");

/// Maximum number of tasks and pods to list in a message.
const MAX_LISTED: usize = 3;

/// Timeout for Kubernetes to report a node as ready after its engine starts. The status is updated
/// every 10 s, and the networks must come up first.
const READY_TIMEOUT: Duration = Duration::from_secs(300);

/// The cleanup of a step that drains a node.
pub(crate) const RETURN: Cleanup = Cleanup::Restore("return the node to service");

pub(crate) const RETURN_HINT: &str =
    "correct the cause, then run `apply` again: it returns the node to service once it is ready";

/// The workloads that a drain moves off a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainScope {
    /// Swarm tasks and pods, because the engine will stop.
    Everything,
    /// Pods only. Swarm services, including MKE's own, keep running.
    Pods,
}

pub(crate) struct Node {
    /// The manager that runs the commands for this node.
    pub(crate) leader: HostId,
    /// The swarm node id.
    pub(crate) id: String,
    pub(crate) hostname: String,
}

impl Node {
    /// Returns the node of a host. Fails if there is no swarm, or the host is not a member.
    pub(crate) fn of(
        cx: &Context<MkeDomain>,
        host: HostId,
        hosts: &Hosts,
    ) -> Result<Self, Failure> {
        let facts = &hosts[host].facts;
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no swarm"))?;
        let name = cx.roster.name(host);
        let id = facts.node_id();
        let id = id.ok_or_else(|| Failure::new(format!("{name} is not a node of the swarm")))?;
        Ok(Self {
            leader,
            id: id.to_owned(),
            hostname: facts.system.hostname.clone(),
        })
    }

    /// Stops scheduling on the node, and marks it so that a later run can return it to service.
    pub(crate) async fn cordon(
        &self,
        cx: &Context<MkeDomain>,
        host: HostId,
        scope: DrainScope,
    ) -> Result<(), Failure> {
        let manager = cx.run.manager(self.leader)?;
        let change = match scope {
            DrainScope::Everything => Change::Drain,
            DrainScope::Pods => Change::Mark,
        };
        nodes::change(cx, host, &self.id, &manager, &change).await
    }

    /// Moves the node's workloads to other nodes. Events are attributed to `host`.
    ///
    /// # Errors
    ///
    /// Fails if workloads remain after the timeout, unless the drain is forced. The error lists
    /// some of the workloads.
    pub(crate) async fn drain(
        &self,
        cx: &Context<MkeDomain>,
        host: HostId,
        scope: DrainScope,
        kubernetes: Option<&Kubernetes>,
    ) -> Result<(), Failure> {
        let polling = Polling::until(cx.run.drain_timeout());
        let emptied = cx.wait_until(host, "the node to be empty", polling, || async {
            let tasks = match scope {
                DrainScope::Everything => match self.running_tasks(cx).await {
                    Ok(tasks) => tasks,
                    Err(failure) if failure.unreachable => return Err(failure),
                    // A leader election can outlast the query's retries, so keep polling.
                    Err(failure) => return Ok(Polled::NotYet(failure.to_string())),
                },
                DrainScope::Pods => Some(Vec::new()),
            };
            // Tasks on a node that is down cannot be stopped; they are rescheduled elsewhere.
            let Some(tasks) = tasks else {
                return Ok(Polled::Done(()));
            };
            let mut left = match kubernetes {
                Some(kubernetes) => match kubernetes.drain(&self.name()).await {
                    Ok(left) => left,
                    Err(error) => return Ok(Polled::NotYet(describe_error(&error))),
                },
                None => Vec::new(),
            };
            let tasks = tasks.into_iter();
            left.extend(tasks.map(|task| format!("the task {task} still runs")));
            Ok(match left.as_slice() {
                [] => Polled::Done(()),
                left => Polled::NotYet(summarise(left)),
            })
        });
        let emptied = tokio::select! {
            emptied = emptied => emptied,
            () = cx.stop.stopping() => {
                return Err(Failure::new("not drained: the run is stopping").excluding_host());
            }
        };
        let Err(failure) = emptied else {
            return Ok(());
        };
        match cx.run.drain_policy() {
            DrainPolicy::Force => {
                let message = format!("{failure}; continuing, and stopping what is left there");
                cx.warn(Some(host), message, None);
                Ok(())
            }
            DrainPolicy::Skip => Err(failure
                .hint("free resources on other nodes, or relax what keeps it there, then run again")
                .excluding_host()),
            DrainPolicy::Stop => Err(failure.hint(
                "free resources on other nodes, or relax what keeps it there; `--drain-timeout` \
                 gives it more time, and `--force-drain` stops what is left",
            )),
        }
    }

    /// Reverts a drain that launchpad started, and waits until Kubernetes reports the node ready.
    ///
    /// # Errors
    ///
    /// Fails if the managers reject the update or do not respond, or if the wait times out.
    pub(crate) async fn return_to_service(
        &self,
        cx: &Context<MkeDomain>,
        host: HostId,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let kubernetes = self.uncordon_and_activate(cx, host, hosts).await;
        let kubernetes = kubernetes.map_err(|mut failure| {
            let message = format!("cannot return the node `{}` to service", self.hostname);
            let cause = std::mem::replace(&mut failure.message, message);
            failure.causes.insert(0, cause);
            failure.hint.get_or_insert_with(|| RETURN_HINT.to_owned());
            failure
        })?;
        let Some(kubernetes) = kubernetes else {
            return Ok(());
        };
        let what = format!("the node `{}` to be ready in Kubernetes", self.hostname);
        cx.wait_until(host, &what, Polling::until(READY_TIMEOUT), || async {
            Ok(match kubernetes.return_to_service(&self.name()).await {
                Ok(true) => Polled::Done(()),
                Ok(false) => Polled::NotYet("its kubelet has not reported it yet".to_owned()),
                Err(error) => Polled::NotYet(describe_error(&error)),
            })
        })
        .await
    }

    /// Undoes the drain, and returns the Kubernetes session. The marker label is removed last, in
    /// the same update that activates the node, because the next run relies on that label to find
    /// nodes that are still drained.
    async fn uncordon_and_activate(
        &self,
        cx: &Context<MkeDomain>,
        host: HostId,
        hosts: &Hosts,
    ) -> Result<Option<Kubernetes>, Failure> {
        let kubernetes = Kubernetes::connect(cx, self.leader, hosts).await?;
        if let Some(kubernetes) = &kubernetes {
            let what = "Kubernetes to uncordon the node";
            let uncordoned = cx.wait_until(host, what, Polling::until(READY_TIMEOUT), || async {
                Ok(match kubernetes.return_to_service(&self.name()).await {
                    Ok(_) => Polled::Done(()),
                    Err(error) => Polled::NotYet(describe_error(&error)),
                })
            });
            uncordoned.await?;
        }
        let manager = cx.run.manager(self.leader)?;
        nodes::change(cx, host, &self.id, &manager, &Change::Return).await?;
        Ok(kubernetes)
    }

    /// Returns the node's name in Kubernetes.
    fn name(&self) -> String {
        self.hostname.to_lowercase()
    }

    /// Returns the tasks running on the node, or `None` if the node is down.
    async fn running_tasks(&self, cx: &Context<MkeDomain>) -> Result<Option<Vec<String>>, Failure> {
        let command = Command::script(TASKS, Effect::Read)
            .arg(&self.id)
            .title("read the tasks of the node")
            .timeout(Duration::from_secs(60))
            .docker();
        let failed = "cannot read the tasks of the node";
        let output = run_with_retry(cx, self.leader, failed, command).await?;
        let text = output.stdout_text();
        let is_down = text.trim() == "down";
        Ok((!is_down).then(|| text.lines().map(str::to_owned).collect()))
    }
}

fn describe_error(error: &KubernetesError) -> String {
    Failure::new(error.to_string())
        .caused_by(error)
        .causes
        .join(": ")
}

fn summarise(left: &[String]) -> String {
    let mut text = left[..left.len().min(MAX_LISTED)].join("; ");
    if left.len() > MAX_LISTED {
        text.push_str(&format!("; and {} more", left.len() - MAX_LISTED));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_a_long_list_of_workloads() {
        let left = ["a runs", "b runs", "c runs", "d runs", "e runs"].map(str::to_owned);

        assert_eq!(summarise(&left[..1]), "a runs");
        assert_eq!(summarise(&left), "a runs; b runs; c runs; and 2 more");
    }
}
