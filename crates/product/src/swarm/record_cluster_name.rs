//! Records the cluster name as a label on the managers, and passes the lineage on to new ones.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::catalogue::lineage;
use crate::facts::LABEL_CLUSTER;
use crate::facts::{Facts, Node};
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::Change;
use crate::swarm::{cluster_name, install_settings, lineage_label, nodes};

pub struct RecordClusterName;

#[derive(Debug, Serialize)]
pub struct RecordName {
    pub name: String,
    /// Whether the name replaces a recorded one.
    pub renames: bool,
    /// The managers to label.
    #[serde(skip)]
    managers: Vec<HostId>,
}

impl fmt::Display for RecordName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "record `{}` as the name of the cluster", self.name)
    }
}

/// Gives a manager's list of `nodes` the names that they have after this phase.
pub(crate) fn predict(hosts: &Hosts, nodes: &mut BTreeMap<String, Node>) {
    for node in nodes.values_mut().filter(|node| node.is_manager()) {
        let name = node.labels.entry(LABEL_CLUSTER.to_owned());
        name.or_insert_with(|| cluster_name::wanted(hosts).to_owned());
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RecordClusterName {
    type Change = RecordName;

    fn id(&self) -> &'static str {
        "record-cluster-name"
    }

    fn title(&self) -> &'static str {
        "Record the cluster name"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        // After a lost member is removed, managers restart next. Workers need them to join and get labels.
        Scope::Together(match run.removes_nodes() || run.config.msr.is_some() {
            true => run.ids().collect(),
            false => run.managers(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RecordName> {
        let name = cluster_name::wanted(hosts);
        let renames = hosts.run.apply_options().renames;
        let lineage = lineage::labelled(&hosts.cluster);
        let lacks_name = |facts: &Facts| {
            let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
            let recorded = node.and_then(|node| node.labels.get(LABEL_CLUSTER));
            let has_lineage = node.is_some_and(|node| node.labels.contains_key(lineage::LABEL));
            let is_due = recorded.is_none_or(|recorded| renames && recorded != name);
            facts.swarm.is_manager && (is_due || lineage.is_some() && !has_lineage)
        };
        let managers = hosts.facts().filter(|(_, facts)| lacks_name(facts));
        let managers: Vec<HostId> = managers.map(|(id, _)| id).collect();
        let Some(leader) = hosts.cluster.leader.filter(|_| !managers.is_empty()) else {
            return Plan::skip("every manager has the name of the cluster");
        };
        let why = match renames {
            true => "`--rename` was given",
            false => "the name prevents applying another cluster's configuration by mistake",
        };
        // The other records are written just before the name, so that run was interrupted.
        let is_unfinished = managers.iter().any(|&id| {
            let node = hosts[id].facts.node_id();
            let node = node.and_then(|node| hosts.cluster.nodes.get(node));
            node.is_some_and(|node| {
                install_settings::are_recorded(node) && !node.labels.contains_key(LABEL_CLUSTER)
            })
        });
        let name = name.to_owned();
        let change = RecordName {
            name,
            renames,
            managers,
        };
        let mut step = Step::new(leader, change, why, Disruption::Live).for_cluster();
        // Otherwise, a missing name label is not, by itself, a reason to change the cluster.
        step.is_incidental = !renames && !is_unfinished;
        if !renames {
            step.kind = phase::StepKind::Record;
        }
        step.into()
    }

    /// No later phase reads the label.
    fn predict(&self, _: &Step<&RecordName>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RecordName>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let leader = cx.run.manager(step.host)?;
        let lineage = lineage::labelled(&hosts.cluster).map(|it| lineage_label::text(&it));
        let lineage = lineage.as_deref().map(|text| (lineage::LABEL, text));
        let name = [(LABEL_CLUSTER, step.change.name.as_str())];
        let change = Change::set_labels(name.into_iter().chain(lineage));
        let labelled = step.change.managers.iter().map(|&id| {
            let (leader, change, node) = (&leader, &change, hosts[id].facts.node_id());
            async move {
                let node = node.ok_or_else(|| Failure::new("the host has no node id"))?;
                nodes::change(cx, id, node, leader, change).await
            }
        });
        futures_util::future::try_join_all(labelled).await.map(drop)
    }
}
