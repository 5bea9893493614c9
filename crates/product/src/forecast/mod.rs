//! Names in the plan what its steps may do to workloads, grouped by cause.

mod cause;
mod containers;
mod left_behind;
mod pods;
mod services;
mod unfinished;
pub(crate) mod withheld;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use phase::plan::Risk;
use phase::{Context, Effect, Failure, HostId, Loss, LossKind, PlanReport, PlannedStep};
use tokio::time::Instant;

use self::cause::{Cause, Class};
use crate::check_id::CheckId;
use crate::data::{survey, upkeep};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::{ClusterDomain, Hosts, Run, lock};
use crate::swarm::node::Node;
use crate::swarm::unlisted_nodes::{both_names, host_of};
use crate::workloads::decide::disruption::{Interruption, Outage, PlannedDisruption};
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Pattern, Workload, Workloads};
use crate::workloads::text::list;
use crate::workloads::wait::state::{State, warn_unknown};
use crate::workloads::{bystanders, read};

/// How many of the last nodes that can run a workload are noted as its safe places. Hosts rarely leave their
/// order, so the others have been changed by the time that these have.
const FALLBACKS: usize = 3;

/// The nodes that a plan takes down, once for each phase.
type Interruptions = Vec<(Node, Interruption)>;

/// The findings for the plan, and the disruption that they permit.
#[derive(Default)]
struct Forecast {
    /// The names of the workloads for each cause, each with an optional detail.
    causes: BTreeMap<Cause, BTreeMap<String, Option<String>>>,
    disruption: PlannedDisruption,
    /// The nodes that stay drained from an earlier run.
    left_drained: Vec<Node>,
    /// How many workers may be down at the same time.
    concurrency: usize,
    /// Whether a workload that others may need loses all its replicas for a time.
    stops_workload: bool,
    /// The names of the services whose replicas the swarm could then place on one node.
    can_gather: BTreeMap<WorkloadKey, String>,
    /// The data that services leave behind, with the id of its node.
    abandoned_data: Vec<(String, String)>,
}

/// Adds the risks to `plan`, with their notices and warnings. `kubernetes` is the client of its drains.
///
/// # Errors
///
/// Fails if a task of a protected cluster would leave its local volume, or if the plan takes down the
/// last node that an earlier run has left for a workload.
pub(crate) async fn announce(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
    kubernetes: Option<Kubernetes>,
) -> Result<(), Failure> {
    let state = cx.run.cache::<State>();
    let kubernetes = kubernetes.map(Arc::new);
    state.load(cx, hosts).await;
    if plan.steps.is_empty() {
        return Ok(());
    }
    upkeep::warn_of_dead_homes(cx, hosts, plan);
    let nodes = interruptions(hosts, plan);
    let open = Box::pin(unfinished::open(cx, hosts, kubernetes.clone(), &nodes)).await;
    // The records of a live run are not unfinished.
    if !open.is_empty() && lock::holder(hosts).is_none() {
        present(cx, plan, 0, Cause::Unfinished, open)?;
        let notice = unfinished::repair_first(hosts, plan);
        plan.steps[0].notices.extend(notice);
    }
    let is_relevant = |step: &PlannedStep| {
        let changes_role = step.has(Effect::Promotes) || step.has(Effect::Demotes);
        !nodes.is_empty() && Interruption::of(&step.effects, step.changes_host()).is_some()
            || changes_role && hosts.run.apply_options().changes_roles
    };
    let (Some(leader), Some(first)) = (
        hosts.cluster.leader,
        plan.steps.iter().position(is_relevant),
    ) else {
        return Ok(());
    };
    let mut forecast = Forecast {
        left_drained: unfinished::left_drained(hosts),
        concurrency: cx.run.max_unavailable_workers(),
        ..Forecast::default()
    };

    let staying = nodes
        .iter()
        .filter(|(_, how)| *how != Interruption::Removal);
    forecast.disruption.upcoming = staying
        .map(|(node, how)| (NodeId::new(&node.id), *how))
        .collect();

    match withheld::take_services(cx, leader, hosts, plan).await {
        Ok(mut found) => {
            state
                .ledger()
                .observe(&mut found.workloads, None, Instant::now());
            bystanders::note(&cx.run, &state, &found.workloads);
            let mut ledger = state.ledger();
            ledger.drop_needless_doubts(&found.workloads, &cx.run);
            services::add(
                &mut forecast,
                &ledger,
                &found.workloads,
                hosts,
                plan,
                &nodes,
            );
            forecast.note_ignored(&cx.run, &found.workloads);
            let report = survey::report(&cx.run).unwrap_or_default();
            for error in upkeep::errors(&report) {
                cx.warn_of(error.id, None, &error.message, error.hint.as_deref());
            }
        }
        Err(failure) => warn_unknown(cx, None, "services", &failure),
    }
    let knows_pods = add_pods(cx, hosts, kubernetes, &nodes, &mut forecast).await;
    let knows_pods = knows_pods.inspect_err(|failure| warn_unknown(cx, None, "pods", failure));
    forecast.disruption.knows_pods = knows_pods.unwrap_or(false);
    let unknown = Box::pin(left_behind::add(cx, hosts, &nodes, &mut forecast)).await;
    plan.steps[first].notices.extend(unknown);
    let unknown = Box::pin(containers::add(cx, hosts, plan, &mut forecast)).await;
    plan.steps[first].notices.extend(unknown);
    forecast.add_gathering();
    forecast.declare_losses(hosts, plan);
    forecast.disruption.changes = unfinished::changes(plan);
    unfinished::spare_last_nodes(cx, &forecast.disruption, &forecast.left_drained, &nodes)?;
    state.ledger().set_disruption(forecast.disruption);
    if !forecast.left_drained.is_empty() {
        let name = |node: &Node| both_names(hosts, &node.id, &node.hostname);
        let names = list(forecast.left_drained.iter().map(name), ", ");
        plan.steps[first].notices.push(format!(
            "Also unavailable during the whole run: {names} (out of service)."
        ));
    }
    let present = |(cause, names)| present(cx, plan, first, cause, names);
    Vec::from_iter(forecast.causes.into_iter().map(present))
        .into_iter()
        .collect()
}

/// Returns the running nodes that the plan takes down.
fn interruptions(hosts: &Hosts, plan: &PlanReport) -> Interruptions {
    let ids: BTreeMap<&str, HostId> = hosts.ids().map(|id| (hosts.run.name(id), id)).collect();
    let is_same = |one: &PlannedStep, next: &PlannedStep| {
        one.phase == next.phase && one.target == next.target
    };
    let interruption = |steps: &[PlannedStep]| {
        let effects = Vec::from_iter(steps.iter().flat_map(|step| step.effects.iter().copied()));
        let (step, host) = (&steps[0], *ids.get(steps[0].host.as_str())?);
        let interruption = Interruption::of(&effects, step.changes_host())?;
        let node = match step.node() {
            Some(id) => Node::listed(host, id, step.subject(), hosts),
            None if hosts[host].facts.is_hanging() => Node::of_slow_host(host, hosts)?,
            None => Node::of(host, hosts).ok()?,
        };
        Some((node, interruption))
    };
    plan.steps
        .chunk_by(is_same)
        .filter_map(interruption)
        .collect()
}

/// Returns whether pods were read. The checks of a drain have reported why it has no client.
async fn add_pods(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    kubernetes: Option<Arc<Kubernetes>>,
    nodes: &Interruptions,
    forecast: &mut Forecast,
) -> Result<bool, Failure> {
    // MKE may be back by the first drain, which then stops pods that this plan cannot name.
    let is_silent =
        !nodes.is_empty() && Kubernetes::is_used(hosts) && responding_manager(hosts).is_none();
    let kubernetes = match kubernetes {
        Some(kubernetes) => kubernetes,
        None if !Kubernetes::is_installed(hosts)
            || !is_silent && nodes.iter().all(|(_, how)| how.evicts_pods()) =>
        {
            return Ok(false);
        }
        None => Arc::new(Kubernetes::connect_to_observe(cx, hosts).await?),
    };
    let gains_nodes = hosts
        .facts()
        .any(|(id, facts)| hosts.run.adds_node(id, facts) || hosts.run.changes_role(id, facts));
    let added = pods::add(forecast, &hosts.run, &kubernetes, nodes, gains_nodes).await;
    forecast.note_ignored(&cx.run, &added.map_err(read::pods::unreadable)?);
    Ok(true)
}

/// Adds the risks of one cause to the plan, and a warning or a notice on the step with index `first`.
fn present(
    cx: &Context<ClusterDomain>,
    plan: &mut PlanReport,
    first: usize,
    cause: Cause,
    names: BTreeMap<String, Option<String>>,
) -> Result<(), Failure> {
    let (text, run) = (cause.text(), &cx.run);
    let (id, title) = match text.class {
        Class::Outage => ("outage", Some("Outage")),
        Class::Pin => ("pin", Some("Pin")),
        Class::Unknown => ("unknown", Some("Unknown")),
        Class::Warning(check) => (check.as_str(), None),
    };
    let risk = |(workload, detail)| Risk {
        workload,
        cause: text.name.to_owned(),
        id: id.to_owned(),
        detail,
    };
    let risks = Vec::from_iter(names.into_iter().map(risk));
    let (message, remedy) = (
        format!("{}: {}", text.problem, list(risks.iter(), ", ")),
        text.remedy,
    );
    plan.risks.extend(risks);
    let may_refuse = run.protects_workloads();
    if let Some(title) = title {
        let advice = (!remedy.is_empty()).then(|| format!(" To avoid this, {remedy}."));
        plan.steps[first]
            .notices
            .push(format!("{title}: {message}.{}", advice.unwrap_or_default()));
    } else if text.class == Class::Warning(CheckId::LocalVolume)
        && may_refuse
        && run.config.cluster.protect
    {
        let failure = Failure::new(format!("`spec.cluster.protect` is set, and {message}"));
        return cx.enforce(None, CheckId::LocalVolume.failure(failure.hint(remedy)));
    } else {
        cx.warn_of(id, None, message, Some(remedy));
    }
    Ok(())
}

impl Forecast {
    fn add(&mut self, cause: Cause, name: &str, detail: Option<String>) {
        self.causes
            .entry(cause)
            .or_default()
            .insert(name.to_owned(), detail);
    }

    /// Adds the first of `outages` that applies, and permits it.
    fn add_outage(&mut self, id: &WorkloadKey, workload: &Workload, outages: &[(bool, Cause)]) {
        if let Some(&(_, cause)) = outages.iter().find(|(applies, _)| *applies) {
            self.add(
                if workload.is_vendor {
                    Cause::Vendor
                } else if workload.has_data() {
                    cause.with_data()
                } else {
                    cause
                },
                &workload.name,
                None,
            );
            self.stops_workload |= !workload.is_vendor && workload.total() > 0;
            let outage = match cause {
                Cause::Incomplete => Outage::IfIncomplete,
                Cause::Undrained => Outage::WithoutDrain,
                _ => Outage::Always,
            };
            self.disruption.outages.insert(id.clone(), outage);
        }
    }

    /// Warns if the plan stops the only node with ready replicas of a workload whose others fail. A
    /// record already protects its workloads.
    fn add_last_replica(
        &mut self,
        ledger: &Ledger,
        id: &WorkloadKey,
        workload: &Workload,
        is_stopped: impl Fn(&String) -> bool,
    ) {
        let ready = workload.slots.values().filter(|slot| slot.ready.is_some());
        let (sound, crashing): (Vec<_>, Vec<_>) = ready
            .partition(|slot| !matches!(slot.pattern, Pattern::EarlyCrash | Pattern::CrashLoop));
        let nodes = BTreeSet::from_iter(sound.iter().map(|slot| &slot.node));
        let others_fail = !crashing.is_empty()
            || workload.total() < workload.desired && workload.failing().next().is_some();
        if nodes.len() == 1
            && nodes.into_iter().all(is_stopped)
            && others_fail
            && !workload.is_vendor
            && ledger.select(|_, key, _| key == id).is_empty()
        {
            self.add(Cause::LastReplica, &workload.name, None);
        }
    }

    /// Records that at most `limit` replicas of a workload will return.
    fn limit(&mut self, id: &WorkloadKey, name: &str, cause: Cause, limit: usize) {
        self.add(cause, name, None);
        self.disruption.limits.insert(id.clone(), limit);
        self.disruption.outages.insert(id.clone(), Outage::Always);
    }

    /// Replaces what the plan says about the availability of ignored workloads with one notice. Warnings
    /// about their data, and about drains that they block, stay.
    fn note_ignored(&mut self, run: &Run, workloads: &Workloads) {
        use Cause::{BlockingJob, Budget, EmptyDir, KeptWithData, LocalVolume, RemovedVolume};
        for workload in workloads.values().filter(|one| one.is_ignored(run)) {
            self.causes.retain(|cause, names| {
                if !matches!(
                    cause,
                    LocalVolume | KeptWithData | RemovedVolume | EmptyDir | Budget | BlockingJob
                ) {
                    names.remove(&workload.name);
                }
                !names.is_empty()
            });
            self.add(Cause::Ignored, &workload.name, None);
        }
    }

    /// Adds the data that services leave behind to the losses of the steps that cause that.
    fn declare_losses(&mut self, hosts: &Hosts, plan: &mut PlanReport) {
        for (node, what) in std::mem::take(&mut self.abandoned_data) {
            let host = host_of(hosts, &node).map(|host| hosts.run.name(host));
            let is_cause = |step: &&mut PlannedStep| {
                step.node() == Some(node.as_str())
                    || step.has(Effect::Promotes) && host == Some(step.host.as_str())
            };
            if let Some(step) = plan.steps.iter_mut().rfind(is_cause) {
                step.losses.push(Loss {
                    kind: LossKind::Data,
                    what,
                    covers: Vec::new(),
                });
            }
        }
    }

    /// Announces that clients may gather on one node. The swarm avoids the nodes on which they fail while
    /// their dependency is down, and the plan cannot know which services are clients.
    fn add_gathering(&mut self) {
        if !self.stops_workload {
            return;
        }
        for (key, name) in std::mem::take(&mut self.can_gather) {
            self.add(Cause::MayGather, &name, None);
            self.disruption.may_gather.insert(key);
        }
    }

    fn note_fallbacks(&mut self, workload: &Workload, can_run: impl Fn(&NodeId) -> bool) {
        let nodes = self.disruption.upcoming.iter().rev().map(|(node, _)| node);
        let last = nodes
            .filter(|node| can_run(node))
            .take(FALLBACKS)
            .cloned()
            .collect();
        self.disruption.fallbacks.insert(workload.key(), last);
    }

    fn note_incomplete(&mut self, workloads: &Workloads) {
        let incomplete = workloads
            .iter()
            .filter(|(_, one)| one.total() < one.desired);
        self.disruption
            .outages
            .extend(incomplete.map(|(id, _)| (id.clone(), Outage::IfIncomplete)));
    }

    /// Notes the nodes that can run a workload, if failed drains can leave it only one of them.
    fn note_placement(
        &mut self,
        run: &Run,
        workload: &Workload,
        nodes: impl Iterator<Item = NodeId>,
    ) {
        let most = self.left_drained.len() + self.concurrency + 1;
        let nodes = BTreeSet::from_iter(nodes.take(most + 1));
        if nodes.len() <= most
            && workload.total() > 0
            && workload.is_awaitable()
            && !workload.is_ignored(run)
        {
            self.disruption
                .placements
                .insert(workload.stable_name().to_owned(), nodes);
        }
    }
}
