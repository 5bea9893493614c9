//! Removes the containers and the metadata of MSR before its restore.
//!
//! The vendor's procedure begins with `destroy`, which removes all volumes of a replica, including
//! its images (<https://docs.mirantis.com/msr/2.9/cli-ref/destroy.html>). A backup has no images, so
//! this phase takes the place of that command.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::backup::store::VerifiedBackup;
use crate::facts::{MsrOnHost, Object};
use crate::installer::inventory::{self, Product};
use crate::msr::{self, new_replica};
use crate::run::marker::Marker;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::markers::mark;
use crate::tool::MSR;
use crate::tool::names::MSR_METADATA_VOLUMES;

pub(crate) struct RemoveMsr(pub(crate) VerifiedBackup);

#[derive(Debug, Serialize)]
pub(crate) struct Remove;

impl fmt::Display for Remove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("remove MSR's containers and metadata, and keep its images")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RemoveMsr {
    type Change = Remove;

    fn id(&self) -> &'static str {
        "remove-msr"
    }

    fn title(&self) -> &'static str {
        "Remove MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Remove> {
        let steps = hosts_with_parts(hosts).map(|id| {
            let step = Step::new(id, Remove, "a backup replaces it", Disruption::Destroy).doing([Effect::ReplacesMsr]);
            let loss = "every change to MSR's repositories, tags, permissions and settings since the backup";
            step.losing(LossKind::Registry, loss)
        });
        Plan::steps_or_skip(steps.collect(), "MSR is not installed")
    }

    fn predict(&self, step: &Step<&Remove>, hosts: &mut Hosts) {
        let facts = &mut hosts[step.host].facts;
        facts.installers.remove(MSR.container);
        facts.msr = Some(MsrOnHost::default());
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Remove>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no manager"))?;
        let labels = [Marker::RestoringMsr.with(self.0.file_name())];
        mark(cx, leader, &hosts[step.host].facts, &labels).await?;
        inventory::remove(cx, step.host, Product::Msr, is_removed)
            .await
            .map(drop)
    }
}

/// Returns the hosts of MSR that have something to remove.
pub(super) fn hosts_with_parts(hosts: &Hosts) -> impl Iterator<Item = HostId> {
    msr::hosts_of_msr(hosts).filter_map(|(id, found)| {
        let facts = hosts.facts_of(id)?;
        let has_parts = found.is_some_and(|found| found.containers > 0)
            || facts.installers.contains_key(MSR.container)
            || !facts.probed.msr_databases.is_empty();
        has_parts.then_some(id)
    })
}

/// Selects volumes by their exact kinds, because the user may have named a volume for images
/// `dtr-…` (`--dtr-storage-volume`).
fn is_removed(object: &Object) -> bool {
    let kind = object.name.trim_end_matches(|letter| letter != '-');
    object.kind == "container"
        || MSR_METADATA_VOLUMES.contains(&kind) && new_replica::replica_of(object).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn never_removes_a_volume_that_may_hold_images() {
        for (kind, name, expected) in [
            ("container", "dtr-registry-000000000001", true),
            ("volume", "dtr-rethink-000000000001", true),
            ("volume", "dtr-registry-000000000001", false),
            ("volume", "dtr-registry-nfs-000000000001", false),
            ("volume", "dtr-ca-images", false),
        ] {
            let name = name.to_owned();

            assert_eq!(is_removed(&Object { kind, name }), expected);
        }
    }
}
