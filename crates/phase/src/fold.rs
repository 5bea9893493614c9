//! Computes the complete plan that `plan` and `apply` display, using predicted facts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use crate::course::Course;
use crate::domain::Domain;
use crate::enforcement::{Verdict, verdict};
use crate::erased::{AnyPhase, AnyStep};
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts};
use crate::plan::{Plan, PlanReport, PlannedStep, Predictions, Resize, SkippedPhase, differences};
use crate::rollout::{Rollout, Scope};
use crate::roster::{HostId, Roster};
use crate::safety;
use crate::step::Disruption;

/// A plan and the failures that block its execution.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Folded {
    pub plan: PlanReport,
    /// Unmet preconditions, the first unsafe step, and rollouts for which too many hosts are down.
    pub blocked: Vec<Failure>,
    /// Failed checks of the whole plan that the user has skipped.
    pub waived: Vec<Failure>,
}

/// Plans each phase in order, using the facts predicted by the preceding phases.
pub fn fold<D: Domain>(course: &Course<'_, D>, roster: &Roster, observed: &Hosts<D>) -> Folded {
    fold_to_end(course, roster, observed).0
}

/// Like [`fold`], but also returns the predicted state of the hosts after the plan.
pub(crate) fn fold_to_end<D: Domain>(
    course: &Course<'_, D>,
    roster: &Roster,
    observed: &Hosts<D>,
) -> (Folded, Hosts<D>) {
    let mut folding = Folding {
        roster,
        start: observed,
        all: observed.clone(),
        values: BTreeMap::new(),
        last_shown: Predictions::default(),
        refusal: None,
        unmet: BTreeMap::new(),
        is_needed: false,
    };
    let mut folded = Folded::default();
    let mut reasons = Vec::new();
    let mut incidental = BTreeSet::new();
    for phase in course.list() {
        let all = &folding.all;
        let scope = phase.scope(&all.run, &all.cluster);
        let groups: Vec<Vec<HostId>> = match &scope {
            Scope::EachHost(rollout) => all
                .ids()
                .filter(|host| rollout.includes(*host))
                .map(|host| vec![host])
                .collect(),
            Scope::Together(hosts) => vec![hosts.clone()],
        };
        let down = match &scope {
            Scope::EachHost(rollout) if rollout.max_unavailable.is_some() => down(roster, all),
            _ => Vec::new(),
        };
        let mut steps = Vec::new();
        let mut reason = None;
        for group in groups {
            let mut hosts = folding.all.only(&group);
            match course.plan(&**phase, &hosts) {
                Plan::Skip(why) => reason = reason.or(Some(why)),
                Plan::Steps(planned) => {
                    for step in planned {
                        if step.is_incidental {
                            incidental.insert(folded.plan.steps.len() + steps.len());
                        }
                        steps.push(folding.take(&**phase, &step, &mut hosts));
                    }
                }
            }
            folding.all.states.extend(hosts.states);
        }
        if let Scope::EachHost(rollout) = &scope {
            folded
                .blocked
                .extend(folding.blocked(phase.title(), rollout, &down, &steps));
        } else {
            let all = &mut folding.all;
            all.cluster = Arc::new(D::summarise(&all.run, &all.states));
        }
        reasons.push((phase.id(), reason));
        folded.plan.steps.extend(steps);
    }
    if !folding.is_needed {
        for index in incidental.into_iter().rev() {
            folded.plan.steps.remove(index);
        }
    }
    folded.plan.skipped = skipped(&folded.plan.steps, reasons);
    folded.plan.sizes = resized(observed, &folding.all);
    D::announce(observed, &mut folded.plan);
    folded.plan.plan_again = course.first().map(|first| first.reason.clone());
    for finding in D::check_plan(observed, &folded.plan) {
        match verdict::<D>(&observed.run, finding.into_failure(roster)) {
            Verdict::Stop(failure) => folded.blocked.push(failure),
            Verdict::Warn(failure) => folded.waived.push(failure),
        }
    }
    folded.blocked.extend(folding.unmet.into_values());
    folded.blocked.extend(folding.refusal);
    (folded, folding.all)
}

/// The state of [`fold`].
struct Folding<'a, D: Domain> {
    roster: &'a Roster,
    start: &'a Hosts<D>,
    /// The predicted state of all hosts after the phases planned so far.
    all: Hosts<D>,
    /// Host states cached as JSON, because each step's output state is the next step's input.
    values: BTreeMap<HostId, (Arc<HostState<D>>, Value)>,
    /// The predictions of the last step for which [`crate::Phase::shows`] has returned any.
    last_shown: Predictions,
    /// The failure for the first unsafe step. Later steps are not reported, because their checks
    /// assume that this step has run.
    refusal: Option<Failure>,
    /// The first unmet precondition of each host.
    unmet: BTreeMap<HostId, Failure>,
    /// Whether the plan has a change that is needed in its own right (see `Step::is_incidental`).
    is_needed: bool,
}

impl<D: Domain> Folding<'_, D> {
    /// Checks a step, applies its prediction to `hosts`, and returns its serialisable form.
    fn take(
        &mut self,
        phase: &dyn AnyPhase<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
    ) -> PlannedStep {
        let witnesses = safety::witnesses(step, hosts, &self.all.states);
        let verdict = safety::judge(step, self.start, &witnesses);
        let earlier = hosts.clone();
        let known = self.values.remove(&step.host);
        let before = known
            .filter(|(state, _)| hosts.is_at(step.host, state))
            .map_or_else(|| value(hosts, step.host), |(_, value)| value);
        phase.predict(step, hosts);
        let after = value(hosts, step.host);
        let mut planned = describe(phase.id(), self.roster, step);
        planned.predicts = predictions(step, &before, &after);
        if !step.change.shows.is_empty() {
            planned.predicts = self.shared(planned.predicts);
        }
        if let Some(state) = hosts.states.get(&step.host) {
            self.values.insert(step.host, (Arc::clone(state), after));
        }
        if let Err(hazard) = safety::check_host(step, &earlier, hosts) {
            let refusal = hazard.damage(&planned.host).in_phase(phase.id());
            self.unmet.entry(step.host).or_insert(refusal);
        }
        let predicted = safety::judge_prediction(phase, step, self.start, &earlier, hosts);
        match verdict.and_then(|outage| predicted.map(|()| outage)) {
            Ok(outage) => planned.outage = outage,
            Err(hazard) => {
                let refusal = hazard.refusal(step, self.roster).in_phase(phase.id());
                self.refusal.get_or_insert(refusal);
            }
        }
        self.is_needed |= step.disruption > Disruption::None && !step.is_incidental;
        planned
    }

    /// Returns the previous list instead if it is equal. Most hosts of a large cluster get the same
    /// updates.
    fn shared(&mut self, predictions: Predictions) -> Predictions {
        if predictions != self.last_shown {
            self.last_shown = predictions;
        }
        self.last_shown.clone()
    }

    /// Returns a failure if a rollout needs to change healthy hosts, but hosts that are down and
    /// will not be repaired already use up its unavailability limit.
    fn blocked(
        &self,
        title: &str,
        rollout: &Rollout,
        down: &[HostId],
        steps: &[PlannedStep],
    ) -> Option<Failure> {
        let window = rollout.window(self.roster.len())?;
        let changed: BTreeSet<&str> = steps
            .iter()
            .filter(|step| step.disruption > Disruption::None)
            .map(|step| step.host.as_str())
            .collect();
        let (repaired, lost): (Vec<HostId>, Vec<HostId>) = down
            .iter()
            .filter(|host| rollout.includes(**host))
            .partition(|host| changed.contains(self.roster.name(**host)));
        if lost.len() < window || changed.len() == repaired.len() {
            return None;
        }
        let message = format!(
            "{title}: {} down ({}), and at most {window} may be unavailable at the same time",
            hosts_are(lost.len()),
            some(&Vec::from_iter(
                lost.iter().map(|host| self.roster.name(*host))
            )),
        );
        let way_back = D::way_back(self.start, &lost);
        let way_back = way_back
            .as_deref()
            .unwrap_or("bring them back, remove them from the configuration");
        Some(
            Failure::new(message)
                .with_id(safety::SAFETY_RULE)
                .hint(format!(
                    "{way_back}, or raise `--concurrency`; nothing was changed"
                )),
        )
    }
}

/// Returns the phases that have no steps, deduplicated because a repair may list a phase twice.
fn skipped(steps: &[PlannedStep], reasons: Vec<(&str, Option<String>)>) -> Vec<SkippedPhase> {
    let mut listed: BTreeSet<&str> = steps.iter().map(|step| step.phase.as_str()).collect();
    let reasons = reasons.into_iter().filter(|(id, _)| listed.insert(id));
    let skipped = reasons.map(|(id, reason)| SkippedPhase {
        phase: id.to_owned(),
        reason: reason.unwrap_or_else(|| "no host is affected".to_owned()),
    });
    skipped.collect()
}

fn resized<D: Domain>(before: &Hosts<D>, after: &Hosts<D>) -> Vec<Resize> {
    let groups = D::sizes(before).into_iter().zip(D::sizes(after));
    let resizes = groups.map(|((group, from), (_, to))| Resize {
        group: group.to_owned(),
        from,
        to,
    });
    resizes.filter(|size| size.from != size.to).collect()
}

/// Returns the hosts that are down, including unreachable ones.
pub(crate) fn down<D: Domain>(roster: &Roster, hosts: &Hosts<D>) -> Vec<HostId> {
    let is_down = |host: &HostId| hosts.get(*host).is_none() || D::is_down(hosts, *host);
    roster.ids().filter(is_down).collect()
}

/// Returns `1 host is` or `5 hosts are`.
pub(crate) fn hosts_are(number: usize) -> String {
    match number {
        1 => "1 host is".to_owned(),
        _ => format!("{number} hosts are"),
    }
}

/// Lists the first five names, followed by the number of remaining names.
pub fn some(names: &[&str]) -> String {
    const SHOWN: usize = 5;
    match names.len().saturating_sub(SHOWN) {
        // One more name is shorter than "and 1 more".
        0 | 1 => names.join(", "),
        more => format!("{} and {more} more", names[..SHOWN].join(", ")),
    }
}

/// Returns the state of a host as JSON.
pub(crate) fn value<D: Domain>(hosts: &Hosts<D>, host: HostId) -> Value {
    serde_json::to_value(hosts.get(host)).unwrap_or_default()
}

/// Returns the predictions of a step, given the state of its host before and after the step.
pub(crate) fn predictions(step: &AnyStep, before: &Value, after: &Value) -> Predictions {
    let mut predicts = differences(before, after);
    predicts.extend(step.change.shows.iter().cloned());
    predicts.into()
}

/// Returns the serialisable form of a step, without predictions or outage.
pub(crate) fn describe(phase: &str, roster: &Roster, step: &AnyStep) -> PlannedStep {
    let names = |hosts: &[HostId]| hosts.iter().map(|id| roster.name(*id).to_owned()).collect();
    PlannedStep {
        phase: phase.to_owned(),
        host: roster.name(step.host).to_owned(),
        target: step.target_name(roster),
        node_name: step.node_name.clone(),
        what: step.change.what.clone(),
        why: step.why.clone(),
        disruption: step.disruption,
        also: names(&step.also),
        updates: names(&step.updates),
        change: step.change.value.clone(),
        predicts: Predictions::default(),
        edits: step.change.edits.clone(),
        values: Vec::new(),
        losses: step.losses.clone(),
        outage: None,
        notices: Vec::new(),
        cleanup: step.cleanup.map(|cleanup| cleanup.what().to_owned()),
        digest: step.change.digest,
        kind: step.kind,
        effects: step.effects.clone(),
        needs: step.needs.clone(),
        hop: None,
    }
}
