//! Helpers for the phases that restart engines: the rollout scope, and waiting for an engine to
//! recover.

use std::time::Duration;

use config::Role;
use configurer::Platform;
use phase::{Context, Failure, HostId, Polled, Polling, Rollout, Scope};
use rig::{Command, Effect, Host};

use crate::check_id::CheckId;
use crate::discovery::{gather, poll_facts, read_membership};
use crate::engine::failed_start;
use crate::engine::versions::is_older_than_channel;
use crate::facts::{Facts, Swarm, SwarmState};
use crate::host::actions::follow;
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Run};

/// Timeout for an engine to respond and for its node to rejoin the swarm.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns the scope of a phase that restarts the engines of one role. Managers and MSR hosts
/// restart one at a time, and workers a few at a time.
pub(crate) fn scope(run: &Run, cluster: &Cluster, role: Role) -> Scope {
    let with_replica = &cluster.workers_with_replica;
    match role {
        Role::Manager => Scope::Together(run.managers()),
        // A majority of replicas must stay available, so the rollout window does not apply.
        Role::Msr => {
            let registries = run.msr_hosts().into_iter();
            Scope::Together(registries.chain(with_replica.iter().copied()).collect())
        }
        Role::Worker => Scope::EachHost(Rollout {
            hosts: Some(&run.workers_without_msr() - with_replica),
            max_unavailable: Some(run.window()),
            ..Rollout::default()
        }),
    }
}

/// Restarts the engine if the old version is still running, since not all packages restart it.
/// Waits for the node to rejoin the swarm, and returns its membership.
///
/// # Errors
///
/// Fails if the engine does not start, or is still older than `expected`. If that is unknown, the
/// name of the channel counts.
pub(crate) async fn restart_if_outdated(
    cx: &Context<ClusterDomain>,
    id: HostId,
    platform: &dyn Platform,
    expected: Option<&str>,
) -> Result<Swarm, Failure> {
    let host = cx.run.host(id)?;
    let (installed, running) = versions(host, platform).await?;
    if running.as_ref() != Some(&installed) {
        let restarted = configurer::run(host, &platform.restart_engine()).await;
        let next = restarted.map_err(|error| {
            failed_start::explain(explain("the new engine does not start", &error))
        })?;
        follow(cx, id, next).await?;
    }
    if is_older_than_channel(&cx.run, &installed, expected) {
        let message = format!(
            "the engine is still {installed}: the package manager found no newer one in the channel `{}`",
            cx.run.config.expect_channel().name
        );
        let failure = Failure::new(message).hint(
            "check which of the host's repositories provide the package `docker-ee`, and whether \
             it is pinned or held back",
        );
        cx.enforce(id, CheckId::EngineVersion.failure(failure))?;
    }
    wait_until_ready(cx, id, platform, Quorum::Expected).await
}

/// Asks an engine that did not answer again, and waits while it is starting. Returns whether it answers.
pub(crate) async fn has_recovered(
    cx: &Context<ClusterDomain>,
    id: HostId,
) -> Result<bool, Failure> {
    let first = gather(&cx.run, id).await?;
    if first.engine_runs() || !first.engine.is_starting {
        return Ok(first.engine_runs());
    }
    let started = &first.engine.started;
    let what = "the engine to complete its start";
    let waited = poll_facts(cx, id, what, START_TIMEOUT, |now: Facts| async move {
        // An engine that crashes again and again is always starting.
        let has_crashed = started.is_some() && now.engine.started != *started;
        if now.engine.is_starting && !now.engine_runs() && !has_crashed {
            return Ok(Polled::NotYet("it is still starting".to_owned()));
        }
        Ok(Polled::Done(now.engine_runs()))
    });
    waited.await.map_err(|failure| {
        failure.or_hint(
            "see `journalctl -u docker` on the host. If the engine makes no progress, run \
             `systemctl stop docker.socket docker` there, then run again",
        )
    })
}

/// Starts the engine if it is stopped.
pub(crate) async fn start(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let command = Command::raw(facts.engine_command("start"), Effect::Change);
    let started = cx
        .run
        .host(id)?
        .run(command.timeout(START_TIMEOUT).elevated())
        .await;
    started
        .map(drop)
        .map_err(|error| failed_start::explain(explain("cannot start the engine", &error)))
}

/// Whether the swarm can have a quorum once an engine is back.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quorum {
    Expected,
    /// Other managers are still down, so the node may be unable to rejoin.
    Pending,
}

/// Waits for the engine to respond and, if a quorum is expected, to rejoin the swarm. Returns the
/// node's swarm membership.
pub(crate) async fn wait_until_ready(
    cx: &Context<ClusterDomain>,
    id: HostId,
    platform: &dyn Platform,
    quorum: Quorum,
) -> Result<Swarm, Failure> {
    let host = cx.run.host(id)?;
    let what = "the engine to answer";
    cx.wait_until(id, what, Polling::until(START_TIMEOUT), || async {
        let mut facts = Facts::default();
        Ok(match read_membership(host, platform, &mut facts).await {
            Ok(()) if facts.swarm.state == SwarmState::Pending && quorum == Quorum::Expected => {
                Polled::NotYet("the node is coming back to its swarm".to_owned())
            }
            Ok(()) => Polled::Done(facts.swarm),
            Err(failure) => Polled::failed(failure),
        })
    })
    .await
}

/// Returns the installed and the running version of the engine.
async fn versions(
    host: &Host,
    platform: &dyn Platform,
) -> Result<(String, Option<String>), Failure> {
    let output = host.run(platform.engine_versions()).await;
    let output =
        output.map_err(|error| explain("cannot read the version of the engine", &error))?;
    let text = output.stdout_text();
    let mut lines = text.lines().map(str::to_owned);
    let installed = lines.next();
    let installed = installed
        .ok_or_else(|| Failure::new("the installed engine does not report its version"))?;
    Ok((installed, lines.next()))
}
