//! Checks that MKE responds on every manager.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::Suggest;
use phase::{
    Context, Disruption, Failure, HostId, Phase, Plan, Polled, Polling, Scope, Step, StepKind,
};
use serde::Serialize;

use crate::facts::{Facts, Health};
use crate::mke::api::handshake;
use crate::mke::certificates;
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::health::report;
use crate::tool::names::MKE_CONTROLLER;

/// Timeout for all managers to respond after a change or a restart.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(600);
/// Timeout if nothing has changed, in which case an unhealthy manager is unlikely to recover.
const STEADY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum poll interval. Kept short because polls are cheap and all hosts wait for the result.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub struct ValidateMkeHealth;

#[derive(Debug, Serialize)]
pub struct WaitForMke {
    /// Timeout for all managers to respond.
    #[serde(skip)]
    pub limit: Duration,
}

impl fmt::Display for WaitForMke {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait until MKE answers on every manager")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ValidateMkeHealth {
    type Change = WaitForMke;

    fn id(&self) -> &'static str {
        "validate-mke-health"
    }

    fn title(&self) -> &'static str {
        "Check MKE health"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WaitForMke> {
        let cluster = &hosts.cluster;
        let (Mke::Installed(_), Some(leader)) = (&cluster.mke, cluster.leader) else {
            return Plan::skip("MKE is not installed");
        };
        let all_answer = managers(hosts).all(|id| hosts[id].facts.mke_health().is_healthy());
        if all_answer && !cluster.is_disturbed {
            return Plan::skip("MKE answered on every manager when the facts were gathered");
        }
        let mut unhealthy =
            managers(hosts).filter(|id| !hosts[*id].facts.mke_health().is_healthy());
        let restarts = unhealthy.any(|id| {
            starting(&hosts[id].facts).is_some() || hosts[id].facts.probed.lacks_mke_images
        });
        let change = WaitForMke {
            limit: match cluster.is_disturbed || restarts {
                true => RECOVERY_TIMEOUT,
                false => STEADY_TIMEOUT,
            },
        };
        let why = if cluster.is_disturbed {
            "the run has changed something"
        } else {
            "not every manager answered when the facts were gathered"
        };
        let step = Step::new(leader, change, why, Disruption::None);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&WaitForMke>, hosts: &mut Hosts) {
        mark_healthy(hosts);
    }

    fn serves_others(&self) -> bool {
        true
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WaitForMke>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let managers: Vec<HostId> = managers(hosts).collect();
        for &id in managers.iter().filter(|_| !hosts.cluster.is_disturbed) {
            let facts = &hosts[id].facts;
            if let Some(reason) = starting(facts).filter(|_| !facts.mke_health().is_healthy()) {
                let message =
                    format!("MKE does not answer yet, and {reason}: waiting up to 10 minutes");
                cx.warn(Some(id), message, None);
            }
        }
        let what = "MKE to answer on every manager";
        let polling = Polling {
            longest: MAX_POLL_INTERVAL,
            ..Polling::until(step.change.limit)
        };
        cx.wait_until(step.host, what, polling, || ping_all(cx, &managers))
            .await
            .map_err(|failure| {
                let status = cx.run.config.command_line(Suggest::Status);
                failure.or_hint(format!(
                    "see `{status}`, and `docker logs {MKE_CONTROLLER}` on that manager"
                ))
            })?;
        managers.iter().for_each(|id| report(cx, *id, "well"));
        mark_healthy(hosts);
        for id in managers {
            if hosts[id].notes.has_unverified_certificate {
                certificates::wait_until_served(cx, id).await?;
            }
        }
        Ok(())
    }
}

/// Returns the reason to expect that MKE is still starting on a manager.
pub(super) fn starting(facts: &Facts) -> Option<String> {
    if let Some(name) = &facts.mke.recently_started {
        return Some(format!("`{name}` started less than 10 minutes ago"));
    }
    // The agent may not have started any container yet.
    let is_new = facts.engine.age_seconds.is_some_and(|age| age < 60.0);
    is_new.then(|| "the engine has just started".to_owned())
}

fn managers(hosts: &Hosts) -> impl Iterator<Item = HostId> {
    hosts.ids().filter(|id| hosts.run.is_manager(*id))
}

/// Records that MKE responds on every manager.
fn mark_healthy(hosts: &mut Hosts) {
    let managers: Vec<HostId> = managers(hosts).collect();
    for id in managers {
        hosts[id].facts.mke.ping = Some(200);
    }
}

/// Pings every manager once. That sends no secret, so a certificate that cannot be verified is no
/// reason to stop.
async fn ping_all(cx: &Context<ClusterDomain>, managers: &[HostId]) -> Result<Polled<()>, Failure> {
    let answers = futures_util::future::join_all(managers.iter().map(|&id| async move {
        let host = cx.run.host(id)?;
        let port = cx.run.config.expect_mke().controller_port();
        Ok::<_, Failure>(handshake::ping(host, port, REQUEST_TIMEOUT).await)
    }))
    .await;
    let mut problems = Vec::new();
    for (id, answer) in managers.iter().zip(answers) {
        let problem = match answer? {
            Ok(status) if Health::of_ping(Some(status)).is_healthy() => continue,
            Ok(status) => Failure::new(format!("status {status}")),
            Err(failure) => failure,
        };
        problems.push(Polled::failed(problem.on_host(cx.roster.name(*id))));
    }
    Ok(Polled::all(problems))
}
