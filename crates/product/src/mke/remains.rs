//! Removes everything that is named like a part of MKE, for `reset`: first the services, then the
//! containers on all hosts in parallel.

use std::time::Duration;

use phase::{Context, Failure, HostId, Resource};
use rig::{Command, Effect};

use crate::facts::Facts;
use crate::mke::parts;
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::run::{ClusterDomain, Hosts};
use crate::tool::names::{MKE_CONFIG_PREFIX, MKE_PREFIX};

/// Removes the services of MKE and its uninstaller, so that the swarm does not recreate containers.
const REMOVE_SERVICES: &str = include_str!("scripts/remove_mke_services.sh");

/// Describes what [`remove`] destroys. It selects by name, so it also removes objects of users.
pub(crate) fn loss() -> String {
    format!(
        "every service, config, secret, container and volume named `{MKE_PREFIX}*` or \
         `{MKE_CONFIG_PREFIX}*`, including Interlock's and your own"
    )
}

pub(crate) const NAMES: [Resource; 2] = [
    Resource::Prefixed(MKE_PREFIX),
    Resource::Prefixed(MKE_CONFIG_PREFIX),
];

/// Removes MKE from all hosts.
///
/// # Errors
///
/// Fails if a part remains on a manager. Failure to remove the services is a warning.
pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    if hosts.facts_of(leader).is_some_and(Facts::engine_runs)
        && let Err(failure) = remove_services(&cx.run.manager(leader)?).await
    {
        cx.warn(Some(leader), failure.to_string(), None);
    }
    parts::remove_from_all(cx, hosts, |platform| platform.remove_mke()).await
}

async fn remove_services(leader: &LinuxHost) -> Result<(), Failure> {
    let command = Command::script(REMOVE_SERVICES, Effect::Change)
        .title("remove the MKE services")
        .timeout(Duration::from_secs(180))
        .docker();
    let removed = leader.run(command).await.map(drop);
    removed.map_err(|error| explain("the MKE services could not be removed", &error))
}
