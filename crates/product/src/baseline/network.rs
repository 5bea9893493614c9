//! Tests the overlay network of a node against some of its peers.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use configurer::overlay::Reach;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use super::{Baselines, INHERITED_TIMEOUT, Members, Test, with_member, with_members};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::overlay::LABEL_NETWORK;
use crate::overlay::findings::data_path_port;
use crate::overlay::judge::{PEERS, Results, Working};
use crate::overlay::probe::{self, Probes};
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::shortages;

/// Timeout after a change. Gossip repairs itself only once a minute.
const LONG_TIMEOUT: Duration = Duration::from_secs(150);

pub(super) struct Network;

/// What the run knows about the network of a node.
pub(super) struct Peer {
    /// `None` if the host cannot be tested.
    command: Option<Command>,
    /// Only managers report the port, and the turn of a worker does not see their facts.
    port: u16,
    /// Whether it has answered a node that works.
    answers: Option<bool>,
}

impl Peer {
    pub(super) fn of(hosts: &Hosts, facts: &Facts) -> Self {
        Self {
            command: probe::command(facts),
            port: data_path_port(hosts),
            answers: None,
        }
    }
}

#[async_trait]
impl Test for Network {
    fn label(&self) -> &'static str {
        LABEL_NETWORK
    }

    fn check(&self) -> CheckId {
        CheckId::OverlayNetwork
    }

    fn timeout(&self, run: &Run, host: HostId) -> Duration {
        // Other nodes join the gossip of a manager. The only manager must wait until the workers retry.
        if run.managers() == [host] {
            return LONG_TIMEOUT;
        }
        run.drain_timeout().clamp(INHERITED_TIMEOUT, LONG_TIMEOUT)
    }

    async fn record(
        &self,
        cx: &Context<ClusterDomain>,
        turn: &Baselines,
        _: &Hosts,
        earlier: Option<String>,
    ) -> Option<String> {
        let host = turn.host;
        let applies = with_member(&cx.run, host, |it| {
            it.is_ready && it.network.command.is_some()
        });
        if earlier.is_some() || applies != Some(true) {
            return earlier;
        }
        let results = test(&cx.run, host).await;
        // The change may be the repair of a host that hangs.
        if let Some(failure) = results.unknown.get(&host) {
            let check = CheckId::OverlayUnknown.as_str();
            cx.warn_of(check, Some(host), failure.to_string(), None);
        }
        Some(serde_json::json!(results.working(host)?).to_string())
    }

    async fn wait(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        hosts: &Hosts,
        recorded: &str,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let before = serde_json::from_str(recorded).unwrap_or_default();
        wait(cx, host, hosts, before, timeout).await
    }
}

async fn wait(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    before: Working,
    timeout: Duration,
) -> Result<(), Failure> {
    let run = &*cx.run;
    let port = with_member(run, host, |it| {
        it.network.command.as_ref().map(|_| it.network.port)
    });
    let Some(port) = port.flatten() else {
        return Ok(());
    };
    let last = Mutex::new(None);
    let poll = || async {
        let mut results = test(run, host).await;
        if let Some(failure) = results.unknown.remove(&host) {
            return Ok(Polled::failed(failure));
        }
        let Some(fault) = results.regression(host, before) else {
            return Ok(Polled::Done(()));
        };
        // The downtime may have stopped the last task in the mesh.
        if fault.concerns_balancer() && shortages::mesh_runs(hosts).await == Some(false) {
            return Ok(Polled::Done(()));
        }
        let finding = fault.finding(run, port);
        let status = finding.message.clone();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(finding);
        Ok(Polled::NotYet(status))
    };
    let polling = run.polling_for(CheckId::OverlayNetwork, Polling::until(timeout));
    let what = "the network of the node to work as before its maintenance";
    let Err(failure) = cx.wait_until(host, what, polling, poll).await else {
        return Ok(());
    };
    let Some(last) = last.into_inner().unwrap_or_else(PoisonError::into_inner) else {
        return Err(failure.or_hint("run again when the host answers"));
    };
    let name = run.name(host);
    let message = format!(
        "the network of {name} has not worked since its maintenance: {}",
        last.message
    );
    Err(Failure::new(message).hint(last.hint.unwrap_or_default()))
}

/// Tests a host against the first peers that have an address.
async fn test(run: &Run, host: HostId) -> Results {
    loop {
        let probes = with_members(run, |members| probes(members, host));
        let peers = || probes.keys().copied().filter(|peer| *peer != host);
        let mut results = Results::default();
        let all = probes.keys().copied().collect();
        results.describe(run, &probes, all).await;
        if results.attachment(host).is_none() {
            return results;
        }
        let links = peers().map(|peer| (host, peer)).collect();
        results.dial(run, &probes, links).await;
        // The silence of a peer says nothing about it unless another one answers.
        let works = results.links.values().any(|reach| *reach > Reach::Nothing);
        for peer in peers() {
            let answers = results.links.get(&(host, peer)) > Some(&Reach::Nothing);
            if works || results.attachment(peer).is_none() {
                with_member(run, peer, |member| member.network.answers = Some(answers));
            }
        }
        if works {
            with_member(run, host, |member| member.network.answers = Some(true));
        }
        if peers().next().is_none() || results.attached().count() > 1 {
            return results;
        }
    }
}

/// Returns a host and its peers. A peer that is known to be dead would get the host blamed.
fn probes(members: &Members, host: HostId) -> Probes {
    // The hosts before it have had their turn, so they will not go down during the test.
    let before = members.range(..host).rev();
    let others = before.chain(members.range(HostId(host.0 + 1)..).rev());
    let usable = others.filter(|(_, it)| {
        it.is_ready && !it.is_changing && it.faults.is_empty() && it.network.command.is_some()
    });
    let with = |answers| {
        usable
            .clone()
            .filter(move |(_, it)| it.network.answers == answers)
    };
    let peers = with(Some(true)).chain(with(None)).take(PEERS);
    let all = peers.chain(members.get_key_value(&host));
    all.filter_map(|(id, it)| Some((*id, it.network.command.clone()?)))
        .collect()
}
