//! The supported operating systems, and the commands that launchpad runs on each.
//!
//! Functions take the output of discovery and return commands and [`Action`]s. Only [`carry_out`]
//! and [`run`] perform I/O.
//!
//! | module | contents |
//! |---|---|
//! | [`mod@platform`] | the operations that phases need, and the selection of a host's platform |
//! | `linux`, [`mod@windows`] | the implementations, with one file for each trait |
//! | [`family`] | the table of Linux distributions |
//! | [`paths`] | file locations on each platform |
//! | [`owned`] | the record of the files, settings and packages that launchpad owns on a host |
//! | `settings` | `daemon.json`, the engine's service, storage settings, environment variables, proxies, secret files |
//! | [`repository`], [`channel`] | the engine's package repository, and the versions in a channel |
//! | [`download`] | the packages of an upgrade, fetched before the downtime |
//! | [`updates`] | the updates of the operating system, and the reasons for a reboot |
//! | [`holds`], [`package_sources`] | held packages, and the repositories that a host already has |
//! | [`sources`], [`ports`] | connectivity to repositories, registries and other hosts |
//! | [`overlay`] | connectivity through the overlay network of a swarm |
//! | [`container_start`] | whether a host can start a container |
//! | [`image_copies`] | commands that copy images between hosts |
//! | [`diagnostics`] | the parser for the logs and state of a host |
//! | [`action`] | changes to a host, and their execution |

pub mod action;
mod boot;
pub mod channel;
pub mod container_start;
pub mod diagnostics;
pub mod family;
pub mod holds;
pub mod image_copies;
mod linux;
pub mod overlay;
pub mod owned;
pub mod package_sources;
pub mod paths;
pub mod pins;
pub mod platform;
pub mod ports;
pub mod repository;
mod settings;
pub mod sources;
pub mod windows;

pub use action::{Action, ActionError, Next, carry_out, run};
pub use boot::Boot;
pub use linux::{docker, download, mcr, removal, updates};
pub use owned::Owned;
pub use platform::{Capabilities, Platform, System, capabilities, platform};
pub use settings::{daemon_json, environment, proxy, secret_files, service, storage};
