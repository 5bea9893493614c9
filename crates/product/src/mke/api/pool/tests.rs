//! Tests the pool against a server that answers with the number of the connection.

use std::convert::Infallible;

use async_trait::async_trait;
use http_body_util::Full;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use phase::{Emitter, HostId};
use rig::connection::{ByteStream, Process};
use rig::{ConnectError, ConnectionError, Endpoint};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::mke::api::tests::{authority, server};
use crate::run::connect::{Connecting, HostAccess};

const LIMIT: Duration = Duration::from_secs(30);

#[derive(Clone)]
struct Server {
    tls: TlsAcceptor,
    connections: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

#[async_trait]
impl rig::Connector for Server {
    async fn connect(&self, _: &Endpoint) -> Result<Arc<dyn rig::Connection>, ConnectError> {
        Ok(Arc::new(self.clone()))
    }
}

#[async_trait]
impl rig::Connection for Server {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        panic!("unexpected command `{line}`")
    }

    async fn dial(&self, _: &str, _: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        let (near, far) = tokio::io::duplex(64 << 10);
        let mut connections = self.connections.lock().unwrap();
        let (accept, number) = (self.tls.accept(far), connections.len() + 1);
        connections.push(tokio::spawn(async move {
            let service = service_fn(|request| respond(request, number));
            let _ = hyper::server::conn::http1::Builder::new()
                .serve_connection(TokioIo::new(accept.await.unwrap()), service)
                .await;
        }));
        Ok(Box::new(near))
    }

    fn is_open(&self) -> bool {
        true
    }

    async fn close(&self) {}
}

async fn respond<B>(
    request: Request<B>,
    number: usize,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let path = request.uri().path().to_owned();
    let response = match (path.as_str(), number) {
        ("/hang", _) | ("/hang-once", 1) => std::future::pending().await,
        ("/close", _) => Response::builder().header("Connection", "close"),
        ("/unavailable", _) => Response::builder().status(503),
        _ => Response::builder(),
    };
    Ok(response.body(number.to_string().into()).unwrap())
}

struct Client {
    server: Server,
    api: Api,
    pool: Arc<Pool>,
}

impl Client {
    fn new() -> Self {
        let authority = authority();
        Self {
            server: Server {
                tls: server(&authority, "127.0.0.1"),
                connections: Arc::default(),
            },
            api: Api::try_new(&authority.pem, &[], None, 443).unwrap(),
            pool: Arc::default(),
        }
    }

    fn host(&self, name: &str) -> Host {
        let access = HostAccess {
            connection: &Endpoint::Local,
            sudo_override: false,
            sudo_password: None,
            sudo_docker: false,
            environment: None,
        };
        let connector = Arc::new(self.server.clone());
        Connecting::new(connector, Emitter::new(Vec::new())).handle(HostId(0), name, &access)
    }

    async fn read(&self, path: &str) -> Bytes {
        self.read_from("m1", 443, path).await.unwrap()
    }

    async fn read_from(&self, host: &str, port: u16, path: &str) -> Result<Bytes, ApiError> {
        let (api, host) = (self.api.on_port(port), self.host(host));
        Ok(self.pool.read(&api, &host, path, None, LIMIT).await?.body)
    }
}

#[tokio::test(start_paused = true)]
async fn only_reads_of_the_same_host_and_port_share_a_connection() {
    let client = Client::new();

    assert_eq!(client.read("/a").await, "1");
    assert_eq!(client.read_from("m2", 443, "/a").await.unwrap(), "2");
    assert_eq!(client.read_from("m1", 6443, "/a").await.unwrap(), "3");
    let probe = client
        .api
        .get(&client.host("m1"), "/_ping", None, LIMIT)
        .await;
    assert_eq!(probe.unwrap().body, "4");
    assert_eq!(client.read("/b").await, "1");
}

#[tokio::test(start_paused = true)]
async fn a_read_on_a_broken_connection_is_repeated_at_once() {
    let (client, start) = (Client::new(), Instant::now());
    client.read("/").await;

    client.server.connections.lock().unwrap()[0].abort();

    assert_eq!(client.read("/").await, "2");
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_read_on_a_silent_connection_is_repeated_once() {
    let client = Client::new();
    client.read("/").await;

    assert_eq!(client.read("/hang-once").await, "2");
    let silent = client.read_from("m1", 443, "/hang").await;
    assert!(matches!(silent, Err(ApiError::TimedOut(_))), "{silent:?}");
    assert_eq!(client.read("/").await, "4");
}

#[tokio::test(start_paused = true)]
async fn a_server_that_closes_or_fails_gets_a_new_connection() {
    let (client, start) = (Client::new(), Instant::now());

    assert_eq!(client.read("/close").await, "1");
    assert_eq!(client.read("/unavailable").await, "2");
    assert_eq!(client.read("/").await, "3");
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_connection_stays_open_only_while_it_is_used() {
    let client = Client::new();
    for _ in 0..4 {
        assert_eq!(client.read("/").await, "1");
        tokio::time::sleep(IDLE_TIMEOUT / 2).await;
    }

    tokio::time::sleep(IDLE_TIMEOUT).await;

    assert!(client.server.connections.lock().unwrap()[0].is_finished());
}
