//! Tests `reset`, and the cleanups after a failed step.

pub(crate) mod cleanups;
mod removal;
