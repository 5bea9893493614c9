//! Decides what `roll` and `patch` have left to do on each host, and which hosts go first.
//!
//! The run changes the labels that this depends on. The agenda is therefore made once for each
//! plan, and the phases carry it.
//!
//! | module | contents |
//! |---|---|
//! | `labels` | the format of those labels |
//! | `half_changed` | keeps the hosts out of service that lack their command or reboot |
//! | [`progress`] | writes the labels during a run |

pub(crate) mod half_changed;
pub(crate) mod labels;
pub mod progress;

use std::collections::{BTreeMap, BTreeSet};

use phase::{Domain as _, FirstPlan, HostId};

use self::half_changed::has_rebooted;
use self::labels::{Pending, Stage};
use crate::baseline;
use crate::facts::{Availability, Facts, LABEL_DRAINED, LABEL_PAUSED, Node, NodeState};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::maintenance::patch;
use crate::run::{ClusterDomain, Hosts, Job};
use crate::swarm::unlisted_nodes::node_of;
use crate::workloads::has_open_record;

/// The hosts that get a turn.
#[derive(Debug, Default)]
pub struct Agenda(BTreeMap<HostId, Turn>);

#[derive(Debug)]
pub(crate) struct Turn {
    /// `None` if the host is not in the swarm, or if no manager lists the nodes.
    pub(crate) node: Option<String>,
    pub(crate) work: Work,
    /// Set if an earlier run has stopped in the middle of this host's turn.
    pub(crate) interruption: Option<Interruption>,
    /// Whether an earlier run has drained or paused the node, and only a successful turn returns it.
    pub(crate) is_drained: bool,
    pub(crate) is_first: bool,
    /// Whether the command runs as root: with `--sudo`, or if the roll that is resumed had it.
    pub(crate) is_elevated: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    All,
    /// The command has succeeded, and the reboot is missing.
    Reboot,
    /// Only the return to service is missing.
    Finish,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    DuringCommand,
    AfterCommand,
}

/// What a selected host needs, apart from the completion of an interrupted turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// The run cannot change this host.
    Exempt,
    Nothing,
    Turn,
    FirstTurn,
}

impl Agenda {
    pub fn of(hosts: &Hosts) -> Self {
        let (job, rolls) = (hosts.run.roll(), labels::rolls(hosts));
        let own = labels::own_key(hosts).and_then(|key| rolls.get(key.as_str()));
        let was_elevated = own.is_some_and(|own| own.values().any(|it| it.is_elevated));
        let half_changed = half_changed::all(hosts);
        let mut turns = BTreeMap::new();
        for id in hosts.run.ids().filter(|id| hosts.run.may_change(*id)) {
            let listed = node_of(hosts, id).and_then(|id| hosts.cluster.nodes.get_key_value(id));
            let pending = listed.and_then(|(id, _)| own?.get(id.as_str()));
            // Without a node there is no record, which does not show that the host is done.
            let is_known = listed.is_some_and(|(_, node)| {
                pending.is_some() || !own.is_some_and(|own| labels::is_newer(node, own))
            });
            let work = match job.resumes && is_known {
                true => remaining_work(hosts, id, pending),
                false => Some(Work::All),
            };
            let Some(work) = work else { continue };
            let interruption = listed.and_then(|(_, node)| interruption(node, pending));
            // The reboot of another roll may be missing.
            let of_other_roll = half_changed
                .contains_key(&id)
                .then_some(Interruption::AfterCommand);
            let interruption = interruption.or(of_other_roll);
            let is_unfinished = interruption.is_some() || baseline::is_broken(&hosts.run, id);
            // `return-nodes` skips a node that is down, and this turn may be its repair.
            let stays = |node: &Node| is_unfinished || node.state != NodeState::Ready;
            let need = match hosts.run.inputs.job {
                Job::Patch(_) => patch::need(hosts, id, listed.map(|(_, node)| node)),
                _ => Need::Turn,
            };
            if need == Need::Exempt || need == Need::Nothing && interruption.is_none() {
                continue;
            }
            let turn = Turn {
                node: listed.map(|(id, _)| id.clone()),
                work,
                interruption,
                is_drained: listed.is_some_and(|(_, it)| is_drained(it) && stays(it)),
                is_first: is_unfinished || need == Need::FirstTurn,
                is_elevated: job.is_elevated || job.resumes && was_elevated,
            };
            turns.insert(id, turn);
        }
        // A quorum, the limit on unavailable workers or a workload may depend on a damaged host, so
        // it must not wait behind the interrupted ones. Their phases order both by the usual rules.
        if turns.values().any(|turn| turn.is_first) {
            for (id, turn) in &mut turns {
                turn.is_first |= needs_repair(hosts, *id, turn);
            }
        }
        Self(turns)
    }

    /// Returns the ids of the nodes that only their own turn returns to service.
    pub fn drained_nodes(&self) -> BTreeSet<String> {
        let drained = self.0.values().filter(|turn| turn.is_drained);
        drained.filter_map(|turn| turn.node.clone()).collect()
    }

    /// Returns a preliminary plan if the roll is resumed while MKE is still starting on a rebooted
    /// manager. The outages of pods can be planned only once MKE answers.
    pub fn first_plan(&self, hosts: &Hosts) -> Option<FirstPlan> {
        if !Kubernetes::is_used(hosts) || responding_manager(hosts).is_some() {
            return None;
        }
        let finishing = self.turns().filter(|(_, turn)| turn.work == Work::Finish);
        let managers = finishing.filter(|(id, _)| hosts.run.is_manager(*id));
        let managers: BTreeSet<HostId> = managers.map(|(id, _)| id).collect();
        let takes_down = |turn: &Turn| turn.work != Work::Finish && turn.node.is_some();
        (!managers.is_empty() && self.0.values().any(takes_down)).then(|| FirstPlan {
            hosts: managers,
            reason: "MKE does not answer yet".to_owned(),
        })
    }

    pub(crate) fn turn(&self, id: HostId) -> Option<&Turn> {
        self.0.get(&id)
    }

    pub(crate) fn runs_command(&self, id: HostId) -> bool {
        self.turn(id).is_some_and(|turn| turn.work == Work::All)
    }

    pub(crate) fn turns(&self) -> impl Iterator<Item = (HostId, &Turn)> {
        self.0.iter().map(|(id, turn)| (*id, turn))
    }

    pub(crate) fn nodes(&self) -> BTreeSet<&str> {
        let turns = self.0.values();
        turns.filter_map(|turn| turn.node.as_deref()).collect()
    }
}

/// Returns `None` if `--resume` skips the host.
fn remaining_work(hosts: &Hosts, id: HostId, pending: Option<&Pending>) -> Option<Work> {
    let job = hosts.run.roll();
    let Some(pending) = pending else {
        // The host is out of service, and the others must not go down before it is back.
        let has_hooks = hosts.cluster.pending_hooks.contains(&id);
        return has_hooks.then_some(Work::Finish);
    };
    Some(match &pending.stage {
        Stage::Labelling | Stage::Waiting => Work::All,
        Stage::Changed { boot_id } if job.reboots && !has_rebooted(hosts.facts_of(id), boot_id) => {
            Work::Reboot
        }
        Stage::Changed { .. } => Work::Finish,
    })
}

fn interruption(node: &Node, pending: Option<&Pending>) -> Option<Interruption> {
    if labels::failed_command(node).is_some() {
        return Some(Interruption::DuringCommand);
    }
    matches!(pending?.stage, Stage::Changed { .. }).then_some(Interruption::AfterCommand)
}

fn is_drained(node: &Node) -> bool {
    let is_paused =
        node.availability == Availability::Pause && node.labels.contains_key(LABEL_PAUSED);
    node.labels.contains_key(LABEL_DRAINED)
        && (node.availability == Availability::Drain || is_paused)
}

fn needs_repair(hosts: &Hosts, id: HostId, turn: &Turn) -> bool {
    let is_damaged =
        |facts: &Facts| ClusterDomain::is_down(hosts, id) || !facts.member_health().is_healthy();
    let node = turn.node.as_ref().map(|id| &hosts.cluster.nodes[id]);
    hosts.facts_of(id).is_some_and(is_damaged) || node.is_some_and(has_open_record)
}
