//! Tests the overlay network of a node against some of its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use configurer::overlay::{Attachment, Ingress, Reach};
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use super::{
    Baselines, INHERITED_TIMEOUT, Member, Members, Recorded, Test, with_member, with_members,
};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::overlay::LABEL_NETWORK;
use crate::overlay::findings::data_path_port;
use crate::overlay::judge::{Fault, Link, PEERS, Results, Working};
use crate::overlay::probe::{self, Probes};
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::nodes;
use crate::workloads::read::observer::lock;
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
    /// Its last known place in the ingress network, in case its host does not answer.
    attachment: Option<Attachment>,
}

impl Peer {
    pub(super) fn of(hosts: &Hosts, facts: &Facts) -> Self {
        Self {
            command: probe::command(facts),
            port: data_path_port(hosts),
            answers: None,
            attachment: None,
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
        Some(serde_json::json!(observe(cx, host).await?).to_string())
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
        wait(cx, host, hosts, &before, timeout).await
    }

    async fn suspects(&self, cx: &Context<ClusterDomain>, recorded: &Recorded) -> Vec<HostId> {
        let run = &*cx.run;
        let mut before = BTreeMap::new();
        let mut links = BTreeSet::new();
        let probes: Probes = with_members(run, |members| {
            for (host, text) in recorded {
                let working: Working = serde_json::from_str(text).unwrap_or_default();
                let mut peers = required_peers(members, &working);
                if peers.is_empty() {
                    peers = choose_peers(run, members, *host, &BTreeMap::new());
                }
                links.extend(peers.into_iter().map(|peer| (*host, peer)));
                before.insert(*host, working);
            }
            let peers = links.iter().map(|(_, peer)| peer);
            let command = |id: &HostId| Some((*id, members.get(id)?.network.command.clone()?));
            recorded.keys().chain(peers).filter_map(command).collect()
        });
        links.retain(|(host, _)| probes.contains_key(host));
        let mut results = Results::default();
        let all = probes.keys().copied().collect();
        results.describe(run, &probes, all).await;
        results.dial(run, &probes, links).await;
        results.regressed(&before)
    }
}

/// Returns what works on a host, or `None` if it is not in the ingress network.
async fn observe(cx: &Context<ClusterDomain>, host: HostId) -> Option<Working> {
    let run = &*cx.run;
    let last = Mutex::new(None);
    let poll = || async {
        let results = test(run, host, &BTreeSet::new()).await;
        let mut working = results.working(host);
        if let Some(working) = &mut working {
            let answered = results
                .links
                .iter()
                .filter(|(_, reach)| **reach > Reach::Nothing);
            let node = |((_, peer), _): (&Link, _)| with_member(run, *peer, |it| it.node.clone());
            working.nodes = answered.filter_map(node).collect();
        }
        *lock(&last) = working;
        Ok(match results.unknown.values().next() {
            Some(failure) if results.links.is_empty() => Polled::failed(failure.clone()),
            _ => Polled::Done(()),
        })
    };
    let what = "the test of the overlay network";
    let tested = cx
        .wait_until(host, what, Polling::until(INHERITED_TIMEOUT), poll)
        .await;
    let mut working = lock(&last).take();
    // The change may be the repair of a host that hangs.
    if let Err(failure) = tested {
        let check = CheckId::OverlayUnknown.as_str();
        cx.warn_of(check, Some(host), failure.to_string(), None);
        // No packet was sent, so nothing excuses a node that reaches no peer afterwards.
        working.iter_mut().for_each(|working| working.peers = true);
    }
    working
}

async fn wait(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    before: &Working,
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
        let required = with_members(run, |members| required_peers(members, before));
        let mut results = test(run, host, &required).await;
        if let Some(failure) = results.unknown.remove(&host) {
            return Ok(Polled::failed(failure));
        }
        let silent = required.iter().copied();
        let silent =
            silent.filter(|peer| results.links.get(&(host, *peer)) <= Some(&Reach::Nothing));
        let silent: Vec<HostId> = silent.collect();
        excuse_down_peers(cx, hosts, &silent).await;
        let mut fault = results.regression(host, before, &required);
        // The downtime may have stopped the last task in the mesh.
        if fault.as_ref().is_some_and(Fault::concerns_balancer)
            && shortages::mesh_runs(hosts).await == Some(false)
        {
            fault = None;
        }
        let finding = fault.map(|fault| fault.finding(run, port));
        lock(&last).clone_from(&finding);
        let is_tested = results.attachment(host).is_some();
        Ok(match (finding, silent.first()) {
            (Some(finding), _) => Polled::NotYet(finding.message),
            (None, Some(peer)) if is_tested => {
                Polled::NotYet(format!("{} cannot be tested", run.name(*peer)))
            }
            (None, _) if is_tested && before.peers && results.links.is_empty() => {
                Polled::NotYet("no other node can be tested".to_owned())
            }
            (None, _) => Polled::Done(()),
        })
    };
    let polling = run.polling_for(CheckId::OverlayNetwork, Polling::until(timeout));
    let what = "the network of the node to work as before its maintenance";
    let Err(failure) = cx.wait_until(host, what, polling, poll).await else {
        return Ok(());
    };
    let Some(last) = lock(&last).take() else {
        return Err(failure.or_hint("run again when this host and the other nodes answer"));
    };
    let name = run.name(host);
    let message = format!(
        "the network of {name} has not worked since its maintenance: {}",
        last.message
    );
    Err(Failure::new(message).hint(last.hint.unwrap_or_default()))
}

/// Stops requiring the peers that the managers list as down. If they do not answer, the peers stay.
async fn excuse_down_peers(cx: &Context<ClusterDomain>, hosts: &Hosts, peers: &[HostId]) {
    for peer in peers {
        let node = with_member(&cx.run, *peer, |member| member.node.clone());
        if let Some((node, leader)) = node.zip(hosts.cluster.leader)
            && nodes::is_down(&cx.run, leader, &node).await == Some(true)
        {
            with_member(&cx.run, *peer, |member| member.is_ready = false);
        }
    }
}

/// Tests a host against the `required` peers. Without any, takes the first peers that have an address.
async fn test(run: &Run, host: HostId, required: &BTreeSet<HostId>) -> Results {
    let mut unread = BTreeMap::new();
    loop {
        let probes = with_members(run, |members| {
            let mut peers = required.clone();
            if peers.is_empty() {
                peers = choose_peers(run, members, host, &unread);
            }
            let command = |id| Some((id, members.get(&id)?.network.command.clone()?));
            peers
                .into_iter()
                .chain([host])
                .filter_map(command)
                .collect::<Probes>()
        });
        let peers: Vec<HostId> = probes.keys().copied().filter(|id| *id != host).collect();
        let mut results = Results::default();
        results
            .describe(run, &probes, probes.keys().copied().collect())
            .await;
        if results.attachment(host).is_none() {
            return results;
        }
        for peer in &peers {
            with_member(run, *peer, |member| {
                member.network.complete(*peer, &mut results)
            });
        }
        let links = peers.iter().map(|peer| (host, *peer)).collect();
        results.dial(run, &probes, links).await;
        note_answers(run, host, &peers, &results);
        unread.append(&mut results.unknown);
        if peers.is_empty() || !required.is_empty() || results.attached().count() > 1 {
            results.unknown = unread;
            return results;
        }
    }
}

impl Peer {
    /// Remembers where this peer is, or adds that to the results if its host has not answered.
    fn complete(&mut self, id: HostId, results: &mut Results) {
        if let Some(known) = self.attachment {
            results
                .ingress
                .entry(id)
                .or_insert(Ingress::Attached(known));
        }
        self.attachment = results.attachment(id);
    }
}

fn note_answers(run: &Run, host: HostId, peers: &[HostId], results: &Results) {
    // The silence of a peer says nothing about it unless another one answers.
    let works = results.links.values().any(|reach| *reach > Reach::Nothing);
    for peer in peers {
        let answers = match results.links.get(&(host, *peer)) {
            Some(reach) if works => *reach > Reach::Nothing,
            // A failed query says nothing about the network.
            None if results.ingress.contains_key(peer) && results.attachment(*peer).is_none() => {
                false
            }
            _ => continue,
        };
        with_member(run, *peer, |member| member.network.answers = Some(answers));
    }
    if works {
        with_member(run, host, |member| member.network.answers = Some(true));
    }
}

fn is_usable(member: &Member) -> bool {
    member.is_ready
        && !member.is_changing
        && member.faults.is_empty()
        && member.network.command.is_some()
}

/// Returns the peers that have answered `before`, and should still do so.
fn required_peers(members: &Members, before: &Working) -> BTreeSet<HostId> {
    let is_required = |it: &Member| before.nodes.contains(&it.node) && is_usable(it);
    let required = members.iter().filter(|(_, member)| is_required(member));
    required.map(|(id, _)| *id).collect()
}

/// Returns some peers for a host. One that is known to be dead would get the host blamed.
fn choose_peers(
    run: &Run,
    members: &Members,
    host: HostId,
    unread: &BTreeMap<HostId, Failure>,
) -> BTreeSet<HostId> {
    // The hosts before it have had their turn, so they will not go down during the test.
    let before = members.range(..host).rev();
    let others = before.chain(members.range(HostId(host.0 + 1)..).rev());
    let usable = others.filter(|(id, member)| is_usable(member) && !unread.contains_key(id));
    let with = |answers| {
        usable
            .clone()
            .filter(move |(_, it)| it.network.answers == answers)
    };
    let all = with(Some(true)).chain(with(None)).map(|(id, _)| *id);
    // A firewall rule may admit only managers, or only workers.
    let of_role = |is_manager| all.clone().find(|id| run.is_manager(*id) == is_manager);
    let both_roles = [true, false].into_iter().filter_map(of_role);
    all.clone().take(PEERS).chain(both_roles).collect()
}
