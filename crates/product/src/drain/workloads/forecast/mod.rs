//! Names in the plan what its steps may do to workloads, grouped by cause.

mod cause;
mod pods;
mod services;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use phase::plan::Risk;
use phase::{Context, Effect, Failure, HostId, PlanReport, PlannedStep};

use self::cause::{Cause, Class};
use super::census::{Census, Workload};
use super::services::Detail;
use super::tracker::Tracker;
use super::{Interruption, Workloads, list, unfinished, warn_unknown};
use crate::check_id::CheckId;
use crate::drain::Node;
use crate::kubernetes::Kubernetes;
use crate::run::{Hosts, MkeDomain, Run};

pub(super) const MAKE_ROOM: &str = "add a node, or relax their constraints";

/// The nodes that a plan takes down, once for each phase.
type Interruptions = Vec<(Node, Interruption)>;

/// The findings for the plan, and the fields of the same names for the tracker.
#[derive(Default)]
struct Forecast {
    /// The names of the workloads for each cause, each with an optional detail.
    causes: BTreeMap<Cause, BTreeMap<String, Option<String>>>,
    announced: BTreeSet<String>,
    incomplete: BTreeMap<String, usize>,
    limits: BTreeMap<String, usize>,
}

/// Adds the risks to `plan`, with their notices and warnings. `kubernetes` is the client of its drains.
///
/// # Errors
///
/// Fails if a task of a protected cluster would leave its local volume.
pub(crate) async fn announce(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
    kubernetes: Option<Kubernetes>,
) -> Result<(), Failure> {
    unfinished::load(cx, hosts).await;
    announce_unfinished(cx, hosts, plan)?;
    let nodes = interruptions(hosts, plan);
    cx.run.cache::<Workloads>().tracker().planned =
        nodes.iter().map(|(node, _)| node.id.clone()).collect();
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
    let (mut forecast, workloads) = (Forecast::default(), cx.run.cache::<Workloads>());

    match super::services::read(cx, leader, Detail::Rules).await {
        Ok(mut found) => {
            volumes::mark_shared(cx, &hosts.cluster.nodes, &mut found).await;
            let mut tracker = workloads.tracker();
            tracker.note_services(&cx.run, &mut found);
            services::add(&mut forecast, &tracker, &found, hosts, plan, &nodes);
            forecast.note_ignored(&cx.run, &found.census);
        }
        Err(failure) => warn_unknown(cx, None, "services", &failure),
    }
    let knows_pods = add_pods(cx, hosts, kubernetes, &nodes, &mut forecast).await;
    let knows_pods = knows_pods.inspect_err(|failure| warn_unknown(cx, None, "pods", failure));
    let mut tracker = workloads.tracker();
    tracker.knows_pods = knows_pods.unwrap_or(false);
    (tracker.announced, tracker.incomplete, tracker.limits) =
        (forecast.announced, forecast.incomplete, forecast.limits);
    let present = |(cause, names)| present(cx, plan, first, cause, names);
    Vec::from_iter(forecast.causes.into_iter().map(present))
        .into_iter()
        .collect()
}

/// Names the workloads that earlier runs have not seen return, each with its nodes.
fn announce_unfinished(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
) -> Result<(), Failure> {
    let mut names: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (id, record) in &cx.run.cache::<Workloads>().tracker().records {
        let node = hosts.cluster.nodes.get(id).map(|node| &node.hostname);
        for (_, entry) in record.inherited() {
            names.entry(entry.name.clone()).or_default().extend(node);
        }
    }
    if names.is_empty() || plan.steps.is_empty() {
        return Ok(());
    }
    let names = names
        .into_iter()
        .map(|(name, nodes)| (name, Some(list(nodes.iter(), ", "))));
    present(cx, plan, 0, Cause::Unfinished, names.collect())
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
            None if hosts[host].facts.is_hanging() => return None,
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
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    kubernetes: Option<Kubernetes>,
    nodes: &Interruptions,
    forecast: &mut Forecast,
) -> Result<bool, Failure> {
    let kubernetes = match kubernetes {
        Some(kubernetes) => kubernetes,
        None if !Kubernetes::is_installed(hosts)
            || nodes.iter().all(|(_, how)| how.evicts_pods()) =>
        {
            return Ok(false);
        }
        None => Kubernetes::connect_to_observe(cx, hosts).await?,
    };
    let gains_nodes = hosts
        .facts()
        .any(|(id, facts)| hosts.run.adds_node(id, facts) || hosts.run.changes_role(id, facts));
    let added = pods::add(forecast, &hosts.run, &kubernetes, nodes, gains_nodes).await;
    forecast.note_ignored(&cx.run, &added.map_err(super::pods::unreadable)?);
    Ok(true)
}

/// Adds the risks of one cause to the plan, and a warning or a notice on the step with index `first`.
fn present(
    cx: &Context<MkeDomain>,
    plan: &mut PlanReport,
    first: usize,
    cause: Cause,
    names: BTreeMap<String, Option<String>>,
) -> Result<(), Failure> {
    let (text, run) = (cause.text(), &cx.run);
    let (id, title) = match text.class {
        Class::Outage => ("outage", Some("Outage")),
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
    let may_refuse = run.protects_workloads() && !run.inputs.plan_predates_risks;
    if let Some(title) = title {
        let advice = (!remedy.is_empty()).then(|| format!(" To avoid this, {remedy}."));
        plan.steps[first]
            .notices
            .push(format!("{title}: {message}.{}", advice.unwrap_or_default()));
    } else if cause == Cause::LocalVolume && may_refuse && run.config.cluster.protect {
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

    /// Adds the first of `outages` that applies, and permits it if a drain cannot avoid it.
    fn add_outage(&mut self, id: &str, workload: &Workload, outages: &[(bool, Cause)]) {
        if let Some(&(_, cause)) = outages.iter().find(|(applies, _)| *applies) {
            self.add(
                if workload.is_vendor {
                    Cause::Vendor
                } else {
                    cause
                },
                &workload.name,
                None,
            );
            if !matches!(cause, Cause::Undrained | Cause::Incomplete) {
                self.announced.insert(id.to_owned());
            }
        }
    }

    /// Warns if the plan stops the only node with ready replicas of a workload whose others fail. A
    /// record already protects its workloads.
    fn add_last_replica(
        &mut self,
        tracker: &Tracker,
        id: &str,
        workload: &Workload,
        is_stopped: impl Fn(&String) -> bool,
    ) {
        let ready = workload.slots.values().filter(|slot| slot.ready.is_some());
        let (sound, crashing): (Vec<_>, Vec<_>) =
            ready.partition(|slot| slot.crashed_after.is_none());
        let nodes = BTreeSet::from_iter(sound.iter().map(|slot| &slot.node));
        let others_fail = !crashing.is_empty()
            || workload.total() < workload.desired && workload.failing().next().is_some();
        if nodes.len() == 1
            && nodes.into_iter().all(is_stopped)
            && others_fail
            && !workload.is_vendor
            && !tracker.is_recorded(id)
        {
            self.add(Cause::LastReplica, &workload.name, None);
        }
    }

    /// Records that at most `limit` replicas of a workload will return.
    fn limit(&mut self, id: &str, name: &str, cause: Cause, limit: usize) {
        self.add(cause, name, None);
        self.limits.insert(id.to_owned(), limit);
        self.announced.insert(id.to_owned());
    }

    /// Replaces what the plan says about the availability of ignored workloads with one notice. Warnings
    /// about their data, and about drains that they block, stay.
    fn note_ignored(&mut self, run: &Run, census: &Census) {
        use Cause::{BlockingJob, Budget, EmptyDir, LocalVolume};
        for workload in census.values().filter(|one| one.is_ignored(run)) {
            self.causes.retain(|cause, names| {
                if !matches!(cause, LocalVolume | EmptyDir | Budget | BlockingJob) {
                    names.remove(&workload.name);
                }
                !names.is_empty()
            });
            self.add(Cause::Ignored, &workload.name, None);
        }
    }

    fn note_incomplete(&mut self, census: &Census) {
        let incomplete = census.iter().filter(|(_, one)| one.total() < one.desired);
        self.incomplete
            .extend(incomplete.map(|(id, one)| (id.clone(), one.total())));
    }
}
