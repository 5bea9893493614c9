//! A client for MKE's HTTPS API, with CA lookup and login. Requests are tunnelled through a host's
//! connection, so the API is reachable whenever the host is.
//!
//! The server is always verified with the cluster CA, or with the CA of the external server
//! certificate. Only the probes in `handshake`, which send no credentials, skip that.
//!
//! Each request opens its own connection, except for the reads that go through `pool`.

pub(crate) mod ca;
mod client_certificate;
mod connection;
pub(crate) mod handshake;
pub mod login;
pub(crate) mod nodes;
pub(crate) mod pool;
pub(crate) mod session;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::http::request::Builder;
use hyper::{Method, Request, StatusCode};
use phase::Failure;
use rig::Host;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};

use self::connection::Connection;
use crate::run::failure::Classify;

#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("cannot read the CA certificates")]
    Ca(#[source] rustls::pki_types::pem::Error),
    #[error("cannot verify with the CA certificates")]
    Verifier(#[source] rustls::client::VerifierBuilderError),
    #[error("cannot read the client certificate or its key")]
    Identity(#[source] rustls::pki_types::pem::Error),
    #[error("cannot set up TLS")]
    Setup(#[source] rustls::Error),
    #[error("cannot reach port {port} on the host")]
    Dial {
        port: u16,
        #[source]
        source: rig::ConnectionError,
    },
    /// Includes certificate verification failures.
    #[error("the TLS handshake with MKE failed")]
    Handshake(#[source] std::io::Error),
    #[error("the HTTP exchange with MKE failed")]
    Exchange(#[source] hyper::Error),
    #[error("the answer of MKE could not be read")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("cannot build the request")]
    Request(#[source] hyper::http::Error),
    #[error("MKE did not answer within {} s", .0.as_secs())]
    TimedOut(Duration),
}

#[derive(Debug)]
pub struct Answer {
    pub status: StatusCode,
    pub body: Bytes,
}

#[derive(Debug, Clone)]
pub struct Api {
    tls: Arc<ClientConfig>,
    port: u16,
    /// The value of the `Host` header.
    authority: String,
}

/// Returns the hint for a certificate of `mke` or `msr` that has expired, or expires soon.
pub(crate) fn renewal_hint(product: &str) -> String {
    format!("put a new certificate and its key into `spec.{product}`")
}

impl ApiError {
    /// Returns whether the controller presented an untrusted certificate.
    pub fn is_untrusted(&self) -> bool {
        self.certificate_error().is_some()
    }

    pub(crate) fn is_expired(&self) -> bool {
        use rustls::CertificateError::{Expired, ExpiredContext};
        matches!(
            self.certificate_error(),
            Some(Expired | ExpiredContext { .. })
        )
    }

    fn certificate_error(&self) -> Option<&rustls::CertificateError> {
        let Self::Handshake(error) = self else {
            return None;
        };
        match error.get_ref()?.downcast_ref()? {
            rustls::Error::InvalidCertificate(error) => Some(error),
            _ => None,
        }
    }
}

impl Classify for ApiError {
    /// An untrusted certificate is temporary: MKE replaces its certificates in the background.
    fn classify(&self, failure: Failure) -> Failure {
        match self {
            Self::Dial { source, .. } => source.classify(failure),
            _ => failure,
        }
    }
}

impl Api {
    /// Creates a client for a controller on `port`. The controller's certificate must be signed by
    /// `ca` (PEM), and must either be valid for one of `names` or equal `installed`.
    ///
    /// # Errors
    ///
    /// Fails if `ca` contains no usable certificate.
    pub fn try_new(
        ca: &str,
        names: &[String],
        installed: Option<CertificateDer<'static>>,
        port: u16,
    ) -> Result<Self, ApiError> {
        let certificates = CertificateDer::pem_slice_iter(ca.as_bytes())
            .collect::<Result<Vec<_>, _>>()
            .map_err(ApiError::Ca)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let inner =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
                .build()
                .map_err(ApiError::Verifier)?;
        let names = names
            .iter()
            .filter_map(|name| ServerName::try_from(name.clone()).ok())
            .collect();
        let verifier = AnyName {
            inner,
            names,
            installed,
            trusted: certificates,
        };
        let tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(ApiError::Setup)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        Ok(Self {
            tls: Arc::new(tls),
            port,
            authority: format!("127.0.0.1:{port}"),
        })
    }

    /// Sets the `Host` header, such as `mke.example.com:8443`. MKE writes it into client bundles as
    /// the cluster address. Without it, a bundle fetched through a tunnel points `docker` at
    /// `tcp://127.0.0.1:8443`.
    #[must_use]
    pub fn addressed_as(mut self, authority: String) -> Self {
        self.authority = authority;
        self
    }

    /// Returns a client for another port of the same hosts.
    pub(crate) fn on_port(&self, port: u16) -> Self {
        Self {
            tls: Arc::clone(&self.tls),
            port,
            authority: format!("127.0.0.1:{port}"),
        }
    }

    /// Sends a GET request to the controller on `host`.
    pub async fn get(
        &self,
        host: &Host,
        path: &str,
        token: Option<&str>,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        self.send(host, get_request(path, token), Bytes::new(), limit)
            .await
    }

    /// Sends a POST request with a JSON body to the controller on `host`.
    pub async fn post_json(
        &self,
        host: &Host,
        path: &str,
        body: Bytes,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        let request = Request::builder()
            .method(Method::POST)
            .uri(path)
            .header("Content-Type", "application/json");
        self.send(host, request, body, limit).await
    }

    /// Sends an authenticated request to the controller. `body` is (content type, data).
    pub async fn call(
        &self,
        host: &Host,
        method: Method,
        path: &str,
        token: &str,
        body: Option<(&str, Bytes)>,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("Authorization", format!("Bearer {token}"));
        let (kind, body) = body.unwrap_or_default();
        if !kind.is_empty() {
            request = request.header("Content-Type", kind);
        }
        self.send(host, request, body, limit).await
    }

    async fn send(
        &self,
        host: &Host,
        request: Builder,
        body: Bytes,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        let request = self.finish(request.header("Connection", "close"), body)?;
        let exchange = async { Connection::open(self, host).await?.send(request).await };
        Ok(within(limit, exchange).await?.0)
    }

    fn finish(&self, request: Builder, body: Bytes) -> Result<Request<Full<Bytes>>, ApiError> {
        let request = request.header("Host", &self.authority);
        request.body(Full::new(body)).map_err(ApiError::Request)
    }
}

fn get_request(path: &str, token: Option<&str>) -> Builder {
    let request = Request::get(path);
    match token {
        Some(token) => request.header("Authorization", format!("Bearer {token}")),
        None => request,
    }
}

/// Applies a timeout. The exchange is boxed, because its TLS state would enlarge every caller's future.
fn within<T>(
    limit: Duration,
    exchange: impl Future<Output = Result<T, ApiError>>,
) -> impl Future<Output = Result<T, ApiError>> {
    let timed = Box::pin(tokio::time::timeout(limit, exchange));
    async move { timed.await.unwrap_or(Err(ApiError::TimedOut(limit))) }
}

/// Accepts a certificate that the CA has signed for any of the given names.
///
/// Controllers are reached through their host's loopback address, which the certificate may not
/// list. It is enough to verify that the controller belongs to this cluster.
#[derive(Debug)]
struct AnyName {
    inner: Arc<WebPkiServerVerifier>,
    names: Vec<ServerName<'static>>,
    /// The certificate that a manager has on its disk. It may have any name.
    installed: Option<CertificateDer<'static>>,
    trusted: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for AnyName {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        // webpki rejects a self-signed certificate that is its own root (CaUsedAsEndEntity), as
        // created by `openssl req -x509`. Accept it if it equals a trusted certificate.
        if self.trusted.iter().any(|trusted| trusted == end_entity) {
            return Ok(ServerCertVerified::assertion());
        }
        let mut result = self.inner.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        );
        for name in &self.names {
            if result.is_ok() {
                break;
            }
            result =
                self.inner
                    .verify_server_cert(end_entity, intermediates, name, ocsp_response, now);
        }
        match result {
            // The name is checked last, so the chain and the dates are valid.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.installed.as_ref() == Some(end_entity) => {
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    pub(super) struct Authority {
        pub(super) pem: String,
        issuer: Issuer<'static, KeyPair>,
    }

    pub(super) fn authority() -> Authority {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority {
            pem: params.self_signed(&key).unwrap().pem(),
            issuer: Issuer::new(params, key),
        }
    }

    pub(super) fn server(authority: &Authority, name: &str) -> TlsAcceptor {
        server_and_certificate(authority, name).0
    }

    fn server_and_certificate(
        authority: &Authority,
        name: &str,
    ) -> (TlsAcceptor, CertificateDer<'static>) {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        let certificate = params.signed_by(&key, &authority.issuer).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], key)
            .unwrap();
        (TlsAcceptor::from(Arc::new(config)), certificate.into())
    }

    /// Performs the same TLS handshake as a request.
    async fn try_handshake(api: &Api, server: TlsAcceptor) -> Result<(), ApiError> {
        let (near, far) = tokio::io::duplex(64 << 10);
        let connector = TlsConnector::from(Arc::clone(&api.tls));
        let name = ServerName::IpAddress(std::net::IpAddr::from([127, 0, 0, 1]).into());
        let (client, _) = tokio::join!(connector.connect(name, near), server.accept(far));
        client.map(drop).map_err(ApiError::Handshake)
    }

    #[tokio::test]
    async fn rejects_certificates_with_an_unknown_name_or_ca() {
        let (ours, theirs) = (authority(), authority());
        let names = ["10.0.0.1".to_owned(), "mke.lab".to_owned()];
        let api = Api::try_new(&ours.pem, &names, None, 443).unwrap();

        for name in ["mke.lab", "10.0.0.1", "127.0.0.1"] {
            assert!(
                try_handshake(&api, server(&ours, name)).await.is_ok(),
                "{name}"
            );
        }
        for untrusted in [server(&ours, "other.lab"), server(&theirs, "mke.lab")] {
            let error = try_handshake(&api, untrusted).await.unwrap_err();
            assert!(error.is_untrusted(), "{error:?}");
        }
        let silent = ApiError::Handshake(std::io::ErrorKind::UnexpectedEof.into());
        assert!(!silent.is_untrusted());
    }

    #[tokio::test]
    async fn the_installed_certificate_may_have_any_name_but_needs_the_ca() {
        let (ours, theirs) = (authority(), authority());
        let api = |installed| Api::try_new(&ours.pem, &[], Some(installed), 443).unwrap();
        let (good, installed) = server_and_certificate(&ours, "console.lab");
        let (foreign, foreign_certificate) = server_and_certificate(&theirs, "console.lab");
        let other = server(&ours, "console.lab");

        assert!(try_handshake(&api(installed.clone()), good).await.is_ok());
        for (installed, server) in [(installed, other), (foreign_certificate, foreign)] {
            let error = try_handshake(&api(installed), server).await.unwrap_err();
            assert!(error.is_untrusted(), "{error:?}");
        }
    }

    #[test]
    fn creating_a_client_requires_a_ca() {
        let nothing = Api::try_new("no certificate", &[], None, 443);

        assert!(matches!(nothing, Err(ApiError::Verifier(_))), "{nothing:?}");
    }
}
