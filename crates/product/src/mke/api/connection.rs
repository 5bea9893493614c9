//! One HTTPS connection to a port of a host.

use std::net::Ipv4Addr;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, select};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::Request;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rig::{Dialed, Host};
use tokio_rustls::TlsConnector;

use super::{Answer, Api, ApiError};

/// Maximum size of a response body, in bytes. A list of 1000 nodes takes a few MB.
const MAX_RESPONSE_SIZE: usize = 64 << 20;

/// Dropping it closes the connection.
pub(super) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// Performs the I/O while it is polled, and ends with the connection.
    driver: BoxFuture<'static, hyper::Result<()>>,
    pub(super) is_relayed: bool,
}

impl Connection {
    pub(super) async fn open(api: &Api, host: &Host) -> Result<Self, ApiError> {
        let port = api.port;
        let dialed = host.dial("127.0.0.1", port).await;
        let Dialed { stream, is_relayed } =
            dialed.map_err(|source| ApiError::Dial { port, source })?;
        let stream = TlsConnector::from(Arc::clone(&api.tls))
            .connect(Ipv4Addr::LOCALHOST.into(), stream)
            .await
            .map_err(ApiError::Handshake)?;
        let (sender, driver) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(ApiError::Exchange)?;
        Ok(Self {
            sender,
            driver: Box::pin(driver),
            is_relayed,
        })
    }

    /// Sends a request. Returns the answer, and the connection if it is still open.
    pub(super) async fn send(
        mut self,
        request: Request<Full<Bytes>>,
    ) -> Result<(Answer, Option<Self>), ApiError> {
        let exchange = exchange(&mut self.sender, request);
        let (answer, driver) = match select(pin!(exchange), self.driver).await {
            Either::Left((answer, driver)) => (answer?, Some(driver)),
            // Ignore an error after a complete response: the TLS shutdown can fail if the server
            // closes first.
            Either::Right((ended, exchange)) => match (exchange.await, ended) {
                (Err(_), Err(error)) => return Err(ApiError::Exchange(error)),
                (answer, _) => (answer?, None),
            },
        };
        Ok((answer, driver.map(|driver| Self { driver, ..self })))
    }
}

async fn exchange(
    sender: &mut SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Result<Answer, ApiError> {
    sender.ready().await.map_err(ApiError::Exchange)?;
    let response = sender.send_request(request).await;
    let response = response.map_err(ApiError::Exchange)?;
    let status = response.status();
    let body = Limited::new(response.into_body(), MAX_RESPONSE_SIZE);
    let body = body.collect().await.map_err(ApiError::Body)?.to_bytes();
    Ok(Answer { status, body })
}
