//! Creates CAs and certificates, with keys from a seeded RNG.

use fake_mke::certificate;
pub(crate) use fake_mke::certificate::AUTHORITY;
use fake_mke::engine::{EngineError, Identity};
use rand::{Rng, RngExt as _};
use rcgen::{KeyPair, PKCS_ED25519};
use rustls::pki_types::PrivatePkcs8KeyDer;

/// The PKCS#8 header before the 32 bytes of an Ed25519 key (RFC 8410, section 7).
const PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Generates an Ed25519 key. Any 32 bytes are a valid key, so it can be derived from a seed.
fn key(rng: &mut impl Rng) -> Result<KeyPair, rcgen::Error> {
    let bytes: [u8; 32] = rng.random();
    let der = PrivatePkcs8KeyDer::from([PREFIX.as_slice(), &bytes].concat());
    KeyPair::from_pkcs8_der_and_sign_algo(&der, &PKCS_ED25519)
}

fn cannot(error: &rcgen::Error) -> EngineError {
    EngineError::new(500, format!("no certificate can be made: {error}"))
}

/// Creates a CA.
///
/// # Errors
///
/// Fails if the crypto library fails.
pub fn authority(rng: &mut impl Rng, name: &str) -> Result<Identity, EngineError> {
    let made = key(rng).and_then(|key| certificate::authority(name, &key));
    made.map_err(|error| cannot(&error))
}

/// Issues a server and client certificate for the DNS names and IP addresses in `names`.
///
/// # Errors
///
/// Fails if a name is invalid, or if the CA has no key.
pub fn issue(
    rng: &mut impl Rng,
    authority: &Identity,
    authority_name: &str,
    common_name: &str,
    names: &[String],
) -> Result<Identity, EngineError> {
    let issuer = (authority, authority_name);
    let made = key(rng).and_then(|key| certificate::issue(issuer, &key, common_name, names));
    made.map_err(|error| cannot(&error))
}
