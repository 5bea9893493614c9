//! Tests the rules that refuse a run, and their overrides.

mod cluster_name;
mod destructive_changes;
pub(crate) mod failed_queries;
mod preconditions;
mod skip_check;
