//! Tests the controller's API over loopback, with a client that trusts only the cluster's CA.

use std::io::Cursor;

use fake_mke::password::PasswordHash;
use fake_mke::state::ClusterState;
use http_body_util::BodyExt as _;
use hyper::header;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use tokio_rustls::TlsConnector;

use super::*;
use crate::certificate::{authority, issue};
use crate::fake::MockEngine;

const PASSWORD: &str = "orca'9 \"$x";

/// A controller on an ephemeral port.
struct Api {
    address: SocketAddr,
    authority: Identity,
    _fake: MockEngine,
}

fn engine() -> MockEngine {
    MockEngine::start(|request| match request.path.as_str() {
        "/info" => (
            200,
            r#"{"Swarm":{"ControlAvailable":true,"Error":""}}"#.into(),
        ),
        "/nodes" => (200, r#"[{"Status":{"State":"ready"}}]"#.into()),
        _ => (404, r#"{"message":"not found"}"#.into()),
    })
}

fn site(authority: &Identity) -> ControllerConfig {
    let names = ["127.0.0.1".to_owned(), "mke.lab".to_owned()];
    ControllerConfig {
        server: issue(authority, "ucp-controller", &names).unwrap(),
        ca: authority.certificate.clone(),
        image: "mirantis/ucp-controller:3.8.8".to_owned(),
        state: ClusterState {
            authority: authority.clone(),
            sans: vec!["mke.lab".to_owned()],
            username: "admin".to_owned(),
            password: PasswordHash::of(PASSWORD, Seed([1; 32])),
            port: 443,
            uses_external_cert: false,
            has_license: false,
            uses_metallb: false,
            is_swarm_only: false,
            cloud_provider: None,
        },
    }
}

impl Api {
    async fn start(fake: MockEngine) -> Self {
        let authority = authority().unwrap();
        let site = site(&authority);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let engine = fake.engine();
        tokio::spawn(serve_on(listener, engine, site, Seed([2; 32])));
        Self {
            address,
            authority,
            _fake: fake,
        }
    }

    /// Sends a request as a client that trusts only the CA of the cluster.
    async fn send(
        &self,
        name: &str,
        client: Option<&Identity>,
        request: Request<Full<Bytes>>,
    ) -> std::io::Result<(u16, Bytes)> {
        let mut roots = RootCertStore::empty();
        let root = CertificateDer::from_pem_slice(self.authority.certificate.as_bytes());
        roots.add(root.unwrap()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let config = match client {
            None => config.with_no_client_auth(),
            Some(client) => {
                let certificate = CertificateDer::from_pem_slice(client.certificate.as_bytes());
                let key = PrivateKeyDer::from_pem_slice(client.key.as_bytes());
                config
                    .with_client_auth_cert(vec![certificate.unwrap()], key.unwrap())
                    .unwrap()
            }
        };
        let stream = TcpStream::connect(self.address).await?;
        let name = ServerName::try_from(name.to_owned()).unwrap();
        let stream = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
            .await
            .map_err(std::io::Error::other)?;
        tokio::spawn(connection);
        let answer = sender.send_request(request).await;
        let answer = answer.map_err(std::io::Error::other)?;
        let status = answer.status().as_u16();
        let body = answer.into_body().collect().await;
        Ok((status, body.map_err(std::io::Error::other)?.to_bytes()))
    }

    async fn get(&self, path: &str, token: Option<&str>) -> (u16, Bytes) {
        let mut request = get(path);
        if let Some(token) = token {
            let value = format!("Bearer {token}").parse().unwrap();
            request.headers_mut().insert(header::AUTHORIZATION, value);
        }
        self.send("127.0.0.1", None, request).await.unwrap()
    }

    async fn log_in(&self, password: &str) -> (u16, Value) {
        let body = json!({ "username": "admin", "password": password }).to_string();
        let request = Request::post("/auth/login").body(Full::new(Bytes::from(body)));
        let sent = self.send("127.0.0.1", None, request.unwrap()).await;
        let (status, body) = sent.unwrap();
        (status, serde_json::from_slice(&body).unwrap())
    }
}

fn get(path: &str) -> Request<Full<Bytes>> {
    Request::get(path).body(Full::default()).unwrap()
}

#[tokio::test]
async fn certificate_is_valid_only_for_its_sans() {
    let api = Api::start(engine()).await;

    for name in ["127.0.0.1", "mke.lab"] {
        let (status, body) = api.send(name, None, get("/_ping")).await.unwrap();
        assert_eq!((status, &body[..]), (200, &b"OK"[..]));
    }
    assert!(api.send("other.lab", None, get("/_ping")).await.is_err());
}

#[tokio::test]
async fn ping_fails_if_the_engine_errors_or_has_no_leader() {
    let lost = r#"{"Swarm":{"ControlAvailable":true,"Error":"no leader"}}"#;
    let api = Api::start(MockEngine::start(move |_| (200, lost.into()))).await;

    assert_eq!(api.get("/_ping", None).await.0, 500);
    let api = Api::start(MockEngine::start(|_| (500, "broken".into()))).await;
    assert_eq!(api.get("/_ping", None).await.0, 500);
}

#[tokio::test]
async fn login_grants_access_to_protected_endpoints() {
    let api = Api::start(engine()).await;
    assert_eq!(api.get("/nodes", None).await.0, 401);
    assert_eq!(api.log_in("another").await.0, 401);

    let (status, body) = api.log_in(PASSWORD).await;
    assert_eq!(status, 200);
    let token = body["auth_token"].as_str().unwrap();
    let (status, nodes) = api.get("/nodes", Some(token)).await;
    assert_eq!(status, 200);
    let nodes: Value = serde_json::from_slice(&nodes).unwrap();
    assert_eq!(nodes[0]["Status"]["State"], "ready");
    let (status, bundle) = api.get("/api/clientbundle", Some(token)).await;
    assert_eq!((status, &bundle[..2]), (200, &b"PK"[..]));
}

#[tokio::test]
async fn bundle_certificate_authenticates_to_the_api() {
    let api = Api::start(engine()).await;
    let (_, body) = api.log_in(PASSWORD).await;
    let token = body["auth_token"].as_str().unwrap();
    let (_, bundle) = api.get("/api/clientbundle", Some(token)).await;
    let mut archive = zip::ZipArchive::new(Cursor::new(bundle)).unwrap();
    let mut read = |name: &str| {
        let mut text = String::new();
        let mut file = archive.by_name(name).unwrap();
        std::io::Read::read_to_string(&mut file, &mut text).unwrap();
        text
    };
    let client = Identity {
        certificate: read("tls/docker/cert.pem"),
        key: read("key.pem"),
    };

    let (status, _) = api
        .send("127.0.0.1", Some(&client), get("/nodes"))
        .await
        .unwrap();

    assert_eq!(status, 200);
}

#[tokio::test]
async fn a_certificate_of_another_authority_is_refused() {
    let api = Api::start(engine()).await;
    let stranger = issue(&authority().unwrap(), "admin", &[]).unwrap();

    let refused = api.send("127.0.0.1", Some(&stranger), get("/_ping")).await;

    assert!(refused.is_err());
}

/// A mock engine with one worker. It stores configs, but rejects the first with a name conflict.
fn engine_with_configs() -> MockEngine {
    let configs = Mutex::new(Vec::new());
    let is_first = std::sync::atomic::AtomicBool::new(true);
    MockEngine::start(move |request| {
        let mut configs = configs.lock().unwrap();
        let nodes = json!([{
            "ID": "n1", "Spec": { "Role": "worker" }, "Description": { "Hostname": "W1" },
            "Status": { "State": "ready", "Addr": "10.0.0.2" },
        }]);
        let answer = match (request.method.as_str(), request.path.as_str()) {
            ("GET", "/nodes") => nodes,
            ("GET", "/configs") => json!(*configs),
            ("POST", "/configs/create") => {
                if is_first.swap(false, std::sync::atomic::Ordering::Relaxed) {
                    return (409, r#"{"message":"name conflicts"}"#.into());
                }
                configs.push(json!({ "ID": request.body["Name"], "Spec": request.body }));
                json!({ "ID": request.body["Name"] })
            }
            ("DELETE", path) => {
                configs.retain(|config| !path.ends_with(config["ID"].as_str().unwrap()));
                json!({})
            }
            _ => return (404, r#"{"message":"not found"}"#.into()),
        };
        (200, answer.to_string())
    })
}

#[tokio::test]
async fn a_cordon_is_kept_in_the_swarm() {
    let api = Api::start(engine_with_configs()).await;
    let (_, body) = api.log_in(PASSWORD).await;
    let token = body["auth_token"].as_str().unwrap();
    let body = json!({ "spec": { "unschedulable": true } }).to_string();
    let request = Request::patch("/api/v1/nodes/w1")
        .header(header::AUTHORIZATION, format!("Bearer {token}"))
        .header(header::CONTENT_TYPE, "application/merge-patch+json")
        .body(Full::new(Bytes::from(body)));

    let (status, _) = api.send("127.0.0.1", None, request.unwrap()).await.unwrap();
    let (_, node) = api.get("/api/v1/nodes/w1", Some(token)).await;

    assert_eq!(status, 200);
    let node: Value = serde_json::from_slice(&node).unwrap();
    assert_eq!(node["spec"]["unschedulable"], true);
    assert_eq!(node["status"]["addresses"][0]["address"], "10.0.0.2");
}

#[tokio::test]
async fn unsupported_method_returns_405() {
    let api = Api::start(engine()).await;
    let request = Request::post("/_ping").body(Full::default()).unwrap();

    assert_eq!(api.send("127.0.0.1", None, request).await.unwrap().0, 405);
}

#[tokio::test]
async fn a_request_that_is_too_large_is_refused() {
    let api = Api::start(engine()).await;
    let body = Full::new(Bytes::from(vec![b'x'; wire::LARGEST + 1]));
    let request = Request::post("/auth/login").body(body).unwrap();

    assert_eq!(api.send("127.0.0.1", None, request).await.unwrap().0, 413);
}

#[tokio::test]
async fn invalid_server_certificate_is_an_error() {
    let site = ControllerConfig {
        server: Identity::default(),
        ..site(&authority().unwrap())
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let fake = engine();

    let ended = serve_on(listener, fake.engine(), site, Seed([2; 32])).await;

    let error = ended.unwrap_err();
    assert!(error.contains("server certificate"), "{error}");
}
