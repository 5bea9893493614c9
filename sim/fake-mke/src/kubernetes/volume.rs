//! Local persistent volumes, which tie their pods to one node.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::list::{self, Item, Query};
use super::status::Failure;
use super::{Kubernetes, Workload};
use crate::http::Answer;

impl Kubernetes {
    pub(super) fn list_volumes(&self, query: &Query) -> Result<Answer, Failure> {
        let workloads = self.workloads.values().filter(|one| one.has_local_volume);
        let items = workloads.map(|one| Item {
            key: one.key(),
            fields: Vec::new(),
            labels: BTreeMap::new(),
            document: Box::new(move || document(one)),
        });
        let kind = list::Kind {
            name: "PersistentVolume",
            version: "v1",
            fields: &[],
        };
        list::answer(&kind, self.revision, items, query)
    }
}

fn document(workload: &Workload) -> Value {
    let node = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": [workload.nodes.first()] });
    json!({
        "metadata": { "name": format!("{}-{}", workload.namespace, workload.name) },
        "spec": {
            "claimRef": { "namespace": workload.namespace, "name": workload.name },
            "nodeAffinity": { "required": { "nodeSelectorTerms": [{ "matchExpressions": [node] }] } },
        },
    })
}
