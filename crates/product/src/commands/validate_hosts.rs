//! Checks all hosts before any change, and reports every problem with a suggested fix.

use config::Stack;
use phase::{Check, Finding, HostId};

use crate::check_id::CheckId;
use crate::engine::{self, configure_mcr};
use crate::facts::{EngineState, Facts};
use crate::host::checks::{self};
use crate::host::{conflicts, file_checks};
use crate::ports::listeners;
use crate::run::cluster::Mke;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm;

pub struct ValidateHosts;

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
            found.extend(checks::file_systems(id, &facts.system.places));
            found.extend(checks::record(id, facts));
            if facts.engine.state == EngineState::Absent {
                found.extend(checks::package_database(id, facts));
            }
            found.extend(checks::names(run, id, facts));
            found.extend(checks::proxies(run, id, facts));
            if hosts.cluster.mke == Mke::Absent || run.is_new_in_role(id, facts) {
                found.extend(new_node(run, id, facts));
            }
            if run.has(Stack::Mke) {
                found.extend(listeners::findings(hosts, id, facts));
            }
            found.extend(engine::checks::sources(id, facts));
            found.extend(checks::files(run, id, facts));
            found.extend(file_checks::findings(run, id, facts));
            found.extend(engine::service_checks::findings(run, id, facts));
            let settings = configure_mcr::problem(run, id, facts)
                .or_else(|| configure_mcr::live_restore(facts));
            found.extend(
                settings.map(|(problem, hint)| CheckId::EngineSettings.error(id, problem, hint)),
            );
        }
        found.extend(swarm::checks::pod_network(hosts));
        found.extend(engine::networks::findings(hosts));
        found.extend(conflicts::duplicates(hosts));
        found.extend(conflicts::clocks(hosts));
        found
    }
}

/// Checks a host that has yet to join the swarm, or to get MKE.
fn new_node(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    if run.has(Stack::Mke) {
        found.extend(checks::kubernetes_name(id, facts));
        found.extend(checks::kubernetes_network(run, id, facts));
        found.extend(checks::resources(run, id, facts));
    }
    found.extend(checks::ports_in_use(run, id, facts));
    found.extend(checks::firewall(run, id, facts));
    found.extend(checks::pod_interfaces(run, id, facts));
    found
}
