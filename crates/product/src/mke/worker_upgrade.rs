//! How a new release of MKE reaches the workers.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use phase::{ConcurrencyClass, Context, Domain as _, Failure, HostId, Polled, Polling};

use crate::check_id::CheckId;
use crate::facts::{Facts, MkeOnHost};
use crate::mke::readiness;
use crate::run::failure::fail_with_all;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

/// With this flag, workers keep their MKE version until their hold label is removed.
pub(crate) const MANUAL: &str = "--manual-worker-upgrade";

/// Timeout for MKE to upgrade one worker, including its image pulls.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// Timeout for the old agent to exit after that.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The choice that [`MANUAL`] in `upgradeFlags` expresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkerUpgrade {
    /// launchpad drains and releases a few workers at a time.
    Rolling,
    /// The operator releases them.
    Manual,
    /// The installer upgrades all nodes, without a drain.
    Plain,
}

impl WorkerUpgrade {
    pub(crate) fn of(run: &Run) -> Self {
        match run.config.expect_mke().upgrade_flags.switch(MANUAL) {
            None => Self::Rolling,
            Some(true) => Self::Manual,
            Some(false) => Self::Plain,
        }
    }
}

/// Returns the workers that the installer upgrades together with the managers.
pub(crate) fn with_managers(hosts: &Hosts) -> Vec<HostId> {
    if WorkerUpgrade::of(&hosts.run) != WorkerUpgrade::Plain {
        return Vec::new();
    }
    let workers = hosts.facts().filter(|(_, facts)| {
        facts.engine_runs() && !facts.swarm.is_manager && readiness::is_expected(hosts, facts)
    });
    workers.map(|(id, _)| id).collect()
}

/// Waits until a released worker runs `release` and is ready.
pub(crate) async fn wait(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    release: &str,
) -> Result<(), Failure> {
    let seen = until_upgraded(cx, id, hosts, release).await?;
    if let Err(failure) = until_handed_over(cx, id, &seen, release).await {
        cx.enforce(id, CheckId::MkeWorkerAgent.failure(failure))?;
    }
    readiness::wait_after_maintenance(cx, id, hosts, Some(release)).await
}

/// Waits for the workers of a plain upgrade whose step runs on `leader`, and stores their facts.
pub(super) async fn wait_for_all(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &mut Hosts,
    release: &str,
) -> Result<(), Failure> {
    let workers = with_managers(hosts);
    if workers.is_empty() {
        return Ok(());
    }
    let pending = &Mutex::new(BTreeSet::from_iter(workers.iter().copied()));
    let what = move || {
        let pending = pending.lock().unwrap_or_else(PoisonError::into_inner);
        let names = Vec::from_iter(pending.iter().map(|id| cx.run.name(*id)));
        format!(
            "waiting for MKE {release} to be ready on {}",
            phase::fold::some(&names)
        )
    };
    let known = &*hosts;
    let wait = |id: HostId| async move {
        let seen = Box::pin(wait_with_warnings(cx, id, known, release)).await;
        let is_last = {
            let mut pending = pending.lock().unwrap_or_else(PoisonError::into_inner);
            pending.remove(&id);
            pending.is_empty()
        };
        if !is_last {
            cx.progress(leader, what());
        }
        (id, seen)
    };
    // Only the progress of the step's own host is displayed.
    cx.progress(leader, what());
    let results = tokio::select! {
        biased;
        () = cx.stop.interrupted() => {
            let hint = "MKE continues to upgrade the workers. Run the same command again to finish";
            return Err(Failure::new(format!("stopped {}", what())).hint(hint));
        }
        results = cx.on_each_host(workers, ConcurrencyClass::Gather, wait) => results,
    };
    let mut failures = Vec::new();
    // Hosts are skipped only if the run is stopping.
    for (id, seen) in results.into_iter().flatten() {
        match seen {
            Ok(facts) => hosts[id].facts = facts,
            Err(failure) => failures.push(failure.on_host(cx.run.name(id))),
        }
    }
    fail_with_all(cx, failures)
}

/// Like [`wait`], but only the release is required. All workers have already restarted, so a stop
/// would protect none, and the next run would not repeat the other waits.
async fn wait_with_warnings(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    release: &str,
) -> Result<Facts, Failure> {
    let warn = |check: CheckId, failure: Failure| {
        cx.warn_of(
            check.as_str(),
            Some(id),
            failure.to_string(),
            failure.hint.as_deref(),
        );
    };
    let seen = until_upgraded(cx, id, hosts, release).await?;
    if let Err(failure) = until_handed_over(cx, id, &seen, release).await {
        warn(CheckId::MkeWorkerAgent, failure);
    }
    if let Err(failure) = readiness::until_ready_again(cx, id, hosts, Some(release)).await {
        warn(CheckId::MkeNodeReady, failure);
    }
    Ok(seen)
}

/// Returns the facts that show `release`.
async fn until_upgraded(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    release: &str,
) -> Result<Facts, Failure> {
    let is_lost = AtomicBool::new(false);
    let what = format!("MKE {release} to run on the worker");
    let upgraded = cx.wait_until(id, &what, Polling::until(UPGRADE_TIMEOUT), || async {
        let polled = poll(cx, id, &hosts[id].facts, release, other_release).await;
        is_lost.store(
            matches!(&polled, Polled::Failed(failure) if failure.unreachable),
            Ordering::Relaxed,
        );
        Ok(polled)
    });
    // Skipping this would leave the worker behind, so every later run would drain it again.
    upgraded.await.map_err(|failure| {
        let hint = if is_lost.load(Ordering::Relaxed) {
            "start the host, then run the same command again. If it stays down, run again with \
             `--allow-unreachable 1`, or the number of workers that are down".to_owned()
        } else {
            format!(
                "see `docker ps -a` on the worker, and the labels of its node, then run the same command again. \
                 To finish the run and upgrade the workers yourself, add `{MANUAL}` to `spec.mke.upgradeFlags`"
            )
        };
        CheckId::MkeWorkerUpgrade.failure(failure.or_hint(hint))
    })
}

async fn until_handed_over(
    cx: &Context<ClusterDomain>,
    id: HostId,
    seen: &Facts,
    release: &str,
) -> Result<(), Failure> {
    if unfinished_handover(&seen.mke, release).is_none() {
        return Ok(());
    }
    let polling = cx
        .run
        .polling_for(CheckId::MkeWorkerAgent, Polling::until(HANDOVER_TIMEOUT));
    let ended = cx.wait_until(id, "the new MKE agent to take over", polling, || async {
        Ok(poll(cx, id, seen, release, unfinished_handover).await)
    });
    let hint = "see `docker ps --filter name=agent` on the worker";
    ended
        .await
        .map(drop)
        .map_err(|failure| failure.or_hint(hint))
}

async fn poll(
    cx: &Context<ClusterDomain>,
    id: HostId,
    known: &Facts,
    release: &str,
    problem: fn(&MkeOnHost, &str) -> Option<String>,
) -> Polled<Facts> {
    let mut seen = known.clone();
    if let Err(failure) = ClusterDomain::observe(cx, id, Aspect::Everything, &mut seen).await {
        return Polled::failed(failure);
    }
    if !seen.engine_runs() {
        return Polled::NotYet("its engine is stopped, or does not answer".to_owned());
    }
    problem(&seen.mke, release).map_or(Polled::Done(seen), Polled::NotYet)
}

fn other_release(seen: &MkeOnHost, release: &str) -> Option<String> {
    match seen.proxy_version.as_deref() {
        Some(version) if version == release => None,
        Some(version) => Some(format!("it runs MKE {version}")),
        None => Some("the MKE containers are being replaced".to_owned()),
    }
}

/// The old agent keeps running briefly after the new one starts, and may recreate the old containers
/// during that time.
fn unfinished_handover(seen: &MkeOnHost, release: &str) -> Option<String> {
    if seen.agents > 1 {
        return Some("the old MKE agent still runs".to_owned());
    }
    other_release(seen, release)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worker_upgrade_completes_only_after_the_old_agent_exits() {
        let seen = |proxy: Option<&str>, agents| MkeOnHost {
            proxy_version: proxy.map(str::to_owned),
            agents,
            ..MkeOnHost::default()
        };
        let is_done = |seen: MkeOnHost| unfinished_handover(&seen, "3.8.9").is_none();

        assert!(is_done(seen(Some("3.8.9"), 1)));
        assert!(!is_done(seen(Some("3.8.9"), 2)));
        assert!(!is_done(seen(Some("3.8.8"), 1)));
        assert!(!is_done(seen(None, 1)));
    }
}
