//! The address pool of a swarm, as `--force-new-cluster` needs it.
//!
//! Engine 26.1 takes the networks of a forced swarm from the default pool, unless the command names the old one.
//! `docker info` still reports the old pool then.

use crate::archive::stored_backup::{Details, SWARM_POOLS, SWARM_SUBNET_SIZE};
use crate::facts::Swarm;

/// Returns the pool that a manager with a leader reports. Empty for the default one.
pub(crate) fn details(swarm: &Swarm) -> Details {
    let (pools, size) = (
        swarm.address_pools.join(","),
        swarm.subnet_size.unwrap_or(24),
    );
    if pools.is_empty() || (pools.as_str(), size) == ("10.0.0.0/8", 24) {
        return Details::new();
    }
    Details::from([
        (SWARM_POOLS.to_owned(), pools),
        (SWARM_SUBNET_SIZE.to_owned(), size.to_string()),
    ])
}

/// Returns the flags of `docker swarm init` for the pool in `details`.
pub(crate) fn flags(details: &Details) -> Vec<String> {
    let pools = details
        .get(SWARM_POOLS)
        .into_iter()
        .flat_map(|pools| pools.split(','));
    let pools = pools.map(|pool| format!("--default-addr-pool={pool}"));
    let size = details.get(SWARM_SUBNET_SIZE);
    pools
        .chain(size.map(|size| format!("--default-addr-pool-mask-length={size}")))
        .collect()
}
