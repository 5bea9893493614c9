//! Generates server and client certificates for tests.

use std::path::PathBuf;
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{RootCertStore, SupportedProtocolVersion};
use sha2::{Digest as _, Sha384};
use tokio_rustls::TlsAcceptor;

/// A certificate with its key and its CA certificate.
pub(crate) struct Certificate {
    own: rcgen::Certificate,
    key: KeyPair,
    authority: String,
}

impl Certificate {
    /// Creates a certificate for `names`, signed by a new CA.
    pub(crate) fn signed(names: &[&str]) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let authority = params.self_signed(&key).unwrap().pem();
        let issuer = Issuer::new(params, key);
        let own_key = KeyPair::generate().unwrap();
        let own = Self::params(names).signed_by(&own_key, &issuer).unwrap();
        Self {
            own,
            key: own_key,
            authority,
        }
    }

    /// Creates a self-signed certificate with the CA flag, as `New-SelfSignedCertificate` may do.
    pub(crate) fn self_signed(names: &[&str]) -> Self {
        let key = KeyPair::generate().unwrap();
        let mut params = Self::params(names);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let own = params.self_signed(&key).unwrap();
        let authority = own.pem();
        Self {
            own,
            key,
            authority,
        }
    }

    fn params(names: &[&str]) -> CertificateParams {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        CertificateParams::new(names).unwrap()
    }

    pub(crate) fn hash(&self) -> Vec<u8> {
        Sha384::digest(self.own.der()).to_vec()
    }

    /// Returns a TLS acceptor that serves this certificate.
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.acceptor_with(
            rustls::DEFAULT_VERSIONS,
            WebPkiClientVerifier::no_client_auth(),
        )
    }

    /// Returns a verifier that requires a client certificate from the same CA.
    pub(crate) fn verifier(&self) -> Arc<dyn ClientCertVerifier> {
        let mut roots = RootCertStore::empty();
        let authority = CertificateDer::from_pem_slice(self.authority.as_bytes());
        roots.add(authority.unwrap()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
            .build()
            .unwrap()
    }

    pub(crate) fn acceptor_with(
        &self,
        versions: &[&'static SupportedProtocolVersion],
        clients: Arc<dyn ClientCertVerifier>,
    ) -> TlsAcceptor {
        let key = PrivateKeyDer::Pkcs8(self.key.serialize_der().into());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)
            .unwrap()
            .with_client_cert_verifier(clients)
            .with_single_cert(vec![self.own.der().clone()], key)
            .unwrap();
        TlsAcceptor::from(Arc::new(config))
    }

    /// Writes the CA certificate to a temporary directory. Returns the directory guard and the
    /// file's path.
    pub(crate) fn authority(&self) -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ca.pem");
        std::fs::write(&path, &self.authority).unwrap();
        (directory, path)
    }

    /// Returns the certificate and its key in PEM format.
    pub(crate) fn pem(&self) -> (String, String) {
        (self.own.pem(), self.key.serialize_pem())
    }

    /// Writes the certificate and key to files. The directory is not removed, because a host may
    /// read them later.
    pub(crate) fn files(&self) -> (PathBuf, PathBuf, PathBuf) {
        let directory = tempfile::tempdir().unwrap().keep();
        let (certificate, key) = (directory.join("host.pem"), directory.join("host.key"));
        std::fs::write(&certificate, self.own.pem()).unwrap();
        std::fs::write(&key, self.key.serialize_pem()).unwrap();
        (directory, certificate, key)
    }
}
