//! The preconditions of each effect, and the probes for the facts that they require.
//!
//! A command gets them by having a step with the effect. A plan without the effect probes nothing.
//!
//! To tell whether an engine will return, its unit is read from the disk, and evaluated with the planned `files`.

use std::collections::{BTreeMap, BTreeSet};

use config::{Role, Stack, Suggest};
use phase::phases::Severity;
use phase::{AnyStep, Effect, Finding, Hazard, HostId, Observe, PlanReport, PlannedStep, StepKind};

use super::etcd::{self, InspectEtcd};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::diagnosis::{self, Reader, cluster};
use crate::engine::inspect_engine_storage::InspectEngineStorage;
use crate::engine::{configure_mcr, next_start, removed_options, service_checks};
use crate::facts::{Facts, MsrProblem};
use crate::host::checks::file_systems;
use crate::host::inspect_routes::{InspectRoutes, hosts_behind};
use crate::maintenance::prove_settings::untested_settings;
use crate::mke;
use crate::mke::inspect_mke::{InspectMke, unasked_managers};
use crate::msr;
use crate::msr::inspect_msr::InspectMsr;
use crate::recovery::evidence;
use crate::recovery::probe_lost_managers::ProbeLostManagers;
use crate::run::{ClusterDomain, Hosts};
use crate::safety::may_run_manager;
use crate::safety::quorum::Quorum;
use crate::swarm::prune;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precondition {
    /// The engine starts with its files as they will be, and finds its data.
    EngineReturns,
    /// The changed files of the service do not keep the engine from starting with its data.
    ServiceIsSound,
    /// The node is an ordinary member of a swarm with a leader, and no other operation is under way.
    ClusterIsSteady,
    /// The majorities remain. `super::hazard` checks them with fresh facts.
    Majorities,
    NoAutolock,
    /// The node has its configured role, which decides how it is counted and restarted.
    HasItsRole,
    /// The data directory is writable, and the host has no replica that waits for a majority.
    HostIsSound,
    StartsAtBoot,
    /// No other step runs if other hosts are reached through this one.
    NotInUseAsBastion,
    /// Settings that the engine cannot validate are started on one host before others get them.
    SettingsProved,
    NoOldNode,
    /// No host reaches the swarm port of a missing manager, and at least one host has tried.
    ManagersAreLost,
    /// The manager starts without an unlock key.
    KeyIsPlain,
    /// MKE is healthy on a majority. A restart may repair it, but an upgrade cannot be undone.
    MkeServes,
    /// `spec.cluster.protect` is not set.
    Unprotected,
    /// A later step has this effect.
    FollowedBy(Effect),
}

use Precondition::*;

/// Returns the preconditions of the effects of a step.
fn required(effects: &[Effect]) -> impl Iterator<Item = Precondition> {
    let of = |effect: &Effect| -> &'static [Precondition] {
        match effect {
            Effect::StopsEngine => &[
                EngineReturns,
                ClusterIsSteady,
                Majorities,
                NoAutolock,
                HostIsSound,
                HasItsRole,
            ],
            Effect::Promotes | Effect::Demotes => &[ClusterIsSteady, Majorities],
            // Most commands restart nothing, so `roll` only warns of autolock.
            Effect::RunsCommand => &[EngineReturns, ClusterIsSteady, Majorities],
            Effect::Reboots => &[StartsAtBoot, NotInUseAsBastion],
            Effect::WritesEngineSettings => &[EngineReturns, SettingsProved],
            Effect::WritesEngineService => &[ServiceIsSound],
            Effect::UpgradesMke => &[Majorities, MkeServes],
            Effect::InstallsEmpty => &[Unprotected],
            Effect::ForcesSwarm => &[ManagersAreLost, KeyIsPlain],
            Effect::Joins => &[NoOldNode],
            Effect::ReplacesMke => &[FollowedBy(Effect::RestoresMke)],
            Effect::ReplacesMsr => &[FollowedBy(Effect::RestoresMsr)],
            _ => &[],
        }
    };
    effects.iter().flat_map(of).copied()
}

/// Returns whether a step may take away the vote of its host in the swarm, MKE and MSR.
pub(super) fn stops_members(step: &AnyStep) -> bool {
    required(&step.effects).any(|one| one == Majorities)
}

/// See [`phase::Domain::runs_alone`].
pub(crate) fn runs_alone(effects: &[Effect], host: HostId, start: &Hosts) -> bool {
    required(effects).any(|one| one == NotInUseAsBastion) && !hosts_behind(start, host).is_empty()
}

/// See [`phase::Domain::check_host`].
pub(crate) fn check_host(step: &AnyStep, before: &Hosts, after: &Facts) -> Result<(), Hazard> {
    let facts = &before[step.host].facts;
    let mut settings = after.files.texts.daemon_json.clone();
    // An edit that waits for the host's turn is judged now, too.
    if step.has(Effect::WritesEngineSettings) && settings == facts.files.texts.daemon_json {
        settings = configure_mcr::planned_text(&before.run, step.host, facts);
    }
    let of = |check: CheckId, hazard: Option<Hazard>| Some(hazard?.with_id(check.as_str()));
    let hazard = required(&step.effects).find_map(|precondition| match precondition {
        EngineReturns => of(
            CheckId::EngineRestart,
            next_start::hazard(before, facts, settings.as_deref())
                .or_else(|| service_checks::lost_socket(facts, settings.as_deref())),
        ),
        ServiceIsSound => of(
            CheckId::EngineRestart,
            service_checks::hazard(before, step.host),
        ),
        StartsAtBoot if !step.has(Effect::StartsEngine) => {
            of(CheckId::EngineRestart, next_start::boot_hazard(facts))
        }
        HasItsRole if before.run.changes_role(step.host, facts) => Some(
            Hazard::new(
                "the engine would have to restart before the node has its new role",
                "change the roles and the settings of the engines in separate runs",
            )
            .with_id(CheckId::NodeRole.as_str()),
        ),
        NoOldNode => of(CheckId::OldNode, prune::join_hazard(before, step.host)),
        _ => None,
    });
    hazard.map_or(Ok(()), Err)
}

/// Checks the preconditions that need fresh facts of the witnesses, other than the majorities.
pub(super) fn check_witnesses(
    step: &AnyStep,
    start: &Hosts,
    witnesses: &Hosts,
) -> Result<(), Hazard> {
    let is_new_upgrade =
        required(&step.effects).any(|one| one == MkeServes) && !start.cluster.has_upgrade_under_way;
    let Some(installed) = start.cluster.mke_version().filter(|_| is_new_upgrade) else {
        return Ok(());
    };
    let mut mke = Quorum::of_mke(start, witnesses);
    mke.expect_recovery(witnesses, None);
    if mke.has_majority() {
        return Ok(());
    }
    Err(Hazard::new(
        "MKE is not healthy on enough managers for a quorum",
        format!(
            "MKE may be starting: run again in a few minutes. Managers need `curl` to report its health. If it \
             stays down, set `spec.mke.version` back to {installed}, and see `{}` for a repair",
            start.run.config.command_line(Suggest::Status)
        ),
    ))
}

/// See [`phase::Domain::check_plan`].
pub(crate) fn check_plan(start: &Hosts, plan: &PlanReport) -> Vec<Finding> {
    let check = |(precondition, hosts): (_, BTreeSet<HostId>)| match precondition {
        EngineReturns => removed_flags(start, plan),
        ClusterIsSteady => unsteady(start, plan, &hosts),
        HostIsSound => unsound(start, plan, &hosts),
        NoAutolock => Vec::from_iter(autolock(start, &hosts)),
        ManagersAreLost => evidence::running_managers(start),
        KeyIsPlain
            if hosts
                .iter()
                .any(|id| start[*id].facts.probed.has_encrypted_key) =>
        {
            vec![evidence::autolock(start)]
        }
        SettingsProved => Vec::from_iter(unproved(start, plan)),
        Unprotected if start.run.config.cluster.protect => vec![empty_install(start, plan)],
        FollowedBy(effect) if !plan.has(effect) => {
            vec![bug(
                None,
                "the plan removes MKE or MSR without restoring it",
            )]
        }
        _ => Vec::new(),
    };
    subjects(start, plan)
        .into_iter()
        .flat_map(check)
        .chain(etcd::check_plan(start, plan))
        .collect()
}

/// See [`phase::Domain::probes`].
pub(crate) fn probes(
    start: &Hosts,
    plan: &PlanReport,
    end: &Hosts,
) -> Vec<Box<dyn Observe<ClusterDomain>>> {
    let subjects = subjects(start, plan);
    let of = |precondition| subjects.get(&precondition).into_iter().flatten().copied();
    let settings = |id: HostId| (id, end[id].facts.files.texts.daemon_json.clone());
    let stops = |role| of(Majorities).any(|id| start.run.role(id) == role);
    let has_mke = start.cluster.mke_version().is_some() && !start.cluster.has_upgrade_under_way;
    // Managers are rebooted while no other step runs.
    let is_worker = |id: HostId| !start.run.is_manager(id) && start[id].facts.engine_runs();
    let all: Vec<(Stack, Box<dyn Observe<ClusterDomain>>)> = vec![
        (
            Stack::Swarm,
            Box::new(InspectEngineStorage(
                of(EngineReturns).map(settings).collect(),
            )),
        ),
        (
            Stack::Mke,
            Box::new(InspectMke(
                (has_mke && stops(Role::Manager)).then(|| unasked_managers(start)),
            )),
        ),
        (Stack::Mke, Box::new(InspectEtcd::of(start, plan))),
        (
            Stack::Mke,
            Box::new(InspectMsr {
                members: stops(Role::Msr),
                volumes: false,
            }),
        ),
        (
            Stack::Swarm,
            Box::new(InspectRoutes(of(NotInUseAsBastion).any(is_worker))),
        ),
        (
            Stack::Swarm,
            Box::new(match subjects.contains_key(&ManagersAreLost) {
                true => ProbeLostManagers::of(start),
                false => ProbeLostManagers::default(),
            }),
        ),
    ];
    start.run.config.stack().select(all)
}

/// Returns the steps of a plan, each with its host.
pub(super) fn steps<'p>(
    start: &'p Hosts,
    plan: &'p PlanReport,
) -> impl Iterator<Item = (HostId, &'p PlannedStep)> {
    let ids: BTreeMap<&str, HostId> = start.ids().map(|id| (start.run.name(id), id)).collect();
    let steps = plan.steps.iter();
    steps.filter_map(move |step| Some((*ids.get(&*step.host)?, step)))
}

/// Returns the preconditions of a plan, each with the hosts that it applies to.
fn subjects(start: &Hosts, plan: &PlanReport) -> BTreeMap<Precondition, BTreeSet<HostId>> {
    let mut subjects = BTreeMap::<_, BTreeSet<_>>::new();
    for (id, step) in steps(start, plan) {
        for precondition in required(&step.effects) {
            subjects.entry(precondition).or_default().insert(id);
        }
    }
    subjects
}

/// Reports the flags that upgraded engines would reject. Only the probes of a plan read the service.
fn removed_flags(start: &Hosts, plan: &PlanReport) -> Vec<Finding> {
    steps(start, plan)
        .filter(|(_, step)| step.kind == StepKind::Upgrade && step.has(Effect::StopsEngine))
        .flat_map(|(id, _)| removed_options::in_service(&start.run, id, &start[id].facts))
        .collect()
}

/// Reports why the running nodes among `stopped` must not be stopped now.
fn unsteady(start: &Hosts, plan: &PlanReport, stopped: &BTreeSet<HostId>) -> Vec<Finding> {
    let may_be_node =
        |id: HostId| start[id].facts.has_swarm_state() || start.cluster.standing(id).is_unknown();
    let is_stopped = |id: HostId| stopped.contains(&id) && may_be_node(id);
    if !start.ids().any(is_stopped) {
        return Vec::new();
    }
    let mut found = diagnosis::findings_among(Reader::Restart, start, |finding| {
        finding.host.is_none_or(is_stopped)
    });
    if !plan.has(Effect::RestoresMke) {
        found.extend(cluster::unfinished_restore(start));
        found.extend(cluster::unfinished_recovery(start));
    }
    if !plan.has(Effect::UpgradesMke) && !plan.has(Effect::InstallsMke) {
        found.extend(mke::checks::installer_other_than(start, &[]));
    }
    found
}

/// Reports running nodes that a restart would leave worse off. A reboot may repair a read-only
/// file system or a replica, but not a full disk.
fn unsound(start: &Hosts, plan: &PlanReport, stopped: &BTreeSet<HostId>) -> Vec<Finding> {
    let (reboots, mut found) = (plan.has(Effect::Reboots), Vec::new());
    for (id, facts) in start
        .facts()
        .filter(|(id, facts)| stopped.contains(id) && facts.has_swarm_state())
    {
        let data = facts.engine_places();
        found.extend(file_systems(
            id,
            data.filter(|place| !(reboots && place.is_read_only())),
        ));
        if !reboots && matches!(facts.msr_problem, Some(MsrProblem::CannotServe(_))) {
            found.extend(
                msr::checks::findings(start)
                    .into_iter()
                    .filter(|finding| finding.host == Some(id)),
            );
        }
    }
    found.retain(|finding| finding.severity == Severity::Error);
    found
}

fn empty_install(start: &Hosts, plan: &PlanReport) -> Finding {
    let catalogue = Catalogue::of(start);
    let (product, way_back) = match catalogue
        .msr_way_back()
        .filter(|_| !plan.has(Effect::InstallsMke))
    {
        Some(restore) => ("MSR", restore),
        None if plan.has(Effect::InstallsMke) => ("MKE", catalogue.way_back()),
        None => ("swarm", catalogue.way_back()),
    };
    let message = format!(
        "`spec.cluster.protect` is set, and this would install an empty {product} in place of one that has backups"
    );
    CheckId::EmptyInstall.error(None, message, format!("to keep its data, {way_back}"))
}

fn autolock(start: &Hosts, stopped: &BTreeSet<HostId>) -> Option<Finding> {
    start.facts().find(|(_, facts)| facts.swarm.has_autolock)?;
    let mut stopped = stopped.iter().copied();
    Some(CheckId::Autolock.error(
        stopped.find(|id| may_run_manager(start, &start[*id].facts))?,
        "refusing to restart the engine: the swarm has autolock enabled, so the manager would stay locked",
        "run `docker swarm update --autolock=false` on a manager, run again, then enable autolock again, \
         which creates a new unlock key",
    ))
}

/// Reports a running engine that gets settings with which no engine has started, unless it is the
/// one that tests them.
fn unproved(start: &Hosts, plan: &PlanReport) -> Option<Finding> {
    let finding = |id| {
        bug(
            Some(id),
            "the plan writes engine settings without testing them on one host",
        )
    };
    let (mut proved, mut pending) = (BTreeSet::new(), BTreeMap::new());
    for (id, step) in steps(start, plan) {
        let starts = step.has(Effect::StopsEngine) || step.has(Effect::StartsEngine);
        if step.has(Effect::WritesEngineSettings)
            && let Some(settings) = untested_settings(&start.run, id, &start[id].facts)
            && !proved.contains(&settings)
        {
            if start[id].facts.engine_runs() && pending.values().any(|other| *other == settings) {
                return Some(finding(id));
            }
            pending.insert(id, settings);
        } else if starts {
            proved.extend(pending.remove(&id));
        }
    }
    let mut pending = pending.into_keys();
    pending
        .find(|id| start[*id].facts.engine_runs())
        .map(finding)
}

fn bug(host: Option<HostId>, message: &str) -> Finding {
    CheckId::InternalError.error(
        host,
        message,
        "this is a bug in launchpad; please report it",
    )
}
