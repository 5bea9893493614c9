//! Problems, their codes and rendering, and the detection of the secrets that they must not show.

pub(crate) mod code;
mod command_passwords;
pub(crate) mod diagnostic;
pub(crate) mod lookalike;
pub(crate) mod problem;
pub(crate) mod secret;
pub(crate) mod secret_set;
pub(crate) mod secret_values;
pub(crate) mod shell_words;
pub(crate) mod unrendered;
