//! What has worked before the maintenance of a host must work afterwards, before its `after` hooks
//! and its return to service. This sees only the effects of steps, so no phase can omit it.
//!
//! A node has a label from its first change until its network works again. Otherwise, the next run
//! would take the damage for normal. That run tests such nodes before it plans: while a fault lasts,
//! the node stays drained, its host goes first, and no other host is taken down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use configurer::overlay::Reach;
use futures_util::future::join_all;
use phase::{
    Admission, AnyStep, Context, Effect, Failure, Finding, HostId, Polled, Polling, Target,
};
use rig::Command;

use super::findings::data_path_port;
use super::judge::{PEERS, Results, Working};
use super::probe::{self, Probes};
use super::{LABEL_NETWORK, survey};
use crate::check_id::CheckId;
use crate::facts::{Facts, NodeState};
use crate::run::{ClusterDomain, Hosts, Job, Run, lock};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::swarm::unlisted_nodes::{node_of, presumed_node};
use crate::workloads::shortages;

/// Timeout for the network of a node that an earlier run has changed.
const SHORT_TIMEOUT: Duration = Duration::from_secs(20);

/// Timeout after a change. Gossip repairs itself only once a minute.
const LONG_TIMEOUT: Duration = Duration::from_secs(150);

pub(crate) const STAYS_DRAINED: &str =
    "repair its network first; the next `apply`, `patch` or `roll` then returns it to service";

#[derive(Default)]
struct State {
    /// Empty unless the command has rollouts.
    members: BTreeMap<HostId, Member>,
    /// The nodes from before the first plan. `None` unless the command has rollouts.
    first_nodes: Option<BTreeSet<String>>,
    port: u16,
}

struct Member {
    node: String,
    command: Command,
    is_ready: bool,
    /// The content of the label.
    record: Option<Working>,
    /// Whether this run has changed the host, and has not seen its network work since.
    is_changing: bool,
    /// What an earlier run has left broken.
    fault: Option<Failure>,
    /// Whether it has answered a node that works.
    answers: Option<bool>,
}

fn with_state<T>(run: &Run, access: impl FnOnce(&mut State) -> T) -> T {
    let state = run.cache::<Mutex<State>>();
    let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
    access(&mut state)
}

fn with_member<T>(run: &Run, host: HostId, access: impl FnOnce(&mut Member) -> T) -> Option<T> {
    with_state(run, |state| state.members.get_mut(&host).map(access))
}

/// Notes the nodes, and tests those that an earlier run has left with a label.
pub(crate) async fn examine(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    if !matches!(
        cx.run.inputs.job,
        Job::Apply(_) | Job::Roll(_) | Job::Patch(_)
    ) {
        return;
    }
    let member = |(id, facts)| {
        // The old node of a reinstalled host will never work again.
        if Facts::node_id(facts).is_none() {
            presumed_node(hosts, facts)?;
        }
        let (node, listed) = hosts.cluster.nodes.get_key_value(node_of(hosts, id)?)?;
        let label = listed.labels.get(LABEL_NETWORK);
        let member = Member {
            node: node.clone(),
            command: probe::command(facts)?,
            is_ready: probe::is_ready(hosts, facts),
            record: label.map(|label| serde_json::from_str(label).unwrap_or_default()),
            is_changing: false,
            fault: None,
            answers: None,
        };
        Some((id, member))
    };
    let members = hosts.facts().filter_map(member).collect();
    with_state(&cx.run, |state| {
        state.members = members;
        state.port = data_path_port(hosts);
        let nodes = || hosts.cluster.nodes.keys().cloned().collect();
        state.first_nodes.get_or_insert_with(nodes);
    });
    if cx.run.skips(CheckId::OverlayNetwork) {
        return;
    }
    let test = |host| async move {
        let fault = wait(cx, host, hosts, SHORT_TIMEOUT).await.err();
        with_member(&cx.run, host, |member| member.fault = fault);
    };
    join_all(left_by_earlier_runs(&cx.run).into_iter().map(test)).await;
}

/// Returns whether the network of a host has not worked since an earlier run has changed it.
pub(crate) fn is_broken(run: &Run, host: HostId) -> bool {
    with_member(run, host, |member| member.fault.is_some()) == Some(true)
}

/// Returns the ids of the nodes of such hosts.
pub(crate) fn broken_nodes(run: &Run) -> BTreeSet<String> {
    with_state(run, |state| {
        let broken = state.members.values().filter(|it| it.fault.is_some());
        broken.map(|member| member.node.clone()).collect()
    })
}

/// Warns of such hosts.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let finding = |(host, member): (&HostId, &Member)| {
        let fault = member.fault.clone()?;
        Some(CheckId::OverlayNetwork.warning(*host, fault.message, fault.hint?))
    };
    with_state(&hosts.run, |state| {
        state.members.iter().filter_map(finding).collect()
    })
}

/// Fails if `steps` take a host down while the network of another one has not returned.
pub(crate) async fn admit(
    cx: &Context<ClusterDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<(), Failure> {
    let Some(own) = steps.iter().find(|step| changes_host(step)) else {
        return Ok(());
    };
    // The steps may be the repair of a host that is broken or down itself.
    let is_repair = |member: &mut Member| member.fault.is_some() || !member.is_ready;
    if with_member(&cx.run, own.host, is_repair) == Some(true) {
        return Ok(());
    }
    for other in left_by_earlier_runs(&cx.run) {
        confirm(cx, other, hosts, SHORT_TIMEOUT).await?;
    }
    Ok(())
}

/// Adds the tests before and after the changes to the admission of a sequence of steps.
pub(crate) fn accompany(
    steps: &[AnyStep],
    hosts: &Hosts,
    inner: Box<dyn Admission<ClusterDomain>>,
) -> Box<dyn Admission<ClusterDomain>> {
    let changes_left = steps.iter().filter(|step| changes_host(step)).count();
    if changes_left == 0 && !steps.iter().any(sends_traffic) {
        return inner;
    }
    Box::new(Guard {
        inner,
        changes_left,
        hosts: hosts.clone(),
    })
}

/// Confirms a host whose turn an earlier run has begun. If its node was not drained, no step that
/// completes the turn has an effect that would show this.
pub(crate) async fn confirm_earlier_turn(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    confirm(cx, host, hosts, timeout(&cx.run, host)).await
}

/// Confirms the selected nodes that still have the label of an earlier run, and tests new nodes.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let Some(old) = with_state(&cx.run, |state| state.first_nodes.take()) else {
        return Ok(());
    };
    if matches!(cx.run.inputs.job, Job::Apply(_)) {
        let is_new = |id: &HostId| {
            let facts = &hosts[*id].facts;
            facts.is_running_node() && facts.node_id().is_some_and(|node| !old.contains(node))
        };
        let new: BTreeSet<HostId> = hosts.ids().filter(is_new).collect();
        if !new.is_empty() {
            survey::new_nodes(cx, hosts, &new).await;
        }
    }
    // A run without changes takes no lock, so the labels may be those of a run in progress.
    if lock::holder(hosts).is_none() {
        // Just after a leader's restart, the state of every node is unknown, although it can be tested.
        for (host, facts) in hosts.facts().filter(|(_, facts)| facts.is_running_node()) {
            let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
            if node.is_some_and(|node| node.state == NodeState::Unknown) {
                with_member(&cx.run, host, |member| member.is_ready = true);
            }
        }
        for host in left_by_earlier_runs(&cx.run) {
            if cx.run.may_change(host) {
                confirm(cx, host, hosts, SHORT_TIMEOUT).await?;
            }
        }
    }
    Ok(())
}

struct Guard {
    inner: Box<dyn Admission<ClusterDomain>>,
    changes_left: usize,
    hosts: Hosts,
}

#[async_trait]
impl Admission<ClusterDomain> for Guard {
    async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        self.hosts = hosts.clone();
        if changes_host(step) {
            Box::pin(record(cx, step.host, hosts)).await?;
        } else if self.changes_left == 0 && sends_traffic(step) {
            // These steps may complete the turn of an earlier run.
            Box::pin(confirm(cx, step.host, hosts, timeout(&cx.run, step.host))).await?;
        }
        self.inner.before(cx, step, hosts).await
    }

    async fn after(&mut self, cx: &Context<ClusterDomain>, step: &AnyStep) -> Result<(), Failure> {
        if changes_host(step) {
            self.changes_left -= 1;
            // The wait for workloads follows, and would report only a symptom.
            if self.changes_left == 0 {
                Box::pin(confirm(
                    cx,
                    step.host,
                    &self.hosts,
                    timeout(&cx.run, step.host),
                ))
                .await?;
            }
        }
        self.inner.after(cx, step).await
    }

    fn successor(&self) -> Option<HostId> {
        self.inner.successor()
    }
}

fn changes_host(step: &AnyStep) -> bool {
    let upgrades_mke = step.has(Effect::RestartsMke) && step.kind == phase::StepKind::Upgrade;
    step.target == Target::Host
        && (step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand) || upgrades_mke)
}

fn sends_traffic(step: &AnyStep) -> bool {
    step.has(Effect::ReturnsToService) || step.has(Effect::RunsHooks)
}

fn timeout(run: &Run, host: HostId) -> Duration {
    // Other nodes join the gossip of a manager. The only manager must wait until the workers retry.
    if run.managers() == [host] {
        return LONG_TIMEOUT;
    }
    run.drain_timeout().clamp(SHORT_TIMEOUT, LONG_TIMEOUT)
}

/// A node that is down cannot be tested, and already counts as unavailable.
fn left_by_earlier_runs(run: &Run) -> Vec<HostId> {
    with_state(run, |state| {
        let members = state.members.iter();
        let left = members.filter(|(_, it)| it.record.is_some() && it.is_ready && !it.is_changing);
        left.map(|(host, _)| *host).collect()
    })
}

/// Stores what works on a host before its first change, unless an earlier run has done so.
async fn record(cx: &Context<ClusterDomain>, host: HostId, hosts: &Hosts) -> Result<(), Failure> {
    let begin = |member: &mut Member| {
        let was_changing = std::mem::replace(&mut member.is_changing, true);
        !was_changing && member.is_ready && member.record.is_none()
    };
    if with_member(&cx.run, host, begin) != Some(true) {
        return Ok(());
    }
    let results = test(&cx.run, host).await;
    // The change may be the repair of a host that hangs.
    if let Some(failure) = results.unknown.get(&host) {
        let check = CheckId::OverlayUnknown.as_str();
        cx.warn_of(check, Some(host), failure.to_string(), None);
    }
    match results.working(host) {
        Some(working) => store(cx, host, hosts, Some(working)).await,
        None => Ok(()),
    }
}

/// Waits for what the label of a host lists, and removes the label.
async fn confirm(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    timeout: Duration,
) -> Result<(), Failure> {
    if with_member(&cx.run, host, |member| member.record.is_some()) == Some(true) {
        if let Err(failure) = wait(cx, host, hosts, timeout).await {
            let failure = failure.on_host(cx.run.name(host)).stopping_run();
            cx.enforce(host, CheckId::OverlayNetwork.failure(failure))?;
        }
        store(cx, host, hosts, None).await?;
    }
    with_member(&cx.run, host, |member| {
        member.is_changing = false;
        member.is_ready = true;
        member.fault = None;
    });
    Ok(())
}

async fn store(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    record: Option<Working>,
) -> Result<(), Failure> {
    let node = with_member(&cx.run, host, |member| member.node.clone());
    if let Some((node, leader)) = node.zip(hosts.cluster.leader) {
        let label = record.map(|record| serde_json::json!(record).to_string());
        let change = Change::Label([(LABEL_NETWORK.to_owned(), label)].into());
        nodes::change(cx, host, &node, &cx.run.manager(leader)?, &change).await?;
    }
    with_member(&cx.run, host, |member| member.record = record);
    Ok(())
}

async fn wait(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    timeout: Duration,
) -> Result<(), Failure> {
    let run = &*cx.run;
    let Some(before) = with_member(run, host, |member| member.record).flatten() else {
        return Ok(());
    };
    let port = with_state(run, |state| state.port);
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
    Err(Failure::new(message).hint(format!(
        "{}. Until it works, a drained node stays drained, and only {name} can be restarted or \
         rolled, for example to undo the change",
        last.hint.unwrap_or_default()
    )))
}

/// Tests a host against the first peers that have an address.
async fn test(run: &Run, host: HostId) -> Results {
    loop {
        let probes = with_state(run, |state| state.probes(host));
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
                with_member(run, peer, |member| member.answers = Some(answers));
            }
        }
        if works {
            with_member(run, host, |member| member.answers = Some(true));
        }
        if peers().next().is_none() || results.attached().count() > 1 {
            return results;
        }
    }
}

impl State {
    /// Returns a host and its peers. A peer that is known to be dead would get the host blamed.
    fn probes(&self, host: HostId) -> Probes {
        // The hosts before it have had their turn, so they will not go down during the test.
        let before = self.members.range(..host).rev();
        let others = before.chain(self.members.range(HostId(host.0 + 1)..).rev());
        let usable = others.filter(|(_, it)| it.is_ready && !it.is_changing && it.fault.is_none());
        let with = |answers| usable.clone().filter(move |(_, it)| it.answers == answers);
        let peers = with(Some(true)).chain(with(None)).take(PEERS);
        let all = peers.chain(self.members.get_key_value(&host));
        all.map(|(id, it)| (*id, it.command.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_format_is_read_and_written_unchanged() {
        let label = r#"{"peers":true,"large_packets":true,"balancer":false}"#;

        let record: Working = serde_json::from_str(label).unwrap();

        assert!(record.peers && record.large_packets && !record.balancer);
        assert_eq!(serde_json::to_string(&record).unwrap(), label);
    }
}
