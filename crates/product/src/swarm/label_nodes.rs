//! Labels the nodes that launchpad manages.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use config::{Role, Section};
use phase::plan::Edit;
use phase::plan::Prediction;
use phase::{
    ConcurrencyClass, Context, Disruption, Failure, HostId, Phase, Plan, Rollout, Scope, Step,
    StepKind,
};
use rig::redact::REDACTED;
use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::{LABEL_CONFIGURED, LABEL_KIND, Node};
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::configured_labels::{self, Labels};
use crate::swarm::node_changes::Change;
use crate::swarm::{
    LABEL_MANAGED, LABEL_MSR, cluster_kind, health, install_settings, msr_ucp_url, nodes,
};
use crate::tool::names::LABEL_SANS;

pub struct LabelNodes;

#[derive(Debug, Serialize)]
pub struct SetLabels {
    /// The labels that are missing or differ.
    #[serde(skip)]
    pub labels: BTreeMap<String, String>,
    /// The same labels, masked.
    #[serde(rename = "labels")]
    pub shown: BTreeMap<String, String>,
    /// The labels that launchpad has set, and that are no longer configured.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<String>,
    /// The labels that are no longer configured, and are left to the administrator who changed them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub release: Vec<String>,
    /// The records of install settings that an administrator has asked to replace.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<String>,
    /// The labels in which launchpad keeps its records, if they differ. `None` removes a record.
    #[serde(skip)]
    pub records: BTreeMap<String, Option<String>>,
    /// The masked values that are replaced.
    #[serde(skip)]
    pub replaced: BTreeMap<String, String>,
    /// Whether the change makes MKE issue a new certificate for the node.
    #[serde(skip)]
    pub renews_certificate: bool,
}

impl fmt::Display for SetLabels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.only_records() {
            return f.write_str("record the settings that only an install reads");
        }
        if self.is_internal() {
            return f.write_str("mark the node as managed by launchpad");
        }
        let labels = self.shown.iter().filter(|(key, _)| *key != LABEL_MANAGED);
        let labels: Vec<String> = labels
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        let parts = [
            ("label the node", &labels),
            ("remove the label", &self.remove),
            ("stop managing the label", &self.release),
            ("accept the configured value in", &self.accept),
        ];
        let parts = parts.iter().filter(|(_, items)| !items.is_empty());
        let parts = parts.map(|(verb, items)| format!("{verb} {}", items.join(", ")));
        f.write_str(&parts.collect::<Vec<_>>().join("; "))
    }
}

impl SetLabels {
    fn of(hosts: &Hosts, id: HostId) -> Self {
        let node = hosts[id].facts.node_id();
        let node = node.and_then(|node| hosts.cluster.nodes.get(node));
        let present = node.map(|node| node.labels.clone()).unwrap_or_default();
        let configured = configured_labels::difference(&hosts.run.host_config(id).labels, &present);
        let mut labels = missing(&hosts.run, id, &present);
        labels.extend(configured.set);
        let settings = install_settings::records(hosts, id);
        let accept = install_settings::accepted(&present).filter(|key| settings.contains_key(key));
        let accept = accept.map(str::to_owned).collect();
        let mut remove = configured.remove;
        let mut obsolete = Vec::new();
        if present.contains_key(LABEL_MSR) && has_left_msr(hosts, id) {
            obsolete.extend([(LABEL_MSR, None), (install_settings::MSR_FLAGS, None)]);
            // Only then does the label block `prune`, which makes its removal a change of its own.
            if hosts.run.msr_hosts().is_empty() {
                remove.push(LABEL_MSR.to_owned());
            }
        }
        let records = settings
            .into_iter()
            .chain(msr_ucp_url::record(hosts, id))
            .map(|(key, value)| (key, Some(value)));
        let records = records
            .chain([(LABEL_CONFIGURED, configured.record)])
            .chain([(LABEL_KIND, cluster_kind::record(&hosts.run, id))])
            .chain(obsolete)
            .filter(|(key, value)| present.get(*key) != value.as_ref());
        let (mut shown, mut replaced) = (Labels::new(), Labels::new());
        let mask = hosts.run.mask(id, Section::Labels);
        for (key, new) in &labels {
            shown.insert(key.clone(), mask.configured(key, &json!(new)));
            if let Some(old) = present.get(key) {
                replaced.insert(key.clone(), mask.replaced(key, &json!(old), &json!(new)));
            }
        }
        Self {
            renews_certificate: present.contains_key(LABEL_SANS) && labels.contains_key(LABEL_SANS),
            labels,
            remove,
            release: configured.release,
            accept,
            records: records
                .map(|(key, value)| (key.to_owned(), value))
                .collect(),
            shown,
            replaced,
        }
    }

    /// Returns whether neither the configuration nor an administrator asks for this change.
    fn only_records(&self) -> bool {
        self.labels.is_empty() && self.is_internal()
    }

    /// Returns whether the change has only records, and the label that every node gets.
    fn is_internal(&self) -> bool {
        let keys = [&self.remove, &self.release, &self.accept];
        self.labels.keys().all(|key| key == LABEL_MANAGED)
            && keys.iter().all(|keys| keys.is_empty())
    }

    /// Returns the labels and records to set, and those to remove with the value `None`.
    fn updates(&self) -> BTreeMap<String, Option<String>> {
        let set = self.labels.iter();
        let set = set.map(|(key, value)| (key.clone(), Some(value.clone())));
        let removed = self.remove.iter().map(|key| (key.clone(), None));
        set.chain(removed).chain(self.records.clone()).collect()
    }

    /// Returns the name, and the masked old and new value, of each label that changes.
    fn edits(&self) -> impl Iterator<Item = (String, Option<String>, Option<String>)> {
        let set = self.shown.clone().into_iter();
        let set = set.map(|(key, new)| (key.clone(), self.replaced.get(&key).cloned(), Some(new)));
        let removed = self.remove.iter();
        set.chain(removed.map(|key| (key.clone(), Some(REDACTED.to_owned()), None)))
    }
}

/// Returns whether a host is known to have no replica, and gets none.
fn has_left_msr(hosts: &Hosts, id: HostId) -> bool {
    let msr = hosts[id].facts.msr.as_ref();
    hosts.run.role(id) != Role::Msr && msr.is_some_and(|msr| msr.containers == 0)
}

/// Gives a manager's list of `nodes` the labels that they have after this phase.
pub(crate) fn predict(hosts: &Hosts, nodes: &mut BTreeMap<String, Node>) {
    for (id, facts) in hosts.facts() {
        let Some(node) = facts.node_id().and_then(|own| nodes.get_mut(own)) else {
            continue;
        };
        for (key, value) in SetLabels::of(hosts, id).updates() {
            match value {
                Some(value) => node.labels.insert(key, value),
                None => node.labels.remove(&key),
            };
        }
    }
}

/// Returns the labels for launchpad and MKE that are missing or differ.
fn missing(run: &Run, id: HostId, present: &Labels) -> Labels {
    let mut labels = BTreeMap::new();
    let of_msr = (run.role(id) == Role::Msr).then_some(LABEL_MSR);
    for label in of_msr.into_iter().chain([LABEL_MANAGED]) {
        if present.get(label).is_none_or(|value| value != "true") {
            labels.insert(label.to_owned(), "true".to_owned());
        }
    }
    let names = present.get(LABEL_SANS).map_or("", String::as_str);
    if run.is_manager(id)
        && let Some(names) = with_names(names, &run.sans())
    {
        labels.insert(LABEL_SANS.to_owned(), names);
    }
    labels
}

/// Appends missing names to a comma-separated list. Returns `None` if the list is complete.
///
/// Existing names are kept, because MKE adds the node name and administrators add their own.
fn with_names(present: &str, wanted: &[String]) -> Option<String> {
    let mut names: Vec<&str> = present.split(',').map(str::trim).collect();
    names.retain(|name| !name.is_empty());
    let had = names.len();
    for name in wanted {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    (names.len() > had).then(|| names.join(","))
}

#[async_trait]
impl Phase<ClusterDomain> for LabelNodes {
    type Change = SetLabels;

    fn id(&self) -> &'static str {
        "label-nodes"
    }

    fn title(&self) -> &'static str {
        "Label nodes"
    }

    fn scope(&self, _: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            class: ConcurrencyClass::Swarm,
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<SetLabels> {
        Plan::for_each(hosts, "every node has its labels", |id, _| {
            let change = SetLabels::of(hosts, id);
            let is_incidental = change.only_records();
            let why = match is_incidental {
                true if change.records.is_empty() => return None,
                true => "later runs warn if they change",
                false => "labels are missing or differ",
            };
            let mut step = Step::new(id, change, why, Disruption::Live);
            // A missing record is not, by itself, a reason to change the cluster.
            step.is_incidental = is_incidental;
            if step.change.is_internal() {
                step.kind = StepKind::Record;
            }
            Some(step)
        })
    }

    /// Includes all desired labels, not just the missing ones, because MKE sets some at join time.
    fn values(&self, step: &Step<&SetLabels>, hosts: &Hosts) -> Value {
        let mut wanted = missing(&hosts.run, step.host, &Labels::new());
        wanted.extend(hosts.run.host_config(step.host).labels.clone());
        let mut values = json!(wanted);
        for key in &step.change.remove {
            values[key] = Value::Null;
        }
        for key in &step.change.accept {
            values[key] = json!(step.change.records.get(key));
        }
        values
    }

    /// Labels are not part of a worker's facts: only managers can read them.
    fn predict(&self, _: &Step<&SetLabels>, _: &mut Hosts) {}

    fn edits(&self, step: &Step<&SetLabels>, _: &Hosts) -> Vec<Edit> {
        let edit = |edit| match edit {
            (name, _, None) => Some(Edit::Remove { name, from: None }),
            (name, Some(from), Some(to)) => Some(Edit::Change { name, from, to }),
            // Every new node gets launchpad's own label.
            (name, None, Some(to)) => (name != LABEL_MANAGED).then_some(Edit::Add { name, to }),
        };
        step.change.edits().filter_map(edit).collect()
    }

    fn shows(&self, change: &SetLabels) -> Vec<Prediction> {
        change
            .edits()
            .map(|(name, from, to)| Prediction {
                fact: format!("labels_set.{name}"),
                from: from.into(),
                to: to.into(),
            })
            .collect()
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&SetLabels>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no swarm"))?;
        let leader = cx.run.manager(leader)?;
        let node = hosts[step.host]
            .facts
            .node_id()
            .ok_or_else(|| Failure::new("the host has no node id"))?
            .to_owned();
        // MKE reloads the controller a few seconds after a renewal, so renew one manager at a time.
        let renewal = cx.run.cache::<CertificateRenewal>();
        let _turn = match step.change.renews_certificate {
            true => Some(renewal.0.lock().await),
            false => None,
        };
        let change = Change::Label(step.change.updates());
        nodes::change(cx, step.host, &node, &leader, &change).await?;
        match step.change.renews_certificate {
            true => health::gate_with_delay(cx, step.host, hosts).await,
            false => Ok(()),
        }
    }
}

/// Locked while MKE renews the certificate of a manager.
#[derive(Default)]
struct CertificateRenewal(tokio::sync::Mutex<()>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_existing_sans() {
        let wanted = ["mke.lab".to_owned(), "10.0.0.1".to_owned()];

        assert_eq!(with_names("", &wanted).unwrap(), "mke.lab,10.0.0.1");
        assert_eq!(
            with_names("default-cs, mke.lab,m1", &wanted).unwrap(),
            "default-cs,mke.lab,m1,10.0.0.1"
        );
        assert_eq!(with_names("10.0.0.1,m1,mke.lab", &wanted), None);
    }
}
