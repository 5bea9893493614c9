//! Chooses the platform of a host. No other place does.

use rig::os::OsRelease;

use crate::capabilities::{self, Capabilities};
use crate::family::{Unsupported, select};
use crate::linux::Linux;
use crate::platform::Platform;
use crate::windows::{self, Windows};

/// What a host says of its system.
#[derive(Debug, Clone, Copy)]
pub struct System<'a> {
    /// The text of os-release.
    pub os_release: &'a str,
    /// The architecture, as `uname -m` names it.
    pub architecture: &'a str,
    /// Whether it is a container itself.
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
/// Fails where the engine is not made for the system or its processor.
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
