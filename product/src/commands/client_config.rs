//! The phases of `client-config`.

use std::sync::Arc;

use phase::Manager;

use crate::client_bundle::client_config::ClientConfig;
use crate::run::MkeDomain;
use crate::run::connect::Connecting;

/// Returns the phases of `client-config`. They leave the bundle in
/// [`Shared::client_bundle`](crate::run::Shared::client_bundle).
pub fn client_config(connecting: Connecting) -> Manager<MkeDomain> {
    // It changes nothing but the images of a manager, if no manager has the one that knows the CA.
    let connecting = Connecting {
        dry_run: false,
        ..connecting
    };
    Manager {
        observe: vec![Box::new(ClientConfig(Arc::new(connecting)))],
        checks: Vec::new(),
        list: Vec::new(),
        repair: |_| None,
        closing: Vec::new(),
    }
}
