//! Selects the connector for an endpoint's protocol.

use std::sync::Arc;

use async_trait::async_trait;

use super::local::Local;
use super::openssh::OpenSshConnector;
use super::ssh::SshConnector;
use super::winrm::WinRmConnector;
use crate::connection::{ConnectError, Connection, Connector, Endpoint};

/// A connector for all supported protocols.
#[derive(Clone)]
pub struct Dispatch {
    ssh: SshConnector,
    open_ssh: OpenSshConnector,
    win_rm: WinRmConnector,
}

impl Dispatch {
    pub fn new(ssh: SshConnector, open_ssh: OpenSshConnector, win_rm: WinRmConnector) -> Self {
        Self {
            ssh,
            open_ssh,
            win_rm,
        }
    }
}

#[async_trait]
impl Connector for Dispatch {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        match endpoint {
            Endpoint::Ssh(_) => self.ssh.connect(endpoint).await,
            Endpoint::Local => Ok(Arc::new(Local)),
            Endpoint::OpenSsh(_) => self.open_ssh.connect(endpoint).await,
            Endpoint::WinRm(_) => self.win_rm.connect(endpoint).await,
        }
    }
}
