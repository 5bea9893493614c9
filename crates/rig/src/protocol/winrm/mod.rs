//! A Windows Remote Management client (MS-WSMV) that works with the default settings of Windows.
//!
//! Without TLS, messages are encrypted with the NTLM session keys; the client never falls back to
//! plain text. A request that may have reached the host is never repeated.
//!
//! | module | contents |
//! |---|---|
//! | `error` | connection errors and hints |
//! | `ntlm` | NTLM authentication and session keys |
//! | `frame` | HTTP framing of encrypted messages |
//! | `soap` | requests and responses |
//! | `tls` | server certificate verification |
//! | `identity` | the client certificate |
//! | `dial` | TCP connections, proxies, bastion hosts |
//! | `accounts` | prevention of account lockout |
//! | `http`, `pool` | HTTP connections |
//! | `shell`, `process`, `connection` | commands |
//! | `line_editor` | interactive commands |

mod accounts;
mod connection;
mod dial;
mod error;
mod frame;
mod http;
mod identity;
mod line_editor;
mod ntlm;
mod pool;
mod process;
mod shell;
mod soap;
mod tls;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

pub use dial::{Dialer, Network};
pub use endpoint::{WinRmEndpoint, WinRmTls};
pub use error::WinRmError;
pub use ntlm::ChallengeError;

use self::accounts::Accounts;
use self::connection::WinRmConnection;
use self::http::RequestError;
use self::pool::{Login, Pool};
use self::shell::Shell;
use self::tls::Trust;
use super::handshakes::Handshakes;
use super::ssh::WallClock;
use super::target;
use crate::connection::{
    ConnectError, Connection, ConnectionDetails, Connector, Endpoint, Unprepared,
};

/// The reported server identification. Constant, because WinRM only runs on Windows.
const SERVER: &str = "Microsoft-HTTPAPI/2.0";

/// Timeouts for WinRM operations.
#[derive(Debug, Clone, Copy)]
pub struct WinRmTimeouts {
    /// Timeout for the TLS handshake, and for the login.
    pub login: Duration,
    /// How long the host waits for command output before returning a timeout fault.
    pub output: Duration,
    /// Operation timeout for creating a shell, starting a command and sending input.
    pub request: Duration,
    /// Operation timeout for signalling a command and deleting a shell.
    pub cleanup: Duration,
    /// Extra time to wait for a response after the operation timeout, before the connection is
    /// considered lost.
    pub slack: Duration,
    /// Grace period for an interrupted command to exit before it is terminated.
    pub interrupt_grace: Duration,
}

impl Default for WinRmTimeouts {
    fn default() -> Self {
        Self {
            login: Duration::from_secs(30),
            output: Duration::from_secs(20),
            // The maximum that Windows allows by default (`MaxTimeoutms`).
            request: Duration::from_secs(60),
            cleanup: Duration::from_secs(10),
            slack: Duration::from_secs(10),
            interrupt_grace: Duration::from_secs(2),
        }
    }
}

/// Settings for a [`WinRmConnector`].
pub struct WinRmOptions {
    pub dialer: Arc<dyn Dialer>,
    /// Provides the timestamps for NTLM.
    pub clock: WallClock,
    /// Maximum number of concurrent handshakes.
    pub handshakes: usize,
    pub timeouts: WinRmTimeouts,
}

impl WinRmOptions {
    /// Creates options with the default limits and timeouts.
    pub fn new(dialer: Arc<dyn Dialer>, clock: WallClock) -> Self {
        Self {
            dialer,
            clock,
            handshakes: 64,
            timeouts: WinRmTimeouts::default(),
        }
    }
}

/// State shared by the connections to all hosts.
struct Shared {
    dialer: Arc<dyn Dialer>,
    trust: Trust,
    accounts: Accounts,
    handshakes: Handshakes,
    clock: WallClock,
    timeouts: WinRmTimeouts,
}

/// Connects to hosts over WinRM. Cheap to clone.
#[derive(Clone)]
pub struct WinRmConnector {
    shared: Arc<Shared>,
}

impl WinRmConnector {
    pub fn new(options: WinRmOptions) -> Self {
        let shared = Shared {
            dialer: options.dialer,
            trust: Trust::default(),
            accounts: Accounts::default(),
            handshakes: Handshakes::new(options.handshakes, options.handshakes),
            clock: options.clock,
            timeouts: options.timeouts,
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Validates the settings of all endpoints without connecting.
    pub fn prepare(&self, endpoints: &[WinRmEndpoint]) -> Vec<Unprepared> {
        let checked = endpoints.iter().enumerate();
        let wrong = checked.filter_map(|(index, endpoint)| {
            let error = self.check(endpoint).err()?.into();
            Some(Unprepared { index, error })
        });
        wrong.collect()
    }

    /// Validates the settings of an endpoint, and returns its authentication method.
    fn check(&self, endpoint: &WinRmEndpoint) -> Result<Login, WinRmError> {
        if endpoint.use_https {
            self.shared.trust.settings(&endpoint.tls)?;
        }
        match endpoint.password.clone() {
            _ if endpoint.uses_certificate() => Ok(Login::Certificate),
            Some(password) if endpoint.use_ntlm == Some(false) => Ok(Login::Basic(password)),
            Some(password) => Ok(Login::Ntlm(password)),
            None => Err(WinRmError::NoPassword {
                target: target(&endpoint.address, endpoint.port),
                user: endpoint.user.clone(),
            }),
        }
    }

    /// Returns a pool with one connection.
    async fn log_in(
        &self,
        endpoint: &WinRmEndpoint,
        login: &Login,
    ) -> Result<Arc<Pool>, ConnectError> {
        let pool = Arc::new(Pool::new(Arc::clone(&self.shared), endpoint, login.clone()));
        if matches!(login, Login::Basic(_)) {
            pool.require_basic().await?;
        }
        pool.keep(pool.open().await?);
        Ok(pool)
    }

    async fn open(&self, endpoint: &WinRmEndpoint) -> Result<WinRmConnection, ConnectError> {
        let mut login = self.check(endpoint)?;
        let mut pool = self.log_in(endpoint, &login).await;
        // Without TLS, anyone on the way could hide NTLM to get the password.
        if let (Err(ConnectError::WinRm(WinRmError::LoginKind { .. })), Login::Ntlm(password)) =
            (&pool, &login)
            && endpoint.use_ntlm.is_none()
            && endpoint.use_https
        {
            login = Login::Basic(password.clone());
            pool = self.log_in(endpoint, &login).await.or(pool);
        }
        let pool = pool?;
        // With basic authentication, the first request verifies the password. NTLM has already
        // verified it in its handshake.
        let permit = match &login {
            Login::Basic(password) => {
                let accounts = &self.shared.accounts;
                Some(
                    accounts
                        .permit(&endpoint.user, password, &pool.target)
                        .await?,
                )
            }
            Login::Ntlm(_) | Login::Certificate => None,
        };
        let shell = match (Shell::create(&pool).await, permit) {
            (Ok(shell), permit) => {
                if let Some(permit) = permit {
                    permit.accepted();
                }
                shell
            }
            (Err(RequestError::Password), Some(permit)) => {
                return Err(permit.refused().await.into());
            }
            (Err(failure), _) => return Err(pool.explain(failure).into()),
        };
        let kind = match login {
            Login::Basic(_) => "password",
            Login::Ntlm(_) => "password (NTLM)",
            Login::Certificate => "client certificate",
        };
        let details = ConnectionDetails {
            server: Some(SERVER.to_owned()),
            target: Some(pool.target.clone()),
            peer: None,
            user: Some(endpoint.user.clone()),
            through: endpoint
                .bastion
                .iter()
                .map(|bastion| bastion.address.clone())
                .collect(),
            credential: Some(kind.to_owned()),
            ..ConnectionDetails::default()
        };
        Ok(WinRmConnection::new(shell, details))
    }
}

#[async_trait]
impl Connector for WinRmConnector {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        match endpoint {
            Endpoint::WinRm(endpoint) => Ok(Arc::new(self.open(endpoint).await?)),
            Endpoint::Ssh(_) | Endpoint::Local | Endpoint::OpenSsh(_) => {
                Err(ConnectError::Unsupported {
                    what: "anything but Windows Remote Management",
                })
            }
        }
    }
}
