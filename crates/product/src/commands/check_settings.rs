//! The phases of `launchpad check settings`.

use phase::Manager;

use super::lists::command;
use crate::discovery::gather_facts::Use;
use crate::mke::settings::ReadSettings;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;

pub fn check_settings(connecting: Connecting, settings: ReadSettings) -> Manager<ClusterDomain> {
    let mut manager = command(connecting, Use::Report);
    manager.observe.push(Box::new(settings));
    manager
}
