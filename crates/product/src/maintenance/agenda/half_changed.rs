//! Keeps a host out of service while it lacks the command or the reboot of a `roll` or `patch`.
//!
//! `apply` leaves such a host alone, and fails at its end. `roll` and `patch` run only if their turn
//! completes the host.

use std::collections::BTreeMap;

use config::Suggest;
use configurer::Boot;
use phase::{Context, Failure, Finding, HostId, States};

use super::labels::{self, Origin, Stage};
use super::{Agenda, is_drained};
use crate::check_id::CheckId;
use crate::facts::{Facts, Node};
use crate::maintenance::hooks::IDLE_COMMAND;
use crate::run::{ClusterDomain, Hosts, Job, Run, lock};
use crate::swarm::unlisted_nodes::{host_of, node_of};

/// The unfinished work on one node.
pub(crate) struct HalfChange {
    origin: Origin,
    pub(crate) lacks: Lack,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lack {
    /// The command or the update has failed, or its result is unknown.
    Command,
    Reboot,
}

/// Returns the half-changed hosts.
pub(crate) fn all(hosts: &Hosts) -> BTreeMap<HostId, HalfChange> {
    let live = lock::holder(hosts).map(|by| by.run_id.as_str());
    let change = |id| {
        let node = hosts.cluster.nodes.get(node_of(hosts, id)?)?;
        Some((id, HalfChange::of(node, hosts.facts_of(id), live)?))
    };
    hosts.run.ids().filter_map(change).collect()
}

/// Returns the nodes that this run must leave drained, each with the reason.
pub(crate) fn held_back(
    run: &Run,
    nodes: &BTreeMap<String, Node>,
    hosts: &States<ClusterDomain>,
) -> BTreeMap<String, Failure> {
    if !matches!(run.inputs.job, Job::Apply(_)) || run.skips(CheckId::FailedCommand) {
        return BTreeMap::new();
    }
    let reason = |(id, node): (&String, &Node)| {
        let live = lock::holder_among(run, hosts.values().map(|host| &host.facts));
        let own = hosts
            .iter()
            .find(|(_, host)| host.facts.node_id() == Some(id));
        let facts = own.map(|(_, host)| &host.facts);
        let change = HalfChange::of(node, facts, live.map(|by| by.run_id.as_str()))?;
        let mut failure = Failure::new(change.message());
        failure.hint = own.map(|(host, _)| change.hint(run, *host));
        Some((id.clone(), CheckId::FailedCommand.failure(failure)))
    };
    let drained = nodes.iter().filter(|(_, node)| is_drained(node));
    drained.filter_map(reason).collect()
}

/// Returns the command line of a roll that only gives these hosts their turn, and a reboot if that lacks.
pub(crate) fn idle_roll(run: &Run, only: &[HostId], lacks: Option<Lack>) -> String {
    let reboot = (lacks == Some(Lack::Reboot)).then_some("--reboot");
    let options = reboot.into_iter().chain(["--", IDLE_COMMAND]);
    run.config.command_line(Suggest::Roll {
        only: &Vec::from_iter(only.iter().map(|host| run.name(*host))),
        options: &Vec::from_iter(options.map(str::to_owned)),
    })
}

/// Returns whether a host is known to have left the boot `earlier`.
pub(super) fn has_rebooted(facts: Option<&Facts>, earlier: &str) -> bool {
    let now = facts.and_then(|facts| Boot::parse(&facts.system.boot_id));
    let both = now.zip(Boot::parse(earlier));
    both.is_some_and(|(now, earlier)| now.is_after(&earlier))
}

impl HalfChange {
    /// `live` is the id of the run that holds the lock.
    fn of(node: &Node, facts: Option<&Facts>, live: Option<&str>) -> Option<Self> {
        let lacks_reboot = |pending: labels::Pending| match &pending.stage {
            Stage::Changed { boot_id } if pending.reboots && !has_rebooted(facts, boot_id) => {
                Some((pending.origin, Lack::Reboot))
            }
            _ => None,
        };
        let failed = labels::failed_command(node).map(|origin| (origin, Lack::Command));
        let (origin, lacks) = failed.or_else(|| labels::pending(node).find_map(lacks_reboot))?;
        // The mark is set before the command starts, so that of a live run is no failure.
        (Some(origin.run_id.as_str()) != live).then_some(Self { origin, lacks })
    }

    fn message(&self) -> String {
        let run = self.origin.describe();
        match self.lacks {
            Lack::Command if self.origin.is_patch => format!("{run} has not succeeded here"),
            Lack::Command => format!("the command of {run} has not succeeded here"),
            Lack::Reboot => format!("the host still lacks the reboot of {run}"),
        }
    }

    fn hint(&self, run: &Run, host: HostId) -> String {
        let by_hand = idle_roll(run, &[host], Some(self.lacks));
        let first = match self.lacks {
            Lack::Reboot => {
                return format!("repeat that roll with `--resume`, or run `{by_hand}`");
            }
            Lack::Command if self.origin.is_patch => format!(
                "correct the cause, and run `{}` from another machine than this host",
                run.config.command_line(Suggest::Patch)
            ),
            Lack::Command => {
                "check what the command has changed, and repeat that roll with `--resume`"
                    .to_owned()
            }
        };
        format!("{first}. If you have repaired the host by hand, run `{by_hand}`")
    }

    fn error(&self, run: &Run, host: HostId) -> Finding {
        CheckId::FailedCommand.error(host, self.message(), self.hint(run, host))
    }
}

pub(crate) fn for_status(hosts: &Hosts) -> Vec<Finding> {
    let error = |(host, change): (HostId, HalfChange)| change.error(&hosts.run, host);
    all(hosts).into_iter().map(error).collect()
}

/// Announces what `apply` does with each half-changed node that is drained.
pub(crate) fn before_apply(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let finding = |(host, change): (HostId, HalfChange)| {
        let node = node_of(hosts, host).filter(|id| is_drained(&hosts.cluster.nodes[*id]))?;
        let state = match hosts.cluster.stays_drained(node) || !run.may_change(host) {
            true => "stays drained, because",
            false => "returns to service, although",
        };
        let message = format!("the node {state} {}", change.message());
        Some(CheckId::FailedCommand.warning(host, message, change.hint(run, host)))
    };
    all(hosts).into_iter().filter_map(finding).collect()
}

/// Refuses a `roll` that would return a host without completing it, and a `patch` that would spread an
/// update which has failed.
pub(crate) fn before_rollout(hosts: &Hosts) -> Vec<Finding> {
    let (run, found) = (&hosts.run, all(hosts));
    if found.is_empty() {
        return Vec::new();
    }
    let agenda = Agenda::of(hosts);
    let is_repair = run
        .ids()
        .all(|id| !run.may_change(id) || found.contains_key(&id));
    let is_refused = |host: HostId, change: &HalfChange| {
        let Some(command) = run.roll_command() else {
            // A `patch` that was killed during its drain leaves a mark without an origin.
            let is_update = change.origin.is_patch || change.origin.operator.is_empty();
            return !is_update || agenda.turn(host).is_none();
        };
        let is_completed = match change.lacks {
            Lack::Reboot => agenda.turn(host).is_some() && run.roll().reboots,
            // Another command may be the corrected one of a `roll`, but only a repair replaces an update.
            Lack::Command => {
                agenda.runs_command(host)
                    && !command.is_empty()
                    && (is_repair || !change.origin.is_patch)
            }
        };
        run.may_change(host) && !is_completed
    };
    let refused = found.iter().filter(|(id, it)| is_refused(**id, it));
    refused.map(|(id, it)| it.error(run, *id)).collect()
}

/// Fails an `apply` that has left a selected host half changed.
pub(crate) fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let held_back = hosts.cluster.held_back.iter();
    let left = held_back.filter_map(|(node, reason)| Some((host_of(hosts, node)?, reason)));
    let left: BTreeMap<_, _> = left.filter(|(host, _)| cx.run.may_change(*host)).collect();
    let Some(first) = left.values().next() else {
        return in_service(cx, hosts);
    };
    let names: Vec<&str> = left.keys().map(|host| cx.run.name(*host)).collect();
    let failure = Failure {
        message: format!(
            "half-changed hosts stay drained: {}",
            phase::fold::some(&names)
        ),
        causes: vec![format!("{}: {}", names[0], first.message)],
        ..(*first).clone()
    };
    cx.enforce(None, failure)
}

/// Like [`conclude`], for a host whose command has failed before any drain.
fn in_service(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let run = &cx.run;
    if !matches!(run.inputs.job, Job::Apply(_)) || run.skips(CheckId::FailedCommand) {
        return Ok(());
    }
    let mut all = all(hosts).into_iter();
    match all.find(|(host, _)| run.may_change(*host)) {
        Some((host, change)) => Err(change.error(run, host).into_failure(&cx.roster)),
        None => Ok(()),
    }
}
