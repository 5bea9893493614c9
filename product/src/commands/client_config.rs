//! The phases of `client-config`.

use std::sync::Arc;

use phase::Manager;

use crate::client_bundle::Download;
use crate::client_bundle::client_config::ClientConfig;
use crate::run::MkeDomain;
use crate::run::connect::Connecting;

/// Returns the phases of `client-config`. They store the bundle in `download`.
pub fn client_config(connecting: Connecting, download: Arc<Download>) -> Manager<MkeDomain> {
    // It changes nothing but the images of a manager, if no manager has the one that knows the CA.
    let connecting = Connecting {
        dry_run: false,
        ..connecting
    };
    Manager {
        observe: vec![Box::new(ClientConfig {
            connecting,
            download,
        })],
        checks: Vec::new(),
        list: Vec::new(),
        repair: Box::new(|_| None),
        closing: Vec::new(),
    }
}
