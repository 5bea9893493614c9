//! Tests whether a host can start a container.
//!
//! A host that returns from its drain empty, or whose tasks kept running, would otherwise pass with
//! a broken runtime, bridge, ulimit or log driver.
//!
//! The test is the slowest guard of a turn that restarts nothing, so it also runs [early](test_early),
//! beside other waits. Only a success counts there. After anything else, the turn tests as usual.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use configurer::container_start::{self, Start};
use futures_util::future::{join, join_all};
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;
use tokio::time::Instant;

use super::{Baselines, Recorded, Test, with_member};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::wait::downtime;
use crate::workloads::wait::state::State;

/// The value of the label.
const WORKS: &str = "true";

/// How long a failure must last. An engine answers before all its parts have started.
const PATIENCE: Duration = Duration::from_secs(10);

const LOG_SERVER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Runtime;

/// What the run knows about the start of containers on a host.
pub(super) struct Starts {
    /// `None` if the host has no such test. Several turns may ask for it at once, and each would
    /// remove the image of the others.
    command: Option<Arc<tokio::sync::Mutex<Command>>>,
    /// Whether the host has passed during the turn before its own.
    has_passed_before: bool,
    /// Whether it has passed since its last change.
    has_passed_after: bool,
}

impl Starts {
    pub(super) fn of(facts: &Facts) -> Self {
        let platform = facts.platform().ok();
        let command = platform.and_then(|platform| platform.test_container_start());
        Self {
            command: command.map(|command| Arc::new(command.into())),
            has_passed_before: false,
            has_passed_after: false,
        }
    }

    pub(super) fn note_change(&mut self) {
        self.has_passed_after = false;
    }
}

/// The result of [`test_early`].
#[must_use]
pub(crate) struct EarlyTest {
    host: HostId,
    has_passed: bool,
}

impl EarlyTest {
    /// Lets the result confirm the change. The engine must not have restarted since the test began.
    pub(crate) fn accept(self, run: &Run) {
        with_member(run, self.host, |it| {
            it.starts.has_passed_after = self.has_passed
        });
    }
}

/// Tests a host whose change has ended, and the host that is next.
pub(crate) async fn test_early(run: &Run, host: HostId) -> EarlyTest {
    let is_due = with_member(run, host, |member| {
        // The manager repeats a step after a lost connection.
        member.starts.note_change();
        member.stored.text(Runtime.label()).is_some()
    });
    let own = async { is_due == Some(true) && passes(run, host).await };
    let (has_passed, ()) = join(own, test_next(run)).await;
    EarlyTest { host, has_passed }
}

/// Tests the host that is next, unless a drain or a hook precedes its change. Those may stop its log
/// server, which would then be missing from the test after the change.
pub(crate) async fn test_next(run: &Run) {
    let Some(host) = downtime::next_if_undrained(run) else {
        return;
    };
    let is_due = with_member(run, host, |it| {
        it.is_ready && !it.is_changing && !it.starts.has_passed_before
    });
    let has_hooks = !run.host_config(host).hooks.maintenance.before.is_empty();
    if is_due == Some(true) && !has_hooks && passes(run, host).await {
        // Its own turn may have begun meanwhile, and a later one must not use this result.
        with_member(run, host, |it| {
            it.starts.has_passed_before = !it.is_changing
        });
    }
}

#[async_trait]
impl Test for Runtime {
    fn label(&self) -> &'static str {
        "com.mirantis.launchpad.runtime"
    }

    fn check(&self) -> CheckId {
        CheckId::ContainerStart
    }

    fn timeout(&self, run: &Run, _: HostId) -> Duration {
        run.drain_timeout().max(LOG_SERVER_TIMEOUT)
    }

    async fn record(
        &self,
        cx: &Context<ClusterDomain>,
        turn: &Baselines,
        hosts: &Hosts,
        earlier: Option<String>,
    ) -> Option<String> {
        let has_passed = with_member(&cx.run, turn.host, |member| {
            std::mem::take(&mut member.starts.has_passed_before)
        });
        if earlier.is_some() || !hosts[turn.host].facts.engine_runs() {
            return earlier;
        }
        if has_passed == Some(true) {
            return Some(WORKS.to_owned());
        }
        match test(&cx.run, turn.host).await? {
            Ok(Start::Works) => Some(WORKS.to_owned()),
            // For example, the engine runs only signed images.
            Ok(Start::Fails(_) | Start::LacksLogServer(_)) => None,
            // The change may be the repair of a host that hangs.
            Err(failure) => {
                let check = CheckId::WorkloadsUnknown.as_str();
                cx.warn_of(check, Some(turn.host), failure.to_string(), None);
                None
            }
        }
    }

    async fn wait(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        _: &Hosts,
        _: &str,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let has_passed = with_member(&cx.run, host, |member| {
            std::mem::take(&mut member.starts.has_passed_after)
        });
        if has_passed == Some(true) {
            return Ok(());
        }
        let start = Instant::now();
        let is_unreachable = AtomicBool::new(false);
        let poll = || async {
            let result = test(&cx.run, host).await;
            let is_lost = matches!(&result, Some(Err(failure)) if failure.unreachable);
            is_unreachable.store(is_lost, Relaxed);
            Ok(match result {
                None | Some(Ok(Start::Works)) => Polled::Done(()),
                Some(Ok(Start::Fails(error))) if start.elapsed() > PATIENCE => {
                    return Err(Failure::new(error));
                }
                // The log server may be a service that this turn or another one has stopped.
                Some(Ok(Start::LacksLogServer(error)))
                    if start.elapsed() > LOG_SERVER_TIMEOUT && !has_other_turns(&cx.run) =>
                {
                    return Err(Failure::new(error));
                }
                Some(Ok(Start::Fails(error) | Start::LacksLogServer(error))) => {
                    Polled::NotYet(error)
                }
                Some(Err(failure)) => Polled::failed(failure),
            })
        };
        let polling = cx.run.polling_for(self.check(), Polling::until(timeout));
        let what = "the host to start a container";
        cx.wait_until(host, what, polling, poll)
            .await
            .map_err(|failure| {
                if is_unreachable.load(Relaxed) {
                    let message =
                        format!("the host is unreachable since its maintenance: {failure}");
                    return Failure::new(message)
                        .hint("see its console, and run again when it is back");
                }
                let message =
                    format!("the host cannot start containers since its maintenance: {failure}");
                Failure::new(message).hint(
                "check the engine's settings and packages, and see `sudo journalctl -u docker` on \
                 the host",
            )
            })
    }

    async fn suspects(&self, cx: &Context<ClusterDomain>, recorded: &Recorded) -> Vec<HostId> {
        // A log server may be a service that a turn has stopped, so its absence proves nothing.
        let suspect = |host| async move {
            let result = test(&cx.run, host).await?;
            matches!(result, Ok(Start::Fails(_)) | Err(_)).then_some(host)
        };
        let results = join_all(recorded.keys().copied().map(suspect).collect::<Vec<_>>()).await;
        results.into_iter().flatten().collect()
    }
}

async fn passes(run: &Run, host: HostId) -> bool {
    matches!(test(run, host).await, Some(Ok(Start::Works)))
}

/// Returns `None` if the host has no such test.
async fn test(run: &Run, host: HostId) -> Option<Result<Start, Failure>> {
    let command = with_member(run, host, |member| member.starts.command.clone())??;
    let command = command.lock().await;
    let output = run.host(host).ok()?.run(command.clone()).await;
    let output = output.map_err(|error| explain("cannot test whether containers start", &error));
    Some(output.map(|output| container_start::parse(&output.stdout_text())))
}

fn has_other_turns(run: &Run) -> bool {
    run.cache::<State>().session().sources.len() > 1
}
