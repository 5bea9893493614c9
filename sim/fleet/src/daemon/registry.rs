//! Serves simulated registries to real clients, with `rustls` and `hyper`.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, header};
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream};
use tokio_rustls::TlsAcceptor;

use super::clock::enter;
use crate::engine::registry::distribution::{self, RegistryRequest, RegistryResponse};
use crate::engine::registry::{Health, Transport, host_and_port};
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::network::Destination;

/// The server side of a connection to a registry.
#[derive(Clone)]
struct Front {
    fleet: Fleet,
    domain: Arc<str>,
}

/// Connects from a host to a registry. Returns `None` if none is listening.
pub(crate) fn dial(fleet: &Fleet, from: HostId, name: &str, port: u16) -> Option<DuplexStream> {
    let domain = fleet.world(|world| {
        let Ok(Destination::Site(site)) = world.route(from, name) else {
            return None;
        };
        let mut domains = world.engines.registries.all.keys();
        let domain = domains.find(|domain| host_and_port(domain) == (site.as_str(), port));
        domain.cloned()
    });
    call(fleet, &domain?)
}

/// Connects to the registry for `domain`. Returns `None` if it is not listening.
fn call(fleet: &Fleet, domain: &str) -> Option<DuplexStream> {
    let seed = fleet.seed();
    let (health, tls) = fleet.world(|world| {
        let registry = world.engines.registries.get(domain)?;
        let (health, transport) = (registry.health, registry.transport);
        let tls = match transport {
            Transport::Plain => None,
            _ => Some(world.engines.certificates.tls(domain, seed).ok()?),
        };
        Some((health, tls))
    })?;
    let (near, far) = tokio::io::duplex(64 << 10);
    let front = Front {
        fleet: fleet.clone(),
        domain: domain.into(),
    };
    match health {
        Health::Refuses => return None,
        // Keep the connection open, without responding, until the client closes it.
        Health::Silent => drop(tokio::spawn(hold(far))),
        Health::Healthy | Health::Broken => drop(tokio::spawn(front.connection(far, tls))),
    }
    Some(near)
}

async fn hold(mut stream: DuplexStream) {
    // Discard all input, and ignore connection errors.
    let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
}

impl Front {
    /// Serves one connection, ignoring connection errors.
    async fn connection(self, stream: DuplexStream, tls: Option<Arc<ServerConfig>>) {
        match tls {
            None => self.serve(stream).await,
            Some(tls) => {
                if let Ok(stream) = TlsAcceptor::from(tls).accept(stream).await {
                    self.serve(stream).await;
                }
            }
        }
    }

    async fn serve(self, stream: impl AsyncRead + AsyncWrite + Unpin) {
        let service = service_fn(move |request| {
            let front = self.clone();
            async move { Ok::<_, Infallible>(front.exchange(request).await) }
        });
        let _ = hyper::server::conn::http1::Builder::new()
            .half_close(true)
            .serve_connection(TokioIo::new(stream), service)
            .await;
    }

    async fn exchange(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let (parts, _) = request.into_parts();
        let authorization = parts.headers.get(header::AUTHORIZATION);
        let question = RegistryRequest {
            method: parts.method.as_str(),
            path: parts.uri.path(),
            query: parts.uri.query().unwrap_or_default(),
            authorization: authorization.and_then(|value| value.to_str().ok()),
        };
        let domain = &*self.domain;
        let took = self.fleet.world(|world| {
            let registry = world.engines.registries.get(domain);
            registry.map(|registry| registry.round_trip)
        });
        tokio::time::sleep(took.unwrap_or_default()).await;
        let answer = enter(&self.fleet, |world, _| {
            let registries = &mut world.engines.registries;
            let is_well = registries
                .get(domain)
                .is_some_and(|one| one.health == Health::Healthy);
            is_well.then(|| distribution::answer(registries, domain, &question))
        });
        response(answer.unwrap_or_else(|| RegistryResponse {
            status: 503,
            headers: Vec::new(),
            body: b"Service Unavailable\n".to_vec(),
        }))
    }
}

fn response(answer: RegistryResponse) -> Response<Full<Bytes>> {
    // For `HEAD`, `hyper` sends the content length and omits the body.
    let mut response = Response::new(Full::new(Bytes::from(answer.body)));
    *response.status_mut() =
        StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in answer.headers {
        if let Ok(value) = header::HeaderValue::try_from(value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

impl Fleet {
    /// Returns the domains of all registries.
    pub fn registries(&self) -> Vec<String> {
        self.world(|world| world.engines.registries.all.keys().cloned().collect())
    }

    /// Adds a DNS name or an IP address to the certificate of a registry.
    pub(crate) fn name_registry(&self, domain: &str, name: String) {
        self.world(|world| {
            let certificates = &mut world.engines.certificates;
            certificates.tls.remove(domain);
            certificates
                .names
                .entry(domain.to_owned())
                .or_default()
                .push(name);
        });
    }

    /// Returns the CA certificate of the registries, in PEM.
    ///
    /// # Errors
    ///
    /// Returns the error message if the crypto library fails.
    pub fn registry_authority(&self) -> Result<String, String> {
        let seed = self.seed();
        self.world(|world| {
            let authority = world.engines.certificates.authority(seed);
            let authority = authority.map_err(|refusal| refusal.message)?;
            Ok(authority.certificate.clone())
        })
    }

    /// Connects to a registry from outside the fleet. Returns `None` if it is not listening.
    pub(crate) fn call_registry(&self, domain: &str) -> Option<DuplexStream> {
        call(self, domain)
    }
}
