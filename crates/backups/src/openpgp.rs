//! Streams passphrase-encrypted OpenPGP messages.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write as _};

use pgp::composed::{
    DecryptionOptions, Edata, Esk, Message, MessageBuilder, PlainSessionKey, TheRing,
    decrypt_session_key_with_password,
};
use pgp::crypto::hash::HashAlgorithm;
use pgp::crypto::sym::SymmetricKeyAlgorithm;
use pgp::packet::{
    ProtectedDataConfig, SymEncryptedProtectedDataConfig, SymKeyEncryptedSessionKey,
};
use pgp::types::{Password, Seipdv1ReadMode, StringToKey};
use secrecy::{ExposeSecret as _, SecretString};

use crate::held::Held;

/// Who has chosen a passphrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PassphraseKind {
    /// A user's passphrase, which may be guessable.
    Given,
    /// A random 256-bit key.
    Generated,
}

impl PassphraseKind {
    fn key_derivation(self) -> StringToKey {
        /// The coded count for 65,536 bytes (RFC 4880, section 3.7.1.3).
        const SHORT: u8 = 96;
        match self {
            Self::Given => StringToKey::new_default(&mut rand::rng()),
            // A slow derivation only hinders guessing, and is repeated for every read of a part.
            Self::Generated => {
                StringToKey::new_iterated(&mut rand::rng(), HashAlgorithm::Sha256, SHORT)
            }
        }
    }
}

/// Writes the format of RFC 4880, because `gpg` cannot read that of RFC 9580.
pub(crate) fn encrypt(
    plain: impl Read,
    out: File,
    passphrase: &SecretString,
    kind: PassphraseKind,
) -> io::Result<()> {
    let mut out = BufWriter::new(out);
    let message = MessageBuilder::from_reader("", plain);
    let mut message = message.seipd_v1(&mut rand::rng(), SymmetricKeyAlgorithm::AES256);
    let password = Password::from(passphrase.expose_secret());
    message
        .encrypt_with_password(kind.key_derivation(), &password)
        .map_err(io::Error::other)?;
    message
        .to_writer(&mut rand::rng(), &mut out)
        .map_err(io::Error::other)?;
    out.flush()
}

/// Returns whether the message shows that it has another passphrase. One that our reader does not
/// understand shows nothing.
pub(crate) fn is_wrong_passphrase(file: Held, passphrase: &SecretString) -> bool {
    let message = Message::from_reader(BufReader::new(file));
    let Ok((Message::Encrypted { esk, mut edata, .. }, _)) = message else {
        return false;
    };
    let Edata::SymEncryptedProtectedData { reader } = &edata else {
        return false;
    };
    let has_prefix = matches!(
        reader.config(),
        ProtectedDataConfig::Seipd(SymEncryptedProtectedDataConfig::V1)
    );
    let mut prefix = [0; 18];
    if has_prefix && edata.read_exact(&mut prefix).is_err() {
        return false;
    }
    let password = Password::from(passphrase.expose_secret());
    let packets = Vec::from_iter(esk.iter().filter_map(|one| match one {
        Esk::SymKeyEncryptedSessionKey(packet) => Some(packet),
        Esk::PublicKeyEncryptedSessionKey(_) => None,
    }));
    let rejects = |packet: &&SymKeyEncryptedSessionKey| match &decrypt_session_key_with_password(
        packet, &password,
    ) {
        Ok(PlainSessionKey::V3_4 { sym_alg, key }) if has_prefix => {
            !passes_quick_check(*sym_alg, key.as_ref(), prefix)
        }
        Ok(_) => false,
        Err(_) => true,
    };
    // Both tests derive a key, which is slow by design. The right passphrase needs only the first.
    !packets.is_empty() && packets.iter().all(rejects) && packets.iter().all(|it| is_supported(it))
}

/// Returns whether our reader knows the cipher and the key derivation of a packet.
fn is_supported(packet: &SymKeyEncryptedSessionKey) -> bool {
    let both = packet.sym_algorithm().zip(packet.s2k());
    both.is_some_and(|(cipher, s2k)| {
        cipher.key_size() > 0 && s2k.derive_key(b"any", cipher.key_size()).is_ok()
    })
}

/// Tests a session key: the two bytes after the first block repeat its end (RFC 4880, section 5.13).
fn passes_quick_check(cipher: SymmetricKeyAlgorithm, key: &[u8], mut prefix: [u8; 18]) -> bool {
    let size = cipher.block_size();
    let is_usable = matches!(size, 8 | 16) && key.len() == cipher.key_size();
    is_usable
        && cipher
            .decrypt_with_iv_regular(key, &[0; 16][..size], &mut prefix)
            .is_ok()
        && prefix[size - 2..size] == prefix[size..size + 2]
}

/// Opens a message. Changed data fails at the end of the stream.
pub(crate) fn decrypt(file: Held, passphrase: &SecretString) -> io::Result<Box<dyn Read + Send>> {
    let password = Password::from(passphrase.expose_secret());
    let ring = TheRing {
        message_password: vec![&password],
        // By default, the whole message is kept in memory until its integrity is known.
        decrypt_options: DecryptionOptions::new().set_seipdv1_read_mode(Seipdv1ReadMode::Streaming),
        ..TheRing::default()
    };
    let (message, _) = Message::from_reader(BufReader::new(file)).map_err(io::Error::other)?;
    let (message, _) = message
        .decrypt_the_ring(ring, true)
        .map_err(io::Error::other)?;
    Ok(Box::new(message.decompress().map_err(io::Error::other)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decrypts_what_it_encrypts() {
        let passphrase = SecretString::from("secret");
        for (length, kind) in [
            (0, PassphraseKind::Given),
            (1, PassphraseKind::Generated),
            (2_000_000, PassphraseKind::Given),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let plain = vec![7; length];

            encrypt(&plain[..], file.reopen().unwrap(), &passphrase, kind).unwrap();
            let mut opened = decrypt(Held::open(file.path()).unwrap(), &passphrase).unwrap();

            let mut found = Vec::new();
            opened.read_to_end(&mut found).unwrap();
            assert!(found == plain, "{length}");
        }
    }
}
