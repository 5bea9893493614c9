//! Password prompts. Passwords are opt-in and are only stored in memory.

use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::PoisonError;

use async_trait::async_trait;
use secrecy::SecretString;

/// A request for a password or other authentication input.
#[derive(Debug, Clone, Copy)]
pub struct PasswordQuestion<'a> {
    /// Login user.
    pub user: &'a str,
    /// `host:port`.
    pub target: &'a str,
    /// The server's prompt, or `None` for a password request.
    pub prompt: Option<&'a str>,
    /// Whether the previous answer was wrong.
    pub again: bool,
}

/// Provides passwords and answers to other server prompts.
#[async_trait]
pub trait AskPassword: Send + Sync {
    /// Returns the answer, or `None` if prompting is not possible or the user declines.
    async fn ask(&self, question: &PasswordQuestion<'_>) -> Option<SecretString>;
}

/// A single password for all hosts, typically from an environment variable. Other prompts are not
/// answered.
pub struct FixedPassword(pub SecretString);

#[async_trait]
impl AskPassword for FixedPassword {
    async fn ask(&self, question: &PasswordQuestion<'_>) -> Option<SecretString> {
        let fits = question.prompt.is_none() && !question.again;
        fits.then(|| self.0.clone())
    }
}

/// A cache of entered passwords.
#[derive(Default)]
pub(super) struct Passwords {
    kept: Mutex<HashMap<String, SecretString>>,
    /// Serializes prompts, since there is only one terminal.
    asking: tokio::sync::Mutex<()>,
}

impl Passwords {
    /// Returns the password for `user` on `target`, prompting only if it is not cached.
    pub(super) async fn find(
        &self,
        ask: &dyn AskPassword,
        question: PasswordQuestion<'_>,
    ) -> Option<SecretString> {
        let key = format!("{}@{}", question.user, question.target);
        let _asking = self.asking.lock().await;
        if question.again {
            self.lock().remove(&key);
        } else if let Some(known) = self.lock().get(&key) {
            return Some(known.clone());
        }
        let password = ask.ask(&question).await?;
        self.lock().insert(key, password.clone());
        Some(password)
    }

    /// Prompts without caching the answer.
    pub(super) async fn ask(
        &self,
        ask: &dyn AskPassword,
        question: PasswordQuestion<'_>,
    ) -> Option<SecretString> {
        let _asking = self.asking.lock().await;
        ask.ask(&question).await
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<String, SecretString>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
