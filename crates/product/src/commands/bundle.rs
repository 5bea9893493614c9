//! The phases of `bundle`.

use std::sync::Arc;

use phase::Manager;
use tokio::sync::Mutex;

use crate::archive::offline_bundle::BundleWriter;
use crate::commands::lists::command;
use crate::discovery::gather_facts::Use;
use crate::offline_bundle::collect_images::CollectImages;
use crate::offline_bundle::collect_packages::CollectPackages;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;

pub fn collect(connecting: Connecting, draft: &Arc<Mutex<BundleWriter>>) -> Manager<ClusterDomain> {
    let packages = || Box::new(CollectPackages(Arc::clone(draft)));
    let images = || Box::new(CollectImages(Arc::clone(draft)));
    Manager {
        checks: vec![packages(), images()],
        list: vec![packages(), images()],
        veto: |_| None,
        ..command(connecting, Use::Report)
    }
}
