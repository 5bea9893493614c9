//! The content of a file for hosts.

use std::fmt;
use std::sync::OnceLock;

use secrecy::{ExposeSecret as _, SecretSlice};

/// Bytes that may be secret, with a cached checksum.
pub struct Content {
    bytes: SecretSlice<u8>,
    checksum: OnceLock<String>,
}

impl Content {
    pub(crate) fn new(bytes: Vec<u8>) -> Self {
        Self {
            bytes: bytes.into(),
            checksum: OnceLock::new(),
        }
    }

    /// Returns the bytes, which must not appear in any output.
    pub fn expose(&self) -> &[u8] {
        self.bytes.expose_secret()
    }

    /// Returns the checksum. Only the first call runs `compute`.
    pub fn checksum(&self, compute: impl FnOnce(&[u8]) -> String) -> &str {
        self.checksum.get_or_init(|| compute(self.expose()))
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Content(..)")
    }
}
