//! Windows Remote Management: commands over HTTP (MS-WSMV), as a stock Windows host takes them.
//!
//! Without TLS, messages are encrypted with the keys of an NTLM login; nothing ever falls back to
//! plain text. A request that may have reached the host is never repeated.
//!
//! | module | holds |
//! |---|---|
//! | `error` | why it cannot be reached, and what an administrator does then |
//! | `ntlm` | logins without sending the password, and their keys |
//! | `frame` | encrypted messages in HTTP |
//! | `soap` | the messages: what is asked, and what comes back |
//! | `tls` | which certificates are trusted |
//! | `identity` | the client certificate |
//! | `dial` | streams to hosts, proxies, bastion hosts |
//! | `accounts` | how a wrong password does not lock an account |
//! | `lane`, `lanes` | HTTP connections |
//! | `shell`, `process`, `connection` | commands |
//! | `typing` | interactive commands |

mod accounts;
mod connection;
mod dial;
mod error;
mod frame;
mod identity;
mod lane;
mod lanes;
mod ntlm;
mod process;
mod shell;
mod soap;
mod tls;
mod typing;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

pub use dial::{Dialer, Network};
pub use endpoint::{WinRmEndpoint, WinRmTls};
pub use error::WinRmError;
pub use ntlm::ChallengeError;

use self::accounts::Accounts;
use self::connection::WinRmConnection;
use self::lane::Refusal;
use self::lanes::{Lanes, Login};
use self::shell::Shell;
use self::tls::Trust;
use super::handshakes::Handshakes;
use super::ssh::WallClock;
use super::target;
use crate::connection::{
    ConnectError, Connection, ConnectionDetails, Connector, Endpoint, Unprepared,
};

/// What the server calls itself. Only Windows has it.
const SERVER: &str = "Microsoft-HTTPAPI/2.0";

/// How long things may take.
#[derive(Debug, Clone, Copy)]
pub struct WinRmTimeouts {
    /// The TLS handshake, and the login.
    pub login: Duration,
    /// How long a host waits for output of a command before it reports that there is none.
    pub output: Duration,
    /// How long a host may work on another request.
    pub request: Duration,
    /// How long a host may take to end something.
    pub good_bye: Duration,
    /// How much later than expected a response may arrive before the connection counts as lost.
    pub slack: Duration,
    /// How long an interrupted command has to end by itself.
    pub patience: Duration,
}

impl Default for WinRmTimeouts {
    fn default() -> Self {
        Self {
            login: Duration::from_secs(30),
            output: Duration::from_secs(20),
            // The longest that a stock host allows (`MaxTimeoutms`).
            request: Duration::from_secs(60),
            good_bye: Duration::from_secs(10),
            slack: Duration::from_secs(10),
            patience: Duration::from_secs(2),
        }
    }
}

/// What connections are made with.
pub struct WinRmOptions {
    /// Opens streams to hosts.
    pub dialer: Arc<dyn Dialer>,
    /// Tells the time.
    pub clock: WallClock,
    /// How many connections may be made at the same time.
    pub handshakes: usize,
    /// How long things may take.
    pub timeouts: WinRmTimeouts,
}

impl WinRmOptions {
    /// Returns what is usual.
    pub fn new(dialer: Arc<dyn Dialer>, clock: WallClock) -> Self {
        Self {
            dialer,
            clock,
            handshakes: 64,
            timeouts: WinRmTimeouts::default(),
        }
    }
}

/// What the connections to all hosts share.
struct Shared {
    dialer: Arc<dyn Dialer>,
    trust: Trust,
    accounts: Accounts,
    handshakes: Handshakes,
    clock: WallClock,
    timeouts: WinRmTimeouts,
}

/// Connects to hosts by Windows Remote Management; cheap to clone.
#[derive(Clone)]
pub struct WinRmConnector {
    shared: Arc<Shared>,
}

impl WinRmConnector {
    /// Makes a connector.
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

    /// Finds what is wrong with hosts before any of them is connected to.
    pub fn prepare(&self, endpoints: &[WinRmEndpoint]) -> Vec<Unprepared> {
        let checked = endpoints.iter().enumerate();
        let wrong = checked.filter_map(|(index, endpoint)| {
            let error = self.check(endpoint).err()?.into();
            Some(Unprepared { index, error })
        });
        wrong.collect()
    }

    /// Returns the login of a host, if it can be connected to as it is described.
    fn check(&self, endpoint: &WinRmEndpoint) -> Result<Login, WinRmError> {
        if endpoint.use_https {
            self.shared.trust.settings(&endpoint.tls)?;
        }
        match endpoint.password.clone() {
            _ if endpoint.uses_certificate() => Ok(Login::Certificate),
            Some(password) if endpoint.use_ntlm => Ok(Login::Ntlm(password)),
            Some(password) => Ok(Login::Basic(password)),
            None => Err(WinRmError::NoPassword {
                target: target(&endpoint.address, endpoint.port),
                user: endpoint.user.clone(),
            }),
        }
    }

    async fn open(&self, endpoint: &WinRmEndpoint) -> Result<WinRmConnection, ConnectError> {
        let login = self.check(endpoint)?;
        let lanes = Arc::new(Lanes::new(
            Arc::clone(&self.shared),
            endpoint,
            login.clone(),
        ));
        lanes.keep(lanes.open().await?);
        // A basic login is proven by the first request; NTLM has its own messages.
        let turn = match &login {
            Login::Basic(password) => {
                let accounts = &self.shared.accounts;
                Some(
                    accounts
                        .turn(&endpoint.user, password, &lanes.target)
                        .await?,
                )
            }
            Login::Ntlm(_) | Login::Certificate => None,
        };
        let shell = match (Shell::create(&lanes).await, turn) {
            (Ok(shell), turn) => {
                if let Some(turn) = turn {
                    turn.accepted();
                }
                shell
            }
            (Err(Refusal::Password), Some(turn)) => return Err(turn.refused().await.into()),
            (Err(refusal), _) => return Err(lanes.explain(refusal).into()),
        };
        let kind = match login {
            Login::Basic(_) => "password",
            Login::Ntlm(_) => "password (NTLM)",
            Login::Certificate => "client certificate",
        };
        let details = ConnectionDetails {
            server: Some(SERVER.to_owned()),
            target: Some(lanes.target.clone()),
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
