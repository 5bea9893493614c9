//! Autolock: after its engine has restarted, a manager stays out of the swarm until it is unlocked.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use fake_mke::engine::EngineError;
use rand::RngExt as _;

use super::raft;
use crate::daemon::disk::disk;
use crate::ids::HostId;
use crate::world::World;

/// The prefix of every unlock key.
const PREFIX: &str = "SWMKEY-1-";

/// Gives a swarm a new unlock key, which turns autolock on. Returns the key.
pub fn rotate_key(world: &mut World, swarm: usize) -> String {
    let secret: [u8; 32] = world.rng.random();
    let key = format!("{PREFIX}{}", BASE64_STANDARD_NO_PAD.encode(secret));
    world.swarm_mut(swarm).settings.unlock_key = Some(key.clone());
    key
}

/// Writes the TLS key of each manager, which is encrypted if and only if autolock is on.
pub fn store_node_keys(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm(swarm);
    let header = match state.settings.unlock_key {
        Some(_) => "Proc-Type: 4,ENCRYPTED\n",
        None => "",
    };
    let key = format!("-----BEGIN EC PRIVATE KEY-----\n{header}\n-----END EC PRIVATE KEY-----\n");
    for host in Vec::from_iter(state.managers().map(|node| node.host)) {
        let mut disk = disk(world, host, now);
        let path = disk.path("swarm/certificates/swarm-node.key");
        // The write fails if the manager has lost its swarm directory.
        let _ = disk.write(&path, key.as_bytes());
    }
}

/// Unlocks a manager.
///
/// # Errors
///
/// Fails if the manager is not locked, or if the key is wrong.
pub fn unlock(
    world: &mut World,
    host: HostId,
    key: &str,
    now: Duration,
) -> Result<(), EngineError> {
    let membership = world.engine_mut(host).membership.as_mut();
    let Some(membership) = membership.filter(|one| one.locked_with.is_some()) else {
        return Err(EngineError::new(409, "swarm is not locked"));
    };
    if !key.starts_with(PREFIX) {
        return Err(EngineError::new(400, "invalid key string"));
    }
    if membership.locked_with.as_deref() != Some(key) {
        return Err(EngineError::new(400, "invalid key"));
    }
    membership.locked_with = None;
    membership.from = now;
    let swarm = membership.swarm;
    raft::look_at(world, swarm, now);
    world.touch(host);
    Ok(())
}
