//! Host addresses and login settings, as plain data without I/O.
//!
//! `config` decodes these types and `rig` connects to them. They have their own crate so that
//! `config` does not depend on SSH and TLS, and `rig` does not depend on `launchpad.yaml`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use secrecy::SecretString;

/// The address of a host, and the protocol for connecting to it.
#[derive(Debug, Clone)]
pub enum Endpoint {
    /// The built-in SSH client.
    Ssh(SshEndpoint),
    /// The machine that launchpad runs on.
    Local,
    /// The system's `ssh` program.
    OpenSsh(OpenSshEndpoint),
    /// Windows Remote Management.
    WinRm(WinRmEndpoint),
}

impl Endpoint {
    /// Returns the host name or address, or `127.0.0.1` for the local machine.
    pub fn address(&self) -> &str {
        match self {
            Self::Ssh(ssh) => &ssh.address,
            Self::OpenSsh(open_ssh) => &open_ssh.address,
            Self::WinRm(win_rm) => &win_rm.address,
            Self::Local => "127.0.0.1",
        }
    }

    /// Returns the port, or `None` for the local machine. An unset SSH port is reported as 22, even
    /// if ssh_config overrides it.
    pub fn port(&self) -> Option<u16> {
        match self {
            Self::Ssh(ssh) => Some(ssh.port.unwrap_or(22)),
            Self::OpenSsh(open_ssh) => Some(open_ssh.port.unwrap_or(22)),
            Self::WinRm(win_rm) => Some(win_rm.port),
            Self::Local => None,
        }
    }

    /// Returns the bastion hosts, starting with the one closest to the target.
    pub fn bastions(&self) -> impl Iterator<Item = &SshEndpoint> {
        let last = match self {
            Self::Ssh(ssh) => &ssh.bastion,
            Self::WinRm(win_rm) => &win_rm.bastion,
            Self::OpenSsh(_) | Self::Local => &None,
        };
        std::iter::successors(last.as_deref(), |ssh| ssh.bastion.as_deref())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ssh(ssh) => f.write_str(&ssh.address),
            Self::Local => f.write_str("localhost"),
            Self::OpenSsh(open_ssh) => f.write_str(&open_ssh.address),
            Self::WinRm(win_rm) => f.write_str(&win_rm.address),
        }
    }
}

/// Connection settings for the built-in SSH client.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SshEndpoint {
    /// Address or alias, as written in the configuration.
    pub address: String,
    /// If `None`, the port comes from ssh_config, and defaults to 22.
    pub port: Option<u16>,
    /// If `None`, the login user comes from ssh_config, and defaults to root.
    pub user: Option<String>,
    /// Path of the private key. If set, no other key is offered.
    pub key_path: Option<PathBuf>,
    /// Pinned host key (`ssh-ed25519 AAAA…`). If set, no other key is accepted.
    pub host_key: Option<String>,
    pub bastion: Option<Box<SshEndpoint>>,
}

/// Connection settings for the system's `ssh`. Unset values come from ssh_config.
#[derive(Clone, PartialEq, Eq)]
pub struct OpenSshEndpoint {
    /// Host name, address or ssh_config alias.
    pub address: String,
    pub port: Option<u16>,
    pub user: Option<String>,
    /// Path of the private key.
    pub key_path: Option<PathBuf>,
    /// An ssh_config file to read instead of the default files.
    pub config_path: Option<PathBuf>,
    /// Options for `ssh -o`, usually with one value each. They override ssh_config.
    pub options: BTreeMap<String, Vec<String>>,
    /// Whether to use a separate connection for each command.
    pub disable_multiplexing: bool,
}

impl fmt::Debug for OpenSshEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit the options: they may contain secrets, such as a password in a proxy command.
        f.debug_struct("OpenSshEndpoint")
            .field("address", &self.address)
            .field("port", &self.port)
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

/// Connection settings for Windows Remote Management (WinRM).
#[derive(Debug, Clone)]
pub struct WinRmEndpoint {
    /// Host name or address.
    pub address: String,
    pub port: u16,
    /// Login user: `user`, `DOMAIN\user` or `user@domain`.
    pub user: String,
    pub password: Option<SecretString>,
    /// Use NTLM, which never sends the password, instead of basic authentication. `None` prefers NTLM.
    pub use_ntlm: Option<bool>,
    /// Connect with HTTPS instead of HTTP.
    pub use_https: bool,
    /// TLS settings; ignored without `use_https`.
    pub tls: WinRmTls,
    pub bastion: Option<Box<SshEndpoint>>,
}

impl WinRmEndpoint {
    /// Returns whether a client certificate is used to log in. In that case, the password and
    /// `use_ntlm` are ignored, as in the Go Launchpad.
    pub fn uses_certificate(&self) -> bool {
        self.use_https && self.tls.client_certificate.is_some()
    }
}

/// TLS settings for WinRM.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct WinRmTls {
    /// Accept any server certificate. This allows man-in-the-middle attacks.
    pub insecure: bool,
    /// Path of the CA certificates to trust instead of the system's trust store.
    pub ca_path: Option<PathBuf>,
    /// The name to verify the server certificate against. Defaults to the address.
    pub server_name: Option<String>,
    /// Path of the client certificate.
    pub client_certificate: Option<PathBuf>,
    /// Path of the client certificate's private key.
    pub client_key: Option<PathBuf>,
}
