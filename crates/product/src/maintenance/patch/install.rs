//! Installs the updates of one host, reboots it, and checks the result of each.
//!
//! Every function may run twice, because the manager retries a step after a lost connection.

use std::time::Duration;

use configurer::Boot;
use configurer::updates::{Install, LOG, Reason, State, Updates};
use phase::{Context, Failure, HostId, Polled, Polling};

use super::look::{self, ask, tell};
use super::results;
use super::work::{Work, some};
use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::Facts;
use crate::maintenance::roll::Disturbance;
use crate::run::{ClusterDomain, Run};

/// Timeout for the install on one host, including the wait for another package manager.
const TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

/// Installs what remains of the plan, and checks the installed versions.
pub(super) async fn install(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    work: &Work,
) -> Result<(), Failure> {
    let updates = look::updates(&cx.run, facts)?;
    if work.installs() && begin(&cx.run, id, &updates, work).await? {
        follow(cx, id, &updates).await?;
    }
    let state = ask(&cx.run, id, updates.state(), State::parse).await?;
    let mut missing = state.missing(&work.transaction, &work.before);
    missing.extend(
        work.packages()
            .filter(|name| state.unfinished.contains_key(*name)),
    );
    if !missing.is_empty() {
        let message = format!(
            "these packages are not installed as planned: {}",
            some(&missing)
        );
        let hint = format!("see {LOG} on the host, and check its holds; then run again");
        return Err(Failure::new(message).hint(hint));
    }
    results::note(cx, id, |result| {
        result.installed = work.packages().map(str::to_owned).collect()
    });
    if !work.reboots() {
        for reason in state.new_reasons() {
            let message = format!("the plan has no reboot for this host, but now {reason}");
            let hint = Some("run again to reboot it");
            cx.warn_of(CheckId::Reboot.as_str(), Some(id), message, hint);
        }
    }
    Ok(())
}

/// Starts the install, and returns false if another program has left nothing to do.
async fn begin(run: &Run, id: HostId, updates: &Updates, work: &Work) -> Result<bool, Failure> {
    if ask(run, id, updates.follow(), Install::parse).await? != Install::Absent {
        return Ok(true);
    }
    let plan = &work.transaction;
    let resolve = |command| ask(run, id, command, |text| updates.parse_transaction(text));
    let mut only = Vec::new();
    let now = resolve(updates.resolve(&only)).await?;
    // The installed packages or the holds have changed since the plan.
    if !now.beyond(plan).is_empty() {
        only = now.within(plan);
        let repairs = work.before.unfinished.iter();
        let repairs = repairs.filter(|(name, _)| !plan.updates.contains_key(*name));
        only.extend(repairs.map(|(name, version)| format!("{name}={version}")));
        if only.is_empty() {
            return Ok(false);
        }
        let rest = resolve(updates.resolve(&only)).await?;
        let extra = rest.beyond(plan);
        if !extra.is_empty() {
            let message = format!("the updates would now also change {}", some(&extra));
            return Err(Failure::new(message).hint("run again to make a new plan"));
        }
    }
    tell(run, id, updates.start(&only, work.has_core_package())).await?;
    Ok(true)
}

/// Waits for the end of the install, which may restart sshd or the network.
async fn follow(cx: &Context<ClusterDomain>, id: HostId, updates: &Updates) -> Result<(), Failure> {
    let what = "the updates to be installed";
    let ended = cx.wait_until(id, what, Polling::until(TIMEOUT), || async {
        Ok(
            match ask(&cx.run, id, updates.follow(), Install::parse).await {
                Ok(Install::Running) => Polled::NotYet("the package manager is running".to_owned()),
                Ok(ended) => Polled::Done(ended),
                Err(failure) => Polled::failed(failure),
            },
        )
    });
    let hint = format!(
        "see {LOG} on the host, and correct the cause. The next `patch` starts with this host"
    );
    let ended = ended.await.map_err(|failure| failure.or_hint(&hint))?;
    let Install::Ended {
        status,
        kept,
        saved,
        errors,
    } = ended
    else {
        let failure = Failure::new("the host has rebooted while it was installing updates");
        return Err(failure.hint("check the host, then run again"));
    };
    for file in &kept {
        let message =
            format!("{file} was edited, so it is kept, although its package has a new one");
        cx.warn(Some(id), message, None);
    }
    for copy in &saved {
        let message = format!("an update has replaced an edited file, and saved it as {copy}");
        cx.warn(Some(id), message, None);
    }
    if !kept.is_empty() {
        results::note(cx, id, |result| result.kept_files = kept);
    }
    let mut failure = match status {
        Some(0) => return Ok(()),
        Some(_) => Failure::new("an update has failed"),
        None => Failure::new("the package manager was killed"),
    };
    failure.causes = errors;
    Err(failure.hint(hint))
}

/// Returns what an install without a reboot has done to the engine.
pub(super) async fn disturbance(
    cx: &Context<ClusterDomain>,
    id: HostId,
    before: &Facts,
    work: &Work,
) -> Result<Disturbance, Failure> {
    if !work.installs() {
        // An earlier run may have been killed during the reboot.
        return Ok(Disturbance::Reboot);
    }
    // In this order, a restart is seen either as a job, or as a new start.
    let updates = look::updates(&cx.run, before)?;
    let is_queued = ask(&cx.run, id, updates.queued_restarts(), |jobs| {
        Ok(!jobs.trim().is_empty())
    });
    let is_queued = is_queued.await?;
    let now = gather(&cx.run, id).await?;
    let is_same = now.engine.started.is_some() && now.engine.started == before.engine.started;
    if !is_queued && is_same && now.engine_runs() {
        return Ok(Disturbance::None);
    }
    Ok(Disturbance::Command)
}

/// Reboots a host, unless it has left the boot of the plan.
pub(super) async fn reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let updates = look::updates(&cx.run, facts)?;
    let state = ask(&cx.run, id, updates.state(), State::parse).await?;
    // A reboot by another program may have preceded the install, so the mark counts, too.
    if state.boot() != planned_boot(&cx.run, id) && state.new_reasons().is_empty() {
        return Ok(());
    }
    if results::of(&cx.run, id)
        .rebooted_from
        .is_some_and(|boot| boot != state.boot())
    {
        return Ok(());
    }
    let booted = Boot::parse(state.boot());
    let booted = booted.ok_or_else(|| Failure::new("the host reports no boot id"))?;
    // If the run is killed now, the next one must not reboot the host for the same reasons.
    let mut reasons = state.reasons();
    reasons.retain(Reason::is_unique);
    tell(&cx.run, id, updates.record_reasons(state.boot(), &reasons)).await?;
    results::note_reboot(&cx.run, id, state.boot());
    crate::host::reboot::reboot(cx, id, &booted, false).await
}

/// Records the reasons that have survived the reboot, and warns about them.
pub(super) async fn check_reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let Some(earlier) = results::of(&cx.run, id).rebooted_from else {
        return Ok(());
    };
    results::note(cx, id, |result| result.rebooted = true);
    let updates = look::updates(&cx.run, facts)?;
    let reasons = ask(&cx.run, id, updates.state(), State::parse)
        .await?
        .reasons();
    tell(&cx.run, id, updates.record_reasons(&earlier, &reasons)).await?;
    for reason in reasons {
        let finding = super::findings::survived(id, &reason);
        cx.warn_of(
            finding.id,
            Some(id),
            finding.message,
            finding.hint.as_deref(),
        );
    }
    Ok(())
}

fn planned_boot(run: &Run, id: HostId) -> String {
    look::work(run, id)
        .map(|work| work.before.boot().to_owned())
        .unwrap_or_default()
}
