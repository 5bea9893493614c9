//! The phases of `backup`.

use phase::Manager;

use crate::backup::back_up_mke::{BackUpMke, Occasion};
use crate::commands::apply::{closing, observe};
use crate::discovery::gather_facts::Use;
use crate::run::MkeDomain;
use crate::run::connect::Connecting;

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
