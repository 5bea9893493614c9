//! Implements [`Domain`], which provides the product's facts and safety rules to the phase manager.

use std::collections::BTreeMap;

use async_trait::async_trait;
use config::{Role, Suggest};
use phase::{
    AnyStep, Context, Domain, Failure, Finding, Hazard, Hop, HostId, Observe, PlanReport, States,
    Verdict,
};

use crate::backup::completeness;
use crate::baseline;
use crate::check_id::CheckId;
use crate::commands::route;
use crate::commands::switches;
use crate::data::{inventory, move_service, pins, upkeep};
use crate::diagnosis;
use crate::discovery::{emit_versions, gather, read_membership};
use crate::engine;
use crate::facts::{Facts, NodeState, Notes};
use crate::forecast::{self, withheld};
use crate::host::file_checks;
use crate::maintenance::{agenda, hooks, patch};
use crate::mke::{inspect_mke, readiness};
use crate::msr;
use crate::msr::health::Answer;
use crate::overlay::new_nodes;
use crate::ports::check_ports;
use crate::recovery::{forced_engine, wait_for_services};
use crate::run::retry::retry;
use crate::run::standing::Standing;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run, cluster, has_pending_hooks, lock};
use crate::safety::{self, needs, preconditions};
use crate::swarm::unlisted_nodes::is_slow;
use crate::swarm::{install_settings, prune};
use crate::turn::{self, Turn};
use crate::workloads::wait::downtime;

#[async_trait]
impl Domain for ClusterDomain {
    type Run = Run;
    type Facts = Facts;
    type Notes = Notes;
    type Cluster = Cluster;
    type Aspect = Aspect;

    const HEALTH: Aspect = Aspect::Health;
    const HOST_LOST: &'static str = CheckId::HostLost.as_str();

    fn plan_command(run: &Run) -> String {
        run.config.command_line(Suggest::Plan)
    }

    fn is_skippable(run: &Run, check: &str) -> bool {
        run.inputs.skipped_checks.is_some() && CheckId::is_skippable_id(check)
    }

    fn skipped_checks(run: &Run) -> Vec<String> {
        let all = run.inputs.skipped_checks.iter().flatten();
        all.cloned().collect()
    }

    fn accepted_warnings(run: &Run) -> Vec<&'static str> {
        // The lock decides whether a run may continue beside another.
        Vec::from_iter((!run.inputs.is_dry_run).then_some(CheckId::OtherRun.as_str()))
    }

    fn veto(hosts: &Hosts) -> Option<Finding> {
        diagnosis::veto(hosts)
    }

    /// Warns if another run holds the lock, because the facts then describe a passing state.
    fn cautions(run: &Run, facts: &BTreeMap<HostId, Facts>) -> Vec<Finding> {
        let Some(by) = lock::holder_among(run, facts.values()) else {
            return Vec::new();
        };
        let running = format!(
            "`{}` has been running `launchpad {}` on this cluster since {}",
            by.owner, by.command, by.started_at
        );
        vec![if run.inputs.is_dry_run {
            let message = format!("{running}, so the plan may already be out of date");
            CheckId::OtherRun.warning(None, message, "plan again after that run has ended")
        } else {
            let hint = "its hosts may be out of service on purpose; wait until that run has ended";
            CheckId::OtherRun.warning(None, running, hint)
        }]
    }

    async fn examine(cx: &Context<Self>, hosts: &Hosts) {
        withheld::reset(&cx.run);
        new_nodes::note(hosts);
        Box::pin(baseline::examine(cx, hosts)).await;
        inventory::note_hosts(hosts);
        move_service::examine(cx, hosts).await;
    }

    fn summarise(run: &Run, hosts: &States<Self>) -> Cluster {
        let mut cluster = cluster::summarise(run, hosts);
        cluster.held_back = agenda::half_changed::held_back(run, &cluster.nodes, hosts);
        cluster
    }

    fn may_be_excluded(run: &Run, host: HostId) -> bool {
        match run.role(host) {
            Role::Manager => false,
            Role::Worker | Role::Msr => true,
        }
    }

    fn is_optional(run: &Run, host: HostId) -> bool {
        run.inputs.optional.contains(&host)
    }

    fn may_be_changed(run: &Run, host: HostId) -> bool {
        run.may_change(host) && !withheld::contains(run, host)
    }

    /// A host is down if its engine is stopped, if the managers cannot reach its node, or if
    /// its hooks have not returned it to service.
    fn is_down(hosts: &Hosts, host: HostId) -> bool {
        let facts = &hosts[host].facts;
        let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
        facts.is_unresponsive() && !is_slow(hosts, host)
            || node.is_some_and(|node| node.state == NodeState::Down)
            || hosts.cluster.standing(host) == Standing::CutOff
            || has_pending_hooks(hosts, host)
    }

    /// The change may be the cure for the workloads or the fault that the other hosts would wait for.
    fn goes_first(hosts: &Hosts, host: HostId) -> bool {
        downtime::goes_first(hosts, host) || baseline::is_broken(&hosts.run, host)
    }

    fn way_back(hosts: &Hosts, down: &[HostId]) -> Option<String> {
        hooks::way_back(hosts, down)
    }

    fn announce(start: &Hosts, plan: &mut PlanReport) {
        safety::notices::announce(start, &mut plan.steps);
        check_ports::announce(start, plan);
        plan.general_notices
            .extend(install_settings::notices(start));
        plan.general_notices
            .extend(file_checks::skipped_notice(start));
        plan.general_notices.extend(prune::postponed_notice(start));
    }

    fn witnesses(step: &AnyStep, hosts: &Hosts) -> Vec<HostId> {
        safety::witnesses(step, hosts)
    }

    fn hazard(step: &AnyStep, start: &Hosts, witnesses: &Hosts) -> Verdict {
        safety::hazard(step, start, witnesses)
    }

    fn check_host(step: &AnyStep, before: &Hosts, after: &Facts) -> Result<(), Hazard> {
        preconditions::check_host(step, before, after)
    }

    fn check_plan(start: &Hosts, plan: &PlanReport) -> Vec<Finding> {
        let mut found = preconditions::check_plan(start, plan);
        found.extend(switches::check_plan(&start.run.config, plan));
        found
    }

    fn probes(start: &Hosts, plan: &PlanReport, end: &Hosts) -> Vec<Box<dyn Observe<Self>>> {
        preconditions::probes(start, plan, end)
    }

    async fn withhold(
        cx: &Context<Self>,
        start: &Hosts,
        plan: &PlanReport,
    ) -> Result<bool, Failure> {
        Box::pin(withheld::find(cx, start, plan)).await
    }

    async fn check_needs(
        cx: &Context<Self>,
        start: &Hosts,
        plan: &mut PlanReport,
    ) -> Result<(), Failure> {
        agenda::progress::prepare(start);
        switches::warn(cx, plan);
        msr::checks::warn_of_scheduling(cx, plan);
        let kubernetes = needs::check(cx, start, plan).await?;
        readiness::note_down_nodes(cx, start, plan).await;
        forecast::announce(cx, start, plan, kubernetes).await
    }

    async fn admit(
        cx: &Context<Self>,
        steps: &[AnyStep],
        hosts: &Hosts,
    ) -> Result<Box<dyn phase::Admission<Self>>, Failure> {
        Ok(Box::new(Box::pin(Turn::admit(cx, steps, hosts)).await?))
    }

    async fn finish(cx: &Context<Self>, hosts: &Hosts) -> Result<(), Failure> {
        install_settings::update_records(cx, hosts).await;
        let network = Box::pin(new_nodes::test(cx, hosts)).await;
        // A former manager joins again without new facts of the leader.
        let fresh = match hosts.cluster.leader {
            Some(leader) if cx.run.repairs_disaster() || upkeep::needs_fresh_nodes(hosts) => {
                Some(Box::pin(forced_engine::refreshed(cx, hosts, leader)).await?)
            }
            _ => None,
        };
        let hosts = fresh.as_ref().unwrap_or(hosts);
        Box::pin(upkeep::pass_on(cx, hosts)).await?;
        let services = Box::pin(wait_for_services::conclude(cx, hosts)).await;
        Box::pin(turn::finish(cx, hosts)).await?;
        services?;
        network?;
        completeness::conclude(cx)?;
        agenda::half_changed::conclude(cx, hosts)?;
        withheld::conclude(cx)?;
        Box::pin(engine::proxies::conclude(cx, hosts)).await?;
        Box::pin(patch::verdict::conclude(cx, hosts)).await?;
        Box::pin(upkeep::conclude(cx, hosts)).await?;
        pins::conclude(cx)
    }

    async fn conclude(cx: &Context<Self>, hosts: &Hosts) -> Result<(), Failure> {
        engine::turn::report_pending(cx, hosts);
        Box::pin(turn::conclude(cx, hosts)).await
    }

    fn runs_alone(step: &AnyStep, start: &Hosts) -> bool {
        preconditions::runs_alone(&step.effects, step.host, start)
    }

    fn check_transition(
        step: Option<&AnyStep>,
        start: &Hosts,
        before: &Facts,
        after: &Facts,
    ) -> Result<(), Hazard> {
        safety::check_transition(step, start, before, after)
    }

    fn sizes(hosts: &Hosts) -> Vec<(&'static str, usize)> {
        safety::sizes(hosts)
    }

    fn has_route(run: &Run) -> bool {
        run.apply_options().is_multi_hop
    }

    fn route(hosts: &Hosts) -> Result<Vec<Hop<Self>>, Vec<Finding>> {
        route::route(hosts)
    }

    fn after_hop(hosts: &Hosts, predicted: &Facts) -> Facts {
        route::after_hop(hosts, predicted)
    }

    async fn observe(
        cx: &Context<Self>,
        host: HostId,
        aspect: Aspect,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        match aspect {
            Aspect::Membership => {
                let handle = cx.run.host(host)?;
                let platform = facts.platform()?;
                let (platform, known) = (&*platform, &*facts);
                let read = || async move {
                    let mut facts = known.clone();
                    read_membership(handle, platform, &mut facts).await?;
                    Ok(facts)
                };
                *facts = retry(cx, host, "read the swarm membership", read).await?;
                Ok(())
            }
            Aspect::Reported => Ok(()),
            Aspect::Health => {
                Self::observe(cx, host, Aspect::Everything, facts).await?;
                let others = Vec::from_iter(facts.probed.other_managers.keys().cloned());
                inspect_mke::ask_others(&cx.run, host, &others, facts).await;
                facts.probed.msr_members.clear();
                if msr::health::can_ask(&cx.run, host, facts) {
                    let port = msr::health::port(&cx.run, facts.msr.as_ref());
                    match msr::health::ask(cx, host, port).await? {
                        Answer::Known(members) => facts.probed.msr_members = members,
                        Answer::Trouble(trouble) => facts.msr_problem = Some(trouble),
                    }
                }
                Ok(())
            }
            Aspect::Everything => {
                let seen = gather(&cx.run, host).await?;
                emit_versions(cx, host, facts, &seen);
                facts.update(seen);
                facts.refreshed_at = Some(cx.run.clock.now());
                Ok(())
            }
        }
    }
}
