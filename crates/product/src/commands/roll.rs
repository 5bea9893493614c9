//! The phases of `roll`.

use config::Stack::{Mke, Swarm};
use config::{Role, Stack, Suggest};
use phase::{Check, Finding, Manager};

use crate::check_id::CheckId;
use crate::commands::lists::{List, Observers, command};
use crate::diagnosis::{self, Reader};
use crate::discovery::gather_facts::Use;
use crate::drain::return_nodes::ReturnNodes;
use crate::maintenance::roll::Roll;
use crate::maintenance::rolling_upgrade::Rolling;
use crate::maintenance::validate_roll;
use crate::msr::inspect_msr::InspectMsr;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};

pub fn roll(stack: Stack, connecting: Connecting) -> Manager<ClusterDomain> {
    let mut base = command(connecting, Use::Run);
    let msr = InspectMsr {
        members: true,
        volumes: false,
    };
    let lookups: Observers = vec![(Mke, Box::new(msr))];
    base.observe.extend(stack.select(lookups));
    let list: List = vec![
        (Swarm, Box::new(ReturnNodes)),
        (Swarm, Box::new(Rolling(Roll, Role::Manager))),
        (Swarm, Box::new(Rolling(Roll, Role::Worker))),
        (Mke, Box::new(Rolling(Roll, Role::Msr))),
    ];
    Manager {
        checks: vec![Box::new(ValidateRoll)],
        list: stack.select(list),
        ..base
    }
}

struct ValidateRoll;

impl Check<ClusterDomain> for ValidateRoll {
    fn id(&self) -> &'static str {
        "validate-roll"
    }

    fn title(&self) -> &'static str {
        "Validate the cluster"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = diagnosis::findings(Reader::Roll, hosts);
        let is_read = |id| !hosts.cluster.standing(id).is_unknown();
        if found.is_empty()
            && hosts.cluster.nodes.is_empty()
            && hosts.run.managers().into_iter().any(is_read)
        {
            let status = hosts.run.config.command_line(Suggest::Status);
            let hint = format!("see `{status}`; on hosts without a cluster, `exec` runs commands");
            found.push(CheckId::NoSwarm.error(None, "no manager reports a swarm", hint));
        }
        found.extend(validate_roll::findings(hosts));
        found
    }
}
