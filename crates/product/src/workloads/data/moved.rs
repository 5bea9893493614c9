//! Finds the services that the swarm has moved away from their data outside any run, for example
//! because a node has failed.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use phase::{Failure, HostId};

use super::shared_volumes;
use super::survey::is_relevant;
use super::tie::Storage;
use crate::facts::Facts;
use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::host_of;
use crate::workloads::model::Workload;
use crate::workloads::read::PARALLEL_READS;
use crate::workloads::read::mounts::{MountTable, PathKind, Paths, may_hold_data};
use crate::workloads::read::services::Services;
use crate::workloads::service_spec::{Nodes, ServiceSpec};

/// A service with one replica, which has left local storage on another node.
pub(crate) struct Moved {
    pub(crate) service: String,
    /// The host names of the two nodes.
    pub(crate) from: String,
    pub(crate) to: String,
    /// Never empty.
    pub(crate) storage: Vec<Storage>,
}

/// Asks a host only about a service whose tasks have changed their node.
pub(crate) async fn find(
    hosts: &Hosts,
    nodes: &Nodes,
    services: &Services,
) -> Result<Vec<Moved>, Failure> {
    let single = services.workloads.values().filter(|service| {
        is_relevant(service) && service.desired == 1 && !service.is_ignored(&hosts.run)
    });
    let looks: Vec<_> = single
        .map(|service| look(hosts, nodes, services, service))
        .collect();
    let found = stream::iter(looks).buffered(PARALLEL_READS);
    let found: Vec<_> = found.try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}

async fn look(
    hosts: &Hosts,
    nodes: &Nodes,
    services: &Services,
    service: &Workload,
) -> Result<Option<Moved>, Failure> {
    let running = service.slots.values().find(|slot| slot.ready.is_some());
    let present = running.and_then(|slot| nodes.get_key_value(&slot.node));
    let (Some(spec), Some((present_id, present))) = (service.spec.as_deref(), present) else {
        return Ok(None);
    };
    let reachable = |host: &HostId| hosts.facts_of(*host).is_some_and(Facts::engine_runs);
    let mut former: Vec<_> = services
        .tasks_elsewhere(&service.id, present_id)
        .filter_map(|(_, id)| nodes.get_key_value(id))
        // With a constraint or a new host, the operator has decided where the data is.
        .filter(|(id, node)| spec.permits(id, node))
        .filter_map(|(id, node)| Some((host_of(hosts, id)?, node)))
        .collect();
    former.dedup_by_key(|(host, _)| *host);
    for (host, node) in former {
        // If the former host is down, the present one still shows whether the storage is shared.
        let mut witnesses = [Some(host), host_of(hosts, present_id)]
            .into_iter()
            .flatten();
        let Some(witness) = witnesses.find(reachable) else {
            continue;
        };
        let storage = local_storage(&hosts.run, witness, spec).await;
        let storage = storage.map_err(|failure| failure.on_host(hosts.run.name(witness)))?;
        if !storage.is_empty() {
            return Ok(Some(Moved {
                service: service.name.clone(),
                from: node.hostname.clone(),
                to: present.hostname.clone(),
                storage,
            }));
        }
    }
    Ok(None)
}

/// Returns what a service can write to, and only this host can see.
async fn local_storage(
    run: &Run,
    host: HostId,
    spec: &ServiceSpec,
) -> Result<Vec<Storage>, Failure> {
    let mut storage = Vec::new();
    let names = spec.writable_volumes();
    if !names.is_empty() {
        let names = names.into_iter().map(str::to_owned).collect();
        let volumes = shared_volumes::sort_on(run, host, &names).await?;
        storage.extend(volumes.local.into_iter().map(Storage::Volume));
    }
    let sources = spec.writable_bind_sources();
    // Many services bind settings such as /etc/localtime without saying that they only read them.
    let paths: Paths = sources
        .filter(|path| may_hold_data(path) && !path.starts_with("/etc/"))
        .map(str::to_owned)
        .collect();
    if !paths.is_empty() {
        let table = MountTable::read(run, host, &paths).await?;
        let kinds = paths.into_iter().zip(table.kinds());
        let local = kinds.filter(|(_, kind)| *kind == Some(PathKind::Local));
        storage.extend(local.map(|(path, _)| Storage::Path(path)));
    }
    Ok(storage)
}
