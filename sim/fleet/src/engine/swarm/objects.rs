//! The configs, secrets and join tokens of a swarm.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::Rng;

use crate::engine::names;

/// A config or a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Object {
    /// Its id.
    pub id: String,
    /// Its name.
    pub name: String,
    pub(crate) data: Vec<u8>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The creation time.
    pub created: Duration,
    /// The index of the change that created it.
    pub(crate) version: u64,
}

impl std::fmt::Debug for Object {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Object({})", self.name)
    }
}

/// The kind of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A config.
    Config,
    /// A secret.
    Secret,
}

impl Kind {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Config => "config",
            Self::Secret => "secret",
        }
    }
}

/// The join tokens of a swarm.
#[derive(Clone, PartialEq, Eq)]
pub struct Tokens {
    /// The digest of the swarm's CA.
    authority: String,
    /// The secret part of the manager token.
    manager: String,
    /// The secret part of the worker token.
    worker: String,
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tokens(..)")
    }
}

/// The result of checking a join token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// A valid manager token.
    Manager,
    /// A valid worker token.
    Worker,
    /// The token is for a different CA.
    OtherAuthority,
    /// The CA matches, but the secret does not.
    WrongSecret,
}

impl Tokens {
    pub(crate) fn new(rng: &mut impl Rng) -> Self {
        Self {
            authority: names::base36(rng, 50),
            manager: names::base36(rng, 25),
            worker: names::base36(rng, 25),
        }
    }

    /// Returns the token of managers or of workers.
    pub fn token(&self, is_manager: bool) -> String {
        let secret = if is_manager {
            &self.manager
        } else {
            &self.worker
        };
        format!("SWMTKN-1-{}-{secret}", self.authority)
    }

    /// Replaces the token of managers or of workers.
    pub fn rotate(&mut self, rng: &mut impl Rng, is_manager: bool) {
        let secret = names::base36(rng, 25);
        if is_manager {
            self.manager = secret;
        } else {
            self.worker = secret;
        }
    }

    /// Checks a join token.
    pub(crate) fn judge(&self, token: &str) -> Admission {
        let (authority, secret) = parts_of(token).unwrap_or_default();
        match () {
            () if authority != self.authority => Admission::OtherAuthority,
            () if secret == self.manager => Admission::Manager,
            () if secret == self.worker => Admission::Worker,
            () => Admission::WrongSecret,
        }
    }
}

fn parts_of(token: &str) -> Option<(&str, &str)> {
    let parts: Vec<&str> = token.split('-').collect();
    match parts.as_slice() {
        ["SWMTKN", "1", authority, secret] if authority.len() == 50 && secret.len() == 25 => {
            Some((authority, secret))
        }
        _ => None,
    }
}

/// Converts the CA digest in a token from base 36 to hexadecimal. Returns `None` if the token is malformed.
pub(crate) fn authority_of(token: &str) -> Option<String> {
    let (authority, _) = parts_of(token)?;
    let mut bytes = [0_u8; 32];
    for digit in authority.chars() {
        let mut carry = digit.to_digit(36)?;
        for byte in bytes.iter_mut().rev() {
            carry += u32::from(*byte) * 36;
            *byte = (carry & 0xff) as u8;
            carry >>= 8;
        }
    }
    Some(hex::encode(bytes))
}
