//! The phases of `client-config`.

use std::sync::Arc;

use phase::Manager;

use crate::client_bundle::Download;
use crate::client_bundle::client_config::ClientConfig;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;

/// The returned phases store the bundle in `download`.
pub fn client_config(connecting: Connecting, download: Arc<Download>) -> Manager<ClusterDomain> {
    // Dry-run mode is not needed: the only change this command can make is to fetch the installer
    // image, which is required to read the CA, if no manager has it.
    let connecting = Connecting {
        dry_run: false,
        ..connecting
    };
    Manager {
        observe: vec![Box::new(ClientConfig {
            connecting,
            download,
        })],
        ..Manager::default()
    }
}
