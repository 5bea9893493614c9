//! Tests how nodes are taken out of service, and returned to it.

mod disturbed_upgrades;
mod drains;
mod hooks;
mod inactive_workers;
mod mounts;
mod resume;
pub(crate) mod roll;
mod smoke_tests;
