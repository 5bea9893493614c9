//! Tests `backup`, and the files that it writes.

mod catalogue;
pub(crate) mod create;
pub(crate) mod files;
mod settings;
pub(crate) mod verification;
