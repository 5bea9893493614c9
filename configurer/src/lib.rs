//! What differs between operating systems: a table of them, and what to do on each.
//!
//! Everything here is decided without I/O: functions take the texts that discovery has read and return
//! commands and [`Action`]s; [`carry_out`] is the one short function that performs actions on a host.
//!
//! | module | holds |
//! |---|---|
//! | [`mod@platform`] | the operations that phases need |
//! | `capabilities` | what launchpad can do on each platform |
//! | `choice` | which platform a host has |
//! | `linux` | the same for Linux, with what follows below |
//! | [`family`] | the table of systems, and how a host finds its row |
//! | [`mod@windows`] | the same for Windows, as scripts of PowerShell |
//! | [`paths`] | where files are on each of them |
//! | [`owned`] | the record, kept on the host, of what there is ours |
//! | [`environment`] | lines of /etc/environment |
//! | [`proxy`] | the engine's proxy settings: a systemd drop-in |
//! | [`daemon_json`] | the engine's configuration file |
//! | [`storage`] | the settings that decide where the engine finds its data |
//! | [`secret_files`] | files that hold nothing but a secret: licenses, access to clouds |
//! | [`repository`] | the package repository of the engine, and its key |
//! | [`mcr`] | installs the engine |
//! | `offline` | packages for hosts that reach no repository |
//! | `engine` | checks the settings of an engine, and restarts it |
//! | [`removal`] | removes the engine |
//! | [`docker`] | commands for the engine: registries, images, the swarm |
//! | [`image_copies`] | one host copies images from another |
//! | [`channel`] | which engines a channel of that repository has |
//! | [`sources`] | whether a host reaches the places that packages and images come from |
//! | [`ports`] | whether hosts reach ports of each other, and what opens them |
//! | [`diagnostics`] | what a host shows of itself when something is wrong |
//! | [`cleanup`] | removes what we have written beside the engine |
//! | [`action`] | what to do on a host, and doing it |

pub mod action;
mod capabilities;
pub mod channel;
mod choice;
pub mod cleanup;
pub mod daemon_json;
pub mod diagnostics;
pub mod docker;
mod engine;
pub mod environment;
pub mod family;
pub mod image_copies;
mod linux;
pub mod mcr;
mod offline;
pub mod owned;
pub mod paths;
pub mod platform;
pub mod ports;
pub mod proxy;
pub mod removal;
pub mod repository;
pub mod secret_files;
pub mod sources;
pub mod storage;
pub mod windows;

pub use action::{Action, ActionError, Boot, Next, carry_out, run};
pub use capabilities::Capabilities;
pub use choice::{System, capabilities, platform};
pub use owned::Owned;
pub use platform::Platform;
