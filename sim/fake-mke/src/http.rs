//! The HTTP requests and responses of a controller.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use crate::bundle::Entry;

/// A request.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Request {
    /// `GET`, `POST`, …
    pub method: String,
    /// The path, without its query.
    pub path: String,
    /// The query string, without the `?`.
    pub query: Option<String>,
    /// The value of the header `Host`.
    pub host: Option<String>,
    /// The value of the header `Authorization`.
    pub authorization: Option<String>,
    /// The value of the header `Content-Type`.
    pub content_type: Option<String>,
    /// Whether the client presented a certificate signed by the cluster CA.
    pub has_certificate: bool,
    /// The body.
    pub body: Vec<u8>,
}

impl Request {
    /// Returns the name and the password of basic authentication.
    pub fn basic_login(&self) -> Option<(String, String)> {
        let pair = self.authorization.as_deref()?.strip_prefix("Basic ")?;
        let pair = String::from_utf8(BASE64_STANDARD.decode(pair).ok()?).ok()?;
        let (name, password) = pair.split_once(':')?;
        Some((name.to_owned(), password.to_owned()))
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Request({} {})", self.method, self.path)
    }
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The status.
    pub status: u16,
    /// The `Allow` header of a 405 response.
    pub allow: Option<&'static str>,
    /// The `Retry-After` header, in seconds.
    pub retry_after: Option<u64>,
    /// The body.
    pub body: Body,
}

/// The body of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// `text/plain`.
    Text(String),
    /// `application/json`.
    Json(Vec<u8>),
    /// `application/zip`, packed by [`content`](crate::wire::content).
    Archive(Vec<Entry>),
}

impl Answer {
    /// Creates a plain-text response.
    pub fn text(status: u16, text: impl Into<String>) -> Self {
        Self::with(status, Body::Text(text.into()))
    }

    /// Creates a JSON response.
    pub fn json(status: u16, value: &Value) -> Self {
        Self::with(status, Body::Json(value.to_string().into_bytes()))
    }

    /// Creates an error response in MKE's format.
    pub fn error(status: u16, code: &str, message: &str) -> Self {
        let error = json!({ "code": code, "message": message });
        Self::json(status, &json!({ "errors": [error] }))
    }

    /// Creates a response with the given body.
    pub fn with(status: u16, body: Body) -> Self {
        Self {
            status,
            allow: None,
            retry_after: None,
            body,
        }
    }
}
