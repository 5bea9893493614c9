//! Tests the addresses, labels, roles and membership of nodes.

mod addresses;
mod labels;
pub(crate) mod networks;
mod new_nodes;
mod pruned_hosts;
mod roles;
