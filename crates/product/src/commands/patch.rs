//! The phases of `patch`.

use config::Stack;
use config::Stack::Swarm;
use phase::{Check, Finding, Manager};

use crate::commands::lists::List;
use crate::commands::roll::{cluster_findings, rollout};
use crate::engine::api_clients::InspectApiClients;
use crate::engine::download_packages::DownloadPackages;
use crate::maintenance::patch::download::DownloadUpdates;
use crate::maintenance::patch::look::{LookForUpdates, RemoveUpdates};
use crate::maintenance::patch::{Patch, findings};
use crate::maintenance::validate_roll;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};

pub fn patch(stack: Stack, connecting: Connecting) -> Manager<ClusterDomain> {
    let mut manager = rollout(stack, connecting, downloads, Patch);
    manager.observe.push(Box::new(LookForUpdates));
    manager.observe.push(Box::new(InspectApiClients));
    manager.checks.push(Box::new(ValidatePatch));
    manager.closing.push(Box::new(RemoveUpdates));
    manager
}

fn downloads() -> List {
    vec![
        // This removes the packages of killed runs. It must precede any refresh of the facts, which
        // would list those of this run, too.
        (Swarm, Box::new(DownloadPackages)),
        (Swarm, Box::new(DownloadUpdates::Fetch)),
        (Swarm, Box::new(DownloadUpdates::Await)),
    ]
}

struct ValidatePatch;

impl Check<ClusterDomain> for ValidatePatch {
    fn id(&self) -> &'static str {
        "validate-patch"
    }

    fn title(&self) -> &'static str {
        "Validate the cluster"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = cluster_findings(hosts);
        found.extend(validate_roll::shared_with_patch(hosts));
        found.extend(findings::all(hosts));
        found
    }
}
