//! Selects the connector for an endpoint's protocol.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

use super::local::Local;
use super::ssh::SshConnector;
use super::winrm::WinRmConnector;
use crate::connection::{
    ConnectError, Connection, Connector, Endpoint, Intermediary, LoginNotices,
};
use crate::sys;

const NO_OPEN_SSH: ConnectError = ConnectError::NeedsUnix { key: "openSSH" };

/// A connector for all supported protocols.
#[derive(Clone)]
pub struct Dispatch {
    ssh: SshConnector,
    /// `None` on Windows.
    open_ssh: Option<Arc<dyn Connector>>,
    win_rm: WinRmConnector,
}

impl Dispatch {
    pub fn new(
        ssh: SshConnector,
        open_ssh: Option<Arc<dyn Connector>>,
        win_rm: WinRmConnector,
    ) -> Self {
        Self {
            ssh,
            open_ssh,
            win_rm,
        }
    }

    /// Fails for a kind of connection that this machine cannot open.
    pub fn check_supported(endpoint: &Endpoint) -> Result<(), ConnectError> {
        match endpoint {
            Endpoint::Local if !sys::IS_UNIX => Err(ConnectError::NeedsUnix { key: "localhost" }),
            Endpoint::OpenSsh(_) if !sys::IS_UNIX => Err(NO_OPEN_SSH),
            _ => Ok(()),
        }
    }
}

#[async_trait]
impl Connector for Dispatch {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        let notices = LoginNotices::default();
        self.connect_with_notices(endpoint, notices).await
    }

    async fn connect_with_notices(
        &self,
        endpoint: &Endpoint,
        notices: LoginNotices,
    ) -> Result<Arc<dyn Connection>, ConnectError> {
        Self::check_supported(endpoint)?;
        match endpoint {
            Endpoint::Ssh(_) => self.ssh.connect_with_notices(endpoint, notices).await,
            Endpoint::Local => Ok(Arc::new(Local)),
            Endpoint::OpenSsh(_) => {
                self.open_ssh
                    .as_ref()
                    .ok_or(NO_OPEN_SSH)?
                    .connect_with_notices(endpoint, notices)
                    .await
            }
            Endpoint::WinRm(_) => self.win_rm.connect(endpoint).await,
        }
    }

    async fn stays_silent(&self, endpoint: &Endpoint, limit: Duration) -> bool {
        self.ssh.stays_silent(endpoint, limit).await
    }

    async fn intermediaries(&self, endpoint: &Endpoint) -> Vec<Intermediary> {
        match (endpoint, &self.open_ssh) {
            (Endpoint::OpenSsh(_), Some(open_ssh)) => open_ssh.intermediaries(endpoint).await,
            _ => self.ssh.intermediaries(endpoint).await,
        }
    }
}
