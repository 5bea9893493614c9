//! The HTTPS server of an MSR replica, which polls the cluster state through the MKE API.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use fake_mke::Environment;
use fake_mke::engine::{Connect, EngineError, Identity, Login, View, ViewSection};
use fake_mke::http::Request;
use fake_mke::msr::ACCESS;
use fake_mke::msr::members::Members;
use fake_mke::msr::status::{CLUSTER, Status};
use fake_mke::wire;
use http_body_util::Full;
use hyper::Response;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::engine::Engine;
use crate::mke::Mke;
use crate::{certificate, view};

/// The polling interval, and the timeout of each request.
const ROUND: Duration = Duration::from_secs(2);

struct Replica {
    id: String,
    session: String,
    /// The known controllers, starting with the one that responded last.
    controllers: Mutex<Vec<String>>,
    status: Mutex<Status>,
    /// The server certificate, and the TLS configuration that uses it.
    server: Mutex<(Identity, Arc<ServerConfig>)>,
}

/// Serves until the process ends.
///
/// # Errors
///
/// Fails if the port is in use.
pub(crate) async fn forever(environment: &Environment) -> Result<Infallible, String> {
    let text = |name: &str| environment.value(name).unwrap_or_default().to_owned();
    let [controllers, session] = ACCESS.map(text);
    let id = text("MSR_SIM_REPLICA");
    let replica = Arc::new(Replica {
        status: Mutex::new(Status {
            replica: id.clone(),
            is_starting: true,
            members: BTreeMap::new(),
        }),
        id,
        session,
        controllers: Mutex::new(vec![controllers]),
        server: Mutex::new(own_server()?),
    });
    let listener = TcpListener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 443)));
    let listener = listener.await.map_err(|error| error.to_string())?;
    tokio::spawn(Arc::clone(&replica).look());
    loop {
        // Ignore clients that have already disconnected.
        if let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(Arc::clone(&replica), stream));
        }
    }
}

/// Creates a temporary certificate, which the replica serves until it has read the MSR settings.
fn own_server() -> Result<(Identity, Arc<ServerConfig>), String> {
    let authority = certificate::authority().map_err(|refusal| refusal.to_string())?;
    let own = certificate::issue(&authority, "dtr", &["localhost".to_owned()]);
    let own = own.map_err(|refusal| refusal.to_string())?;
    let tls = wire::tls_of(&own)?;
    Ok((own, Arc::new(tls)))
}

async fn serve(replica: Arc<Replica>, stream: TcpStream) {
    let acceptor = replica.acceptor();
    let Ok(stream) = acceptor.accept(stream).await else {
        return;
    };
    let service = service_fn(move |request| {
        let replica = Arc::clone(&replica);
        async move { Ok::<_, Infallible>(replica.answer(request).await) }
    });
    // Connection errors affect only this client.
    let _ = hyper::server::conn::http1::Builder::new()
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

impl Replica {
    fn acceptor(&self) -> TlsAcceptor {
        let server = self.server.lock().unwrap_or_else(PoisonError::into_inner);
        TlsAcceptor::from(Arc::clone(&server.1))
    }

    /// Switches to the certificate from the MSR settings.
    fn serve_with(&self, identity: &Identity) {
        let mut server = self.server.lock().unwrap_or_else(PoisonError::into_inner);
        if server.0 == *identity {
            return;
        }
        // The bootstrapper has already loaded this certificate, so no error is expected.
        if let Ok(tls) = wire::tls_of(identity) {
            *server = (identity.clone(), Arc::new(tls));
        }
    }

    async fn answer(&self, request: hyper::Request<Incoming>) -> Response<Full<Bytes>> {
        let request = match wire::request(request, false).await {
            Ok(request) => request,
            Err(answer) => return wire::response(answer),
        };
        let is_admin = request.path == CLUSTER && self.is_admin(&request).await;
        let status = self.status.lock().unwrap_or_else(PoisonError::into_inner);
        wire::response(status.answer(&request, is_admin))
    }

    /// Polls the cluster. Keeps the last known state if no controller responds.
    async fn look(self: Arc<Self>) -> Infallible {
        loop {
            for controller in self.known() {
                let Ok(view) = self.ask(&controller).await else {
                    continue;
                };
                self.keep(controller, &view);
                break;
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    fn known(&self) -> Vec<String> {
        let known = self.controllers.lock();
        known.unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn ask(&self, controller: &str) -> Result<View, EngineError> {
        let mke = Mke::resume(controller, &self.session)?;
        let engine = Engine::behind(mke).within(ROUND);
        view::look(&engine, &[ViewSection::Nodes, ViewSection::Configs]).await
    }

    fn keep(&self, controller: String, view: &View) {
        let port = controller.rsplit_once(':').map_or("443", |(_, port)| port);
        let managers = view.nodes.iter().filter(|node| node.is_manager);
        let managers = managers.map(|node| format!("{}:{port}", node.address));
        let mut known: Vec<String> = managers.filter(|one| *one != controller).collect();
        known.insert(0, controller.clone());
        *self
            .controllers
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = known;
        let is_ready = |name: &str| {
            let node = view.nodes.iter().find(|node| node.host_name == name);
            node.is_some_and(|node| node.state == "ready")
        };
        let members = Members::of(view).0;
        if let Some(own) = members.get(&self.id) {
            self.serve_with(&own.settings.server);
        }
        let members = members.into_iter();
        *self.status.lock().unwrap_or_else(PoisonError::into_inner) = Status {
            replica: self.id.clone(),
            is_starting: false,
            members: members
                .map(|(id, member)| (id, is_ready(&member.node)))
                .collect(),
        };
    }

    /// Checks the request's basic authentication credentials by logging in to MKE.
    async fn is_admin(&self, request: &Request) -> bool {
        let Some((username, password)) = request.basic_login() else {
            return false;
        };
        for url in self.known() {
            let connect = Connect {
                url,
                login: Login {
                    username: username.clone(),
                    password: password.clone(),
                },
                authority: None,
                is_insecure: true,
                api: None,
            };
            if let Ok(mke) = Mke::log_in(&connect).await {
                // MKE limits the sessions per user, and would otherwise evict those that the replicas poll with.
                drop(mke.log_out().await);
                return true;
            }
        }
        false
    }
}
