//! Runs that reach their configuration in several hops.
//!
//! All hops are planned in advance, each from the facts that the previous one predicts, and are
//! confirmed as one plan. Before a hop runs, it is checked and planned again with observed facts.
//! It runs only if that plan stays within the confirmed one.

use std::sync::Arc;

use super::discover::Source;
use super::{Manager, Options, Outcome};
use crate::context::Context;
use crate::course::Course;
use crate::domain::{Domain, Hop};
use crate::failure::Failure;
use crate::fold::{Folded, some};
use crate::hosts::Hosts;
use crate::permission::unannounced;
use crate::plan::PlanReport;

const CONTINUE_HINT: &str = "run the same command again: it plans the remaining upgrades";

impl<D: Domain> Manager<D> {
    /// Plans `course`, and the hops that follow it. Returns `None` if a hop fails its checks.
    pub(super) async fn plan_route(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        outcome: &mut Outcome<D>,
    ) -> Option<Folded> {
        let mut start = outcome.report.hosts.clone();
        let (mut folded, mut hosts) = self.plan(cx, options, course, &mut start, outcome).await?;
        if folded.blocked.is_empty() && !folded.plan.steps.is_empty() {
            let cx = self.checking(cx);
            let withheld = D::withhold(&cx, &start, &folded.plan);
            let withheld = async { withheld.await.map_err(|failure| failure.in_phase(cx.phase)) };
            if self.attempt(&cx, withheld, outcome).await? {
                (folded, hosts) = self.plan(&cx, options, course, &mut start, outcome).await?;
            }
        }
        outcome.report.hosts = start;
        if outcome.route.is_empty() || course.first().is_some() {
            return Some(folded);
        }
        let route = outcome.route.clone();
        let mut plan = PlanReport::default();
        for (index, hop) in route.iter().enumerate() {
            if index > 0 {
                let predicted = hosts
                    .facts()
                    .map(|(id, facts)| (id, D::after_hop(&hosts, facts)));
                let predicted = Hosts::new(Arc::clone(&hop.run), predicted.collect());
                let cx = cx.with_run(&hop.run);
                let source = Source::Lookups(&predicted);
                let facts = self.observe_all(&cx, options, &source, outcome).await;
                hosts = Hosts::new(Arc::clone(&hop.run), facts);
                if outcome.may_continue(&cx) {
                    self.check(&cx, &hosts, Some(&name(&route, index)), outcome);
                }
                if !self.has_all_hosts(&cx, outcome) {
                    return None;
                }
                let course = self.course(&hosts);
                (folded, hosts) = self
                    .plan(&cx, options, &course, &mut hosts, outcome)
                    .await?;
            }
            plan.add_hop(&hop.title, std::mem::take(&mut folded.plan));
            if !folded.blocked.is_empty() {
                break;
            }
        }
        Some(Folded { plan, ..folded })
    }

    /// Plans a later hop with observed facts. Returns the plan if it stays within the confirmed one.
    pub(super) async fn approve_hop(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        index: usize,
        outcome: &mut Outcome<D>,
    ) -> Option<PlanReport> {
        let mut hosts = outcome.report.hosts.clone();
        let (Folded { plan, blocked, .. }, _) =
            self.plan(cx, options, course, &mut hosts, outcome).await?;
        outcome.report.hosts = hosts;
        let confirmed = outcome.report.plan.of_hop(index + 1);
        let deviation = deviation(&name(&outcome.route, index), &confirmed, &plan);
        if let Some(failure) = deviation.or_else(|| blocked.into_iter().next()) {
            self.refuse(cx, outcome, failure);
        }
        self.has_all_hosts(cx, outcome).then_some(plan)
    }

    /// Returns whether the run may go on to another hop. A host that misses a hop cannot catch up,
    /// so no host may be excluded.
    pub(super) fn has_all_hosts(&self, cx: &Context<D>, outcome: &mut Outcome<D>) -> bool {
        let excluded = outcome.report.excluded.iter();
        let names: Vec<&str> = excluded.map(|(host, _)| cx.roster.name(*host)).collect();
        if outcome.may_continue(cx) && !names.is_empty() {
            let message = format!(
                "the next upgrade requires all hosts; missing: {}",
                some(&names)
            );
            let hint = "bring these hosts back, then run the same command again";
            self.refuse(cx, outcome, Failure::new(message).hint(hint));
        }
        outcome.may_continue(cx)
    }
}

/// Names a hop in messages.
pub(super) fn name<D: Domain>(route: &[Hop<D>], index: usize) -> String {
    format!("upgrade {} ({})", index + 1, route[index].title)
}

/// Returns a failure if the plan of a hop goes beyond what was confirmed for it.
fn deviation(hop: &str, confirmed: &PlanReport, plan: &PlanReport) -> Option<Failure> {
    let reason = match (&plan.plan_again, unannounced(confirmed, plan)) {
        (Some(reason), _) => reason.clone(),
        (None, Some(step)) => format!(
            "the plan did not announce this step: {}: {} ({})",
            step.host, step.what, step.why
        ),
        (None, None) => return None,
    };
    Some(Failure::new(format!("refusing to start {hop}: {reason}")).hint(CONTINUE_HINT))
}
