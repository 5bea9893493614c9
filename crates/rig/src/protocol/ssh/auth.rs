//! User authentication: tries each method in turn and records the result of each attempt.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use russh::client::{AuthResult, Handle, KeyboardInteractiveAuthResponse, Prompt};
use russh::keys::{HashAlg, PrivateKeyWithHashAlg};
use russh::{MethodKind, MethodSet};
use secrecy::ExposeSecret as _;

use super::agent::{self, SigningQueue};
use super::algorithms::Algorithms;
use super::channel::Shared;
use super::config::Methods;
use super::handshake::Client;
use super::offers::{Credential, Offer, Signer};
use super::passwords::{AskPassword, PasswordQuestion, Passwords};
use super::signing::{SignError, SigningKey};
use crate::connection::{ConnectError, LoginNotices};
use crate::observer::printable;

/// The supported methods, in OpenSSH's order.
const KNOWN: [MethodKind; 3] = [
    MethodKind::PublicKey,
    MethodKind::KeyboardInteractive,
    MethodKind::Password,
];
/// Maximum number of authentication rounds, so that a server cannot prompt indefinitely.
const MAX_ROUNDS: usize = 16;
/// The message that sshd sends when MaxAuthTries is reached.
const TOO_MANY: &str = "Too many authentication failures";

const RENEW: &str =
    "get a new certificate from your certificate authority, and run the command again";
const CHECK_AGENT: &str = "unlock the agent, or confirm its prompt. A key that `ssh-add -h` \
                           restricts to some hosts works only with `openSSH:` instead of `ssh:`";

/// The password provider and the password cache.
#[derive(Clone, Copy)]
pub(super) struct PasswordSource<'a> {
    pub(super) ask: &'a dyn AskPassword,
    pub(super) kept: &'a Passwords,
}

/// Parameters for a login.
pub(super) struct Login<'a> {
    pub(super) user: &'a str,
    pub(super) target: &'a str,
    pub(super) shared: &'a Shared,
    pub(super) methods: &'a Methods,
    pub(super) algorithms: &'a Algorithms,
    pub(super) offer: &'a Offer,
    pub(super) queue: &'a SigningQueue,
    pub(super) notices: &'a LoginNotices,
    pub(super) limit: Duration,
    pub(super) now: SystemTime,
    /// `None` if password authentication is disabled.
    pub(super) passwords: Option<PasswordSource<'a>>,
}

impl Login<'_> {
    /// Returns the methods to try, in order of preference.
    fn order(&self) -> Vec<MethodKind> {
        let is_allowed = |method: &MethodKind| match method {
            MethodKind::PublicKey => self.methods.public_key,
            MethodKind::KeyboardInteractive => {
                self.methods.keyboard_interactive && self.passwords.is_some()
            }
            MethodKind::Password => self.methods.password && self.passwords.is_some(),
            MethodKind::None | MethodKind::HostBased | MethodKind::GssapiWithMic => false,
        };
        let known = |name: &String| KNOWN.into_iter().find(|method| name_of(method) == *name);
        let order: Vec<MethodKind> = match &self.methods.preferred {
            Some(names) => names.iter().filter_map(known).collect(),
            None => KNOWN.to_vec(),
        };
        order.into_iter().filter(is_allowed).collect()
    }

    /// Shows each message after which the server stays silent.
    async fn show_pending_messages(&self) -> Infallible {
        let mut messages = self.shared.pending_message.subscribe();
        loop {
            let message = messages.borrow_and_update().clone();
            let change = tokio::time::timeout(LoginNotices::DELAY, messages.changed()).await;
            if change.is_ok() {
                continue;
            }
            if let Some(message) = message {
                self.notices.show(self.target, &message);
            }
            if messages.changed().await.is_err() {
                pending::<()>().await;
            }
        }
    }

    fn timed_out(&self) -> ConnectError {
        let (target, limit) = (self.target.to_owned(), self.limit);
        match self.shared.pending_message.borrow().clone() {
            Some(message) => ConnectError::LoginPending {
                target,
                message,
                limit,
            },
            None => ConnectError::TimedOut {
                target,
                stage: "authentication",
                limit,
            },
        }
    }
}

fn name_of(method: &MethodKind) -> String {
    String::from(method)
}

/// The result of one authentication attempt.
enum Answer {
    Accepted,
    Refused {
        remaining: MethodSet,
        is_partial: bool,
    },
    /// The attempt was skipped or aborted.
    Skipped(String),
}

impl From<AuthResult> for Answer {
    fn from(result: AuthResult) -> Self {
        match result {
            AuthResult::Success => Self::Accepted,
            AuthResult::Failure {
                remaining_methods,
                partial_success,
            } => Self::Refused {
                remaining: remaining_methods,
                is_partial: partial_success,
            },
        }
    }
}

/// The next step after an attempt.
enum Next {
    Done,
    /// Continue with the same method.
    Continue,
    /// The method is exhausted, or the server does not allow it.
    OtherMethod,
    /// Partial success: the server requires further authentication.
    Again,
}

/// The state of a login in progress.
struct Attempt<'a> {
    login: &'a Login<'a>,
    handle: &'a mut Handle<Client>,
    agent: Option<agent::Client>,
    /// Number of keys offered so far.
    offered: usize,
    /// Whether the server has refused a key and kept the connection open.
    has_refused_key: bool,
    /// Number of passwords sent so far.
    given: u32,
    tried: Vec<String>,
    /// The most recently accepted credential.
    accepted: Accepted,
    /// The methods that the server still allows, or `None` until it reports them.
    remaining: Option<MethodSet>,
    rsa: Option<Option<HashAlg>>,
    /// A hint about one of the offered keys.
    remedy: Option<&'static str>,
}

/// What the server has accepted.
#[derive(Default)]
pub(super) struct Accepted {
    pub(super) description: String,
    /// The fingerprint of a key without a certificate.
    pub(super) key: Option<String>,
}

/// Logs in and describes the accepted credential. On failure, the error lists all attempts.
pub(super) async fn log_in(
    login: &Login<'_>,
    handle: &mut Handle<Client>,
    agent: Option<agent::Client>,
) -> Result<Accepted, ConnectError> {
    tokio::select! {
        result = try_methods(login, handle, agent) => result,
        () = login.queue.idle_for(login.limit) => Err(login.timed_out()),
        never = login.show_pending_messages() => match never {},
    }
}

async fn try_methods(
    login: &Login<'_>,
    handle: &mut Handle<Client>,
    agent: Option<agent::Client>,
) -> Result<Accepted, ConnectError> {
    let mut attempt = Attempt {
        login,
        handle,
        agent,
        offered: 0,
        has_refused_key: false,
        given: 0,
        tried: Vec::new(),
        accepted: Accepted::default(),
        remaining: None,
        rsa: None,
        remedy: None,
    };
    if attempt.is_accepted_without_key().await {
        return Ok(Accepted {
            description: "nothing: the host asks for no key".to_owned(),
            key: None,
        });
    }
    // Another round only starts after a partial success.
    for _ in 0..MAX_ROUNDS {
        match attempt.round().await {
            Next::Done => return Ok(attempt.accepted),
            Next::Again => {}
            Next::Continue | Next::OtherMethod => break,
        }
    }
    Err(attempt.error())
}

impl Attempt<'_> {
    /// Tries each method once.
    async fn round(&mut self) -> Next {
        for method in self.login.order() {
            let is_wanted = |remaining: &MethodSet| remaining.contains(&method);
            if self.handle.is_closed() || !self.remaining.as_ref().is_none_or(is_wanted) {
                continue;
            }
            let next = match method {
                MethodKind::PublicKey => self.keys().await,
                MethodKind::KeyboardInteractive => self.interactive().await,
                _ => self.password().await,
            };
            match next {
                Next::Done | Next::Again => return next,
                Next::Continue | Next::OtherMethod => {}
            }
        }
        Next::OtherMethod
    }

    /// Tries the method `none`, as OpenSSH does first. A server that needs no key accepts it, and
    /// any other lists its methods, so that no password is sent needlessly.
    async fn is_accepted_without_key(&mut self) -> bool {
        let answer = self.handle.authenticate_none(self.login.user).await;
        self.login.shared.pending_message.send_replace(None);
        match answer {
            Ok(AuthResult::Success) => return true,
            Ok(AuthResult::Failure {
                remaining_methods, ..
            }) => self.remaining = Some(remaining_methods).filter(|methods| !methods.is_empty()),
            // Ignore the error: the connection has ended, which `error` reports.
            Err(_error) => {}
        }
        false
    }

    /// Records the result of an attempt and decides the next step.
    fn record_result(&mut self, method: MethodKind, what: String, answer: Answer) -> Next {
        self.login.shared.pending_message.send_replace(None);
        match answer {
            Answer::Accepted => {
                self.accepted.description = what;
                Next::Done
            }
            Answer::Skipped(why) => {
                self.tried.push(format!("{what}: {why}"));
                Next::Continue
            }
            Answer::Refused {
                remaining,
                is_partial,
            } => {
                let partly = if is_partial {
                    ": accepted, but not enough"
                } else {
                    ""
                };
                self.tried.push(format!("{what}{partly}"));
                // An empty method list means that the connection has closed.
                if remaining.is_empty() {
                    return Next::OtherMethod;
                }
                self.has_refused_key |= method == MethodKind::PublicKey;
                let can_continue = remaining.contains(&method);
                self.remaining = Some(remaining);
                match (is_partial, can_continue) {
                    (true, _) => Next::Again,
                    (false, true) => Next::Continue,
                    (false, false) => Next::OtherMethod,
                }
            }
        }
    }

    /// Offers each key in turn.
    async fn keys(&mut self) -> Next {
        let offer = self.login.offer;
        while let Some(credential) = offer.credentials.get(self.offered) {
            self.offered += 1;
            let answer = self.key(credential).await;
            let mut what = credential.describe();
            if !matches!(answer, Answer::Accepted) && credential.has_expired(self.login.now) {
                what.push_str(", which has expired");
                self.remedy = Some(RENEW);
            }
            let next = self.record_result(MethodKind::PublicKey, what, answer);
            if matches!(next, Next::Done | Next::Again) && credential.certificate.is_none() {
                self.accepted.key = Some(credential.fingerprint());
            }
            if !matches!(next, Next::Continue) || self.handle.is_closed() {
                return next;
            }
        }
        Next::OtherMethod
    }

    async fn key(&mut self, credential: &Credential) -> Answer {
        let is_rsa = credential.algorithm().is_rsa();
        let mut hash = None;
        if is_rsa {
            let (algorithms, server) = (self.login.algorithms, self.rsa_hash().await);
            let is_certificate = credential.certificate.is_some();
            hash = server.and_then(|server| algorithms.rsa_hash(server, is_certificate));
            if hash.is_none() && !self.login.algorithms.accepts_sha1() {
                let why = "the server accepts RSA keys with SHA-1 only";
                return Answer::Skipped(why.to_owned());
            }
        }
        let (agent, queue) = (self.agent.as_mut(), self.login.queue);
        let Some(mut signing_key) = SigningKey::new(&credential.signer, agent, queue) else {
            return Answer::Skipped("the agent is gone".to_owned());
        };
        let user = self.login.user;
        let explain = |error: SignError| {
            if matches!(error, SignError::Refused) {
                self.remedy = Some(CHECK_AGENT);
            }
            error.to_string()
        };
        let result = match (&credential.certificate, &credential.signer) {
            // Sign with a local key right away to save a round trip. An agent or smart card may
            // prompt the user, so for those, first check that the server accepts the key.
            (None, Signer::Key(key)) => {
                let key = PrivateKeyWithHashAlg::new(Arc::clone(key), hash);
                let answer = self.handle.authenticate_publickey(user, key).await;
                answer.map_err(|error| error.to_string())
            }
            (Some(certificate), _) => {
                let certificate = (**certificate).clone();
                self.handle
                    .authenticate_certificate_with(user, certificate, hash, &mut signing_key)
                    .await
                    .map_err(explain)
            }
            (None, Signer::Agent(_)) => {
                let key = signing_key.public_key();
                self.handle
                    .authenticate_publickey_with(user, key, hash, &mut signing_key)
                    .await
                    .map_err(explain)
            }
        };
        match result {
            Ok(result) => result.into(),
            Err(why) => Answer::Skipped(why),
        }
    }

    /// Returns the hash for RSA signatures, or `None` if the server requires SHA-1.
    async fn rsa_hash(&mut self) -> Option<HashAlg> {
        if let Some(known) = self.rsa {
            return known;
        }
        let hash = match self.handle.best_supported_rsa_hash().await {
            Ok(Some(hash)) => hash,
            // The server did not advertise a hash. All servers still in use support SHA-256.
            Ok(None) | Err(_) => Some(HashAlg::Sha256),
        };
        self.rsa = Some(hash);
        hash
    }

    async fn password(&mut self) -> Next {
        while self.given < self.login.methods.prompts {
            let Some(password) = self.give_password().await else {
                return Next::OtherMethod;
            };
            let password = password.expose_secret().to_owned();
            let user = self.login.user;
            let answer = match self.handle.authenticate_password(user, password).await {
                Ok(result) => result.into(),
                Err(error) => Answer::Skipped(error.to_string()),
            };
            let next = self.record_result(MethodKind::Password, "a password".to_owned(), answer);
            if !matches!(next, Next::Continue) || self.handle.is_closed() {
                return next;
            }
        }
        Next::OtherMethod
    }

    async fn interactive(&mut self) -> Next {
        while self.given < self.login.methods.prompts {
            let before = self.given;
            let answer = self.dialogue().await;
            let what = "keyboard-interactive".to_owned();
            let was_asked = self.given > before;
            let is_skipped = matches!(answer, Answer::Skipped(_));
            let next = self.record_result(MethodKind::KeyboardInteractive, what, answer);
            // If no prompt was answered, a retry would have the same result.
            let is_over = is_skipped || !was_asked || self.handle.is_closed();
            if !matches!(next, Next::Continue) || is_over {
                return match next {
                    Next::Continue => Next::OtherMethod,
                    next => next,
                };
            }
        }
        Next::OtherMethod
    }

    /// Runs one keyboard-interactive exchange.
    async fn dialogue(&mut self) -> Answer {
        let user = self.login.user;
        let started = self
            .handle
            .authenticate_keyboard_interactive_start(user, None);
        let mut response = started.await;
        for _ in 0..MAX_ROUNDS {
            let prompts = match response {
                Ok(KeyboardInteractiveAuthResponse::Success) => return Answer::Accepted,
                Ok(KeyboardInteractiveAuthResponse::Failure {
                    remaining_methods,
                    partial_success,
                }) => {
                    return Answer::Refused {
                        remaining: remaining_methods,
                        is_partial: partial_success,
                    };
                }
                Ok(KeyboardInteractiveAuthResponse::InfoRequest { prompts, .. }) => prompts,
                Err(error) => return Answer::Skipped(error.to_string()),
            };
            let mut answers = Vec::new();
            let mut unanswered = None;
            for prompt in &prompts {
                match self.answer(prompt).await {
                    Some(answer) => answers.push(answer),
                    None => {
                        unanswered = Some(plain(&prompt.prompt));
                        answers.push(String::new());
                    }
                }
            }
            // Respond even if the answers are empty: the server requires a response before another
            // method can be tried.
            let respond = self
                .handle
                .authenticate_keyboard_interactive_respond(answers);
            response = respond.await;
            if let Some(prompt) = unanswered {
                match &response {
                    Ok(KeyboardInteractiveAuthResponse::Success) => return Answer::Accepted,
                    Ok(KeyboardInteractiveAuthResponse::Failure {
                        remaining_methods, ..
                    }) => self.remaining = Some(remaining_methods.clone()),
                    Ok(KeyboardInteractiveAuthResponse::InfoRequest { .. }) | Err(_) => {}
                }
                return Answer::Skipped(format!("no answer to `{prompt}`"));
            }
        }
        Answer::Skipped("the host sent too many prompts".to_owned())
    }

    async fn answer(&mut self, prompt: &Prompt) -> Option<String> {
        let text = plain(&prompt.prompt);
        if !prompt.echo && text.to_lowercase().contains("password") {
            let password = self.give_password().await?;
            return Some(password.expose_secret().to_owned());
        }
        let source = self.login.passwords?;
        let question = PasswordQuestion {
            user: self.login.user,
            target: self.login.target,
            prompt: Some(&text),
            again: false,
        };
        let answer = source.kept.ask(source.ask, question).await?;
        self.given += 1;
        Some(answer.expose_secret().to_owned())
    }

    async fn give_password(&mut self) -> Option<secrecy::SecretString> {
        let source = self.login.passwords?;
        let question = PasswordQuestion {
            user: self.login.user,
            target: self.login.target,
            prompt: None,
            again: self.given > 0,
        };
        let password = source.kept.find(source.ask, question).await;
        if password.is_some() {
            self.given += 1;
        }
        password
    }

    /// Builds an error that lists the attempts and the server's response.
    fn error(mut self) -> ConnectError {
        let (user, target) = (self.login.user.to_owned(), self.login.target.to_owned());
        let ended = self.handle.is_closed().then(|| {
            let reason = self.login.shared.reason();
            reason.unwrap_or_else(|| "it closed the connection".to_owned())
        });
        if let Some(reason) = ended.as_ref().filter(|reason| reason.contains(TOO_MANY)) {
            let left = self.login.offer.credentials.len() - self.offered;
            return ConnectError::TooManyAttempts {
                user,
                target,
                attempts: self.tried.len(),
                left,
                reason: reason.clone(),
            };
        }
        let message = self.login.shared.login_message();
        // This error is retried, so it must not follow a password: that could lock the account.
        let has_only_offered_keys = self.offered > 0 && self.given == 0;
        if let Some(reason) = &ended
            && has_only_offered_keys
            && (!self.has_refused_key || message.is_some())
        {
            let reason = message.unwrap_or_else(|| reason.clone());
            return ConnectError::LoginDenied { target, reason };
        }
        if let (None, Some(reason)) = (&self.remaining, &ended) {
            let reason = reason.clone();
            return match message {
                Some(reason) => ConnectError::LoginDenied { target, reason },
                None => ConnectError::ResetBeforeAuth { target, reason },
            };
        }
        if let Some(reason) = self.login.offer.lack_of_credentials.clone() {
            return match self.login.offer.agent_fault.clone() {
                Some(agent) => ConnectError::Agent {
                    agent,
                    user,
                    target,
                    tried: reason,
                },
                None => ConnectError::NoCredentials {
                    user,
                    target,
                    reason,
                },
            };
        }
        let methods: Vec<String> = match &self.remaining {
            Some(methods) => methods.iter().map(name_of).collect(),
            None => vec!["no supported method".to_owned()],
        };
        let mut accepted = methods.join(", ");
        if let Some(reason) = ended {
            accepted = format!("{accepted} ({reason})");
        }
        if let Some(message) = message {
            accepted = format!("{accepted}; {message}");
        }
        let skipped = &self.login.offer.skipped;
        if !skipped.is_empty() {
            let text = format!("not used: {}", skipped.join(", "));
            self.tried.push(text);
        }
        let tried = self.tried.join("; ");
        match &self.login.offer.agent_fault {
            Some(agent) => ConnectError::Agent {
                agent: agent.clone(),
                user,
                target,
                tried: if tried.is_empty() {
                    "no key".to_owned()
                } else {
                    tried
                },
            },
            None => ConnectError::Auth {
                user,
                target,
                tried,
                accepted,
                remedy: self.remedy,
            },
        }
    }
}

/// Sanitizes and truncates text from the server for display.
fn plain(text: &str) -> String {
    let shown: String = printable(text).chars().take(200).collect();
    shown.trim().to_owned()
}
