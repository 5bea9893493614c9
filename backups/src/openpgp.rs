//! Streams passphrase-encrypted OpenPGP messages.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write as _};

use pgp::composed::{DecryptionOptions, Message, MessageBuilder, TheRing};
use pgp::crypto::sym::SymmetricKeyAlgorithm;
use pgp::types::{Password, Seipdv1ReadMode, StringToKey};
use rand_0_8::rngs::OsRng;
use secrecy::{ExposeSecret as _, SecretString};

/// Writes the format of RFC 4880, because `gpg` cannot read that of RFC 9580.
pub(crate) fn encrypt(plain: impl Read, out: File, passphrase: &SecretString) -> io::Result<()> {
    let mut out = BufWriter::new(out);
    let message = MessageBuilder::from_reader("", plain);
    let mut message = message.seipd_v1(OsRng, SymmetricKeyAlgorithm::AES256);
    let password = Password::from(passphrase.expose_secret());
    message
        .encrypt_with_password(StringToKey::new_default(OsRng), &password)
        .map_err(io::Error::other)?;
    message
        .to_writer(OsRng, &mut out)
        .map_err(io::Error::other)?;
    out.flush()
}

/// Opens a message. A wrong passphrase fails here, and changed data fails at the end of the stream.
pub(crate) fn decrypt(file: File, passphrase: &SecretString) -> io::Result<Box<dyn Read + Send>> {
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
        for length in [0, 1, 2_000_000] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let plain = vec![7; length];

            encrypt(&plain[..], file.reopen().unwrap(), &passphrase).unwrap();
            let mut opened = decrypt(file.reopen().unwrap(), &passphrase).unwrap();

            let mut found = Vec::new();
            opened.read_to_end(&mut found).unwrap();
            assert!(found == plain, "{length}");
        }
    }
}
