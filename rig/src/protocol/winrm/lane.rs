//! One HTTP connection to a host: one request at a time, and the login that belongs to it.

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

/// How large an answer may be: far more than was asked for.
const LARGEST_ANSWER: usize = 8 << 20;

/// The `Authorization` that selects the login with the client certificate of the TLS connection.
const MUTUAL: &str = "http://schemas.dmtf.org/wbem/wsman/1/wsman/secprofile/https/mutual";

/// Why a host did not do what it was asked to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The connection had ended before: nothing was sent.
    NotSent(String),
    /// The connection broke: the host may have done it.
    Lost(String),
    /// The host knows no such user with this password.
    Password,
    /// The host rejects the client certificate, with this TLS alert or HTTP status.
    Certificate(String),
    /// The host wants another login; it offers these kinds.
    Login(Vec<String>),
    /// The login succeeded, but the user may not do that.
    Forbidden,
    /// The host takes encrypted messages only.
    Unencrypted,
    /// Its NTLM cannot be used.
    Challenge(ChallengeError),
    /// This is not Windows Remote Management.
    Stranger(String),
    /// The host says why not.
    Fault(Fault),
}

impl std::fmt::Display for Refusal {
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
            Self::Stranger(said) => write!(f, "the host answers {said}"),
            Self::Fault(fault) => write!(f, "{fault}"),
        }
    }
}

/// One HTTP connection to a host.
pub(super) struct Lane {
    sender: SendRequest<Full<Bytes>>,
    /// The task that reads and writes the stream.
    driver: Option<JoinHandle<hyper::Result<()>>>,
    host: HeaderValue,
    /// The `Authorization` of each request, with basic authentication.
    basic: Option<HeaderValue>,
    /// Whether the client certificate is the login.
    has_certificate: bool,
    /// Whether the connection has no TLS.
    is_plain: bool,
    seal: Option<Seal>,
}

impl Lane {
    /// Speaks HTTP on a stream.
    pub(super) async fn open(
        stream: Box<dyn ByteStream>,
        target: &str,
        is_plain: bool,
    ) -> Result<Self, Refusal> {
        let lost = |error: &dyn std::error::Error| Refusal::Lost(describe(error));
        let host = HeaderValue::from_str(target).map_err(|error| lost(&error))?;
        let shaken = handshake(TokioIo::new(stream)).await;
        let (sender, connection) = shaken.map_err(|error| lost(&error))?;
        Ok(Self {
            sender,
            // The task ends with the sender.
            driver: Some(tokio::spawn(connection)),
            host,
            basic: None,
            has_certificate: false,
            is_plain,
            seal: None,
        })
    }

    /// Sends name and password with each request.
    pub(super) fn use_basic(&mut self, user: &str, password: &SecretString) {
        let pair = Zeroizing::new(format!("{user}:{}", password.expose_secret()));
        let text = Zeroizing::new(format!("Basic {}", STANDARD.encode(pair.as_bytes())));
        // Base64 is always a header.
        self.basic = HeaderValue::from_str(&text).ok().map(|mut value| {
            value.set_sensitive(true);
            value
        });
    }

    /// Refers to the client certificate with each request.
    pub(super) fn use_certificate(&mut self) {
        self.has_certificate = true;
    }

    /// Logs the connection in. Without TLS, all that follows is encrypted.
    pub(super) async fn log_in(
        &mut self,
        account: &Account,
        binding: Binding<'_>,
        nonces: &Nonces,
    ) -> Result<(), Refusal> {
        let first = ntlm::negotiate();
        let answer = self.negotiate(&first).await?;
        let second = match answer.status() {
            StatusCode::UNAUTHORIZED => {
                token_of(&answer).ok_or_else(|| Refusal::Login(offers(&answer)))?
            }
            _ => return Err(stranger(&answer)),
        };
        let challenge = Challenge::parse(&second).map_err(Refusal::Challenge)?;
        let login = ntlm::authenticate(account, &challenge, binding, nonces, (&first, &second));
        let answer = self.negotiate(&login.message).await?;
        match answer.status() {
            StatusCode::UNAUTHORIZED => Err(Refusal::Password),
            StatusCode::FORBIDDEN => Err(Refusal::Forbidden),
            status if status.is_success() => {
                self.seal = self.is_plain.then_some(login.seal);
                Ok(())
            }
            _ => Err(stranger(&answer)),
        }
    }

    /// Sends a message of a login, without anything that needs one.
    async fn negotiate(&mut self, token: &[u8]) -> Result<Response<Bytes>, Refusal> {
        let text = format!("Negotiate {}", STANDARD.encode(token));
        let value =
            HeaderValue::from_str(&text).map_err(|error| Refusal::Lost(error.to_string()))?;
        self.post(frame::PLAIN, Some(value), Vec::new()).await
    }

    /// Asks the host; returns its answer.
    pub(super) async fn ask(&mut self, message: &str) -> Result<String, Refusal> {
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
                return Err(Refusal::Certificate(format!("HTTP status {status}")));
            }
            StatusCode::UNAUTHORIZED => {
                let offers = offers(&answer);
                let is_basic = offers.iter().any(|kind| kind.eq_ignore_ascii_case("Basic"));
                let is_wrong = is_basic && self.basic.is_some();
                return Err(if is_wrong {
                    Refusal::Password
                } else {
                    Refusal::Login(offers)
                });
            }
            StatusCode::FORBIDDEN => return Err(Refusal::Forbidden),
            StatusCode::INTERNAL_SERVER_ERROR
                if answer.body().is_empty() && self.seal.is_none() =>
            {
                return Err(match self.is_plain {
                    true => Refusal::Unencrypted,
                    false => stranger(&answer),
                });
            }
            StatusCode::OK | StatusCode::INTERNAL_SERVER_ERROR => {}
            _ => return Err(stranger(&answer)),
        }
        let text = match &mut self.seal {
            Some(seal) => frame::open(seal, answer.body()).map_err(|error| error.to_string()),
            None => String::from_utf8(answer.body().to_vec()).map_err(|error| error.to_string()),
        };
        let text = text.map_err(Refusal::Lost)?;
        if answer.status() == StatusCode::OK {
            return Ok(text);
        }
        Err(Fault::read(&text).map_or_else(|| stranger(&answer), Refusal::Fault))
    }

    async fn post(
        &mut self,
        kind: &'static str,
        authorization: Option<HeaderValue>,
        body: Vec<u8>,
    ) -> Result<Response<Bytes>, Refusal> {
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
        let request = request.map_err(|error| Refusal::NotSent(error.to_string()))?;
        let answer = match self.sender.try_send_request(request).await {
            Ok(answer) => answer,
            Err(mut error) => {
                return Err(match error.take_message() {
                    Some(_) => self.not_sent(error.into_error()).await,
                    None => self.broken(error.error(), Refusal::Lost),
                });
            }
        };
        let (head, body) = answer.into_parts();
        let body = Limited::new(body, LARGEST_ANSWER).collect().await;
        let body = body.map_err(|error| Refusal::Lost(describe(&*error)))?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }

    /// Explains why the connection ended before a request. If it failed while it was idle, only the driver has the cause.
    async fn not_sent(&mut self, error: hyper::Error) -> Refusal {
        if self.has_certificate
            && let Some(driver) = self.driver.take()
            && let Ok(Err(cause)) = driver.await
        {
            return self.broken(&cause, Refusal::NotSent);
        }
        self.broken(&error, Refusal::NotSent)
    }

    /// Explains a failed connection. In TLS 1.3, a listener rejects a certificate after the client has finished the handshake.
    fn broken(&self, error: &hyper::Error, otherwise: fn(String) -> Refusal) -> Refusal {
        match tls::rejection(error) {
            Some(reason) if self.has_certificate => Refusal::Certificate(reason),
            _ => otherwise(describe(error)),
        }
    }
}

/// Returns an error with its causes, in one line.
fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(one) = cause {
        text = format!("{text}: {one}");
        cause = one.source();
    }
    text
}

/// Returns the kinds of logins that a host offers.
fn offers(answer: &Response<Bytes>) -> Vec<String> {
    let values = answer.headers().get_all(WWW_AUTHENTICATE).iter();
    let kinds = values.filter_map(|value| value.to_str().ok()?.split_whitespace().next());
    kinds.map(str::to_owned).collect()
}

/// Returns the message of a login that an answer brings.
fn token_of(answer: &Response<Bytes>) -> Option<Vec<u8>> {
    let mut values = answer.headers().get_all(WWW_AUTHENTICATE).iter();
    values.find_map(|value| {
        let token = value.to_str().ok()?.strip_prefix("Negotiate ")?;
        STANDARD.decode(token.trim()).ok()
    })
}

fn stranger(answer: &Response<Bytes>) -> Refusal {
    Refusal::Stranger(answer.status().to_string())
}
