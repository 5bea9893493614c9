//! The phases of `roll`.

use std::sync::Arc;

use config::Stack::{Mke, Swarm};
use config::{Role, Stack, Suggest};
use phase::{Check, Finding, Manager, Repair};

use crate::check_id::CheckId;
use crate::commands::lists::{List, Observers, command};
use crate::diagnosis::{self, Reader};
use crate::discovery::gather_facts::Use;
use crate::drain::return_nodes::ReturnNodes;
use crate::maintenance::agenda::Agenda;
use crate::maintenance::roll::Roll;
use crate::maintenance::rolling_upgrade::{Rolling, Upgrade};
use crate::maintenance::validate_roll;
use crate::msr::inspect_msr::InspectMsr;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};

pub fn roll(stack: Stack, connecting: Connecting) -> Manager<ClusterDomain> {
    let mut manager = rollout(stack, connecting, List::new, |turns| turns);
    manager.checks.push(Box::new(ValidateRoll));
    manager
}

/// Returns a command that runs the phases of `before`, and then gives each host its turn.
pub(super) fn rollout<U: Upgrade>(
    stack: Stack,
    connecting: Connecting,
    before: fn() -> List,
    upgrade: fn(Roll) -> U,
) -> Manager<ClusterDomain> {
    let list = move |agenda| {
        let mut list = before();
        list.extend(turns(agenda, upgrade));
        stack.select(list)
    };
    let mut base = command(connecting, Use::Run);
    let msr = InspectMsr {
        members: true,
        volumes: false,
    };
    let lookups: Observers = vec![(Mke, Box::new(msr))];
    base.observe.extend(stack.select(lookups));
    Manager {
        // This list only names the phases. What they do depends on the rolls that are unfinished.
        list: list(Agenda::default()),
        repair: Box::new(move |hosts| {
            let agenda = Agenda::of(hosts);
            let first = agenda.first_plan(hosts);
            let list = list(agenda);
            Some(Repair { list, first })
        }),
        ..base
    }
}

fn turns<U: Upgrade>(agenda: Agenda, upgrade: fn(Roll) -> U) -> List {
    let except = agenda.drained_nodes();
    let agenda = Arc::new(agenda);
    let mut list: List = vec![(Swarm, Box::new(ReturnNodes { except }))];
    for is_first in [true, false] {
        for (needs, role) in [
            (Swarm, Role::Manager),
            (Swarm, Role::Worker),
            (Mke, Role::Msr),
        ] {
            let agenda = Arc::clone(&agenda);
            let upgrade = upgrade(Roll { agenda, is_first });
            list.push((needs, Box::new(Rolling(upgrade, role))));
        }
    }
    list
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
        let mut found = cluster_findings(hosts);
        found.extend(validate_roll::findings(hosts));
        found
    }
}

pub(super) fn cluster_findings(hosts: &Hosts) -> Vec<Finding> {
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
    found
}
