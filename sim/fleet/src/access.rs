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
pub enum Trouble {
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
pub const TROUBLES: &[Trouble] = &[
    Trouble::Refused,
    Trouble::Filtered,
    Trouble::Reset,
    Trouble::Silent,
    Trouble::LoginRefused,
    Trouble::HostKeyChanged,
    Trouble::SudoPassword,
    Trouble::Requiretty,
    Trouble::ShellGreets,
    Trouble::ShellEnds,
    Trouble::OneSession,
    Trouble::TwoSessions,
    Trouble::ReadOnlyHome,
    Trouble::NoexecTmp,
    Trouble::NoForwarding,
];

impl Trouble {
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
    pub(crate) fn is_of_sshd(self) -> Option<Sshd> {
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

pub(crate) fn set(host: &mut Host, trouble: Trouble, is_there: bool) {
    if let Some(sshd) = trouble.is_of_sshd() {
        if is_there {
            host.sshd = sshd;
        } else if host.sshd == sshd {
            host.sshd = Sshd::Up;
        }
        return;
    }
    match trouble {
        Trouble::SudoPassword => host.sudo_requires = is_there.then_some(SudoRequirement::Password),
        Trouble::Requiretty => host.sudo_requires = is_there.then_some(SudoRequirement::Terminal),
        Trouble::ShellGreets => host.login_shell = shell(is_there, LoginShell::Greets),
        Trouble::ShellEnds => host.login_shell = shell(is_there, LoginShell::Ends),
        Trouble::OneSession => host.max_sessions = if is_there { 1 } else { 10 },
        Trouble::TwoSessions => host.max_sessions = if is_there { 2 } else { 10 },
        Trouble::NoForwarding => host.forwards = !is_there,
        Trouble::ReadOnlyHome => {
            if let Some(account) = accounts::account(&host.files, &host.login) {
                mount(host, &account.home, "ro,relatime", is_there);
            }
        }
        Trouble::NoexecTmp => mount(host, "/tmp", "rw,noexec,relatime", is_there),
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
