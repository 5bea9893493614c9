//! The phases of `move`.

use phase::Manager;

use crate::commands::lists::command;
use crate::data::move_service::MoveService;
use crate::discovery::gather_facts::Use;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;

pub fn move_service(connecting: Connecting) -> Manager<ClusterDomain> {
    Manager {
        checks: vec![Box::new(MoveService)],
        list: vec![Box::new(MoveService)],
        ..command(connecting, Use::Run)
    }
}
