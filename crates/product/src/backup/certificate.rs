//! Reads the certificate of a node, as the backup of a swarm has it.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::facts::Certificate;

/// Returns when a certificate in PEM format expires, in Unix seconds.
pub fn certificate_expiry(pem: &[u8]) -> Option<i64> {
    let certificate = Certificate::read(&CertificateDer::from_pem_slice(pem).ok()?)?;
    certificate.expires().as_secs().try_into().ok()
}

/// Returns the id of the node that a certificate in PEM format was issued to.
pub fn certificate_node(pem: &[u8]) -> Option<String> {
    let certificate = Certificate::read(&CertificateDer::from_pem_slice(pem).ok()?)?;
    Some(certificate.name().to_owned())
}
