//! Tests how nodes are taken out of service, and returned to it.

mod busy_hosts;
mod container_start;
mod disturbed_upgrades;
mod drains;
mod half_changed;
mod hooks;
mod inactive_workers;
mod mounts;
mod overlay;
mod patch;
mod patch_results;
pub(crate) mod resume;
pub(crate) mod roll;
mod settling;
mod smoke_tests;
