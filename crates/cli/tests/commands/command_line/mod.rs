//! Tests what all commands share: flags, output, errors and hints.

mod basics;
mod errors;
mod flags;
pub(crate) mod hints;
mod host_names;
mod local_files;
mod next_steps;
mod notify;
mod output;
mod pipelines;
