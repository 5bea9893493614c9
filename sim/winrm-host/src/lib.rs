//! A Windows Remote Management (MS-WSMV) server with the default settings of Windows: messages must
//! be encrypted unless TLS is used, and quotas and timeouts apply. A [`Machine`] runs the commands.
//!
//! The client in `rig` shares no code with this crate, so that tests expose a misreading of the
//! protocol on either side.
//!
//! | module | holds |
//! |---|---|
//! | `machine` | the interface between the service and its host |
//! | `http` | one HTTP connection |
//! | `login` | authentication |
//! | `spnego`, `ntlm`, `seal` | `Negotiate` authentication and message encryption |
//! | `frame` | the HTTP framing of encrypted messages |
//! | `message` | requests and responses as XML |
//! | `fault` | the error responses of the service |
//! | `shell`, `command` | remote shells and running commands |
//! | `action` | the request handlers |

mod action;
mod command;
mod fault;
mod frame;
mod http;
mod login;
mod machine;
mod message;
mod ntlm;
mod seal;
mod shell;
mod spnego;

use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};

pub use machine::{
    AccessLevel, Account, Binding, CommandRequest, Machine, Running, ServiceEvent, Settings, Signal,
};
use shell::Shells;

/// The service of one host; cheap to clone.
#[derive(Clone)]
pub struct Service {
    machine: Arc<dyn Machine>,
    shells: Arc<Shells>,
}

impl Service {
    /// Creates the service for a host.
    pub fn new(machine: Arc<dyn Machine>) -> Self {
        Self {
            machine,
            shells: Arc::default(),
        }
    }

    /// Serves a client until one side closes the connection. `certificate_hash` is the hash of the server's TLS
    /// certificate, or `None` without TLS.
    pub async fn serve(
        &self,
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        certificate_hash: Option<Vec<u8>>,
    ) {
        http::serve(self.clone(), stream, certificate_hash).await;
    }

    /// Ends all shells, as a restart of the service does.
    pub fn restart(&self) {
        self.shells.clear();
    }

    /// Returns the number of open shells.
    pub fn shells(&self) -> usize {
        self.shells.count()
    }
}
