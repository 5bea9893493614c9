//! A client of the engine's API over its socket.
//!
//! Paths have no version prefix, so every engine from 20.10 to 29 uses its newest API version.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE;
use bytes::Bytes;
use fake_mke::engine::{EngineError, Login};
use http_body_util::Full;
use hyper::{Method, Request, header};
use serde_json::{Value, json};
use tokio::net::UnixStream;

use crate::http::{Answer, exchange, request};
use crate::mke::Mke;

/// The default request timeout. A manager without a quorum takes 20 s to return its error.
const LIMIT: Duration = Duration::from_secs(30);

/// An extra wait after the timeout. If this process was paused, it resumes with the timeout expired, although the
/// response is ready to be read.
const GRACE: Duration = Duration::from_millis(500);

/// A client for the local engine, or for a manager's engine through the MKE API.
#[derive(Debug, Clone)]
pub(crate) struct Engine {
    route: Route,
    limit: Duration,
}

#[derive(Debug, Clone)]
enum Route {
    Socket(PathBuf),
    Mke(Arc<Mke>),
}

impl Engine {
    /// Creates a client for a Unix socket.
    pub(crate) fn at(socket: impl AsRef<Path>) -> Self {
        Self {
            route: Route::Socket(socket.as_ref().to_owned()),
            limit: LIMIT,
        }
    }

    /// Creates a client that sends its requests through an MKE session.
    pub(crate) fn behind(mke: Mke) -> Self {
        Self {
            route: Route::Mke(Arc::new(mke)),
            limit: LIMIT,
        }
    }

    /// Returns a copy with another timeout.
    pub(crate) fn within(&self, limit: Duration) -> Self {
        Self {
            limit,
            ..self.clone()
        }
    }

    /// Sends a request and returns the response, regardless of its status.
    ///
    /// # Errors
    ///
    /// Fails on a connection error or a timeout.
    pub(crate) async fn send(&self, request: Request<Full<Bytes>>) -> Result<Answer, EngineError> {
        let what = request.uri().path().to_owned();
        let mut exchange = std::pin::pin!(self.exchange(request));
        for limit in [self.limit, GRACE] {
            if let Ok(answer) = tokio::time::timeout(limit, &mut exchange).await {
                return answer;
            }
        }
        let seconds = self.limit.as_secs();
        Err(EngineError::unanswered(format!(
            "the engine did not answer {what} in {seconds} s"
        )))
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Answer, EngineError> {
        match &self.route {
            Route::Socket(socket) => {
                let stream = UnixStream::connect(socket).await.map_err(|error| {
                    let socket = socket.display();
                    EngineError::unanswered(format!(
                        "unable to reach the engine at {socket}: {error}"
                    ))
                })?;
                exchange(stream, request).await
            }
            Route::Mke(mke) => exchange(mke.dial().await?, mke.sign(request)?).await,
        }
    }

    /// Sends a GET request and parses the JSON response.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, or if the response is not JSON.
    pub(crate) async fn json(&self, path: &str) -> Result<Value, EngineError> {
        let answer = self.send(request(Method::GET, path, None)?).await?.good()?;
        serde_json::from_slice(&answer.body).map_err(|error| {
            EngineError::unanswered(format!("the engine's answer to {path} is odd: {error}"))
        })
    }

    /// Sends a request with an optional JSON body.
    ///
    /// # Errors
    ///
    /// Fails if there is no response, or if it has an error status.
    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Answer, EngineError> {
        self.send(request(method, path, body)?).await?.good()
    }

    /// Pulls an image.
    ///
    /// # Errors
    ///
    /// Fails if the pull fails. The engine may report a registry error in the body of a successful response.
    pub(crate) async fn pull(&self, image: &str, login: Option<&Login>) -> Result<(), EngineError> {
        let (name, tag) = match image.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, tag),
            _ => (image, "latest"),
        };
        let path = format!(
            "/images/create?fromImage={}&tag={}",
            encode(name),
            encode(tag)
        );
        let mut request = request(Method::POST, &path, None)?;
        if let Some(login) = login {
            let auth = json!({ "username": login.username, "password": login.password });
            let auth = BASE64_URL_SAFE.encode(auth.to_string());
            let auth = header::HeaderValue::try_from(auth)
                .map_err(|error| EngineError::unanswered(format!("the login is odd: {error}")))?;
            request.headers_mut().insert("x-registry-auth", auth);
        }
        let answer = self.send(request).await?.good()?;
        let text = String::from_utf8_lossy(&answer.body);
        let error = text
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok())
            .find_map(|line| line.get("error")?.as_str().map(str::to_owned));
        error.map_or(Ok(()), |error| Err(EngineError::unanswered(&error)))
    }
}

/// Percent-encodes `text` for a query string.
pub(crate) fn encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~/:".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::MockEngine;

    #[tokio::test]
    async fn error_contains_the_engine_status_and_message() {
        let fake = MockEngine::start(|_| (409, r#"{"message":"name is in use"}"#.into()));

        let refusal = fake.engine().json("/x").await.unwrap_err();

        assert_eq!(refusal.status, Some(409));
        assert_eq!(refusal.message, "name is in use");
    }

    #[tokio::test]
    async fn connection_error_includes_the_socket_path() {
        let refusal = Engine::at("/nowhere/docker.sock").json("/info").await;

        let message = refusal.unwrap_err().message;
        assert!(message.contains("/nowhere/docker.sock"), "{message}");
    }

    #[tokio::test]
    async fn unresponsive_engine_times_out() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("docker.sock");
        let _listener = tokio::net::UnixListener::bind(&socket).unwrap();

        let engine = Engine::at(&socket).within(Duration::from_millis(20));
        let refusal = engine.json("/info").await.unwrap_err();

        assert!(refusal.message.contains("did not answer"), "{refusal}");
    }

    #[tokio::test(start_paused = true)]
    async fn response_received_during_a_pause_is_not_a_timeout() {
        let fake = MockEngine::start(|_| (200, "{}".into()));
        let limit = Duration::from_millis(20);
        let engine = fake.engine().within(limit);
        let pause = async {
            tokio::time::advance(limit * 3).await;
            // Tokio's paused clock does not auto-advance while a task is ready.
            loop {
                tokio::task::yield_now().await;
            }
        };

        let answer = tokio::select! {
            biased;
            answer = engine.json("/info") => answer,
            never = pause => never,
        };

        assert!(answer.is_ok(), "{answer:?}");
    }

    #[tokio::test]
    async fn an_image_is_pulled_with_a_login() {
        let fake =
            MockEngine::start(|_| (200, "{\"status\":\"a\"}\r\n{\"status\":\"b\"}\r\n".into()));
        let login = Login {
            username: "u".to_owned(),
            password: "p".to_owned(),
        };

        let image = "registry.lab:5000/foo/ucp:3.8.8";
        fake.engine().pull(image, Some(&login)).await.unwrap();

        let request = &fake.requests()[0];
        assert_eq!(
            request.target,
            "/images/create?fromImage=registry.lab:5000/foo/ucp&tag=3.8.8"
        );
        assert!(request.has_login);
    }

    #[tokio::test]
    async fn error_in_the_progress_stream_fails_the_pull() {
        let body = "{\"status\":\"a\"}\n{\"errorDetail\":{},\"error\":\"manifest unknown\"}\n";
        let fake = MockEngine::start(move |_| (200, body.into()));

        let refusal = fake.engine().pull("mirantis/x:1", None).await.unwrap_err();

        assert_eq!(refusal.message, "manifest unknown");
    }

    #[test]
    fn query_is_percent_encoded() {
        assert_eq!(encode(r#"{"a":1}"#), "%7B%22a%22:1%7D");
    }
}
