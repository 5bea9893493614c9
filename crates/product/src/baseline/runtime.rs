//! Tests whether a host can start a container.
//!
//! A host that returns from its drain empty, or whose tasks kept running, would otherwise pass with
//! a broken runtime, bridge, ulimit or log driver.

use std::time::Duration;

use async_trait::async_trait;
use configurer::container_start::{self, Start};
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::{Baselines, Test, with_member};
use crate::check_id::CheckId;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::wait::state::State;

/// How long a failure must last. An engine answers before all its parts have started.
const PATIENCE: Duration = Duration::from_secs(10);

const LOG_SERVER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Runtime;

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
        if earlier.is_some() || !hosts[turn.host].facts.engine_runs() {
            return earlier;
        }
        match test(&cx.run, turn.host).await? {
            Ok(Start::Works) => Some("true".to_owned()),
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
        let start = Instant::now();
        let poll = || async {
            Ok(match test(&cx.run, host).await {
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
                let message =
                    format!("the host cannot start containers since its maintenance: {failure}");
                Failure::new(message).hint(
                "check the engine's settings and packages, and see `sudo journalctl -u docker` on \
                 the host",
            )
            })
    }
}

/// Returns `None` if the host has no such test.
async fn test(run: &Run, host: HostId) -> Option<Result<Start, Failure>> {
    let command = with_member(run, host, |member| member.start_test.clone())??;
    let command = command.lock().await;
    let output = run.host(host).ok()?.run(command.clone()).await;
    let output = output.map_err(|error| explain("cannot test whether containers start", &error));
    Some(output.map(|output| container_start::parse(&output.stdout_text())))
}

fn has_other_turns(run: &Run) -> bool {
    run.cache::<State>().session().sources.len() > 1
}
