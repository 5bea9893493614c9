//! The phases of `roll`.

use config::Role;
use phase::{Check, Finding, Manager};

use crate::commands::lists::command;
use crate::discovery::gather_facts::Use;
use crate::drain::return_nodes::ReturnNodes;
use crate::maintenance::roll::Roll;
use crate::maintenance::rolling_upgrade::Rolling;
use crate::maintenance::validate_roll;
use crate::msr::inspect_msr::InspectMsr;
use crate::run::connect::Connecting;
use crate::run::{Hosts, MkeDomain};

pub fn roll(connecting: Connecting) -> Manager<MkeDomain> {
    let mut base = command(connecting, Use::Run);
    base.observe.push(Box::new(InspectMsr {
        members: true,
        volumes: false,
    }));
    Manager {
        checks: vec![Box::new(ValidateRoll)],
        list: vec![
            Box::new(ReturnNodes),
            Box::new(Rolling(Roll, Role::Manager)),
            Box::new(Rolling(Roll, Role::Worker)),
            Box::new(Rolling(Roll, Role::Msr)),
        ],
        ..base
    }
}

struct ValidateRoll;

impl Check<MkeDomain> for ValidateRoll {
    fn id(&self) -> &'static str {
        "validate-roll"
    }

    fn title(&self) -> &'static str {
        "Validate the cluster"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        validate_roll::findings(hosts)
    }
}
