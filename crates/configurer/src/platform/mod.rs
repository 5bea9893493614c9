//! The operations that phases need from an operating system, with one trait for each concern.
//!
//! Operations return commands or actions. The caller executes them and reports failures. Operations
//! that only managers need are not part of a platform, because managers always run Linux.

mod capabilities;
mod choice;
mod docker;
mod engine;
mod environment;
mod offline;
mod packages;
mod removal;
mod system;

use std::fmt;

pub use capabilities::Capabilities;
pub use choice::{System, capabilities, platform};
pub use docker::{DockerOps, RegistryLogin};
pub use engine::EngineOps;
pub use environment::EnvironmentOps;
pub use offline::OfflineOps;
pub use packages::{PackageConflict, PackageOps, Packages};
pub use removal::{OwnedFiles, Removal, RemovalOps};
pub use system::{Support, SystemOps};

/// All operations for one host. Callers of `dyn Platform` need not import the other traits.
pub trait Platform:
    SystemOps
    + PackageOps
    + OfflineOps
    + EngineOps
    + EnvironmentOps
    + DockerOps
    + RemovalOps
    + fmt::Debug
    + Send
    + Sync
{
}
