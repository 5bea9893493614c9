//! Backups of MKE.

pub mod back_up_mke;
pub mod check;
pub mod store;
pub(crate) mod stream;
