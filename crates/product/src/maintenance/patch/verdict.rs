//! Decides whether a run has left each selected host patched. It fails otherwise, but only after it
//! has done all its other work.

use config::Suggest;
use configurer::updates::Signs;
use phase::{ConcurrencyClass, Context, Failure, Finding, HostId};

use super::look::{self, Answer};
use super::work::{Work, some};
use super::{results, signs};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::{ClusterDomain, Hosts, Job, Run};

/// A run with nothing to do renews the record of a host only after this time, so that a repetition
/// changes nothing.
const RENEWAL_SECONDS: i64 = 24 * 60 * 60;

/// The number of hosts whose reasons a failure lists.
const LISTED: usize = 10;

/// Returns why hosts are not patched, as warnings. Before their turns, these are the reasons that no
/// step will remove.
pub fn unpatched(hosts: &Hosts) -> Vec<Finding> {
    let selected = hosts.facts().filter(|(id, _)| hosts.run.may_change(*id));
    let found = selected.flat_map(|(id, facts)| of_host(&hosts.run, id, facts));
    found.collect()
}

fn of_host(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let work = match look::answer(run, id) {
        Some(Answer::Work(work)) => work,
        Some(Answer::Unsupported(name)) => return vec![unsupported(run, id, &name)],
        // Another check reports that.
        None if !facts.has_root() => return Vec::new(),
        None => return vec![unsupported(run, id, &facts.system.os.name)],
    };
    if work.is_left_out() {
        return vec![own_host(run, id, &work)];
    }
    let mut found = Vec::new();
    if !run.skips(CheckId::KeptBack) {
        found.extend(kept_back(id, &work));
    }
    if !run.skips(CheckId::RebootNeeded) {
        found.extend(inactive(run, id, &work));
    }
    found
}

fn unsupported(run: &Run, id: HostId, system: &str) -> Finding {
    let options = &["--reboot", "--sudo", "--", "COMMAND"].map(str::to_owned);
    let only = &[run.name(id)];
    let roll = run.config.command_line(Suggest::Roll { only, options });
    let message = format!("the host is not patched: `patch` does not support {system}");
    let hint = format!(
        "patch it with `{roll}`, and pass `--only {}` to `patch`",
        others(run, id)
    );
    CheckId::UnsupportedSystem.warning(id, message, hint)
}

fn own_host(run: &Run, id: HostId, work: &Work) -> Finding {
    let message = format!(
        "the host is not patched, because launchpad runs on it, and {}",
        work.why(None)
    );
    let hint = format!(
        "pass `--only {}` here, and patch this host with `--only {}` from another machine, for \
         example in a cron job on another manager",
        others(run, id),
        run.name(id)
    );
    let mut finding = CheckId::Reboot.warning(id, &message, &hint);
    // Without its repair, a failed update could reach the other hosts.
    if !work.before.unfinished.is_empty() {
        let message = format!("{message}; its failed packages must be repaired first");
        finding = CheckId::Reboot.error(id, message, hint);
    }
    finding
}

/// Returns the value of `--only` that selects all other hosts.
fn others(run: &Run, id: HostId) -> String {
    rig::shell::show([&*format!("!{}", run.name(id))])
}

fn kept_back(id: HostId, work: &Work) -> Option<Finding> {
    let names: Vec<&str> = work.transaction.kept_back.iter().map(|it| &**it).collect();
    if names.is_empty() {
        return None;
    }
    Some(CheckId::KeptBack.warning(
        id,
        format!("the package manager keeps back the updates of {}", some(&names)),
        "a package that such an update needs is missing from the repositories, or conflicts with an \
         installed one. An install by hand shows which. Correct that, or put the \
         package on hold",
    ))
}

/// Reports the reasons for a reboot that remain after the steps of the host.
fn inactive(run: &Run, id: HostId, work: &Work) -> Vec<Finding> {
    let result = results::of(run, id);
    let signs: &Signs = match &result.signs {
        Some(signs) => signs,
        None if work.reboots() => return Vec::new(),
        None => &work.before.signs,
    };
    let finding = |reason| {
        if result.rebooted {
            signs::survived(run, id, reason)
        } else {
            signs::needs_reboot(run, id, signs, reason)
        }
    };
    signs.reasons().iter().map(finding).collect()
}

/// Records the time on the hosts that are up to date.
///
/// # Errors
///
/// Fails if another selected host is not.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let run = &*cx.run;
    if !matches!(run.inputs.job, Job::Patch(_)) {
        return Ok(());
    }
    let found = unpatched(hosts);
    let now = run.clock.now() as i64;
    let is_due = |id: HostId| {
        let Some(work) = look::work(run, id) else {
            return false;
        };
        let last = work.before.signs.last_patch();
        let is_current = if work.installs() || work.reboots() {
            results::of(run, id).signs.is_some()
        } else {
            last.is_none_or(|last| now - last >= RENEWAL_SECONDS)
        };
        is_current && found.iter().all(|it| it.host != Some(id))
    };
    let due = hosts.facts().filter(|(id, _)| is_due(*id));
    let due: Vec<HostId> = due.map(|(id, _)| id).collect();
    let record = |id: HostId| async move {
        let updates = look::updates(run, &hosts[id].facts);
        let recorded = async { look::tell(run, id, updates?.record_patch(now)).await };
        if let Err(failure) = recorded.await {
            let hint = Some("`status` shows the previous patch of this host");
            cx.warn(Some(id), failure.to_string(), hint);
        }
    };
    cx.on_each_host(due, ConcurrencyClass::Own, record).await;
    let failures = found.into_iter().map(|it| it.into_failure(&cx.roster));
    combined(failures.collect()).map_or(Ok(()), Err)
}

/// The warnings of the plan have the hint for each of the others.
fn combined(mut failures: Vec<Failure>) -> Option<Failure> {
    if failures.len() < 2 {
        return failures.pop();
    }
    let line = |it: &Failure| format!("{}: {}", it.host.as_deref().unwrap_or_default(), it.message);
    let mut causes: Vec<String> = failures.iter().take(LISTED).map(line).collect();
    if failures.len() > LISTED {
        causes.push(format!("and {} more", failures.len() - LISTED));
    }
    Some(Failure {
        message: "not all hosts are patched".to_owned(),
        causes,
        host: None,
        address: None,
        ..failures.swap_remove(0)
    })
}
