//! Salted password hashes and generated secrets.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use crate::command::Seed;

/// The PBKDF2 iteration count. It is low to keep tests fast: the hash only has to hide a password from a text search.
const ROUNDS: u32 = 16;

/// A salted password hash: PBKDF2 with HMAC-SHA-256.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash {
    rounds: u32,
    salt: String,
    hash: String,
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHash(..)")
    }
}

impl PasswordHash {
    /// Hashes a password; equal seeds give equal salts.
    pub fn of(password: &str, seed: Seed) -> Self {
        let salt = BASE64_STANDARD.encode(&derive(seed, "salt")[..16]);
        Self {
            rounds: ROUNDS,
            hash: BASE64_STANDARD.encode(stretch(password, &salt, ROUNDS)),
            salt,
        }
    }

    /// Returns whether `password` matches the hash.
    pub fn fits(&self, password: &str) -> bool {
        let Ok(wanted) = BASE64_STANDARD.decode(&self.hash) else {
            return false;
        };
        is_equal(&stretch(password, &self.salt, self.rounds), &wanted)
    }
}

/// Computes PBKDF2. A 32-byte output needs only the first block.
pub fn stretch(password: &str, salt: &str, rounds: u32) -> [u8; 32] {
    let Ok(keyed) = Hmac::new_from_slice(password.as_bytes()) else {
        // Unreachable: HMAC accepts keys of any length.
        return [0; 32];
    };
    let mut block = finish(keyed.clone(), &[salt.as_bytes(), &1_u32.to_be_bytes()]);
    let mut sum = block;
    for _ in 1..rounds {
        block = finish(keyed.clone(), &[&block]);
        for (one, other) in sum.iter_mut().zip(block) {
            *one ^= other;
        }
    }
    sum
}

/// Returns the HMAC-SHA-256 of the concatenated parts.
pub(crate) fn mac(key: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    // HMAC takes keys of every length.
    Hmac::new_from_slice(key).map_or([0; 32], |keyed| finish(keyed, parts))
}

fn finish(mut keyed: Hmac<Sha256>, parts: &[&[u8]]) -> [u8; 32] {
    parts.iter().for_each(|part| keyed.update(part));
    keyed.finalize().into_bytes().into()
}

/// Compares two values in constant time.
pub(crate) fn is_equal(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len()
        && one
            .iter()
            .zip(other)
            .fold(0, |sum, (one, other)| sum | (one ^ other))
            == 0
}

/// Derives a pseudorandom value from the seed, distinct for each purpose.
pub(crate) fn derive(seed: Seed, purpose: &str) -> [u8; 32] {
    mac(&seed.0, &[purpose.as_bytes()])
}

/// Generates a password from the seed.
pub fn generate_password(seed: Seed) -> String {
    let random = derive(seed, "password");
    BASE64_STANDARD
        .encode(random)
        .chars()
        .filter(char::is_ascii_alphanumeric)
        .take(32)
        .collect()
}
