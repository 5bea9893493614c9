//! `ssh`: logs in to another host with a key, and prints the output of the server's forced command.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::files::{Credentials, Follow};
use fleet::listener::public_half;
use fleet::network::{Link, Unreachable};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::timeout;

use super::super::Invocation;
use super::super::options;
use super::{Piece, plain};

/// The exit status for errors of `ssh` itself.
const FAILED: u8 = 255;
/// The number of unanswered keepalives before disconnecting (`ServerAliveCountMax`).
const UNANSWERED: u32 = 3;

/// The parsed command line.
struct Call {
    address: String,
    port: u16,
    user: String,
    identity: String,
    alias: String,
    known_hosts: String,
    connect_timeout: Duration,
    interval: Duration,
}

impl Call {
    /// Parses the arguments. Returns `None` if the combination is not simulated.
    fn read(words: &options::Options) -> Option<Self> {
        let settings = words.values('o').map(|word| word.split_once('='));
        let mut settings: BTreeMap<&str, &str> = settings.collect::<Option<_>>()?;
        let mut take = |name: &str| settings.remove(name);
        let seconds = |text: &str| text.parse().ok().map(Duration::from_secs);
        let is_supported = take("BatchMode") == Some("yes")
            && take("StrictHostKeyChecking") == Some("yes")
            && take("GlobalKnownHostsFile") == Some("/dev/null")
            && words.value('F') == Some("/dev/null")
            && words.has('T');
        let call = Self {
            address: match words.operands.as_slice() {
                [address] => address.clone(),
                _ => return None,
            },
            port: words.value('p')?.parse().ok()?,
            user: words.value('l')?.to_owned(),
            identity: words.value('i')?.to_owned(),
            alias: take("HostKeyAlias")?.to_owned(),
            known_hosts: take("UserKnownHostsFile")?.to_owned(),
            connect_timeout: seconds(take("ConnectTimeout")?)?,
            interval: seconds(take("ServerAliveInterval")?)?,
        };
        (is_supported && settings.is_empty()).then_some(call)
    }
}

pub(super) async fn ssh(invocation: &mut Invocation) -> u8 {
    let words = match options::read(invocation, "+F:Ti:l:p:o:", &[]) {
        Ok(words) => words,
        Err(status) => return status,
    };
    let Some(call) = Call::read(&words) else {
        return invocation.not_simulated("a call that does not take what a server hands out");
    };
    match talk(invocation, &call).await {
        Ok(status) => status,
        Err(said) => {
            // OpenSSH ends its messages with CRLF.
            invocation.complain(&format!("{said}\r"));
            FAILED
        }
    }
}

async fn talk(invocation: &mut Invocation, call: &Call) -> Result<u8, String> {
    let (address, port) = (&call.address, call.port);
    let dialled = invocation.fleet.connect(invocation.host, address, port);
    let stream = match timeout(call.connect_timeout, dialled).await {
        Ok(Ok(stream)) => stream,
        Err(_) => return Err(unreached(call, "Connection timed out")),
        Ok(Err(barred)) => {
            return Err(match barred {
                Unreachable::NoName => {
                    format!("ssh: Could not resolve hostname {address}: Name or service not known")
                }
                Unreachable::NoRoute => unreached(call, "No route to host"),
                Unreachable::Silent => unreached(call, "Connection timed out"),
                Unreachable::Refused => unreached(call, "Connection refused"),
            });
        }
    };
    let (from, mut to) = tokio::io::split(stream);
    let mut from = BufReader::new(from);
    let closed = || format!("Connection closed by {address} port {port}");
    let mut line = String::new();
    if !matches!(from.read_line(&mut line).await, Ok(1..)) {
        return Err(closed());
    }
    check_server(invocation, call, &line)?;
    let key = identity(invocation, call);
    let offer = format!("{} {}\n", call.user, key.unwrap_or_default());
    line.clear();
    let offered = to.write_all(offer.as_bytes()).await.is_ok();
    if !offered || !matches!(from.read_line(&mut line).await, Ok(1..)) {
        return Err(closed());
    }
    if line != "welcome\n" {
        let user = &call.user;
        return Err(format!("{user}@{address}: Permission denied (publickey)."));
    }
    receive(invocation, call, &mut from).await
}

fn unreached(call: &Call, why: &str) -> String {
    format!(
        "ssh: connect to host {} port {}: {why}",
        call.address, call.port
    )
}

/// Verifies the server's host key against the known hosts file.
fn check_server(invocation: &Invocation, call: &Call, shown: &str) -> Result<(), String> {
    let path = invocation.path(&call.known_hosts);
    let known = invocation.host(|host| host.files.text(&path));
    let known = known.unwrap_or_default();
    let alias = &call.alias;
    let lines = known.lines().filter_map(|line| line.split_once(' '));
    let of_alias: Vec<&str> = lines
        .filter(|(name, _)| name == alias)
        .map(|(_, key)| key)
        .collect();
    if of_alias.iter().any(|key| plain(key) == plain(shown)) {
        return Ok(());
    }
    let why = match of_alias.is_empty() {
        true => format!("No ECDSA host key is known for {alias} and you have"),
        false => format!("Host key for {alias} has changed and you have"),
    };
    Err(format!(
        "{why} requested strict checking.\r\nHost key verification failed."
    ))
}

/// Returns the public key of the identity file, or `None` if the file is missing, invalid or accessible to others.
fn identity(invocation: &mut Invocation, call: &Call) -> Option<String> {
    let path = invocation.path(&call.identity);
    let (text, stat) = invocation.host(|host| {
        let stat = host.files.stat(&path, Follow::Yes, &Credentials::root());
        (host.files.text(&path), stat)
    });
    let mode = stat.ok()?.mode;
    if mode & 0o077 != 0 {
        invocation.complain(&format!(
            "Permissions {mode:04o} for '{path}' are too open.\r\nThis private key will be ignored.\r"
        ));
        return None;
    }
    let key = public_half(&text?);
    if key.is_none() {
        invocation.complain(&format!("Load key \"{path}\": error in libcrypto\r"));
    }
    key
}

/// Forwards the remote output at the link's bandwidth, and returns the remote exit status.
async fn receive(
    invocation: &mut Invocation,
    call: &Call,
    from: &mut (impl tokio::io::AsyncRead + Unpin),
) -> Result<u8, String> {
    let bandwidth = Link::default().bandwidth as f64;
    loop {
        match Piece::read(from).await {
            Some(Piece::Output(bytes)) => {
                let time = Duration::from_secs_f64(bytes.len() as f64 / bandwidth);
                invocation.spend(time).await;
                if invocation.stdout.write(&bytes).await.is_err() {
                    return Ok(FAILED);
                }
            }
            Some(Piece::Stderr(bytes)) => {
                let text = String::from_utf8_lossy(&bytes).into_owned();
                invocation.print_error(&text);
            }
            Some(Piece::Status(status)) => return Ok(status),
            None => break,
        }
    }
    let address = &call.address;
    let route = invocation.world(|world| world.route(invocation.host, address));
    if route.is_ok() {
        return Err(format!("Connection to {address} closed by remote host."));
    }
    // An unreachable host sends no FIN or reset, so the client waits for its keepalives to time out.
    invocation.sleep(call.interval * UNANSWERED).await;
    Err(format!("Timeout, server {address} not responding."))
}
