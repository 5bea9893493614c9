//! A host that is known to run Linux.

use std::ops::Deref;

use config::Role;
use rig::Host;

/// A connected host that runs Linux. Functions that send POSIX scripts require it.
#[derive(Clone)]
pub struct LinuxHost(Host);

impl LinuxHost {
    /// Returns `None` for a worker, which may run Windows. Managers and MSR hosts always run Linux.
    pub(crate) fn of(host: &Host, role: Role) -> Option<Self> {
        match role {
            Role::Manager | Role::Msr => Some(Self(host.clone())),
            Role::Worker => None,
        }
    }
}

impl Deref for LinuxHost {
    type Target = Host;

    fn deref(&self) -> &Host {
        &self.0
    }
}
