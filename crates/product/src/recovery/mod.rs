//! Recovers a swarm that has lost its manager quorum, following
//! <https://docs.mirantis.com/mke/3.7/ops/disaster-recovery/disaster-recovery-swarm/recover-losing-quorum.html>.

pub(crate) mod addresses;
pub(crate) mod evidence;
pub(crate) mod force_new_swarm;
pub(crate) mod forced_engine;
pub(crate) mod inspect_raft;
mod mke_store;
pub(crate) mod probe_lost_managers;
pub(crate) mod rejoin_managers;
pub(crate) mod validate_recovery;
mod wait;
pub(crate) mod wait_for_mke;
pub(crate) mod wait_for_services;
pub(crate) mod wait_for_workers;
