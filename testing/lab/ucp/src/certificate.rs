//! Creates CAs and certificates with random keys.

use fake_mke::certificate::{self, AUTHORITY};
use fake_mke::engine::{EngineError, Identity};
use rcgen::KeyPair;

/// Creates a CA.
///
/// # Errors
///
/// Fails if key generation or signing fails.
pub(crate) fn authority() -> Result<Identity, EngineError> {
    let made = KeyPair::generate().and_then(|key| certificate::authority(AUTHORITY, &key));
    made.map_err(|error| EngineError::unanswered(format!("no authority can be made: {error}")))
}

/// Issues a server and client certificate. `names` are the DNS names and IP addresses for its SANs.
///
/// # Errors
///
/// Fails if a name is not a valid SAN, or if the CA has no key.
pub(crate) fn issue(
    authority: &Identity,
    common_name: &str,
    names: &[String],
) -> Result<Identity, EngineError> {
    let issuer = (authority, AUTHORITY);
    let made =
        KeyPair::generate().and_then(|key| certificate::issue(issuer, &key, common_name, names));
    made.map_err(|error| EngineError::unanswered(format!("no certificate can be made: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_authority_has_its_own_key() {
        let (one, other) = (authority().unwrap(), authority().unwrap());

        assert_ne!(one.key, other.key);
        assert!(one.certificate.starts_with("-----BEGIN CERTIFICATE-----"));
    }

    #[test]
    fn invalid_san_or_ca_is_rejected() {
        let authority = authority().unwrap();

        assert!(issue(&authority, "x", &["ä".to_owned()]).is_err());
        assert!(issue(&Identity::default(), "x", &[]).is_err());
    }
}
