//! Selects the platform of a host. No other module makes this choice.

use rig::os::OsRelease;

use super::Platform;
use super::capabilities::{self, Capabilities};
use crate::family::{Unsupported, select};
use crate::linux::Linux;
use crate::windows::{self, Windows};

/// The discovered facts that determine the platform.
#[derive(Debug, Clone, Copy)]
pub struct System<'a> {
    /// The content of os-release.
    pub os_release: &'a str,
    /// The output of `uname -m`.
    pub architecture: &'a str,
    /// Whether the host itself is a container.
    pub is_container: bool,
}

/// Returns the capabilities of a host, by the `ID` in its os-release.
pub fn capabilities(os_id: &str) -> &'static Capabilities {
    match os_id {
        windows::ID => &capabilities::WINDOWS,
        _ => &capabilities::LINUX,
    }
}

/// Returns the platform of a host.
///
/// # Errors
///
/// Fails if the operating system or the architecture is not supported.
pub fn platform(system: System<'_>) -> Result<Box<dyn Platform>, Unsupported> {
    let release = OsRelease::parse(system.os_release);
    if release.id == windows::ID {
        return Ok(Box::new(Windows::select(release, system.architecture)?));
    }
    let selection = select(system.os_release, system.architecture)?;
    Ok(Box::new(Linux {
        selection,
        is_container: system.is_container,
    }))
}
