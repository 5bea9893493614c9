//! Checks that each configured private key matches its server certificate. The check runs before
//! any change, because the vendor's installers take minutes to fail on a mismatch.

use config::{CertificatePart, CertificateParts, Config};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use secrecy::ExposeSecret;

/// An unusable private key or certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongKey {
    /// The configuration key, such as `spec.mke.keyPath`.
    pub path: String,
    /// The problem, without final punctuation.
    pub message: String,
}

pub fn wrong_keys(config: &Config) -> Vec<WrongKey> {
    let msr = config.msr.as_ref().map(|msr| ("msr", &msr.certificates));
    let mke = config
        .mke
        .as_ref()
        .map(|mke| ("mke", &mke.certificate_parts));
    let blocks = mke.into_iter().chain(msr);
    let wrong = |(block, parts): (&str, &CertificateParts)| {
        let text = |part: &CertificatePart| Some(part.data.as_ref()?.expose_secret().to_owned());
        let (part, why) = problem(&text(&parts.cert)?, &text(&parts.key)?)?;
        let key = match part {
            Part::Certificate => name(&parts.cert, "certPath", "certData"),
            Part::Key => name(&parts.key, "keyPath", "keyData"),
        };
        Some(WrongKey {
            path: format!("spec.{block}.{key}"),
            message: why.to_owned(),
        })
    };
    blocks.filter_map(wrong).collect()
}

/// Returns the configuration key that supplied `part`. A path takes precedence over inline data.
fn name(part: &CertificatePart, path: &'static str, data: &'static str) -> &'static str {
    match part.path {
        Some(_) => path,
        None => data,
    }
}

/// The input that is at fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Certificate,
    Key,
}

/// Returns only definite problems. Unsupported key types are left for the installer to check.
fn problem(certificates: &str, key: &str) -> Option<(Part, &'static str)> {
    let chain = CertificateDer::pem_slice_iter(certificates.as_bytes());
    let chain: Result<Vec<_>, _> = chain.collect();
    let Some(chain) = chain.ok().filter(|chain| !chain.is_empty()) else {
        return Some((Part::Certificate, "it contains no PEM certificate"));
    };
    let Ok(key) = PrivateKeyDer::from_pem_slice(key.as_bytes()) else {
        let why = "it contains no unencrypted PEM private key";
        return Some((Part::Key, why));
    };
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let has_key = |one: &CertificateDer<'static>| {
        CertifiedKey::from_der(vec![one.clone()], key.clone_key(), &provider).is_ok()
    };
    match CertifiedKey::from_der(chain.clone(), key.clone_key(), &provider) {
        Err(rustls::Error::InconsistentKeys(_)) if chain.iter().any(has_key) => Some((
            Part::Certificate,
            "the chain is in the wrong order: put the server certificate first, then its issuers",
        )),
        Err(rustls::Error::InconsistentKeys(_)) => Some((
            Part::Key,
            "the private key does not belong to the certificate",
        )),
        Err(rustls::Error::InvalidCertificate(_)) => {
            Some((Part::Certificate, "the certificate cannot be read"))
        }
        Ok(_) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertifiedKey, generate_simple_self_signed};

    use super::*;

    /// Returns a certificate and its key.
    fn pair() -> (String, String) {
        let names = vec!["mke.example.com".to_owned()];
        let CertifiedKey { cert, signing_key } = generate_simple_self_signed(names).unwrap();
        (cert.pem(), signing_key.serialize_pem())
    }

    #[test]
    fn detects_mismatched_and_unreadable_keys_and_certificates() {
        let ((certificate, key), (other, other_key)) = (pair(), pair());
        let chain = format!("{certificate}{other}");
        let encrypted = key.replace("PRIVATE", "ENCRYPTED PRIVATE");

        for (certificate, key, wrong) in [
            (&certificate, &key, None),
            (&chain, &key, None),
            (&certificate, &other_key, Some(Part::Key)),
            (&other, &key, Some(Part::Key)),
            (&certificate, &encrypted, Some(Part::Key)),
            (&certificate, &certificate, Some(Part::Key)),
            (&key, &key, Some(Part::Certificate)),
        ] {
            let found = problem(certificate, key);

            assert_eq!(found.map(|(part, _)| part), wrong, "{found:?}");
        }
    }
}
