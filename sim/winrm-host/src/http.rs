//! Serves one HTTP connection: validates, authenticates and decrypts its requests.

use std::convert::Infallible;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{
    AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, SERVER, WWW_AUTHENTICATE,
};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;

use crate::login::{AuthOutcome, AuthenticatedUser, Login};
use crate::machine::{ServiceEvent, Settings};
use crate::{Service, action, frame};

/// The content type of an unencrypted body.
const PLAIN: &str = "application/soap+xml;charset=UTF-8";

struct Client {
    service: Service,
    /// The TLS channel binding data (RFC 5929); `None` without TLS.
    channel: Option<Vec<u8>>,
    login: Mutex<Login>,
}

/// Serves a client until one side closes the connection.
pub(crate) async fn serve(
    service: Service,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    certificate_hash: Option<Vec<u8>>,
) {
    let channel = certificate_hash.map(|hash| [b"tls-server-end-point:", &*hash].concat());
    let client = Arc::new(Client {
        service,
        channel,
        login: Mutex::default(),
    });
    let answering = service_fn(move |request| {
        let client = Arc::clone(&client);
        async move { Ok::<_, Infallible>(client.answer(request).await) }
    });
    let served = hyper::server::conn::http1::Builder::new()
        .serve_connection(TokioIo::new(stream), answering)
        .await;
    // A connection error cannot be reported to the client.
    drop(served);
}

/// Returns a response without a body.
fn bare(status: StatusCode) -> Response<Full<Bytes>> {
    with_body(status, PLAIN, Vec::new())
}

fn with_body(status: StatusCode, kind: &'static str, body: Vec<u8>) -> Response<Full<Bytes>> {
    let has_body = !body.is_empty();
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(SERVER, HeaderValue::from_static("Microsoft-HTTPAPI/2.0"));
    if has_body {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    }
    response
}

fn offer(response: &mut Response<Full<Bytes>>, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().append(WWW_AUTHENTICATE, value);
    }
}

fn header(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

impl Client {
    async fn answer(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let settings = self.service.machine.settings();
        let (head, body) = request.into_parts();
        if head.uri.path() != "/wsman" {
            return bare(StatusCode::NOT_FOUND);
        }
        if head.method != Method::POST {
            return bare(StatusCode::METHOD_NOT_ALLOWED);
        }
        // An oversized message gets a SOAP fault. Above four times the limit, it gets only HTTP 413.
        let body = Limited::new(body, settings.largest_message * 4)
            .collect()
            .await;
        let Ok(body) = body else {
            return bare(StatusCode::PAYLOAD_TOO_LARGE);
        };
        let body = body.to_bytes();
        // The lock is uncontended, because the client waits for each response before its next request.
        let mut login = self.login.lock().await;
        let authorization = header(&head.headers, AUTHORIZATION);
        let channel = self.channel.as_deref();
        let verdict = login.judge(authorization, &self.service, &settings, channel);
        let (guest, token) = match verdict {
            AuthOutcome::Known(guest, token) => (guest, token),
            AuthOutcome::Continue(token) => {
                let mut response = bare(StatusCode::UNAUTHORIZED);
                offer(
                    &mut response,
                    &format!("Negotiate {}", STANDARD.encode(token)),
                );
                return response;
            }
            AuthOutcome::Refused => {
                *login = Login::default();
                return refuse(&settings);
            }
        };
        let kind = header(&head.headers, CONTENT_TYPE).unwrap_or_default();
        let mut response = match body.is_empty() {
            true => bare(StatusCode::OK),
            false => self.reply(&mut login, &settings, &guest, kind, &body).await,
        };
        if let Some(token) = token {
            offer(
                &mut response,
                &format!("Negotiate {}", STANDARD.encode(token)),
            );
        }
        response
    }

    async fn reply(
        &self,
        login: &mut Login,
        settings: &Settings,
        guest: &AuthenticatedUser,
        kind: &str,
        body: &[u8],
    ) -> Response<Full<Bytes>> {
        let is_sealed = kind.starts_with("multipart/encrypted");
        if !is_sealed && !kind.starts_with("application/soap+xml") {
            return bare(StatusCode::UNSUPPORTED_MEDIA_TYPE);
        }
        if !is_sealed && self.channel.is_none() && !settings.allows_unencrypted {
            // Windows sends no explanation either.
            return bare(StatusCode::INTERNAL_SERVER_ERROR);
        }
        let text = match (is_sealed, &mut login.keys) {
            (false, _) => Some(body.to_vec()),
            (true, Some(keys)) => frame::open(keys, body),
            (true, None) => None,
        };
        let Some(text) = text else {
            let what = "an encrypted message cannot be read".to_owned();
            self.service.machine.happened(ServiceEvent::Fault(what));
            return bare(StatusCode::BAD_REQUEST);
        };
        let (is_fault, text) = action::answer(&self.service, settings, guest, &text).await;
        let status = match is_fault {
            true => StatusCode::INTERNAL_SERVER_ERROR,
            false => StatusCode::OK,
        };
        match &mut login.keys {
            Some(keys) if is_sealed => {
                with_body(status, frame::KIND, frame::seal(keys, text.as_bytes()))
            }
            _ => with_body(status, PLAIN, text.into_bytes()),
        }
    }
}

/// Returns HTTP 401 with the enabled authentication schemes.
fn refuse(settings: &Settings) -> Response<Full<Bytes>> {
    let mut response = bare(StatusCode::UNAUTHORIZED);
    if settings.has_negotiate {
        offer(&mut response, "Negotiate");
    }
    if settings.has_basic {
        offer(&mut response, "Basic realm=\"WSMAN\"");
    }
    response
}
