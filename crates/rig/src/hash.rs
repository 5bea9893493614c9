//! Content hashes in the format of `sha256sum`.

use sha2::{Digest as _, Sha256};

/// Returns the SHA-256 of `content` in hexadecimal.
pub fn sha256(content: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_matches_sha256sum() {
        let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

        assert_eq!(sha256(""), empty);
    }
}
