//! Tests both clients with servers that need no key or an approval, and with hardware tokens.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rig::connection::LoginNotices;
use rig::protocol::openssh::OpenSshConnector;
use rig::protocol::ssh::SshConnector;
use rig::{ConnectError, Connector, Endpoint};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{Mutex, Notify, mpsc};

use super::Client;
use crate::connecting::SshAgent;
use crate::server::{Server, failed};

const URL: &str = "https://login.example.com/a/4711";

/// Returns the built-in client and `ssh`, with no keys other than those of `agent`.
fn clients(client: &Client<'_>, agent: Option<&Path>) -> [(Box<dyn Connector>, Endpoint); 2] {
    let mut options = client.server.options();
    options.default_identities = Vec::new();
    options.agent = agent.map(Path::to_owned);
    let socket = agent.unwrap_or(Path::new("none")).display();
    client.configure_all(&format!(
        "IdentityAgent {socket}\nIdentitiesOnly no\nIdentityFile none"
    ));
    [
        (
            Box::new(SshConnector::new(options)),
            Endpoint::Ssh(client.server.endpoint()),
        ),
        (
            Box::new(OpenSshConnector::new(client.options())),
            Endpoint::OpenSsh(client.endpoint()),
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn logs_in_to_a_server_that_needs_no_key() {
    let mut server = Server::start();
    let policy = ["auth", "account", "session"].map(|it| format!("{it} required pam_permit.so\n"));
    let settings = "PermitEmptyPasswords yes\nPasswordAuthentication yes";
    server.restart_with_pam(&policy.concat(), settings);
    let client = Client::of(&server);
    for (connector, endpoint) in clients(&client, None) {
        let connected = connector.connect(&endpoint).await;

        assert!(connected.is_ok(), "{:?}", connected.err());
    }
}

/// Starts a server that behaves like Tailscale SSH: after a banner with a URL, it is silent until
/// the login is approved. sshd cannot do that, so a relay on the returned port holds its answer.
async fn server_with_approval(approval: Arc<Notify>) -> (Server, u16) {
    const NEW_KEYS: u8 = 21;
    // The relay recognises the banner by its size, which this cipher does not encrypt.
    const BANNER_SIZE: usize = 1200;
    let mut server = Server::start();
    let banner = server.path("banner");
    fs::write(
        &banner,
        format!("{:BANNER_SIZE$}\n", format!("Visit {URL}")),
    )
    .unwrap();
    let settings = format!(
        "Ciphers aes128-gcm@openssh.com\nBanner {}",
        banner.display()
    );
    server.restart_with(&settings);
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let (port, behind) = (listener.local_addr().unwrap().port(), server.port);
    let relay = async move {
        let (mut from_client, mut to_client) = listener.accept().await?.0.into_split();
        let (far, mut to_server) = TcpStream::connect(("127.0.0.1", behind))
            .await?
            .into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_server).await });
        let (mut far, mut version, mut tag) = (BufReader::new(far), String::new(), 0);
        far.read_line(&mut version).await?;
        to_client.write_all(version.as_bytes()).await?;
        while let Ok(length) = far.read_u32().await {
            let mut packet = vec![0; length as usize + tag];
            far.read_exact(&mut packet).await?;
            to_client.write_u32(length).await?;
            to_client.write_all(&packet).await?;
            if tag == 0 && packet[1] == NEW_KEYS {
                tag = 16;
            } else if tag > 0 && packet.len() > BANNER_SIZE {
                approval.notified().await;
            }
        }
        std::io::Result::Ok(())
    };
    tokio::spawn(relay);
    (server, port)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn shows_the_banner_of_a_waiting_login_and_continues_after_the_approval() {
    for is_built_in in [true, false] {
        let approval = Arc::new(Notify::new());
        let (mut server, port) = server_with_approval(Arc::clone(&approval)).await;
        server.port = port;
        let client = Client::of(&server);
        let (sender, mut shown) = mpsc::unbounded_channel();
        let notices = LoginNotices::new(move |message| {
            sender.send(message).unwrap();
            approval.notify_one();
        });

        let connected = if is_built_in {
            let endpoint = Endpoint::Ssh(server.endpoint());
            let connector = SshConnector::new(server.options());
            connector.connect_with_notices(&endpoint, notices).await
        } else {
            let endpoint = Endpoint::OpenSsh(client.endpoint());
            let connector = OpenSshConnector::new(client.options());
            connector.connect_with_notices(&endpoint, notices).await
        };

        assert!(connected.is_ok(), "{:?}", connected.err());
        assert!(shown.try_recv().unwrap().contains(URL));
    }
}

#[tokio::test]
async fn timeout_of_a_waiting_login_quotes_the_banner() {
    let (mut server, port) = server_with_approval(Arc::default()).await;
    server.port = port;
    let mut options = server.options();
    // The stand-in does not answer keep-alives.
    options.timeouts.keep_alive = Duration::from_secs(3600);
    let (connector, endpoint) = (SshConnector::new(options), Endpoint::Ssh(server.endpoint()));
    let notices = LoginNotices::new(|_| tokio::time::pause());

    let error = failed(connector.connect_with_notices(&endpoint, notices).await);

    assert!(
        matches!(error, ConnectError::LoginPending { .. }),
        "{error}"
    );
    assert!(error.to_string().contains(URL), "{error}");
}

/// Relays to a real agent like a hardware token: a signature takes a while, and any other is
/// refused in the meantime.
fn start_token(socket: &Path, agent: PathBuf) {
    const SIGN_REQUEST: u8 = 13;
    const FAILURE: [u8; 5] = [0, 0, 0, 1, 5];
    async fn read(stream: &mut UnixStream) -> Option<Vec<u8>> {
        let length = stream.read_u32().await.ok()?;
        let mut body = vec![0; length as usize];
        stream.read_exact(&mut body).await.ok()?;
        Some([&length.to_be_bytes()[..], &body].concat())
    }
    let (listener, busy) = (
        UnixListener::bind(socket).unwrap(),
        Arc::new(Mutex::new(())),
    );
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let (mut far, busy) = (UnixStream::connect(&agent).await.unwrap(), busy.clone());
            tokio::spawn(async move {
                while let Some(request) = read(&mut near).await {
                    if request[4] == SIGN_REQUEST {
                        let Ok(_touch) = busy.try_lock() else {
                            near.write_all(&FAILURE).await.unwrap();
                            continue;
                        };
                        tokio::time::sleep(Duration::from_millis(250)).await;
                    }
                    far.write_all(&request).await.unwrap();
                    let answer = read(&mut far).await.unwrap();
                    near.write_all(&answer).await.unwrap();
                }
            });
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn parallel_logins_share_an_agent_that_signs_one_request_at_a_time() {
    let server = Server::start();
    let (socket, token) = (server.path("agent"), server.path("token"));
    let _agent = SshAgent::start(&socket);
    SshAgent::add(&socket, &server.path(".ssh/id_ed25519"));
    start_token(&token, socket);
    let client = Client::of(&server);
    for (connector, endpoint) in clients(&client, Some(&token)) {
        let connected = join_all((0..3).map(|_| connector.connect(&endpoint))).await;

        let errors: Vec<_> = connected.into_iter().filter_map(Result::err).collect();
        assert!(errors.is_empty(), "{errors:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comment_in_latin_1_does_not_disable_the_agent() {
    use std::os::unix::ffi::OsStrExt as _;
    let server = Server::start();
    let (socket, odd) = (server.path("agent"), server.path("odd"));
    let created = std::process::Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-N", "", "-C"])
        .arg(std::ffi::OsStr::from_bytes(b"J\xf6rg"))
        .arg("-f")
        .arg(&odd)
        .status();
    assert!(created.unwrap().success());
    let _agent = SshAgent::start(&socket);
    SshAgent::add(&socket, &odd);
    SshAgent::add(&socket, &server.path(".ssh/id_ed25519"));
    let client = Client::of(&server);
    for (connector, endpoint) in clients(&client, Some(&socket)) {
        let connected = connector.connect(&endpoint).await;

        assert!(connected.is_ok(), "{:?}", connected.err());
    }
}
