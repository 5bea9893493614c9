//! Runs etcd, kube-apiserver, kube-controller-manager and kube-scheduler on loopback.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use fake_mke::http::{Answer, Body, Request};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};

use super::kubelet::is_ready;

const PORT: u16 = 16443;

/// The number of control planes that this process has started.
static STARTED: AtomicU8 = AtomicU8::new(0);

/// Only detects a hang. The API server needs about 10 s of CPU time to start.
const DEADLINE: Duration = Duration::from_secs(180);

/// The node lifecycle controller is left out, because it judges kubelets by the real clock.
const CONTROLLERS: &str = "disruption,deployment,replicaset,statefulset,daemonset,job,serviceaccount,\
     attachdetach,persistentvolume-binder";

/// The servers, which are killed when this value is dropped.
pub(super) struct ControlPlane {
    pub(super) client: Client,
    programs: PathBuf,
    directory: tempfile::TempDir,
    children: Vec<(&'static str, Child)>,
}

/// A blocking client, so that virtual time stands still during a request.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) minor: u8,
    address: Ipv4Addr,
    token: String,
    tls: Arc<ClientConfig>,
}

impl ControlPlane {
    /// Starts Kubernetes 1.`minor` from `$KUBERNETES_RELEASES/1.MINOR/bin`.
    pub(super) fn start(minor: u8) -> Self {
        let releases = std::env::var("KUBERNETES_RELEASES").unwrap();
        // An address of its own lets each control plane use fixed ports.
        let [.., high, low] = std::process::id().to_be_bytes();
        let address = Ipv4Addr::new(
            127,
            220 + STARTED.fetch_add(1, Ordering::Relaxed),
            high,
            low,
        );
        let identity = rcgen::generate_simple_self_signed([address.to_string()]).unwrap();
        let token = format!("{:032x}", rand::random::<u128>());
        let directory = tempfile::tempdir().unwrap();
        let server = format!("https://{address}:{PORT}");
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "k",
            "clusters": [{ "name": "k", "cluster": { "server": server, "certificate-authority": "cert.pem" } }],
            "users": [{ "name": "k", "user": { "token": token } }],
            "contexts": [{ "name": "k", "context": { "cluster": "k", "user": "k" } }],
        });
        for (name, text) in [
            ("cert.pem", identity.cert.pem()),
            ("key.pem", identity.signing_key.serialize_pem()),
            ("tokens", format!("{token},admin,admin,system:masters\n")),
            ("kubeconfig", kubeconfig.to_string()),
        ] {
            std::fs::write(directory.path().join(name), text).unwrap();
        }
        let mut roots = RootCertStore::empty();
        roots.add(identity.cert.der().clone()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut plane = Self {
            client: Client {
                minor,
                address,
                token,
                tls: Arc::new(tls),
            },
            programs: PathBuf::from(format!("{releases}/1.{minor}/bin")),
            directory,
            children: Vec::new(),
        };
        plane.start_servers();
        plane
    }

    fn start_servers(&mut self) {
        let address = self.client.address;
        let [etcd, peer] = [1, 2].map(|next| format!("http://{address}:{}", PORT + next));
        let flags = format!(
            "--data-dir etcd --unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} \
             --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster default={peer}"
        );
        self.spawn("etcd", &flags);
        // A loopback address can be advertised only without the endpoint reconciler.
        let flags = format!(
            "--etcd-servers {etcd} --bind-address {address} --advertise-address {address} \
             --endpoint-reconciler-type none --secure-port {PORT} --tls-cert-file cert.pem \
             --tls-private-key-file key.pem --token-auth-file tokens --anonymous-auth=false \
             --service-cluster-ip-range 10.96.0.0/16 --service-account-key-file cert.pem \
             --service-account-signing-key-file key.pem --service-account-issuer https://{address} \
             --disable-admission-plugins ServiceAccount,TaintNodesByCondition"
        );
        self.spawn("kube-apiserver", &flags);
        self.wait_for("/readyz");
        let mut flags = "--kubeconfig kubeconfig --leader-elect=false --secure-port 0".to_owned();
        if self.client.minor <= 20 {
            // Closes the port without TLS, which newer releases do not have.
            flags += " --port 0";
        }
        self.spawn("kube-scheduler", &flags);
        flags += &format!(" --controllers {CONTROLLERS}");
        self.spawn("kube-controller-manager", &flags);
        self.wait_for("/api/v1/namespaces/default/serviceaccounts/default");
    }

    /// Starts a kubelet and its container runtime, and waits until the node is ready.
    pub(super) fn start_kubelet(&mut self, name: &str, labels: &str) {
        let unshare = "unshare --mount --uts --ipc --pid --kill-child --mount-proc sh -c";
        let kubelet = self.programs.join("kubelet").display().to_string();
        let script = [include_str!("kubelet.sh"), "sh", name, labels, &kubelet];
        self.run("kubelet", unshare.split(' ').chain(script));
        self.wait_for(&format!("/api/v1/nodes/{name}"));
        wait_until(|| {
            let path = format!("/api/v1/nodes/{name}");
            let node = self.client.expect("GET", &path, &Value::Null);
            is_ready(&node).then_some(()).ok_or(node.to_string())
        });
    }

    fn spawn(&mut self, program: &'static str, flags: &str) {
        let path = self.programs.join(program).display().to_string();
        self.run(program, std::iter::once(&*path).chain(flags.split(' ')));
    }

    fn run<'w>(&mut self, program: &'static str, words: impl Iterator<Item = &'w str>) {
        let log = File::create(self.log(program)).unwrap();
        // The kernel kills the server even if the test is killed.
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL"])
            .args(words)
            .current_dir(self.directory.path())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn();
        self.children.push((program, child.unwrap()));
    }

    fn wait_for(&mut self, path: &str) {
        let request = super::request("GET", path, &Value::Null);
        wait_until(|| {
            for (program, child) in &mut self.children {
                assert_eq!(child.try_wait().unwrap(), None, "{program} has exited");
            }
            match self.client.exchange(&request) {
                Ok(answer) if answer.status == 200 => Ok(()),
                other => Err(format!("{path}: {other:?}")),
            }
        });
    }

    fn log(&self, program: &str) -> PathBuf {
        self.directory.path().join(format!("{program}.log"))
    }
}

impl Drop for ControlPlane {
    #[expect(clippy::print_stderr, reason = "the logs explain a failed test")]
    fn drop(&mut self) {
        // Clients first, so that their logs do not end with lost connections.
        while let Some((program, mut child)) = self.children.pop() {
            // Fails only if the server has already exited.
            drop(child.kill());
            drop(child.wait());
            if std::thread::panicking() {
                let log = std::fs::read_to_string(self.log(program)).unwrap_or_default();
                let lines: Vec<&str> = log.lines().collect();
                let tail = lines[lines.len().saturating_sub(10)..].join("\n");
                eprintln!("--- {program}\n{tail}");
            }
        }
    }
}

impl Client {
    /// Sends a request as the administrator. With HTTP/1.0, the response is never chunked.
    pub(super) fn exchange(&self, request: &Request) -> io::Result<Answer> {
        let socket = TcpStream::connect((self.address, PORT))?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(DEADLINE))?;
        let name = std::net::IpAddr::from(self.address).into();
        let tls = ClientConnection::new(Arc::clone(&self.tls), name).map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(tls, socket);
        let query = request.query.as_ref().map(|query| format!("?{query}"));
        let kind = request.content_type.as_ref();
        let kind = kind.map(|kind| format!("Content-Type: {kind}\r\n"));
        let head = format!(
            "{} {}{} HTTP/1.0\r\nAuthorization: Bearer {}\r\n{}Content-Length: {}\r\n\r\n",
            request.method,
            request.path,
            query.unwrap_or_default(),
            self.token,
            kind.unwrap_or_default(),
            request.body.len(),
        );
        stream.write_all(&[head.as_bytes(), &request.body].concat())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Ok(Answer::with(status, Body::Json(body.into())))
    }

    /// Sends a request, and returns the status and the body of the response.
    pub(super) fn send(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let answer = self.exchange(&super::request(method, path, body)).unwrap();
        let (_, body) = fake_mke::wire::content(answer.body);
        (answer.status, serde_json::from_slice(&body).unwrap())
    }

    /// Sends a request that must succeed.
    pub(super) fn expect(&self, method: &str, path: &str, body: &Value) -> Value {
        let (status, body) = self.send(method, path, body);
        assert!(status < 300, "{method} {path}: {body}");
        body
    }
}

/// Polls in real time until `condition` holds. Panics with its last error at the deadline.
pub(super) fn wait_until(mut condition: impl FnMut() -> Result<(), String>) {
    let start = Instant::now();
    while let Err(last) = condition() {
        assert!(start.elapsed() < DEADLINE, "timed out: {last}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
