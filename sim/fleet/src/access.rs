//! Faults that affect connecting to a host or logging in to it.

use serde::{Deserialize, Serialize};

use crate::accounts;
use crate::files::Mount;
use crate::host::{Host, LoginShell, Sshd, SudoRequirement};

/// A connection or login problem of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
#[expect(
    missing_docs,
    reason = "contributing/scenarios.md describes each of them"
)]
pub enum AccessFault {
    Refused,
    Filtered,
    Reset,
    Silent,
    LoginRefused,
    HostKeyChanged,
    SudoPassword,
    Requiretty,
    ShellGreets,
    ShellEnds,
    OneSession,
    TwoSessions,
    ReadOnlyHome,
    NoexecTmp,
    NoForwarding,
}

/// Every kind of access problem.
pub const ACCESS_FAULTS: &[AccessFault] = &[
    AccessFault::Refused,
    AccessFault::Filtered,
    AccessFault::Reset,
    AccessFault::Silent,
    AccessFault::LoginRefused,
    AccessFault::HostKeyChanged,
    AccessFault::SudoPassword,
    AccessFault::Requiretty,
    AccessFault::ShellGreets,
    AccessFault::ShellEnds,
    AccessFault::OneSession,
    AccessFault::TwoSessions,
    AccessFault::ReadOnlyHome,
    AccessFault::NoexecTmp,
    AccessFault::NoForwarding,
];

impl AccessFault {
    /// Returns whether a run is expected to succeed despite this problem.
    pub fn is_harmless(self) -> bool {
        matches!(
            self,
            Self::ShellGreets
                | Self::OneSession
                | Self::TwoSessions
                | Self::ReadOnlyHome
                | Self::NoexecTmp
                | Self::NoForwarding
        )
    }

    /// Returns the sshd state that causes this problem, if the problem only affects new connections.
    pub(crate) fn sshd_state(self) -> Option<Sshd> {
        Some(match self {
            Self::Refused => Sshd::Down,
            Self::Filtered => Sshd::Filtered,
            Self::Reset => Sshd::Resets,
            Self::Silent => Sshd::Silent,
            Self::LoginRefused => Sshd::Rejects,
            Self::HostKeyChanged => Sshd::OtherKey,
            _ => return None,
        })
    }
}

pub(crate) fn set(host: &mut Host, trouble: AccessFault, is_there: bool) {
    if let Some(sshd) = trouble.sshd_state() {
        if is_there {
            host.sshd = sshd;
        } else if host.sshd == sshd {
            host.sshd = Sshd::Up;
        }
        return;
    }
    match trouble {
        AccessFault::SudoPassword => {
            host.sudo_requires = is_there.then_some(SudoRequirement::Password)
        }
        AccessFault::Requiretty => {
            host.sudo_requires = is_there.then_some(SudoRequirement::Terminal)
        }
        AccessFault::ShellGreets => host.login_shell = shell(is_there, LoginShell::Greets),
        AccessFault::ShellEnds => host.login_shell = shell(is_there, LoginShell::Ends),
        AccessFault::OneSession => host.max_sessions = if is_there { 1 } else { 10 },
        AccessFault::TwoSessions => host.max_sessions = if is_there { 2 } else { 10 },
        AccessFault::NoForwarding => host.forwards = !is_there,
        AccessFault::ReadOnlyHome => {
            if let Some(account) = accounts::account(&host.files, &host.login) {
                mount(host, &account.home, "ro,relatime", is_there);
            }
        }
        AccessFault::NoexecTmp => mount(host, "/tmp", "rw,noexec,relatime", is_there),
        _ => {}
    }
}

fn shell(is_there: bool, shell: LoginShell) -> LoginShell {
    if is_there { shell } else { LoginShell::Plain }
}

/// Mounts the file system under `point` again with `options`, or removes that mount if `is_there` is false.
fn mount(host: &mut Host, point: &str, options: &str, is_there: bool) {
    if !is_there {
        let is_ours = |mount: &Mount| mount.point == point && mount.options == options;
        if host.files.mounts().iter().any(is_ours) {
            host.files.unmount(point);
        }
        return;
    }
    if let Some(under) = host.files.mount_of(point).cloned() {
        host.files.mount(Mount {
            point: point.to_owned(),
            options: options.to_owned(),
            ..under
        });
    }
}
