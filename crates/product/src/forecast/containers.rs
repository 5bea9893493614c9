//! Names the plain containers that no restart policy brings back after the plan has stopped their engine.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use phase::{Context, Effect, PlanReport};

use super::Forecast;
use super::cause::Cause;
use crate::run::{ClusterDomain, Hosts};
use crate::workloads::read::PARALLEL_READS;
use crate::workloads::read::containers;
use crate::workloads::text::list;

/// Adds the containers to the forecast. Returns a notice if those of a host are unknown.
pub(super) async fn add(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    plan: &PlanReport,
    forecast: &mut Forecast,
) -> Option<String> {
    let stops = plan
        .steps
        .iter()
        .filter(|step| step.changes_host() && step.has(Effect::StopsEngine));
    let names = BTreeSet::from_iter(stops.map(|step| step.host.as_str()));
    let running = hosts
        .facts()
        .filter(|(id, facts)| facts.engine_runs() && names.contains(cx.run.name(*id)));
    let ids = Vec::from_iter(running.map(|(id, _)| id));
    let reads = Vec::from_iter(
        ids.iter()
            .map(|id| containers::running_with_policies(cx, *id)),
    );
    let answers: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;

    let mut places: BTreeMap<(Cause, String), Vec<&str>> = BTreeMap::new();
    let mut unread = Vec::new();
    for (id, answer) in ids.into_iter().zip(answers) {
        let host = cx.run.name(id);
        let found = answer.map(|(_, own)| own).unwrap_or_else(|failure| {
            unread.push(format!("{host} ({})", failure.message));
            Vec::new()
        });
        for (container, policy) in found {
            forecast.stops_workload |= policy.always_restarts();
            let cause = policy.may_stay_stopped().then_some(Cause::StartedAgain);
            let cause = cause.or(policy.removes_itself().then_some(Cause::RemovesItself));
            if let Some(cause) = cause.filter(|_| !cx.run.ignores_workload(&container.name)) {
                places
                    .entry((cause, container.name))
                    .or_default()
                    .push(host);
            }
        }
    }
    for ((cause, name), hosts) in places {
        forecast.add(cause, &name, Some(list(hosts.iter(), ", ")));
    }
    (!unread.is_empty()).then(|| {
        format!(
            "Unknown: the plain containers on {}. See `docker ps` there.",
            list(unread.iter(), ", ")
        )
    })
}
