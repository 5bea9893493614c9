//! Finds out how commands on a host become root.

use std::sync::PoisonError;
use std::time::Duration;

use super::{Host, Prepared};
use crate::command::{Command, Dialect, Effect};
use crate::error::CommandError;
use crate::privilege::{DETECT, Elevation, NoPrivilege, Privilege};
use crate::windows;

impl Host {
    /// Caches a privilege detection result obtained by another script.
    pub fn adopt_privilege(&self, found: Result<Privilege, NoPrivilege>) {
        *self.known_privilege() = Some(found);
    }

    fn known_privilege(&self) -> std::sync::MutexGuard<'_, Option<Result<Privilege, NoPrivilege>>> {
        let known = self.inner.privilege.lock();
        known.unwrap_or_else(PoisonError::into_inner)
    }

    /// Detects the privilege escalation method by trying each candidate. The result is cached.
    ///
    /// Fails if no method works or the host is unreachable.
    pub async fn privilege(&self) -> Result<Privilege, CommandError> {
        let known = self.known_privilege().clone();
        let found = match known {
            Some(found) => found,
            None => {
                let found = self.detect_privilege().await?;
                self.adopt_privilege(found.clone());
                found
            }
        };
        found.map_err(|source| CommandError::Privilege {
            command: "id -u".to_owned(),
            source,
        })
    }

    /// Returns whether the host has a password for sudo. Scripts that look for a way to become root
    /// on their own cannot use it, so ask [`Host::privilege`] first.
    pub fn has_sudo_password(&self) -> bool {
        self.inner.options.sudo_password.is_some()
    }

    /// Prepares a script that begins with [`TRY`](crate::privilege::TRY) for this host.
    pub(crate) fn privilege_script(&self, script: &str) -> String {
        let has_password = if self.has_sudo_password() { "yes" } else { "" };
        format!("has_password={has_password}\n{script}")
    }

    async fn detect_privilege(&self) -> Result<Result<Privilege, NoPrivilege>, CommandError> {
        let command = Command::script(self.privilege_script(DETECT), Effect::Read)
            .on_windows(&windows::DETECT_PRIVILEGE)
            .title("find out how to become root")
            .timeout(Duration::from_secs(30));
        let found = Privilege::detected(&self.run(command).await?.stdout_text());
        let has_sudo = found.as_ref().is_err_and(|refusal| refusal.sudo.is_some());
        let password = self.inner.options.sudo_password.as_ref();
        let Some(password) = password.filter(|_| has_sudo) else {
            return Ok(found);
        };
        let command = Command::read("true")
            .title("test the sudo password")
            .timeout(Duration::from_secs(30));
        let test = Prepared {
            shown: self.shown(&command),
            command,
            elevation: self.elevation(Privilege::SudoWithPassword),
        };
        match self.dispatch_in(Dialect::Posix, &test, &mut |_| {}).await {
            Ok(_) if password.was_accepted().await => Ok(Ok(Privilege::SudoWithPassword)),
            // sudo has not asked, although it was told to ignore cached credentials.
            Ok(_) => Ok(Ok(Privilege::Sudo)),
            // The root shell may not start programs, as with `noexec`.
            Err(CommandError::NoShell { printed, .. }) => {
                Ok(Err(NoPrivilege::of_sudo(&printed, true, false)))
            }
            Err(CommandError::Privilege { source, .. }) => Ok(Err(source)),
            Err(error) => Err(error),
        }
    }

    pub(super) fn elevation(&self, privilege: Privilege) -> Elevation {
        let password = self.inner.options.sudo_password.clone();
        Elevation {
            privilege: Some(privilege),
            password: password.filter(|_| privilege == Privilege::SudoWithPassword),
        }
    }
}
