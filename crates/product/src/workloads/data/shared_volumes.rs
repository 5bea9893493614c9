//! Finds volumes that look local in their service, but were created on each node for shared storage.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use phase::{Context, Failure, HostId};
use rig::Command;
use serde::Deserialize;
use serde_json::Value;

use crate::run::{ClusterDomain, Run};
use crate::workloads::ids::NodeId;
use crate::workloads::read::services::Services;
use crate::workloads::read::{PARALLEL_READS, containers};
use crate::workloads::service_spec::{Nodes, is_local_driver};
use crate::workloads::wait::state::State;

/// Sets `shared_volumes` in the specifications. A volume stays local if one eligible node lacks it, or is not read.
pub(crate) async fn mark(cx: &Context<ClusterDomain>, nodes: &Nodes, found: &mut Services) {
    for spec in found.specs.values_mut() {
        spec.shared_volumes = spec
            .local_volumes()
            .into_iter()
            .map(str::to_owned)
            .collect();
    }
    // One node disproves most candidates, so the others are asked only about the rest.
    for most in [1, usize::MAX] {
        let mut wanted: BTreeMap<&String, BTreeSet<String>> = BTreeMap::new();
        for spec in found
            .specs
            .values()
            .filter(|one| !one.shared_volumes.is_empty())
        {
            for node in spec.eligible(nodes).take(most) {
                wanted
                    .entry(node)
                    .or_default()
                    .extend(spec.shared_volumes.clone());
            }
        }
        let reads = Vec::from_iter(
            wanted
                .iter()
                .map(|(node, names)| shared_on(cx, node, names)),
        );
        let answers: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;
        let shared = BTreeMap::from_iter(wanted.into_keys().zip(answers));
        for spec in found
            .specs
            .values_mut()
            .filter(|one| !one.shared_volumes.is_empty())
        {
            let asked = Vec::from_iter(spec.eligible(nodes).take(most).map(|node| &shared[node]));
            spec.shared_volumes.retain(|name| {
                !asked.is_empty()
                    && asked
                        .iter()
                        .all(|names| names.iter().flatten().any(|one| one == name))
            });
        }
    }
}

/// Returns those of `names` that are on shared storage on a node, or `None` if that is unknown.
async fn shared_on(
    cx: &Context<ClusterDomain>,
    node: &str,
    names: &BTreeSet<String>,
) -> Option<Vec<String>> {
    let host = cx.run.cache::<State>().host_of(&NodeId::new(node))?;
    Some(sort_on(&cx.run, host, names).await.ok()?.shared)
}

/// The names of volumes that a host has.
#[derive(Default)]
pub(super) struct Volumes {
    pub(super) local: Vec<String>,
    shared: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Volume {
    name: String,
    driver: Value,
    #[serde(default)]
    options: Value,
}

/// Sorts those of `names` that exist on a host by where their data is.
pub(super) async fn sort_on(
    run: &Run,
    host: HostId,
    names: &BTreeSet<String>,
) -> Result<Volumes, Failure> {
    const TITLE: &str = "read the drivers of volumes";
    let mut sorted = Volumes::default();
    let listed = containers::volumes(run, host).await?;
    let present: Vec<&String> = listed.intersection(names).collect();
    if present.is_empty() {
        return Ok(sorted);
    }
    // The options of a mount can contain a password, which an error of the parser might quote.
    let inspect = Command::read("docker")
        .args(["volume", "inspect"])
        .args(present)
        .sensitive_output();
    let text = containers::docker(run, host, TITLE, inspect).await?;
    let Ok(volumes) = serde_json::from_str::<Vec<Volume>>(&text) else {
        return Err(Failure::new(format!("cannot {TITLE}: unexpected output")));
    };
    for volume in volumes {
        if is_local_driver(&volume.driver, &volume.options) {
            sorted.local.push(volume.name);
        } else {
            sorted.shared.push(volume.name);
        }
    }
    Ok(sorted)
}
