//! Describes the workloads that are less available than before, with their causes and cures.

use std::collections::BTreeSet;

use config::Suggest;
use phase::{Failure, HostId};

use super::census::{Kind, Place, Workload};
use super::rules::Rules;
use super::services::Services;
use super::tracker::Tracker;
use super::{DIAGNOSE, MAX_NAMED, list};
use crate::check_id::CheckId;
use crate::run::Run;

#[derive(Clone)]
pub(super) struct Shortfall {
    /// The id of the service, controller or container.
    pub(super) id: String,
    /// The name for `--ignore-workload`.
    name: String,
    pub(super) text: String,
    cure: Cure,
    /// Whether the swarm has given up, so that waiting does not help.
    pub(super) is_final: bool,
    /// Whether the workload had no more replicas in the plan. A task in a crash loop runs at times.
    pub(super) is_as_planned: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cure {
    /// A command for a manager.
    Command(String),
    Advice(String),
}

impl Shortfall {
    /// Compares a workload with the number of ready replicas that it should have.
    pub(super) fn of_total(
        tracker: &Tracker,
        id: &str,
        now: &Workload,
        wanted: usize,
    ) -> Option<Self> {
        let is_final = now.is_service()
            && now.scheduled.len() < wanted
            && (now.kind != Kind::Global || may_give_up(tracker, id));
        Some(Self::new(tracker, id, now, now.shortage(wanted)?, is_final))
    }

    /// Checks that a global service, a DaemonSet or a container has its replica on a node, if it still wants one.
    pub(super) fn of_node(
        tracker: &Tracker,
        id: &str,
        now: &Workload,
        place: &Place,
        services: &Services,
    ) -> Option<Self> {
        let node = &place.swarm_id;
        let lacks_task =
            now.is_service() && !now.scheduled.contains(node) && !services.unready.contains(node);
        let is_unwanted = lacks_task
            && (services.inactive.contains(node)
                || !may_give_up(tracker, id)
                || tracker.limits.get(id) == Some(&0));
        let text = if now.is_container() {
            format!("{now} is not ready")
        } else {
            format!("{now} has no ready replica on this node")
        };
        (now.ready_on(place) == 0 && !is_unwanted && !tracker.idle(id, now).contains(&node))
            .then(|| Self::new(tracker, id, now, text, lacks_task))
    }

    /// Replaces the cure with one for a container on `host`.
    pub(super) fn refer_to_host(&mut self, run: &Run, host: HostId) {
        let logs = run.config.command_line(Suggest::Exec {
            host: run.name(host),
            command: &["docker", "logs", &self.name],
        });
        self.cure = Cure::Advice(format!(
            "see `{logs}`, and correct the cause; the next run starts the container"
        ));
    }

    pub(super) fn new(
        tracker: &Tracker,
        id: &str,
        now: &Workload,
        text: String,
        is_final: bool,
    ) -> Self {
        let (rules, name) = (tracker.rules.get(id), rig::shell::show([now.name.as_str()]));
        let (cause, cure) = if rules.is_some_and(Rules::has_paused_update) {
            let cause = "new tasks get the specification of its failed update".to_owned();
            (
                Some(cause),
                Cure::Command(format!("`docker service rollback {name}`")),
            )
        } else if is_final {
            let limits = rules.and_then(Rules::restart_limits);
            let cause = format!(
                "the swarm does not replace the task because of {}",
                limits.as_deref().unwrap_or("its restart policy")
            );
            (
                Some(cause),
                Cure::Command(format!("`docker service update --force {name}`")),
            )
        } else if tracker
            .limits
            .get(id)
            .is_some_and(|most| now.total() >= *most)
        {
            (
                Some("no node has room for more".to_owned()),
                Cure::Advice(super::forecast::MAKE_ROOM.to_owned()),
            )
        } else {
            (now.problem.clone(), Cure::Advice(DIAGNOSE.to_owned()))
        };
        Self {
            id: id.to_owned(),
            name: now.stable_name().to_owned(),
            text: cause
                .into_iter()
                .fold(text, |text, cause| format!("{text}: {cause}")),
            cure,
            is_final,
            is_as_planned: !is_final
                && tracker
                    .incomplete
                    .get(id)
                    .is_some_and(|ready| now.total() >= *ready),
        }
    }
}

/// Returns whether the restart policy of a service can explain a missing task.
fn may_give_up(tracker: &Tracker, id: &str) -> bool {
    tracker
        .rules
        .get(id)
        .is_none_or(|rules| rules.restart_limits().is_some())
}

/// Returns the failure that names workloads, their causes and their cures.
pub(super) fn failure(title: &str, shortfalls: &[Shortfall]) -> Failure {
    let (mut commands, mut hints) = (Vec::new(), Vec::new());
    for cure in BTreeSet::from_iter(shortfalls.iter().map(|one| &one.cure)) {
        match cure {
            Cure::Command(command) => commands.push(command),
            Cure::Advice(advice) => hints.push(advice.clone()),
        }
    }
    if !commands.is_empty() {
        hints.insert(
            0,
            format!("on a manager, run {}", list(commands.iter(), ", ")),
        );
    }
    let texts = list(shortfalls.iter().map(|one| &one.text), "; ");
    CheckId::WorkloadDown
        .failure(Failure::new(format!("{title}: {texts}")).hint(list(hints.iter(), "; ")))
}

/// Adds the override for these workloads to the hint of a failure that holds up the run.
pub(super) fn offer_override(mut failure: Failure, shortfalls: &[Shortfall]) -> Failure {
    let names = Vec::from_iter(
        shortfalls
            .iter()
            .take(MAX_NAMED)
            .map(|one| one.name.as_str()),
    );
    if let Some(hint) = failure.hint.as_mut().filter(|_| !names.is_empty()) {
        *hint += &format!(
            ". To accept the outage, pass `--ignore-workload {}`",
            names.join(",")
        );
    }
    failure
}
