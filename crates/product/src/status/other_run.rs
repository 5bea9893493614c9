//! Excuses what a run that holds the lock is changing. It takes hosts out of service on purpose, and a
//! repair would disturb it.

use std::collections::BTreeSet;

use config::Suggest;

use super::problem::{Level, Problems};
use crate::check_id::CheckId;
use crate::diagnosis::other_run::is_expected;
use crate::facts::{LABEL_DOWNTIME, LABEL_DRAINED, Node};
use crate::maintenance::agenda::labels::LABEL_FAILED;
use crate::overlay::LABEL_NETWORK;
use crate::run::Hosts;
use crate::run::lock::holder;
use crate::swarm::unlisted_nodes::host_of;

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

/// The work of a live run. Empty without one.
#[derive(Default)]
pub(super) struct LiveRun {
    /// The names of the hosts whose turn it is.
    changing: BTreeSet<String>,
    /// The checks that fail on other hosts meanwhile.
    side_effects: Vec<CheckId>,
}

impl LiveRun {
    pub(super) fn of(hosts: &Hosts) -> Self {
        let mut live = Self::default();
        if !holder(hosts).is_some_and(|by| ROLLOUTS.contains(&&*by.command)) {
            return live;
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
        live
    }

    /// Returns whether the run explains a problem of the cluster, or of the host with this name.
    pub(super) fn explains(&self, name: Option<&str>, id: &str) -> bool {
        name.is_some_and(|name| self.changing.contains(name))
            || self.side_effects.iter().any(|check| check.as_str() == id)
    }
}

/// Replaces the hints of the problems so far that the run can have caused.
pub(super) fn check(hosts: &Hosts, problems: &mut Problems<'_>) {
    let Some(by) = holder(hosts) else { return };
    let message = format!(
        "`{}` has been running `launchpad {}` on this cluster since {}",
        by.owner, by.command, by.started_at
    );
    for problem in problems.iter_mut() {
        problem.is_passing |= problem.level == Level::Warning && is_expected(problem.id);
        if problem.level == Level::Error || problem.is_passing {
            problem.hint = format!(
                "the running `{}` may be the cause; wait until it has ended",
                by.command
            );
        }
    }
    let hint = format!(
        "run `{}` again after that run has ended. If it was killed, its lock expires within a minute",
        hosts.run.config.command_line(Suggest::Status)
    );
    problems.prepend(CheckId::OtherRun.warning(None, message, hint));
}
