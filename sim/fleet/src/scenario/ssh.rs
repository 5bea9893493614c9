//! The SSH server settings of a scenario, which are written to an `sshd_config` drop-in on the host.

use std::fmt::Write as _;

use serde::Deserialize;

use super::value::Time;
use crate::files::{Credentials, Errno};
use crate::handle::Fleet;
use crate::host::Host;
use crate::ids::HostId;

const PATH: &str = "/etc/ssh/sshd_config.d/10-scenario.conf";

/// The SSH server settings of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct SshSpec {
    /// The limit on concurrent unauthenticated connections: `start:rate:full`.
    pub max_startups: Option<String>,
    /// How many sessions a connection may have.
    pub max_sessions: Option<u64>,
    /// The timeout for authentication.
    pub login_grace_time: Option<Time>,
    /// The banner sent before authentication.
    pub banner: Option<String>,
    /// The allowed authentication methods.
    pub methods: Vec<Method>,
    /// The login user's password. Setting it also enables `PermitRootLogin`.
    pub password: Option<Password>,
    /// Key exchange algorithms.
    pub kex: Vec<String>,
    /// Ciphers.
    pub ciphers: Vec<String>,
    /// Message authentication codes.
    pub macs: Vec<String>,
    /// Host key algorithms.
    pub host_key_algorithms: Vec<String>,
    /// The environment variables accepted from the client (`LANG`, `LC_*`).
    pub accept_env: Vec<String>,
    /// A command that runs in place of the one that the client requests.
    pub force_command: Option<String>,
}

/// A password, redacted in `Debug` output.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Password(String);

impl std::fmt::Debug for Password {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Password(…)")
    }
}

/// An SSH authentication method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Method {
    /// With a key.
    Publickey,
    /// With a password.
    Password,
    /// With a password that the server asks for.
    KeyboardInteractive,
}

impl SshSpec {
    /// Formats the settings in `sshd_config(5)` syntax.
    pub fn text(&self) -> String {
        let mut text = String::from("# Written by the scenario.\n");
        let mut put = |key: &str, value: Option<String>| {
            if let Some(value) = value.filter(|value| !value.is_empty()) {
                // Writing to a string cannot fail.
                let _ = writeln!(text, "{key} {value}");
            }
        };
        put("MaxStartups", self.max_startups.clone());
        put(
            "MaxSessions",
            self.max_sessions.map(|most| most.to_string()),
        );
        let grace = self
            .login_grace_time
            .map(|time| time.0.as_secs().to_string());
        put("LoginGraceTime", grace);
        let banner = self
            .banner
            .as_ref()
            .map(|_| "/etc/issue.scenario".to_owned());
        put("Banner", banner);
        put("KexAlgorithms", Some(self.kex.join(",")));
        put("Ciphers", Some(self.ciphers.join(",")));
        put("MACs", Some(self.macs.join(",")));
        put(
            "HostKeyAlgorithms",
            Some(self.host_key_algorithms.join(",")),
        );
        put("AcceptEnv", Some(self.accept_env.join(" ")));
        put("ForceCommand", self.force_command.clone());
        if !self.methods.is_empty() {
            for (key, method) in [
                ("PubkeyAuthentication", Method::Publickey),
                ("PasswordAuthentication", Method::Password),
                ("KbdInteractiveAuthentication", Method::KeyboardInteractive),
            ] {
                let is_on = self.methods.contains(&method);
                put(key, Some(if is_on { "yes" } else { "no" }.to_owned()));
            }
        }
        put(
            "PermitRootLogin",
            self.password.as_ref().map(|_| "yes".to_owned()),
        );
        text
    }

    /// Applies the settings to a host.
    ///
    /// # Errors
    ///
    /// Fails if a file cannot be written or the password cannot be set.
    pub(super) fn apply(&self, fleet: &Fleet, host: HostId) -> Result<(), String> {
        let now = fleet.time_of(host);
        let written = fleet.host(host, |host| self.write(host, now));
        written.map_err(|errno| format!("cannot write `{PATH}`: {errno}"))?;
        if let Some(password) = &self.password {
            let set = fleet.set_password(host, &password.0);
            set.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn write(&self, host: &mut Host, now: std::time::Duration) -> Result<(), Errno> {
        let root = Credentials::root();
        if let Some(banner) = &self.banner {
            let text = format!("{}\n", banner.trim_end());
            host.files
                .write("/etc/issue.scenario", text, 0o644, &root, now)?;
        }
        if let Some(most) = self.max_sessions {
            host.max_sessions = most;
        }
        host.files.write(PATH, self.text(), 0o644, &root, now)
    }
}
