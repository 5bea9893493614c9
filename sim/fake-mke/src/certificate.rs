//! Generates MKE's CAs and certificates. The adapter supplies the keys.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};

use crate::engine::Identity;

/// The common name of the cluster CA.
pub const AUTHORITY: &str = "UCP Client Root CA";

/// Creates a self-signed CA.
///
/// # Errors
///
/// Fails if the key cannot sign.
pub fn authority(name: &str, key: &KeyPair) -> Result<Identity, Error> {
    let certificate = authority_params(name)?.self_signed(key)?;
    Ok(Identity {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// Returns the parameters of a CA. `issue` rebuilds the issuer from these and the CA's key.
fn authority_params(name: &str) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

/// Issues a certificate for server and client authentication, with `names` as its SANs. `name` must be
/// the name that the CA was created with.
///
/// # Errors
///
/// Fails if a SAN or the CA's key is invalid.
pub fn issue(
    (authority, name): (&Identity, &str),
    key: &KeyPair,
    common_name: &str,
    names: &[String],
) -> Result<Identity, Error> {
    let issuer = Issuer::new(authority_params(name)?, KeyPair::from_pem(&authority.key)?);
    let mut params = CertificateParams::new(names)?;
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    params.use_authority_key_identifier_extension = true;
    let certificate = params.signed_by(key, &issuer)?;
    Ok(Identity {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}
