//! Checks all hosts before any change, and reports every problem with a suggested fix.

use config::Stack::{self, Mke, Swarm};
use phase::{Check, Finding, HostId};

use self::AppliesTo::{All, New};
use crate::check_id::CheckId;
use crate::engine::{self, configure_mcr};
use crate::facts::{EngineState, Facts};
use crate::host::checks::{self};
use crate::host::{conflicts, file_checks};
use crate::ports::listeners;
use crate::run::{ClusterDomain, Hosts, cluster};
use crate::swarm;

pub struct ValidateHosts;

#[derive(PartialEq, Eq)]
enum AppliesTo {
    All,
    /// The hosts that have yet to join the swarm, or to get MKE.
    New,
}

type HostCheck = fn(&Hosts, HostId, &Facts) -> Vec<Finding>;

/// The checks of one host, each with the software that it concerns.
#[rustfmt::skip]
const CHECKS: &[(Stack, AppliesTo, HostCheck)] = &[
    (Swarm, All, |_, id, facts| checks::file_systems(id, &facts.system.places)),
    (Swarm, All, |_, id, facts| Vec::from_iter(checks::record(id, facts))),
    (Swarm, All, package_database),
    (Mke,   All, |_, id, facts| Vec::from_iter(checks::localhost_name(id, facts))),
    (Swarm, All, |_, id, facts| Vec::from_iter(checks::internal_address(id, facts))),
    (Swarm, All, |hosts, id, facts| Vec::from_iter(checks::proxies(&hosts.run, id, facts))),
    (Mke,   New, |_, id, facts| Vec::from_iter(checks::kubernetes_name(id, facts))),
    (Mke,   New, |hosts, id, facts| Vec::from_iter(checks::kubernetes_network(&hosts.run, id, facts))),
    (Mke,   New, |hosts, id, facts| checks::resources(&hosts.run, id, facts)),
    (Swarm, New, |hosts, id, facts| checks::ports_in_use(&hosts.run, id, facts)),
    (Swarm, New, |hosts, id, facts| Vec::from_iter(checks::firewall(&hosts.run, id, facts))),
    (Mke,   New, |hosts, id, facts| Vec::from_iter(checks::pod_interfaces(&hosts.run, id, facts))),
    (Mke,   All, listeners::findings),
    (Swarm, All, |_, id, facts| engine::checks::sources(id, facts)),
    (Swarm, All, |hosts, id, facts| checks::files(&hosts.run, id, facts)),
    (Swarm, All, |hosts, id, facts| file_checks::findings(&hosts.run, id, facts)),
    (Swarm, All, |hosts, id, facts| engine::service_checks::findings(&hosts.run, id, facts)),
    (Swarm, All, engine_settings),
];

impl Check<ClusterDomain> for ValidateHosts {
    fn id(&self) -> &'static str {
        "validate-hosts"
    }

    fn title(&self) -> &'static str {
        "Validate hosts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let run = &hosts.run;
        let mut found = Vec::new();
        for (id, facts) in hosts.facts() {
            found.extend(checks::system(run, id, facts));
            let refused = checks::privilege(id, facts);
            // Without root, many facts are missing, and the remaining checks would be misleading.
            let is_seen = refused.is_empty();
            found.extend(refused);
            if !is_seen {
                continue;
            }
            let is_new = hosts.cluster.mke == cluster::Mke::Absent || run.is_new_in_role(id, facts);
            for (needs, applies_to, check) in CHECKS {
                if run.has(*needs) && (is_new || *applies_to == All) {
                    found.extend(check(hosts, id, facts));
                }
            }
        }
        found.extend(swarm::checks::pod_network(hosts));
        found.extend(engine::networks::findings(hosts));
        found.extend(conflicts::duplicates(hosts));
        found.extend(conflicts::clocks(hosts));
        found
    }
}

/// Only a host without an engine is sure to need its package manager.
fn package_database(_: &Hosts, id: HostId, facts: &Facts) -> Vec<Finding> {
    if facts.engine.state != EngineState::Absent {
        return Vec::new();
    }
    Vec::from_iter(checks::package_database(id, facts))
}

fn engine_settings(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Finding> {
    let problem = configure_mcr::problem(&hosts.run, id, facts)
        .or_else(|| configure_mcr::live_restore(facts));
    Vec::from_iter(problem.map(|(problem, hint)| CheckId::EngineSettings.error(id, problem, hint)))
}
