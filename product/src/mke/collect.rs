//! The phases of `bundle`.

use phase::Manager;

use super::apply::{closing, observe};
use super::connect::Connecting;
use super::domain::MkeDomain;
use super::phase::collect_images::CollectImages;
use super::phase::collect_packages::CollectPackages;
use super::phase::gather_facts::Use;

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
