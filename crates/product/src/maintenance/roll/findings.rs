//! Reports unfinished rolls and failed commands, and checks that `--resume` has a roll to continue.

use std::collections::BTreeMap;

use config::Suggest;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{LABEL_DRAINED, Node, NodeState};
use crate::maintenance::agenda::Agenda;
use crate::maintenance::agenda::labels::{self, Origin, PendingNodes, Rolls, Stage};
use crate::maintenance::hooks::IDLE_COMMAND;
use crate::run::{Hosts, Job, lock};
use crate::swarm::unlisted_nodes::node_of;

/// The number of hosts that a command line in a hint may list.
const NAMED_HOSTS: usize = 10;

/// Names the hosts of each unfinished roll, and those on which a command has failed.
pub(crate) fn for_status(hosts: &Hosts) -> Vec<Finding> {
    let rolls = Rolls::of(hosts);
    // The mark is set before the command starts, so that of a live run is no failure.
    let live = lock::holder(hosts).map(|by| &by.run_id);
    let mut failed: BTreeMap<HostId, Origin> = listed(hosts)
        .filter_map(|(host, _, node)| Some((host, labels::failed_command(node)?)))
        .filter(|(_, origin)| Some(&origin.run_id) != live)
        .collect();
    let mut found = Vec::new();
    for nodes in rolls.unfinished.values() {
        let pending = listed(hosts).filter(|(_, id, _)| nodes.contains_key(id));
        let pending: Vec<HostId> = pending.map(|(host, _, _)| host).collect();
        let failed = pending.iter().filter(|host| failed.remove(host).is_some());
        let failed: Vec<&str> = failed.map(|host| hosts.run.name(*host)).collect();
        let origin = latest(nodes);
        let mut message = format!("{} has not finished here", origin.describe());
        let run = match origin.run_id.as_str() {
            "" => String::new(),
            id => format!(" (run {id})"),
        };
        // The command may have caused the stop, and may have been undone since.
        let only = Vec::from_iter(pending.iter().map(|host| hosts.run.name(*host)));
        let abandon = match only.len() {
            ..=NAMED_HOSTS => format!("run `{}`", idle_roll(hosts, &only)),
            _ => format!("roll `{IDLE_COMMAND}` on these hosts"),
        };
        let mut hint = format!(
            "to continue, repeat its command line{run} with `--resume`; to abandon it, {abandon}"
        );
        if !failed.is_empty() {
            let failed = phase::fold::some(&failed);
            message = format!("{message}, and a command has not succeeded on {failed}");
            hint = format!("check what the command has changed on {failed}; {hint}");
        }
        let warning = |host: &HostId| CheckId::UnfinishedRoll.warning(*host, &message, &hint);
        found.extend(pending.iter().map(warning));
    }
    for (host, origin) in failed {
        if origin.is_patch {
            let message = format!("{} has not finished here", origin.describe());
            let patch = hosts.run.config.command_line(Suggest::Patch);
            let hint = format!("correct the cause, and run `{patch}`, which starts with this host");
            found.push(CheckId::FailedCommand.warning(host, message, hint));
            continue;
        }
        let roll = idle_roll(hosts, &[hosts.run.name(host)]);
        found.push(CheckId::FailedCommand.warning(
            host,
            format!("the command of {} has not succeeded", origin.describe()),
            format!(
                "check on the host what the command has changed, and roll it again. If you have \
                 completed it by hand, run `{roll}`"
            ),
        ));
    }
    found
}

/// Returns the command line of a roll that only gives these hosts their turn.
fn idle_roll(hosts: &Hosts, only: &[&str]) -> String {
    let options = &["--", IDLE_COMMAND].map(str::to_owned);
    hosts
        .run
        .config
        .command_line(Suggest::Roll { only, options })
}

/// Returns whether the command of a `roll` has not succeeded on a node.
pub(crate) fn has_failed_command(node: &Node) -> bool {
    labels::failed_command(node).is_some()
}

/// Warns if a run puts workloads on a host on which a command has failed, without running a command
/// there first.
pub(crate) fn failed_commands(hosts: &Hosts) -> Vec<Finding> {
    let is_roll = matches!(hosts.run.inputs.job, Job::Roll(_) | Job::Patch(_));
    let agenda = if is_roll {
        Agenda::of(hosts)
    } else {
        Agenda::default()
    };
    let finding = |(host, id, node): (HostId, &str, &Node)| {
        let origin = labels::failed_command(node)?;
        let only_reboots = hosts.run.roll_command().is_some_and(<[_]>::is_empty);
        if agenda.runs_command(host) && !only_reboots {
            return None;
        }
        let (check, state) = if !node.labels.contains_key(LABEL_DRAINED) {
            is_roll.then_some((CheckId::FailedCommand, "is in service"))?
        } else if node.state == NodeState::Ready && hosts.cluster.is_selected(id) {
            (CheckId::LeftDrained, "returns to service")
        } else {
            return None;
        };
        let message = format!(
            "the node {state}, although the command of {} may have stopped halfway there",
            origin.describe()
        );
        let hint = "check on the host what the command has changed, and roll it again if necessary";
        Some(check.warning(host, message, hint))
    };
    listed(hosts).filter_map(finding).collect()
}

/// Refuses a `patch` that cannot repair a failed host before it changes the others.
pub(crate) fn before_patch(hosts: &Hosts) -> Vec<Finding> {
    let (agenda, live) = (Agenda::of(hosts), lock::holder(hosts).map(|by| &by.run_id));
    let finding = |(host, _, node): (HostId, &str, &Node)| {
        let origin = labels::failed_command(node).filter(|it| Some(&it.run_id) != live)?;
        // A drain of `patch` that was killed leaves a mark without an origin, too.
        let is_roll = !origin.is_patch && !origin.operator.is_empty();
        let has_no_turn = hosts.run.may_change(host) && agenda.turn(host).is_none();
        if !is_roll && !has_no_turn {
            return None;
        }
        let roll = idle_roll(hosts, &[hosts.run.name(host)]);
        let first = if is_roll {
            "repeat the command line of that roll with `--resume`"
        } else {
            "patch this host from another machine"
        };
        Some(CheckId::FailedCommand.error(
            host,
            format!("{} has not succeeded here", origin.describe()),
            format!("{first}. If you have repaired the host by hand, run `{roll}`"),
        ))
    };
    listed(hosts).filter_map(finding).collect()
}

/// Says how this roll relates to the unfinished ones.
pub(crate) fn unfinished_rolls(hosts: &Hosts) -> Vec<Finding> {
    if hosts.run.roll_command().is_none() {
        return Vec::new();
    }
    let agenda = Agenda::of(hosts);
    let mut rolls = Rolls::of(hosts);
    let own = labels::own_key(hosts).and_then(|key| rolls.unfinished.remove(key.as_str()));
    if hosts.run.roll().resumes {
        return resumption(hosts, &agenda, &own.unwrap_or_default(), &rolls);
    }
    let selected = agenda.nodes();
    let mut found = Vec::new();
    if let Some(nodes) = own {
        let is_waiting = |id| nodes.get(id).is_some_and(|it| it.stage == Stage::Waiting);
        if !selected.iter().all(is_waiting) {
            let message = format!(
                "{} had the same command, and is unfinished on {}. This run starts over, so it \
                 also changes the hosts that are done again",
                latest(&nodes).describe(),
                names(hosts, &nodes)
            );
            let hint = "to continue only with the unfinished hosts, add `--resume`. Once this run \
                        has begun, all its hosts count as unfinished";
            found.push(CheckId::UnfinishedRoll.warning(None, message, hint));
        }
    }
    for nodes in rolls.unfinished.values() {
        if nodes.keys().all(|id| selected.contains(id)) {
            let message = format!(
                "this run replaces {}, which had another command, and is unfinished on {}",
                latest(nodes).describe(),
                names(hosts, nodes)
            );
            let hint = "to run that command there afterwards, select these hosts with `--only`";
            found.push(CheckId::UnfinishedRoll.warning(None, message, hint));
        }
    }
    found
}

/// Refuses a `--resume` that could succeed without completing the roll. `own` has the pending nodes
/// of its command.
fn resumption(
    hosts: &Hosts,
    agenda: &Agenda,
    own: &PendingNodes<'_>,
    others: &Rolls<'_>,
) -> Vec<Finding> {
    const START_OVER: &str = "to start over, omit `--resume`, and select the hosts with `--only`";
    let refuse =
        |message: String, hint: &str| vec![CheckId::NothingToResume.error(None, message, hint)];
    if hosts.cluster.nodes.is_empty() {
        let status = hosts.run.config.command_line(Suggest::Status);
        let message = "cannot resume: no manager lists the nodes, whose labels have the progress";
        return refuse(message.to_owned(), &format!("see `{status}`"));
    }
    if own.is_empty() {
        let message = "nothing to resume: no roll of the last five days is unfinished with this \
                       command";
        return match others.unfinished.values().next() {
            None => refuse(message.to_owned(), START_OVER),
            Some(nodes) => refuse(
                format!("{message}; {} had another", latest(nodes).describe()),
                &format!("pass exactly the command of that roll. Or, {START_OVER}"),
            ),
        };
    }
    let roll = latest(own).describe();
    if own.values().any(|node| node.stage == Stage::Labelling) {
        let message = format!("cannot resume: {roll} has not recorded all its hosts");
        return refuse(message, START_OVER);
    }
    let selected = agenda.nodes();
    let mut due = own.iter().filter(|(id, _)| selected.contains(*id));
    if due.clone().next().is_none() {
        let message = format!(
            "nothing to resume on the selected hosts: {roll} is unfinished on {}",
            names(hosts, own)
        );
        return refuse(message, "select these hosts, or omit `--only`");
    }
    if !hosts.run.roll().reboots && due.any(|(_, node)| node.reboots) {
        let message = format!("cannot resume without `--reboot`: {roll} needs reboots to finish");
        return refuse(message, &format!("add `--reboot`. Or, {START_OVER}"));
    }
    let outside = agenda.turns().filter(|(_, turn)| turn.node.is_none());
    let warning = |(host, _)| {
        let message = "the host is not in the swarm, so its progress is unknown, and it is rolled";
        let hint = "if it is already done, leave it out with `--only`";
        CheckId::UnfinishedRoll.warning(host, message, hint)
    };
    let mut found: Vec<Finding> = outside.map(warning).collect();
    if hosts.run.roll().reboots && own.values().all(|node| !node.reboots) {
        let message = format!("{roll} had no `--reboot`, so its finished hosts are not rebooted");
        let hint = "afterwards, reboot them with `roll --reboot`, and select them with `--only`";
        found.push(CheckId::UnfinishedRoll.warning(None, message, hint));
    }
    found
}

/// Returns the hosts that have a node, each with the id of that node.
fn listed(hosts: &Hosts) -> impl Iterator<Item = (HostId, &str, &Node)> {
    hosts.run.ids().filter_map(|host| {
        let id = node_of(hosts, host)?;
        Some((host, id, hosts.cluster.nodes.get(id)?))
    })
}

/// Names the pending nodes by their hosts, in the order of the configuration.
fn names(hosts: &Hosts, nodes: &PendingNodes<'_>) -> String {
    let mut unlisted = nodes.clone();
    let mut names: Vec<&str> = listed(hosts)
        .filter(|(_, id, _)| unlisted.remove(id).is_some())
        .map(|(host, _, _)| hosts.run.name(host))
        .collect();
    let unlisted = unlisted.keys().map(|id| &hosts.cluster.nodes[*id]);
    names.extend(unlisted.map(|node| node.hostname.as_str()));
    phase::fold::some(&names)
}

/// Returns the last run that has started a roll. It may have started over on only some nodes.
fn latest(nodes: &PendingNodes<'_>) -> Origin {
    let origins = nodes.values().map(|node| &node.origin);
    let latest = origins.max_by_key(|origin| &origin.started_at);
    latest.cloned().unwrap_or_default()
}
