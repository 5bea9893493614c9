//! The phases of `launchpad check cluster`.

use std::sync::Arc;

use phase::Manager;

use crate::assumptions::record_answers::RecordAnswers;
use crate::commands::lists::command;
use crate::discovery::gather_facts::Use;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;
use crate::run::connect_hosts::Connect;

/// Returns the phases of `check cluster`, which are read-only. `answers` also gathers the facts.
pub fn check_cluster(connecting: Connecting, answers: RecordAnswers) -> Manager<ClusterDomain> {
    Manager {
        observe: vec![
            Box::new(Connect(Arc::new(connecting.clone()))),
            Box::new(answers),
        ],
        ..command(connecting, Use::Report)
    }
}
