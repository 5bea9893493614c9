//! Starts the plain containers that ran before their engine stopped, and that it does not start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::Suggest;
use futures_util::future::join_all;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::run::ClusterDomain;
use crate::workloads::decide::verdict::SETTLE_TIME;
use crate::workloads::read::containers::{self, Container};
use crate::workloads::wait::start_containers;

/// A container may exit until a database or its overlay network is back, so it gets several tries.
const TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The containers that have to run again.
#[derive(Default)]
pub(super) struct Starts {
    /// Their short ids.
    due: BTreeSet<String>,
    /// When each was last started.
    started: BTreeMap<String, Instant>,
    /// The name of a container that is not up, and the reason.
    problem: Option<(String, String)>,
}

/// Returns the running containers of a host, and the short ids of those that need launchpad to start
/// them again.
pub(super) async fn running(
    cx: &Context<ClusterDomain>,
    host: HostId,
) -> Result<(Vec<Container>, Vec<String>), Failure> {
    let (listed, policies) = containers::running_with_policies(cx, host).await?;
    let due = policies.iter().filter(|(container, policy)| {
        policy.may_stay_stopped() && !cx.run.ignores_workload(&container.name)
    });
    let ids = due.map(|(container, _)| container.short_id().to_owned());
    Ok((listed, ids.collect()))
}

impl Starts {
    /// Tries once to start the containers. [`Self::confirm`] repeats that, and reports a failure.
    pub(super) async fn begin(
        &mut self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        due: BTreeSet<String>,
    ) {
        self.due = due;
        if !self.due.is_empty()
            && let Polled::Failed(failure) = self.poll(cx, host).await
        {
            self.problem = Some((String::new(), failure.to_string()));
        }
    }

    /// Returns why the last try has failed, if it has.
    pub(super) fn refusal(&self) -> Option<Failure> {
        let (_, reason) = self.problem.as_ref()?;
        Some(Failure::new(reason))
    }

    /// Waits until each container stays up, or has completed its work.
    pub(super) async fn confirm(
        &mut self,
        cx: &Context<ClusterDomain>,
        host: HostId,
    ) -> Result<(), Failure> {
        if self.due.is_empty() {
            return Ok(());
        }
        let timeout = cx.run.drain_timeout().clamp(RETRY_DELAY * 2, TIMEOUT);
        let what = "the containers that the engine has stopped to run again";
        let starts = Mutex::new(self);
        let poll = || async { Ok(starts.lock().await.poll(cx, host).await) };
        let Err(failure) = cx
            .wait_until(host, what, Polling::until(timeout), poll)
            .await
        else {
            return Ok(());
        };
        let starts = starts.into_inner();
        let Some((name, _)) = starts.problem.as_ref().filter(|(name, _)| !name.is_empty()) else {
            return Err(failure.or_hint("see `docker ps --all` on the host, then run again"));
        };
        let logs = cx.run.config.command_line(Suggest::Exec {
            host: cx.run.name(host),
            command: &["docker", "logs", name],
        });
        Err(failure.hint(format!(
            "see `{logs}`, and correct the cause; the next run starts the container again. \
             To leave it stopped, pass `--ignore-workload {}`",
            rig::shell::show([name.as_str()])
        )))
    }

    async fn poll(&mut self, cx: &Context<ClusterDomain>, host: HostId) -> Polled<()> {
        let mut own = match containers::list(cx, host).await {
            Ok(listed) => listed,
            Err(failure) => return Polled::failed(failure),
        };
        own.retain(|it| self.due.contains(it.short_id()) && !cx.run.ignores_workload(&it.name));
        let (mut stopped, mut last_start) = (Vec::new(), None);
        let mut problem = None;
        for container in own {
            let uptime = self.started.get(&container.id).map(Instant::elapsed);
            match uptime {
                _ if !container.is_stopped() => {
                    last_start = last_start.max(self.started.get(&container.id).copied());
                }
                None => stopped.push(container),
                Some(_) if container.has_completed() => {}
                Some(time) => {
                    let reason = format!("`{}`: {}", container.name, container.status);
                    problem = Some((container.name.clone(), reason));
                    stopped.extend((time >= RETRY_DELAY).then_some(container));
                }
            }
        }
        // One command for each, so that a refusal is attributed to the right container.
        let starts = stopped
            .chunks(1)
            .map(|one| start_containers::start(cx, host, one));
        let results = join_all(starts.collect::<Vec<_>>()).await;
        for (container, result) in stopped.into_iter().zip(results) {
            match result {
                Ok(()) => {
                    self.started.insert(container.id, Instant::now());
                    last_start = Some(Instant::now());
                }
                Err(failure) => {
                    let reason = start_containers::refusal(&failure);
                    let reason = format!("`{}`: {reason}", container.name);
                    problem = Some((container.name, reason));
                }
            }
        }
        if let Some((_, reason)) = &problem {
            let status = reason.clone();
            self.problem = problem;
            Polled::NotYet(status)
        } else if let Some(start) = last_start.filter(|start| start.elapsed() < SETTLE_TIME) {
            Polled::Confirming {
                message: "the containers are running; confirming that they stay up".to_owned(),
                until: start + SETTLE_TIME,
            }
        } else {
            Polled::Done(())
        }
    }
}
