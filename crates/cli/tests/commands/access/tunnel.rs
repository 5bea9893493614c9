//! Tests `tunnel` on simulated clusters. The local ports and commands are real.

use std::net::Ipv4Addr;
use std::sync::Arc;

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

use crate::site::{Site, assert_has, settle};
use crate::*;

const BUNDLE: &str = ".mirantis-launchpad/cluster/toy/bundle/admin";
const TRUE: &str = "tunnel -- /bin/sh -c :";

/// A running tunnel.
struct Open {
    home: tempfile::TempDir,
    stdout: String,
    stderr: Capture,
    port: u16,
    signals: UnboundedSender<i32>,
    running: JoinHandle<u8>,
}

impl Open {
    async fn new(site: &Site) -> Self {
        let open = Self::start(site, &["tunnel", "--trace"]).await;
        assert_has(&open.stderr.text(), "The tunnel is open");
        open
    }

    async fn start(site: &Site, words: &'static [&'static str]) -> Self {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("launchpad.yaml"), site.config()).unwrap();
        let (stdout, stderr) = (Capture::default(), Capture::default());
        let mut world = harness::world(&site.fleet, 1, &stdout, &stderr);
        harness::move_in(&mut world, home.path(), home.path());
        let signals;
        (signals, world.signals) = unbounded_channel();
        let running = tokio::spawn(harness::run_unjudged(world, words));
        settle().await;
        let stdout = stdout.text();
        let printed = stderr.text() + &stdout;
        let (_, rest) = printed.split_once("interface: https://127.0.0.1:").unwrap();
        let port = rest.lines().next().unwrap().parse().unwrap();
        Self {
            home,
            stdout,
            stderr,
            port,
            signals,
            running,
        }
    }

    async fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))
            .await
            .unwrap();
        stream.set_nodelay(true).unwrap();
        stream
    }

    /// Returns the last line of MKE's answer, or `None` if the connection is closed.
    async fn get(&self, path: &str) -> Option<String> {
        let tls = tokio_rustls::TlsConnector::from(Arc::new(rig::tls::unverified().unwrap()));
        let mut stream = tls
            .connect(Ipv4Addr::LOCALHOST.into(), self.connect().await)
            .await
            .ok()?;
        let (request, mut answer) = (format!("GET {path} HTTP/1.0\r\n\r\n"), String::new());
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        answer.lines().last().map(str::to_owned)
    }
}

/// Makes a manager answer requests for `path` with a status and its own name.
async fn answer(site: &Site, name: &str, path: &str, status: u16) {
    let text = name.to_owned();
    let fault = Fault::ApiAnswers(path.to_owned(), ApiResponse { status, text }, None);
    site.fleet
        .schedule_fault(site.id(name), Trigger::At(site.fleet.elapsed()), fault);
    settle().await;
}

async fn shell(site: &Site, given: Given, script: &str) -> Ran {
    run_words(
        &site.fleet,
        &site.config(),
        &["tunnel", "--", "/bin/sh", "-c", script],
        given,
    )
    .await
}

fn read(ran: &Ran, path: &str) -> String {
    std::fs::read_to_string(ran.home.path().join(path)).unwrap()
}

#[tokio::test(start_paused = true)]
async fn prints_the_environment_and_leaves_nothing_behind() {
    let site = Site::installed(&["m1"], &[]).await;
    site.fleet.forget_counts();

    let open = Open::new(&site).await;

    let kubeconfig = open
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("export KUBECONFIG="))
        .unwrap();
    let shown = open
        .stdout
        .replace(kubeconfig, "FILE")
        .replace(open.home.path().to_str().unwrap(), "~");
    assert_snapshot!(shown.replace(&open.port.to_string(), "PORT"));
    assert_eq!(
        localfile::mode(&std::fs::metadata(kubeconfig).unwrap()),
        Some(0o600)
    );
    let stderr = open.stderr.text();
    assert!(
        !stderr.contains(PASSWORD) && !stderr.contains("PRIVATE KEY"),
        "{stderr}"
    );
    assert_eq!(sent(&site.fleet).1, 0, "a lock is a change");
    // A listener on all addresses would occupy this one, too.
    std::net::TcpListener::bind(("127.0.0.2", open.port)).unwrap();
    open.signals.send(2).unwrap();
    assert_eq!(open.running.await.unwrap(), 130);
    assert!(!Path::new(kubeconfig).exists());
}

#[tokio::test(start_paused = true)]
async fn new_connections_prefer_a_healthy_manager_to_a_reachable_one() {
    let names = ["m1", "m2", "m3"];
    let site = Site::installed(&names, &[]).await;
    let open = Open::new(&site).await;
    let manager = async || open.get("/_ping").await;

    for (name, status) in names.into_iter().zip([500, 500, 200]) {
        answer(&site, name, "/_ping", status).await;
    }
    assert_eq!(manager().await.unwrap(), "m3");

    site.fleet.cut_all_connections();
    settle().await;
    assert_eq!(manager().await.unwrap(), "m3");

    site.fleet.power_off(site.id("m3"));
    site.fleet.power_off(site.id("m1"));
    assert_eq!(manager().await.unwrap(), "m2");
    assert_eq!(manager().await.unwrap(), "m2");

    site.fleet.power_off(site.id("m2"));
    assert_eq!(manager().await, None);
    let stderr = open.stderr.text();
    assert_eq!(
        stderr.matches("found no healthy manager; using m2").count(),
        1,
        "{stderr}"
    );
    assert_has(&stderr, "no manager is reachable m1: ");
}

#[tokio::test(start_paused = true)]
async fn connections_beyond_the_limit_wait() {
    let site = Site::installed(&["m1"], &[]).await;
    let open = Open::new(&site).await;
    let mut idle = Vec::new();
    for _ in 0..128 {
        idle.push(open.connect().await);
    }

    let mut request = std::pin::pin!(open.get("/_ping"));

    assert!(
        tokio::time::timeout(Duration::from_secs(60), &mut request)
            .await
            .is_err()
    );
    assert_has(&open.stderr.text(), "128 connections are open");
    idle.pop();
    assert!(request.await.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_command_gets_the_environment_and_sets_the_status() {
    let site = Site::installed(&["m1"], &[]).await;
    let variables = [
        ("no_proxy", ".corp"),
        ("DOCKER_CONTEXT", "other"),
        ("OWN", "kept"),
    ];
    let given = Given {
        environment: variables
            .map(|(name, value)| (name.into(), value.into()))
            .into(),
        ..Given::default()
    };
    let script =
        "echo $NO_PROXY $no_proxy $DOCKER_CONTEXT $OWN >seen; cp \"$KUBECONFIG\" kube; exit 42";

    let ran = shell(&site, given, script).await;

    assert_eq!((ran.status, &*ran.stdout), (42, ""), "{}", ran.stderr);
    assert_has(&ran.stderr, "MKE web interface: https://127.0.0.1:");
    assert_eq!(
        read(&ran, "work/seen"),
        ".corp,127.0.0.1 .corp,127.0.0.1 kept\n"
    );
    assert_has(&read(&ran, "work/kube"), "https://127.0.0.1:");
    assert_eq!(
        shell(&site, Given::default(), "kill -9 $$").await.status,
        137
    );
    site.expect_after(ran, "tunnel -- /no/such/program", 127)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_bundle_is_reused_unless_mke_rejects_it() {
    let site = Site::installed(&["m1"], &[]).await;
    let mut ran = site.expect("client-config", 0).await;
    let before = ran.files();

    for status in [200, 503] {
        answer(&site, "m1", "/version", status).await;
        ran = site.expect_after(ran, TRUE, 0).await;
        assert!(ran.files() == before, "{}", ran.stderr);
        assert_eq!(sent(&site.fleet), (0, 0));
    }

    answer(&site, "m1", "/version", 401).await;
    let ran = site.expect_after(ran, TRUE, 0).await;
    assert_has(&ran.stderr, "is rejected by MKE. Downloading");

    site.fleet.power_off(site.id("m1"));
    let ran = site.expect_after(ran, TRUE, 1).await;
    assert_has(&ran.stderr, "m1: cannot connect");
}

#[tokio::test(start_paused = true)]
async fn an_unusable_bundle_is_replaced() {
    let site = Site::installed(&["m1"], &[]).await;
    let key = rcgen::KeyPair::generate().unwrap();
    let until = |year| {
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.self_signed(&key).unwrap().pem()
    };
    let identity = |year| vec![("cert.pem", until(year)), ("key.pem", key.serialize_pem())];
    let mut ran = site.expect(TRUE, 0).await;

    for (files, defect) in [
        (vec![("key.pem", String::new())], "is damaged"),
        (identity(2020), "has expired"),
        // A reinstalled cluster, with its own server certificate, and with the same external one.
        (
            vec![("ca.pem", until(2090))],
            "does not match MKE's certificate",
        ),
        (identity(2090), "is rejected by MKE"),
    ] {
        for (name, text) in files {
            std::fs::write(ran.home.path().join(BUNDLE).join(name), text).unwrap();
        }

        ran = site.expect_after(ran, TRUE, 0).await;

        assert_has(&ran.stderr, &format!("{defect}. Downloading"));
        assert!(
            !ran.stderr.contains("new client bundle") && !ran.stderr.contains("docker"),
            "{}",
            ran.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_port_in_use_is_an_error() {
    let site = Site::bare(&["m1"], &[]);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();

    for flag in ["--mke-port", "--kube-port"] {
        let ran = site.refused(&format!("tunnel {flag} {port}")).await;

        assert_has(&ran.stderr, &format!("port {port} is already in use"));
        assert_has(&ran.stderr, flag);
    }
    site.expect(&format!("tunnel --mke-port {port} --kube-port {port}"), 2)
        .await;
    site.expect_refusal(TRUE, "MKE is not installed").await;
}

#[tokio::test(start_paused = true)]
async fn kubectl_gets_no_cluster_if_mke_is_swarm_only() {
    let flags = [("--san=", "--swarm-only, --controller-port=8443, --san=")];
    let site = Site::installed_with(&["m1"], &[], &flags).await;

    let ran = shell(&site, Given::default(), "cp \"$KUBECONFIG\" kube").await;

    assert_has(&read(&ran, "work/kube"), "this-cluster-has-no-kubernetes");
    site.expect("tunnel --kube-port 16443", 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_sigint_for_launchpad_alone_reaches_the_command() {
    // Tests that run in the background ignore SIGINT, and their children inherit that.
    const WORDS: &[&str] = &[
        "tunnel",
        "--",
        "env",
        "--default-signal=INT",
        "sh",
        "-c",
        ": >ready; exec sleep 60",
    ];
    let site = Site::installed(&["m1"], &[]).await;
    let open = Open::start(&site, WORDS).await;
    let started = std::time::Instant::now();
    while !open.home.path().join("ready").exists() {
        assert!(started.elapsed().as_secs() < 60, "{}", open.stderr.text());
        std::thread::sleep(Duration::from_millis(10));
    }

    open.signals.send(2).unwrap();

    assert_eq!(open.running.await.unwrap(), 130);
}

#[tokio::test(start_paused = true)]
async fn a_fixed_port_gives_the_kubeconfig_a_fixed_path() {
    let site = Site::installed(&["m1"], &[]).await;
    // A socket that does not listen reserves the port, and still lets the tunnel bind it.
    let reserved = tokio::net::TcpSocket::new_v4().unwrap();
    reserved.set_reuseaddr(true).unwrap();
    reserved.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let port = reserved.local_addr().unwrap().port();
    let ran = site.expect("client-config", 0).await;
    let path = ran
        .home
        .path()
        .join(BUNDLE)
        .with_file_name(format!("tunnel-{port}.yml"));
    std::fs::write(&path, "left by a killed tunnel").unwrap();

    let line = format!(
        "tunnel --kube-port {port} -- /bin/cp {} kube",
        path.display()
    );
    let ran = site.expect_after(ran, &line, 0).await;

    assert_has(&read(&ran, "work/kube"), &format!("127.0.0.1:{port}"));
    assert!(!path.exists());
}

#[tokio::test(start_paused = true)]
async fn a_lost_kubeconfig_is_downloaded_again() {
    let site = Site::installed(&["m1"], &[]).await;
    let ran = site.expect("client-config", 0).await;
    let path = ran.home.path().join(BUNDLE).join("kube.yml");
    std::fs::remove_file(&path).unwrap();

    let ran = site.expect_after(ran, TRUE, 0).await;

    assert_has(&ran.stderr, "has no `kube.yml`. Downloading");
    assert!(path.exists());
}

#[tokio::test(start_paused = true)]
async fn only_client_config_replaces_the_bundle_of_another_cluster() {
    let other = Site::installed(&["m1", "w1"], &[]).await;
    let site = Site::installed(&["m1"], &[]).await;
    let file = format!("{BUNDLE}/kube.yml");

    // The Go Launchpad does not mark its bundles.
    for mark in ["cluster-id", "unmarked"] {
        let mut ran = other.expect("client-config", 0).await;
        let before = read(&ran, &file).replace("cluster-id", mark);
        std::fs::write(ran.home.path().join(&file), &before).unwrap();

        for downloads in [true, false] {
            ran = site.expect_after(ran, TRUE, 0).await;
            assert_has(&ran.stderr, "belongs to another cluster");
            assert_eq!(ran.stderr.contains("Downloading"), downloads);
            assert_eq!(read(&ran, &file), before);
        }
        for warns in [true, false] {
            ran = site.expect_after(ran, "client-config", 0).await;
            assert_eq!(ran.stderr.contains("replaced the client bundle"), warns);
        }
        ran = site.expect_after(ran, TRUE, 0).await;
        assert!(!ran.stderr.contains("bundle"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn the_tunnel_is_suggested_only_behind_a_bastion() {
    const HINT: &str = "launchpad tunnel -- kubectl get nodes";
    let mut site = Site::bare(&["m1"], &["w1"]);

    site.bastion = Some("w1");
    assert_has(&site.expect("apply", 0).await.stderr, HINT);
    assert_has(&site.expect("client-config", 0).await.stderr, HINT);

    site.bastion = None;
    assert!(!site.expect("client-config", 0).await.stderr.contains(HINT));
}
