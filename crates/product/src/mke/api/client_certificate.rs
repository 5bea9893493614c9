//! Authenticates requests with a client certificate instead of a token.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, Request};
use rig::Host;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::{Answer, Api, ApiError};

impl ApiError {
    /// Returns whether the server has ended the connection with a TLS alert, as it does for a client
    /// certificate of another CA. With TLS 1.3, the alert arrives after the handshake.
    pub(crate) fn is_alert(&self) -> bool {
        std::iter::successors(self.source(), |&error| error.source())
            .filter_map(|error| error.downcast_ref::<std::io::Error>()?.get_ref())
            .any(|error| matches!(error.downcast_ref(), Some(rustls::Error::AlertReceived(_))))
    }
}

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
