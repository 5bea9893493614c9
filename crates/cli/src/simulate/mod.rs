//! Commands that use simulated hosts.
//!
//! | module | contents |
//! |---|---|
//! | `rehearse` | `launchpad rehearse`: runs a command on simulated hosts |
//! | `world` | runs any command line on simulated hosts |
//! | `fleet` | `launchpad fleet`: serves simulated hosts to other programs |
//! | `rehearse_arguments`, `fleet_arguments` | the arguments of the two commands |
//! | `listeners` | client files and the control socket of a fleet |

mod drill;
#[cfg_attr(windows, path = "no_fleet.rs")]
pub(crate) mod fleet;
pub(crate) mod fleet_arguments;
#[cfg(unix)]
mod listeners;
pub(crate) mod rehearse;
pub(crate) mod rehearse_arguments;
mod world;

pub use world::{Setting, judge, world};
use world::{first_error, install};
