//! Where a host is, and how to log in to it: plain data, without I/O.
//!
//! `config` decodes these types and `rig` connects to them. They have their own crate so that
//! `config` does not depend on SSH and TLS, and `rig` does not depend on `launchpad.yaml`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use secrecy::SecretString;

/// Where a host is, and how to get there.
#[derive(Debug, Clone)]
pub enum Endpoint {
    /// SSH, spoken by launchpad itself.
    Ssh(SshEndpoint),
    /// The machine that launchpad runs on.
    Local,
    /// SSH, spoken by the system's `ssh`.
    OpenSsh(OpenSshEndpoint),
    /// Windows Remote Management.
    WinRm(WinRmEndpoint),
}

impl Endpoint {
    /// Returns the name or address; `127.0.0.1` for this machine.
    pub fn address(&self) -> &str {
        match self {
            Self::Ssh(ssh) => &ssh.address,
            Self::OpenSsh(open_ssh) => &open_ssh.address,
            Self::WinRm(win_rm) => &win_rm.address,
            Self::Local => "127.0.0.1",
        }
    }

    /// Returns the port, 22 if it is left to the SSH configuration of the user; `None` for this
    /// machine.
    pub fn port(&self) -> Option<u16> {
        match self {
            Self::Ssh(ssh) => Some(ssh.port.unwrap_or(22)),
            Self::OpenSsh(open_ssh) => Some(open_ssh.port.unwrap_or(22)),
            Self::WinRm(win_rm) => Some(win_rm.port),
            Self::Local => None,
        }
    }

    /// Returns the hosts that the connection goes through, the one next to its end first.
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

/// A host that is reached over SSH.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SshEndpoint {
    /// Address or alias, as written in the configuration.
    pub address: String,
    /// Port; `None` if the configuration leaves it to ssh_config, or 22.
    pub port: Option<u16>,
    /// Login user; `None` if the configuration leaves it to ssh_config, or root.
    pub user: Option<String>,
    /// File of the private key; no other key is offered then.
    pub key_path: Option<PathBuf>,
    /// The only host key that is accepted (`ssh-ed25519 AAAA…`).
    pub host_key: Option<String>,
    /// The host to go through.
    pub bastion: Option<Box<SshEndpoint>>,
}

/// A host that is reached by the system's `ssh`. What is not given is left to ssh_config.
#[derive(Clone, PartialEq, Eq)]
pub struct OpenSshEndpoint {
    /// Name, address, or alias of ssh_config.
    pub address: String,
    /// Port.
    pub port: Option<u16>,
    /// Login user.
    pub user: Option<String>,
    /// File of the private key.
    pub key_path: Option<PathBuf>,
    /// The ssh_config that is read, in place of the usual ones.
    pub config_path: Option<PathBuf>,
    /// Options (`ssh -o`) with their values, nearly always one; they win over ssh_config.
    pub options: BTreeMap<String, Vec<String>>,
    /// Whether each command gets a connection of its own.
    pub disable_multiplexing: bool,
}

impl fmt::Debug for OpenSshEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Options may hold anything, a proxy command with a password too.
        f.debug_struct("OpenSshEndpoint")
            .field("address", &self.address)
            .field("port", &self.port)
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

/// A host that is reached by Windows Remote Management.
#[derive(Debug, Clone)]
pub struct WinRmEndpoint {
    /// Name or address.
    pub address: String,
    /// Port.
    pub port: u16,
    /// Login user: `user`, `DOMAIN\user` or `user@domain`.
    pub user: String,
    /// Its password.
    pub password: Option<SecretString>,
    /// Log in with NTLM, which never sends the password; without it, with basic authentication.
    pub use_ntlm: bool,
    /// Connect with HTTPS instead of HTTP.
    pub use_https: bool,
    /// TLS settings; ignored without `use_https`.
    pub tls: WinRmTls,
    /// The host to go through.
    pub bastion: Option<Box<SshEndpoint>>,
}

impl WinRmEndpoint {
    /// Returns whether the login uses a client certificate. The password and `use_ntlm` are then ignored, as in the Go
    /// Launchpad.
    pub fn uses_certificate(&self) -> bool {
        self.use_https && self.tls.client_certificate.is_some()
    }
}

/// How TLS is used.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct WinRmTls {
    /// Accept any certificate. An attacker between both machines can then take over the connection.
    pub insecure: bool,
    /// File with the certificates to trust, in place of those that this machine trusts.
    pub ca_path: Option<PathBuf>,
    /// The name that the certificate has to have, if it is not the address.
    pub server_name: Option<String>,
    /// File of a client certificate.
    pub client_certificate: Option<PathBuf>,
    /// File of the private key of that certificate.
    pub client_key: Option<PathBuf>,
}
