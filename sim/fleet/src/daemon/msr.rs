//! The health endpoints and TLS certificates of MSR replicas. The MSR bootstrapper runs as a process of [`mke`].

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fake_mke::engine::{Connect, Identity, Login, View};
use fake_mke::http::{Answer, Request};
use fake_mke::msr::REPLICA;
use fake_mke::msr::members::{Member, Members, Settings};
use fake_mke::msr::status::{CLUSTER, Status};
use fake_mke::wire;
use http_body_util::Full;
use hyper::Response;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use tokio::io::DuplexStream;
use tokio_rustls::TlsAcceptor;

use super::{host_info, mke};
use crate::daemon::clock::enter;
use crate::engine::container::{Container, Status as State, health};
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::world::World;

/// Connects to a replica: if one listens, the other end serves TLS and HTTP.
pub(crate) fn dial(fleet: &Fleet, from: HostId, address: &str, port: u16) -> Option<DuplexStream> {
    let (host, tls) = enter(fleet, |world, _| {
        let host = mke::serve::target(world, from, address)?;
        let tls = wire::tls_of(&settings(world, host, port)?.server);
        Some((host, Arc::new(tls.ok()?)))
    })?;
    let (near, far) = tokio::io::duplex(64 << 10);
    tokio::spawn(connection(fleet.clone(), (host, port), tls, far));
    Some(near)
}

/// Serves one connection, ignoring connection errors.
async fn connection(fleet: Fleet, to: (HostId, u16), tls: Arc<ServerConfig>, stream: DuplexStream) {
    let Ok(stream) = TlsAcceptor::from(tls).accept(stream).await else {
        return;
    };
    let service = service_fn(move |request| {
        let fleet = fleet.clone();
        async move { Ok::<_, Infallible>(exchange(&fleet, to, request).await) }
    });
    let _ = hyper::server::conn::http1::Builder::new()
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

async fn exchange(
    fleet: &Fleet,
    (host, port): (HostId, u16),
    request: hyper::Request<Incoming>,
) -> Response<Full<Bytes>> {
    let request = match wire::request(request, false).await {
        Ok(request) => request,
        Err(answer) => return wire::response(answer),
    };
    tokio::time::sleep(mke::serve::TAKES).await;
    let answer = enter(fleet, |world, now| answer(world, host, port, &request, now));
    wire::response(answer.unwrap_or_else(|| Answer::text(502, "the replica is gone\n")))
}

impl Fleet {
    /// Returns the certificate that the replica of MSR on a host serves, in PEM.
    pub fn replica_certificate(&self, host: HostId, port: u16) -> Option<String> {
        let Identity { certificate, .. } =
            enter(self, |world, _| settings(world, host, port))?.server;
        Some(certificate)
    }
}

/// Handles a request to the replica that publishes `port` on `host`. Returns `None` if there is none.
pub(crate) fn answer(
    world: &mut World,
    host: HostId,
    port: u16,
    request: &Request,
    now: Duration,
) -> Option<Answer> {
    let nginx = nginx(world, host, port)?.clone();
    let members = members(world, host);
    let members = members.0.iter();
    let status = Status {
        replica: nginx.spec.labels.get(REPLICA).cloned().unwrap_or_default(),
        is_starting: health(&nginx, now) != "healthy",
        members: members
            .map(|(id, member)| (id.clone(), is_alive(world, host, member)))
            .collect(),
    };
    let settings = settings(world, host, port).unwrap_or_default();
    let is_admin = request.path == CLUSTER && is_admin(world, host, &settings, request, now);
    Some(status.answer(request, is_admin))
}

/// Returns the running nginx container of the replica that publishes `port`.
fn nginx(world: &World, host: HostId, port: u16) -> Option<&Container> {
    let port = port.to_string();
    containers(world, host, "dtr-nginx-").find(|one| {
        let mut ports = one.spec.ports.iter();
        one.state.status == State::Running && ports.any(|(outer, _)| *outer == port)
    })
}

/// Returns the settings that the replica behind a port was started with.
fn settings(world: &World, host: HostId, port: u16) -> Option<Settings> {
    let replica = nginx(world, host, port)?.spec.labels.get(REPLICA)?;
    let member = members(world, host).0.remove(replica)?;
    Some(member.settings)
}

fn containers<'w>(
    world: &'w World,
    host: HostId,
    name: &'static str,
) -> impl Iterator<Item = &'w Container> {
    let containers = world.engine(host).containers.values();
    containers.filter(move |one| one.name.starts_with(name))
}

/// Returns the MSR replicas in the swarm of a host.
pub fn members(world: &World, host: HostId) -> Members {
    let Some(membership) = &world.engine(host).membership else {
        return Members::default();
    };
    let configs = mke::view::configs(world, membership.swarm);
    Members::of(&View {
        configs,
        ..View::default()
    })
}

/// Returns whether the database of a replica is running and reachable from the host `from`.
fn is_alive(world: &World, from: HostId, member: &Member) -> bool {
    let mut hosts = (0..world.hosts.len()).map(HostId);
    let Some(host) = hosts.find(|host| world.hosts[host.0].name == member.node) else {
        return false;
    };
    let mut stores = containers(world, host, "dtr-rethinkdb-");
    host_info::is_up(world, host)
        && host_info::is_connected(world, from, host)
        && world.engine(host).is_answering()
        && stores.any(|one| one.state.status == State::Running)
}

/// Returns whether a request has the administrator's credentials. The replica checks them with MKE, which
/// fails if it cannot verify MKE's certificate.
fn is_admin(
    world: &mut World,
    host: HostId,
    settings: &Settings,
    request: &Request,
    now: Duration,
) -> bool {
    let Some((username, password)) = request.basic_login() else {
        return false;
    };
    let Some(membership) = &world.engine(host).membership else {
        return false;
    };
    let managers = world.swarm(membership.swarm).managers();
    let managers: Vec<(HostId, String)> = managers
        .map(|node| (node.host, node.address.clone()))
        .collect();
    managers.into_iter().any(|(manager, address)| {
        let ports = mke::serve::ports(world, manager, now);
        let port = ports.first().copied().unwrap_or(443);
        let connect = Connect {
            url: format!("{address}:{port}"),
            login: Login {
                username: username.clone(),
                password: password.clone(),
            },
            authority: settings.mke_authority.clone(),
            is_insecure: settings.mke_authority.is_none(),
            api: None,
        };
        mke::serve::connect(world, host, &connect, now).is_ok()
    })
}
