//! Reports services that run without their data. Warns of those that could, and of what turns have left.

use config::Suggest;

use super::Survey;
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::data::holds::release_command;
use crate::diagnosis::hint::slow_hint;
use crate::facts::LABEL_PAUSED_FOR;
use crate::run::{Hosts, lock};
use crate::workloads::shortages::Pinned;

pub(super) fn check(survey: &Survey, problems: &mut Problems<'_>) {
    if let Some(failure) = &survey.data.unknown {
        let message = format!("it is unknown whether services run with their data: {failure}");
        let usual = || slow_hint("see `docker service ps NAME` for each service with a volume");
        let hint = failure.hint.clone().unwrap_or_else(usual);
        let finding = CheckId::WorkloadsUnknown.error(None, message, hint);
        problems.add(failure.host.as_deref(), finding);
    }
    let found = survey.services.iter().flatten();
    for pin in found.flat_map(|found| &found.pinned) {
        left_pin(&survey.hosts, pin, problems);
    }
    left_pauses(&survey.hosts, problems);
    let services = survey.data.services.iter();
    problems.extend(services.flat_map(|service| service.findings.clone()));
}

fn left_pin(hosts: &Hosts, pin: &Pinned, problems: &mut Problems<'_>) {
    let service = &pin.service.name;
    let node = hosts.cluster.nodes.get(&pin.node);
    let (message, hint) = match node.filter(|node| !node.is_down()) {
        // A live run removes its own pins.
        _ if node.is_some() && lock::holder(hosts).is_some() => return,
        Some(node) => (
            format!(
                "launchpad has pinned the service `{service}` to {}, which has its data",
                node.hostname
            ),
            format!(
                "`{}` removes the pin once a replica is ready there",
                hosts.run.config.command_line(Suggest::Apply)
            ),
        ),
        None => (
            format!(
                "launchpad has pinned the service `{service}` to the node that has its data, and \
                 that node ({}) is gone",
                node.map_or(&pin.node, |node| &node.hostname)
            ),
            format!(
                "bring the node back. To start the service elsewhere, without that data, run `{}`",
                release_command(hosts, &pin.service)
            ),
        ),
    };
    problems.push(CheckId::LocalVolume.warning(None, message, hint));
}

fn left_pauses(hosts: &Hosts, problems: &mut Problems<'_>) {
    if lock::holder(hosts).is_some() {
        return;
    }
    for (node, _) in hosts.cluster.marked(LABEL_PAUSED_FOR) {
        let message = "launchpad has paused the node while services returned to their data";
        let hint = format!("run `{}`", hosts.run.config.command_line(Suggest::Apply));
        let hostname = &hosts.cluster.nodes[node].hostname;
        problems.add(
            Some(hostname),
            CheckId::LocalVolume.warning(None, message, hint),
        );
    }
}
