//! The phases of `reset`.
//!
//! It works on hosts that are only half installed, without internet, and twice: every phase does
//! what is left to do, and nothing is needed from outside.

use config::Role;
use phase::{Check, Finding, Manager};

use super::apply::{closing, observe};
use super::connect::Connecting;
use super::domain::{Hosts, MkeDomain};
use super::host_findings::privilege;
use super::phase::clean_up_hosts::CleanUpHosts;
use super::phase::gather_facts::Use;
use super::phase::leave_swarm::LeaveSwarm;
use super::phase::report_leftovers::{self, ReportLeftovers};
use super::phase::run_hooks::{Moment, RunHooks};
use super::phase::uninstall_mcr::UninstallMcr;
use super::phase::uninstall_mke::UninstallMke;
use super::phase::uninstall_msr::UninstallMsr;
use super::phase::validate_facts::{Purpose, one_swarm};
use super::phase::validate_hosts::{file_systems, package_database, system};
use super::strangers;

/// Returns the phases of `reset`.
pub fn reset(connecting: Connecting) -> Manager<MkeDomain> {
    Manager {
        observe: observe(connecting, Use::Run),
        checks: vec![Box::new(ValidateReset)],
        list: vec![
            Box::new(RunHooks(Moment::BeforeReset)),
            Box::new(UninstallMsr),
            Box::new(UninstallMke),
            Box::new(LeaveSwarm(Role::Worker)),
            Box::new(LeaveSwarm(Role::Manager)),
            Box::new(UninstallMcr),
            Box::new(CleanUpHosts),
            Box::new(RunHooks(Moment::AfterReset)),
            Box::new(ReportLeftovers),
        ],
        closing: closing(),
    }
}

/// Returns what a reset has left on the hosts on purpose, as a phrase; nothing if it has taken all.
pub fn kept(hosts: &Hosts) -> Option<String> {
    report_leftovers::kept(hosts)
}

/// Judges whether the hosts can be reset: what would go wrong half way is refused before.
struct ValidateReset;

impl Check<MkeDomain> for ValidateReset {
    fn id(&self) -> &'static str {
        "validate-hosts"
    }

    fn title(&self) -> &'static str {
        "Validate hosts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = one_swarm(hosts, Purpose::Reset);
        for (id, facts) in hosts.facts() {
            found.extend(system(id, facts));
            found.extend(privilege(id, facts));
            found.extend(package_database(id, facts));
            // A full one gets room by the reset itself.
            let closed = facts.places.iter().filter(|place| place.is_read_only());
            found.extend(file_systems(id, closed));
        }
        found.extend(strangers::warnings(
            hosts,
            "it loses its cluster and is not cleaned up",
            "add the host to the configuration, or clean it up by hand",
        ));
        found
    }
}
