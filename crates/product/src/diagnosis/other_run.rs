//! What a run that holds the lock explains. It takes hosts out of service on purpose, so its work
//! must not be reported as damage, or as the leftovers of an earlier run. A repair would disturb it.

use std::collections::BTreeSet;

use config::Suggest;
use phase::Finding;
use phase::lock::LockRecord;
use phase::phases::Severity;

use crate::check_id::CheckId;
use crate::facts::{LABEL_DOWNTIME, LABEL_DRAINED, Node};
use crate::maintenance::agenda::labels::LABEL_FAILED;
use crate::overlay::LABEL_NETWORK;
use crate::run::lock::holder;
use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::host_of;

/// The warnings that a healthy rollout causes.
const EXPECTED: [CheckId; 9] = [
    CheckId::NodeInactive,
    CheckId::LeftDrained,
    CheckId::PendingHooks,
    CheckId::UnfinishedDowntime,
    CheckId::UnfinishedRoll,
    CheckId::MissingMount,
    CheckId::OverlayNetwork,
    CheckId::MissingReplicas,
    CheckId::WorkloadUnproven,
];

/// A node has one of these during its turn.
const TURN_LABELS: [&str; 4] = [LABEL_DRAINED, LABEL_DOWNTIME, LABEL_NETWORK, LABEL_FAILED];

/// The commands that restart managers.
const ROLLOUTS: [&str; 3] = ["apply", "patch", "roll"];

/// What the restart of a manager causes elsewhere.
const OF_ELECTION: [CheckId; 7] = [
    CheckId::NoLeader,
    CheckId::ClusterUnknown,
    CheckId::NodeState,
    CheckId::WorkloadsUnknown,
    CheckId::OverlayUnknown,
    CheckId::MkeNodeReady,
    CheckId::Etcd,
];

/// The work of the run that holds the lock.
pub(crate) struct LiveRun {
    record: LockRecord,
    /// The names of the hosts whose turn it is.
    changing: BTreeSet<String>,
    /// The checks that fail on other hosts meanwhile.
    side_effects: Vec<CheckId>,
}

impl LiveRun {
    pub(crate) fn of(hosts: &Hosts) -> Option<Self> {
        let mut live = Self {
            record: holder(hosts)?.clone(),
            changing: BTreeSet::new(),
            side_effects: Vec::new(),
        };
        if !ROLLOUTS.contains(&&*live.record.command) {
            return Some(live);
        }
        let (run, cluster) = (&hosts.run, &hosts.cluster);
        let has_turn = |node: &Node| TURN_LABELS.iter().any(|it| node.labels.contains_key(*it));
        let nodes = cluster.nodes.iter().filter(|(_, node)| has_turn(node));
        let changing: Vec<_> = nodes.filter_map(|(id, _)| host_of(hosts, id)).collect();
        live.changing = changing.iter().map(|id| run.name(*id).to_owned()).collect();
        // During an election, no manager shows whose turn it is.
        if cluster.nodes.is_empty() {
            let managers = run.managers().into_iter();
            live.changing = managers.map(|id| run.name(id).to_owned()).collect();
        }
        if cluster.nodes.is_empty() || changing.iter().any(|id| run.is_manager(*id)) {
            live.side_effects.extend(OF_ELECTION);
            // The workers find each other through the gossip of the only manager.
            let is_alone = run.managers().len() == 1;
            live.side_effects
                .extend(is_alone.then_some(CheckId::OverlayNetwork));
        }
        Some(live)
    }

    /// Returns whether the run explains a finding of the cluster, or of the host with this name,
    /// even if it is an error.
    pub(crate) fn explains(&self, name: Option<&str>, id: &str) -> bool {
        name.is_some_and(|name| self.changing.contains(name))
            || self.side_effects.iter().any(|check| check.as_str() == id)
    }

    /// Returns whether any healthy rollout causes the warning with this id.
    pub(crate) fn expects_warning(id: &str) -> bool {
        EXPECTED.iter().any(|check| check.as_str() == id)
    }

    /// For a command that changes hosts: drops the expected warnings, and names the run in the
    /// hints of errors, which still stop that command.
    ///
    /// No warning is lost: if the holder turns out to be dead, the command takes over its lock, and
    /// then checks again.
    pub(super) fn discount(&self, findings: &mut Vec<Finding>) {
        findings.retain(|it| it.severity == Severity::Error || !Self::expects_warning(it.id));
        for finding in findings.iter_mut() {
            if let (Severity::Error, Some(hint)) = (finding.severity, &mut finding.hint) {
                *hint = format!(
                    "the running `{}` may be the cause, so wait until it has ended. Otherwise, {hint}",
                    self.record.command
                );
            }
        }
    }

    /// For `status`: returns the hint of a problem that the run can have caused.
    pub(crate) fn hint(&self) -> String {
        let command = &self.record.command;
        format!("the running `{command}` may be the cause; wait until it has ended")
    }

    /// For `status`: returns the warning that names the run.
    pub(crate) fn finding(&self, run: &Run) -> Finding {
        let by = &self.record;
        let message = format!(
            "`{}` has been running `launchpad {}` on this cluster since {}",
            by.owner, by.command, by.started_at
        );
        let hint = format!(
            "run `{}` again after that run has ended. If it was killed, its lock expires within a minute",
            run.config.command_line(Suggest::Status)
        );
        CheckId::OtherRun.warning(None, message, hint)
    }
}
