//! Runs `hooks.maintenance` around the downtime of a host.
//!
//! A host whose `after` hooks have not run may still be out of its load balancer. Its node therefore
//! has a label from its first step until those hooks succeed, which also outlasts a killed run.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use config::Suggest;
use phase::{Closing, Context, Failure, Finding, HostId, HostState, StopReason};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::drain::Node;
use crate::facts::LABEL_PENDING_HOOKS;
use crate::host::run_hooks;
use crate::run::{ClusterDomain, Hosts, Run, has_pending_hooks};
use crate::swarm::node_changes::Change;

const PENDING: &str =
    "the hooks of `maintenance.after` have not completed, so the host may still be out of service";

/// A command that changes nothing on Linux and Windows. A `roll` with it completes pending hooks.
pub const IDLE_COMMAND: &str = "hostname";

/// The hooks on one side of a downtime.
#[derive(Debug, Serialize)]
pub struct Hooks {
    pub(super) side: Side,
    /// Only the number of hooks is stored, because their commands may contain secrets.
    count: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Side {
    Before,
    After,
}

impl Side {
    fn key(self) -> &'static str {
        match self {
            Self::Before => "before",
            Self::After => "after",
        }
    }

    pub(super) fn commands(self, run: &Run, id: HostId) -> &[String] {
        let hooks = &run.host_config(id).hooks.maintenance;
        match self {
            Self::Before => &hooks.before,
            Self::After => &hooks.after,
        }
    }

    /// Returns the change that runs these hooks of a host, if it has any.
    pub(super) fn of(self, run: &Run, id: HostId) -> Option<Hooks> {
        let count = self.commands(run, id).len();
        (count > 0).then_some(Hooks { side: self, count })
    }
}

impl fmt::Display for Hooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.count;
        let side = self.side.key();
        write!(
            f,
            "{} {side} maintenance",
            run_hooks::RunHooksOfHost { count }
        )
    }
}

/// The hosts that this run has labelled, and whose `after` hooks have yet to succeed.
#[derive(Default)]
struct Open(Mutex<BTreeMap<HostId, Stage>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The `before` hooks have not succeeded.
    Leaving,
    Out,
    /// The run has given up, and has warned of it.
    Reported,
}

fn with_open<T>(run: &Run, access: impl FnOnce(&mut BTreeMap<HostId, Stage>) -> T) -> T {
    let open = run.cache::<Open>();
    let mut open = open.0.lock().unwrap_or_else(PoisonError::into_inner);
    access(&mut open)
}

/// Labels the node of a host that has `after` hooks, unless this run has already done so.
pub(super) async fn begin(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let has_hooks = Side::After.of(&cx.run, id).is_some() && hosts[id].facts.is_running_node();
    if !has_hooks || with_open(&cx.run, |open| open.contains_key(&id)) {
        return Ok(());
    }
    let label = Change::set_labels([(LABEL_PENDING_HOOKS, "true")]);
    Node::of(id, hosts)?.change(cx, id, &label).await?;
    let stage = Side::Before
        .of(&cx.run, id)
        .map_or(Stage::Out, |_| Stage::Leaving);
    with_open(&cx.run, |open| open.insert(id, stage));
    Ok(())
}

/// Runs the hooks of one side. A failure stops the run, even if the host could be excluded.
pub(super) async fn run(
    cx: &Context<ClusterDomain>,
    id: HostId,
    side: Side,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let ran = async {
        let ran = run_hooks::run(cx, id, &hosts[id].facts, side.commands(&cx.run, id));
        ran.await.map_err(|failure| Failure {
            message: format!("`hooks.maintenance.{}`: {}", side.key(), failure.message),
            ..failure
        })?;
        if side == Side::Before {
            with_open(&cx.run, |open| {
                open.get_mut(&id).map(|stage| *stage = Stage::Out)
            });
            return Ok(());
        }
        with_open(&cx.run, |open| open.remove(&id));
        let unlabel = Change::Label([(LABEL_PENDING_HOOKS.to_owned(), None)].into());
        Node::of(id, hosts)?.change(cx, id, &unlabel).await
    };
    ran.await.map_err(|mut failure: Failure| {
        // The manager would retry the step, and hooks may not be idempotent.
        failure.unreachable = false;
        failure.stopping_run()
    })
}

/// Runs the `after` hooks of a host that was not changed, if its `before` hooks have succeeded.
/// Otherwise, each worker that a run skips would stay out of service. Returns whether they ran.
pub(super) async fn undo(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<bool, Failure> {
    if with_open(&cx.run, |open| open.get(&id) != Some(&Stage::Out)) {
        return Ok(false);
    }
    let ran = run(cx, id, Side::After, hosts).await;
    ran.inspect_err(|_| cx.stop.gracefully(StopReason::Failed))?;
    Ok(true)
}

/// Predicts that the `after` hooks of a host remove the label of its node.
pub(super) fn predict_end(id: HostId, hosts: &mut Hosts) {
    // A phase that sees only this host cannot update the managers' list of nodes.
    if has_pending_hooks(hosts, id) {
        hosts[id].notes.has_completed_hooks = true;
    }
    let Some(node) = hosts[id].facts.node_id().map(str::to_owned) else {
        return;
    };
    let listing = hosts.facts().filter(|(_, facts)| {
        let listed = facts.nodes.get(&node);
        listed.is_some_and(|listed| listed.labels.contains_key(LABEL_PENDING_HOOKS))
    });
    for manager in Vec::from_iter(listing.map(|(manager, _)| manager)) {
        if let Some(listed) = hosts[manager].facts.nodes.get_mut(&node) {
            listed.labels.remove(LABEL_PENDING_HOOKS);
        }
    }
}

/// Returns the hint for those hosts in `down` that wait for their hooks, if there are any.
pub(crate) fn way_back(hosts: &Hosts, down: &[HostId]) -> Option<String> {
    let pending = down
        .iter()
        .filter(|id| hosts.cluster.pending_hooks.contains(id));
    let only = &Vec::from_iter(pending.map(|id| hosts.run.name(*id)));
    let options = &["--", IDLE_COMMAND].map(str::to_owned);
    (!only.is_empty()).then(|| {
        format!(
            "`hooks.maintenance.after` has not completed on {} (node label `{LABEL_PENDING_HOOKS}`): \
             correct the cause and run `{}`",
            phase::fold::some(only),
            hosts.run.config.command_line(Suggest::Roll { only, options })
        )
    })
}

/// Warns about the hosts whose `after` hooks an earlier run has not completed.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let pending = hosts.cluster.pending_hooks.iter();
    let warning = |id: &HostId| CheckId::PendingHooks.warning(*id, PENDING, hint(&hosts.run));
    pending.map(warning).collect()
}

fn hint(run: &Run) -> String {
    let apply = run.config.command_line(Suggest::Apply);
    format!("when the host is healthy, run `{apply}` or `roll` this host to complete them")
}

/// Warns about the hosts whose `after` hooks this run has not completed, however it has ended.
pub(crate) struct ReportPendingHooks;

#[async_trait]
impl Closing<ClusterDomain> for ReportPendingHooks {
    fn id(&self) -> &'static str {
        "report-pending-hooks"
    }

    async fn close(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &HostState<ClusterDomain>,
    ) -> Result<(), Failure> {
        let report =
            |stage: &mut Stage| std::mem::replace(stage, Stage::Reported) != Stage::Reported;
        if with_open(&cx.run, |open| open.get_mut(&id).is_some_and(report)) {
            cx.warn(Some(id), PENDING, Some(&hint(&cx.run)));
        }
        Ok(())
    }
}
