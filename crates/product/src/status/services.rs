//! Reports services that are dead, and missing mounts. Warns of services that lack
//! some replicas, are paused or are in doubt, and of unfinished downtimes.

use config::Suggest;

use super::Survey;
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::facts::LABEL_MOUNTS;
use crate::run::Hosts;
use crate::swarm::unlisted_nodes::host_of;
use crate::workloads::outages::Outage;
use crate::workloads::shortages::{Lacking, Unfinished};
use crate::workloads::text::list;

const HINT: &str = "see `docker service ps --no-trunc NAME` on a manager; \
    `docker service update --force NAME` replaces tasks that the swarm has given up on";

pub(super) fn check(survey: &Survey, problems: &mut Problems<'_>) {
    let known = problems.count();
    find_problems(survey, problems);
    // The advice to resume a roll must not push the services that it has broken off the screen.
    if has_failures(survey) {
        problems.move_ahead_of(&[CheckId::FailedCommand, CheckId::UnfinishedRoll], known);
    }
}

fn find_problems(survey: &Survey, problems: &mut Problems<'_>) {
    missing_mounts(survey, problems);
    let found = match &survey.services {
        None => return,
        Some(Ok(found)) => found,
        Some(Err(failure)) => {
            let message = format!("the state of the services is unknown: {failure}");
            let hint = "see `docker service ls` on a manager";
            return problems.push(CheckId::WorkloadsUnknown.error(None, message, hint));
        }
    };
    for Unfinished {
        node,
        workloads,
        down,
    } in &found.unfinished
    {
        let state = if down.is_some() {
            "not all of these workloads are back"
        } else {
            "these workloads may still be down"
        };
        let message = format!(
            "maintenance of the node is unfinished, and {state}: {}",
            list(workloads.iter(), ", ")
        );
        let apply = survey.hosts.run.config.command_line(Suggest::Apply);
        let hint = match down {
            Some(down) => format!("{down}; {}", down.hint.as_deref().unwrap_or_default()),
            None => format!("repair those that are down, then run `{apply}`, which waits for them"),
        };
        problems.add(
            Some(host_name(&survey.hosts, node)),
            CheckId::UnfinishedDowntime.warning(None, message, hint),
        );
    }
    if let Some(unproven) = &found.unproven {
        let hint = unproven.hint.as_deref().unwrap_or_default();
        problems.push(CheckId::WorkloadUnproven.warning(None, &unproven.message, hint));
    }
    missing_replicas(survey, &found.lacking, problems);
    paused_updates(&found.lacking, problems);
}

/// Returns whether a service is down or in doubt, as opposed to one that only lacks some replicas.
fn has_failures(survey: &Survey) -> bool {
    let mut found = survey.services.iter().flatten();
    survey.services_down() > 0
        || found.any(|found| {
            found.unproven.is_some() || found.unfinished.iter().any(|node| node.down.is_some())
        })
}

fn missing_replicas(survey: &Survey, services: &[Lacking], problems: &mut Problems<'_>) {
    let mut with_data = survey.data.services.iter();
    let caution = if with_data.any(|data| services.iter().any(|it| it.name == data.service)) {
        ". A service with data first needs a constraint that keeps it on its node"
    } else {
        ""
    };
    let hint = format!("{HINT}{caution}");
    let counts = |outage| {
        let mut found = Vec::from_iter(services.iter().filter(|it| it.outage == Some(outage)));
        // The list is truncated, so the services without any replica come first.
        found.sort_by_key(|service| service.running > 0);
        let count = |it: &&Lacking| format!("{} ({}/{})", it.name, it.running, it.wanted);
        (!found.is_empty()).then(|| list(found.iter().map(count), ", "))
    };
    if let Some(dead) = counts(Outage::Dead) {
        let message = format!("services have no ready replica: {dead}");
        let hint = format!(
            "{hint}. To accept an outage, list the service in `spec.update.ignoreWorkloads`"
        );
        problems.push(CheckId::MissingReplicas.error(None, message, hint));
    }
    if let Some(others) = counts(Outage::Tolerated) {
        let message = format!("services lack replicas: {others}");
        problems.push(CheckId::MissingReplicas.warning(None, message, hint));
    }
}

fn paused_updates(services: &[Lacking], problems: &mut Problems<'_>) {
    let paused = services.iter().filter(|service| service.is_paused);
    let names: Vec<_> = paused.map(|service| &service.name).collect();
    if !names.is_empty() {
        let message = format!(
            "the swarm has paused the update of services after failures: {}",
            list(names.iter(), ", ")
        );
        let hint = "see `docker service ps --no-trunc NAME` on a manager; then deploy a corrected \
                    service, or run `docker service rollback NAME`";
        problems.push(CheckId::PausedUpdate.warning(None, message, hint));
    }
}

impl Survey {
    /// Counts the services that should run, but have no replica.
    pub fn services_down(&self) -> usize {
        let found = self.services.iter().flatten();
        let lacking = found.flat_map(|found| &found.lacking);
        lacking
            .filter(|it| it.running == 0 && it.outage.is_some_and(|it| it != Outage::Ordinary))
            .count()
    }
}

/// Reports the nodes whose file systems no run has seen since their reboot. Their replicas look healthy.
fn missing_mounts(survey: &Survey, problems: &mut Problems<'_>) {
    for node in survey.hosts.cluster.nodes.values() {
        if let Some(label) = node.labels.get(LABEL_MOUNTS) {
            let points =
                serde_json::from_str::<Vec<String>>(label).unwrap_or_else(|_| vec![label.clone()]);
            let points = list(points.iter().map(|point| format!("`{point}`")), ", ");
            let message = format!(
                "file systems that workloads bind-mount may be missing since the reboot: {points}"
            );
            let apply = survey.hosts.run.config.command_line(Suggest::Apply);
            let hint = format!(
                "mount them, restart the containers that have started without them, and run `{apply}`"
            );
            problems.add(
                Some(host_name(&survey.hosts, &node.hostname)),
                CheckId::MissingMount.error(None, message, hint),
            );
        }
    }
}

/// Returns the name under which the other problems of a node's host appear.
fn host_name<'a>(hosts: &'a Hosts, hostname: &'a str) -> &'a str {
    let nodes = hosts.cluster.nodes.iter();
    let mut named = nodes.filter(|(_, node)| node.hostname == hostname);
    let host = named.find_map(|(id, _)| host_of(hosts, id));
    host.map_or(hostname, |id| hosts.run.name(id))
}
