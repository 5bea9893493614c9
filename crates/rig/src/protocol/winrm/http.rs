//! One authenticated HTTP connection to a host, which carries one request at a time.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue, USER_AGENT, WWW_AUTHENTICATE};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use secrecy::{ExposeSecret as _, SecretString};
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use super::ntlm::{self, Account, Binding, Challenge, ChallengeError, Nonces, Seal};
use super::soap::Fault;
use super::{frame, tls};
use crate::connection::ByteStream;

/// Maximum size of a response body, well above the requested envelope size.
const MAX_RESPONSE: usize = 8 << 20;

/// The `Authorization` value that selects authentication with the TLS client certificate.
const MUTUAL: &str = "http://schemas.dmtf.org/wbem/wsman/1/wsman/secprofile/https/mutual";

/// The reason why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RequestError {
    /// The connection was already closed, so the request was not sent.
    NotSent(String),
    /// The connection broke. The host may have executed the request.
    Lost(String),
    /// The host rejected the user name or password.
    Password,
    /// The host rejected the client certificate, with this TLS alert or HTTP status.
    Certificate(String),
    /// The host requires one of these authentication methods instead.
    Login(Vec<String>),
    /// The login succeeded, but the user lacks permission.
    Forbidden,
    /// The host accepts only encrypted messages.
    Unencrypted,
    /// The host's NTLM challenge is unacceptable.
    Challenge(ChallengeError),
    /// The response is not from a WinRM service.
    NotWinRm(String),
    /// The host returned a SOAP fault.
    Fault(Fault),
}

impl std::fmt::Display for RequestError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotSent(reason) | Self::Lost(reason) => f.write_str(reason),
            Self::Password | Self::Login(_) => f.write_str("the host refuses the login now"),
            Self::Certificate(reason) => {
                write!(f, "the host rejects the client certificate: {reason}")
            }
            Self::Forbidden => f.write_str("the host answers 403 Forbidden"),
            Self::Unencrypted => f.write_str("the host does not allow unencrypted messages"),
            Self::Challenge(error) => write!(f, "{error}"),
            Self::NotWinRm(said) => write!(f, "the host answers {said}"),
            Self::Fault(fault) => write!(f, "{fault}"),
        }
    }
}

/// One HTTP connection to a host.
pub(super) struct HttpConnection {
    sender: SendRequest<Full<Bytes>>,
    /// The task that reads and writes the stream.
    driver: Option<JoinHandle<hyper::Result<()>>>,
    host: HeaderValue,
    /// The `Authorization` header for each request, if basic authentication is used.
    basic: Option<HeaderValue>,
    /// Whether the client certificate is used for authentication.
    has_certificate: bool,
    /// Whether the connection has no TLS.
    is_plain: bool,
    seal: Option<Seal>,
}

impl HttpConnection {
    /// Starts an HTTP/1.1 client on a stream.
    pub(super) async fn open(
        stream: Box<dyn ByteStream>,
        target: &str,
        is_plain: bool,
    ) -> Result<Self, RequestError> {
        let lost = |error: &dyn std::error::Error| RequestError::Lost(describe(error));
        let host = HeaderValue::from_str(target).map_err(|error| lost(&error))?;
        let shaken = handshake(TokioIo::new(stream)).await;
        let (sender, connection) = shaken.map_err(|error| lost(&error))?;
        Ok(Self {
            sender,
            // The task ends when the sender is dropped.
            driver: Some(tokio::spawn(connection)),
            host,
            basic: None,
            has_certificate: false,
            is_plain,
            seal: None,
        })
    }

    /// Sends the user name and password with each request.
    pub(super) fn use_basic(&mut self, user: &str, password: &SecretString) {
        let pair = Zeroizing::new(format!("{user}:{}", password.expose_secret()));
        let text = Zeroizing::new(format!("Basic {}", STANDARD.encode(pair.as_bytes())));
        // Base64 is always a valid header value.
        self.basic = HeaderValue::from_str(&text).ok().map(|mut value| {
            value.set_sensitive(true);
            value
        });
    }

    /// Asks which methods the host offers, without any credential. Fails unless basic authentication is one.
    pub(super) async fn require_basic(&mut self) -> Result<(), RequestError> {
        let answer = self.post(frame::PLAIN, None, Vec::new()).await?;
        if answer.status() != StatusCode::UNAUTHORIZED {
            return Err(not_win_rm(&answer));
        }
        let offers = offers(&answer);
        match offers.iter().any(|kind| kind.eq_ignore_ascii_case("Basic")) {
            true => Ok(()),
            false => Err(RequestError::Login(offers)),
        }
    }

    /// Selects client certificate authentication for each request.
    pub(super) fn use_certificate(&mut self) {
        self.has_certificate = true;
    }

    /// Authenticates the connection with NTLM. Without TLS, all later messages are encrypted with
    /// the NTLM session keys.
    pub(super) async fn log_in(
        &mut self,
        account: &Account,
        binding: Binding<'_>,
        nonces: &Nonces,
    ) -> Result<(), RequestError> {
        let first = ntlm::negotiate();
        let answer = self.negotiate(&first).await?;
        let second = match answer.status() {
            StatusCode::UNAUTHORIZED => {
                token_of(&answer).ok_or_else(|| RequestError::Login(offers(&answer)))?
            }
            _ => return Err(not_win_rm(&answer)),
        };
        let challenge = Challenge::parse(&second).map_err(RequestError::Challenge)?;
        let login = ntlm::authenticate(account, &challenge, binding, nonces, (&first, &second));
        let answer = self.negotiate(&login.message).await?;
        match answer.status() {
            StatusCode::UNAUTHORIZED => Err(RequestError::Password),
            StatusCode::FORBIDDEN => Err(RequestError::Forbidden),
            status if status.is_success() => {
                self.seal = self.is_plain.then_some(login.seal);
                Ok(())
            }
            _ => Err(not_win_rm(&answer)),
        }
    }

    /// Sends an NTLM token in a request with an empty body.
    async fn negotiate(&mut self, token: &[u8]) -> Result<Response<Bytes>, RequestError> {
        let text = format!("Negotiate {}", STANDARD.encode(token));
        let value =
            HeaderValue::from_str(&text).map_err(|error| RequestError::Lost(error.to_string()))?;
        self.post(frame::PLAIN, Some(value), Vec::new()).await
    }

    /// Sends a SOAP message and returns the response.
    pub(super) async fn send(&mut self, message: &str) -> Result<String, RequestError> {
        let (kind, body) = match &mut self.seal {
            Some(seal) => (frame::SEALED, frame::seal(seal, message)),
            None => (frame::PLAIN, message.as_bytes().to_vec()),
        };
        let authorization = match self.has_certificate {
            true => Some(HeaderValue::from_static(MUTUAL)),
            false => self.basic.clone(),
        };
        let answer = self.post(kind, authorization, body).await?;
        match answer.status() {
            status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) if self.has_certificate => {
                return Err(RequestError::Certificate(format!("HTTP status {status}")));
            }
            StatusCode::UNAUTHORIZED => {
                let offers = offers(&answer);
                let is_basic = offers.iter().any(|kind| kind.eq_ignore_ascii_case("Basic"));
                let is_wrong = is_basic && self.basic.is_some();
                return Err(if is_wrong {
                    RequestError::Password
                } else {
                    RequestError::Login(offers)
                });
            }
            StatusCode::FORBIDDEN => return Err(RequestError::Forbidden),
            StatusCode::INTERNAL_SERVER_ERROR
                if answer.body().is_empty() && self.seal.is_none() =>
            {
                return Err(match self.is_plain {
                    true => RequestError::Unencrypted,
                    false => not_win_rm(&answer),
                });
            }
            StatusCode::OK | StatusCode::INTERNAL_SERVER_ERROR => {}
            _ => return Err(not_win_rm(&answer)),
        }
        let text = match &mut self.seal {
            Some(seal) => frame::open(seal, answer.body()).map_err(|error| error.to_string()),
            None => String::from_utf8(answer.body().to_vec()).map_err(|error| error.to_string()),
        };
        let text = text.map_err(RequestError::Lost)?;
        if answer.status() == StatusCode::OK {
            return Ok(text);
        }
        Err(Fault::read(&text).map_or_else(|| not_win_rm(&answer), RequestError::Fault))
    }

    async fn post(
        &mut self,
        kind: &'static str,
        authorization: Option<HeaderValue>,
        body: Vec<u8>,
    ) -> Result<Response<Bytes>, RequestError> {
        if let Err(error) = self.sender.ready().await {
            return Err(self.not_sent(error).await);
        }
        let mut request = Request::post("/wsman")
            .header(HOST, self.host.clone())
            .header(USER_AGENT, "launchpad")
            .header(CONTENT_TYPE, kind);
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(Full::new(Bytes::from(body)));
        let request = request.map_err(|error| RequestError::NotSent(error.to_string()))?;
        let answer = match self.sender.try_send_request(request).await {
            Ok(answer) => answer,
            Err(mut error) => {
                return Err(match error.take_message() {
                    Some(_) => self.not_sent(error.into_error()).await,
                    None => self.broken(error.error(), RequestError::Lost),
                });
            }
        };
        let (head, body) = answer.into_parts();
        let body = Limited::new(body, MAX_RESPONSE).collect().await;
        let body = body.map_err(|error| RequestError::Lost(describe(&*error)))?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }

    /// Determines why the connection closed before a request was sent. If the connection failed
    /// while idle, the error is only available from the driver task.
    async fn not_sent(&mut self, error: hyper::Error) -> RequestError {
        if self.has_certificate
            && let Some(driver) = self.driver.take()
            && let Ok(Err(cause)) = driver.await
        {
            return self.broken(&cause, RequestError::NotSent);
        }
        self.broken(&error, RequestError::NotSent)
    }

    /// Classifies a connection failure. In TLS 1.3, the listener's rejection of a certificate
    /// arrives after the client has finished the handshake.
    fn broken(&self, error: &hyper::Error, otherwise: fn(String) -> RequestError) -> RequestError {
        match tls::rejection(error) {
            Some(reason) if self.has_certificate => RequestError::Certificate(reason),
            _ => otherwise(describe(error)),
        }
    }
}

/// Formats an error and its causes on one line.
fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(one) = cause {
        text = format!("{text}: {one}");
        cause = one.source();
    }
    text
}

/// Returns the authentication schemes that a response offers.
fn offers(answer: &Response<Bytes>) -> Vec<String> {
    let values = answer.headers().get_all(WWW_AUTHENTICATE).iter();
    let kinds = values.filter_map(|value| value.to_str().ok()?.split_whitespace().next());
    kinds.map(str::to_owned).collect()
}

/// Extracts the NTLM token from a response.
fn token_of(answer: &Response<Bytes>) -> Option<Vec<u8>> {
    let mut values = answer.headers().get_all(WWW_AUTHENTICATE).iter();
    values.find_map(|value| {
        let token = value.to_str().ok()?.strip_prefix("Negotiate ")?;
        STANDARD.decode(token.trim()).ok()
    })
}

fn not_win_rm(answer: &Response<Bytes>) -> RequestError {
    RequestError::NotWinRm(answer.status().to_string())
}
