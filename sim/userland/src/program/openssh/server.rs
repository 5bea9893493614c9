//! `sshd`: a second SSH server on a host, with its own configuration and a `ForceCommand`.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::files::{Credentials, Follow};
use fleet::handle::Launch;
use fleet::listener::public_half;
use fleet::port::{Port, Protocol};
use fleet::process::{ProcessExit, ProcessSpec};
use fleet::stream::{Reader, Writer, pipe};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream};

use super::super::Invocation;
use super::super::options;
use super::{PIECE, Piece, plain};

/// The exit status if `sshd` fails to start.
const FAILED: u8 = 255;

/// Settings that must have exactly these values, but have no effect in the simulation.
const UNSEEN: [(&str, &str); 6] = [
    ("AuthenticationMethods", "publickey"),
    ("PermitRootLogin", "prohibit-password"),
    ("PermitUserRC", "no"),
    ("PidFile", "none"),
    ("LoginGraceTime", "20"),
    ("ClientAliveInterval", "15"),
];

/// The parsed `sshd_config`.
#[derive(Clone)]
struct Settings {
    address: String,
    host_key: String,
    authorized_keys: String,
    user: String,
    command: String,
    has_pam: bool,
}

impl Settings {
    /// Parses a configuration. The error describes the part that is not simulated.
    fn read(text: &str) -> Result<Self, String> {
        let lines = text.lines().filter_map(|line| line.split_once(' '));
        let mut settings: BTreeMap<&str, &str> = lines.collect();
        let mut take = |name: &str| {
            let value = settings.remove(name).map(str::to_owned);
            value.ok_or_else(|| format!("a configuration without {name}"))
        };
        for (name, value) in UNSEEN {
            let given = take(name)?;
            if given != value {
                return Err(format!("{name} {given}"));
            }
        }
        let read = Self {
            address: take("ListenAddress")?,
            host_key: take("HostKey")?,
            authorized_keys: take("AuthorizedKeysFile")?,
            user: take("AllowUsers")?,
            command: take("ForceCommand")?,
            has_pam: take("UsePAM")? == "yes",
        };
        match settings.first_key_value() {
            Some((name, _)) => Err(format!("the setting {name}")),
            None => Ok(read),
        }
    }
}

pub(super) async fn sshd(invocation: &mut Invocation) -> u8 {
    let words = match options::read(invocation, "Detf:p:", &[]) {
        Ok(words) => words,
        Err(status) => return status,
    };
    let Some(file) = words.value('f') else {
        return invocation.not_simulated("the server of the host itself");
    };
    let path = invocation.path(file);
    let Some(text) = invocation.host(|host| host.files.text(&path)) else {
        invocation.complain(&format!("{file}: No such file or directory\r"));
        return 1;
    };
    let settings = match Settings::read(&text) {
        Ok(settings) => settings,
        Err(what) => return invocation.not_simulated(&what),
    };
    let Some(key) = host_key(invocation, &settings.host_key) else {
        invocation.complain("sshd: no hostkeys available -- exiting.\r");
        return 1;
    };
    if words.has('t') {
        return 0;
    }
    let number = words.value('p').and_then(|port| port.parse().ok());
    let (true, true, Some(number)) = (words.has('D'), words.has('e'), number) else {
        return invocation.not_simulated("a server in the background");
    };
    serve(invocation, &settings, &key, number).await
}

/// Returns the public host key, or `None` if the key file is missing, invalid or accessible to others.
fn host_key(invocation: &mut Invocation, path: &str) -> Option<String> {
    let (text, stat) = invocation.host(|host| {
        let stat = host.files.stat(path, Follow::Yes, &Credentials::root());
        (host.files.text(path), stat)
    });
    let is_private = stat.ok()?.mode & 0o077 == 0;
    let key = public_half(&text?).filter(|_| is_private);
    if key.is_none() {
        invocation.complain(&format!("Unable to load host key: {path}\r"));
    }
    key
}

async fn serve(invocation: &mut Invocation, settings: &Settings, key: &str, number: u16) -> u8 {
    let address = &settings.address;
    let is_own = invocation.host(|host| {
        let ip = address.parse().ok();
        ip.is_some_and(|ip: std::net::IpAddr| ip.is_loopback() || host.has_address(ip))
    });
    let protocol = Protocol::Tcp;
    let listens = match is_own {
        false => Err("Cannot assign requested address"),
        true => {
            let socket = invocation
                .fleet
                .listen(invocation.host, Port { number, protocol });
            socket.ok_or("Address already in use")
        }
    };
    let socket = match listens {
        Ok(socket) => socket,
        Err(why) => {
            invocation.complain(&format!(
                "Bind to port {number} on {address} failed: {why}.\r\nCannot bind any address.\r"
            ));
            return FAILED;
        }
    };
    invocation.complain(&format!("Server listening on {address} port {number}.\r"));
    invocation.flush().await;
    loop {
        let stream = socket.accept().await;
        let shell = ["/bin/sh", "-c", &settings.command].map(str::to_owned);
        let Ok(launch) = invocation.launch(shell.to_vec()) else {
            return invocation.not_simulated("a host without a shell");
        };
        let session = Session {
            settings: settings.clone(),
            key: key.to_owned(),
            launch,
            log: invocation.stderr.clone(),
        };
        let birth = ProcessSpec {
            parent: invocation.pid,
            session: invocation.session,
            user: "root".to_owned(),
            command: vec!["sshd: root@notty".to_owned()],
            ignored: invocation.control.ignored(),
        };
        // A session is a separate process, which outlives the listener.
        fleet::launch::start(&invocation.fleet, invocation.host, birth, |_, _| async {
            session.run(stream).await;
            (ProcessExit::Code(0), Duration::ZERO)
        });
    }
}

/// One client connection.
struct Session {
    settings: Settings,
    key: String,
    launch: Launch,
    log: Writer,
}

impl Session {
    async fn run(self, stream: DuplexStream) -> Option<()> {
        let (from, mut to) = tokio::io::split(stream);
        to.write_all(format!("{}\n", self.key).as_bytes())
            .await
            .ok()?;
        let mut offer = String::new();
        BufReader::new(from).read_line(&mut offer).await.ok()?;
        let (user, key) = offer.split_once(' ')?;
        if !self.lets_in(user, key).await {
            return to.write_all(b"refused\n").await.ok();
        }
        to.write_all(b"welcome\n").await.ok()?;
        let log = format!("Accepted publickey for {user}\r\n");
        let _ = self.log.write(log.as_bytes()).await;
        let (stdout, output) = pipe();
        let (stderr, diagnostics) = pipe();
        let launch = Launch {
            stdin: Reader::null(),
            stdout,
            stderr,
            ..self.launch
        };
        let child = launch.start();
        let (pieces, mut next) = tokio::sync::mpsc::channel(1);
        let hand_on = async |reader: Reader, piece: fn(Vec<u8>) -> Piece| {
            while let Ok(bytes) = reader.read(PIECE).await {
                if bytes.is_empty() || pieces.send(piece(bytes.to_vec())).await.is_err() {
                    break;
                }
            }
        };
        let read = async {
            tokio::join!(
                hand_on(output, Piece::Output),
                hand_on(diagnostics, Piece::Stderr)
            );
            let (ended, _) = child.wait().await;
            let _ = pieces.send(Piece::Status(ended.status())).await;
        };
        let write = async {
            while let Some(piece) = next.recv().await {
                let is_last = matches!(piece, Piece::Status(_));
                if piece.write(&mut to).await.is_err() || is_last {
                    break;
                }
            }
        };
        // If the client disconnects, the command ends with a broken pipe.
        tokio::select! {
            () = write => {}
            () = async { read.await; std::future::pending().await } => {}
        }
        Some(())
    }

    async fn lets_in(&self, user: &str, key: &str) -> bool {
        let (fleet, host) = (&self.launch.fleet, self.launch.host);
        let text = |path: &str| fleet.host(host, |host| host.files.text(path));
        let shadow = text("/etc/shadow").unwrap_or_default();
        let is_locked = shadow.lines().any(|line| line.starts_with("root:!"));
        if is_locked && !self.settings.has_pam {
            let said = "User root not allowed because account is locked\r\n";
            let _ = self.log.write(said.as_bytes()).await;
            return false;
        }
        let keys = text(&self.settings.authorized_keys).unwrap_or_default();
        let mut keys = keys
            .lines()
            .filter_map(|line| line.strip_prefix("restrict "));
        user == self.settings.user && keys.any(|known| plain(known) == plain(key))
    }
}
