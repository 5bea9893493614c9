//! The phases of `bundle`.

use phase::Manager;

use crate::commands::apply::{closing, observe};
use crate::discovery::gather_facts::Use;
use crate::offline_bundle::collect_images::CollectImages;
use crate::offline_bundle::collect_packages::CollectPackages;
use crate::run::MkeDomain;
use crate::run::connect::Connecting;

/// Returns the phases of `bundle`.
pub fn collect(connecting: Connecting) -> Manager<MkeDomain> {
    Manager {
        observe: observe(connecting, Use::Report),
        checks: vec![Box::new(CollectPackages), Box::new(CollectImages)],
        list: vec![Box::new(CollectPackages), Box::new(CollectImages)],
        repair: |_| None,
        closing: closing(),
    }
}
