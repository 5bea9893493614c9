//! Tracks how far a `roll` has come, and stores that in the labels of the nodes.
//!
//! A label that cannot be written never stops the run: the command may have stopped the only
//! manager, or may be its repair. The label is then written with the next one, or at the end.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use phase::{AnyStep, Context, Disruption, Failure, HostId, Target};
use serde::Serialize;

use super::Agenda;
use super::labels::{self, LABEL_FAILED, Origin, Pending, PendingNodes, Rolls, Stage};
use crate::check_id::CheckId;
use crate::run::retry::retry_within;
use crate::run::{ClusterDomain, Hosts, Job, Run};
use crate::swarm::node_changes::{NodeLabels, NodeQueue};

/// Long enough for an election. A host may be out of service meanwhile.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// What has happened on a host in this run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Milestone {
    CommandStarted,
    /// The command has succeeded, or there is none and the reboot begins.
    Changed,
    /// The command has scheduled a shutdown, so the host is finished only after a reboot.
    ShutdownScheduled,
    /// The command has taken the engine out of its channel, which counts as a failure.
    LeftChannel,
    Rebooted,
}

#[derive(Default)]
struct Progress {
    state: Mutex<State>,
    /// Held while labels are written, so that an older value cannot overtake a newer one.
    writing: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// The label of this roll. `None` without a swarm, and for `patch`.
    key: Option<String>,
    origin: Origin,
    has_begun: bool,
    unfinished: BTreeMap<HostId, Unfinished>,
    unwritten: NodeLabels,
    /// One node, with the label that says that the others are being labelled. That label is written
    /// first, and replaced last, so that `--resume` recognises a run that was killed in between.
    opening: Option<(String, String)>,
}

struct Unfinished {
    node: Option<String>,
    pending: Pending,
    milestone: Option<Milestone>,
}

fn with_state<T>(run: &Run, access: impl FnOnce(&mut State) -> T) -> T {
    let progress = run.cache::<Progress>();
    let state = progress.state.lock();
    access(&mut state.unwrap_or_else(PoisonError::into_inner))
}

/// Notes the labels that the first step of a plan will write.
pub(crate) fn prepare(hosts: &Hosts) {
    if matches!(hosts.run.inputs.job, Job::Roll(_) | Job::Patch(_)) {
        with_state(&hosts.run, |state| *state = State::of(hosts));
    }
}

impl State {
    fn of(hosts: &Hosts) -> Self {
        let job = hosts.run.roll();
        let agenda = Agenda::of(hosts);
        let rolls = labels::rolls(hosts);
        let mut state = Self {
            key: labels::own_key(hosts),
            origin: Origin::of(&hosts.run),
            ..Self::default()
        };
        let own = state.key.as_deref().and_then(|it| rolls.get(it));
        let resumed = own.filter(|_| job.resumes);
        let newest_node = newest_node(hosts, &agenda, resumed);
        for (id, turn) in agenda.turns() {
            let earlier = turn.node.as_deref().and_then(|node| own?.get(node));
            let mut pending = match earlier {
                Some(earlier) if job.resumes => earlier.clone(),
                _ => Pending {
                    origin: state.origin.clone(),
                    reboots: job.reboots,
                    stage: Stage::Waiting,
                    ..Pending::default()
                },
            };
            pending.is_elevated = turn.is_elevated;
            pending.newest_node = newest_node.clone().or(pending.newest_node);
            let unfinished = Unfinished {
                node: turn.node.clone(),
                pending,
                milestone: None,
            };
            state.unfinished.insert(id, unfinished);
        }
        if !job.resumes && state.key.is_some() {
            state.start_over(&agenda, &rolls);
        }
        if let Some(resumed) = resumed {
            state.update(resumed, newest_node);
        }
        state
    }

    /// Labels the nodes that have joined since a resumed roll began, and tells the other labels of them.
    fn update(&mut self, resumed: &PendingNodes<'_>, newest_node: Option<String>) {
        let Some(key) = self.key.clone() else { return };
        let mut labels = resumed.clone();
        for pending in labels.values_mut() {
            pending.newest_node = newest_node.clone().or(pending.newest_node.take());
        }
        let own = self.unfinished.values();
        labels.extend(own.filter_map(|it| Some((it.node.as_deref()?, it.pending.clone()))));
        labels.retain(|node, pending| resumed.get(node) != Some(pending));
        let labels: Vec<_> = labels
            .iter()
            .map(|(node, it)| (node.to_string(), text(it)))
            .collect();
        for (node, label) in labels {
            self.set(&node, &key, Some(label));
        }
    }

    /// Labels all selected nodes, and removes the labels of replaced rolls.
    fn start_over(&mut self, agenda: &Agenda, rolls: &Rolls<'_>) {
        let selected = agenda.nodes();
        let replaced = rolls
            .iter()
            .filter(|(_, nodes)| nodes.keys().all(|id| selected.contains(id)));
        for (key, nodes) in replaced {
            for node in nodes.keys() {
                self.set(node, key, None);
            }
        }
        for (id, _) in agenda.turns() {
            self.store(id);
        }
        let labelling = Pending {
            origin: self.origin.clone(),
            ..Pending::default()
        };
        if selected.len() > 1 {
            let first = selected.first();
            self.opening = first.map(|node| ((*node).to_owned(), text(&labelling)));
        }
    }

    fn set(&mut self, node: &str, key: &str, value: Option<String>) {
        let labels = self.unwritten.entry(node.to_owned()).or_default();
        labels.insert(key.to_owned(), value);
    }

    /// Queues the pending label of a host.
    fn store(&mut self, id: HostId) {
        let host = &self.unfinished[&id];
        if let (Some(node), Some(key)) = (host.node.clone(), self.key.clone()) {
            self.set(&node, &key, Some(text(&host.pending)));
        }
    }

    fn reach(&mut self, id: HostId, milestone: Milestone, boot_id: &str) {
        let Some(host) = self.unfinished.get_mut(&id) else {
            return;
        };
        host.milestone = Some(milestone);
        let mut failed = None;
        match milestone {
            Milestone::CommandStarted | Milestone::LeftChannel => {
                host.pending.stage = Stage::Waiting;
                failed = Some(text(&self.origin));
            }
            Milestone::Changed => {
                let boot_id = boot_id.to_owned();
                host.pending.stage = Stage::Changed { boot_id };
            }
            Milestone::ShutdownScheduled => host.pending.reboots = true,
            // The boot id shows it.
            Milestone::Rebooted => return,
        }
        if let Some(node) = host.node.clone() {
            self.set(&node, LABEL_FAILED, failed);
        }
        self.store(id);
    }

    fn finish(&mut self, id: HostId) {
        let node = self.unfinished.remove(&id).and_then(|host| host.node);
        let Some(node) = node else { return };
        if let Some(key) = self.key.clone() {
            self.set(&node, &key, None);
        }
        self.set(&node, LABEL_FAILED, None);
    }
}

/// Returns when the newest node has joined, unless a `resumed` roll leaves out a node that it does not know.
fn newest_node(
    hosts: &Hosts,
    agenda: &Agenda,
    resumed: Option<&PendingNodes<'_>>,
) -> Option<String> {
    let (nodes, selected) = (&hosts.cluster.nodes, agenda.nodes());
    let mut left_out = nodes
        .iter()
        .filter(|(id, _)| !selected.contains(id.as_str()));
    if resumed.is_some_and(|roll| left_out.any(|(_, node)| labels::is_newer(node, roll))) {
        return None;
    }
    let newest = nodes.values().filter_map(|node| node.created_at).max();
    newest.map(|time| time.to_string())
}

fn text(value: &impl Serialize) -> String {
    serde_json::json!(value).to_string()
}

/// Returns the last milestone of a host in this run.
pub(crate) fn milestone(run: &Run, id: HostId) -> Option<Milestone> {
    with_state(run, |state| state.unfinished.get(&id)?.milestone)
}

/// Records a milestone of a host. `hosts` has its facts from before the reboot.
pub(crate) async fn reach(
    cx: &Context<ClusterDomain>,
    id: HostId,
    milestone: Milestone,
    hosts: &Hosts,
) {
    let boot_id = &hosts[id].facts.system.boot_id;
    with_state(&cx.run, |state| state.reach(id, milestone, boot_id));
    try_to_write(cx, id, hosts.cluster.leader).await;
}

/// Writes the labels during one turn.
pub(crate) struct Recorder {
    leader: Option<HostId>,
    steps_left: usize,
}

impl Recorder {
    /// Returns `None` unless `steps` are a turn of `roll` or `patch`.
    pub(crate) fn of(steps: &[AnyStep], hosts: &Hosts) -> Option<Self> {
        let is_turn = match hosts.run.inputs.job {
            Job::Roll(_) => true,
            // A download must not finish its host, which would remove the mark of a failure.
            Job::Patch(_) => steps.iter().any(|step| step.disruption > Disruption::Live),
            _ => false,
        };
        is_turn.then_some(Self {
            leader: hosts.cluster.leader,
            steps_left: steps.len(),
        })
    }

    pub(crate) async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) {
        self.leader = hosts.cluster.leader;
        with_state(&cx.run, |state| state.has_begun = true);
        try_to_write(cx, step.host, self.leader).await;
    }

    pub(crate) async fn after(&mut self, cx: &Context<ClusterDomain>, step: &AnyStep) {
        self.steps_left -= 1;
        // The host is back in service. Its workloads have a record of their own, for which the next
        // run waits.
        if self.steps_left == 0 && step.target == Target::Host {
            with_state(&cx.run, |state| state.finish(step.host));
            try_to_write(cx, step.host, self.leader).await;
        }
    }
}

/// Writes the labels that are left at the end of a run, and warns if that fails.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    let (Some(leader), true) = (
        hosts.cluster.leader,
        with_state(&cx.run, |state| state.has_begun),
    ) else {
        return;
    };
    if let Err(failure) = write(cx, leader, leader).await {
        cx.warn_of(
            CheckId::UnfinishedRoll.as_str(),
            None,
            format!("cannot record the progress of the roll in the cluster: {failure}"),
            Some("`status` and `--resume` may take hosts that are done for unfinished ones"),
        );
    }
}

async fn try_to_write(cx: &Context<ClusterDomain>, host: HostId, leader: Option<HostId>) {
    if let Some(leader) = leader {
        // The labels stay queued, and `conclude` reports a lasting failure.
        let _ = Box::pin(write(cx, host, leader)).await;
    }
}

/// Writes the queued labels. Retries are attributed to `host`.
async fn write(cx: &Context<ClusterDomain>, host: HostId, leader: HostId) -> Result<(), Failure> {
    let progress = cx.run.cache::<Progress>();
    let _writing = progress.writing.lock().await;
    let what = "record the progress of the roll";
    retry_within(cx, host, what, WRITE_TIMEOUT, || async {
        let result = write_through(&cx.run, leader).await;
        if result.is_err() {
            // The leader may be the host whose engine the command has stopped.
            for other in cx.run.managers().into_iter().filter(|id| *id != leader) {
                if write_through(&cx.run, other).await.is_ok() {
                    return Ok(());
                }
            }
        }
        result
    })
    .await
}

async fn write_through(run: &Run, manager: HostId) -> Result<(), Failure> {
    let opening = with_state(run, |state| state.opening.clone().zip(state.key.clone()));
    if let Some(((first, value), key)) = opening {
        let labels = [(key, Some(value))].into();
        write_batch(run, manager, [(first.clone(), labels)].into()).await?;
        let mut others = with_state(run, |state| state.unwritten.clone());
        others.remove(&first);
        write_batch(run, manager, others).await?;
    }
    let all = with_state(run, |state| state.unwritten.clone());
    write_batch(run, manager, all).await?;
    with_state(run, |state| state.opening = None);
    Ok(())
}

async fn write_batch(run: &Run, manager: HostId, batch: NodeLabels) -> Result<(), Failure> {
    let queue = run.cache::<NodeQueue>();
    let results = queue.label_all(&run.manager(manager)?, &batch).await?;
    with_state(run, |state| {
        // Other hosts may have queued newer values meanwhile.
        state.unwritten.retain(|node, labels| {
            !results.get(node).is_some_and(Result::is_ok) || *labels != batch[node]
        });
    });
    results.into_values().collect()
}

/// The work that a run has left.
#[derive(Debug, Default)]
pub struct Remaining {
    /// Whether the run has begun to change hosts. Otherwise, all other fields are empty.
    pub has_begun: bool,
    pub hosts: Vec<HostId>,
    /// Whether the labels name these hosts, so that `--resume` continues with them.
    pub is_recorded: bool,
    /// Whether the roll is safe to continue only with `--reboot`.
    pub needs_reboots: bool,
    /// The hosts on which the command has taken the engine out of its channel.
    pub outside_channel: Vec<HostId>,
}

impl Remaining {
    pub fn of(run: &Run) -> Self {
        with_state(run, |state| {
            if !state.has_begun {
                return Self::default();
            }
            let hosts = || state.unfinished.values();
            let outside = state.unfinished.iter();
            let outside = outside.filter(|(_, it)| it.milestone == Some(Milestone::LeftChannel));
            Self {
                has_begun: true,
                hosts: state.unfinished.keys().copied().collect(),
                is_recorded: state.key.is_some()
                    && state.opening.is_none()
                    && hosts().any(|host| host.node.is_some()),
                needs_reboots: hosts().any(|host| host.pending.reboots),
                outside_channel: outside.map(|(id, _)| *id).collect(),
            }
        })
    }
}
