//! Describes the workloads that are less available than before, with their causes and remedies.

use std::collections::BTreeSet;
use std::fmt;

use phase::Failure;

use super::names::Names;
use super::verdict::{Case, SETTLE_TIME, Verdict};
use crate::check_id::CheckId;
use crate::workloads::model::{Controller, Kind, Label, Presence, Slot, Source, Workload};
use crate::workloads::service_spec::ServiceSpec;
use crate::workloads::text::{AWAIT_DELAY, MAX_NAMED, list};

#[derive(Debug, Clone)]
pub(crate) struct Shortfall {
    /// The name for `--ignore-workload`.
    pub(crate) name: String,
    pub(crate) source: Source,
    pub(crate) text: String,
    pub(crate) remedy: Remedy,
    /// The names of the nodes that most likely need a repair.
    pub(crate) suspects: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Remedy {
    /// A command for a manager.
    Command(String),
    Advice(String),
}

/// Returns the names of the hosts that have had the change. There can be many, and few findings need them.
type Changed<'a> = &'a dyn Fn() -> BTreeSet<&'a str>;

/// Failures that either the change or the outage of another workload has caused.
pub(super) struct Doubt<'a> {
    pub(super) failed_on: BTreeSet<String>,
    /// The workloads that were down.
    pub(super) missed: BTreeSet<&'a str>,
    pub(super) changed: BTreeSet<&'a str>,
}

impl Doubt<'_> {
    pub(super) fn about(self, now: &Workload) -> Shortfall {
        let hosts = list(self.failed_on.iter(), ", ");
        let missed = list(self.missed.iter().map(|name| format!("`{name}`")), ", ");
        let undo = move_back(now)
            .into_iter()
            .chain([revert(&self.changed, &hosts)]);
        let cost = if now.desired == 1 {
            ", which replaces its only replica"
        } else {
            ""
        };
        let test = format!(
            "to test it once that outage is over, run {}{cost}. If a replica stays ready on {}, you can continue. Otherwise, {}",
            restart(now),
            list(self.test_hosts().iter(), " or "),
            Vec::from_iter(undo).join(". Also ")
        );
        Shortfall {
            name: now.stable_name().to_owned(),
            source: now.kind.source(),
            text: format!(
                "launchpad cannot tell whether {now} works with the change, because its replicas failed on {hosts} \
                 during an outage of {missed}. It {}",
                completeness(now)
            ),
            remedy: Remedy::Advice(test),
            suspects: self.failed_on,
        }
    }

    /// Returns the hosts on which a working replica shows that the change is harmless.
    fn test_hosts(&self) -> BTreeSet<&str> {
        let failed_on = self.failed_on.iter().map(String::as_str).collect();
        let choices = [&self.changed & &failed_on, self.changed.clone()];
        choices
            .into_iter()
            .find(|hosts| !hosts.is_empty())
            .unwrap_or(failed_on)
    }
}

impl Shortfall {
    pub(super) fn of(
        case: &Case<'_>,
        verdict: Verdict,
        names: &Names,
        changed: Changed<'_>,
    ) -> Self {
        let recorded = case.entry.workload();
        let mut this = Self {
            name: recorded.stable_name().to_owned(),
            source: recorded.kind.source(),
            text: format!("{recorded} is no longer expected"),
            remedy: Remedy::Advice(format!(
                "see {}; `--drain-timeout` gives workloads more time",
                inspect(&recorded)
            )),
            suspects: BTreeSet::new(),
        };
        match case.seen {
            Ok(Some(now)) if !verdict.is_closed() => {
                this.describe(case, verdict, now, names, changed)
            }
            Ok(_) => {}
            Err(failure) => this.text = format!("the state of {recorded} is unknown: {failure}"),
        }
        this
    }

    /// Describes pods that are not ready on the changed `host`.
    pub(super) fn of_lag(now: &Workload, host: &str, changed: &BTreeSet<&str>) -> Self {
        let cause = now.problem.as_ref().map(|cause| format!(": {cause}"));
        Self {
            name: now.stable_name().to_owned(),
            source: now.kind.source(),
            text: format!(
                "{now} has no ready replica on {host}{}",
                cause.unwrap_or_default()
            ),
            remedy: wait_or_revert(now, changed, host),
            suspects: [host.to_owned()].into(),
        }
    }

    fn describe(
        &mut self,
        case: &Case<'_>,
        verdict: Verdict,
        now: &Workload,
        names: &Names,
        changed: Changed<'_>,
    ) {
        let host = names.of(&case.node_ref.swarm_id).to_owned();
        if verdict == Verdict::Delayed {
            self.text = format!(
                "{now} has {} of {} replicas ready until its restart delay has passed",
                now.total(),
                now.desired
            );
            self.remedy = Remedy::Advice(AWAIT_DELAY.to_owned());
            return;
        }
        if let Some(relapse) = case
            .entry
            .relapse
            .as_ref()
            .filter(|one| !one.missed.is_empty())
            && verdict == Verdict::Avoided
            && now.is_service()
        {
            let missed = relapse.missed.iter().map(String::as_str).collect();
            *self = Doubt {
                failed_on: [host].into(),
                missed,
                changed: changed(),
            }
            .about(now);
            return;
        }
        let expected = case.expected(now);
        self.text = if verdict == Verdict::Unstable {
            let seconds = case.probation().max(SETTLE_TIME).as_secs();
            format!("{now} has not stayed ready for {seconds} s")
        } else if now.kind.source() == Source::Engine {
            format!("{now} is not ready")
        } else if now.kind.is_per_node() {
            format!("{now} has no ready replica on {host}")
        } else if now.total() >= expected {
            format!(
                "{now} {}, but has no ready replica on {host}",
                completeness(now)
            )
        } else {
            format!("{now} has {} of {expected} replicas ready", now.total())
        };
        if self.source == Source::Kubernetes && now.unready_nodes().next().is_some() {
            let changed = changed();
            if now
                .unready_nodes()
                .any(|node| changed.contains(names.translate(now, node).as_str()))
            {
                self.remedy = wait_or_revert(now, &changed, &host);
            }
        }
        if let Some(cause) = self.diagnose(case, verdict, now, &host, changed) {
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
        } else if verdict != Verdict::Unstable && now.ready_on(case.node_ref) == 0 {
            self.suspects = [host].into();
        }
    }

    /// Sets the remedy, and returns the cause.
    fn diagnose(
        &mut self,
        case: &Case<'_>,
        verdict: Verdict,
        now: &Workload,
        host: &str,
        changed: Changed<'_>,
    ) -> Option<String> {
        let spec = now.spec.as_deref();
        let name = rig::shell::show([now.name.as_str()]);

        if spec.is_some_and(ServiceSpec::has_paused_update) {
            let rollback = format!("`docker service rollback {name}`");
            // The update may be the test that an earlier stop has suggested.
            self.remedy = if case.entry.failures() > 0 {
                Remedy::Advice(format!(
                    "on a manager, run {rollback}. If that update only restarted the service, first {}",
                    revert(&changed(), host)
                ))
            } else {
                Remedy::Command(rollback)
            };
            return Some("new tasks get the specification of its failed update".to_owned());
        }
        if verdict == Verdict::Abandoned {
            // An update would move working replicas to the hosts that are still broken.
            self.remedy = match case.entry.relapse {
                Some(_) => Remedy::Advice(format!(
                    "first {}; then run {}",
                    revert(&changed(), host),
                    restart(now)
                )),
                None => Remedy::Command(force_update(now, "")),
            };
            let limits = spec.and_then(ServiceSpec::restart_limits);
            let limits = limits.as_deref().unwrap_or("its restart policy");
            return Some(format!(
                "the swarm does not replace the task because of {limits}"
            ));
        }
        if has_moved(case, now)
            && let Some(advice) = move_back(now)
        {
            self.remedy = Remedy::Advice(format!(
                "{advice}. Also {}",
                revert(&changed(), "that node")
            ));
        } else if case.entry.failures() > 0 {
            let mut advice = format!("see {}, and {}", inspect(now), revert(&changed(), host));
            if !now.kind.is_per_node() {
                advice += &format!(
                    ". After a repair by hand, a replica must stay ready on {host}: {} spreads the replicas",
                    restart(now)
                );
            }
            self.remedy = Remedy::Advice(advice);
        } else if let Some(advice) = uncordon(case, now) {
            self.remedy = Remedy::Advice(advice);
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

fn completeness(now: &Workload) -> String {
    let count = format!("{} of {} replicas ready", now.total(), now.desired);
    if now.total() >= now.desired {
        format!("is complete now ({count})")
    } else {
        format!("has {count}")
    }
}

/// Names the command that shows why replicas are not ready.
fn inspect(workload: &Workload) -> String {
    if !workload.is_service() {
        return "`kubectl get pods -A -o wide`".to_owned();
    }
    format!(
        "`docker service ps --no-trunc {}`",
        rig::shell::show([workload.name.as_str()])
    )
}

/// Names the command that replaces the tasks of a service. The new ones can start on any node.
fn force_update(service: &Workload, place: &str) -> String {
    let mut specs = service.spec.iter();
    let caution = if specs.any(|spec| spec.storage.is_local && spec.pin().is_none()) {
        ", but only once a constraint keeps it on the node with its data"
    } else {
        ""
    };
    let name = rig::shell::show([service.stable_name()]);
    format!("`docker service update --force {name}`{place}{caution}")
}

/// Names the command that replaces all replicas, and spreads them over the nodes.
pub(super) fn restart(workload: &Workload) -> String {
    let name = workload.stable_name();
    let resource = match &workload.kind {
        Kind::Pods(Controller {
            label: Label::TemplateHash(_),
            ..
        }) => "deployment",
        Kind::Pods(Controller {
            label: Label::StatefulPod,
            ..
        }) => "statefulset",
        Kind::Pods(_) => return "`kubectl rollout restart`".to_owned(),
        _ => return force_update(workload, " on a manager"),
    };
    let (namespace, name) = name.split_once('/').unwrap_or_default();
    format!(
        "`kubectl rollout restart {}`",
        rig::shell::show(["-n", namespace, resource, name])
    )
}

/// Says where to undo the change. The list is never shortened, because the operator needs all of it.
fn revert(changed: &BTreeSet<&str>, failed_on: &str) -> String {
    if changed.is_empty() {
        return format!(
            "check what the workload lacks on {failed_on}; this run has not changed any host, but an earlier one may have"
        );
    }
    // A record closes with its workloads, so the hosts of an earlier run can be unknown.
    format!(
        "revert or correct the change on {}, and on any other host that has had it in an earlier run",
        Vec::from_iter(changed.iter().copied()).join(", ")
    )
}

/// Returns the advice for pods that are not ready on a changed node. They may be slow, or lack their network.
fn wait_or_revert(now: &Workload, changed: &BTreeSet<&str>, host: &str) -> Remedy {
    Remedy::Advice(format!(
        "see {}. If the pods are only slow, `--drain-timeout` gives workloads more time. Otherwise, {}",
        inspect(now),
        revert(changed, host)
    ))
}

/// Returns whether a drain has moved a pod that is not ready.
fn has_moved(case: &Case<'_>, now: &Workload) -> bool {
    case.entry.replicas.is_empty()
        || !now.slots_on(case.node_ref).any(Slot::is_pending)
        || case
            .others
            .iter()
            .any(|(entry, _, is_away)| *is_away && entry.is_last)
}

/// Returns the advice for a pod with a volume, if the scheduler names a cordon as a reason why it has no node.
fn uncordon(case: &Case<'_>, now: &Workload) -> Option<String> {
    let node = rig::shell::show([now.node_name(case.node_ref)?]);
    let is_held = now.has_claim && now.problem.as_ref()?.contains("were unschedulable");
    // launchpad lifts its own cordon, once that is safe.
    (is_held && case.presence != Presence::Away).then(|| {
        format!(
            "see {}. If you have cordoned {node}, and the pod's volume is there, \
             run `kubectl uncordon {node}`",
            inspect(now)
        )
    })
}

/// Says how to move a failing pod that has no ready sibling. Kubernetes never does that by itself.
fn move_back(now: &Workload) -> Option<String> {
    let Kind::Pods(controller) = &now.kind else {
        return None;
    };
    let slot = now.slots.values().find(|slot| slot.is_pending())?;
    let [node, namespace, pod] = [&slot.node, &controller.namespace, &slot.pod]
        .map(|word| rig::shell::show([word.as_str()]));
    (now.total() == 0).then(|| {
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

/// Returns the failure that names workloads, their causes and their remedies.
pub(crate) fn failure(title: &str, shortfalls: &[Shortfall]) -> Failure {
    let mut commands = Vec::new();
    let mut hints = Vec::new();
    for remedy in BTreeSet::from_iter(shortfalls.iter().map(|one| &one.remedy)) {
        match remedy {
            Remedy::Command(command) => commands.push(command),
            Remedy::Advice(advice) => hints.push(advice.clone()),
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

/// Returns the text of the warning about services that are in doubt.
pub(crate) fn untested(shortfalls: &[Shortfall]) -> Failure {
    failure("the change is not tested yet", shortfalls)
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
