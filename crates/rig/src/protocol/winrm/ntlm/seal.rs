//! NTLM message encryption and signing (MS-NLMP 3.4).

use md5::{Digest as _, Md5};
use rc4::{Rc4, StreamCipher as _};
use zeroize::Zeroizing;

use super::{hmac_md5, rc4};

/// Length of a message signature.
pub(crate) const SIGNATURE: usize = 16;

/// A message from the host has an invalid signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the signature of an encrypted message is wrong")]
pub(crate) struct SealError;

/// The session keys of a connection. Each message advances the cipher state, so messages must not
/// be skipped or repeated.
pub(crate) struct Seal {
    ours: Direction,
    theirs: Direction,
}

struct Direction {
    signing: Zeroizing<[u8; 16]>,
    cipher: Rc4,
    sequence: u32,
}

impl Direction {
    fn new(session: &[u8; 16], from: &str, to: &str) -> Self {
        let key = |what: &str| -> Zeroizing<[u8; 16]> {
            let mut hash = Md5::new_with_prefix(session);
            hash.update(format!(
                "session key to {from}-to-{to} {what} key magic constant\0"
            ));
            Zeroizing::new(hash.finalize().into())
        };
        Self {
            signing: key("signing"),
            cipher: rc4(&key("sealing")),
            sequence: 0,
        }
    }

    /// Signs a message and advances the cipher state.
    fn sign(&mut self, text: &[u8]) -> [u8; SIGNATURE] {
        let sequence = self.sequence.to_le_bytes();
        let hash = hmac_md5(&*self.signing, &[&sequence, text]);
        let mut check = [0; 8];
        check.copy_from_slice(&hash[..8]);
        self.cipher.apply_keystream(&mut check);
        self.sequence = self.sequence.wrapping_add(1);
        let mut signature = [0; SIGNATURE];
        signature[..4].copy_from_slice(&1_u32.to_le_bytes());
        signature[4..12].copy_from_slice(&check);
        signature[12..].copy_from_slice(&sequence);
        signature
    }
}

impl Seal {
    /// Derives the client's keys from the session key.
    pub(crate) fn of_client(session: &[u8; 16]) -> Self {
        Self {
            ours: Direction::new(session, "client", "server"),
            theirs: Direction::new(session, "server", "client"),
        }
    }

    /// Encrypts a message in place, and returns its signature.
    pub(crate) fn seal(&mut self, text: &mut [u8]) -> [u8; SIGNATURE] {
        // The message must be encrypted before its signature, because they share one keystream.
        let plain = Zeroizing::new(text.to_vec());
        self.ours.cipher.apply_keystream(text);
        self.ours.sign(&plain)
    }

    /// Decrypts a message in place, and verifies its signature.
    pub(crate) fn open(&mut self, signature: &[u8], text: &mut [u8]) -> Result<(), SealError> {
        self.theirs.cipher.apply_keystream(text);
        let expected = self.theirs.sign(text);
        if signature == expected {
            Ok(())
        } else {
            Err(SealError)
        }
    }
}
