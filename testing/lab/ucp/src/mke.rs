//! A session with an MKE controller, for processes without access to an engine socket.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use fake_mke::engine::{Connect, EngineError};
use fake_mke::msr::ACCESS;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Method, Request, Uri};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::http::{exchange, request};

/// The default version of the engine API.
const API: &str = "1.41";

/// An authenticated session with an MKE controller.
#[derive(Clone)]
pub(crate) struct Mke {
    host: String,
    port: u16,
    tls: Arc<ClientConfig>,
    session: String,
    api: &'static str,
}

impl fmt::Debug for Mke {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Mke({}:{})", self.host, self.port)
    }
}

impl Mke {
    /// Logs in.
    ///
    /// # Errors
    ///
    /// Fails if the controller is unreachable or untrusted, or if the credentials or the API version are rejected.
    pub(crate) async fn log_in(to: &Connect) -> Result<Self, EngineError> {
        let place = to.url.strip_prefix("https://").unwrap_or(&to.url);
        let place = place.split('/').next().unwrap_or_default();
        let tls = match (to.is_insecure, &to.authority) {
            (true, _) => trusting_all()?,
            (false, authority) => trusting(authority.as_deref().unwrap_or_default())?,
        };
        let mut mke = Self::at(place, tls);
        mke.api = to.api.unwrap_or(API);
        let body = json!({ "username": to.login.username, "password": to.login.password });
        let asked = request(Method::POST, "/auth/login", Some(&body))?;
        let answer = exchange(mke.dial().await?, asked).await?;
        let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let session = body["auth_token"].as_str();
        let unknown = "Authentication failed: invalid username or password";
        let session = session.ok_or_else(|| EngineError::unanswered(unknown))?;
        mke.session = session.to_owned();
        // This request fails if the engine does not support the API version.
        let ping = mke.sign(request(Method::GET, "/info", None)?)?;
        let answer = exchange(mke.dial().await?, ping).await?;
        match answer.status {
            200 => Ok(mke),
            _ => {
                let said = String::from_utf8_lossy(&answer.body).into_owned();
                let said = format!("Error response from daemon: {said}");
                Err(EngineError::unanswered(said))
            }
        }
    }

    /// Ends the session.
    pub(crate) async fn log_out(self) -> Result<(), EngineError> {
        let asked = self.authorize(request(Method::POST, "/id/logout", None)?)?;
        exchange(self.dial().await?, asked).await.map(drop)
    }

    /// Resumes the session of another process.
    pub(crate) fn resume(place: &str, session: &str) -> Result<Self, EngineError> {
        let mut mke = Self::at(place, trusting_all()?);
        session.clone_into(&mut mke.session);
        Ok(mke)
    }

    fn at(place: &str, tls: Arc<ClientConfig>) -> Self {
        let (host, port) = match place.rsplit_once(':') {
            Some((host, port)) => (host, port.parse().unwrap_or(443)),
            None => (place, 443),
        };
        Self {
            host: host.to_owned(),
            port,
            tls,
            session: String::new(),
            api: API,
        }
    }

    /// Returns the environment variables that another process needs to resume the session.
    pub(crate) fn access(&self) -> Vec<(String, String)> {
        let [controllers, session] = ACCESS;
        let place = format!("{}:{}", self.host, self.port);
        vec![
            (controllers.to_owned(), place),
            (session.to_owned(), self.session.clone()),
        ]
    }

    /// Opens a TLS connection to the controller.
    ///
    /// # Errors
    ///
    /// Fails if the controller is unreachable, or if its certificate is not trusted.
    pub(crate) async fn dial(&self) -> Result<TlsStream<TcpStream>, EngineError> {
        let Self { host, port, .. } = self;
        let broken = |error: std::io::Error| {
            EngineError::unanswered(format!("dial tcp {host}:{port}: {error}"))
        };
        let stream = TcpStream::connect((host.as_str(), *port));
        let stream = stream.await.map_err(broken)?;
        let name = ServerName::try_from(host.clone())
            .map_err(|error| EngineError::unanswered(format!("{host}: {error}")))?;
        let connected = TlsConnector::from(Arc::clone(&self.tls)).connect(name, stream);
        connected.await.map_err(broken)
    }

    /// Adds the API version and the session token to an engine request, so that the controller forwards it.
    ///
    /// # Errors
    ///
    /// Fails if the path is not a valid URI, or if the token is not a valid header value.
    pub(crate) fn sign(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<Request<Full<Bytes>>, EngineError> {
        let path = format!("/v{}{}", self.api, request.uri());
        *request.uri_mut() =
            Uri::try_from(path).map_err(|error| EngineError::unanswered(error.to_string()))?;
        self.authorize(request)
    }

    fn authorize(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<Request<Full<Bytes>>, EngineError> {
        let session = HeaderValue::try_from(format!("Bearer {}", self.session))
            .map_err(|error| EngineError::unanswered(error.to_string()))?;
        request.headers_mut().insert(AUTHORIZATION, session);
        Ok(request)
    }
}

fn config(
    verified: impl FnOnce(rustls::ConfigBuilder<ClientConfig, rustls::WantsVerifier>) -> ClientConfig,
) -> Result<Arc<ClientConfig>, EngineError> {
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| EngineError::unanswered(error.to_string()))?;
    Ok(Arc::new(verified(builder)))
}

fn trusting(authority: &str) -> Result<Arc<ClientConfig>, EngineError> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(authority.as_bytes()) {
        let added = certificate.map(|certificate| roots.add(certificate));
        if !matches!(added, Ok(Ok(()))) {
            return Err(EngineError::unanswered("--ucp-ca holds no certificate"));
        }
    }
    config(|builder| builder.with_root_certificates(roots).with_no_client_auth())
}

fn trusting_all() -> Result<Arc<ClientConfig>, EngineError> {
    config(|builder| {
        builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Unverified(default_provider())))
            .with_no_client_auth()
    })
}

/// Accepts any certificate, for `--ucp-insecure-tls`.
#[derive(Debug)]
struct Unverified(CryptoProvider);

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
