//! Client connections to the HTTPS API of MKE controllers.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fake_mke::http::Answer;
use fake_mke::sessions::Sessions;
use fake_mke::wire;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use tokio::io::DuplexStream;
use tokio_rustls::TlsAcceptor;

use super::serve::{Listener, TAKES, handle, kubernetes_listener, listener, ports, target, with};
use crate::daemon::clock::enter;
use crate::engine::container::Status;
use crate::handle::Fleet;
use crate::ids::HostId;

/// Sends a request to a controller, skipping TLS. Fails if no controller is listening, and waits while
/// the controller is paused.
pub async fn https(
    fleet: &Fleet,
    from: HostId,
    address: &str,
    port: u16,
    request: fake_mke::http::Request,
) -> Result<Answer, String> {
    let found = enter(fleet, |world, now| {
        let target = target(world, from, address)?;
        listener(world, target, port, now)
    });
    let Some(listener) = found else {
        return Err("Connection refused".to_owned());
    };
    hold(fleet, &listener).await;
    tokio::time::sleep(TAKES).await;
    let answer = enter(fleet, |world, now| handle(world, &listener, &request, now));
    answer.ok_or_else(|| "Connection reset by peer".to_owned())
}

/// Returns the sessions that the controller of a manager has seen, or `None` if it does not listen.
pub fn sessions(fleet: &Fleet, manager: HostId) -> Option<Sessions> {
    enter(fleet, |world, now| {
        let listener = listener(world, manager, *ports(world, manager, now).first()?, now)?;
        with(world, &listener, |one| one.controller.sessions().clone())
    })
}

/// Waits while the controller's container is paused.
async fn hold(fleet: &Fleet, listener: &Listener) {
    loop {
        let is_held = enter(fleet, |world, _| {
            let containers = &world.engine(listener.host).containers;
            let found = containers.get(&listener.container);
            found.is_some_and(|one| one.state.status == Status::Paused)
        });
        if !is_held {
            return;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Connects to a controller. The other end of the stream serves HTTPS.
///
/// Returns `None` if no controller is listening.
pub fn dial(fleet: &Fleet, from: HostId, address: &str, port: u16) -> Option<DuplexStream> {
    let (listener, tls) = enter(fleet, |world, now| {
        let target = target(world, from, address)?;
        let listener = listener(world, target, port, now)
            .or_else(|| kubernetes_listener(world, target, port, now))?;
        let tls = with(world, &listener, |serving| {
            if serving.tls.is_none() {
                serving.tls = wire::tls(&serving.site).ok().map(Arc::new);
            }
            serving.tls.clone()
        });
        Some((listener, tls??))
    })?;
    let (near, far) = tokio::io::duplex(64 << 10);
    let fleet = fleet.clone();
    tokio::spawn(connection(fleet, listener, tls, far));
    Some(near)
}

/// Serves one connection, ignoring connection errors.
async fn connection(
    fleet: Fleet,
    listener: Listener,
    tls: Arc<ServerConfig>,
    stream: DuplexStream,
) {
    hold(&fleet, &listener).await;
    let Ok(stream) = TlsAcceptor::from(tls).accept(stream).await else {
        return;
    };
    let has_certificate = stream.get_ref().1.peer_certificates().is_some();
    let service = service_fn(move |request| {
        let (fleet, listener) = (fleet.clone(), listener.clone());
        async move { exchange(&fleet, &listener, request, has_certificate).await }
    });
    let _ = hyper::server::conn::http1::Builder::new()
        // Respond after the client has half-closed the connection, as `net/http` of Go 1.26 does.
        .half_close(true)
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

async fn exchange(
    fleet: &Fleet,
    listener: &Listener,
    request: Request<Incoming>,
    has_certificate: bool,
) -> io::Result<Response<Full<Bytes>>> {
    let request = match wire::request(request, has_certificate).await {
        Ok(request) => request,
        Err(answer) => return Ok(wire::response(answer)),
    };
    hold(fleet, listener).await;
    tokio::time::sleep(TAKES).await;
    let answer = enter(fleet, |world, now| handle(world, listener, &request, now));
    Ok(wire::response(
        answer.ok_or(io::ErrorKind::ConnectionReset)?,
    ))
}
