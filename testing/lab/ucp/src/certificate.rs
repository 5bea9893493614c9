//! Authorities and certificates, with keys from the chance of this machine.

use fake_mke::certificate::{self, AUTHORITY};
use fake_mke::engine::{Identity, Refusal};
use rcgen::KeyPair;

/// Makes an authority.
///
/// # Errors
///
/// Fails where the crypto library does.
pub(crate) fn authority() -> Result<Identity, Refusal> {
    let made = KeyPair::generate().and_then(|key| certificate::authority(AUTHORITY, &key));
    made.map_err(|error| Refusal::unanswered(format!("no authority can be made: {error}")))
}

/// Makes a certificate for names, addresses and a common name, good for servers and clients.
///
/// # Errors
///
/// Fails where a name cannot be in a certificate, or the authority has no key.
pub(crate) fn issue(
    authority: &Identity,
    common_name: &str,
    names: &[String],
) -> Result<Identity, Refusal> {
    let issuer = (authority, AUTHORITY);
    let made =
        KeyPair::generate().and_then(|key| certificate::issue(issuer, &key, common_name, names));
    made.map_err(|error| Refusal::unanswered(format!("no certificate can be made: {error}")))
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
    fn a_name_that_is_none_is_refused() {
        let authority = authority().unwrap();

        assert!(issue(&authority, "x", &["ä".to_owned()]).is_err());
        assert!(issue(&Identity::default(), "x", &[]).is_err());
    }
}
