//! Reads the format of `authorized_keys`.

use russh::keys::{HashAlg, parse_public_key_base64};

/// Returns whether a file lists the key with this SHA-256 fingerprint.
pub fn lists_key(text: &str, fingerprint: &str) -> bool {
    let lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    // Options may precede the key.
    lines
        .flat_map(str::split_whitespace)
        .filter_map(|word| parse_public_key_base64(word).ok())
        .any(|key| key.fingerprint(HashAlg::Sha256).to_string() == fingerprint)
}
