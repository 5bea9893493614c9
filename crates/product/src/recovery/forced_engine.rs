//! Forces a manager, and gives its engine the overlay networks back.
//!
//! `--force-new-cluster` restarts the node inside the engine. About every second time, the network
//! controller handles the end of the old node only after the start of the new one, and then stays
//! out of the swarm (moby/moby#34864; engines 25 to 29 have the same code). The node is `Ready`, but
//! has no gossip, and rejects tasks. Only a restart of the engine cures that.

use std::collections::BTreeMap;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};

use crate::check_id::CheckId;
use crate::discovery::{gather, poll_facts};
use crate::engine::failed_start;
use crate::facts::{Facts, LABEL_DRAINED};
use crate::run::failure::{explain, explain_or};
use crate::run::marker::Marker;
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::workloads::read::containers::Container;
use crate::workloads::stops::{Stops, stale_tasks};

const FORCE: &str = include_str!("force_swarm.sh");

/// Timeout for the command, and then for the manager to lead. A small swarm has needed up to 16 s.
const TIMEOUT: Duration = Duration::from_secs(300);

const GOSSIP_PORT: u16 = 7946;
/// An engine listens for gossip within seconds of joining its swarm.
const GOSSIP_TIMEOUT: Duration = Duration::from_secs(120);

const SEE_LOG: &str = "see the log of the engine on this host, then run again";

/// How a manager is forced. The swarm keeps its id, its join tokens and its objects.
pub(crate) struct Forcing {
    /// The addresses of the node. Those that are omitted are reset.
    pub(crate) flags: Vec<String>,
    /// Whether the node is drained at once, and marked as an unfinished restore.
    pub(crate) drains: bool,
}

impl Forcing {
    /// Forces a new raft group with the flags for an address pool, and returns the manager's facts
    /// once it leads.
    pub(crate) async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        pool: &[String],
    ) -> Result<Facts, Failure> {
        cx.progress(id, "waiting for the engine to force a new swarm");
        let restoring = Marker::RestoringSwarm.label();
        let labels = format!("--label-add={LABEL_DRAINED}=true --label-add={restoring}=true");
        let mut words = vec!["docker", "swarm", "init", "--force-new-cluster"];
        words.extend(self.flags.iter().chain(pool).map(String::as_str));
        let command = Command::script(FORCE, Effect::Change)
            .arg(if self.drains { &labels } else { "" })
            .args(words.clone())
            .title(rig::shell::show(words))
            .timeout(TIMEOUT)
            .docker();
        let forced = cx.run.manager(id)?.run(command).await;
        forced.map_err(|error| explain_or("cannot force a new swarm", &error, SEE_LOG))?;
        wait_until_leading(cx, id).await
    }
}

/// Restarts the engine of a forced manager. Its tasks get their grace periods, and its containers
/// start again. `earlier` are those that ran before it was forced.
pub(crate) async fn restart(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    earlier: Vec<Container>,
) -> Result<(), Failure> {
    let before = refreshed(cx, hosts, id).await?;
    let facts = &before[id].facts;
    let mut stops = Stops::of_forced(id, own_node(facts)?);
    stops.take_down_forced(cx, earlier, &before).await?;

    cx.progress(id, "restarting the engine, for its overlay networks");
    let command = Command::raw(facts.engine_command("restart"), Effect::Change);
    let restarted = cx
        .run
        .host(id)?
        .run(command.timeout(TIMEOUT).elevated())
        .await;
    restarted
        .map_err(|error| failed_start::explain(explain("cannot restart the engine", &error)))?;

    let after = with_facts(hosts, id, wait_until_leading(cx, id).await?);
    stops.start(cx, &after).await
}

/// Requires the gossip of a forced manager, ends the pause that an interrupted restart has left, and
/// replaces the tasks that the restart has damaged.
pub(crate) async fn confirm(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let what = "the forced engine to join its overlay networks";
    let listens = cx.wait_until(id, what, Polling::until(GOSSIP_TIMEOUT), || async {
        // Hosts with BusyBox have no `ss`.
        let command = Command::script("ss -tln 2>/dev/null || netstat -tln", Effect::Read);
        let command = command.title("list the open ports").elevated();
        let listed = run_with_retry(cx, id, "cannot list the open ports", command).await?;
        Ok(
            if listed.stdout_text().contains(&format!(":{GOSSIP_PORT} ")) {
                Polled::Done(())
            } else {
                Polled::NotYet(format!("it does not listen on {GOSSIP_PORT}/tcp"))
            },
        )
    });
    if let Err(failure) = listens.await {
        let restart = facts.engine_command("restart");
        let hint = format!("run `{restart}` on this host, then run again");
        cx.enforce(id, CheckId::OverlayNetwork.failure(failure.or_hint(hint)))?;
    }
    let manager = cx.run.manager(id)?;
    nodes::change(cx, id, own_node(facts)?, &manager, &Change::Unpause).await?;
    Box::pin(stale_tasks::remove(cx, id)).await
}

/// Returns whether a manager is not known to listen for gossip.
pub(super) fn may_lack_network(facts: &Facts) -> bool {
    !facts.network.listening.contains(&GOSSIP_PORT)
}

/// Returns the hosts with fresh facts of one of them. Within a step, the facts of the cluster are
/// still those from before the swarm had a leader.
pub(crate) async fn refreshed(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    id: HostId,
) -> Result<Hosts, Failure> {
    Ok(with_facts(hosts, id, gather(&cx.run, id).await?))
}

pub(super) fn with_facts(hosts: &Hosts, id: HostId, seen: Facts) -> Hosts {
    let all = hosts.facts().map(|(id, facts)| (id, facts.clone()));
    let mut all: BTreeMap<HostId, Facts> = all.collect();
    all.entry(id).or_default().update(seen);
    Hosts::new(hosts.run.clone(), all)
}

async fn wait_until_leading(cx: &Context<ClusterDomain>, id: HostId) -> Result<Facts, Failure> {
    poll_facts(cx, id, "the manager to lead", TIMEOUT, |facts| async move {
        Ok(if facts.swarm.is_leader {
            Polled::Done(facts)
        } else {
            Polled::NotYet(facts.swarm.error.unwrap_or_default())
        })
    })
    .await
}

fn own_node(facts: &Facts) -> Result<&str, Failure> {
    let node = facts.node_id();
    node.ok_or_else(|| Failure::new("the host reports no node id"))
}
