//! Installs the updates of one host, reboots it, and checks the result of each.
//!
//! Every function may run twice, because the manager retries a step after a lost connection.

use std::time::Duration;

use config::Suggest;
use configurer::Boot;
use configurer::updates::{self, Install, LOG, State, Updates};
use phase::{Context, Failure, HostId, Polled, Polling};

use super::look::{self, ask, tell};
use super::results;
use super::work::{Work, some};
use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::{EngineState, Facts};
use crate::host::reboot::Request;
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
    if work.installs()
        && begin(&cx.run, id, &updates, work).await?
        && let Err(failure) = follow(cx, id, &updates).await
    {
        note_partial(cx, id, &updates, work).await;
        return Err(failure);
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
        result.installed = work.packages().map(str::to_owned).collect();
        if !work.reboots() {
            result.signs = Some(state.signs);
        }
    });
    Ok(())
}

/// Notes the updates that a failed install has completed. No later run lists them.
async fn note_partial(cx: &Context<ClusterDomain>, id: HostId, updates: &Updates, work: &Work) {
    // The failure of the install is the one to report.
    let Ok(state) = ask(&cx.run, id, updates.state(), State::parse).await else {
        return;
    };
    let complete = work.transaction.updates.iter().filter(|(name, update)| {
        let versions = state.installed.get(*name);
        versions.is_some_and(|all| all.contains(&update.to))
            && !state.unfinished.contains_key(*name)
    });
    let names = complete.map(|(name, _)| name.clone()).collect();
    results::note(cx, id, |result| result.installed = names);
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
    let needs_reboot = !work.inactive_until_reboot().is_empty();
    tell(run, id, updates.start(&only, needs_reboot)).await?;
    Ok(true)
}

/// Waits for the end of the install, which may restart sshd or the network.
async fn follow(cx: &Context<ClusterDomain>, id: HostId, updates: &Updates) -> Result<(), Failure> {
    let what = "the updates to be installed";
    let ended = cx.wait_until(id, what, Polling::until(TIMEOUT), || async {
        Ok(
            match ask(&cx.run, id, updates.follow(), Install::parse).await {
                Ok(Install::Running(last_line)) => Polled::NotYet(last_line),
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
    // The answer also takes the log into that of the run, where it outlives a reboot.
    let explain = |log: &str| Ok(updates::explanation(log));
    let lines = ask(&cx.run, id, updates.log(), explain).await;
    failure.causes = lines.unwrap_or_else(|unread| vec![unread.to_string()]);
    let hint = "the log of this run has the whole output. Correct the cause; the next `patch` \
                starts with this host";
    Err(failure.hint(hint))
}

/// Returns what an install without a reboot has done to the engine, or `None` if that is stopped as before.
pub(super) async fn disturbance(
    cx: &Context<ClusterDomain>,
    id: HostId,
    before: &Facts,
    work: &Work,
) -> Result<Option<Disturbance>, Failure> {
    if !work.installs() {
        // An earlier run may have been killed during the reboot.
        return Ok(Some(Disturbance::Reboot));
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
        return Ok(Some(Disturbance::None));
    }
    let is_stopped = |facts: &Facts| matches!(facts.engine.state, EngineState::Silent(_));
    if !is_queued && is_stopped(before) && is_stopped(&now) {
        let message = "the engine did not answer before the updates, and still does not";
        let hint = format!("run `{}`", cx.run.config.command_line(Suggest::Apply));
        cx.warn_of(CheckId::EngineDown.as_str(), Some(id), message, Some(&hint));
        return Ok(None);
    }
    Ok(Some(Disturbance::Command))
}

/// Reboots a host, unless it has left the boot of the plan.
pub(super) async fn reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let updates = look::updates(&cx.run, facts)?;
    let signs = ask(&cx.run, id, updates.state(), State::parse).await?.signs;
    // A reboot by another program may have preceded the install, so the mark counts, too.
    if signs.boot() != planned_boot(&cx.run, id) && signs.new_reasons().is_empty() {
        return Ok(());
    }
    if results::of(&cx.run, id)
        .rebooted_from
        .is_some_and(|boot| boot != signs.boot())
    {
        return Ok(());
    }
    let booted = Boot::parse(signs.boot());
    let booted = booted.ok_or_else(|| Failure::new("the host reports no boot id"))?;
    // If the run is killed now, the next one must not reboot the host for the same reasons.
    tell(&cx.run, id, updates.record_reboot(&signs)).await?;
    results::note_reboot(&cx.run, id, signs.boot());
    crate::host::reboot::reboot(cx, id, &booted, Request::NotSent).await
}

/// Records the reasons that have survived the reboot.
pub(super) async fn check_reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let updates = look::updates(&cx.run, facts)?;
    let signs = ask(&cx.run, id, updates.state(), State::parse).await?.signs;
    let earlier = results::of(&cx.run, id).rebooted_from;
    if let Some(earlier) = &earlier {
        tell(&cx.run, id, updates.record_survivors(earlier, &signs)).await?;
    }
    results::note(cx, id, |result| {
        result.rebooted = earlier.is_some();
        result.signs = Some(signs);
    });
    Ok(())
}

fn planned_boot(run: &Run, id: HostId) -> String {
    look::work(run, id)
        .map(|work| work.before.signs.boot().to_owned())
        .unwrap_or_default()
}
