//! Tests `restore` and `recover`.

pub(crate) mod recover;
mod recover_evidence;
pub(crate) mod restore;
mod restore_msr;
mod restore_removal;
