//! Removes MSR replicas that are not on any configured MSR host: lost replicas, and replicas on
//! hosts that are being removed. Runs after new replicas have joined, unless a lost one blocks that.

use std::fmt;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Failure, Finding, HostId, LossKind, Need, Phase, Plan, Polled, Polling,
    Scope, Step,
};
use serde::Serialize;
use serde_json::Value;

use crate::check_id::CheckId;
use crate::facts::{Facts, Node};
use crate::msr::{self, Answer};
use crate::run::failure::Classify as _;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::unlisted_nodes::{orphans, removal};
use crate::swarm::{LABEL_MSR, prune};

pub struct RemoveMsrReplicas;

#[derive(Debug, Serialize)]
pub struct RemoveReplica {
    /// The value of `--replica-ids`: one id, or those of all lost replicas with commas between them.
    pub replica: String,
    /// The installed version of MSR.
    pub version: String,
    pub is_lost: bool,
}

impl fmt::Display for RemoveReplica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lost = if self.is_lost { "lost " } else { "" };
        write!(f, "remove the {lost}{} of MSR", self.name())
    }
}

impl RemoveReplica {
    fn name(&self) -> String {
        let plural = if self.replica.contains(',') { "s" } else { "" };
        format!("replica{plural} {}", self.replica.replace(',', ", "))
    }

    fn removes(&self, id: &str) -> bool {
        self.replica.split(',').any(|one| one == id)
    }
}

/// Returns the replicas that are not on any configured MSR host, and whether each is healthy. The
/// list is empty if an MSR host has no MSR facts, because that host could be running any of them.
pub(crate) fn unlisted_replicas(hosts: &Hosts) -> Vec<(&str, bool)> {
    let known = msr::hosts_of_msr(hosts).filter(|(_, msr)| msr.is_some());
    if known.count() < hosts.run.msr_hosts().len() {
        return Vec::new();
    }
    let members = msr::members(hosts).into_iter();
    let is_here = |id: &str| msr::on_hosts(hosts).any(|known| known == id);
    members.filter(|(id, _)| !is_here(id)).collect()
}

/// Returns the unlisted replicas that no configured host runs, whatever its role.
fn without_host(hosts: &Hosts) -> Vec<(&str, bool)> {
    let mut replicas = unlisted_replicas(hosts);
    replicas.retain(|(id, _)| host_of(hosts, id).is_none());
    replicas
}

fn host_of(hosts: &Hosts, replica: &str) -> Option<HostId> {
    let has_it = |facts: &Facts| facts.replica_id().is_some_and(|own| own == replica);
    hosts
        .facts()
        .find(|(_, facts)| has_it(facts))
        .map(|(id, _)| id)
}

/// Returns the nodes on which the replicas [`without_host`] can be. MSR does not report the node of a
/// replica, and launchpad has no connection to these hosts.
fn possible_nodes(hosts: &Hosts) -> Vec<(&str, &Node)> {
    let replicas = without_host(hosts);
    let is_labelled = |node: &Node| node.labels.contains_key(LABEL_MSR);
    let mut nodes = orphans(hosts);
    if nodes.iter().filter(|(_, node)| is_labelled(node)).count() >= replicas.len() {
        nodes.retain(|(_, node)| is_labelled(node));
    } else if replicas.iter().all(|(_, answers)| !answers) {
        // The node of a lost replica may be gone already, so an ordinary worker must not stand in for it.
        nodes.retain(|(_, node)| is_labelled(node) || !prune::is_ours(node));
    }
    nodes
}

/// Returns the replicas that can only be on nodes in `spec.cluster.remove`.
pub(crate) fn on_named_nodes(hosts: &Hosts) -> Vec<&str> {
    let replicas = without_host(hosts);
    let nodes = possible_nodes(hosts);
    let are_named = nodes.iter().all(|(id, _)| prune::is_named(&hosts.run, id));
    if !are_named || !hosts.run.removes_nodes() {
        return Vec::new();
    }
    // A replica that answers has a node, but a lost one may have outlived its own.
    let each_has_node = nodes.len() >= replicas.len();
    let covered = replicas
        .into_iter()
        .filter(|(_, answers)| each_has_node || *answers && !nodes.is_empty());
    covered.map(|(id, _)| id).collect()
}

/// Returns whether the configuration asks for the removal of a healthy, unlisted replica.
fn is_selected(hosts: &Hosts, replica: &str) -> bool {
    hosts.run.config.cluster.prune || on_named_nodes(hosts).contains(&replica)
}

/// Refuses to remove a node without its replica, which could cost MSR its quorum.
fn ambiguous_removal(hosts: &Hosts) -> Option<Finding> {
    let has_healthy = without_host(hosts).iter().any(|(_, answers)| *answers);
    if !has_healthy || !hosts.run.removes_nodes() {
        return None;
    }
    let nodes = possible_nodes(hosts);
    let (_, named) = nodes
        .iter()
        .find(|(id, _)| prune::is_named(&hosts.run, id))?;
    let (id, other) = nodes
        .iter()
        .find(|(id, _)| !prune::is_named(&hosts.run, id))?;
    let name = &other.hostname;
    Some(CheckId::MsrReplicas.error(
        None,
        format!("cannot tell which MSR replica leaves with the node `{}`, because `{name}` is not in the configuration either", named.hostname),
        format!("add `{name}` to `spec.hosts`. To remove it too, {}", removal(id, other)),
    ))
}

/// Warns if healthy replicas leave together with a lost one, and so before their replacements join.
pub(crate) fn early_removal(hosts: &Hosts) -> Option<Finding> {
    let unlisted = unlisted_replicas(hosts);
    let has_lost = unlisted.iter().any(|(_, answers)| !answers);
    let removes_healthy = unlisted
        .iter()
        .any(|(id, answers)| *answers && is_selected(hosts, id));
    let staying = msr::on_hosts(hosts).count();
    let is_early = hosts.run.removes_nodes() && has_lost && removes_healthy;
    (is_early && staying < hosts.run.msr_hosts().len()).then(|| {
        let total = staying + unlisted.len();
        CheckId::MsrReplicas.warning(
            None,
            format!(
                "MSR has only {staying} of its {total} replicas until the new ones have joined"
            ),
            "to keep the healthy replicas until then, replace only the lost hosts in this run",
        )
    })
}

/// Reports the healthy unlisted replicas that are kept.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    if hosts.run.config.cluster.prune {
        return Vec::new();
    }
    if let Some(error) = ambiguous_removal(hosts) {
        return vec![error];
    }
    let healthy = unlisted_replicas(hosts)
        .into_iter()
        .filter(|(id, answers)| *answers && !is_selected(hosts, id));
    let warning = |(id, _): (&str, bool)| {
        let message = format!(
            "the MSR replica {id} is not on a host with the role `msr`: it is left unchanged"
        );
        let host = host_of(hosts, id);
        let hint = match host {
            Some(_) => {
                "set `role: msr` for this host, or `spec.cluster.prune: true` to delete the replica with the images that only it stores"
            }
            None => {
                "add its host to the configuration, or its node id to `spec.cluster.remove` to delete the replica with the images that only it stores"
            }
        };
        CheckId::MsrReplicas.warning(host, message, hint)
    };
    healthy.map(warning).collect()
}

#[async_trait]
impl Phase<ClusterDomain> for RemoveMsrReplicas {
    type Change = RemoveReplica;

    fn id(&self) -> &'static str {
        "remove-msr-replicas"
    }

    fn title(&self) -> &'static str {
        "Remove MSR replicas"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        // Finding the nodes of unlisted replicas requires the facts of all hosts.
        if run.msr().is_some() && cluster.nodes.keys().any(|id| prune::is_named(run, id)) {
            return Scope::Together(run.ids().collect());
        }
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RemoveReplica> {
        let Some((leader, _)) = msr::existing(hosts) else {
            return Plan::skip("MSR is not installed");
        };
        let msr = hosts[leader].facts.msr.as_ref();
        let version = msr.and_then(|msr| msr.version.clone()).unwrap_or_default();
        let step = |replicas: &[(&str, bool)]| {
            let ids = Vec::from_iter(replicas.iter().map(|(id, _)| *id));
            let change = RemoveReplica {
                replica: ids.join(","),
                version: version.clone(),
                is_lost: replicas.iter().all(|(_, answers)| !answers),
            };
            let name = change.name();
            let why = if ids.len() == 1 {
                "it is not on any configured host"
            } else {
                "they are not on any configured host"
            };
            let step = Step::new(leader, change, why, Disruption::Destroy)
                .needing([Need::MsrLogin])
                .for_node(ids.join(","), name);
            ids.iter().fold(step, |step, id| {
                step.losing(LossKind::MsrReplica, format!("the MSR replica {id}"))
            })
        };
        let unlisted = unlisted_replicas(hosts).into_iter();
        let (mut healthy, lost): (Vec<_>, Vec<_>) = unlisted.partition(|(_, answers)| *answers);
        let mut steps = Vec::new();
        // The installer requires all replicas that stay to be healthy, so the lost ones leave together.
        if !lost.is_empty() {
            steps.push(step(&lost));
        }
        if hosts.run.removes_nodes() {
            healthy.retain(|(id, _)| is_selected(hosts, id));
            steps.extend(healthy.chunks(1).map(step));
        }
        Plan::steps_or_skip(steps, "no replica needs to be removed")
    }

    fn values(&self, _: &Step<&RemoveReplica>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, step: &Step<&RemoveReplica>, hosts: &mut Hosts) {
        for id in hosts.run.msr_hosts() {
            if hosts.facts_of(id).is_some() {
                let members = &mut hosts[id].facts.probed.msr_members;
                members.retain(|replica, _| !step.change.removes(replica));
            }
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RemoveReplica>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (asked, existing) = msr::known(hosts)?;
        let flags = vec![
            msr::flag("--existing-replica-id", &existing),
            msr::flag("--replica-ids", &step.change.replica),
        ];
        let operation = msr::operation(hosts, "remove", &step.change.version, flags);
        msr::provide_installer(cx, step.host, hosts, &step.change.version).await?;
        msr::operate(cx, step.host, hosts, operation).await?;
        cx.destroyed(step.host, LossKind::MsrReplica);
        let port = msr::port(&cx.run, hosts[asked].facts.msr.as_ref());
        let what = format!("MSR to forget the {}", step.change.name());
        cx.wait_until(
            asked,
            &what,
            Polling::until(msr::HEALTH_TIMEOUT),
            || async {
                Ok(match msr::ask(cx, asked, port).await? {
                    Answer::Known(members) if !members.keys().any(|id| step.change.removes(id)) => {
                        Polled::Done(())
                    }
                    Answer::Known(_) => Polled::NotYet("it is still listed".to_owned()),
                    Answer::Trouble(trouble) => trouble.polled(),
                })
            },
        )
        .await?;
        let mut left = hosts[step.host].facts.probed.msr_members.clone();
        left.retain(|id, _| !step.change.removes(id));
        msr::record_members(hosts, &left);
        Ok(())
    }
}
