//! Plans: what a phase will do to which host, why, and how disruptive it is.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::roster::HostId;
use crate::step::{Disruption, HOST, Loss, NODE, Step};

/// What a phase has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Plan<C> {
    /// Nothing, for this reason: a full phrase ("MKE 3.8.8 is already installed").
    Skip(String),
    /// These steps, in this order.
    Steps(Vec<Step<C>>),
}

impl<C> Plan<C> {
    /// Returns a plan to do nothing.
    pub fn skip(reason: impl Into<String>) -> Self {
        Self::Skip(reason.into())
    }

    /// Returns a plan of one step.
    pub fn step(host: HostId, change: C, why: impl Into<String>, disruption: Disruption) -> Self {
        Self::Steps(vec![Step::new(host, change, why, disruption)])
    }

    /// Returns a plan of one step that changes the cluster, executed by `host`.
    pub fn cluster_step(
        host: HostId,
        change: C,
        why: impl Into<String>,
        disruption: Disruption,
    ) -> Self {
        Step::new(host, change, why, disruption)
            .for_cluster()
            .into()
    }

    /// Returns the steps, or a plan to skip for `reason` if there are none.
    pub fn steps_or_skip(steps: Vec<Step<C>>, reason: impl Into<String>) -> Self {
        if steps.is_empty() {
            Self::Skip(reason.into())
        } else {
            Self::Steps(steps)
        }
    }
}

impl<C> From<Step<C>> for Plan<C> {
    fn from(step: Step<C>) -> Self {
        Self::Steps(vec![step])
    }
}

/// The text by which events and plans show a fact that only the run can tell.
pub const KNOWN_AFTER_APPLY: &str = "(known after apply)";

/// A fact that a prediction may be unable to name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Known<T> {
    /// The fact is known.
    Is(T),
    /// The step that was planned will make it so, and only then can it be read.
    AfterApply,
}

impl<T> Known<T> {
    /// Returns the value if it is known.
    pub fn get(&self) -> Option<&T> {
        match self {
            Self::Is(value) => Some(value),
            Self::AfterApply => None,
        }
    }
}

impl<T: Default> Default for Known<T> {
    fn default() -> Self {
        Self::Is(T::default())
    }
}

impl<T: Serialize> Serialize for Known<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Is(value) => value.serialize(serializer),
            Self::AfterApply => serializer.serialize_str(KNOWN_AFTER_APPLY),
        }
    }
}

/// A step as data: what the plan shows, and what events carry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedStep {
    /// Id of the phase (`install-mke`).
    pub phase: String,
    /// Name of the host that executes it.
    pub host: String,
    /// What is changed: `cluster`, `node:<id>` or `host:<name>`. Empty in files of releases without targets.
    #[serde(default)]
    pub target: String,
    /// What is done, as an imperative phrase.
    pub what: String,
    /// The reason.
    pub why: String,
    /// How much it disturbs what runs on the host.
    pub disruption: Disruption,
    /// Other hosts that it disturbs as much.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<String>,
    /// The typed change of the phase.
    pub change: serde_json::Value,
    /// The facts that this step leads to.
    pub predicts: Vec<Prediction>,
    /// What it destroys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    /// The outage that it causes in a cluster that is too small to keep a majority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<String>,
    /// What is done if it fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleanup: Option<String>,
    /// SHA-256 of the values that it writes or runs. Not serialised: it would let a reader test guesses of a secret.
    #[serde(skip)]
    pub digest: [u8; 32],
}

impl PlannedStep {
    /// Returns whether the target is the host that executes the step.
    pub fn changes_host(&self) -> bool {
        self.target.is_empty() || self.target.starts_with(HOST)
    }

    /// Returns whether the target is a node.
    pub fn changes_node(&self) -> bool {
        self.target.starts_with(NODE)
    }
}

/// A fact of a host before and after a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prediction {
    /// Path of the fact (`engine.version`).
    pub fact: String,
    /// Its value when the plan was made.
    pub from: serde_json::Value,
    /// Its value after the step; [`KNOWN_AFTER_APPLY`] where only the run can tell.
    pub to: serde_json::Value,
}

/// A phase that has nothing to do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedPhase {
    /// Id of the phase.
    pub phase: String,
    /// The reason, as a full phrase; of the first host where it differs between hosts.
    pub reason: String,
}

/// The whole plan of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanReport {
    /// All steps, in the order of the phase list and of the hosts.
    pub steps: Vec<PlannedStep>,
    /// The phases with no step for any host.
    pub skipped: Vec<SkippedPhase>,
    /// The groups of members whose size changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sizes: Vec<Resize>,
    /// Why a second plan follows these steps, if one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_again: Option<String>,
}

/// The size of a group of members before and after a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resize {
    /// The group (`managers`).
    pub group: String,
    /// Its size before.
    pub from: usize,
    /// Its size after.
    pub to: usize,
}

impl PlanReport {
    /// Returns whether the plan changes anything; hooks of the user do not count.
    pub fn has_changes(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.disruption > Disruption::None)
    }

    /// Returns everything that the plan destroys, once each, the most severe first.
    pub fn losses(&self) -> BTreeSet<&Loss> {
        self.steps.iter().flat_map(|step| &step.losses).collect()
    }

    /// Returns the outages that the plan causes, once each.
    pub fn outages(&self) -> BTreeSet<&str> {
        let steps = self.steps.iter();
        steps.filter_map(|step| step.outage.as_deref()).collect()
    }
}

/// Returns where two serialised facts differ, leaf by leaf, in the order of their paths.
pub fn differences(before: &serde_json::Value, after: &serde_json::Value) -> Vec<Prediction> {
    let mut found = Vec::new();
    collect_differences("", before, after, &mut found);
    found
}

fn collect_differences(
    path: &str,
    before: &serde_json::Value,
    after: &serde_json::Value,
    found: &mut Vec<Prediction>,
) {
    use serde_json::Value;
    if before == after {
        return;
    }
    if let (Value::Object(old), Value::Object(new)) = (before, after) {
        let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        for key in keys {
            let (old, new) = (old.get(key), new.get(key));
            if old == new {
                continue;
            }
            let nested = if path.is_empty() {
                key.clone()
            } else {
                format!("{path}.{key}")
            };
            let null = Value::Null;
            let (old, new) = (old.unwrap_or(&null), new.unwrap_or(&null));
            collect_differences(&nested, old, new, found);
        }
        return;
    }
    found.push(Prediction {
        fact: path.to_owned(),
        from: before.clone(),
        to: after.clone(),
    });
}

/// Returns the predictions of a step that did not come true: `(fact, expected, found)`.
///
/// Only what the prediction changed is compared; what it cannot know is taken as it is.
pub fn unmet_postconditions(
    before: &serde_json::Value,
    predicted: &serde_json::Value,
    seen: &serde_json::Value,
) -> Vec<(String, serde_json::Value, serde_json::Value)> {
    differences(before, predicted)
        .into_iter()
        .filter(|prediction| !mentions_after_apply(&prediction.to))
        .filter_map(|prediction| {
            let now = at(seen, &prediction.fact);
            (now != prediction.to).then_some((prediction.fact, prediction.to, now))
        })
        .collect()
}

fn mentions_after_apply(value: &serde_json::Value) -> bool {
    match value {
        serde_json::Value::String(text) => text == KNOWN_AFTER_APPLY,
        serde_json::Value::Array(items) => items.iter().any(mentions_after_apply),
        serde_json::Value::Object(map) => map.values().any(mentions_after_apply),
        _ => false,
    }
}

fn at(value: &serde_json::Value, path: &str) -> serde_json::Value {
    if path.is_empty() {
        return value.clone();
    }
    // Keys may hold dots themselves (`com.docker.ucp.SANs`): try the longest key first.
    if let serde_json::Value::Object(map) = value {
        if let Some(found) = map.get(path) {
            return found.clone();
        }
        for (index, _) in path.match_indices('.') {
            let (head, tail) = (&path[..index], &path[index + 1..]);
            if let Some(nested) = map.get(head) {
                let found = at(nested, tail);
                if !found.is_null() {
                    return found;
                }
            }
        }
    }
    serde_json::Value::Null
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_unmet_postcondition_names_expected_and_found() {
        let before = json!({"engine": {"version": null}, "labels": {"a.b": "1"}});
        let predicted = json!({"engine": {"version": "25.0"}, "labels": {"a.b": "2"}});
        let seen = json!({"engine": {"version": "24.0"}, "labels": {"a.b": "2"}});

        let unmet = unmet_postconditions(&before, &predicted, &seen);

        assert_eq!(
            unmet,
            [("engine.version".to_owned(), json!("25.0"), json!("24.0"))]
        );
    }

    #[test]
    fn a_fact_known_after_apply_is_no_postcondition() {
        let before = json!({"id": null});
        let predicted = json!({"id": KNOWN_AFTER_APPLY});

        assert!(unmet_postconditions(&before, &predicted, &json!({"id": "x"})).is_empty());
    }

    #[test]
    fn hooks_are_not_changes() {
        let mut report = PlanReport::default();
        report.steps.push(PlannedStep {
            phase: "hooks".into(),
            disruption: Disruption::None,
            ..PlannedStep::default()
        });

        assert!(!report.has_changes());
    }
}
