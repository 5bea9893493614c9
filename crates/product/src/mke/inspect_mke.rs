//! Completes the facts on the health of MKE before a manager is stopped.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use phase::{Context, Failure, HostId, Observe, Polled};

use crate::check_id::CheckId;
use crate::discovery::poll_facts;
use crate::facts::{Cause, Facts, Health};
use crate::mke::validate_mke_health::starting;
use crate::run::failure::{log_unknown, with_stderr};
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::health::{health_of, probe_other};
use crate::swarm::unlisted_nodes::belongs_to;

/// Time to wait for an MKE that is starting, for example after an interrupted run.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Contains the result of [`unasked_managers`], or `None` if the plan stops no manager.
pub(crate) struct InspectMke(pub(crate) Option<Vec<String>>);

/// Returns the node ids of the running managers that are no configured, running manager.
pub(crate) fn unasked_managers(hosts: &Hosts) -> Vec<String> {
    let unasked = hosts.cluster.nodes.iter().filter(|(id, node)| {
        let is_own = |(host, facts): (_, &Facts)| {
            hosts.run.is_manager(host) && facts.engine_runs() && belongs_to(facts, id, node)
        };
        node.is_manager() && !node.is_down() && !hosts.facts().any(is_own)
    });
    unasked.map(|(id, _)| id.clone()).collect()
}

/// Asks for the health of MKE on `nodes` through the manager `id`, and stores it in its `facts`.
pub(crate) async fn ask_others(run: &Run, id: HostId, nodes: &[String], facts: &mut Facts) {
    let addresses = &facts.swarm.managers;
    let ask = |node| async move {
        let Some(address) = addresses.get(node) else {
            return "the engine does not list its address".to_owned();
        };
        probe_other(run, id, address)
            .await
            .unwrap_or_else(|failure| with_stderr(&failure))
    };
    let answers = join_all(nodes.iter().map(ask)).await;
    facts.probed.other_managers.clear();
    for (node, answer) in nodes.iter().zip(answers) {
        let health = health_of(&answer);
        facts.probed.other_managers.insert(node.clone(), health);
        if health == Health::Unknown {
            let name = facts.nodes.get(node).map_or(node, |node| &node.hostname);
            facts.unknown.insert(
                format!("the health of MKE on {name}"),
                Cause::Failed(answer),
            );
        }
    }
}

fn is_starting(facts: &Facts) -> bool {
    facts.mke.ping.is_none() && starting(facts).is_some()
}

#[async_trait]
impl Observe<ClusterDomain> for InspectMke {
    fn id(&self) -> &'static str {
        "inspect-mke"
    }

    fn title(&self) -> &'static str {
        "Inspect MKE"
    }

    fn is_needed(&self, _: &Run, _: HostId, facts: &Facts) -> bool {
        let unasked = self.0.as_ref().filter(|_| !facts.nodes.is_empty());
        unasked.is_some_and(|unasked| !unasked.is_empty() || is_starting(facts))
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        if is_starting(facts) {
            cx.warn_of(
                CheckId::MkeHealth.as_str(),
                Some(id),
                "MKE may be starting: waiting up to 2 minutes",
                None,
            );
            let started = poll_facts(cx, id, "MKE to start", START_TIMEOUT, |seen| async move {
                Ok(match seen.mke_health() {
                    Health::Healthy => Polled::Done(seen.mke.ping),
                    _ => Polled::NotYet("MKE is not healthy".to_owned()),
                })
            });
            // After the timeout, the safety check decides with what is known.
            facts.mke.ping = started.await.ok().flatten();
        }
        let gathered = facts.unknown.clone();
        ask_others(&cx.run, id, self.0.as_deref().unwrap_or_default(), facts).await;
        for (subject, cause) in &facts.unknown {
            if !gathered.contains_key(subject) {
                log_unknown(cx, id, subject, cause.text());
            }
        }
        Ok(())
    }
}
