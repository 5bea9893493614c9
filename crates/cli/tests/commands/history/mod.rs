//! Tests what runs leave on this machine.

mod audit;
mod changed_hosts;
mod failed_commands;
mod node_names;
mod released_state;
mod runs;
mod summaries;
pub(crate) mod support_bundle;
