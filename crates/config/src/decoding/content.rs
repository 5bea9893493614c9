//! The content of a file for hosts.

use std::fmt;
use std::sync::OnceLock;

use secrecy::{ExposeSecret as _, SecretSlice};

/// Bytes that may be secret, with a cached checksum.
pub struct Content {
    bytes: SecretSlice<u8>,
    /// Whether the bytes come from an executable file.
    pub(crate) is_executable: bool,
    checksum: OnceLock<String>,
}

impl Content {
    pub fn new(bytes: Vec<u8>, is_executable: bool) -> Self {
        Self {
            bytes: bytes.into(),
            is_executable,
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

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.expose() == other.expose()
    }
}

impl Eq for Content {}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Content(..)")
    }
}
