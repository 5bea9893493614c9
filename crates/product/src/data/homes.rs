//! Reads and writes the homes of services. Both labels are stored data.
//!
//! A home is a label of its node, so that a constraint can require it. A node takes its labels with it
//! when it is removed, so the managers keep a *register* of all homes, too. The label of a node decides
//! while there is one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use phase::{Context, Failure, HostId};
use serde::{Deserialize, Serialize};

use crate::run::retry::retry;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::{NodeLabels, NodeQueue};
use crate::workloads::read::observer::lock;

/// The start of the label of a home, which ends with the name of its service.
const LABEL_HOME: &str = "launchpad.home.";

/// Label of managers, with the [`Entry`] of each service as a JSON object.
const LABEL_REGISTER: &str = "com.mirantis.launchpad.homes";

/// All homes of a swarm, by the names of their services.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Homes {
    /// The ids of the nodes that have the label.
    labelled: BTreeMap<String, BTreeSet<String>>,
    register: BTreeMap<String, Entry>,
    /// The text of the register on each node that has it.
    copies: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    /// The id and the host name of the node.
    pub(super) node: String,
    pub(super) host: String,
    /// The short id of the service. Empty if it did not exist yet.
    #[serde(default)]
    pub(super) service: String,
    /// The names of volumes, and paths. Empty if the service did not exist yet.
    pub(super) storage: Vec<String>,
    /// Whether the service had left this node before it had a home, so that two nodes may have its data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) in_doubt: bool,
}

/// What the labels say about one service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Home {
    None,
    /// The id of a node of the swarm.
    Node(String),
    /// Its node was removed.
    Lost(Entry),
    /// The host names of the nodes that may have the data.
    InDoubt(Vec<String>),
}

/// The homes as this run has written them. The facts may predate that.
#[derive(Default)]
struct Stored(Mutex<Option<Homes>>);

pub(super) fn label(service: &str) -> String {
    format!("{LABEL_HOME}{service}")
}

/// Returns the line of a stack file with which the swarm itself keeps a service at home.
pub(super) fn constraint_line(service: &str) -> String {
    let label = label(service);
    format!("placement: {{constraints: [node.labels.{label} == true]}}")
}

impl Homes {
    /// Reads the labels.
    ///
    /// # Errors
    ///
    /// Fails if one was edited, because a service would otherwise seem to have no home.
    pub(super) fn of(hosts: &Hosts) -> Result<Self, Failure> {
        if let Some(stored) = &*lock(&hosts.run.cache::<Stored>().0) {
            return Ok(stored.clone());
        }
        let mut homes = Self::default();
        let nodes = hosts.cluster.nodes.iter();
        let (managers, workers): (Vec<_>, Vec<_>) = nodes.partition(|(_, it)| it.is_manager());
        // A demoted manager may have an outdated copy.
        for (id, node) in workers.into_iter().chain(managers) {
            for (key, value) in &node.labels {
                let unreadable = || unreadable(key, id, &node.hostname);
                if let Some(service) = key.strip_prefix(LABEL_HOME) {
                    if !value.eq_ignore_ascii_case("true") {
                        return Err(unreadable());
                    }
                    let labelled = homes.labelled.entry(service.to_owned()).or_default();
                    labelled.insert(id.clone());
                } else if key == LABEL_REGISTER {
                    let entries: BTreeMap<String, Entry> = serde_json::from_str(value)
                        .map_err(|error| unreadable().caused_by(&error))?;
                    homes.register.extend(entries);
                    homes.copies.insert(id.clone(), value.clone());
                }
            }
        }
        Ok(homes)
    }

    /// Returns whether any service has a home, without reading the labels.
    pub(super) fn exist(hosts: &Hosts) -> bool {
        hosts.cluster.is_marked(LABEL_REGISTER) || lock(&hosts.run.cache::<Stored>().0).is_some()
    }

    pub(super) fn get(&self, hosts: &Hosts, service: &str) -> Home {
        let nodes = &hosts.cluster.nodes;
        let labelled = self.labelled.get(service).into_iter().flatten();
        let labelled: Vec<&String> = labelled.filter(|id| nodes.contains_key(*id)).collect();
        match (&labelled[..], self.register.get(service)) {
            ([], None) => Home::None,
            ([], Some(entry)) if entry.in_doubt => Home::InDoubt(vec![entry.host.clone()]),
            ([], Some(entry)) if nodes.contains_key(&entry.node) => Home::Node(entry.node.clone()),
            ([], Some(entry)) => Home::Lost(entry.clone()),
            ([only], _) => Home::Node((*only).clone()),
            (several, _) => Home::InDoubt(
                several
                    .iter()
                    .map(|id| nodes[*id].hostname.clone())
                    .collect(),
            ),
        }
    }

    pub(super) fn entries(&self) -> &BTreeMap<String, Entry> {
        &self.register
    }

    pub(super) fn set(&mut self, service: &str, entry: Entry) {
        let node = (!entry.in_doubt).then(|| entry.node.clone());
        self.labelled
            .insert(service.to_owned(), node.into_iter().collect());
        self.register.insert(service.to_owned(), entry);
    }

    pub(super) fn remove(&mut self, service: &str) {
        self.labelled.remove(service);
        self.register.remove(service);
    }

    /// Writes what differs from the labels, through `manager`. An interruption leaves each service with
    /// its old home or its new one, and never lets a constraint permit both.
    pub(super) async fn save(
        mut self,
        cx: &Context<ClusterDomain>,
        manager: HostId,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let before = Self::of(hosts)?;
        let text = serde_json::json!(self.register).to_string();
        let has_entries = !self.register.is_empty();
        let nodes = hosts.cluster.nodes.iter();
        let managers = nodes.filter(|(_, it)| has_entries && it.is_manager() && !it.is_expelled());
        self.copies = managers.map(|(id, _)| (id.clone(), text.clone())).collect();
        let mut updates = [NodeLabels::new(), NodeLabels::new(), NodeLabels::new()];
        let [copies, removed, added] = &mut updates;
        for node in before.copies.keys().chain(self.copies.keys()) {
            if before.copies.get(node) != self.copies.get(node) {
                let copy = (LABEL_REGISTER.to_owned(), self.copies.get(node).cloned());
                copies.insert(node.clone(), [copy].into());
            }
        }
        for (labels, from, to, value) in [
            (removed, &before, &self, None),
            (added, &self, &before, Some("true".to_owned())),
        ] {
            for (service, nodes) in &from.labelled {
                let other = to.labelled.get(service);
                for node in nodes
                    .iter()
                    .filter(|id| other.is_none_or(|it| !it.contains(*id)))
                {
                    let own = labels.entry(node.clone()).or_default();
                    own.insert(label(service), value.clone());
                }
            }
        }
        if updates.iter().all(NodeLabels::is_empty) {
            return Ok(());
        }
        for mut labels in updates {
            labels.retain(|id, _| hosts.cluster.nodes.contains_key(id));
            write(cx, manager, &labels).await?;
        }
        *lock(&cx.run.cache::<Stored>().0) = Some(self);
        Ok(())
    }
}

/// Sets and removes labels of nodes.
pub(super) async fn write(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    labels: &NodeLabels,
) -> Result<(), Failure> {
    if labels.is_empty() {
        return Ok(());
    }
    let queue = cx.run.cache::<NodeQueue>();
    let leader = cx.run.manager(manager)?;
    let attempt = || async {
        let results = queue.label_all(&leader, labels).await?;
        results.into_values().collect::<Result<(), Failure>>()
    };
    retry(cx, manager, "label the nodes", attempt).await
}

fn unreadable(label: &str, node: &str, hostname: &str) -> Failure {
    let remove = ["docker", "node", "update", "--label-rm", label, node];
    Failure::new(format!("cannot read the label `{label}` of {hostname}")).hint(format!(
        "correct it, or note where the data is and run `{}` on a manager",
        rig::shell::show(remove)
    ))
}
