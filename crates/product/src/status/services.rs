//! Warns of services that lack replicas or are in doubt, and of unfinished downtimes.
//! They do not make the cluster itself unhealthy.

use config::Suggest;

use super::Survey;
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::workloads::shortages::Unfinished;
use crate::workloads::text::list;
use crate::workloads::wait::mounts::LABEL_MOUNTS;

const HINT: &str = "see `docker service ps --no-trunc NAME` on a manager; \
    `docker service update --force NAME` replaces tasks that the swarm has given up on";

pub(super) fn check(survey: &Survey, problems: &mut Problems<'_>) {
    missing_mounts(survey, problems);
    let found = match &survey.services {
        None => return,
        Some(Ok(found)) => found,
        Some(Err(failure)) => {
            let message = format!("the state of the services is unknown: {failure}");
            let hint = "see `docker service ls` on a manager";
            return problems.push(CheckId::WorkloadsUnknown.warning(None, message, hint));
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
            Some(node),
            CheckId::UnfinishedDowntime.warning(None, message, hint),
        );
    }
    if let Some(unproven) = &found.unproven {
        let hint = unproven.hint.as_deref().unwrap_or_default();
        problems.push(CheckId::WorkloadUnproven.warning(None, &unproven.message, hint));
    }
    if !found.lacking.is_empty() {
        let message = format!(
            "services lack replicas: {}",
            list(found.lacking.iter(), ", ")
        );
        problems.push(CheckId::MissingReplicas.warning(None, message, HINT));
    }
}

/// Warns of the nodes whose file systems no run has seen since their reboot. Their replicas look healthy.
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
                Some(&node.hostname),
                CheckId::MissingMount.warning(None, message, hint),
            );
        }
    }
}
