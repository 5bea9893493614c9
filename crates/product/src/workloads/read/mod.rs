//! Reads workloads. Nothing here knows the records, or judges what it has read.

pub(crate) mod containers;
mod history;
pub(crate) mod late_mounts;
pub(crate) mod mounts;
pub(crate) mod observer;
pub(crate) mod pods;
pub(crate) mod services;

/// Maximum number of nodes that are read at the same time.
pub(crate) const PARALLEL_READS: usize = 32;
