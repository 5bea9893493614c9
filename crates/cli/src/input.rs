//! What a command reads from this machine.
//!
//! | module | contents |
//! |---|---|
//! | `reading` | reads the configuration and other input files |
//! | `configuration` | loads the configuration for a command |
//! | `registries` | registry credentials from the environment |
//! | `command_secrets` | the secrets in the commands of `exec` and `roll` |
//! | `command_names` | reduces the commands in a stored run to their programs |

pub(crate) mod command_names;
pub(crate) mod command_secrets;
pub(crate) mod configuration;
pub(crate) mod reading;
pub(crate) mod registries;
