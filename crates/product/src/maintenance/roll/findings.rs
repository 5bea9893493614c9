//! Reports unfinished rolls, and checks that `--resume` has a roll to continue.

use config::Suggest;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Node;
use crate::maintenance::agenda::Agenda;
use crate::maintenance::agenda::half_changed::{self, idle_roll};
use crate::maintenance::agenda::labels::{self, Origin, PendingNodes, Rolls, Stage};
use crate::maintenance::hooks::IDLE_COMMAND;
use crate::run::{Hosts, Job};
use crate::swarm::unlisted_nodes::node_of;

/// The number of hosts that a command line in a hint may list.
const NAMED_HOSTS: usize = 10;

/// Names the hosts of each unfinished roll.
pub(crate) fn for_status(hosts: &Hosts) -> Vec<Finding> {
    let (mut found, half_changed) = (Vec::new(), half_changed::all(hosts));
    for nodes in labels::rolls(hosts).values() {
        let pending = listed(hosts).filter(|(_, id, _)| nodes.contains_key(id));
        let pending: Vec<HostId> = pending.map(|(host, _, _)| host).collect();
        let origin = latest(nodes);
        let message = format!("{} has not finished here", origin.describe());
        let run = match origin.run_id.as_str() {
            "" => String::new(),
            id => format!(" (run {id})"),
        };
        // The command may have caused the stop, and may have been undone since.
        let abandon = match pending.len() {
            ..=NAMED_HOSTS => {
                let lacks = pending
                    .iter()
                    .filter_map(|id| Some(half_changed.get(id)?.lacks));
                format!("run `{}`", idle_roll(&hosts.run, &pending, lacks.max()))
            }
            _ => format!("roll `{IDLE_COMMAND}` on these hosts"),
        };
        let hint = format!(
            "to continue, repeat its command line{run} with `--resume`. To abandon it, undo \
             its changes, and {abandon}"
        );
        let warning = |host: &HostId| CheckId::UnfinishedRoll.warning(*host, &message, &hint);
        found.extend(pending.iter().map(warning));
    }
    found
}

/// Says how this roll relates to the unfinished ones. A `patch` only names them.
pub(crate) fn unfinished_rolls(hosts: &Hosts) -> Vec<Finding> {
    if matches!(hosts.run.inputs.job, Job::Patch(_)) {
        return for_status(hosts);
    }
    if hosts.run.roll_command().is_none() {
        return Vec::new();
    }
    let agenda = Agenda::of(hosts);
    let mut rolls = labels::rolls(hosts);
    let own = labels::own_key(hosts).and_then(|key| rolls.remove(key.as_str()));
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
    for nodes in rolls.values() {
        if nodes.keys().all(|id| selected.contains(id)) {
            let message = format!(
                "if it proceeds, this run replaces {}, which had another command, and is \
                 unfinished on {}",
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
        let message = "nothing to resume: no roll with this command is unfinished";
        return match others.values().next() {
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
    let has_new_node = selected
        .iter()
        .any(|id| labels::is_newer(&hosts.cluster.nodes[*id], own));
    if due.clone().next().is_none() && !has_new_node {
        let message = format!(
            "nothing to resume on the selected hosts: {roll} is unfinished on {}",
            names(hosts, own)
        );
        return refuse(message, "select these hosts, or omit `--only`");
    }
    let needs_reboots =
        due.any(|(_, node)| node.reboots) || has_new_node && own.values().any(|node| node.reboots);
    if needs_reboots && !hosts.run.roll().reboots {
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
