//! Stops a run if a service dies although no turn has stopped it, for example because the changed
//! host was its file server or its gateway.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use crate::check_id::CheckId;
use crate::run::skips::SKIPPED_TIMEOUT;
use crate::run::{ClusterDomain, Run};
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Pattern, Slot, Workload, Workloads};
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::{self, Detail, SERVING_AGE, Services};
use crate::workloads::service_spec::Condition;
use crate::workloads::text::list;
use crate::workloads::wait::downtime::Subject;
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::recovery::is_overridden;
use crate::workloads::wait::state::{State, warn_unknown};

/// Ends a wait that other turns keep extending. Their own steps time out before this.
const LONGEST_WAIT: Duration = Duration::from_hours(24);

#[derive(Default)]
struct Bystanders {
    /// The id and the digest of each service that was complete when the run began.
    complete: Option<BTreeMap<WorkloadKey, (String, u64)>>,
    /// The nodes whose turns only wait for this check.
    checking: BTreeSet<NodeId>,
}

fn with_bystanders<T>(run: &Run, access: impl FnOnce(&mut Bystanders) -> T) -> T {
    access(&mut lock(&run.cache::<Mutex<Bystanders>>()))
}

/// Notes the services that are complete, unless a turn of this run has already begun.
pub(crate) fn note(run: &Run, state: &State, services: &Workloads) {
    let has_begun = !state.session().changed.is_empty();
    let is_complete = |service: &Workload| {
        service.desired > 0
            && service.total() >= service.desired
            && !service.slots.values().all(is_between_crashes)
            && service.is_awaitable()
            && !service.is_ignored(run)
    };
    let entry = |(key, service): (&WorkloadKey, &Workload)| {
        if !is_complete(service) {
            return None;
        }
        let spec = service.spec.as_ref()?;
        // These are jobs, or are down for longer than the run may wait.
        let may_pause = spec.restart_policy().condition == Condition::None
            || spec.restart_delay() > run.drain_timeout()
            || service.is_periodic;
        (!may_pause).then(|| (key.clone(), (service.id.clone(), spec.digest)))
    };
    with_bystanders(run, |it| {
        if it.complete.is_none() || !has_begun {
            it.complete = Some(services.iter().filter_map(entry).collect());
        }
    });
}

/// Returns whether a slot that runs right now is only at the start of its next crash.
fn is_between_crashes(slot: &Slot) -> bool {
    match slot.pattern {
        Pattern::EarlyCrash | Pattern::CrashLoop => true,
        Pattern::Crash => slot.age.is_some_and(|age| age < SERVING_AGE),
        Pattern::Quiet | Pattern::Completes(_) => false,
    }
}

/// Waits until each of those services has a ready replica. `since` is the end of the turn's last step.
pub(crate) async fn check(
    cx: &Context<ClusterDomain>,
    subject: &Subject,
    since: Instant,
) -> Result<(), Failure> {
    let Some(manager) = subject.manager(&cx.run) else {
        return Ok(());
    };
    with_bystanders(&cx.run, |it| it.checking.insert(subject.node.clone()));
    let checked = check_after(cx, subject.host, manager, since).await;
    with_bystanders(&cx.run, |it| it.checking.remove(&subject.node));
    checked
}

/// Like [`check`], for a host whose turn is over.
pub(crate) async fn check_after(
    cx: &Context<ClusterDomain>,
    host: HostId,
    manager: HostId,
    since: Instant,
) -> Result<(), Failure> {
    let is_needed = with_bystanders(&cx.run, |it| it.complete.iter().any(|all| !all.is_empty()));
    if !is_needed || !cx.run.protects_workloads() {
        return Ok(());
    }
    let dead = match wait(cx, host, manager, since).await {
        Ok(dead) if dead.is_empty() => return Ok(()),
        Ok(dead) => dead,
        Err(failure) if is_overridden(&cx.run) => {
            warn_unknown(cx, Some(host), "services", &failure);
            return Ok(());
        }
        Err(failure) => return Err(CheckId::WorkloadDown.failure(failure.stopping_run())),
    };
    let message = format!(
        "services that were complete when the run began have no ready replica since the change of \
         this host: {}",
        describe(&dead)
    );
    let hint = format!(
        "see `{}` on a manager, and undo the change if it is the cause. If it is not, pass \
         `--ignore-workload {}`",
        rig::shell::show(["docker", "service", "ps", "--no-trunc", &dead[0].name]),
        rig::shell::show([dead[0].name.as_str()])
    );
    if is_overridden(&cx.run) {
        let check = CheckId::WorkloadDown.as_str();
        cx.warn_of(check, Some(host), format!("{message}; continuing"), None);
        forget(&cx.run, &dead);
        return Ok(());
    }
    let failure = Failure::new(message).hint(hint).stopping_run();
    cx.enforce(host, CheckId::WorkloadDown.failure(failure))
}

/// Returns the services that are still dead when the time is up.
async fn wait(
    cx: &Context<ClusterDomain>,
    host: HostId,
    manager: HostId,
    since: Instant,
) -> Result<Vec<Workload>, Failure> {
    let state = &*cx.run.cache::<State>();
    let mut timeout = cx.run.drain_timeout();
    if is_overridden(&cx.run) {
        timeout = timeout.min(SKIPPED_TIMEOUT);
    }
    let start = &Mutex::new(Instant::now());
    let poll = |since| async move {
        let found = find(cx, state, manager, since).await;
        // Another turn may be keeping their database down, so only the time without one counts.
        let busy: BTreeSet<NodeId> = state.session().sources.keys().cloned().collect();
        if with_bystanders(&cx.run, |it| !busy.is_subset(&it.checking)) {
            *lock(start) = Instant::now();
        }
        let has_time = lock(start).elapsed() < timeout;
        match found {
            // The run fails anyway, and the services may only need more time.
            _ if cx.stop.is_stopping() => Ok(Polled::Done(Vec::new())),
            Ok(dead) if dead.is_empty() || !has_time => Ok(Polled::Done(dead)),
            Ok(dead) => Ok(Polled::NotYet(describe(&dead))),
            Err(failure) if has_time => Ok(Polled::failed(failure)),
            Err(failure) => Err(failure),
        }
    };
    let mut first = Some(since);
    let what = "services on other nodes to have a ready replica";
    cx.wait_until(host, what, Polling::until(LONGEST_WAIT), || {
        poll(first.take().unwrap_or_else(Instant::now))
    })
    .await
}

async fn find(
    cx: &Context<ClusterDomain>,
    state: &State,
    manager: HostId,
    since: Instant,
) -> Result<Vec<Workload>, Failure> {
    let complete = with_bystanders(&cx.run, |it| it.complete.clone()).unwrap_or_default();
    let found = services_since(cx, state, manager, since).await?;
    let mut dead = Vec::new();
    for (key, (id, _)) in &complete {
        let service = found.workloads.get(key).filter(|service| service.id == *id);
        let is_lost =
            |service: &&Workload| is_dead(service, &found) && !is_judged(&state.ledger(), key);
        dead.extend(service.filter(is_lost).cloned());
    }
    drop(found);
    if dead.is_empty() {
        return Ok(dead);
    }
    // The run reads specifications only once, so it has to ask whether the owner has changed these.
    let specs = services::read(cx, manager, Detail::Incomplete).await?.specs;
    dead.retain(|service| {
        let digest = specs.get(&service.id).map(|spec| spec.digest);
        digest == Some(complete[&service.key()].1)
    });
    Ok(dead)
}

fn is_dead(service: &Workload, found: &Services) -> bool {
    let mut specs = service.spec.iter();
    let has_completed = specs.any(|spec| spec.restart_policy().condition != Condition::Any)
        && service.slots.values().all(|slot| slot.completed.is_some());
    service.desired > 0 && !has_completed && !found.serving.contains(&service.id)
}

/// Returns whether the other rules wait for a service, or the run has accepted its outage.
fn is_judged(ledger: &Ledger, key: &WorkloadKey) -> bool {
    let accepted = ledger.accepted_down();
    !ledger.select(|_, open, _| open == key).is_empty()
        || ledger.disruption().limits.contains_key(key)
        || accepted.iter().any(|(_, it)| it.workload().key() == *key)
}

fn forget(run: &Run, services: &[Workload]) {
    with_bystanders(run, |it| {
        for service in services {
            it.complete.get_or_insert_default().remove(&service.key());
        }
    });
}

fn describe(dead: &[Workload]) -> String {
    let text = |service: &Workload| match &service.problem {
        Some(problem) => format!("{} ({problem})", service.name),
        None => service.name.clone(),
    };
    list(dead.iter().map(text), ", ")
}
