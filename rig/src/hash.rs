//! Hashes of contents, as `sha256sum` and others print them.

use sha2::{Digest as _, Sha256};

/// Returns the SHA-256 of a content, in hexadecimal digits.
pub fn sha256(content: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_sha256sum() {
        let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

        assert_eq!(sha256(""), empty);
    }
}
