//! What a command reads from this machine.
//!
//! | module | contents |
//! |---|---|
//! | `reading` | reads the configuration and other input files |
//! | `configuration` | loads the configuration for a command |
//! | `registries` | registry credentials from the environment |

pub(crate) mod configuration;
pub(crate) mod reading;
pub(crate) mod registries;
