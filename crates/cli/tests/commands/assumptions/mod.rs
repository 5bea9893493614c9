//! Tests what launchpad assumes about the vendor's software.

pub(crate) mod beliefs;
mod check_cluster;
mod documented;
mod overridable;
