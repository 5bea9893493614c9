//! Client certificate authentication.
//!
//! By default, Windows requests the certificate after the handshake, using renegotiation in TLS 1.2
//! and post-handshake authentication in TLS 1.3. rustls implements neither, so the listener must
//! request the certificate during the handshake.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use endpoint::WinRmTls;
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, Error, SignatureScheme};
use zeroize::Zeroizing;

use super::WinRmError;

pub(super) const MAX_PEM_SIZE: usize = 4 << 20;

/// Reads the client certificate and its key. Returns `None` if no certificate is configured.
///
/// Fails if a file cannot be read or parsed, or if the key does not match the certificate.
pub(super) fn load(tls: &WinRmTls) -> Result<Option<Arc<CertifiedKey>>, WinRmError> {
    let Some(certificate_path) = &tls.client_certificate else {
        return Ok(None);
    };
    let Some(key_path) = &tls.client_key else {
        return Err(unusable(certificate_path, "`keyPath` is not set"));
    };
    let chain: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(&read(certificate_path)?).collect();
    let chain = chain.map_err(|error| unusable(certificate_path, error))?;
    if chain.is_empty() {
        let reason = "it contains no certificate in PEM format";
        return Err(unusable(certificate_path, reason));
    }
    // Do not show the parser's error, because it can quote lines of the key.
    let key = PrivateKeyDer::from_pem_slice(&read(key_path)?).map_err(|error| match error {
        pem::Error::NoItemsFound => unusable(key_path, "it contains no unencrypted private key"),
        _ => unusable(key_path, "it is encrypted, or its PEM format is damaged"),
    })?;
    match CertifiedKey::from_der(chain, key, &aws_lc_rs::default_provider()) {
        Ok(identity) => Ok(Some(Arc::new(identity))),
        Err(Error::InconsistentKeys(_)) => {
            let reason = format!("it is not the key of `{}`", certificate_path.display());
            Err(unusable(key_path, reason))
        }
        Err(Error::InvalidCertificate(error)) => Err(unusable(certificate_path, error)),
        Err(error) => Err(unusable(key_path, error)),
    }
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, WinRmError> {
    let content =
        textfile::read_lossy(path, MAX_PEM_SIZE).map_err(|error| unusable(path, error))?;
    Ok(Zeroizing::new(content.into_bytes()))
}

fn unusable(path: &Path, reason: impl std::fmt::Display) -> WinRmError {
    WinRmError::ClientCertificateFile {
        path: path.to_owned(),
        reason: reason.to_string(),
    }
}

/// Offers a client certificate in one handshake, and records whether the listener requested it.
#[derive(Debug)]
pub(super) struct Offer {
    identity: Arc<CertifiedKey>,
    is_requested: AtomicBool,
}

impl Offer {
    /// Installs the certificate resolver in the TLS settings of one connection.
    pub(super) fn add(identity: &Arc<CertifiedKey>, settings: &mut ClientConfig) -> Arc<Self> {
        let offer = Arc::new(Self {
            identity: Arc::clone(identity),
            is_requested: AtomicBool::new(false),
        });
        settings.client_auth_cert_resolver = Arc::<Self>::clone(&offer);
        // The handshake of a resumed session has no certificate request.
        settings.resumption = Resumption::disabled();
        offer
    }

    pub(super) fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Relaxed)
    }
}

impl ResolvesClientCert for Offer {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.is_requested.store(true, Ordering::Relaxed);
        Some(Arc::clone(&self.identity))
    }

    fn has_certs(&self) -> bool {
        true
    }
}
