//! Single-use key pairs for connections between hosts.

use russh::keys::ssh_key::{self, LineEnding};
use russh::keys::{Algorithm, EcdsaCurve, PrivateKey, key::safe_rng};
use secrecy::SecretString;

/// Key generation failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot make a key pair")]
pub struct KeyGenerationError(#[from] ssh_key::Error);

/// A key pair that is never written to the local disk.
///
/// The key type is one that hosts in FIPS mode accept.
pub struct OneTimeKey {
    public: String,
    private: SecretString,
}

impl OneTimeKey {
    /// Generates a key pair.
    ///
    /// # Errors
    ///
    /// Fails if the key cannot be encoded as text.
    pub fn new() -> Result<Self, KeyGenerationError> {
        let curve = EcdsaCurve::NistP256;
        let key = PrivateKey::random(&mut safe_rng(), Algorithm::Ecdsa { curve })?;
        Ok(Self {
            public: key.public_key().to_openssh()?,
            private: key.to_openssh(LineEnding::LF)?.as_str().into(),
        })
    }

    /// Returns the public key in `authorized_keys` format.
    pub fn public(&self) -> &str {
        &self.public
    }

    /// Returns the private key in OpenSSH format.
    pub fn private(&self) -> &SecretString {
        &self.private
    }
}
