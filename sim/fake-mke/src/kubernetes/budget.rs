//! Disruption budgets: how many pods of an application may be evicted now.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::pod::Pod;
use super::workload::Kind;
use super::{Kubernetes, key};
use crate::log::timestamp;

/// The delay until the controller observes a new or changed budget.
const NOTICED: Duration = Duration::from_secs(1);

/// A disruption budget.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The labels of the pods that it protects.
    pub labels: BTreeMap<String, String>,
    /// How many of them have to be healthy.
    pub limit: Limit,
}

/// How many pods have to be healthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Limit {
    /// `minAvailable` as a number of pods.
    MinAvailable(usize),
    /// `minAvailable` as a percentage.
    MinAvailablePercent(usize),
    /// `maxUnavailable` as a number of pods.
    MaxUnavailable(usize),
    /// `maxUnavailable` as a percentage.
    MaxUnavailablePercent(usize),
}

impl Budget {
    /// Describes a budget in the namespace `default`, for the pods whose label `app` is its name.
    pub fn new(name: &str, limit: Limit) -> Self {
        Self {
            namespace: "default".to_owned(),
            name: name.to_owned(),
            labels: BTreeMap::from([("app".to_owned(), name.to_owned())]),
            limit,
        }
    }

    pub(super) fn key(&self) -> String {
        key(&self.namespace, &self.name)
    }

    fn protects(&self, namespace: &str, labels: &BTreeMap<String, String>) -> bool {
        let mut wanted = self.labels.iter();
        // Evictions ignore budgets with an empty selector.
        let is_ours = self.namespace == namespace && !self.labels.is_empty();
        is_ours && wanted.all(|(name, value)| labels.get(name) == Some(value))
    }
}

/// A stored budget, with its creation time and resource version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredBudget {
    pub(super) budget: Budget,
    created: Duration,
    revision: u64,
}

impl StoredBudget {
    pub(super) fn new(budget: Budget, created: Duration, revision: u64) -> Self {
        Self {
            budget,
            created,
            revision,
        }
    }

    /// Returns whether the controller has computed the budget's status yet.
    pub(super) fn is_observed(&self, now: Duration) -> bool {
        now >= self.created + NOTICED
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BudgetStatus {
    /// The expected number of pods.
    pub(super) expected: usize,
    /// The minimum number of healthy pods.
    pub(super) desired: usize,
    /// The current number of healthy pods.
    pub(super) current: usize,
    /// The number of pods that may be evicted.
    pub(super) allowed: usize,
}

impl Kubernetes {
    pub(super) fn budgets_of(&self, pod: &Pod) -> Vec<&StoredBudget> {
        let Some(workload) = self.workloads.get(&pod.workload) else {
            return Vec::new();
        };
        let budgets = self.budgets.values();
        budgets
            .filter(|kept| kept.budget.protects(&pod.namespace, &workload.labels))
            .collect()
    }

    /// Computes the current status of a budget.
    pub(super) fn health(&self, budget: &Budget) -> BudgetStatus {
        let workloads = self.workloads.values();
        let ours: BTreeSet<String> = workloads
            .filter(|one| budget.protects(&one.namespace, &one.labels))
            .map(|one| one.key())
            .collect();
        let pods = || {
            self.pods
                .values()
                .filter(|pod| ours.contains(&pod.workload))
        };
        let current = pods()
            .filter(|pod| pod.end.is_none() && self.is_ready(pod))
            .count();
        let share = |percent: usize, of: usize| (of * percent).div_ceil(100);
        let scale = self.scale(&ours);
        let (expected, desired) = match budget.limit {
            Limit::MinAvailable(count) => (pods().count(), count),
            Limit::MinAvailablePercent(percent) => (scale, share(percent, scale)),
            Limit::MaxUnavailable(count) => (scale, scale.saturating_sub(count)),
            Limit::MaxUnavailablePercent(percent) => {
                (scale, scale.saturating_sub(share(percent, scale)))
            }
        };
        let allowed = if expected == 0 {
            0
        } else {
            current.saturating_sub(desired)
        };
        BudgetStatus {
            expected,
            desired,
            current,
            allowed,
        }
    }

    /// Returns the total desired replicas of the workloads. Only scalable kinds count, so a percentage or
    /// `maxUnavailable` blocks all evictions if the budget covers only other kinds.
    fn scale(&self, workloads: &BTreeSet<String>) -> usize {
        let owners = workloads.iter().filter_map(|key| self.workloads.get(key));
        let scaled = owners.filter(|one| matches!(one.kind, Kind::ReplicaSet | Kind::StatefulSet));
        scaled.map(|one| one.replicas).sum()
    }

    /// Returns a budget as the API shows it.
    pub(super) fn budget_document(&self, kept: &StoredBudget, version: &str) -> Value {
        let Budget {
            name,
            namespace,
            labels,
            limit,
        } = &kept.budget;
        let mut spec = json!({ "selector": { "matchLabels": labels } });
        let (field, value) = match limit {
            Limit::MinAvailable(count) => ("minAvailable", json!(count)),
            Limit::MinAvailablePercent(share) => ("minAvailable", json!(format!("{share}%"))),
            Limit::MaxUnavailable(count) => ("maxUnavailable", json!(count)),
            Limit::MaxUnavailablePercent(share) => ("maxUnavailable", json!(format!("{share}%"))),
        };
        spec[field] = value;
        let status = if kept.is_observed(self.now) {
            let health = self.health(&kept.budget);
            json!({
                "observedGeneration": 1, "expectedPods": health.expected,
                "desiredHealthy": health.desired, "currentHealthy": health.current,
                "disruptionsAllowed": health.allowed,
            })
        } else {
            json!({
                "expectedPods": 0, "desiredHealthy": 0, "currentHealthy": 0, "disruptionsAllowed": 0,
            })
        };
        json!({
            "kind": "PodDisruptionBudget", "apiVersion": format!("policy/{version}"),
            "metadata": {
                "name": name, "namespace": namespace, "generation": 1,
                "uid": super::pod::uid("budget", &kept.budget.key(), kept.created),
                "resourceVersion": kept.revision.to_string(),
                "creationTimestamp": timestamp(kept.created.as_secs()),
            },
            "spec": spec, "status": status,
        })
    }
}
