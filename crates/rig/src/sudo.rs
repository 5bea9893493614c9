//! Answers the password prompt of sudo.
//!
//! The password is sent only after sudo has asked for it, and the program only after the root shell
//! has started. So the password is never the input of a command, and sudo never takes a line of a
//! program for another attempt.
//!
//! Accounts lock after a few failures. Therefore one host tests a password before the others get
//! it, and a host that has rejected it does not get it again.

use std::collections::HashMap;
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use secrecy::{ExposeSecret as _, SecretString};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Mutex;
use zeroize::Zeroizing;

use crate::command::posix::{SUDO_PROMPT, SUDO_READY};
use crate::connection::Process;
use crate::error::CommandError;
use crate::privilege::{NoPrivilege, PasswordFault};

/// Timeout for sudo to start the root shell. It may have to ask a directory service.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum amount of standard error to read while waiting for sudo.
const MAX_OUTPUT: usize = 64 << 10;

/// The sudo passwords of a run, and which hosts have accepted them. Cheap to clone.
#[derive(Clone, Default)]
pub struct SudoPasswords(Arc<StdMutex<Vec<Known>>>);

struct Known {
    password: SecretString,
    overall: Arc<Mutex<Verdict>>,
    hosts: HashMap<String, Arc<Mutex<Verdict>>>,
}

/// The sudo password of one host. Cheap to clone.
#[derive(Clone)]
pub struct SudoPassword {
    password: SecretString,
    host: String,
    /// The verdict of this host. It is locked during each attempt.
    own: Arc<Mutex<Verdict>>,
    /// The verdict for all hosts. It is locked during an attempt with an untested password.
    overall: Arc<Mutex<Verdict>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Verdict {
    #[default]
    Untested,
    Accepted,
    Rejected(NoPrivilege),
}

/// What sudo does next.
enum Turn {
    Asks,
    StartsShell,
    Exits,
}

impl SudoPasswords {
    /// Returns the handle with which `host` uses `password`.
    pub fn for_host(&self, host: &str, password: &SecretString) -> SudoPassword {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |known: &Known| known.password.expose_secret() == password.expose_secret();
        let index = all.iter().position(is_same).unwrap_or_else(|| {
            all.push(Known {
                password: password.clone(),
                overall: Arc::default(),
                hosts: HashMap::new(),
            });
            all.len() - 1
        });
        let known = &mut all[index];
        SudoPassword {
            password: password.clone(),
            host: host.to_owned(),
            own: Arc::clone(known.hosts.entry(host.to_owned()).or_default()),
            overall: Arc::clone(&known.overall),
        }
    }
}

impl SudoPassword {
    /// Starts sudo with `start`, and returns the process once its root shell waits for a program.
    ///
    /// sudo is not started if the password was rejected before: PAM counts an unanswered prompt as
    /// a failure, too.
    pub(crate) async fn authenticate(
        &self,
        shown: &str,
        start: impl Future<Output = Result<Process, CommandError>>,
    ) -> Result<Process, CommandError> {
        let refused = |source| CommandError::Privilege {
            command: shown.to_owned(),
            source,
        };
        let mut own = self.own.lock().await;
        let overall = self.overall.lock().await;
        for verdict in [&*own, &*overall] {
            if let Verdict::Rejected(reason) = verdict {
                return Err(refused(reason.clone()));
            }
        }
        let first = (*overall == Verdict::Untested).then_some(overall);
        let mut process = start.await?;
        let answered = tokio::time::timeout(TIMEOUT, self.answer(&mut process)).await;
        let (was_sent, turn, said) = answered.map_err(|_elapsed| CommandError::TimedOut {
            command: "sudo".to_owned(),
            limit: TIMEOUT,
        })?;
        let asks_again = matches!(turn, Turn::Asks);
        match turn {
            Turn::StartsShell if was_sent => {
                *own = Verdict::Accepted;
                if let Some(mut overall) = first {
                    *overall = Verdict::Accepted;
                }
                return Ok(process);
            }
            Turn::StartsShell => return Ok(process),
            Turn::Asks => drop(process),
            Turn::Exits => {
                // A lost connection is no verdict.
                let status = exit_status(process).await;
                status.map_err(|source| CommandError::Connection {
                    command: shown.to_owned(),
                    source,
                })?;
            }
        }
        let reason = NoPrivilege::of_sudo(&said, was_sent, asks_again);
        let for_others = match reason.password {
            Some(PasswordFault::Rejected) => Some(PasswordFault::RejectedBy(self.host.clone())),
            // The password was right if the root shell has started before it failed.
            Some(PasswordFault::Failed) if said.lines().any(|line| line.ends_with(SUDO_READY)) => {
                None
            }
            // An unknown message may be a rejection in another language.
            Some(PasswordFault::Failed) => Some(PasswordFault::FailedOn(self.host.clone())),
            _ => None,
        };
        if for_others.is_some() {
            let before = std::mem::replace(&mut *own, Verdict::Rejected(reason.clone()));
            if let Some(mut overall) = first {
                *overall = Verdict::Rejected(NoPrivilege {
                    password: for_others,
                    ..NoPrivilege::default()
                });
            } else if before == Verdict::Accepted {
                // The password may have changed everywhere, so the next host tests it alone.
                let mut overall = self.overall.lock().await;
                if *overall == Verdict::Accepted {
                    *overall = Verdict::Untested;
                }
            }
        }
        Err(refused(reason))
    }

    /// Returns whether sudo has asked this host for the password, and accepted it.
    pub(crate) async fn was_accepted(&self) -> bool {
        *self.own.lock().await == Verdict::Accepted
    }

    /// Answers the first prompt. Returns whether there was one, and what sudo did and said last.
    async fn answer(&self, process: &mut Process) -> (bool, Turn, String) {
        let (turn, said) = next_turn(process).await;
        if !matches!(turn, Turn::Asks) {
            return (false, turn, said);
        }
        let line = Zeroizing::new([self.password.expose_secret(), "\n"].concat());
        // If sudo has exited, the next read shows that.
        let _ = process.stdin.write_all(line.as_bytes()).await;
        let _ = process.stdin.flush().await;
        let (turn, said) = next_turn(process).await;
        (true, turn, said)
    }
}

/// Reads standard error until sudo asks, starts the shell, or exits. Also returns the complete lines.
///
/// Nothing is read ahead, because both sudo and the shell then wait for input.
async fn next_turn(process: &mut Process) -> (Turn, String) {
    let mut bytes = Vec::new();
    loop {
        let is_open = matches!(process.stderr.read_buf(&mut bytes).await, Ok(1..));
        let text = String::from_utf8_lossy(&bytes);
        let (lines, rest) = text.rsplit_once('\n').unwrap_or(("", &text));
        let turn = if rest.is_empty() && lines.ends_with(SUDO_READY) {
            Turn::StartsShell
        } else if !is_open || bytes.len() > MAX_OUTPUT {
            Turn::Exits
        } else if rest.contains(SUDO_PROMPT) {
            Turn::Asks
        } else {
            continue;
        };
        return (turn, lines.to_owned());
    }
}

/// Closes the streams of a process, and waits for it to exit.
async fn exit_status(process: Process) -> Result<(), crate::ConnectionError> {
    drop((process.stdin, process.stdout, process.stderr));
    let exited = tokio::time::timeout(TIMEOUT, process.exit).await;
    exited.map_or(Ok(()), |status| status.map(drop))
}

#[cfg(test)]
mod tests;
