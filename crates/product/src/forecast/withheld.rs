//! Leaves out the hosts whose turn would take a service away from its data, or return a half-changed host
//! to service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use phase::{Context, Effect, Failure, HostId, PlanReport};

use super::{interruptions, services};
use crate::check_id::CheckId;
use crate::data::survey;
use crate::data::tie::Protection;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::unlisted_nodes::host_of;
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::Services;

#[derive(Default)]
struct Withheld {
    /// The reasons for each host.
    hosts: BTreeMap<HostId, Vec<Failure>>,
    /// The services, until the forecast takes them.
    services: Option<Result<Services, Failure>>,
}

fn with_withheld<T>(run: &Run, access: impl FnOnce(&mut Withheld) -> T) -> T {
    access(&mut lock(&run.cache::<Mutex<Withheld>>()))
}

/// Lets the next plan begin with all hosts.
pub(crate) fn reset(run: &Run) {
    with_withheld(run, |withheld| *withheld = Withheld::default());
}

pub(crate) fn contains(run: &Run, host: HostId) -> bool {
    with_withheld(run, |withheld| withheld.hosts.contains_key(&host))
}

/// Finds such hosts in a plan, and returns whether there are any.
///
/// # Errors
///
/// Fails if the plan makes no sense without them.
pub(crate) async fn find(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    plan: &PlanReport,
) -> Result<bool, Failure> {
    let mut nodes = interruptions(hosts, plan);
    nodes.retain(|(_, how)| matches!(how, Interruption::Drain | Interruption::Restart));
    let Some(leader) = hosts.cluster.leader else {
        return Ok(false);
    };
    let mut refusals = half_changed(hosts, plan);
    nodes.retain(|(node, _)| !hosts.cluster.stays_drained(&node.id));
    if !nodes.is_empty() && !cx.run.skips(CheckId::LocalVolume) {
        let found = take_services(cx, leader, hosts, plan).await;
        for service in found.iter().flat_map(|found| found.workloads.values()) {
            let Some(tie) = survey::tie(&cx.run, service) else {
                continue;
            };
            let Protection::Impossible(obstacle) = &tie.protection else {
                continue;
            };
            let homes = survey::nodes_of(service);
            for (node, _) in nodes
                .iter()
                .filter(|(node, _)| homes.contains(node.id.as_str()))
            {
                let refusal = tie.refusal(obstacle, &service.name, (&node.id, &node.hostname));
                if let Some(host) = host_of(hosts, &node.id) {
                    refusals.entry(host).or_default().push(refusal);
                }
            }
        }
        with_withheld(&cx.run, |withheld| withheld.services = Some(found));
    }
    if refusals.is_empty() {
        return Ok(false);
    }
    with_withheld(&cx.run, |withheld| withheld.hosts.clone_from(&refusals));

    let is_left_out = |name: &str| refusals.keys().any(|host| cx.run.name(*host) == name);
    // MKE must not be upgraded on the old engine of a manager.
    let needs_all = plan.has(Effect::UpgradesMke) || cx.run.apply_options().is_multi_hop;
    let is_refused = needs_all || plan.steps.iter().all(|step| is_left_out(&step.host));
    // The failure names only one reason.
    if is_refused && count_reasons(&refusals) == 1 {
        conclude(cx)?;
    }
    for (host, reasons) in &refusals {
        for refusal in reasons {
            let message = format!("this host is skipped, because {}", refusal.message);
            let check = refusal.id.as_deref().and_then(CheckId::parse);
            let check = check.unwrap_or(CheckId::LocalVolume).as_str();
            cx.warn_of(check, Some(*host), message, refusal.hint.as_deref());
        }
    }
    if is_refused {
        conclude(cx)?;
    }
    Ok(true)
}

fn count_reasons(refusals: &BTreeMap<HostId, Vec<Failure>>) -> usize {
    let messages = refusals.values().flatten().map(|it| &it.message);
    messages.collect::<BTreeSet<_>>().len()
}

/// Returns the hosts that must stay drained, and that the plan would restart or return to service.
fn half_changed(hosts: &Hosts, plan: &PlanReport) -> BTreeMap<HostId, Vec<Failure>> {
    let refusal = |(node, reason): (&String, &Failure)| {
        let host = host_of(hosts, node)?;
        let mut steps = plan
            .steps
            .iter()
            .filter(|step| step.host == hosts.run.name(host));
        let has_turn = steps.any(|step| step.changes_host() && step.has(Effect::ReturnsToService));
        let mut stopped = interruptions(hosts, plan).into_iter();
        let is_stopped =
            stopped.any(|(other, how)| other.id == *node && how != Interruption::Removal);
        (has_turn || is_stopped).then(|| (host, vec![reason.clone()]))
    };
    hosts.cluster.held_back.iter().filter_map(refusal).collect()
}

/// Fails if the run has left hosts out.
pub(crate) fn conclude(cx: &Context<ClusterDomain>) -> Result<(), Failure> {
    let hosts = with_withheld(&cx.run, |withheld| withheld.hosts.clone());
    let Some(mut failure) = hosts.values().flatten().next().cloned() else {
        return Ok(());
    };
    let names: Vec<&str> = hosts.keys().map(|host| cx.run.name(*host)).collect();
    let names = phase::fold::some(&names);
    let link = match count_reasons(&hosts) {
        1 => "because".to_owned(),
        count => format!("for {count} reasons that the warnings name. The first is that"),
    };
    failure.message = format!("cannot change {names}, {link} {}", failure.message);
    cx.enforce(None, failure)
}

/// Returns the services, with the verdict on their storage. They are read once for each plan.
pub(super) async fn take_services(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
    plan: &PlanReport,
) -> Result<Services, Failure> {
    if let Some(found) = with_withheld(&cx.run, |withheld| withheld.services.take()) {
        return found;
    }
    survey::take(cx, hosts, leader, services::planned_nodes(hosts, plan)).await
}
