//! Operations on the simulated hosts of any test.

use fleet::build::HostSpec;
use fleet::traffic::Kind;
use fleet::{Fleet, HostId};

use super::EPOCH;

/// Returns a fleet without hosts.
pub(crate) fn empty_fleet() -> Fleet {
    fleet_with_seed(1)
}

/// Returns a fleet without hosts. The seed selects ids and delays.
pub(crate) fn fleet_with_seed(seed: u64) -> Fleet {
    let fleet = hosts::fleet(seed, EPOCH);
    fleet.allow_checkpoints();
    fleet
}

/// Limits the layers of MKE's and MSR's images to 1 MB. Saving and hashing them at their real size
/// takes many seconds.
pub(crate) fn shrink_images(fleet: &Fleet) {
    fleet.world(|world| world.engines.registries.registry("docker.io").largest_layer = 1_000_000);
}

/// Returns the total number of commands sent to hosts, and the number of mutating commands.
pub(crate) fn sent(fleet: &Fleet) -> (usize, usize) {
    let sent = fleet.sent();
    let changes = sent.iter().filter(|one| one.kind == Kind::Change).count();
    (sent.len(), changes)
}

/// Replaces a host with a bare one.
pub(crate) fn reinstall(fleet: &Fleet, victim: HostId, spec: &HostSpec) {
    fleet.power_off(victim);
    let spare = hosts::fleet(u64::MAX - victim.0 as u64, EPOCH);
    spare.add_host(spec).unwrap();
    let fresh = spare.world(|world| world.hosts.remove(0));
    fleet.world(|world| world.hosts[victim.0] = fresh);
}
