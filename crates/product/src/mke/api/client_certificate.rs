//! Authenticates requests with a client certificate instead of a token.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, Request};
use rig::Host;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::{Answer, Api, ApiError};

impl Api {
    /// Returns a client that presents this certificate chain. Both arguments are PEM.
    pub(crate) fn with_certificate(mut self, chain: &[u8], key: &[u8]) -> Result<Self, ApiError> {
        let chain: Result<_, _> = CertificateDer::pem_slice_iter(chain).collect();
        let key = PrivateKeyDer::from_pem_slice(key).map_err(ApiError::Identity)?;
        let tls = Arc::make_mut(&mut self.tls);
        let key = CertifiedKey::from_der(
            chain.map_err(ApiError::Identity)?,
            key,
            tls.crypto_provider(),
        );
        tls.client_auth_cert_resolver =
            Arc::new(SingleCertAndKey::from(key.map_err(ApiError::Setup)?));
        Ok(self)
    }

    /// Like [`Api::call`], without a token.
    pub(crate) async fn call_with_certificate(
        &self,
        host: &Host,
        method: Method,
        path: &str,
        body: Option<(&str, Bytes)>,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        let mut request = Request::builder().method(method).uri(path);
        let (kind, body) = body.unwrap_or_default();
        if !kind.is_empty() {
            request = request.header("Content-Type", kind);
        }
        self.send(host, request, body, limit).await
    }
}
