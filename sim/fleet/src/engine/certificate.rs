//! Authorities and certificates, with keys from the chance of the fleet.

use fake_mke::certificate;
pub(crate) use fake_mke::certificate::AUTHORITY;
use fake_mke::engine::{Identity, Refusal};
use rand::Rng;
use rcgen::{KeyPair, PKCS_ED25519};
use rustls::pki_types::PrivatePkcs8KeyDer;

/// What stands before the 32 bytes of an Ed25519 key in PKCS#8 (RFC 8410, section 7).
const PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Makes a key: any 32 bytes are one, so that it can come from a seed.
fn key(rng: &mut impl Rng) -> Result<KeyPair, rcgen::Error> {
    let bytes: [u8; 32] = rng.random();
    let der = PrivatePkcs8KeyDer::from([PREFIX.as_slice(), &bytes].concat());
    KeyPair::from_pkcs8_der_and_sign_algo(&der, &PKCS_ED25519)
}

fn cannot(error: &rcgen::Error) -> Refusal {
    Refusal::new(500, format!("no certificate can be made: {error}"))
}

/// Makes an authority.
///
/// # Errors
///
/// Fails where the crypto library does.
pub fn authority(rng: &mut impl Rng, name: &str) -> Result<Identity, Refusal> {
    let made = key(rng).and_then(|key| certificate::authority(name, &key));
    made.map_err(|error| cannot(&error))
}

/// Makes a certificate for names, addresses and a common name, good for servers and clients.
///
/// # Errors
///
/// Fails where a name cannot be in a certificate, or the authority has no key.
pub fn issue(
    rng: &mut impl Rng,
    authority: &Identity,
    authority_name: &str,
    common_name: &str,
    names: &[String],
) -> Result<Identity, Refusal> {
    let issuer = (authority, authority_name);
    let made = key(rng).and_then(|key| certificate::issue(issuer, &key, common_name, names));
    made.map_err(|error| cannot(&error))
}
