//! Backups: the phases that create one, streaming from a manager, the completeness check,
//! and the storage interface.

pub mod back_up_mke;
pub mod check;
mod image;
pub mod origin;
pub mod store;
pub(crate) mod stream;
pub mod swarm;
