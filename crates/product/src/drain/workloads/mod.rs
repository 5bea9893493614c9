//! Keeps workloads available while hosts are drained, restarted or rebooted.
//!
//! A prediction only informs the plan. Safety rests on observation: what a host was running is
//! available again before the next host goes down. Nothing here edits a service or a controller.
//!
//! | module | contents |
//! |---|---|
//! | `census` | the replicas of workloads, in the same form for both orchestrators |
//! | `services`, `rules`, `pods`, [`containers`] | read them, and where a service may run |
//! | `history`, `baseline` | what ended tasks and restarts show before a run |
//! | `observer` | shares one census between all waiting hosts |
//! | `tracker` | what the hosts that are down have stopped, and whether another may go down |
//! | [`forecast`] | the outages and risks in the plan |
//! | [`downtime`] | accompanies the steps of one host |
//! | `record`, `open_records`, [`unfinished`] | store what must return on the node, and wait for it in a later run |
//! | `postcondition`, `stability` | wait for the workloads |
//! | `probation`, `relapses` | notice replicas that fail again |
//! | `shortfall`, [`conclusion`] | report what stays down |
//! | [`shortages`], [`inspect_tasks`] | read the services for `status` and `backup --swarm` |

mod baseline;
mod census;
pub(crate) mod conclusion;
pub(crate) mod containers;
pub(crate) mod downtime;
pub(crate) mod forecast;
mod history;
pub(crate) mod inspect_tasks;
mod observer;
mod open_records;
mod pods;
mod postcondition;
mod probation;
mod record;
mod relapses;
mod rules;
mod services;
pub(crate) mod shortages;
mod shortfall;
mod stability;
mod tracker;
pub(crate) mod unfinished;

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use config::Suggest;
use phase::{Context, Effect, Failure, HostId};

use self::census::Census;
use self::observer::Observer;
use self::tracker::Tracker;
use crate::check_id::CheckId;
use crate::drain::Node;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::MkeDomain;

/// Timeout for reading workloads if the run can continue without them.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of nodes that are read at the same time.
const PARALLEL_READS: usize = 32;

/// Maximum number of workloads that a message names.
const MAX_NAMED: usize = 10;

const DIAGNOSE: &str = "see `docker service ps --no-trunc NAME` or `kubectl get pods -A -o wide`; \
    `--drain-timeout` gives workloads more time";

#[derive(Default)]
struct Workloads {
    tracker: Mutex<Tracker>,
    observer: Observer,
    /// Held while a host waits for the record of an earlier run.
    resuming: tokio::sync::Mutex<()>,
}

impl Workloads {
    fn tracker(&self) -> MutexGuard<'_, Tracker> {
        lock(&self.tracker)
    }
}

/// What consecutive steps do to the workloads of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Interruption {
    /// A command of the operator runs without a drain. It may restart the engine.
    Command,
    /// The engine stops without a drain.
    Restart,
    /// Pods move, and swarm tasks stay, as in an upgrade of MKE.
    Eviction,
    Drain,
    Removal,
}

impl Interruption {
    /// `is_host` is whether the target of the steps is the host that executes them.
    fn of(effects: &[Effect], is_host: bool) -> Option<Self> {
        let has = |effect| effects.contains(&effect);
        match (has(Effect::Drains), is_host) {
            (true, false) => Some(Self::Removal),
            (true, true) if has(Effect::RestartsMke) => Some(Self::Eviction),
            (true, true) => Some(Self::Drain),
            (false, true) if has(Effect::StopsEngine) => Some(Self::Restart),
            (false, true) if has(Effect::RunsCommand) => Some(Self::Command),
            (false, _) => None,
        }
    }

    fn evicts_pods(self) -> bool {
        matches!(self, Self::Eviction | Self::Drain | Self::Removal)
    }
}

/// Paces the evictions of workloads whose ready pods are all on one node.
pub(super) struct Pace(Census);

impl Pace {
    pub(super) fn of(cx: &Context<MkeDomain>, node: &Node) -> Self {
        Self(
            cx.run
                .cache::<Workloads>()
                .tracker()
                .concentrated_on(&node.id),
        )
    }

    pub(super) fn applies_to(&self, controller: &str) -> bool {
        self.0.contains_key(controller)
    }

    /// Returns the controllers of which one pod may be evicted now, because the last one was replaced.
    pub(super) async fn recovered(
        &self,
        kubernetes: &Kubernetes,
    ) -> Result<BTreeSet<String>, KubernetesError> {
        let mut census = pods::refresh(kubernetes, &self.0).await?;
        census.retain(|id, now| now.total() >= self.0[id].total().min(now.desired));
        Ok(census.into_keys().collect())
    }
}

/// Returns whether one of these tasks, named `SERVICE.SLOT`, belongs to a job.
pub(super) fn has_job(cx: &Context<MkeDomain>, tasks: &[String]) -> bool {
    let workloads = cx.run.cache::<Workloads>();
    let mut services = tasks.iter().filter_map(|task| task.rsplit_once('.'));
    services.any(|(name, _)| workloads.tracker().jobs.contains(name))
}

/// Warns that the run continues without knowing some workloads. `what` is their plural noun.
fn warn_unknown(cx: &Context<MkeDomain>, host: Option<HostId>, what: &str, failure: &Failure) {
    let message = format!("cannot check whether {what} return: {failure}");
    let status = || {
        format!(
            "see `{}`, and check them after the run",
            cx.run.config.command_line(Suggest::Status)
        )
    };
    let hint = failure.hint.clone().unwrap_or_else(status);
    cx.warn_of(
        CheckId::WorkloadsUnknown.as_str(),
        host,
        message,
        Some(&hint),
    );
}

/// Joins the first [`MAX_NAMED`] items, and counts the others.
pub(crate) fn list(items: impl ExactSizeIterator<Item = impl ToString>, separator: &str) -> String {
    let more = items.len().saturating_sub(MAX_NAMED);
    let mut texts = Vec::from_iter(items.take(MAX_NAMED).map(|item| item.to_string()));
    texts.extend((more > 0).then(|| format!("and {more} more")));
    texts.join(separator)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
