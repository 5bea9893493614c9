//! Labels the nodes that launchpad manages.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use config::Role;
use phase::plan::Prediction;
use phase::{
    ConcurrencyClass, Context, Disruption, Failure, HostId, Phase, Plan, Rollout, Scope, Step,
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::run::{Cluster, Hosts, MkeDomain, Run};
use crate::swarm::node_changes::Change;
use crate::swarm::{LABEL_MANAGED, LABEL_MSR, LABEL_SANS, health, nodes};

pub struct LabelNodes;

#[derive(Debug, Serialize)]
pub struct SetLabels {
    /// The labels that are missing or differ.
    pub labels: BTreeMap<String, String>,
    /// The node's current labels.
    #[serde(skip)]
    pub present: BTreeMap<String, String>,
    /// Whether the change makes MKE issue a new certificate for the node.
    #[serde(skip)]
    pub renews_certificate: bool,
}

impl fmt::Display for SetLabels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("label the node")?;
        for (index, (key, value)) in self.labels.iter().enumerate() {
            write!(f, "{} {key}={value}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

/// Returns the labels that are missing or differ.
fn missing(run: &Run, id: HostId, present: &BTreeMap<String, String>) -> BTreeMap<String, String> {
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
impl Phase<MkeDomain> for LabelNodes {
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
        Plan::for_each(hosts, "every node has its labels", |id, host| {
            let node = host
                .facts
                .node_id()
                .and_then(|id| hosts.cluster.nodes.get(id));
            let none = BTreeMap::new();
            let present = node.map_or(&none, |node| &node.labels);
            let labels = missing(&hosts.run, id, present);
            let change = SetLabels {
                renews_certificate: present.contains_key(LABEL_SANS)
                    && labels.contains_key(LABEL_SANS),
                present: present.clone(),
                labels,
            };
            let why = "labels are missing or differ";
            (!change.labels.is_empty()).then(|| Step::new(id, change, why, Disruption::Live))
        })
    }

    /// Includes all desired labels, not just the missing ones, because MKE sets some at join time.
    fn values(&self, step: &Step<&SetLabels>, hosts: &Hosts) -> Value {
        json!(missing(&hosts.run, step.host, &BTreeMap::new()))
    }

    /// Labels are not part of a worker's facts: only managers can read them.
    fn predict(&self, _: &Step<&SetLabels>, _: &mut Hosts) {}

    fn shows(&self, change: &SetLabels) -> Vec<Prediction> {
        let labels = change.labels.iter();
        labels
            .map(|(name, value)| Prediction {
                fact: format!("labels_set.{name}"),
                from: change.present.get(name).cloned().into(),
                to: value.clone().into(),
            })
            .collect()
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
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
        let change = Change::Label(step.change.labels.clone());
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
