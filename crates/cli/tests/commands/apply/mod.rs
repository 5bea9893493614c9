//! Tests `apply` as a whole. The other folders test its phases.

mod changes;
mod damaged;
mod manager_failures;
mod only;
mod uncommon_setups;
mod whole_stack;
