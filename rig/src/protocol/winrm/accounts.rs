//! Keeps accounts from being locked: Windows locks an account after a few wrong passwords, and a
//! configuration can have the same password for many hosts.
//!
//! One host checks a password before it is sent to others with the same account. A rejected
//! password is not sent again. A password that was accepted before is tried a few more times, with
//! pauses: a host that has just booted rejects all logins for a while.

use std::collections::HashMap;
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use secrecy::{ExposeSecret as _, SecretString};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::Instant;

use super::WinRmError;

/// The pause before a host is asked again that has refused what was accepted before.
const PAUSE: Duration = Duration::from_secs(15);

/// How often in a row a password is refused, once it was accepted, before it counts as wrong. The
/// strictest policies lock an account after three.
const MOST_REFUSALS: u32 = 2;

/// What is known of the accounts of a run.
#[derive(Default)]
pub(super) struct Accounts {
    known: StdMutex<Vec<Known>>,
}

struct Known {
    user: String,
    password: SecretString,
    verdict: Arc<Mutex<Verdict>>,
}

#[derive(Debug)]
enum Verdict {
    /// It has not been tried yet.
    Unknown,
    /// A host has accepted it.
    Accepted {
        /// How often it was refused since.
        refusals: u32,
        /// When the hosts that have refused it since may be asked again.
        pauses: HashMap<String, Instant>,
    },
    /// This host has refused it.
    Refused { by: String },
}

/// Permission for one login.
pub(super) struct Turn {
    account: Arc<Mutex<Verdict>>,
    /// Held while it is not known whether the password is correct, so that there is only one attempt.
    alone: Option<OwnedMutexGuard<Verdict>>,
    user: String,
    target: String,
}

impl Accounts {
    /// Waits until a login may be tried.
    ///
    /// # Errors
    ///
    /// Fails where the password was refused before.
    pub(super) async fn turn(
        &self,
        user: &str,
        password: &SecretString,
        target: &str,
    ) -> Result<Turn, WinRmError> {
        let account = self.account(user, password);
        let verdict = Arc::clone(&account).lock_owned().await;
        let (user, target) = (user.to_owned(), target.to_owned());
        let is_certain = match &*verdict {
            Verdict::Unknown => false,
            Verdict::Refused { by } if *by == target => {
                return Err(WinRmError::Login { target, user });
            }
            Verdict::Refused { by } => {
                let by = by.clone();
                return Err(WinRmError::LoginNotTried { target, user, by });
            }
            Verdict::Accepted { refusals, pauses } => {
                if pauses.get(&target).is_some_and(|end| Instant::now() < *end) {
                    return Err(WinRmError::LoginNoLonger { target, user });
                }
                *refusals == 0
            }
        };
        Ok(Turn {
            account,
            alone: (!is_certain).then_some(verdict),
            user,
            target,
        })
    }

    fn account(&self, user: &str, password: &SecretString) -> Arc<Mutex<Verdict>> {
        // Windows takes the names of users in any case.
        let user = user.to_lowercase();
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |one: &&Known| {
            one.user == user && one.password.expose_secret() == password.expose_secret()
        };
        if let Some(one) = known.iter().find(is_same) {
            return Arc::clone(&one.verdict);
        }
        let verdict = Arc::new(Mutex::new(Verdict::Unknown));
        known.push(Known {
            user,
            password: password.clone(),
            verdict: Arc::clone(&verdict),
        });
        verdict
    }
}

impl Turn {
    /// The host has accepted the password.
    pub(super) fn accepted(self) {
        if let Some(mut verdict) = self.alone {
            *verdict = Verdict::Accepted {
                refusals: 0,
                pauses: HashMap::new(),
            };
        }
    }

    /// The host has refused the password; returns what that means.
    pub(super) async fn refused(self) -> WinRmError {
        let Self {
            account,
            alone,
            user,
            target,
        } = self;
        let mut verdict = match alone {
            Some(verdict) => verdict,
            None => account.lock_owned().await,
        };
        if let Verdict::Accepted { refusals, pauses } = &mut *verdict {
            *refusals += 1;
            pauses.insert(target.clone(), Instant::now() + PAUSE);
            if *refusals <= MOST_REFUSALS {
                return WinRmError::LoginNoLonger { target, user };
            }
        }
        *verdict = Verdict::Refused { by: target.clone() };
        WinRmError::Login { target, user }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::poll;

    fn password(text: &str) -> SecretString {
        SecretString::from(text)
    }

    #[tokio::test]
    async fn one_host_proves_a_password_before_the_others_try_it() {
        let accounts = Accounts::default();
        let secret = password("right");
        let first = accounts.turn("Anna", &secret, "a").await.unwrap();
        let mut second = Box::pin(accounts.turn("anna", &secret, "b"));
        assert!(poll!(&mut second).is_pending());

        first.accepted();

        let second = second.await.unwrap();
        let third = accounts.turn("anna", &secret, "c").await.unwrap();
        second.accepted();
        third.accepted();
    }

    #[tokio::test]
    async fn a_wrong_password_is_tried_once_for_all_hosts() {
        let accounts = Accounts::default();
        let secret = password("wrong");
        let first = accounts.turn("anna", &secret, "a").await.unwrap();

        let refused = first.refused().await;

        assert!(matches!(refused, WinRmError::Login { .. }));
        for target in ["a", "b"] {
            let again = accounts.turn("anna", &secret, target).await.err().unwrap();
            assert!(!again.is_transient(), "{again}");
        }
        assert!(accounts.turn("anna", &password("other"), "b").await.is_ok());
    }

    #[tokio::test]
    async fn who_gives_up_leaves_the_proof_to_the_next() {
        let accounts = Accounts::default();
        drop(accounts.turn("anna", &password("x"), "a").await.unwrap());

        assert!(accounts.turn("anna", &password("x"), "b").await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_that_boots_may_refuse_an_accepted_password_for_a_while() {
        let accounts = Accounts::default();
        let secret = password("right");
        accounts
            .turn("anna", &secret, "a")
            .await
            .unwrap()
            .accepted();
        let (started, mut tries) = (Instant::now(), 0);

        let last = loop {
            let error = match accounts.turn("anna", &secret, "a").await {
                Ok(turn) => {
                    tries += 1;
                    turn.refused().await
                }
                Err(error) => error,
            };
            if !error.is_transient() {
                break error;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        };

        assert!(matches!(last, WinRmError::Login { .. }));
        assert_eq!(tries, 3);
        assert!(started.elapsed() >= PAUSE * 2);
    }
}
