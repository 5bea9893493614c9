//! The rules that restrict a pod to some nodes. A rule that is not modelled allows every node.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Placement {
    node_selector: BTreeMap<String, String>,
    affinity: Affinity,
    tolerations: Vec<Taint>,
    topology_spread_constraints: Vec<Value>,
}

/// A taint of a node, or a toleration of a pod.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Taint {
    key: String,
    effect: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Affinity {
    node_affinity: NodeAffinity,
    pod_affinity: Value,
    pod_anti_affinity: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct NodeAffinity {
    #[serde(rename = "requiredDuringSchedulingIgnoredDuringExecution")]
    required: Selector,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Selector {
    node_selector_terms: Vec<Term>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Term {
    match_expressions: Vec<Requirement>,
    /// The only field that Kubernetes supports is the node's name.
    match_fields: Vec<Requirement>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Requirement {
    key: String,
    operator: String,
    values: Vec<String>,
}

/// Selects pods by their labels.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct LabelSelector {
    match_labels: BTreeMap<String, String>,
    match_expressions: Vec<Requirement>,
}

/// The taint that mirrors a cordon.
const CORDON: &str = "node.kubernetes.io/unschedulable";

impl Placement {
    /// Names a required rule that [`Self::allows`] disregards.
    pub(super) fn unknown_rule(&self) -> Option<&'static str> {
        let is_required =
            |rules: &Value| !rules["requiredDuringSchedulingIgnoredDuringExecution"].is_null();
        let is_strict = |rule: &Value| rule["whenUnsatisfiable"] == "DoNotSchedule";
        let rules = [
            (is_required(&self.affinity.pod_affinity), "podAffinity"),
            (
                is_required(&self.affinity.pod_anti_affinity),
                "podAntiAffinity",
            ),
            (
                self.topology_spread_constraints.iter().any(is_strict),
                "topologySpreadConstraints",
            ),
        ];
        rules
            .into_iter()
            .find_map(|(is_set, name)| is_set.then_some(name))
    }

    /// Returns whether the pod may run on a node, if that is not cordoned.
    pub(super) fn allows(
        &self,
        name: &String,
        labels: &BTreeMap<String, String>,
        taints: &[Taint],
    ) -> bool {
        let has_label = |(key, value)| labels.get(key) == Some(value);
        let is_tolerated = |taint: &Taint| {
            let tolerates = |one: &Taint| one.key.is_empty() || one.key == taint.key;
            taint.effect == "PreferNoSchedule"
                || taint.key == CORDON
                || self.tolerations.iter().any(tolerates)
        };
        self.node_selector.iter().all(has_label)
            && taints.iter().all(is_tolerated)
            && self.affinity.node_affinity.required.allows(name, labels)
    }
}

impl Selector {
    pub(super) fn allows(&self, name: &String, labels: &BTreeMap<String, String>) -> bool {
        let matches = |term: &Term| {
            let mut expressions = term.match_expressions.iter();
            expressions.all(|one| one.holds(labels.get(&one.key)))
                && term.match_fields.iter().all(|one| one.holds(Some(name)))
        };
        let terms = &self.node_selector_terms;
        terms.is_empty() || terms.iter().any(matches)
    }
}

impl LabelSelector {
    pub(super) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.match_labels
            .iter()
            .all(|(key, value)| labels.get(key) == Some(value))
            && self
                .match_expressions
                .iter()
                .all(|one| one.holds(labels.get(&one.key)))
    }
}

impl Requirement {
    fn holds(&self, value: Option<&String>) -> bool {
        let is_listed = value.is_some_and(|value| self.values.contains(value));
        match self.operator.as_str() {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => value.is_some(),
            "DoesNotExist" => value.is_none(),
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn applies_selectors_affinities_and_taints() {
        let affinity = |kind: &str, key: &str, operator: &str, value: &str| {
            let term = json!({ kind: [{ "key": key, "operator": operator, "values": [value] }] });
            let required = json!({ "nodeSelectorTerms": [term] });
            json!({ "affinity": { "nodeAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": required,
            } } })
        };
        let none = || json!([]);
        let gpu = || json!([{ "key": "gpu", "effect": "NoSchedule" }]);
        let cases: [(Value, Value, bool); 7] = [
            (json!({ "nodeSelector": { "zone": "a" } }), none(), true),
            (json!({ "nodeSelector": { "zone": "b" } }), none(), false),
            (
                affinity("matchExpressions", "zone", "In", "a"),
                none(),
                true,
            ),
            (
                affinity("matchExpressions", "zone", "NotIn", "a"),
                none(),
                false,
            ),
            (
                affinity("matchFields", "metadata.name", "In", "w2"),
                none(),
                false,
            ),
            (json!({}), gpu(), false),
            (
                json!({ "tolerations": [{ "operator": "Exists" }] }),
                gpu(),
                true,
            ),
        ];
        for (pod, taints, expected) in cases {
            let placement = Placement::deserialize(&pod).unwrap();
            let labels = BTreeMap::from([("zone".to_owned(), "a".to_owned())]);
            let taints = Vec::<Taint>::deserialize(&taints).unwrap();

            let is_allowed = placement.allows(&"w1".to_owned(), &labels, &taints);

            assert_eq!(is_allowed, expected, "{pod}");
        }
    }
}
