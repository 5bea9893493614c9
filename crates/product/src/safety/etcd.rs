//! Keeps a step from taking down a member that etcd needs.
//!
//! The rule rests on beliefs about MKE, so it can be skipped, and an unknown state blocks no step. It applies
//! to the plan, and again before each step, with fresh answers. A member that was up must answer again after its restart.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use config::Suggest;
use futures_util::future::join_all;
use phase::{
    AnyStep, Context, Disruption, Effect, Failure, Finding, HostId, Observe, PlanReport, Polled,
    Polling, Target,
};

use super::may_run_manager;
use super::preconditions::steps;
use crate::check_id::CheckId;
use crate::facts::etcd::{QUOTA, Reading};
use crate::facts::{Facts, Health};
use crate::mke::etcd::{self, Etcd, Member, alarm_hint};
use crate::run::failure::log_unknown;
use crate::run::{ClusterDomain, Hosts, Job, Run};

/// Time for an election, or for MKE to add or remove a member.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);
const REJOIN_TIMEOUT: Duration = Duration::from_secs(300);

fn applies(hosts: &Hosts) -> bool {
    let is_rescue = matches!(hosts.run.inputs.job, Job::Restore(_) | Job::Recover { .. });
    !is_rescue && hosts.cluster.mke_version().is_some()
}

/// The member that a step takes down.
#[derive(Clone, Copy)]
enum Subject<'s> {
    Restarted(HostId),
    /// The node with this id is demoted or removed.
    Removed(&'s str),
    /// An upgrade of MKE restarts one after the other.
    Each,
}

impl<'s> Subject<'s> {
    fn of(
        hosts: &Hosts,
        (host, node): (HostId, Option<&'s str>),
        effects: &[Effect],
        disruption: Disruption,
    ) -> Option<Self> {
        if !applies(hosts) {
            return None;
        }
        if effects.contains(&Effect::UpgradesMke) {
            return (!hosts.cluster.has_upgrade_under_way).then_some(Self::Each);
        }
        if let Some(id) = node {
            let node = hosts.cluster.nodes.get(id)?;
            return (disruption >= Disruption::Restart && node.is_manager() && !node.is_down())
                .then_some(Self::Removed(id));
        }
        let stops =
            effects.contains(&Effect::StopsEngine) || effects.contains(&Effect::RunsCommand);
        (stops && may_run_manager(hosts, hosts.facts_of(host)?)).then_some(Self::Restarted(host))
    }

    fn of_step(hosts: &Hosts, step: &'s AnyStep) -> Option<Self> {
        let node = match &step.target {
            Target::Node(id) => Some(id.as_str()),
            Target::Host | Target::Cluster => None,
        };
        Self::of(hosts, (step.host, node), &step.effects, step.disruption)
    }

    /// Returns the first subject of a plan, and whether earlier steps may change the members.
    fn of_plan(hosts: &'s Hosts, plan: &'s PlanReport) -> Option<(Self, bool)> {
        let mut is_outdated = hosts.cluster.has_upgrade_under_way;
        steps(hosts, plan).find_map(|(host, step)| {
            let found = Self::of(hosts, (host, step.node()), &step.effects, step.disruption)
                .map(|subject| (subject, is_outdated));
            let node = step.node().and_then(|id| hosts.cluster.nodes.get(id));
            let adds = [
                Effect::Joins,
                Effect::Promotes,
                Effect::StartsEngine,
                Effect::StopsEngine,
            ]
            .into_iter()
            .any(|effect| step.has(effect));
            is_outdated |=
                adds && hosts.run.is_manager(host) || node.is_some_and(|node| node.is_manager());
            found
        })
    }

    fn is(self, member: &Member, hosts: &Hosts) -> bool {
        match self {
            Self::Restarted(id) => member.is_on(hosts, id),
            Self::Removed(node) => member.is_node(hosts, node),
            Self::Each => false,
        }
    }

    /// Returns why the member must stay up, and a hint.
    fn objection(self, etcd: &Etcd, hosts: &Hosts) -> Option<(String, String)> {
        let down = Vec::from_iter(etcd.with_health(Health::Unhealthy));
        if down.iter().any(|member| self.is(member, hosts)) {
            return None;
        }
        let status = hosts.run.config.command_line(Suggest::Status);
        let repair = format!("repair etcd first: see `{status}`");
        let size = etcd.members.len();
        let left = size.saturating_sub(down.len() + 1);
        let (reason, hint) = match etcd.alarms.first() {
            Some(alarm) => (
                format!("etcd has the alarm {alarm}"),
                alarm_hint(alarm).to_owned(),
            ),
            None if etcd.is_listed && size < 3 => return None,
            None if etcd.leader.is_none() => ("etcd has no leader".to_owned(), repair),
            None if !etcd.is_listed || left > size / 2 => return None,
            None => {
                let names =
                    Vec::from_iter(down.iter().map(|member| member.name.as_str())).join(", ");
                let reason =
                    format!("only {left} of {size} members of etcd would be up (down: {names})");
                let host = hosts
                    .ids()
                    .find(|id| down.iter().any(|member| member.is_on(hosts, *id)));
                let reboot = host.map(|id| {
                    let (only, options) = (&[hosts.run.name(id)], &["--reboot".to_owned()]);
                    let roll = hosts
                        .run
                        .config
                        .command_line(Suggest::Roll { only, options });
                    format!(". A manager whose own member is down may be restarted: `{roll}`")
                });
                (reason, repair + &reboot.unwrap_or_default())
            }
        };
        let action = match self {
            Self::Restarted(id) => format!("take down the manager {}", hosts.run.name(id)),
            Self::Removed(id) => format!(
                "demote or remove the manager {}",
                hosts
                    .cluster
                    .nodes
                    .get(id)
                    .map_or(id, |node| &node.hostname)
            ),
            Self::Each => "upgrade MKE".to_owned(),
        };
        Some((format!("it is not safe to {action}: {reason}"), hint))
    }
}

/// Judges the first step of a plan that takes down a member. It may repair etcd for the later ones.
pub(super) fn check_plan(start: &Hosts, plan: &PlanReport) -> Option<Finding> {
    let (subject, is_outdated) = Subject::of_plan(start, plan)?;
    let etcd = Etcd::probed(start).filter(|etcd| {
        !is_outdated || !etcd.alarms.is_empty() && !start.cluster.has_upgrade_under_way
    })?;
    let mut down = etcd.with_health(Health::Unhealthy);
    if !matches!(subject, Subject::Removed(_))
        && etcd.alarms.is_empty()
        && etcd.leader.is_some()
        && down.all(|member| member.is_node_down(start))
    {
        // For a restart, the rule for the quorum of the swarm counts the same managers.
        return None;
    }
    let (message, hint) = subject.objection(&etcd, start)?;
    Some(CheckId::Etcd.error(None, message, hint))
}

/// Reads etcd for [`check_plan`].
pub(super) struct InspectEtcd(bool);

impl InspectEtcd {
    pub(super) fn of(start: &Hosts, plan: &PlanReport) -> Self {
        Self(Subject::of_plan(start, plan).is_some())
    }
}

#[async_trait]
impl Observe<ClusterDomain> for InspectEtcd {
    fn id(&self) -> &'static str {
        "inspect-etcd"
    }

    fn title(&self) -> &'static str {
        "Inspect etcd"
    }

    fn is_needed(&self, _: &Run, _: HostId, facts: &Facts) -> bool {
        self.0 && facts.mke.has_etcd()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        facts.probed.etcd = read(cx, id).await;
        Ok(())
    }
}

/// Reads etcd without its quota, and logs why an answer is missing.
async fn read(cx: &Context<ClusterDomain>, id: HostId) -> Reading {
    let reading = etcd::read(&cx.run, id, "").await;
    if let Some((subject, cause)) = reading.unknown()
        && subject != QUOTA
    {
        log_unknown(cx, id, subject, cause);
    }
    reading
}

/// What it means if no member answers.
#[derive(Clone, Copy)]
enum Silence {
    /// The query may not work on this MKE release.
    IsUnknown,
    /// The query has worked before, or the container is known to be stopped.
    IsAbsence,
}

/// Applies the rule during one turn.
pub(crate) struct Guard {
    hosts: Hosts,
    /// The number of remaining steps with a subject. A command may stop the engine before a reboot.
    steps_left: usize,
    /// The ids of the restarted members that were up.
    awaited: BTreeSet<u64>,
    /// Hooks that an earlier run has left pending return the manager to service, so they wait for its member.
    steps_before_pending_hooks: Option<usize>,
}

impl Guard {
    /// Fails with the cause on `host` if no member answers.
    async fn read(&self, cx: &Context<ClusterDomain>, host: HostId) -> Result<Etcd, Failure> {
        let ask = |id| async move { (id, read(cx, id).await) };
        let readings = join_all(cx.run.managers().into_iter().map(ask)).await;
        Etcd::in_cluster(
            &self.hosts,
            readings.iter().map(|(id, reading)| (*id, reading)),
        )
        .ok_or_else(|| {
            let own = readings.iter().filter(|(id, _)| *id == host);
            Failure {
                causes: own
                    .filter_map(|(_, reading)| reading.cause.clone())
                    .collect(),
                ..Failure::new("etcd does not answer")
            }
        })
    }

    /// Polls etcd until `problem` returns no message and hint. Returns `None` if its state is unknown.
    async fn wait(
        &self,
        (cx, host): (&Context<ClusterDomain>, HostId),
        timeout: Duration,
        silence: Silence,
        problem: impl Fn(&Etcd) -> Option<(String, String)>,
    ) -> Result<Option<Etcd>, Failure> {
        let last = Mutex::new(None);
        let waited = cx.wait_until(host, "etcd", Polling::until(timeout), || async {
            let etcd = self.read(cx, host).await;
            let found = match (&etcd, silence) {
                (Ok(etcd), _) => problem(etcd),
                (Err(failure), Silence::IsAbsence) => {
                    Some((failure.to_string(), self.repair_hint()))
                }
                (Err(_), Silence::IsUnknown) => None,
            };
            let Some((message, hint)) = found else {
                return Ok(Polled::Done(etcd.ok()));
            };
            *last.lock().unwrap_or_else(PoisonError::into_inner) =
                Some(Failure::new(&message).hint(hint));
            Ok(Polled::NotYet(message))
        });
        waited.await.or_else(|timeout| {
            let failure = last
                .into_inner()
                .unwrap_or_else(PoisonError::into_inner)
                .unwrap_or(timeout);
            cx.enforce(host, CheckId::Etcd.failure(failure.stopping_run()))
                .map(|()| None)
        })
    }

    async fn require(
        &mut self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        subject: Subject<'_>,
    ) -> Result<(), Failure> {
        let etcd = self
            .wait((cx, host), SETTLE_TIMEOUT, Silence::IsUnknown, |etcd| {
                subject.objection(etcd, &self.hosts)
            })
            .await?;
        let up = etcd
            .iter()
            .filter(|etcd| etcd.leader.is_some())
            .flat_map(|etcd| etcd.with_health(Health::Healthy));
        let restarted = up.filter(|member| match subject {
            Subject::Restarted(_) => subject.is(member, &self.hosts),
            Subject::Removed(_) => false,
            Subject::Each => true,
        });
        self.awaited.extend(restarted.map(|member| member.id));
        Ok(())
    }

    fn absence(
        &self,
        etcd: &Etcd,
        is_awaited: impl Fn(&Member) -> bool,
    ) -> Option<(String, String)> {
        let message = match etcd
            .with_health(Health::Unhealthy)
            .find(|member| is_awaited(member))
        {
            Some(member) => format!("the etcd member on {} has not rejoined", member.name),
            None if etcd.leader.is_none() => "etcd has no leader after the restart".to_owned(),
            None => return None,
        };
        Some((message, self.repair_hint()))
    }

    fn repair_hint(&self) -> String {
        let status = self.hosts.run.config.command_line(Suggest::Status);
        format!("see `{status}`, and repair etcd before you restart another manager")
    }

    /// Waits until the members that were up before a step are up again.
    async fn wait_for_members(
        &self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
    ) -> Result<(), Failure> {
        let absence = |etcd: &Etcd| self.absence(etcd, |member| self.awaited.contains(&member.id));
        if step.has(Effect::UpgradesMke) {
            // The new release may run etcd in a way that the query does not know.
            let etcd = self
                .wait((cx, step.host), REJOIN_TIMEOUT, Silence::IsUnknown, absence)
                .await?;
            if etcd.is_none() {
                let status = cx.run.config.command_line(Suggest::Status);
                let hint = format!("`{status} --verbose` shows the cause");
                cx.warn(
                    None,
                    "the state of etcd is unknown since the upgrade",
                    Some(&hint),
                );
            }
            return Ok(());
        }
        let problem = |etcd: &Etcd| absence(etcd).or_else(|| self.unconfirmed(etcd));
        self.wait((cx, step.host), REJOIN_TIMEOUT, Silence::IsAbsence, problem)
            .await?;
        Ok(())
    }

    /// Objects if an awaited member is silent, and its peers cannot be asked about it.
    fn unconfirmed(&self, etcd: &Etcd) -> Option<(String, String)> {
        let is_silent = |id: &u64| match etcd.members.iter().find(|member| member.id == *id) {
            Some(member) => member.health == Health::Unknown,
            // If the list lacks it, MKE has replaced the member.
            None => !etcd.is_listed,
        };
        let message = "the restarted etcd member does not answer";
        self.awaited
            .iter()
            .any(is_silent)
            .then(|| (message.to_owned(), self.repair_hint()))
    }
}

impl Guard {
    /// Returns `None` if the rule does not apply to `steps`.
    pub(crate) async fn admit(
        cx: &Context<ClusterDomain>,
        steps: &[AnyStep],
        hosts: &Hosts,
    ) -> Result<Option<Self>, Failure> {
        let is_skipped = cx.run.skips(CheckId::Etcd);
        let subjects = steps
            .iter()
            .filter_map(|step| Subject::of_step(hosts, step));
        let subjects: Vec<_> = subjects.collect();
        let ends_with_pending_hooks = steps.last().is_some_and(|last| {
            last.has(Effect::RunsHooks)
                && hosts.cluster.pending_hooks.contains(&last.host)
                && cx.run.is_manager(last.host)
        });
        if is_skipped || !applies(hosts) || subjects.is_empty() && !ends_with_pending_hooks {
            return Ok(None);
        }
        let mut guard = Self {
            hosts: hosts.clone(),
            steps_left: subjects.len(),
            awaited: BTreeSet::new(),
            steps_before_pending_hooks: ends_with_pending_hooks.then(|| steps.len() - 1),
        };
        if let Some(&first) = subjects.first()
            && Subject::of_step(hosts, &steps[0]).is_none()
        {
            // Refuse before hooks take the host out of service.
            guard.require(cx, steps[0].host, first).await?;
        }
        Ok(Some(guard))
    }

    pub(crate) async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
    ) -> Result<(), Failure> {
        if let Some(subject) = Subject::of_step(&self.hosts, step) {
            self.steps_left -= 1;
            self.require(cx, step.host, subject).await?;
        }
        if self.steps_before_pending_hooks == Some(0) {
            let absence =
                |etcd: &Etcd| self.absence(etcd, |member| member.is_on(&self.hosts, step.host));
            let facts = self.hosts.facts_of(step.host);
            let silence = if facts.is_some_and(|facts| facts.mke.is_etcd_stopped) {
                Silence::IsAbsence
            } else {
                Silence::IsUnknown
            };
            self.wait((cx, step.host), REJOIN_TIMEOUT, silence, absence)
                .await?;
        }
        self.steps_before_pending_hooks = self
            .steps_before_pending_hooks
            .and_then(|left| left.checked_sub(1));
        Ok(())
    }

    pub(crate) async fn after(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
    ) -> Result<(), Failure> {
        if self.steps_left == 0 && !self.awaited.is_empty() {
            self.wait_for_members(cx, step).await?;
            self.awaited.clear();
        }
        Ok(())
    }
}
