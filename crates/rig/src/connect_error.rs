//! Connection errors, with hints for fixing them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::observer::printable;
use crate::protocol::winrm::WinRmError;

/// An error that occurred while connecting to a host.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// DNS resolution failed.
    #[error("cannot resolve `{name}`")]
    Dns {
        name: String,
        #[source]
        source: std::io::Error,
    },
    /// Nothing is listening on the port.
    #[error("`{target}` refused the connection")]
    Refused {
        /// `address:port`.
        target: String,
    },
    /// There is no route to the address.
    #[error("`{target}` cannot be reached")]
    Unreachable {
        /// `address:port`.
        target: String,
        #[source]
        source: std::io::Error,
    },
    /// A stage of the connection attempt timed out.
    #[error("`{target}`: {stage} took longer than {} s", limit.as_secs())]
    TimedOut {
        /// `address:port`.
        target: String,
        /// One of `the TCP connection`, `the SSH handshake` or `authentication`.
        stage: &'static str,
        limit: Duration,
    },
    /// The server closed the connection before authentication (MaxStartups, fail2ban, a restart).
    #[error("`{target}` closed the connection before authentication: {reason}")]
    ResetBeforeAuth {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The server closed the connection after a key was offered, as sshd does if PAM denies the
    /// account. It also does so while its host boots.
    #[error("`{target}` closed the connection during the login: {reason}")]
    LoginDenied {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The server has sent a message during the login, and nothing since. Tailscale SSH waits like
    /// this for an approval in the browser.
    #[error("the login to `{target}` was still waiting after {} s: {message}", limit.as_secs())]
    LoginPending {
        /// `address:port`.
        target: String,
        message: String,
        limit: Duration,
    },
    /// The host key does not match the known key.
    #[error("the host key of `{target}` does not match the known one: {reason}")]
    HostKeyChanged {
        /// The name that was looked up in known_hosts.
        target: String,
        /// Both fingerprints, and the location of the known key.
        reason: String,
        /// The file that has the known key.
        file: Option<PathBuf>,
    },
    /// The host key was revoked.
    #[error("the host key of `{target}` is revoked: {reason}")]
    HostKeyRevoked {
        /// The name that was looked up in known_hosts.
        target: String,
        /// The fingerprint, and the location of the revocation.
        reason: String,
    },
    /// The host key does not match `hostKey` in the configuration.
    #[error("the host key of `{target}` does not match the configured one: {reason}")]
    HostKeyNotPinned {
        target: String,
        /// Both fingerprints.
        reason: String,
    },
    /// The host certificate is not valid for this host.
    #[error("the host certificate of `{target}` is not accepted: {reason}")]
    HostCertificate {
        /// The name that was looked up in known_hosts.
        target: String,
        /// The certificate, the location of its CA entry, and the problem.
        reason: String,
    },
    /// The host key is unknown, and the policy rejects new keys.
    #[error("the host key of `{target}` is not known: {reason}")]
    HostKeyUnknown {
        /// The name that was looked up in known_hosts.
        target: String,
        /// The fingerprint of the offered key.
        reason: String,
    },
    /// The server rejected all credentials.
    #[error(
        "`{user}@{target}` accepts none of the keys: tried {tried}; the server accepts {accepted}"
    )]
    Auth {
        user: String,
        /// `address:port`.
        target: String,
        /// The keys that were tried, and where each came from.
        tried: String,
        /// The methods that the server would accept, followed by its message, if it has sent one.
        accepted: String,
        /// A hint about one of the keys, which replaces the general one.
        remedy: Option<&'static str>,
    },
    /// The server disconnected after too many failed authentication attempts.
    #[error(
        "`{target}` ended the login of `{user}` after {attempts} attempts, with {left} keys still to \
         offer: {reason}"
    )]
    TooManyAttempts {
        user: String,
        /// `address:port`.
        target: String,
        /// Number of rejected keys and passwords.
        attempts: usize,
        /// Number of keys not yet offered.
        left: usize,
        reason: String,
    },
    /// The SSH agent is unusable, and no other key was accepted.
    #[error("{agent}, and `{user}@{target}` accepts no other key: tried {tried}")]
    Agent {
        /// The problem with the agent, including its socket path.
        agent: String,
        user: String,
        /// `address:port`.
        target: String,
        /// The keys that were tried or were unusable.
        tried: String,
    },
    /// No credentials are available.
    #[error("there is no key to offer to `{user}@{target}`: {reason}")]
    NoCredentials {
        user: String,
        /// `address:port`.
        target: String,
        /// The key files and agents that were checked.
        reason: String,
    },
    /// A key file cannot be used.
    #[error("cannot use the key file `{}`: {reason}", path.display())]
    KeyFile {
        path: PathBuf,
        reason: String,
        hint: String,
    },
    /// ssh_config or known_hosts cannot be read.
    #[error("cannot read `{}`", path.display())]
    File {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// ssh_config is invalid.
    #[error("`{}`, line {line}: {reason}", path.display())]
    SshConfig {
        path: PathBuf,
        /// Line number, starting at 1.
        line: usize,
        reason: String,
    },
    /// The server sent no identification string before the timeout.
    #[error("`{target}` accepted the connection, but sent nothing for {} s", limit.as_secs())]
    NoBanner {
        /// `address:port`.
        target: String,
        limit: Duration,
    },
    /// The service on the port is not an SSH server.
    #[error("`{target}` is not an SSH server: it sent `{said}`")]
    NotSsh {
        /// `address:port`.
        target: String,
        /// The first line that the service sent.
        said: String,
    },
    /// Algorithm negotiation failed.
    #[error(
        "no {what} algorithm in common with `{target}`: {}",
        offers(ours, theirs)
    )]
    NoCommonAlgorithm {
        /// `address:port`.
        target: String,
        /// One of `key exchange`, `host key`, `cipher` or `MAC`.
        what: &'static str,
        /// The client's algorithms. Empty if the client is the system's `ssh`.
        ours: Vec<String>,
        /// The server's algorithms.
        theirs: Vec<String>,
    },
    /// `ssh` rejected the `options` of an `openSSH` block.
    #[error("`ssh` rejects the `options` of this host: {reason}")]
    OpenSshOptions { reason: String },
    /// The directory for the control sockets of `ssh` cannot be created.
    #[error("cannot create a private directory for the sockets of `ssh`")]
    SocketDirectory {
        #[source]
        source: std::io::Error,
    },
    /// A local program required for the connection cannot be started.
    #[error("cannot start the program `{program}`")]
    Program {
        program: &'static str,
        #[source]
        source: std::io::Error,
    },
    /// An SSH protocol error occurred.
    #[error("the SSH handshake with `{target}` failed: {reason}")]
    Protocol {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// This kind of connection is not implemented yet.
    #[error("{what} is not supported yet")]
    Unsupported {
        /// The kind of connection, such as `winRM`.
        what: &'static str,
    },
    /// This kind of connection needs Linux or macOS on the machine that runs launchpad.
    #[error("launchpad for Windows does not support `{key}:`")]
    NeedsUnix { key: &'static str },
    /// A WinRM connection or login failed.
    #[error(transparent)]
    WinRm(#[from] WinRmError),
    /// The connection to the bastion failed.
    #[error("cannot go through the bastion host `{bastion}`")]
    Bastion {
        bastion: String,
        /// The underlying error, shared by all hosts behind this bastion.
        #[source]
        source: Arc<ConnectError>,
    },
    /// The bastion forbids port forwarding.
    #[error("the bastion host `{bastion}` refuses to forward to `{target}`: {reason}")]
    ForwardingRefused {
        bastion: String,
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The bastion cannot connect to the host.
    #[error("the bastion host `{bastion}` cannot reach `{target}`: {reason}")]
    UnreachableFromBastion {
        bastion: String,
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The chain of jump hosts is too long, usually because of a cycle in ssh_config.
    #[error("the route to `{target}` goes through more than {most} hosts")]
    TooManyJumps {
        target: String,
        /// Maximum number of jump hosts.
        most: usize,
    },
    /// The `ProxyCommand` failed.
    #[error("the ProxyCommand for `{target}` failed: {reason}")]
    ProxyCommand {
        /// `address:port`.
        target: String,
        /// The command's output or exit status.
        reason: String,
        /// Whether its program could be started.
        has_started: bool,
    },
    /// The `ProxyCommand` wants to use the terminal when it is not available.
    #[error(
        "the ProxyCommand for `{target}` asks for input, which is possible only in the foreground of a terminal, and before a run starts"
    )]
    ProxyAsks {
        /// `address:port`.
        target: String,
    },
    /// A login that involved the user failed, for example after a mistyped code.
    #[error(transparent)]
    InteractiveLogin(Box<ConnectError>),
    /// ssh_config requires a feature that only the system's `ssh` has.
    #[error(
        "ssh_config sets `{setting}` for `{target}`, which the built-in client does not support"
    )]
    NeedsOpenSsh {
        /// `address:port`.
        target: String,
        setting: &'static str,
    },
}

/// Where a connection attempt has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A file, a setting or a service of this machine has failed.
    ThisMachine,
    /// A bastion or a proxy has failed.
    Bastion,
    /// Something answers at the address, but the login has failed.
    Login,
    /// The host does not answer. Only this is evidence about the host.
    Host,
}

impl ConnectError {
    /// Returns where the attempt has ended.
    pub fn origin(&self) -> Origin {
        match self {
            Self::Dns { .. } if self.is_transient() => Origin::ThisMachine,
            Self::WinRm(error) if error.is_transient() => Origin::Host,
            Self::Dns { .. }
            | Self::Refused { .. }
            | Self::Unreachable { .. }
            | Self::TimedOut { .. }
            | Self::NoBanner { .. }
            | Self::UnreachableFromBastion { .. } => Origin::Host,
            Self::Bastion { .. }
            | Self::ForwardingRefused { .. }
            | Self::TooManyJumps { .. }
            | Self::ProxyCommand { .. }
            | Self::ProxyAsks { .. } => Origin::Bastion,
            Self::KeyFile { .. }
            | Self::File { .. }
            | Self::SshConfig { .. }
            | Self::OpenSshOptions { .. }
            | Self::Program { .. }
            | Self::SocketDirectory { .. }
            | Self::NeedsOpenSsh { .. }
            | Self::NeedsUnix { .. }
            | Self::Unsupported { .. } => Origin::ThisMachine,
            _ => Origin::Login,
        }
    }

    /// Returns whether nothing has answered. If the connection goes through a proxy, that may be the
    /// one that is silent.
    pub fn is_silence(&self) -> bool {
        matches!(self, Self::TimedOut { .. } | Self::NoBanner { .. })
    }

    /// Returns whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Refused { .. }
            | Self::Unreachable { .. }
            | Self::TimedOut { .. }
            | Self::NoBanner { .. }
            | Self::UnreachableFromBastion { .. }
            | Self::LoginDenied { .. }
            | Self::LoginPending { .. }
            | Self::ResetBeforeAuth { .. } => true,
            Self::ProxyCommand { has_started, .. } => *has_started,
            Self::Bastion { source, .. } => source.is_transient(),
            Self::WinRm(error) => error.is_transient(),
            // `EAI_AGAIN` from `getaddrinfo(3)` has no `io::ErrorKind`, so match the message.
            Self::Dns { source, .. } => source.to_string().contains("Temporary failure"),
            Self::HostKeyChanged { .. }
            | Self::HostKeyRevoked { .. }
            | Self::HostKeyNotPinned { .. }
            | Self::HostKeyUnknown { .. }
            | Self::HostCertificate { .. }
            | Self::NotSsh { .. }
            | Self::NoCommonAlgorithm { .. }
            | Self::TooManyAttempts { .. }
            | Self::ForwardingRefused { .. }
            | Self::TooManyJumps { .. }
            | Self::Auth { .. }
            | Self::Agent { .. }
            | Self::NoCredentials { .. }
            | Self::KeyFile { .. }
            | Self::File { .. }
            | Self::SshConfig { .. }
            | Self::OpenSshOptions { .. }
            | Self::Program { .. }
            | Self::SocketDirectory { .. }
            | Self::Protocol { .. }
            | Self::ProxyAsks { .. }
            | Self::InteractiveLogin(_)
            | Self::NeedsOpenSsh { .. }
            | Self::NeedsUnix { .. }
            | Self::Unsupported { .. } => false,
        }
    }

    /// Returns whether the error needs a correction by the user, unless the host is still booting.
    pub fn is_persistent(&self) -> bool {
        match self {
            Self::Bastion { source, .. } => source.is_persistent(),
            // A name can disappear while its host is down, and a proxy reports such a host with
            // an error of its own. Windows answers with faults while it installs updates.
            Self::Dns { .. }
            | Self::WinRm(
                WinRmError::Proxy { .. }
                | WinRmError::NotWinRm { .. }
                | WinRmError::Refused { .. }
                | WinRmError::Quota { .. },
            ) => false,
            _ => !self.is_transient(),
        }
    }

    /// Returns a stable, machine-readable error category.
    pub fn class(&self) -> &'static str {
        match self {
            Self::Dns { .. } => "dns",
            Self::Refused { .. } => "refused",
            Self::Unreachable { .. } => "unreachable",
            Self::TimedOut { .. } | Self::LoginPending { .. } => "timed-out",
            Self::ResetBeforeAuth { .. } => "reset",
            Self::HostKeyChanged { .. } | Self::HostKeyNotPinned { .. } => "host-key-changed",
            Self::HostKeyRevoked { .. } => "host-key-revoked",
            Self::HostKeyUnknown { .. } => "host-key-unknown",
            Self::HostCertificate { .. } => "host-certificate",
            Self::Auth { .. } | Self::NoCredentials { .. } | Self::LoginDenied { .. } => "login",
            Self::TooManyAttempts { .. } => "too-many-keys",
            Self::Agent { .. } => "agent",
            Self::KeyFile { .. } => "key-file",
            Self::NoBanner { .. } => "no-banner",
            Self::NotSsh { .. } => "not-ssh",
            Self::NoCommonAlgorithm { .. } => "no-common-algorithm",
            Self::Bastion { source, .. } => source.class(),
            Self::InteractiveLogin(error) => error.class(),
            Self::WinRm(error) => error.class(),
            Self::ForwardingRefused { .. } => "forwarding-refused",
            Self::UnreachableFromBastion { .. } => "beyond-bastion",
            Self::TooManyJumps { .. } => "too-many-jumps",
            Self::ProxyCommand { .. } | Self::ProxyAsks { .. } => "proxy-command",
            Self::File { .. } | Self::SshConfig { .. } | Self::OpenSshOptions { .. } => {
                "configuration"
            }
            Self::Program { .. } | Self::SocketDirectory { .. } => "this-machine",
            Self::Protocol { .. } => "protocol",
            Self::Unsupported { .. } | Self::NeedsOpenSsh { .. } | Self::NeedsUnix { .. } => {
                "unsupported"
            }
        }
    }

    /// Returns a suggested fix.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Dns { .. } => "check `address` of this host, and the DNS of this machine".into(),
            Self::Refused { .. } => {
                "check that sshd runs on the host, and `port` of this host. If a firewall \
                 limits new connections (`ufw limit`), wait 30 s"
                    .into()
            }
            Self::Unreachable { .. } | Self::TimedOut { .. } => {
                "check `address`, the network and firewalls between this machine and the host"
                    .into()
            }
            Self::ResetBeforeAuth { .. } => {
                "the server may limit new connections (MaxStartups, fail2ban); try again later"
                    .into()
            }
            Self::LoginDenied { .. } => {
                "check that the `user` of this host may log in: look for a `nologin` file, an expired \
                 account or a rule of `pam_access`. The log of sshd has the reason"
                    .into()
            }
            Self::LoginPending { .. } => {
                "run the command again, and do what the server asks while the login is waiting"
                    .into()
            }
            Self::HostKeyChanged { target, file, .. } => {
                let file = file.as_deref().map(Path::to_string_lossy);
                let mut words = vec!["ssh-keygen", "-R", target];
                words.extend(file.iter().flat_map(|file| ["-f", file]));
                format!(
                    "another machine may be answering: check the key on the host itself. If the host \
                     was reinstalled, remove its old key with `{}`",
                    crate::shell::show(words)
                )
            }
            Self::HostKeyRevoked { .. } => {
                "create a new host key: this one may be compromised".into()
            }
            Self::HostKeyNotPinned { .. } => "check `hostKey` of this host".into(),
            Self::HostKeyUnknown { .. } => {
                "connect once with `ssh` to accept the key, or set `StrictHostKeyChecking \
                 accept-new` in ssh_config"
                    .into()
            }
            Self::Auth { remedy: Some(remedy), .. } => (*remedy).into(),
            Self::Auth { user, .. } if user == "root" => {
                "set `user` of this host: the default is `root`, which many servers refuse. If root \
                 may log in, set `keyPath` to a key that the server accepts"
                    .into()
            }
            Self::Auth { .. } => {
                "check `user` of this host, and set its `keyPath` to a key that the server accepts, \
                 or add the key to your agent"
                    .into()
            }
            Self::NoCredentials { .. } => {
                "set `keyPath` of this host to a key that it accepts, or add the key to your agent"
                    .into()
            }
            Self::Agent { .. } => {
                "start the agent and add the key (`eval $(ssh-agent)`, `ssh-add`), or log in again \
                 where it runs: `SSH_AUTH_SOCK`, or `IdentityAgent` of ssh_config, names its socket"
                    .into()
            }
            Self::TooManyAttempts { .. } => {
                "set `keyPath` of this host, or `IdentityFile` and `IdentitiesOnly yes` in \
                 ssh_config, so that the right key is offered first"
                    .into()
            }
            Self::HostCertificate { .. } => {
                "renew the host's certificate, for the name that you use".into()
            }
            Self::NoBanner { .. } => {
                "check whether the host is frozen or overloaded, and what listens on `port`".into()
            }
            Self::NotSsh { .. } => {
                "check `port` of this host: the service on that port is not sshd".into()
            }
            Self::NoCommonAlgorithm { what, .. } => {
                let keyword = match *what {
                    "key exchange" => "KexAlgorithms",
                    "host key" => "HostKeyAlgorithms",
                    "cipher" => "Ciphers",
                    _ => "MACs",
                };
                format!("update sshd on the host, or check `{keyword}` of your ssh_config")
            }
            Self::KeyFile { hint, .. } => hint.clone(),
            Self::Bastion { bastion, source } if source.origin() == Origin::Host => {
                format!("check that the bastion `{bastion}` runs and can be reached, and its `address` and `port`")
            }
            // A bastion has its own user and keys, so those of the host would not help.
            Self::Bastion { bastion, source } => {
                source.hint()?.replace("of this host", &format!("of the bastion `{bastion}`"))
            }
            Self::WinRm(error) => error.hint(),
            Self::ForwardingRefused { .. } => {
                "allow it in sshd_config of the bastion: `AllowTcpForwarding`, `PermitOpen`, and no \
                 `restrict` in authorized_keys"
                    .into()
            }
            Self::UnreachableFromBastion { bastion, target, .. } => {
                let (host, port) = target.rsplit_once(':').unwrap_or((target, "22"));
                format!("check that sshd runs there; from `{bastion}`, try `nc -vz {host} {port}`")
            }
            Self::TooManyJumps { .. } => {
                "look for hosts that jump through each other in ssh_config (`ProxyJump`)".into()
            }
            Self::ProxyCommand { .. } => "run the ProxyCommand from ssh_config by hand".into(),
            Self::ProxyAsks { .. } => {
                "log in to the proxy first, for example with `ssh` to this host. If only some hosts \
                 ask, use `openSSH:` instead of `ssh:` for them"
                    .into()
            }
            Self::InteractiveLogin(_) => "run the command again, and answer the prompts for this host".into(),
            Self::NeedsOpenSsh { .. } => "use `openSSH:` instead of `ssh:` for this host".into(),
            Self::NeedsUnix { .. } => "use `ssh:` or `winRM:` for this host, or run launchpad in WSL".into(),
            Self::Unsupported { .. } => "use `ssh`, `openSSH` or `localhost` for this host".into(),
            Self::File { .. } | Self::SshConfig { .. } => {
                "repair the file, or move it away".into()
            }
            Self::OpenSshOptions { .. } => {
                "correct `openSSH.options` of this host; `man ssh_config` lists the options".into()
            }
            Self::Program { .. } => {
                "install the OpenSSH client (package `openssh-client` or `openssh-clients`), or \
                 use `ssh` in place of `openSSH` for this host"
                    .into()
            }
            Self::SocketDirectory { .. } => {
                "set XDG_RUNTIME_DIR or TMPDIR to a writable directory with a short path"
                    .into()
            }
            Self::Protocol { .. } => {
                "run `ssh -v` to the host with the same name and user, and compare".into()
            }
        })
    }
}

/// Quotes what a server has sent during a login, on one line. Of a long text, only the end is kept,
/// because the reason for a refusal follows any legal notice.
pub(crate) fn server_message(text: &str) -> Option<String> {
    quote_end(text, 240)
}

/// Like [`server_message`], for a message that the user must act on. It may contain a long URL.
pub(crate) fn server_request(text: &str) -> Option<String> {
    quote_end(text, 2000)
}

fn quote_end(text: &str, max_length: usize) -> Option<String> {
    let words = Vec::from_iter(text.split_whitespace());
    let mut line = printable(&words.join(" "));
    if line.len() > max_length {
        let start = line.ceil_char_boundary(line.len() - max_length);
        line.replace_range(..start, "…");
    }
    (!line.is_empty()).then(|| format!("it says \"{line}\""))
}

/// Describes the algorithms that each side offers.
fn offers(ours: &[String], theirs: &[String]) -> String {
    let theirs = theirs.join(", ");
    match ours {
        [] => format!("the host offers {theirs}"),
        ours => format!(
            "the client offers {}; the host offers {theirs}",
            ours.join(", ")
        ),
    }
}
