//! The phases of `backup`.

use phase::Manager;

use super::apply::{closing, observe};
use super::connect::Connecting;
use super::domain::MkeDomain;
use super::phase::back_up_mke::{BackUpMke, Occasion};
use super::phase::gather_facts::Use;

/// Returns the phases of `backup`.
pub fn backup(connecting: Connecting) -> Manager<MkeDomain> {
    Manager {
        observe: observe(connecting, Use::Run),
        checks: vec![Box::new(BackUpMke(Occasion::Request))],
        list: vec![Box::new(BackUpMke(Occasion::Request))],
        repair: |_| None,
        closing: closing(),
    }
}
