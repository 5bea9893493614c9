//! Has a manager test the sudo password before the other hosts.
//!
//! If the first host rejects a password, no other host tries it. A worker with another password must
//! not keep a run from reading the managers.

use std::time::Duration;

use tokio::sync::{Notify, OnceCell};

use crate::run::Run;

/// How long the other hosts wait for a connection to a manager. `status` has 13 s for all answers.
const MANAGER_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(super) struct FirstTest {
    /// Signals each new connection.
    pub(super) connected: Notify,
    done: OnceCell<()>,
}

impl Run {
    /// Returns once a manager has tested its way to become root, or if none connects in time.
    pub(crate) async fn test_sudo_on_a_manager(&self) {
        let first = self.cache::<FirstTest>();
        let manager = async {
            loop {
                let connected = first.connected.notified();
                if let Some(host) = self.managers().iter().find_map(|id| self.host(*id).ok()) {
                    return host;
                }
                connected.await;
            }
        };
        let test = async {
            if let Ok(host) = tokio::time::timeout(MANAGER_TIMEOUT, manager).await
                && host.has_sudo_password()
            {
                // The discovery of that manager reports the result.
                let _ = host.privilege().await;
            }
        };
        first.done.get_or_init(|| test).await;
    }
}
