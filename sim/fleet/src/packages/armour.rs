//! Fake OpenPGP keys for repositories, which contain only their fingerprint.

/// The user ID of all repository keys.
pub const OWNER: &str = "Package repository";

/// The first line of an ASCII-armoured public key.
pub const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";

/// Returns an ASCII-armoured public key. The body is just the fingerprint, as no cryptography is performed.
pub fn armoured(fingerprint: &str) -> String {
    format!("{BEGIN}\n\n{fingerprint}\n-----END PGP PUBLIC KEY BLOCK-----\n")
}

/// Returns the fingerprints of the keys in a text, armoured or not.
pub fn keys(text: &str) -> Vec<String> {
    let is_key =
        |line: &&str| line.len() == 40 && line.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.lines().filter(is_key).map(str::to_owned).collect()
}
