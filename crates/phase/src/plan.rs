//! Plans: the steps of each phase, with their hosts, reasons and disruption levels.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::effect::{Effect, Need};
use crate::roster::HostId;
use crate::step::{CLUSTER, Disruption, HOST, Loss, NODE, Step, StepKind};
use crate::warning::Warning;

/// The plan of one phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Plan<C> {
    /// The phase is skipped. The reason is a full phrase ("MKE 3.8.8 is already installed").
    Skip(String),
    /// The steps, in execution order.
    Steps(Vec<Step<C>>),
}

impl<C> Plan<C> {
    pub fn skip(reason: impl Into<String>) -> Self {
        Self::Skip(reason.into())
    }

    /// Creates a plan with a single step.
    pub fn step(host: HostId, change: C, why: impl Into<String>, disruption: Disruption) -> Self {
        Self::Steps(vec![Step::new(host, change, why, disruption)])
    }

    /// Creates a plan with a single step that runs on `host` and changes the cluster.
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

    /// Creates a plan from `steps`. If there are none, the phase is skipped with `reason`.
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

/// Placeholder in events and plans for a fact that is unknown until its step has run.
pub const KNOWN_AFTER_APPLY: &str = "(known after apply)";

/// Placeholder in events and plans for a hash, against which guesses of a secret could be tested.
pub const HASH: &str = "(hash)";

/// Returns whether a fact is a SHA-256 hash, or its placeholder.
pub fn is_hash(fact: &serde_json::Value) -> bool {
    let text = fact.as_str().unwrap_or_default();
    text == HASH || text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// A fact whose value may be unknown at planning time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Known<T> {
    Is(T),
    /// The value is available only after the planned step has run.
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

/// The serialisable form of a step, used in plans and events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedStep {
    /// Id of the phase, for example `install-mke`.
    pub phase: String,
    /// Name of the host that executes the step.
    pub host: String,
    /// `cluster`, `node:<id>` or `host:<name>`. Empty in files from releases that predate targets.
    #[serde(default)]
    pub target: String,
    /// The name of the target, if it is a node. Absent in files from earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// The change, as an imperative phrase.
    pub what: String,
    /// The reason for the change.
    pub why: String,
    /// The impact on the workloads of the host.
    pub disruption: Disruption,
    /// Other hosts that are subject to the same disruption.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<String>,
    /// The hosts whose nodes the step updates, if `host` only sends the commands.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub updates: Vec<String>,
    /// The typed change of the phase.
    pub change: serde_json::Value,
    /// The predicted changes to facts.
    pub predicts: Predictions,
    /// The values that the step writes or executes. Not serialised: a former secret on a host can
    /// only be guessed at, so old values stay out of events and saved plans.
    #[serde(skip)]
    pub edits: Vec<Edit>,
    /// The edits without their old values. Set only in the event of a step that starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<RecordedEdit>,
    /// The resources that the step destroys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    /// The outage that the step causes if the cluster is too small to keep its quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<String>,
    /// What users of the cluster will notice, one sentence each; see [`crate::Domain::announce`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<String>,
    /// The cleanup that runs if the step fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleanup: Option<String>,
    /// The number of the hop that the step belongs to, from 1, if the plan has hops.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hop: Option<usize>,
    /// SHA-256 of the values that the step writes or executes. Not serialised, because it would
    /// allow offline guessing of secrets.
    #[serde(skip)]
    pub digest: [u8; 32],
    /// The purpose of the step. The default in files from releases that predate kinds.
    #[serde(default)]
    pub kind: StepKind,
    /// Empty in files from releases that predate effects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<Effect>,
    #[serde(skip)]
    pub needs: Vec<Need>,
}

impl PlannedStep {
    /// Returns whether a saved plan must list the step. Waits, backups and records need no entry,
    /// because an interrupted run or the passing of time can make them necessary.
    pub fn needs_review(&self) -> bool {
        let is_exempt = match self.kind {
            // Finishing an interrupted upgrade restarts MKE.
            StepKind::Recovery => true,
            StepKind::Backup | StepKind::Record => self.disruption <= Disruption::Live,
            StepKind::Change
            | StepKind::Add
            | StepKind::Remove
            | StepKind::Upgrade
            | StepKind::Lookup => false,
        };
        !is_exempt || !self.losses.is_empty()
    }

    pub fn has(&self, effect: Effect) -> bool {
        self.effects.contains(&effect)
    }

    /// Names the target for people. Unlike the executing host, it does not change with the leader.
    pub fn subject(&self) -> &str {
        match self.changes_host() {
            true => &self.host,
            false => self.node_name.as_deref().unwrap_or(CLUSTER),
        }
    }

    /// Returns the hosts that the step acts on.
    pub fn affected_hosts(&self) -> impl Iterator<Item = &str> {
        let own = self.updates.is_empty().then_some(&self.host);
        let others = self.updates.iter().chain(&self.also);
        own.into_iter().chain(others).map(String::as_str)
    }

    /// Returns the id of the target, if it is a node.
    pub fn node(&self) -> Option<&str> {
        self.target.strip_prefix(NODE)
    }

    /// Returns whether the target is the host that executes the step.
    pub fn changes_host(&self) -> bool {
        self.target.is_empty() || self.target.starts_with(HOST)
    }

    /// Returns whether the target is a node.
    pub fn changes_node(&self) -> bool {
        self.target.starts_with(NODE)
    }
}

/// Precedes the name of a package in the [`Prediction`] of its version.
pub const PACKAGES: &str = "packages.";

impl PlannedStep {
    /// Returns whether a prediction is an update of `patch`. Other commands have facts about packages.
    pub fn is_update(&self, prediction: &Prediction) -> bool {
        self.phase.starts_with("patch-") && prediction.fact.starts_with(PACKAGES)
    }
}

/// A fact of a host before and after a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prediction {
    /// Path of the fact, for example `engine.version`.
    pub fact: String,
    /// The value at planning time.
    pub from: serde_json::Value,
    /// The value after the step, or [`KNOWN_AFTER_APPLY`] if it cannot be predicted.
    pub to: serde_json::Value,
}

/// The predictions of a step. Cheap to clone.
///
/// A step of `patch` lists hundreds of versions, and a run holds several copies of its plan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Prediction>")]
pub struct Predictions(Arc<[Prediction]>);

impl From<Vec<Prediction>> for Predictions {
    fn from(predictions: Vec<Prediction>) -> Self {
        Self(predictions.into())
    }
}

impl Deref for Predictions {
    type Target = [Prediction];

    fn deref(&self) -> &[Prediction] {
        &self.0
    }
}

impl Serialize for Predictions {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

/// A value that a step writes or executes, for a reviewer. Secrets are masked.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum Edit {
    Add {
        name: String,
        to: String,
    },
    Change {
        name: String,
        from: String,
        to: String,
    },
    Remove {
        name: String,
        /// For an item of a list, a placeholder that keeps the key of `key=value`.
        #[serde(skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    Run {
        command: String,
    },
}

impl Edit {
    /// Returns the part that the record of a run may keep.
    pub(crate) fn recorded(&self) -> RecordedEdit {
        match self.clone() {
            Self::Add { name, to } | Self::Change { name, to, .. } => {
                RecordedEdit::Set { name, to: Some(to) }
            }
            Self::Remove { name, .. } => RecordedEdit::Remove { name },
            Self::Run { command } => RecordedEdit::Run { command },
        }
    }
}

/// An [`Edit`] in the record of a run. It has no old value, which may be a secret that the
/// configuration no longer knows.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum RecordedEdit {
    Set {
        name: String,
        /// `None` if the phase records only names.
        to: Option<String>,
    },
    Remove {
        name: String,
    },
    Run {
        command: String,
    },
}

impl std::fmt::Display for RecordedEdit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Set { name, to: Some(to) } => write!(f, "{name}: {to}"),
            Self::Set { name, to: None } => write!(f, "{name} set"),
            Self::Remove { name } => write!(f, "{name} removed"),
            Self::Run { command } => write!(f, "$ {command}"),
        }
    }
}

/// A phase without steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedPhase {
    /// Id of the phase.
    pub phase: String,
    /// The reason, as a full phrase. If it differs between hosts, this is the first host's reason.
    pub reason: String,
}

/// The complete plan of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanReport {
    /// Name of the cluster. Empty in the plan of a hop, and in files from earlier releases.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// All steps, ordered by phase and then by host.
    pub steps: Vec<PlannedStep>,
    /// The phases with no step for any host.
    pub skipped: Vec<SkippedPhase>,
    /// The groups, such as the managers, that the plan grows or shrinks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sizes: Vec<Resize>,
    /// The reason why a second plan is needed after these steps, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_again: Option<String>,
    /// The titles of the hops. Empty unless the run has hops.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hops: Vec<String>,
    /// The ids of the checks that the user has skipped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_checks: Vec<String>,
    /// The warnings that were reported up to this plan, except those of executed steps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
    /// What the steps may do to each workload. The notices and warnings summarise these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub risks: Vec<Risk>,
    /// The notices that belong to no step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub general_notices: Vec<String>,
}

/// A predicted outage of a workload, a risk to its data, or a drain that it blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Risk {
    /// The name of a service, or `NAMESPACE/NAME` of a controller of pods.
    pub workload: String,
    /// For example `one-replica`.
    pub cause: String,
    /// The id of the warning. For a notice, `outage`, `pin` or `unknown`.
    pub id: String,
    /// The volume, budget or rule that the cause refers to.
    pub detail: Option<String>,
}

impl std::fmt::Display for Risk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.workload)?;
        self.detail
            .iter()
            .try_for_each(|detail| write!(f, " ({detail})"))
    }
}

/// The size of a group of members before and after a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resize {
    /// Name of the group, for example `managers`.
    pub group: String,
    pub from: usize,
    pub to: usize,
}

impl PlanReport {
    /// Appends the plan of the next hop.
    pub(crate) fn add_hop(&mut self, title: &str, plan: Self) {
        self.hops.push(title.to_owned());
        let hop = Some(self.hops.len());
        let steps = plan.steps.into_iter();
        self.steps
            .extend(steps.map(|step| PlannedStep { hop, ..step }));
        self.sizes.extend(plan.sizes);
        if self.general_notices.is_empty() {
            self.general_notices = plan.general_notices;
        }
        self.skipped = plan.skipped;
        let busy: BTreeSet<&str> = self.steps.iter().map(|step| step.phase.as_str()).collect();
        self.skipped
            .retain(|one| !busy.contains(one.phase.as_str()));
    }

    /// Returns the steps of the hop with this number, from 1, as a plan.
    #[must_use]
    pub fn of_hop(&self, number: usize) -> Self {
        let steps = self.steps.iter().filter(|step| step.hop == Some(number));
        Self {
            steps: steps.cloned().collect(),
            ..Self::default()
        }
    }

    /// Returns whether the plan changes anything. User hooks do not count as changes.
    pub fn has_changes(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.disruption > Disruption::None)
    }

    /// Returns whether any step has this effect.
    pub fn has(&self, effect: Effect) -> bool {
        self.steps.iter().any(|step| step.has(effect))
    }

    /// Returns the distinct losses of the plan, most severe first.
    pub fn losses(&self) -> BTreeSet<&Loss> {
        self.steps.iter().flat_map(|step| &step.losses).collect()
    }

    /// Returns the distinct notices of the steps.
    pub fn notices(&self) -> BTreeSet<&str> {
        let notices = self.steps.iter().flat_map(|step| &step.notices);
        notices
            .chain(&self.general_notices)
            .map(String::as_str)
            .collect()
    }

    /// Returns the distinct outages that the plan causes.
    pub fn outages(&self) -> BTreeSet<&str> {
        let steps = self.steps.iter();
        steps.filter_map(|step| step.outage.as_deref()).collect()
    }
}

/// Returns the leaf values that differ between two sets of serialised facts, ordered by path.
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

/// Returns the unmet predictions of a step as `(fact, expected, found)`.
///
/// Only facts that the prediction changed are compared. Facts known only after apply are ignored.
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
    // Keys may contain dots (`com.docker.ucp.SANs`), so try the whole path as a key first.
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
    fn a_backup_needs_a_review_only_if_it_restarts_or_destroys_something() {
        let backup = |disruption, losses| PlannedStep {
            kind: StepKind::Backup,
            disruption,
            losses,
            ..PlannedStep::default()
        };
        let loss = Loss {
            kind: crate::LossKind::Data,
            what: "a volume".to_owned(),
            covers: Vec::new(),
        };

        assert!(!backup(Disruption::Live, Vec::new()).needs_review());
        assert!(backup(Disruption::Restart, Vec::new()).needs_review());
        assert!(backup(Disruption::Live, vec![loss]).needs_review());
    }

    #[test]
    fn unmet_postcondition_reports_expected_and_actual_values() {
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
    fn postconditions_ignore_facts_known_after_apply() {
        let before = json!({"id": null});
        let predicted = json!({"id": KNOWN_AFTER_APPLY});

        assert!(unmet_postconditions(&before, &predicted, &json!({"id": "x"})).is_empty());
    }

    #[test]
    fn hooks_do_not_count_as_changes() {
        let mut report = PlanReport::default();
        report.steps.push(PlannedStep {
            phase: "hooks".into(),
            disruption: Disruption::None,
            ..PlannedStep::default()
        });

        assert!(!report.has_changes());
    }
}
