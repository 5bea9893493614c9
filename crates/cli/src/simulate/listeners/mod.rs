//! Support for fleets that other programs connect to over SSH.
//!
//! | module | contents |
//! |---|---|
//! | `files` | client files: `ssh_config`, keys, an inventory, a `launchpad.yaml` |
//! | `control` | the protocol and client of the control socket |
//! | `answer` | the server of the control socket |

mod answer;
pub(crate) mod control;
mod files;

pub(crate) use answer::ControlServer;
pub(crate) use files::{Files, Identity, write};
