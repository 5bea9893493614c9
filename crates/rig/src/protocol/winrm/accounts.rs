//! Prevents account lockout. Windows locks an account after a few failed logins, and a
//! configuration can use the same password for many hosts.
//!
//! A password is verified on one host before it is sent to other hosts with the same account. A
//! rejected password is not sent again. A previously accepted password is retried a few times with
//! a delay, because a host rejects all logins for a while after booting.

use std::collections::HashMap;
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use secrecy::{ExposeSecret as _, SecretString};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::Instant;

use super::WinRmError;

/// Delay before retrying a host that rejected a previously accepted password.
const RETRY_DELAY: Duration = Duration::from_secs(15);

/// Number of consecutive rejections of a previously accepted password to tolerate. The strictest
/// policies lock an account after three.
const MAX_REJECTIONS: u32 = 2;

/// The login state of all accounts in a run.
#[derive(Default)]
pub(super) struct Accounts {
    known: StdMutex<Vec<Entry>>,
}

struct Entry {
    user: String,
    password: SecretString,
    state: Arc<Mutex<PasswordState>>,
}

#[derive(Debug)]
enum PasswordState {
    /// The password has not been tried yet.
    Unknown,
    /// A host has accepted the password.
    Accepted {
        /// Number of rejections since the password was last accepted.
        refusals: u32,
        /// The earliest retry time for each host that rejected the password after it was accepted.
        pauses: HashMap<String, Instant>,
    },
    /// The password was rejected by the host named in `by`.
    Refused { by: String },
}

/// Permission for one login attempt.
pub(super) struct LoginPermit {
    account: Arc<Mutex<PasswordState>>,
    /// Held while the password is unverified, to prevent concurrent attempts.
    exclusive: Option<OwnedMutexGuard<PasswordState>>,
    user: String,
    target: String,
}

impl Accounts {
    /// Waits until a login may be attempted. Fails if the password was already rejected.
    pub(super) async fn permit(
        &self,
        user: &str,
        password: &SecretString,
        target: &str,
    ) -> Result<LoginPermit, WinRmError> {
        let account = self.account(user, password);
        let state = Arc::clone(&account).lock_owned().await;
        let (user, target) = (user.to_owned(), target.to_owned());
        let is_certain = match &*state {
            PasswordState::Unknown => false,
            PasswordState::Refused { by } if *by == target => {
                return Err(WinRmError::Login { target, user });
            }
            PasswordState::Refused { by } => {
                let by = by.clone();
                return Err(WinRmError::LoginNotTried { target, user, by });
            }
            PasswordState::Accepted { refusals, pauses } => {
                if pauses.get(&target).is_some_and(|end| Instant::now() < *end) {
                    return Err(WinRmError::LoginNoLonger { target, user });
                }
                *refusals == 0
            }
        };
        Ok(LoginPermit {
            account,
            exclusive: (!is_certain).then_some(state),
            user,
            target,
        })
    }

    fn account(&self, user: &str, password: &SecretString) -> Arc<Mutex<PasswordState>> {
        // User names are case-insensitive on Windows.
        let user = user.to_lowercase();
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |one: &&Entry| {
            one.user == user && one.password.expose_secret() == password.expose_secret()
        };
        if let Some(one) = known.iter().find(is_same) {
            return Arc::clone(&one.state);
        }
        let state = Arc::new(Mutex::new(PasswordState::Unknown));
        known.push(Entry {
            user,
            password: password.clone(),
            state: Arc::clone(&state),
        });
        state
    }
}

impl LoginPermit {
    /// Records that the host accepted the password.
    pub(super) fn accepted(self) {
        if let Some(mut state) = self.exclusive {
            *state = PasswordState::Accepted {
                refusals: 0,
                pauses: HashMap::new(),
            };
        }
    }

    /// Records that the host rejected the password, and returns the error to report.
    pub(super) async fn refused(self) -> WinRmError {
        let Self {
            account,
            exclusive,
            user,
            target,
        } = self;
        let mut state = match exclusive {
            Some(state) => state,
            None => account.lock_owned().await,
        };
        if let PasswordState::Accepted { refusals, pauses } = &mut *state {
            *refusals += 1;
            pauses.insert(target.clone(), Instant::now() + RETRY_DELAY);
            if *refusals <= MAX_REJECTIONS {
                return WinRmError::LoginNoLonger { target, user };
            }
        }
        *state = PasswordState::Refused { by: target.clone() };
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
    async fn a_password_is_verified_on_one_host_first() {
        let accounts = Accounts::default();
        let secret = password("right");
        let first = accounts.permit("Anna", &secret, "a").await.unwrap();
        let mut second = Box::pin(accounts.permit("anna", &secret, "b"));
        assert!(poll!(&mut second).is_pending());

        first.accepted();

        let second = second.await.unwrap();
        let third = accounts.permit("anna", &secret, "c").await.unwrap();
        second.accepted();
        third.accepted();
    }

    #[tokio::test]
    async fn wrong_password_is_tried_on_only_one_host() {
        let accounts = Accounts::default();
        let secret = password("wrong");
        let first = accounts.permit("anna", &secret, "a").await.unwrap();

        let refused = first.refused().await;

        assert!(matches!(refused, WinRmError::Login { .. }));
        for target in ["a", "b"] {
            let again = accounts
                .permit("anna", &secret, target)
                .await
                .err()
                .unwrap();
            assert!(!again.is_transient(), "{again}");
        }
        assert!(
            accounts
                .permit("anna", &password("other"), "b")
                .await
                .is_ok()
        );
    }

    #[tokio::test]
    async fn a_cancelled_attempt_unblocks_the_next_host() {
        let accounts = Accounts::default();
        drop(accounts.permit("anna", &password("x"), "a").await.unwrap());

        assert!(accounts.permit("anna", &password("x"), "b").await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_previously_accepted_password_is_retried_with_delays() {
        let accounts = Accounts::default();
        let secret = password("right");
        accounts
            .permit("anna", &secret, "a")
            .await
            .unwrap()
            .accepted();
        let (started, mut tries) = (Instant::now(), 0);

        let last = loop {
            let error = match accounts.permit("anna", &secret, "a").await {
                Ok(permit) => {
                    tries += 1;
                    permit.refused().await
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
        assert!(started.elapsed() >= RETRY_DELAY * 2);
    }
}
