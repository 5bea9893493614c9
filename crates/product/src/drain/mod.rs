//! Drains nodes in the swarm and in Kubernetes, and returns them to service.
//!
//! This file coordinates both orchestrators. `eviction` evicts the pods of a node.
//! The [`return_nodes`] phase recovers nodes that an interrupted run left drained. `checks` and
//! `preflight` find problems before any change.
//! `swarm/node_changes.rs` updates the swarm node and its drain label.
//! `maintenance/rolling_upgrade.rs` defines the sequence: drain, upgrade, wait, return.

pub(crate) mod checks;
mod eviction;
pub(crate) mod preflight;
pub mod return_nodes;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use config::{DrainPolicy, Stack};
use phase::{Cleanup, Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};

use crate::baseline;
use crate::check_id::CheckId;
use crate::data::pins::{self, Stop};
use crate::drain::eviction::Eviction;
use crate::kubernetes::objects::KubeNode;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::failure::Classify as _;
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Hosts};
pub(crate) use crate::swarm::node::Node;
use crate::swarm::node_changes::Change;
use crate::tool::names::MKE_KUBELET;
use crate::workloads::text::summarise;
use crate::workloads::wait::canary;
use crate::workloads::wait::moves::{self, Pace};

/// Prints the tasks that still run on a node.
const TASKS: &str = include_str!("scripts/read_running_tasks.sh");

/// Timeout for Kubernetes to report a node as ready after its engine starts. The status is updated
/// every 10 s, and the networks must come up first.
const READY_TIMEOUT: Duration = Duration::from_secs(300);

/// Timeout for deleting a removed node in Kubernetes.
const DELETE_TIMEOUT: Duration = Duration::from_secs(60);

/// The cleanup of a step that drains a node.
pub(crate) const RETURN: Cleanup = Cleanup::Restore("return the node to service");

pub(crate) const RETURN_HINT: &str =
    "correct the cause; the next `apply` or `roll` returns the node to service once it is ready";

pub(crate) const STAYS_DRAINED: &str =
    "repair the host first; the next `apply`, `patch` or `roll` then returns it to service";

/// The workloads that a drain moves off a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainScope {
    /// Swarm tasks and pods, because the engine will stop.
    Everything,
    /// Pods only. Swarm services, including MKE's own, keep running.
    Pods,
    /// Like `Everything`, for a node that does not come back. Pods without a controller block this
    /// drain, because they would be lost.
    Removal,
}

/// Returns whether a host is drained before its engine stops. That includes the only node, because
/// a drain gives each task its grace period.
pub(crate) fn is_drainable(hosts: &Hosts, id: HostId) -> bool {
    let facts = &hosts[id].facts;
    if !hosts.run.is_manager(id) {
        return facts.swarm.is_member();
    }
    // A drain would stop MKE's own services on a manager.
    // Without a quorum, no manager lists the nodes, and none can be drained.
    !hosts.run.has(Stack::Mke) && facts.is_running_node() && !hosts.cluster.nodes.is_empty()
}

impl Node {
    /// Moves the node's workloads to other nodes, and marks it so that a later run can return it to service.
    /// Events are attributed to `host`.
    ///
    /// # Errors
    ///
    /// Fails if workloads remain after the timeout, unless the drain is forced. The error lists
    /// some of the workloads. Also fails if the last replicas of a workload do not start elsewhere.
    pub(crate) async fn drain(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        scope: DrainScope,
        kubernetes: Option<&Kubernetes>,
    ) -> Result<(), Failure> {
        // The swarm stops all tasks of a drained node at once, so what runs only here begins to move before that.
        Box::pin(canary::test(cx, host, self)).await?;
        if let Some(pace) = Pace::early(cx, self) {
            self.change(cx, host, &Change::Mark).await?;
            self.empty(cx, host, DrainScope::Pods, kubernetes, pace)
                .await?;
        }
        canary::end(cx, self);
        let change = match scope {
            DrainScope::Everything | DrainScope::Removal => Change::Drain,
            DrainScope::Pods => Change::Mark,
        };
        self.change(cx, host, &change).await?;
        self.empty(cx, host, scope, kubernetes, Pace::of(cx, self))
            .await?;
        Box::pin(moves::wait_for_last_replicas(cx, host, self)).await
    }

    /// Evicts the pods that `pace` includes, and waits until they and the tasks in `scope` have left.
    async fn empty(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        scope: DrainScope,
        kubernetes: Option<&Kubernetes>,
        pace: Pace,
    ) -> Result<(), Failure> {
        let polling = Polling::until(cx.run.drain_timeout());
        let is_forced = cx.run.drain_policy() == DrainPolicy::Force;
        let eviction = kubernetes.map(|kubernetes| Eviction::new(kubernetes, self, scope, pace));
        let has_job = AtomicBool::new(false);
        let poll = || async {
            let tasks = match scope {
                DrainScope::Everything | DrainScope::Removal => {
                    match self.running_tasks(cx).await {
                        Ok(tasks) => tasks,
                        Err(failure) if failure.unreachable => return Err(failure),
                        // A leader election can outlast the query's retries, so keep polling.
                        Err(failure) => return Ok(Polled::failed(failure)),
                    }
                }
                DrainScope::Pods => Some(Vec::new()),
            };
            // Tasks on a node that is down cannot be stopped; they are rescheduled elsewhere.
            let Some(tasks) = tasks else {
                return Ok(Polled::Done(()));
            };
            let mut left = match &eviction {
                Some(eviction) => match eviction.poll(cx, host).await {
                    Ok(left) => left,
                    Err(KubernetesError::UnknownNode(_)) if self.may_lack_kubelet => Vec::new(),
                    // A forced drain must not end early while tasks are still stopping.
                    Err(error) if is_forced && !tasks.is_empty() => {
                        vec![error.failure().to_string()]
                    }
                    Err(error) => return Ok(error.polled()),
                },
                None => Vec::new(),
            };
            has_job.store(moves::has_job(cx, &tasks), Relaxed);
            let tasks = tasks.into_iter();
            left.extend(tasks.map(|task| format!("the task {task} still runs")));
            Ok(match left.as_slice() {
                [] => Polled::Done(()),
                left => Polled::NotYet(summarise(left)),
            })
        };
        let emptied = async {
            loop {
                let emptied = cx
                    .wait_until(host, "the node to be empty", polling, poll)
                    .await;
                // Evictions that must wait for each other get more time while they progress.
                if emptied.is_ok() || !eviction.as_ref().is_some_and(Eviction::take_progress) {
                    break emptied;
                }
            }
        };
        let emptied = tokio::select! {
            emptied = emptied => emptied,
            () = cx.stop.stopping() => {
                return Err(Failure::new("not drained: the run is stopping").excluding_host());
            }
        };
        if let Err(failure) = emptied {
            let stall = Box::pin(moves::explain_stall(cx, self, kubernetes)).await;
            not_emptied(cx, host, stall.unwrap_or(failure), has_job.load(Relaxed))?;
        }
        Ok(())
    }

    /// Returns a changed node to service, once its kubelet has shown that it still runs.
    ///
    /// # Errors
    ///
    /// Fails if the managers reject the update or do not respond, or if the wait times out. The node
    /// also stays drained while its host fails a test of [`baseline`].
    pub(crate) async fn return_to_service(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        baseline::confirm_node(cx, &self.id, hosts).await?;
        let returned = async {
            let kubernetes = Kubernetes::connect(cx, self.leader, hosts).await?;
            Box::pin(pins::hand_back(cx, host, hosts, &self.id, Stop::Drain)).await?;
            if let Some(kubernetes) = &kubernetes {
                // MKE's agent looks after the kubelet, and does not run on a drained node.
                self.change(cx, host, &Change::Restore).await?;
                self.wait_for_kubelet(cx, host, kubernetes).await?;
            }
            self.release(cx, host, kubernetes.as_ref()).await
        };
        returned.await.map_err(|failure| self.not_returned(failure))
    }

    /// Reverts the drain of a node that was not changed.
    pub(crate) async fn undo_drain(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let returned = async {
            let kubernetes = Kubernetes::connect(cx, self.leader, hosts).await?;
            Box::pin(pins::hand_back(cx, host, hosts, &self.id, Stop::Drain)).await?;
            self.release(cx, host, kubernetes.as_ref()).await
        };
        returned.await.map_err(|failure| self.not_returned(failure))
    }

    /// Deletes a removed node in Kubernetes, so that a new host of that name does not start cordoned.
    /// A node that may belong to another host is only uncordoned. A failure is a warning.
    pub(crate) async fn forget(
        &self,
        cx: &Context<ClusterDomain>,
        kubernetes: &Kubernetes,
        hosts: &Hosts,
    ) {
        let is_own = |node: &KubeNode| {
            let mut names = hosts.facts().map(|(_, facts)| &facts.system.hostname);
            node.has_address(&self.addresses) && !names.any(|name| node.has_name(name))
        };
        let what = format!("Kubernetes to delete the node `{}`", self.hostname);
        let polling = Polling::until(DELETE_TIMEOUT);
        let deleted = cx.wait_until(self.leader, &what, polling, || async {
            Ok(done_or_unknown(match self.find(kubernetes).await {
                Ok(node) if is_own(&node) => kubernetes.delete(&node).await,
                Ok(node) => kubernetes.uncordon(&node).await,
                Err(error) => Err(error),
            }))
        });
        if let Err(failure) = deleted.await {
            let hint =
                "if `kubectl get nodes` still lists it, delete it with `kubectl delete node`";
            cx.warn(None, failure.to_string(), Some(hint));
        }
    }

    /// Waits until the node is ready, and its lease was renewed during this wait. `Ready` alone
    /// outlasts a dead kubelet for longer than an upgrade can take.
    async fn wait_for_kubelet(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        kubernetes: &Kubernetes,
    ) -> Result<(), Failure> {
        let first = OnceLock::new();
        let poll = || async {
            let node = self.find(kubernetes).await?;
            let heartbeat = kubernetes.heartbeat(&node).await?;
            Ok::<_, KubernetesError>(if *first.get_or_init(|| heartbeat.clone()) == heartbeat {
                Polled::NotYet("its kubelet has not renewed its lease".to_owned())
            } else if node.is_ready() {
                Polled::Done(())
            } else {
                Polled::NotYet("its kubelet reports that it is not ready".to_owned())
            })
        };
        let is_forced = cx.run.drain_policy() == DrainPolicy::Force;
        let what = "the node to be ready in Kubernetes";
        let polling = cx
            .run
            .polling_for(CheckId::KubeletReady, Polling::until(READY_TIMEOUT));
        let ready = cx.wait_until(host, what, polling, || async {
            Ok(match poll().await {
                Ok(polled) => polled,
                Err(KubernetesError::UnknownNode(_)) if is_forced || self.may_lack_kubelet => {
                    Polled::Done(())
                }
                Err(error) => error.polled(),
            })
        });
        let hint = format!("see `docker logs {MKE_KUBELET}` on the node; {RETURN_HINT}");
        let enforce = |failure: Failure| {
            cx.enforce(host, CheckId::KubeletReady.failure(failure.or_hint(hint)))
        };
        ready.await.or_else(enforce)
    }

    /// Uncordons the node, and restores its availability. The marker label is removed last, because
    /// the next run relies on it to find nodes that are still drained.
    async fn release(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        kubernetes: Option<&Kubernetes>,
    ) -> Result<(), Failure> {
        if let Some(kubernetes) = kubernetes {
            let what = "Kubernetes to uncordon the node";
            let uncordoned = cx.wait_until(host, what, Polling::until(READY_TIMEOUT), || async {
                Ok(done_or_unknown(match self.find(kubernetes).await {
                    Ok(node) => kubernetes.uncordon(&node).await,
                    Err(error) => Err(error),
                }))
            });
            uncordoned.await?;
        }
        self.change(cx, host, &Change::Return).await?;
        moves::note_return(&cx.run, self);
        Ok(())
    }

    fn not_returned(&self, mut failure: Failure) -> Failure {
        let message = format!("cannot return the node `{}` to service", self.hostname);
        let cause = std::mem::replace(&mut failure.message, message);
        failure.causes.insert(0, cause);
        failure.or_hint(RETURN_HINT)
    }

    async fn find(&self, kubernetes: &Kubernetes) -> Result<KubeNode, KubernetesError> {
        kubernetes.find(&self.hostname, &self.addresses).await
    }

    /// Returns the tasks running on the node, or `None` if the node is down.
    async fn running_tasks(
        &self,
        cx: &Context<ClusterDomain>,
    ) -> Result<Option<Vec<String>>, Failure> {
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

/// Applies the drain policy to a node that is not empty in time.
fn not_emptied(
    cx: &Context<ClusterDomain>,
    host: HostId,
    failure: Failure,
    has_job: bool,
) -> Result<(), Failure> {
    let cure = match has_job {
        true => "the swarm does not move jobs: wait until the job has completed, or remove it",
        false => {
            "free resources on other nodes, or relax the constraints of a workload without data"
        }
    };
    match cx.run.drain_policy() {
        DrainPolicy::Force => {
            let message = format!("{failure}; continuing, and stopping the remaining workloads");
            cx.warn(Some(host), message, None);
            Ok(())
        }
        DrainPolicy::Skip => Err(failure
            .or_hint(format!("{cure}, then run again"))
            .excluding_host()),
        DrainPolicy::Stop => Err(failure.or_hint(format!(
            "{cure}; `--drain-timeout` gives it more time, and `--force-drain` stops the remaining \
             workloads"
        ))),
    }
}

/// Converts the result of a request that is unnecessary if Kubernetes does not know the node.
fn done_or_unknown(result: Result<(), KubernetesError>) -> Polled<()> {
    match result {
        Ok(()) | Err(KubernetesError::UnknownNode(_)) => Polled::Done(()),
        Err(error) => error.polled(),
    }
}
