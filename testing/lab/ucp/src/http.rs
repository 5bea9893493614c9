//! Sends single HTTP requests to an engine.

use bytes::Bytes;
use fake_mke::engine::EngineError;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::handshake;
use hyper::{Method, Request, header};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};

/// An HTTP response with any status.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Bytes,
}

impl Answer {
    /// Converts a status of 400 or above into an error with the engine's message.
    pub(crate) fn good(self) -> Result<Self, EngineError> {
        if self.status < 400 {
            return Ok(self);
        }
        let message = serde_json::from_slice::<Value>(&self.body)
            .ok()
            .and_then(|body| body.get("message")?.as_str().map(str::to_owned));
        let text = String::from_utf8_lossy(&self.body).trim().to_owned();
        Err(EngineError {
            status: Some(self.status),
            message: message.unwrap_or(text),
        })
    }
}

pub(crate) fn request(
    method: Method,
    path: &str,
    body: Option<&Value>,
) -> Result<Request<Full<Bytes>>, EngineError> {
    let body = body.map(Value::to_string).unwrap_or_default();
    Request::builder()
        .method(method)
        .uri(path)
        .header(header::HOST, "docker")
        .header(header::CONTENT_TYPE, "application/json")
        .body(Full::new(Bytes::from(body)))
        .map_err(|error| EngineError::unanswered(format!("the request for {path} is odd: {error}")))
}

/// Sends one request on `stream`, and reads the whole response.
pub(crate) async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<Full<Bytes>>,
) -> Result<Answer, EngineError> {
    let broken = |error: hyper::Error| {
        EngineError::unanswered(format!("the engine's answer broke: {error}"))
    };
    let (mut sender, connection) = handshake(TokioIo::new(stream)).await.map_err(broken)?;
    // The task ends when `sender` is dropped. Connection errors surface as a failed request.
    let connection = tokio::spawn(connection);
    let answer = sender.send_request(request).await.map_err(broken)?;
    let status = answer.status().as_u16();
    let body = answer.into_body().collect().await.map_err(broken)?;
    connection.abort();
    Ok(Answer {
        status,
        body: body.to_bytes(),
    })
}
