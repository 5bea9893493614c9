//! Backups: the phase that creates one of MKE, streaming from a manager, the completeness check,
//! and the storage interface.

pub mod back_up_mke;
pub mod certificate;
pub mod check;
pub(crate) mod completeness;
mod image;
pub mod origin;
pub mod store;
pub(crate) mod stream;
