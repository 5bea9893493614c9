//! HTTP (`hyper`) and TLS (`rustls`) for adapters that serve a controller. The adapter provides the
//! stream, the clock and the timeouts.

use std::io::{Cursor, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::{Response, StatusCode, header};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};

use crate::bundle::Entry;
use crate::controller::ControllerConfig;
use crate::engine::Identity;
use crate::http::{Answer, Body, Request};

/// The maximum size of a request body, in bytes.
pub const LARGEST: usize = 1 << 20;

/// Builds a controller's TLS configuration. Client certificates are optional, but must be signed by the cluster CA.
///
/// # Errors
///
/// Fails if a certificate or key is invalid.
pub fn tls(site: &ControllerConfig) -> Result<ServerConfig, String> {
    let (certificates, key) = read(&site.server)?;
    let mut roots = RootCertStore::empty();
    let authority = &site.state.authority.certificate;
    let root = CertificateDer::from_pem_slice(authority.as_bytes())
        .map_err(|error| format!("the CA of the cluster cannot be read: {error}"))?;
    roots
        .add(root)
        .map_err(|error| format!("the CA of the cluster cannot be used: {error}"))?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let clients =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
            .allow_unauthenticated()
            .build()
            .map_err(|error| format!("clients cannot be verified: {error}"))?;
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| format!("TLS cannot be set up: {error}"))?
        .with_client_cert_verifier(clients)
        .with_single_cert(certificates, key)
        .map_err(|error| format!("the server certificate cannot be used: {error}"))
}

/// Builds a TLS configuration without client authentication.
///
/// # Errors
///
/// Fails if the certificate or its key is invalid, or if they do not match.
pub fn tls_of(identity: &Identity) -> Result<ServerConfig, String> {
    let (certificates, key) = read(identity)?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| format!("TLS cannot be set up: {error}"))?
        .with_no_client_auth()
        .with_single_cert(certificates, key)
        .map_err(|error| format!("the server certificate cannot be used: {error}"))
}

fn read(
    identity: &Identity,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), String> {
    let certificates = CertificateDer::pem_slice_iter(identity.certificate.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| format!("the server certificate cannot be read: {error}"))?;
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes())
        .map_err(|error| format!("the key of the server certificate cannot be read: {error}"))?;
    Ok((certificates, key))
}

/// Reads a request, including its whole body.
///
/// # Errors
///
/// Returns a 413 response if the body is too large or truncated.
pub async fn request(
    request: hyper::Request<Incoming>,
    has_certificate: bool,
) -> Result<Request, Answer> {
    let (parts, body) = request.into_parts();
    let Ok(body) = Limited::new(body, LARGEST).collect().await else {
        return Err(Answer::text(413, "the request is too large\n"));
    };
    let header = |name: header::HeaderName| {
        let value = parts.headers.get(name)?.to_str();
        value.ok().map(str::to_owned)
    };
    Ok(Request {
        method: parts.method.as_str().to_owned(),
        path: parts.uri.path().to_owned(),
        query: parts.uri.query().map(str::to_owned),
        host: header(header::HOST),
        authorization: header(header::AUTHORIZATION),
        content_type: header(header::CONTENT_TYPE),
        has_certificate,
        body: body.to_bytes().to_vec(),
    })
}

/// Converts a response to the type that `hyper` sends.
pub fn response(answer: Answer) -> Response<Full<Bytes>> {
    let (kind, body) = content(answer.body);
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() =
        StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, header::HeaderValue::from_static(kind));
    if let Some(methods) = answer.allow {
        headers.insert(header::ALLOW, header::HeaderValue::from_static(methods));
    }
    if let Some(seconds) = answer.retry_after {
        headers.insert(header::RETRY_AFTER, seconds.into());
    }
    response
}

/// Returns the content type and the bytes of a body.
pub fn content(body: Body) -> (&'static str, Vec<u8>) {
    match body {
        Body::Text(text) => ("text/plain; charset=utf-8", text.into_bytes()),
        Body::Json(body) => ("application/json", body),
        Body::Archive(entries) => ("application/zip", pack(&entries).unwrap_or_default()),
    }
}

/// Packs the files of a bundle into a ZIP archive.
fn pack(entries: &[Entry]) -> zip::result::ZipResult<Vec<u8>> {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default()
        .compression_method(zip::CompressionMethod::Stored)
        .unix_permissions(0o600);
    for entry in entries {
        writer.start_file(entry.path.as_str(), options)?;
        writer.write_all(entry.content.as_bytes())?;
    }
    Ok(writer.finish()?.into_inner())
}
