//! Decrypts keys in OpenSSL's legacy PEM format (`Proc-Type: 4,ENCRYPTED`).
//!
//! The format derives the cipher key with a single round of MD5. It is supported only for reading
//! existing keys, never for writing.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use russh::keys::{PrivateKey, decode_secret_key};
use zeroize::Zeroizing;

/// Why a key cannot be read.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub(super) enum LegacyError {
    /// The file is corrupt or uses an unsupported format.
    #[error("{0}")]
    Format(String),
    #[error("the passphrase is wrong")]
    Passphrase,
}

/// The supported ciphers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cipher {
    Des3,
    Aes128,
    Aes192,
    Aes256,
}

impl Cipher {
    fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "DES-EDE3-CBC" => Self::Des3,
            "AES-128-CBC" => Self::Aes128,
            "AES-192-CBC" => Self::Aes192,
            "AES-256-CBC" => Self::Aes256,
            _ => return None,
        })
    }

    fn key_length(self) -> usize {
        match self {
            Self::Aes128 => 16,
            Self::Des3 | Self::Aes192 => 24,
            Self::Aes256 => 32,
        }
    }

    fn decrypt(self, key: &[u8], iv: &[u8], data: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        macro_rules! decrypt {
            ($cipher:ty) => {
                cbc::Decryptor::<$cipher>::new_from_slices(key, iv)
                    .ok()?
                    .decrypt_padded_vec::<Pkcs7>(data)
                    .ok()?
            };
        }
        Some(Zeroizing::new(match self {
            Self::Des3 => decrypt!(des::TdesEde3),
            Self::Aes128 => decrypt!(aes::Aes128),
            Self::Aes192 => decrypt!(aes::Aes192),
            Self::Aes256 => decrypt!(aes::Aes256),
        }))
    }
}

/// A parsed key file.
struct Pem {
    /// `RSA` or `EC`.
    kind: String,
    cipher: Cipher,
    iv: Vec<u8>,
    data: Vec<u8>,
}

/// Returns the format error if the file is unreadable regardless of the passphrase.
pub(super) fn fault(text: &str) -> Option<String> {
    parse(text).err()
}

/// Decrypts and parses a key.
pub(super) fn decrypt(text: &str, passphrase: &str) -> Result<PrivateKey, LegacyError> {
    let pem = parse(text).map_err(LegacyError::Format)?;
    let key = derive(passphrase.as_bytes(), &pem.iv, pem.cipher.key_length());
    let plain = pem
        .cipher
        .decrypt(&key, &pem.iv, &pem.data)
        .ok_or(LegacyError::Passphrase)?;
    let kind = &pem.kind;
    let body = Zeroizing::new(STANDARD.encode(&*plain));
    let text = Zeroizing::new(format!(
        "-----BEGIN {kind} PRIVATE KEY-----\n{}\n-----END {kind} PRIVATE KEY-----\n",
        *body
    ));
    // One in 256 wrong passphrases yields valid padding but no valid key.
    decode_secret_key(&text, None).or(Err(LegacyError::Passphrase))
}

/// OpenSSL's EVP_BytesToKey with MD5 and one round; the salt is the first half of the IV.
fn derive(passphrase: &[u8], iv: &[u8], length: usize) -> Zeroizing<Vec<u8>> {
    let salt = &iv[..iv.len().min(8)];
    let mut key = Zeroizing::new(Vec::new());
    let mut last: Option<[u8; 16]> = None;
    while key.len() < length {
        let mut context = Md5::new();
        if let Some(last) = &last {
            context.update(last);
        }
        context.update(passphrase);
        context.update(salt);
        let digest: [u8; 16] = context.finalize().into();
        key.extend_from_slice(&digest);
        last = Some(digest);
    }
    key.truncate(length);
    key
}

fn parse(text: &str) -> Result<Pem, String> {
    let damaged = || "its PEM text is damaged".to_owned();
    let (_, after) = text.split_once("-----BEGIN ").ok_or_else(damaged)?;
    let (kind, after) = after.split_once(" PRIVATE KEY-----").ok_or_else(damaged)?;
    if !matches!(kind, "RSA" | "EC") {
        return Err(format!("{kind} keys are not supported"));
    }
    let (inside, _) = after.split_once("-----END ").ok_or_else(damaged)?;
    let mut lines = inside.trim_start().lines().map(str::trim);
    let mut information = None;
    for line in lines.by_ref() {
        match line.split_once(':') {
            Some(("DEK-Info", value)) => information = Some(value.trim()),
            Some(_) => {}
            None => break,
        }
    }
    let (name, iv) = information
        .and_then(|information| information.split_once(','))
        .ok_or_else(damaged)?;
    let cipher = Cipher::parse(name)
        .ok_or_else(|| format!("it is encrypted with {name}, which is not supported"))?;
    let data: String = lines.collect();
    Ok(Pem {
        kind: kind.to_owned(),
        cipher,
        iv: hex::decode(iv.trim()).ok().ok_or_else(damaged)?,
        data: STANDARD
            .decode(data)
            .map_err(|error| format!("its PEM text is damaged: {error}"))?,
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use super::*;

    fn run(program: &str, arguments: &[&str], directory: &Path) -> String {
        let output = Command::new(program)
            .args(arguments)
            .current_dir(directory)
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{program} {arguments:?}: {output:?}"
        );
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn decrypts_every_cipher_and_key_type() {
        let directory = tempfile::tempdir().unwrap();
        let at = directory.path();
        for (kind, bits) in [("rsa", "2048"), ("ecdsa", "256"), ("ecdsa", "384")] {
            let name = format!("{kind}{bits}");
            let arguments = [
                "-q", "-t", kind, "-b", bits, "-m", "PEM", "-N", "", "-f", &name,
            ];
            run("ssh-keygen", &arguments, at);
            let public = std::fs::read_to_string(at.join(format!("{name}.pub"))).unwrap();
            let program = if kind == "rsa" { "rsa" } else { "ec" };
            for cipher in ["-des3", "-aes128", "-aes192", "-aes256"] {
                let mut arguments = vec![program, "-in", &name, "-passout", "pass:open sesame"];
                arguments.push(cipher);
                if kind == "rsa" {
                    arguments.push("-traditional");
                }
                let text = run("openssl", &arguments, at);
                assert!(text.contains("Proc-Type: 4,ENCRYPTED"), "{text}");

                let key = decrypt(&text, "open sesame").unwrap();

                let line = key.public_key().to_openssh().unwrap();
                let same: Vec<&str> = public.split(' ').take(2).collect();
                assert_eq!(line.split(' ').take(2).collect::<Vec<_>>(), same);
                assert_eq!(
                    decrypt(&text, "sesame").unwrap_err(),
                    LegacyError::Passphrase
                );
            }
        }
    }

    #[test]
    fn reports_why_a_key_is_unreadable() {
        let text = |kind: &str, cipher: &str| {
            format!(
                "-----BEGIN {kind} PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\
                 DEK-Info: {cipher},00112233\n\nAAAA\n-----END {kind} PRIVATE KEY-----\n"
            )
        };

        assert!(fault(&text("DSA", "AES-128-CBC")).unwrap().contains("DSA"));
        assert!(
            fault(&text("RSA", "CAMELLIA-128-CBC"))
                .unwrap()
                .contains("CAMELLIA")
        );
        assert!(fault("-----BEGIN RSA PRIVATE KEY-----").is_some());
        assert_eq!(fault(&text("EC", "DES-EDE3-CBC")), None);
        // A truncated IV must not cause a panic.
        assert!(decrypt(&text("EC", "DES-EDE3-CBC"), "x").is_err());
    }
}
