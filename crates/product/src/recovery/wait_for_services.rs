//! Waits for the services of a forced swarm.
//!
//! The verdict comes only after all other work, because the recovery of MKE or the return of another
//! manager may be what a service needs. [`Marker::Forced`] stays until then, so that a repeated
//! command cannot succeed while a service is down.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Failure, HostId, Phase, Plan, Polled, Polling, Scope, Step, StepKind,
};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::data::holds;
use crate::recovery::forced_engine::refreshed;
use crate::recovery::wait::{TIMEOUT, at_most};
use crate::run::marker::Marker;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::markers;
use crate::workloads::text::list;
use crate::workloads::wait::forced::{Lacking, Prospect, lacking};

/// How long the verdict waits for services that later steps have restarted or moved.
const LAST_WAIT: Duration = Duration::from_secs(60);

const DIAGNOSE: &str = "see `docker service ps --no-trunc NAME` on a manager";

pub(crate) struct WaitForServices;

#[derive(Debug, Serialize)]
pub(crate) struct Wait;

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait up to 5 minutes for the services to return")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for WaitForServices {
    type Change = Wait;

    fn id(&self) -> &'static str {
        "wait-for-services"
    }

    fn title(&self) -> &'static str {
        "Wait for services"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Wait> {
        let is_due = hosts.cluster.is_marked(Marker::Forced.label())
            || hosts
                .iter()
                .any(|(_, it)| !it.notes.removed_managers.is_empty());
        let Some(forced) = hosts.cluster.leader.filter(|_| is_due) else {
            return Plan::skip("the swarm has not been forced");
        };
        let why = "forcing the swarm stops their containers on its manager";
        let step = Step::new(forced, Wait, why, Disruption::Live);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&Wait>, _: &mut Hosts) {}

    fn changes(&self) -> Option<Aspect> {
        None
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Wait>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // Replicas count only on known nodes, and hosts have joined since the swarm was last read.
        let hosts = &refreshed(cx, hosts, step.host).await?;
        wait(cx, step.host, hosts, TIMEOUT).await
    }
}

async fn wait(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    timeout: Duration,
) -> Result<(), Failure> {
    let what = "the services";
    let poll = || async move {
        Ok(match lacking(cx, id, hosts).await {
            Ok(all) => {
                names(&all, |it| it.may_return_in(timeout)).map_or(Polled::Done(()), Polled::NotYet)
            }
            // The verdict reports this.
            Err(failure) => Polled::NotYet(failure.to_string()),
        })
    };
    at_most(
        cx,
        what,
        cx.wait_until(id, what, Polling::until(timeout), poll),
    )
    .await
}

/// Judges the services at the end of `recover` or `restore`.
///
/// # Errors
///
/// Fails if a service that could run is down, or has started without its data.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let is_due = cx.run.repairs_disaster() && hosts.cluster.is_marked(Marker::Forced.label());
    let (Some(leader), true) = (hosts.cluster.leader, is_due) else {
        return Ok(());
    };
    wait(cx, leader, hosts, LAST_WAIT).await?;
    let all = lacking(cx, leader, hosts).await?;
    holds::warn_of_waiting(cx, hosts, leader).await?;
    let warn = |prospect, what: &str, hint: &str| {
        if let Some(names) = names(&all, |it| it.prospect == prospect) {
            let check = CheckId::MissingReplicas.as_str();
            cx.warn_of(check, None, format!("services {what}: {names}"), Some(hint));
        }
    };
    let replace = format!("{DIAGNOSE}, and replace the lost hosts");
    warn(Prospect::NoNode, "have no node to run on", &replace);
    let start = "this is normal for a job between its runs. To start a service now, run \
                 `docker service update --force NAME` on a manager";
    warn(Prospect::Delayed, "wait for their restart delay", start);
    if let Some((_, strays)) = hosts.cluster.marked(Marker::Strayed.label()).next() {
        let message =
            format!("services could not be kept from starting without their data: {strays}");
        let hint = format!(
            "{DIAGNOSE}. Stop each of them, and put its data back on its new node. The swarm itself \
             is recovered"
        );
        markers::remove(cx, leader, hosts, Marker::Strayed).await?;
        let failure = Failure::new(message).hint(hint);
        cx.enforce(None, CheckId::LocalVolume.failure(failure))?;
    }
    let is_down = |it: &Lacking| matches!(it.prospect, Prospect::Expected | Prospect::Abandoned);
    if let Some(names) = names(&all, is_down) {
        let message = format!("the swarm is back, but services lack replicas: {names}");
        let hint = format!(
            "{DIAGNOSE}. Correct the cause, or list the service in `spec.update.ignoreWorkloads`; \
             then run the same command again"
        );
        let failure = Failure::new(message).hint(hint);
        cx.enforce(None, CheckId::WorkloadDown.failure(failure))?;
    }
    markers::remove(cx, leader, hosts, Marker::Forced).await
}

fn names(services: &[Lacking], is_chosen: impl Fn(&Lacking) -> bool) -> Option<String> {
    let chosen = services.iter().filter(|it| is_chosen(it));
    let texts: Vec<&String> = chosen.map(|service| &service.text).collect();
    (!texts.is_empty()).then(|| list(texts.into_iter(), ", "))
}
