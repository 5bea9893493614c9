//! Authentication. `Negotiate` authenticates a whole connection, and `Basic` a single request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::Service;
use crate::machine::{AccessLevel, Account, ServiceEvent, Settings};
use crate::ntlm::{Challenge, Expected};
use crate::seal::Keys;
use crate::spnego::{NegotiationState, SpnegoToken, wrap};

/// A user who has logged in.
#[derive(Clone)]
pub(crate) struct AuthenticatedUser {
    pub(crate) user: String,
    pub(crate) is_administrator: bool,
}

/// The result of authenticating a request.
pub(crate) enum AuthOutcome {
    /// The user is authenticated. The response must carry the final SPNEGO token, if any.
    Known(AuthenticatedUser, Option<Vec<u8>>),
    /// The handshake continues with this challenge token.
    Continue(Vec<u8>),
    Refused,
}

/// The authentication state of a connection.
#[derive(Default)]
pub(crate) struct Login {
    question: Option<Challenge>,
    /// The client's list of mechanisms, if it uses SPNEGO.
    kinds: Option<Vec<u8>>,
    guest: Option<AuthenticatedUser>,
    /// The session keys for message encryption.
    pub(crate) keys: Option<Keys>,
}

impl Login {
    /// Authenticates a request from its `Authorization` header.
    pub(crate) fn judge(
        &mut self,
        header: Option<&str>,
        service: &Service,
        settings: &Settings,
        channel: Option<&[u8]>,
    ) -> AuthOutcome {
        let Some((kind, token)) = header.and_then(|header| header.split_once(' ')) else {
            let guest = self.guest.clone();
            return guest.map_or(AuthOutcome::Refused, |guest| {
                AuthOutcome::Known(guest, None)
            });
        };
        let Ok(token) = STANDARD.decode(token.trim()) else {
            return AuthOutcome::Refused;
        };
        match kind.to_ascii_lowercase().as_str() {
            "basic" if settings.has_basic => basic(&token, service),
            "negotiate" if settings.has_negotiate => {
                let verdict = self.negotiate(&token, service, settings, channel);
                verdict.unwrap_or(AuthOutcome::Refused)
            }
            _ => AuthOutcome::Refused,
        }
    }

    fn negotiate(
        &mut self,
        token: &[u8],
        service: &Service,
        settings: &Settings,
        channel: Option<&[u8]>,
    ) -> Option<AuthOutcome> {
        let wrapped = SpnegoToken::parse(token);
        let message = match &wrapped {
            Some(wrapped) => wrapped.token.as_deref().filter(|_| wrapped.is_ntlm())?,
            None => token,
        };
        let machine = &service.machine;
        let Some(question) = self.question.take() else {
            *self = Self::default();
            let nonce = machine.random().to_le_bytes();
            let nonce = nonce.first_chunk::<8>().copied()?;
            let asked = Challenge::ask(message, &settings.computer, nonce, machine.time())?;
            let answer = match wrapped {
                Some(wrapped) => {
                    self.kinds = Some(wrapped.kinds.unwrap_or_default());
                    wrap(NegotiationState::Incomplete, Some(&asked.message), None)
                }
                None => asked.message.clone(),
            };
            self.question = Some(asked);
            return Some(AuthOutcome::Continue(answer));
        };
        let expected = Expected {
            account: &|name| account(service, name),
            channel,
            binding: settings.binding,
        };
        let (user, proven) = question.judge(message, &expected);
        tell(service, &user, proven.is_some());
        let mut proven = proven?;
        let check = wrapped
            .as_ref()
            .and_then(|wrapped| wrapped.check.as_deref());
        let own_check = match (check, &self.kinds) {
            (Some(check), Some(kinds)) => Some(proven.keys.vouch(check, kinds)?),
            _ => None,
        };
        let guest = guest(user, &proven.account);
        self.guest = Some(guest.clone());
        self.keys = Some(proven.keys);
        let answer = wrapped.map(|_| {
            let check = own_check.as_ref().map(<[u8; 16]>::as_slice);
            wrap(NegotiationState::Complete, None, check)
        });
        Some(AuthOutcome::Known(guest, answer))
    }
}

fn guest(user: String, account: &Account) -> AuthenticatedUser {
    AuthenticatedUser {
        user,
        is_administrator: account.standing == AccessLevel::Administrator,
    }
}

fn account(service: &Service, name: &str) -> Option<Account> {
    let found = service.machine.account(name);
    found.filter(|account| account.standing != AccessLevel::Locked)
}

fn tell(service: &Service, user: &str, is_accepted: bool) {
    service.machine.happened(ServiceEvent::Login {
        user: user.to_owned(),
        is_accepted,
    });
}

fn basic(token: &[u8], service: &Service) -> AuthOutcome {
    let text = String::from_utf8_lossy(token);
    let Some((name, password)) = text.split_once(':') else {
        return AuthOutcome::Refused;
    };
    let user = name.rsplit('\\').next().unwrap_or(name);
    let account = account(service, user).filter(|account| account.password == password);
    tell(service, user, account.is_some());
    account.map_or(AuthOutcome::Refused, |account| {
        AuthOutcome::Known(guest(user.to_owned(), &account), None)
    })
}
