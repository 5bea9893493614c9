//! WinRM connection errors, with hints for fixing them.
//!
//! The commands in the hints must be run in an elevated PowerShell on the host.

use std::path::PathBuf;
use std::time::Duration;

use super::ntlm::ChallengeError;

/// An error that occurred while connecting to a host over WinRM.
#[derive(Debug, thiserror::Error)]
pub enum WinRmError {
    /// Nothing is listening on the port.
    #[error("`{target}` refused the connection: Windows Remote Management is not listening")]
    NoListener {
        /// `address:port`.
        target: String,
        /// Whether the attempt used HTTPS.
        is_https: bool,
    },
    /// The host did not respond, possibly because of a firewall.
    #[error("`{target}` does not answer: {stage} took longer than {} s", limit.as_secs())]
    NoAnswer {
        /// `address:port`.
        target: String,
        /// The stage that timed out.
        stage: &'static str,
        limit: Duration,
    },
    /// The connection closed before the login completed.
    #[error("`{target}` closed the connection: {reason}")]
    Closed {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The service on the port is not WinRM.
    #[error("the service at `{target}` is not Windows Remote Management: it returned {said}")]
    NotWinRm {
        /// `address:port`.
        target: String,
        /// The HTTP status of the response.
        said: String,
    },
    /// The host rejected the user name or password.
    #[error("`{target}` rejected the password of `{user}`, or the account is locked")]
    Login {
        /// `address:port`.
        target: String,
        user: String,
    },
    /// Another host rejected the same credentials, and another attempt could lock the account.
    #[error(
        "not connected to `{target}`: `{by}` rejected the same password of `{user}`, and another attempt could lock the account"
    )]
    LoginNotTried {
        /// `address:port`.
        target: String,
        user: String,
        /// The host that rejected the credentials.
        by: String,
    },
    /// The host rejected credentials that were valid earlier. After a boot, the authentication
    /// services may not be running yet.
    #[error("`{target}` rejected the password of `{user}`, which was valid earlier in this run")]
    LoginNoLonger {
        /// `address:port`.
        target: String,
        user: String,
    },
    /// The host does not allow this authentication method.
    #[error("`{target}` does not allow {kind} authentication; it allows {offers}")]
    LoginKind {
        /// `address:port`.
        target: String,
        /// `basic` or `NTLM`.
        kind: &'static str,
        /// The alternative methods that the host allows.
        offers: String,
    },
    /// The configuration has no password.
    #[error("no password is set for `{user}` on `{target}`")]
    NoPassword {
        /// `address:port`.
        target: String,
        user: String,
    },
    /// The login succeeded, but the user lacks permissions.
    #[error("`{user}` is not allowed to use Windows Remote Management on `{target}`: {reason}")]
    AccessDenied {
        /// `address:port`.
        target: String,
        user: String,
        reason: String,
    },
    /// The host accepts only encrypted messages.
    #[error(
        "`{target}` does not allow unencrypted messages, which basic authentication without HTTPS needs"
    )]
    Unencrypted {
        /// `address:port`.
        target: String,
    },
    /// The host's NTLM challenge is malformed, or offers only weak encryption.
    #[error("cannot log in to `{target}` with NTLM: {source}")]
    Challenge {
        /// `address:port`.
        target: String,
        source: ChallengeError,
    },
    /// The user has reached the limit on shells or commands.
    #[error("`{user}` has exceeded a quota on `{target}`: {reason}")]
    Quota {
        /// `address:port`.
        target: String,
        user: String,
        reason: String,
    },
    /// The certificate was signed by an untrusted CA.
    #[error("the certificate of `{target}` is not trusted: {reason}")]
    CertificateUnknown {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The certificate does not match the host name.
    #[error("the certificate of `{target}` is not valid for `{name}`: {reason}")]
    CertificateName {
        /// `address:port`.
        target: String,
        /// The expected name.
        name: String,
        reason: String,
    },
    /// The certificate has expired or is not valid yet.
    #[error("the certificate of `{target}` has expired, or is not valid yet: {reason}")]
    CertificateTime {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The TLS handshake failed for another reason.
    #[error("the TLS handshake with `{target}` failed: {reason}")]
    Tls {
        /// `address:port`.
        target: String,
        reason: String,
    },
    /// The CA certificates cannot be read.
    #[error("cannot use the CA certificate `{}`: {reason}", path.display())]
    CaFile { path: PathBuf, reason: String },
    /// The client certificate or its key cannot be read.
    #[error("cannot use `{}` for the login with a client certificate: {reason}", path.display())]
    ClientCertificateFile { path: PathBuf, reason: String },
    /// The listener did not request a client certificate during the TLS handshake.
    #[error(
        "`{target}` did not request the client certificate during the TLS handshake, and launchpad cannot send it later"
    )]
    ClientCertificateNotRequested {
        /// `address:port`.
        target: String,
        /// The port of the listener.
        port: u16,
    },
    /// The host does not trust the client certificate, or has no account mapping for it.
    #[error("`{target}` rejected the client certificate: {reason}")]
    ClientCertificateRejected {
        /// `address:port`.
        target: String,
        /// The TLS alert, or the HTTP status.
        reason: String,
    },
    /// The HTTP proxy failed to connect to the host.
    #[error("the proxy `{proxy}` cannot connect to `{target}`: {reason}")]
    Proxy {
        /// `address:port`.
        target: String,
        /// The proxy's address, without credentials.
        proxy: String,
        reason: String,
    },
    /// The host refused to create a shell.
    #[error("`{target}` cannot create a shell: {reason}")]
    Refused {
        /// `address:port`.
        target: String,
        reason: String,
    },
}

impl WinRmError {
    /// Returns whether a retry may succeed. A wrong password is never retried.
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::NoListener { .. }
                | Self::NoAnswer { .. }
                | Self::Closed { .. }
                | Self::LoginNoLonger { .. }
        )
    }

    /// Returns a stable, machine-readable error category.
    pub fn class(&self) -> &'static str {
        match self {
            Self::NoListener { .. } => "refused",
            Self::NoAnswer { .. } => "timed-out",
            Self::Closed { .. } => "reset",
            Self::NotWinRm { .. } => "not-winrm",
            Self::Login { .. }
            | Self::LoginNotTried { .. }
            | Self::LoginNoLonger { .. }
            | Self::NoPassword { .. }
            | Self::ClientCertificateRejected { .. } => "login",
            Self::LoginKind { .. } | Self::ClientCertificateNotRequested { .. } => "login-kind",
            Self::AccessDenied { .. } => "access-denied",
            Self::Unencrypted { .. } | Self::Challenge { .. } => "encryption",
            Self::Quota { .. } => "quota",
            Self::CertificateUnknown { .. }
            | Self::CertificateName { .. }
            | Self::CertificateTime { .. }
            | Self::Tls { .. } => "certificate",
            Self::CaFile { .. } | Self::ClientCertificateFile { .. } => "configuration",
            Self::Proxy { .. } => "proxy",
            Self::Refused { .. } => "protocol",
        }
    }

    /// Returns a suggested fix.
    pub fn hint(&self) -> String {
        match self {
            Self::NoListener { is_https: true, .. } => {
                "run `winrm quickconfig -transport:https` on the host, which needs a certificate for its name; \
                 or check `port` of this host"
                    .into()
            }
            Self::NoListener { .. } => {
                "run `winrm quickconfig` on the host, or check `port` of this host".into()
            }
            Self::NoAnswer { .. } => {
                "run `winrm quickconfig` on the host, which opens its firewall; or check `address`, and the \
                 network between this machine and the host"
                    .into()
            }
            Self::Closed { .. } => {
                "run `Restart-Service WinRM` on the host, or check `port` and `useHTTPS` of this host".into()
            }
            Self::NotWinRm { .. } => "check `address` and `port` of this host".into(),
            Self::Login { user, .. }
            | Self::LoginNotTried { user, .. }
            | Self::LoginNoLonger { user, .. } => {
                let name = plain_name(user);
                format!(
                    "check `user` and `password` of the host; `net user {name}` on the host shows whether the \
                     account is locked, and `net user {name} /active:yes` unlocks it"
                )
            }
            Self::LoginKind { kind: "basic", .. } => {
                "set `useNTLM: true` for this host; the password itself is not sent then".into()
            }
            Self::LoginKind { .. } => {
                "run `Set-Item WSMan:\\localhost\\Service\\Auth\\Negotiate $true` on the host, or use \
                 `useHTTPS: true` without `useNTLM`. `useNTLM: false` sends the password even without TLS"
                    .into()
            }
            Self::NoPassword { .. } => {
                "set `password: \"${WINRM_PASSWORD}\"` for this host, and export the \
                 variable".into()
            }
            Self::AccessDenied { user, .. } => format!(
                "run `net localgroup Administrators {} /add` on the host; if the user is an administrator, run \
                 `winrm quickconfig`, which allows local administrators to log in remotely",
                plain_name(user)
            ),
            Self::Unencrypted { .. } => {
                "set `useNTLM: true` for this host, which encrypts messages; or run `winrm quickconfig \
                 -transport:https` on the host, and set `useHTTPS: true`"
                    .into()
            }
            Self::Challenge { .. } => {
                "set `useHTTPS: true` for this host, or allow NTLMv2 with 128-bit keys in its security \
                 policy (`secpol.msc`)"
                    .into()
            }
            Self::Quota { .. } => {
                "run `Restart-Service WinRM` on the host to end abandoned shells, or raise the quota: \
                 `Set-Item WSMan:\\localhost\\Shell\\MaxShellsPerUser 50`"
                    .into()
            }
            Self::CertificateUnknown { .. } => {
                "set `caCertPath` of this host to the CA that signed its certificate; `winrm \
                 enumerate winrm/config/Listener` on the host shows which certificate it uses"
                    .into()
            }
            Self::CertificateName { .. } => {
                "set `tlsServerName` of this host to a name in its certificate".into()
            }
            Self::CertificateTime { .. } => {
                "renew the certificate, or set the clocks: `w32tm /resync` on the host".into()
            }
            Self::Tls { .. } => {
                "check `port` of this host: the default is 5986 for HTTPS, and 5985 for HTTP".into()
            }
            Self::CaFile { .. } => {
                "set `caCertPath` of this host to a file with certificates in PEM format".into()
            }
            Self::ClientCertificateFile { .. } => {
                "set `certPath` of this host to a certificate, and `keyPath` to its unencrypted key, both in PEM \
                 format"
                    .into()
            }
            Self::ClientCertificateNotRequested { port, .. } => format!(
                "run `netsh http update sslcert ipport=0.0.0.0:{port} certhash=HASH appid='{{ID}}' \
                 clientcertnegotiation=enable` on the host, with the hash and the application ID that `netsh http \
                 show sslcert` prints; or set `password` in place of `certPath` and `keyPath`"
            ),
            Self::ClientCertificateRejected { .. } => {
                "run `Set-Item WSMan:\\localhost\\Service\\Auth\\Certificate $true` on the host; check that it trusts \
                 the issuer, and that `dir WSMan:\\localhost\\ClientCertificate` maps the certificate to an account"
                    .into()
            }
            Self::Proxy { .. } => "add the host to `NO_PROXY`, or set `bastion` for it".into(),
            Self::Refused { .. } => {
                "run `winrm quickconfig` and `Test-WSMan` on the host, and compare".into()
            }
        }
    }
}

/// Returns the user name without its domain, for use in a suggested command. Returns a placeholder
/// if the name contains shell metacharacters.
fn plain_name(user: &str) -> &str {
    let name = user.rsplit('\\').next().unwrap_or(user);
    let name = name.split('@').next().unwrap_or(name);
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    if !name.is_empty() && name.chars().all(is_plain) {
        name
    } else {
        "NAME"
    }
}
