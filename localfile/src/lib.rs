//! The files that launchpad keeps on the machine that runs it.

pub mod private;
mod sys;
mod versioned;

pub use sys::{create_new, file_id, mode, permissions};
pub use versioned::versioned;
