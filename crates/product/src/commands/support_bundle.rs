//! The phases of `launchpad support-bundle`.

use std::sync::Arc;

use phase::Manager;

use crate::commands::lists::command;
use crate::discovery::gather_facts::Use;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;
use crate::support_bundle::SupportBundle;
use crate::support_bundle::collect_logs::CollectLogs;

/// Returns the phases of `support-bundle`, which are read-only.
pub fn support(connecting: Connecting, bundle: Arc<SupportBundle>) -> Manager<ClusterDomain> {
    let mut base = command(connecting, Use::Report);
    base.observe.push(Box::new(CollectLogs(bundle)));
    base
}
