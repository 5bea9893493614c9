//! Handles one SSH connection to a host: authentication, channels and requests.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use russh::keys::Certificate;
use russh::server::{
    Auth, ChannelOpenHandle, Handler, Msg, PublicKeyOffer, Response, Session as Protocol,
    VerifiedPublicKey,
};
use russh::{Channel, ChannelId, ChannelOpenFailure, Pty, Sig};
use tokio::sync::Notify;

use super::backlog::Backlog;
use super::channel::SessionChannel;
use super::limits::HostPermit;
use super::login::{Grant, LoginAttempt};
use super::serve::LoadedConfig;
use super::server::Server;
use super::settings::MatchUser;
use super::wire::{Wire, WireOptions};
use crate::connection::login::SessionRequest;
use crate::connection::session::Session;
use crate::disconnect::DisconnectToken;
use crate::environment::Environment;
use crate::fault::CommandFault;
use crate::files::Credentials;
use crate::handle::Fleet;
use crate::ids::session_of;
use crate::pam::PamEnvironment;
use crate::process::Signal;
use crate::reachability::Behaviour;
use crate::stream::ByteStream;
use crate::terminal::Size;

/// An accepted connection, before the SSH handshake.
pub(super) struct IncomingConnection {
    pub(super) server: Arc<Server>,
    /// The configuration that the server read at startup.
    pub(super) served: Arc<LoadedConfig>,
    /// Whether the server behaves normally or simulates a fault.
    pub(super) behaviour: Behaviour,
    pub(super) peer: SocketAddr,
    /// Counts this connection towards the connection limits.
    pub(super) place: HostPermit,
}

impl IncomingConnection {
    /// Serves the connection until either side closes it.
    pub(super) async fn receive(self, stream: Box<dyn ByteStream>) {
        let server = Arc::clone(&self.server);
        let shared = &server.shared;
        let cut = DisconnectToken::default();
        let connection = Registered::new(&shared.fleet, server.host, &cut);
        let number = shared.count.fetch_add(1, Ordering::Relaxed);
        let backlog = Backlog::default();
        let wire = Wire::new(
            stream,
            WireOptions {
                cut: cut.clone(),
                gate: server.gate.clone(),
                backlog: backlog.clone(),
                link: shared.link_of(server.host),
                seed: shared.fleet.seed() ^ number,
            },
        );
        let pending_login = PendingLogin::new(&server);
        let client = Client {
            server: Arc::clone(&server),
            served: Arc::clone(&self.served),
            behaviour: self.behaviour,
            peer: self.peer,
            cut: cut.clone(),
            backlog: backlog.clone(),
            pending_login: Arc::clone(&pending_login),
            known: None,
            channels: BTreeMap::new(),
        };
        let config = self.served.config(self.behaviour);
        let talk = async { russh::server::run_stream(config, wire, client).await?.await };
        let grace = async {
            match self.served.settings.grace_time() {
                Some(limit) => {
                    let known = tokio::time::timeout(limit, pending_login.is_known.notified());
                    if known.await.is_ok() {
                        std::future::pending::<()>().await;
                    }
                }
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            result = talk => {
                if let Err(error) = result && !is_usual(&error) {
                    server.note_refusal("a client", format!(" at {}: {error}", self.peer));
                }
            }
            () = grace => server.note_refusal("LoginGraceTime is over", ""),
            () = cut.wait() => {}
        }
        pending_login.leave();
        // Stop all tasks that depend on this connection.
        cut.cut();
        drop((connection, self.place));
    }
}

/// Returns whether an error is an ordinary disconnect.
fn is_usual(error: &russh::Error) -> bool {
    use std::io::ErrorKind;
    match error {
        russh::Error::Disconnect | russh::Error::HUP | russh::Error::KeepaliveTimeout => true,
        russh::Error::IO(error) => matches!(
            error.kind(),
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
        ),
        _ => false,
    }
}

/// Registers a connection with the fleet until dropped, so that faults can break it.
struct Registered {
    fleet: Fleet,
    cut: DisconnectToken,
}

impl Registered {
    fn new(fleet: &Fleet, host: crate::ids::HostId, cut: &DisconnectToken) -> Self {
        fleet.world(|world| world.connections.push((host, cut.clone())));
        Self {
            fleet: fleet.clone(),
            cut: cut.clone(),
        }
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.fleet.world(|world| {
            world
                .connections
                .retain(|(_, known)| !known.is_same(&self.cut));
        });
    }
}

/// Counts an unauthenticated connection towards `MaxStartups`.
pub(super) struct PendingLogin {
    server: Arc<Server>,
    is_counted: AtomicBool,
    is_known: Notify,
}

impl PendingLogin {
    fn new(server: &Arc<Server>) -> Arc<Self> {
        server.pending_logins.fetch_add(1, Ordering::Relaxed);
        Arc::new(Self {
            server: Arc::clone(server),
            is_counted: AtomicBool::new(true),
            is_known: Notify::new(),
        })
    }

    /// Stops counting the connection. Further calls have no effect.
    fn leave(&self) {
        if self.is_counted.swap(false, Ordering::Relaxed) {
            self.server.pending_logins.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

pub(super) struct AuthenticatedUser {
    /// The credentials of the user's processes.
    pub(super) credentials: Credentials,
    /// The names of the user's groups.
    groups: Vec<String>,
    /// The options of the key or certificate used to log in.
    pub(super) grant: Grant,
    /// The variables that PAM set at login.
    pub(super) given: PamEnvironment,
}

impl AuthenticatedUser {
    /// Returns the user and groups for evaluating `Match` blocks.
    pub(super) fn who(&self) -> Option<MatchUser<'_>> {
        Some(MatchUser {
            user: &self.credentials.user,
            groups: &self.groups,
        })
    }
}

/// The state of one SSH connection.
pub(super) struct Client {
    pub(super) server: Arc<Server>,
    pub(super) served: Arc<LoadedConfig>,
    behaviour: Behaviour,
    pub(super) peer: SocketAddr,
    pub(super) cut: DisconnectToken,
    backlog: Backlog,
    pending_login: Arc<PendingLogin>,
    pub(super) known: Option<AuthenticatedUser>,
    pub(super) channels: BTreeMap<ChannelId, SessionChannel>,
}

impl Client {
    /// Runs an authentication check for `user` against the host's current files.
    fn ask<T>(
        &self,
        user: &str,
        question: impl FnOnce(&LoginAttempt<'_>) -> Option<T>,
    ) -> Option<T> {
        if self.behaviour == Behaviour::RejectsAllKeys {
            return None;
        }
        let (fleet, host) = (&self.server.shared.fleet, self.server.host);
        let files = fleet.host(host, |host| host.files.clone());
        let now = self.server.shared.simulation.enter(|| fleet.time_of(host));
        let peer = self.peer.ip().to_string();
        question(&LoginAttempt {
            files: &files,
            settings: &self.served.settings,
            user,
            peer: &peer,
            now,
        })
    }

    /// Accepts the login if there is a `grant`, and rejects it otherwise.
    fn answer(&mut self, user: &str, grant: Option<Grant>) -> Auth {
        let known = grant.and_then(|grant| {
            let groups = self.ask(user, |attempt| attempt.account().map(|(_, groups)| groups))?;
            let fleet = &self.server.shared.fleet;
            let files = fleet.host(self.server.host, |host| host.files.clone());
            Some(AuthenticatedUser {
                credentials: crate::accounts::credentials(&files, user)?,
                groups,
                grant,
                given: fleet.host(self.server.host, |host| PamEnvironment::at_login(host)),
            })
        });
        match known {
            Some(known) => {
                self.known = Some(known);
                Auth::Accept
            }
            None => Auth::reject(),
        }
    }

    fn setting(&self, key: &str, default: bool) -> bool {
        let who = self.known.as_ref().and_then(AuthenticatedUser::who);
        self.served.settings.is_on(key, who, default)
    }

    /// Returns whether one more session may be opened.
    fn has_room(&mut self) -> bool {
        self.channels
            .retain(|_, session_channel| !session_channel.is_over());
        let who = self.known.as_ref().and_then(AuthenticatedUser::who);
        let most = self.served.settings.number("maxsessions", who, 10);
        // An injected fault can lower the configured limit.
        let fleet = &self.server.shared.fleet;
        let of_host = fleet.host(self.server.host, |host| host.max_sessions);
        let most = if of_host < 10 {
            most.min(of_host)
        } else {
            most
        };
        (self.channels.len() as u64) < most
    }
}

impl Handler for Client {
    type Error = russh::Error;

    async fn auth_password(&mut self, user: &str, password: &str) -> Result<Auth, russh::Error> {
        let grant = self.ask(user, |attempt| attempt.with_password(password));
        Ok(self.answer(user, grant))
    }

    async fn auth_publickey_offered(
        &mut self,
        user: &str,
        offer: PublicKeyOffer<'_>,
    ) -> Result<Auth, russh::Error> {
        let is_good = self.ask(user, |attempt| {
            let is_authorized = attempt.with_key(offer.public_key).is_some();
            // The offer does not indicate whether the key has a certificate.
            (is_authorized || attempt.trusts_authorities()).then_some(())
        });
        Ok(match is_good {
            Some(()) => Auth::Accept,
            None => Auth::reject(),
        })
    }

    async fn auth_publickey(
        &mut self,
        user: &str,
        key: VerifiedPublicKey<'_>,
    ) -> Result<Auth, russh::Error> {
        let grant = self.ask(user, |attempt| attempt.with_key(key.public_key));
        Ok(self.answer(user, grant))
    }

    async fn auth_openssh_certificate(
        &mut self,
        user: &str,
        certificate: &Certificate,
    ) -> Result<Auth, russh::Error> {
        let grant = self.ask(user, |attempt| attempt.with_certificate(certificate));
        Ok(self.answer(user, grant))
    }

    async fn auth_keyboard_interactive<'a>(
        &'a mut self,
        user: &str,
        _: &str,
        response: Option<Response<'a>>,
    ) -> Result<Auth, russh::Error> {
        let answer = response.and_then(|mut answers| answers.next());
        let Some(answer) = answer else {
            return Ok(Auth::Partial {
                name: Cow::Borrowed(""),
                instructions: Cow::Borrowed(""),
                prompts: Cow::Owned(vec![(Cow::Borrowed("Password: "), false)]),
            });
        };
        let password = String::from_utf8_lossy(&answer).into_owned();
        let grant = self.ask(user, |attempt| attempt.with_password(&password));
        Ok(self.answer(user, grant))
    }

    async fn auth_succeeded(&mut self, _: &mut Protocol) -> Result<(), russh::Error> {
        self.pending_login.leave();
        self.pending_login.is_known.notify_one();
        let (fleet, host) = (&self.server.shared.fleet, self.server.host);
        fleet.count(host, |traffic| traffic.connections += 1);
        Ok(())
    }

    async fn authentication_banner(&mut self) -> Result<Option<String>, russh::Error> {
        let path = self.served.settings.value("banner", None);
        let path = path.filter(|path| !path.eq_ignore_ascii_case("none"));
        let fleet = &self.server.shared.fleet;
        Ok(path.and_then(|path| fleet.host(self.server.host, |host| host.files.text(path))))
    }

    async fn channel_open_session(
        &mut self,
        channel: Channel<Msg>,
        reply: ChannelOpenHandle,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        if !self.has_room() {
            let reason = "open failed".to_owned();
            reply
                .reject(ChannelOpenFailure::Other { code: 2, reason })
                .await;
            return Ok(());
        }
        let id = channel.id();
        // Incoming data is delivered to this handler, so the read half is not needed.
        let (_, writer) = channel.split();
        self.channels.insert(
            id,
            SessionChannel::new(writer, session.handle(), self.backlog.clone()),
        );
        reply.accept().await;
        Ok(())
    }

    async fn channel_open_direct_tcpip(
        &mut self,
        channel: Channel<Msg>,
        host_to_connect: &str,
        port_to_connect: u32,
        _: &str,
        _: u32,
        reply: ChannelOpenHandle,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let grant = self.known.as_ref().map(|known| &known.grant);
        let forwards_nothing = grant.is_none_or(|grant| grant.forwards_nothing);
        let who = self.known.as_ref().and_then(AuthenticatedUser::who);
        let allowed = self.served.settings.value("allowtcpforwarding", who);
        let allowed = matches!(allowed, None | Some("yes" | "local" | "all"));
        let fleet = &self.server.shared.fleet;
        let may = fleet.host(self.server.host, |host| host.forwards);
        if forwards_nothing || !allowed || !may {
            // `SSH_OPEN_ADMINISTRATIVELY_PROHIBITED`, with OpenSSH's message.
            let (code, reason) = (1, "open failed".to_owned());
            reply
                .reject(ChannelOpenFailure::Other { code, reason })
                .await;
            return Ok(());
        }
        let port = u16::try_from(port_to_connect).unwrap_or(0);
        let request = crate::listener::forward::ForwardRequest {
            server: Arc::clone(&self.server),
            peer: self.peer,
            session: session.handle(),
            cut: self.cut.clone(),
            target: host_to_connect.to_owned(),
            port,
        };
        tokio::spawn(request.lead(channel, reply));
        Ok(())
    }

    async fn channel_close(
        &mut self,
        channel: ChannelId,
        _: &mut Protocol,
    ) -> Result<(), russh::Error> {
        self.channels.remove(&channel);
        Ok(())
    }

    async fn channel_eof(
        &mut self,
        channel: ChannelId,
        _: &mut Protocol,
    ) -> Result<(), russh::Error> {
        if let Some(session_channel) = self.channels.get_mut(&channel) {
            session_channel.end_input();
        }
        Ok(())
    }

    async fn data(
        &mut self,
        channel: ChannelId,
        data: &[u8],
        _: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let session_channel = self.channels.get_mut(&channel);
        if session_channel.is_some_and(|session_channel| !session_channel.input(data)) {
            self.server
                .note_refusal("a client sends much more than its command reads", "");
            self.cut.cut();
        }
        Ok(())
    }

    async fn pty_request(
        &mut self,
        channel: ChannelId,
        kind: &str,
        columns: u32,
        rows: u32,
        _: u32,
        _: u32,
        modes: &[(Pty, u32)],
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let grant = self.known.as_ref().map(|known| &known.grant);
        let may = grant.is_some_and(|grant| !grant.has_no_terminal);
        let may = may && self.setting("permittty", true);
        match self.channels.get_mut(&channel).filter(|_| may) {
            Some(session_channel) => {
                session_channel.request_terminal(kind, Size { rows, columns }, modes);
                session.channel_success(channel)
            }
            None => session.channel_failure(channel),
        }
    }

    async fn env_request(
        &mut self,
        channel: ChannelId,
        name: &str,
        value: &str,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let who = self.known.as_ref().and_then(AuthenticatedUser::who);
        let may = self.served.settings.accepts_variable(name, who);
        match self.channels.get_mut(&channel).filter(|_| may) {
            Some(session_channel) => {
                session_channel.environment.insert(name, value);
                session.channel_success(channel)
            }
            None => session.channel_failure(channel),
        }
    }

    async fn shell_request(
        &mut self,
        channel: ChannelId,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        self.start(channel, None, session)
    }

    async fn exec_request(
        &mut self,
        channel: ChannelId,
        data: &[u8],
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let line = String::from_utf8_lossy(data).into_owned();
        self.start(channel, Some(line), session)
    }

    async fn subsystem_request(
        &mut self,
        channel: ChannelId,
        name: &str,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let who = self.known.as_ref().and_then(AuthenticatedUser::who);
        let lines = self.served.settings.values("subsystem", who);
        let found = lines.filter_map(|line| line.split_once(char::is_whitespace));
        let mut found = found.filter(|(known, _)| *known == name);
        let command = found.next().map(|(_, command)| match command.trim() {
            // `internal-sftp` is sshd's built-in copy of `sftp-server`.
            "internal-sftp" => {
                let fleet = &self.server.shared.fleet;
                let server = fleet.host(self.server.host, |host| host.family.sftp_server());
                server.to_owned()
            }
            command => command.to_owned(),
        });
        drop(found);
        match command {
            Some(command) => self.start(channel, Some(command), session),
            None => session.channel_failure(channel),
        }
    }

    async fn window_change_request(
        &mut self,
        channel: ChannelId,
        columns: u32,
        rows: u32,
        _: u32,
        _: u32,
        session: &mut Protocol,
    ) -> Result<(), russh::Error> {
        if let Some(session_channel) = self.channels.get_mut(&channel) {
            session_channel.resize(Size { rows, columns });
        }
        session.channel_success(channel)
    }

    async fn signal(
        &mut self,
        channel: ChannelId,
        signal: Sig,
        _: &mut Protocol,
    ) -> Result<(), russh::Error> {
        self.deliver(channel, &signal);
        Ok(())
    }
}

impl Client {
    /// Starts a command line, or the user's shell if `line` is `None`.
    pub(super) fn start(
        &mut self,
        channel: ChannelId,
        line: Option<String>,
        protocol: &mut Protocol,
    ) -> Result<(), russh::Error> {
        let (Some(known), Some(session_channel)) = (&self.known, self.channels.get_mut(&channel))
        else {
            return protocol.channel_failure(channel);
        };
        let Some(writer) = session_channel.writer.take() else {
            // A channel runs only one command.
            return protocol.channel_failure(channel);
        };
        let shared = &self.server.shared;
        let (fleet, host) = (&shared.fleet, self.server.host);
        let (number, injected) = shared.simulation.enter(|| fleet.before_command(host));
        if injected == Some(CommandFault::LoseBefore) {
            self.cut.cut();
            return Ok(());
        }
        fleet.count(host, |traffic| {
            traffic.commands += 1;
            traffic.round_trips += 1;
        });
        protocol.channel_success(channel)?;
        let forced = self.served.settings.value("forcecommand", known.who());
        let forced = known
            .grant
            .command
            .as_deref()
            .or(forced.filter(|one| *one != "none"));
        let mut environment = session_channel.environment.clone();
        for (name, value) in &known.grant.environment {
            environment.insert(name.as_str(), value.as_str());
        }
        add_places(&mut environment, self.peer, &self.server);
        session_channel.make_terminal(&self.server, number, &mut environment);
        if let (Some(_), Some(line)) = (forced, &line) {
            environment.insert("SSH_ORIGINAL_COMMAND", line.as_str());
        }
        let asked = match forced.map(str::to_owned).or(line) {
            Some(line) => SessionRequest::Command(line),
            None => SessionRequest::Shell,
        };
        let session = Session {
            fleet: fleet.clone(),
            host,
            number,
            injected,
            user: known.credentials.user.clone(),
            environment,
            given: known.given.clone(),
            asked,
            cut: self.cut.clone(),
        };
        session_channel.number = Some(number);
        session_channel.run(session, &self.server, writer);
        Ok(())
    }

    /// Delivers a signal to a command. Like the real sshd, it ignores the request in sessions of root.
    pub(super) fn deliver(&self, channel: ChannelId, signal: &Sig) {
        let number = self
            .channels
            .get(&channel)
            .and_then(|session_channel| session_channel.number);
        let (Some(number), Some(known)) = (number, &self.known) else {
            return;
        };
        if known.credentials.uid == 0 {
            return;
        }
        let Some(signal) = signal_of(signal) else {
            return;
        };
        let session = session_of(self.server.host, number);
        let user = known.credentials.user.clone();
        self.server.shared.fleet.host(self.server.host, |host| {
            host.processes.signal_session(session, signal, &user);
        });
    }
}

/// Sets `SSH_CLIENT` and `SSH_CONNECTION`.
fn add_places(environment: &mut Environment, peer: std::net::SocketAddr, server: &Server) {
    let address = server.shared.fleet.host(server.host, |host| host.address());
    let address = address.unwrap_or_else(|| server.address.ip());
    let (from, port) = (peer.ip(), peer.port());
    environment.insert("SSH_CLIENT", format!("{from} {port} 22"));
    environment.insert("SSH_CONNECTION", format!("{from} {port} {address} 22"));
}

/// Converts an SSH signal to a simulated one.
fn signal_of(signal: &Sig) -> Option<Signal> {
    let name = match signal {
        Sig::ABRT => "ABRT",
        Sig::ALRM => "ALRM",
        Sig::FPE => "FPE",
        Sig::HUP => "HUP",
        Sig::ILL => "ILL",
        Sig::INT => "INT",
        Sig::KILL => "KILL",
        Sig::PIPE => "PIPE",
        Sig::QUIT => "QUIT",
        Sig::SEGV => "SEGV",
        Sig::TERM => "TERM",
        Sig::USR1 => "USR1",
        Sig::Custom(name) => name.as_str(),
    };
    // SSH identifies signals by name, not by number.
    let is_name = name.chars().all(|one| one.is_ascii_alphanumeric());
    is_name.then(|| Signal::parse(name)).flatten()
}
