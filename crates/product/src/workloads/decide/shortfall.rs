//! Describes the workloads that are less available than before, with their causes and cures.

use std::collections::BTreeSet;
use std::fmt;

use phase::Failure;

use super::names::Names;
use super::verdict::{Case, SETTLE_TIME, Verdict};
use crate::check_id::CheckId;
use crate::workloads::census::{Kind, Source, Workload};
use crate::workloads::rules::Rules;
use crate::workloads::text::{AWAIT_DELAY, DIAGNOSE, MAX_NAMED, list};

#[derive(Debug, Clone)]
pub(crate) struct Shortfall {
    /// The name for `--ignore-workload`.
    pub(crate) name: String,
    pub(crate) source: Source,
    pub(crate) text: String,
    pub(crate) cure: Cure,
    /// The names of the nodes that most likely need a cure.
    pub(crate) suspects: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cure {
    /// A command for a manager.
    Command(String),
    Advice(String),
}

impl Shortfall {
    pub(super) fn of(case: &Case<'_>, verdict: Verdict, names: &Names) -> Self {
        let recorded = case.entry.workload();
        let mut this = Self {
            name: recorded.stable_name().to_owned(),
            source: recorded.kind.source(),
            text: format!("{recorded} is no longer expected"),
            cure: Cure::Advice(DIAGNOSE.to_owned()),
            suspects: BTreeSet::new(),
        };
        match case.seen {
            Ok(Some(now)) if !verdict.is_closed() => this.describe(case, verdict, now, names),
            Ok(_) => {}
            Err(failure) => this.text = format!("the state of {recorded} is unknown: {failure}"),
        }
        this
    }

    fn describe(&mut self, case: &Case<'_>, verdict: Verdict, now: &Workload, names: &Names) {
        let host = names.of(&case.place.swarm_id).to_owned();
        if verdict == Verdict::Delayed {
            self.text = format!(
                "{now} has {} of {} replicas ready until its restart delay has passed",
                now.total(),
                now.desired
            );
            self.cure = Cure::Advice(AWAIT_DELAY.to_owned());
            return;
        }
        let expected = case.expected(now);
        self.text = if verdict == Verdict::Unstable {
            let seconds = case.entry.probation().max(SETTLE_TIME).as_secs();
            format!("{now} has not stayed ready for {seconds} s")
        } else if now.kind.source() == Source::Engine {
            format!("{now} is not ready")
        } else if now.kind.is_per_node() || now.total() >= expected {
            format!("{now} has no ready replica on {host}")
        } else {
            format!("{now} has {} of {expected} replicas ready", now.total())
        };
        if let Some(cause) = self.diagnose(case, verdict, now, &host) {
            self.text = format!("{}: {cause}", self.text);
        }
        let pending = now
            .slots
            .values()
            .filter(|slot| slot.is_pending() && !slot.node.is_empty());
        self.suspects = pending
            .map(|slot| names.translate(now, &slot.node))
            .collect();
        if case.entry.failures() > 0 {
            self.text += &format!(" (replicas fail on {host})");
            self.suspects = [host].into();
        } else if !self.suspects.is_empty() && !now.kind.is_per_node() {
            self.text += &format!(" (not ready on {})", list(self.suspects.iter(), ", "));
        } else if verdict != Verdict::Unstable && now.ready_on(case.place) == 0 {
            self.suspects = [host].into();
        }
    }

    /// Sets the cure, and returns the cause.
    fn diagnose(
        &mut self,
        case: &Case<'_>,
        verdict: Verdict,
        now: &Workload,
        host: &str,
    ) -> Option<String> {
        let rules = now.rules.as_deref();
        let name = rig::shell::show([now.name.as_str()]);
        let restart = format!("`docker service update --force {name}`");
        let revert = format!(
            "revert or correct the change on {host}, and on any other host that has had it"
        );
        if rules.is_some_and(Rules::has_paused_update) {
            self.cure = Cure::Command(format!("`docker service rollback {name}`"));
            return Some("new tasks get the specification of its failed update".to_owned());
        }
        if verdict == Verdict::Abandoned {
            // An update would move working replicas to the hosts that are still broken.
            self.cure = match case.entry.relapse {
                Some(_) => {
                    Cure::Advice(format!("first {revert}; then, on a manager, run {restart}"))
                }
                None => Cure::Command(restart),
            };
            let limits = rules.and_then(Rules::restart_limits);
            let limits = limits.as_deref().unwrap_or("its restart policy");
            return Some(format!(
                "the swarm does not replace the task because of {limits}"
            ));
        }
        if let Some(advice) = move_back(case, now) {
            self.cure = Cure::Advice(advice);
        } else if case.entry.failures() > 0 {
            let (see, place) = if now.is_service() {
                (
                    format!("`docker service ps --no-trunc {name}`"),
                    format!("{restart} on a manager spreads the replicas"),
                )
            } else {
                (
                    "`kubectl get pods -A -o wide`".to_owned(),
                    "`kubectl rollout restart` spreads the pods".to_owned(),
                )
            };
            let mut advice = format!("see {see}, and {revert}");
            if !now.kind.is_per_node() {
                advice +=
                    &format!(". After a repair by hand, a replica must stay ready there: {place}");
            }
            self.cure = Cure::Advice(advice);
        }
        let stored = case
            .entry
            .relapse
            .as_ref()
            .and_then(|one| one.error.clone());
        let is_checked = now.is_starting && case.baseline.has_health_check;
        let unhealthy = is_checked.then(|| "its health check has not succeeded".to_owned());
        now.problem.clone().or(stored).or(unhealthy)
    }
}

/// Says how to move a failing pod that has no ready sibling. Kubernetes never does that by itself.
fn move_back(case: &Case<'_>, now: &Workload) -> Option<String> {
    let Kind::Pods(controller) = &now.kind else {
        return None;
    };
    let slot = now.slots.values().find(|slot| slot.is_pending())?;
    let has_moved = case.entry.replicas.is_empty() || now.node_name(case.place) != Some(&slot.node);
    let [node, namespace, pod] = [&slot.node, &controller.namespace, &slot.pod]
        .map(|word| rig::shell::show([word.as_str()]));
    (has_moved && now.total() == 0).then(|| {
        format!(
            "to move the pod back, run `kubectl cordon {node}` and `kubectl delete pod -n {namespace} {pod}`; \
             once {node} is repaired, run `kubectl uncordon {node}`"
        )
    })
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Returns the failure that names workloads, their causes and their cures.
pub(crate) fn failure(title: &str, shortfalls: &[Shortfall]) -> Failure {
    let mut commands = Vec::new();
    let mut hints = Vec::new();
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
    let texts = BTreeSet::from_iter(shortfalls.iter().map(|one| &one.text));
    let failure = Failure::new(format!("{title}: {}", list(texts.iter(), "; ")));
    CheckId::WorkloadDown.failure(failure.hint(list(hints.iter(), "; ")))
}

/// Adds the override for these workloads to the hint of a failure that holds up the run.
pub(crate) fn offer_override<'n>(
    mut failure: Failure,
    names: impl IntoIterator<Item = &'n str>,
) -> Failure {
    let names = Vec::from_iter(BTreeSet::from_iter(names).into_iter().take(MAX_NAMED));
    if let Some(hint) = &mut failure.hint {
        *hint += &format!(
            ". To accept the outage, pass `--ignore-workload {}`",
            names.join(",")
        );
    }
    failure
}
