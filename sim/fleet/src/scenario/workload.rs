//! The Kubernetes user workloads of a scenario.

use serde::Deserialize;

use super::value::{Amount, Time};
use super::{Entry, ScenarioError, find};
use crate::daemon::mke::kubernetes::{Budget, Kind, Limit, Workload};
use crate::handle::Fleet;

/// A Kubernetes workload and its disruption budget.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct WorkloadSpec {
    /// The name, also used as the `app` label of its pods.
    pub name: String,
    /// The namespace. Defaults to `default`.
    pub namespace: Option<String>,
    /// The kind of workload. Defaults to a ReplicaSet.
    #[serde(default)]
    pub kind: KindSpec,
    /// The number of pods. Defaults to 1.
    pub replicas: Option<usize>,
    /// The hosts that the initial pods are assigned to in turn, by address or name.
    #[serde(default)]
    pub hosts: Vec<String>,
    /// Whether its pods have data in an `emptyDir`.
    #[serde(default)]
    pub empty_dir: bool,
    /// Whether its pods share a `ReadWriteOnce` volume.
    #[serde(default)]
    pub shared_volume: bool,
    /// Whether its pods have a finalizer that is never removed.
    #[serde(default)]
    pub finalizer: bool,
    /// The termination grace period. Defaults to 30 s.
    pub grace: Option<Time>,
    /// How long a pod actually takes to terminate.
    pub ends_in: Option<Time>,
    /// How long a pod takes to be ready.
    pub starts_in: Option<Time>,
    /// The `minAvailable` of the disruption budget (`2`, `50%`).
    pub min_available: Option<Amount>,
    /// The `maxUnavailable` of the disruption budget.
    pub max_unavailable: Option<Amount>,
}

/// The kind of owner that manages a workload's pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(
    missing_docs,
    reason = "contributing/scenarios.md describes each of them"
)]
pub enum KindSpec {
    #[default]
    ReplicaSet,
    StatefulSet,
    DaemonSet,
    Job,
    Nothing,
    File,
}

impl WorkloadSpec {
    /// Builds the workload and its disruption budget.
    ///
    /// # Errors
    ///
    /// Fails if `hosts` contains an unknown host.
    pub(super) fn plan(
        &self,
        fleet: &Fleet,
        index: usize,
    ) -> Result<(Workload, Option<Budget>), ScenarioError> {
        let kind = match self.kind {
            KindSpec::ReplicaSet => Kind::ReplicaSet,
            KindSpec::StatefulSet => Kind::StatefulSet,
            KindSpec::DaemonSet => Kind::DaemonSet,
            KindSpec::Job => Kind::Job,
            KindSpec::Nothing => Kind::Nothing,
            KindSpec::File => Kind::File,
        };
        let mut nodes = Vec::new();
        for host in &self.hosts {
            let host = find(fleet, host, Entry::Workload(index))?;
            nodes.push(fleet.host(host, |host| host.name.clone()));
        }
        let plain = Workload::new(kind, &self.name);
        let namespace = self.namespace.clone().unwrap_or(plain.namespace.clone());
        let budget = self.limit().map(|limit| Budget {
            namespace: namespace.clone(),
            ..Budget::new(&self.name, limit)
        });
        let workload = Workload {
            namespace,
            replicas: self.replicas.unwrap_or(plain.replicas),
            nodes,
            has_empty_dir: self.empty_dir,
            crashes: None,
            shares_volume: self.shared_volume,
            has_finalizer: self.finalizer,
            grace: self.grace.map_or(plain.grace, |time| time.0),
            ends_in: self.ends_in.map_or(plain.ends_in, |time| time.0),
            starts_in: self.starts_in.map_or(plain.starts_in, |time| time.0),
            ..plain
        };
        Ok((workload, budget))
    }

    fn limit(&self) -> Option<Limit> {
        match (self.min_available, self.max_unavailable) {
            (Some(Amount::Count(count)), _) => Some(Limit::MinAvailable(count)),
            (Some(Amount::Percent(share)), _) => Some(Limit::MinAvailablePercent(share)),
            (None, Some(Amount::Count(count))) => Some(Limit::MaxUnavailable(count)),
            (None, Some(Amount::Percent(share))) => Some(Limit::MaxUnavailablePercent(share)),
            (None, None) => None,
        }
    }
}
