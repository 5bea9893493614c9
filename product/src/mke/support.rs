//! The phases of `launchpad support-bundle`.

use phase::Manager;

use super::apply::{closing, observe};
use super::connect::Connecting;
use super::domain::MkeDomain;
use super::phase::collect_logs::CollectLogs;
use super::phase::gather_facts::Use;

/// Returns the phases of `support-bundle`: they only look.
pub fn support(connecting: Connecting) -> Manager<MkeDomain> {
    let mut phases = observe(connecting, Use::Report);
    phases.push(Box::new(CollectLogs));
    Manager {
        observe: phases,
        checks: Vec::new(),
        list: Vec::new(),
        repair: |_| None,
        closing: closing(),
    }
}
